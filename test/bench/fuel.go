// SPDX-License-Identifier: Apache-2.0

package main

import "errors"

func init() {
	const what = "longest time that calls to the scheduler can take for their instructions, divided by the time of a plain loop"
	register(
		Row{
			ID: "fuel_worst_ratio", Unit: "ratio", Target: AtMost(2), What: what,
			Gotest: &Gotest{Package: "./host/run", Bench: []string{"Worst"}, More: map[string][]string{weavePackage: {"Crossing"}}, Once: true, Value: loops},
		},
		Row{
			ID: "fuel_worst_ratio_wasmtime", Unit: "ratio", Target: AtMost(2), What: what + ", on wasmtime. Only the switch between module and scheduler is measured",
			Gotest: &Gotest{Package: weavePackage, Bench: []string{"Crossing"}, Wasmtime: true, Value: loops},
		},
		Row{
			ID: "queue_lock_ms", Unit: "ms", Target: AtMost(5),
			What:   "longest time in 99 % of events for which the scheduling queue is locked without a break, with 5,000 pods that wait for policies, or also for another plugin",
			Gotest: &Gotest{Package: "./host", Bench: []string{"QueueLock"}, Once: true, Value: Metric("QueueLock", "p99-ms", 1, "alone-p50-ms", "alone-p99-ms", "alone-max-ms", "alone-clock-p99-ms", "mixed-p50-ms", "mixed-p99-ms", "mixed-max-ms", "mixed-clock-p99-ms", "native-p50-ms", "native-p99-ms")},
		},
		Row{
			ID: "queue_lock_own_ms", Unit: "ms", Target: AtMost(5),
			What:   "longest time in 99 % of cases for which a pending pod's own creation, update or deletion locks the scheduling queue, for the worst pod that a search found",
			Gotest: &Gotest{Package: "./host", Bench: []string{"OwnLock"}, Once: true, Value: Metric("OwnLock", "p99-ms", 1, "p50-ms", "native-ms")},
		},
		Row{
			ID: "queue_lock_flush_ms", Unit: "ms", Target: AtMost(5),
			What:   "longest time in 99 % of cases for which the scheduling queue is locked without a break, while 5,000 pods return after their back-off or after five minutes",
			Gotest: &Gotest{Package: "./host", Bench: []string{"FlushLock"}, Once: true, Value: Metric("FlushLock", "p99-ms", 1, "p50-ms", "native-p50-ms")},
		},
		Row{
			ID: "queue_lock_replay_ms", Unit: "ms", Target: AtMost(5),
			What:   "longest time in 99 % of cases for which the scheduling queue is locked to check the events during a failed attempt, with up to 10,000 events and slow hints",
			Gotest: &Gotest{Package: "./host", Bench: []string{"ReplayLock"}, Once: true, Value: Metric("ReplayLock", "p99-ms", 1, "p50-ms", "native-p50-ms")},
		},
		Row{
			ID: "queue_group_vs_native", Unit: "ratio",
			What:   "time for which the scheduling queue is locked if a PodGroup is created after its 1,000 pods, divided by the time in kube-scheduler",
			Gotest: &Gotest{Package: "./host", Bench: []string{"GroupLock"}, Once: true, Value: Metric("GroupLock", "ratio", 1, "longest-ms", "native-ms", "members-ratio")},
		},
		Row{
			ID: "queue_event_vs_native", Unit: "ratio",
			What:   "time to handle an event that moves 5,000 pods of other plugins, divided by the time in kube-scheduler",
			Gotest: &Gotest{Package: "./host", Bench: []string{"Sieve"}, Once: true, Value: Metric("Sieve", "moved", 1, "skipped", "unasked", "gated")},
		},
		Row{
			ID: "queue_flood_vs_native", Unit: "ratio",
			What:   "time for which new pods wait behind 300 events of one namespace while 5,000 pods wait for other plugins, divided by the time in kube-scheduler",
			Gotest: &Gotest{Package: "./host", Bench: []string{"Flood"}, Once: true, Value: Metric("Flood", "ratio", 1)},
		},
		Row{
			ID: "queue_event_vs_gates", Unit: "ratio",
			What:   "time to handle a pod's deletion while 10,000 pods wait for a policy, divided by the time while they have scheduling gates",
			Gotest: &Gotest{Package: "./host", Bench: []string{"QueueEvent"}, Once: true, Value: Metric("QueueEvent", "ratio", 1)},
		},
	)
}

// loops is a Value: the largest of all figures in plain loops, which are beside it.
func loops(b Benchmarks) (Sample, error) {
	s := Sample{Beside: map[string]float64{}}
	worst := 0.0
	for name, units := range b {
		if len(units["loops"]) > 0 {
			s.Beside[name] = median(units["loops"])
			worst = max(worst, s.Beside[name])
		}
	}
	if worst == 0 {
		return s, errors.New("no benchmark with a figure in loops")
	}
	s.Runs = []float64{worst}
	return s, nil
}
