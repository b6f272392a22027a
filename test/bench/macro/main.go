// SPDX-License-Identifier: Apache-2.0

// Command macro measures whole schedulers for make bench: it brings up an API
// server, makes nodes that exist as objects only, and has scheduler processes
// schedule the same pods in turn.
//
//	macro -policy pools.wasm -runs 7 -nodes 5000 -pods 1000 throughput_wasm_vs_native_5000
//
// What it measured is one JSON object on standard output: {"runs":…,"beside":…}.
// The executable is everything that takes part; which of it, its own file name
// says: "etcd" and "scheduler" and "extender" are links to it.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"go.etcd.io/etcd/server/v3/etcdmain"

	"github.com/berth-scheduler/berth/host/codecache"
	"github.com/berth-scheduler/berth/test/lab"
)

func main() {
	codecache.Child()
	lab.MainHook()
	var err error
	switch filepath.Base(os.Args[0]) {
	case "etcd":
		etcdmain.Main(os.Args)
		return
	case schedulerName:
		err = runScheduler(os.Args[1:])
	case extenderName:
		err = runExtender(os.Args[1:])
	default:
		if len(os.Args) > 1 && os.Args[1] == perfName {
			err = runPerf(os.Args[2:])
			break
		}
		ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
		err = command(ctx, os.Args[1:], os.Stdout, os.Stderr)
		stop()
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "macro:", err)
		os.Exit(1)
	}
}

// settings are the conditions of a measurement.
type settings struct {
	policy      string // the module
	runs        int    // pairs
	nodes, pods int
	few         bool     // a team owns a tenth of the nodes, not half
	together    bool     // contestants schedule at the same time, not by turns; see round
	dir         string   // for files; removed at the end
	contestants []string // of scheduler_perf; the first is the one that the row is about
	profiles    string   // folder for CPU profiles of the schedulers; may be empty
	log         func(format string, args ...any)
}

// sample is what was measured.
type sample struct {
	Runs   []float64          `json:"runs"`
	Beside map[string]float64 `json:"beside"`
}

func command(ctx context.Context, args []string, stdout, stderr io.Writer) error {
	var s settings
	flags := flag.NewFlagSet("macro", flag.ContinueOnError)
	flags.SetOutput(stderr)
	flags.StringVar(&s.policy, "policy", "", "the module built from test/bench/macro/policy")
	flags.IntVar(&s.runs, "runs", 7, "how many values a row has")
	flags.IntVar(&s.nodes, "nodes", 5000, "nodes")
	flags.IntVar(&s.pods, "pods", 1000, "pods of a run")
	flags.StringVar(&s.profiles, "profiles", "", "folder for CPU profiles of each scheduler's last run")
	contestants := flags.String("contestants", "wasm,native,extender,idle,stock", "who plays scheduler_perf's workloads")
	if err := flags.Parse(args); err != nil {
		return err
	}
	s.contestants = strings.Split(*contestants, ",")
	name := flags.Arg(0)
	experiment, ok := experiments[name]
	if !ok || flags.NArg() != 1 {
		var names []string
		for n := range experiments {
			names = append(names, n)
		}
		slices.Sort(names)
		return fmt.Errorf("want one of %s, got %q", strings.Join(names, ", "), flags.Args())
	}
	dir, err := os.MkdirTemp("", "berth-macro-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	s.dir = dir
	began := time.Now()
	s.log = func(format string, args ...any) {
		fmt.Fprintf(stderr, "%5.1fs  %s\n", time.Since(began).Seconds(), fmt.Sprintf(format, args...))
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	for _, link := range []string{"etcd", schedulerName, extenderName} {
		if err := os.Symlink(self, filepath.Join(dir, link)); err != nil {
			return err
		}
	}
	result, err := experiment(ctx, s)
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return json.NewEncoder(stdout).Encode(result)
}
