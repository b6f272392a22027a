// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/berth-scheduler/berth/host/clip"
)

// Exit codes. Those from 3 to 5 are about a policy in a cluster: see berth status.
const (
	exitOK          = 0
	exitProblem     = 1
	exitUsage       = 2
	exitNotActive   = 3
	exitTimeout     = 4
	exitNotFound    = 5
	exitInterrupted = 130
)

const rootHelp = `Explain the scheduler's decisions, and write policies that change them.

  Why is my pod pending?                 berth explain pod NAME
  Why does my pod run on this node?      berth explain pod NAME
  What would my new policy change?       berth diff policy.yaml policy.wasm

A policy is a WebAssembly module and a policy.yaml that says how to use it. The
scheduler takes both from a ConfigMap or a directory. The usual way from source
to a cluster is

  berth test ./team-pools
  berth build ./team-pools -f team-pools.wasm
  berth check policy.yaml --module team-pools.wasm
  berth pack policy.yaml team-pools.wasm | kubectl apply --server-side -f -
  berth status team-pools --wait

The environment variable BERTH_CACHE_DIR names a directory, private to its
user, that keeps compiled modules between calls; without it each call compiles.

Exit codes: 0 all is well; 1 something is wrong with what was looked at, or it
couldn't be done; 2 the command line is wrong; 130 interrupted. berth status and
berth rollback have more.`

// streams are what a command reads and writes.
type streams struct {
	in  io.Reader
	out io.Writer
	err io.Writer
}

// quiet is how long a person at a terminal is left without a word.
const quiet = 2 * time.Second

// meanwhile tells a person what takes long, if it does, until the returned function is
// called. Elsewhere the result is enough.
func (s streams) meanwhile(what string) (done func()) {
	f, _ := s.err.(*os.File)
	if f == nil {
		return func() {}
	}
	if info, err := f.Stat(); err != nil || info.Mode()&os.ModeCharDevice == 0 {
		return func() {}
	}
	t := time.AfterFunc(quiet, func() { fmt.Fprintln(f, what) })
	return func() { t.Stop() }
}

// usageError is a command line that makes no sense.
type usageError struct{ error }

func (e usageError) Unwrap() error { return e.error }

// exitError is an error with an exit code of its own.
type exitError struct {
	code int
	error
}

func (e exitError) Unwrap() error { return e.error }

// errReported ends a command that has already printed what is wrong.
var errReported = errors.New("problems were found")

// run executes a command line and returns the exit code. It keeps nothing
// between calls.
func run(ctx context.Context, args []string, io streams) int {
	root := newRoot(io)
	root.SetArgs(append([]string{}, args...)) // of nil cobra would make those of the process
	cmd, err := root.ExecuteContextC(ctx)
	switch {
	case err == nil:
		return exitOK
	case ctx.Err() != nil: // whatever it made of what was under way
		fmt.Fprintf(io.err, "%s: interrupted\n", cmd.CommandPath())
		return exitInterrupted
	case errors.Is(err, errReported):
		return exitProblem
	}
	line := clip.Printable(clip.OneLine(err.Error())) // it may quote a module or a record
	if _, ok := errors.AsType[usageError](err); ok {
		fmt.Fprintf(io.err, "%s: %s; see %s --help\n", cmd.CommandPath(), line, cmd.CommandPath())
		return exitUsage
	}
	fmt.Fprintf(io.err, "%s: %s\n", cmd.CommandPath(), line)
	if exit, ok := errors.AsType[exitError](err); ok {
		return exit.code
	}
	return exitProblem
}

func newRoot(io streams) *cobra.Command {
	// Kubernetes' packages register flags for all commands of a process, --version
	// among them, and cobra would take them for those of each command here.
	pflag.CommandLine = pflag.NewFlagSet(os.Args[0], pflag.ContinueOnError)
	root := &cobra.Command{
		Use:           "berth",
		Short:         "Explain the scheduler's decisions, and write policies that change them",
		Long:          rootHelp,
		Version:       newVersionInfo().String(),
		SilenceErrors: true,
		SilenceUsage:  true,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) > 0 {
				return usageError{fmt.Errorf("unknown command %q", args[0])}
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	root.SetVersionTemplate("{{.Version}}")
	root.SetIn(io.in)
	root.SetOut(io.out)
	root.SetErr(io.err)
	root.SetFlagErrorFunc(func(_ *cobra.Command, err error) error { return usageError{err} })
	for _, g := range []struct {
		title    string
		commands []*cobra.Command
	}{
		{"Ask about decisions:", []*cobra.Command{newExplain(io), newUI(io), newDiff(io), newReplay(io), newRecord(io)}},
		{"Write a policy:", []*cobra.Command{newBuild(io), newTest(io), newCheck(io), newBench(io), newPoints(io), newInspect(io), newAnnotate(io)}},
		{"Run policies in a cluster:", []*cobra.Command{newPack(io), newPush(io), newPull(io), newStatus(io), newRollback(io)}},
	} {
		root.AddGroup(&cobra.Group{ID: g.title, Title: g.title})
		for _, c := range g.commands {
			c.GroupID = g.title
			root.AddCommand(c)
		}
	}
	root.AddCommand(newVersion(io))
	root.InitDefaultCompletionCmd()
	if strings.HasPrefix(filepath.Base(os.Args[0]), "kubectl-") {
		asPlugin(root)
	}
	return root
}

// asPlugin makes all texts speak of kubectl berth.
func asPlugin(root *cobra.Command) {
	root.Annotations = map[string]string{cobra.CommandDisplayNameAnnotation: "kubectl berth"}
	var names []string
	for _, c := range root.Commands() {
		names = append(names, c.Name())
	}
	own := regexp.MustCompile(`\bberth (` + strings.Join(names, "|") + `)\b`)
	for _, c := range append(root.Commands(), root) {
		for _, text := range []*string{&c.Short, &c.Long, &c.Example} {
			*text = own.ReplaceAllString(*text, "kubectl berth $1")
		}
	}
}

// argCount wants a number of arguments; most below zero means any number.
func argCount(least, most int, what string) cobra.PositionalArgs {
	return func(_ *cobra.Command, args []string) error {
		if n := len(args); n < least || most >= 0 && n > most {
			return usageError{fmt.Errorf("want %s, got %d arguments", what, n)}
		}
		return nil
	}
}
