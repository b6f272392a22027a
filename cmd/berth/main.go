// SPDX-License-Identifier: Apache-2.0

// Command berth is for those who write policies and those who run them: it
// builds a module from Go source, shows what is in one, packs it into a
// ConfigMap, and says beforehand what the scheduler would say of it.
//
// Results are on stdout, progress and errors on stderr; an error is one line.
// The exit code is 0 if all is well, 1 if something is wrong with what was
// looked at or couldn't be done, 2 if the command line is wrong, and 130 after an
// interruption; berth status has more.
package main

import (
	"context"
	"os"
	"os/signal"
	"syscall"

	"github.com/berth-scheduler/berth/host/codecache"
)

func main() {
	codecache.Child()
	signals := []os.Signal{os.Interrupt, syscall.SIGTERM}
	if !signal.Ignored(syscall.SIGHUP) { // as nohup does
		signals = append(signals, syscall.SIGHUP)
	}
	ctx, stop := signal.NotifyContext(context.Background(), signals...)
	context.AfterFunc(ctx, stop) // the second signal ends the process at once
	done := make(chan int)       // the first thread's stack is too small for guests on wasmtime
	go func() { done <- run(ctx, os.Args[1:], streams{os.Stdin, os.Stdout, os.Stderr}) }()
	code := <-done
	stop()
	os.Exit(code)
}
