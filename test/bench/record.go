// SPDX-License-Identifier: Apache-2.0

package main

const recordPackage = "./host/record"

// What the record of recent attempts costs the scheduler, which always keeps one, and what its
// replay takes.
func init() {
	register(
		Row{
			ID: "record_cpu_percent_5000", Unit: "%", Target: AtMost(2),
			What: "processor time that the scheduler's record adds to finding a node for a pod at 5,000 nodes",
			Gotest: &Gotest{
				Package: recordPackage, Bench: []string{"Attempt"},
				Value: With(Metric("Attempt/fits", "percent", 1, "µs/pod", "without-µs/pod", "garbage-percent"), "% for a pod that fits no node", "Attempt/pending", "percent"),
			},
		},
		Row{
			ID: "record_memory_mib", Unit: "MiB", Target: AtMost(64),
			What:   "memory of a full record at 5,000 nodes",
			Gotest: &Gotest{Package: recordPackage, Bench: []string{"Memory"}, Value: Metric("Memory", "MiB", 1, "attempts")},
		},
		Row{
			ID: "replay_seconds_1000", Unit: "s", Target: AtMost(10),
			What:   "a replay of 10,000 decisions at 1,000 nodes, with a policy that filters and scores",
			Gotest: &Gotest{Package: "./host/simulator", Bench: []string{"Replay"}, Value: With(Metric("Replay/policy", "s/10000-decisions", 1), "s without a policy", "Replay/stock", "s/10000-decisions")},
		},
	)
}
