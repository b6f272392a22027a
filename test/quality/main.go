// SPDX-License-Identifier: Apache-2.0

// Command quality measures how much of a cluster's GPUs the policy gpu-share gets allocated, and
// compares that with the results of a paper: Weng et al., "Beware of Fragmentation: Scheduling
// GPU-Sharing Workloads with Fragmentation Gradient Descent", USENIX ATC '23.
//
//	go run ./test/quality -data DIR                          # the default trace, once
//	go run ./test/quality -data DIR -traces all -runs 10 -update
//
// docs/quality.md says where the data are, and has the results.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"runtime/debug"
	"strings"
	"syscall"

	"github.com/berth-scheduler/berth/host/simulator"
)

func main() {
	var o options
	flag.StringVar(&o.data, "data", "", "`folder` with the paper's traces; docs/quality.md says where to get them")
	traces := flag.String("traces", "default", "traces, separated by commas, or all")
	flag.IntVar(&o.runs, "runs", 1, "runs for each trace, each with the pods in another order")
	flag.BoolVar(&o.update, "update", false, "write the table into "+page)
	flag.Parse()
	o.traces = strings.Split(*traces, ",")
	if *traces == "all" {
		o.traces = nil
	}
	debug.SetGCPercent(simulator.GCPercent)
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := measure(ctx, o, os.Stdout)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "quality:", err)
		os.Exit(1)
	}
}
