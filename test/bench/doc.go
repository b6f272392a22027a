// SPDX-License-Identifier: Apache-2.0

// Command bench measures how fast Berth is: make bench.
//
//	go run ./test/bench                        every row, about 80 minutes on two cores
//	go run ./test/bench -quick                 every row with fewer runs, within 8 minutes
//	go run ./test/bench -rows '^swap_'         only these
//	go run ./test/bench -list                  what there is
//	go run ./test/bench -publish               bench/results.json becomes that of docs/performance.md
//
// It writes bench/results.json, bench/results.md and plots. A row is one number: the
// median of its runs, with an interval, beside a target or just shown. Rows are
// registered in this package, in files named after what they measure, by
//
//	func init() { register(Row{ID: …, What: …, Unit: …, Target: AtMost(2.5), …}) }
//
// and get their runs from one of two sources. Gotest names benchmarks of the
// package that owns the code: its test binary is built once, and run once for
// each run, so that benchmarks that are compared take turns. Run is a function
// of this package, for what needs processes or a cluster.
//
// A target that is missed is reported, and isn't an error unless -strict says
// so; a row that can't be measured is one.
package main
