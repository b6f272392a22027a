// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/signal"
	"path/filepath"
	"runtime/debug"
	"syscall"
	"time"
)

// The time in which all rows must be measured, and how many values each has.
const (
	fullTime, quickTime = 90 * time.Minute, 8 * time.Minute
	fullRuns, quickRuns = 7, 3
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := command(ctx, os.Args[1:], registry, os.Stdout, os.Stderr)
	stop()
	if err != nil && !errors.Is(err, flag.ErrHelp) {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

// command is the program: arguments, the rows that there are, the table, progress.
func command(ctx context.Context, args []string, rows []Row, stdout, stderr io.Writer) error {
	flags := flag.NewFlagSet("bench", flag.ContinueOnError)
	flags.SetOutput(stderr)
	quick := flags.Bool("quick", false, "fewer and shorter runs")
	expression := flags.String("rows", "", "measure only the rows whose ids match this regular expression, and keep others that were measured here")
	out := flags.String("o", "bench", "the folder of results.json and results.md")
	list := flags.Bool("list", false, "print the rows and measure nothing")
	strict := flags.Bool("strict", false, "a missed target is an error")
	publishing := flags.Bool("publish", false, "measure nothing; make results.json the documentation's, with its tables and plots")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if flags.NArg() > 0 {
		return fmt.Errorf("unexpected argument %q; rows are chosen by -rows", flags.Arg(0))
	}
	if *publishing {
		results, err := readResults(filepath.Join(*out, "results.json"))
		if err != nil {
			return err
		}
		return publish(".", *out, results, rows)
	}
	selected, err := selectRows(rows, *expression)
	if err != nil {
		return err
	}
	if *list {
		for _, r := range selected {
			fmt.Fprintf(stdout, "%-36s %-10s %s\n", r.ID, r.Target, r.What)
		}
		return nil
	}
	temp, err := os.MkdirTemp("", "berth-bench-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(temp)
	s := &Settings{Quick: *quick, Runs: fullRuns, Out: *out, Temp: temp, binaries: newBinaries(selected)}
	limit := fullTime
	if *quick {
		s.Runs, limit = quickRuns, quickTime
	}
	began := time.Now()
	s.Log = func(format string, args ...any) {
		fmt.Fprintf(stderr, "%5.0fs  %s\n", time.Since(began).Seconds(), fmt.Sprintf(format, args...))
	}
	ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("%v are over", limit))
	defer cancel()
	results := &Results{Machine: thisMachine(), Versions: versions(ctx), Began: began, Quick: *quick}
	if *expression != "" {
		earlier, err := readResults(filepath.Join(*out, "results.json"))
		switch {
		case err == nil:
			results.keep(earlier, selected)
		case !errors.Is(err, fs.ErrNotExist):
			return err
		}
	}
	if err := measure(ctx, s, selected, rows, results); err != nil {
		return err
	}
	fmt.Fprint(stdout, results.markdown())
	return results.verdict(*strict, stderr)
}

// measure runs rows, of all that there are, and writes the results after each, so
// that what was measured before an interruption is there.
func measure(ctx context.Context, s *Settings, rows, all []Row, results *Results) error {
	for _, r := range rows {
		s.Log("%s: %s", r.ID, r.What)
		began := time.Now()
		sample, err := r.sample(ctx, s)
		if ctx.Err() != nil {
			err = context.Cause(ctx)
		}
		result := newResult(r, sample, err)
		result.Seconds = time.Since(began).Seconds()
		s.Log("%s: %s %s", r.ID, result.value(), r.Target)
		result.Berth = results.Versions["berth"]
		results.put(result, all)
		results.Seconds = results.earlier + time.Since(results.Began).Seconds()
		if err := results.write(s.Out); err != nil {
			return err
		}
	}
	return nil
}

// sample asks the row's source. One that panics has an error.
func (r Row) sample(ctx context.Context, s *Settings) (sample Sample, err error) {
	if ctx.Err() != nil {
		return sample, ctx.Err()
	}
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v", p)
			s.Log("%s: %v\n%s", r.ID, p, debug.Stack())
		}
	}()
	if r.Gotest != nil {
		return s.binaries.sample(ctx, s, r.Gotest)
	}
	return r.Run(ctx, s)
}

// verdict names the rows whose target is missed, and is an error if a row has
// one or, when strict, if a target is missed.
func (r *Results) verdict(strict bool, w io.Writer) error {
	var failed, missed []string
	for _, row := range r.Rows {
		switch {
		case row.Error != "":
			failed = append(failed, row.ID)
		case row.missed():
			missed = append(missed, row.ID)
			fmt.Fprintf(w, "missed: %s: got %s, want %s\n", row.ID, row.value(), row.target())
		}
	}
	switch {
	case len(failed) > 0:
		return fmt.Errorf("rows that couldn't be measured: %q", failed)
	case strict && len(missed) > 0:
		return fmt.Errorf("targets missed: %q", missed)
	}
	return nil
}
