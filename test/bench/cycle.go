// SPDX-License-Identifier: Apache-2.0

package main

const hostPackage = "./host/run"

// What a cycle costs in the host and its guests, the framework left out.
func init() {
	register(
		Row{
			ID: "cycle_warm_us_5000", Unit: "µs", Target: AtMost(80),
			What: "time of a policy per pod in a cluster of 5,000 nodes, if one node changed since the last pod",
			Gotest: &Gotest{
				Package: hostPackage, Bench: []string{"Cycle/5000/memo", "Cycle/5000/memo/10", "Cycle/5000/none"},
				Profiled: []string{"Cycle/5000/memo"},
				Value: With(With(Metric("Cycle/5000/memo", "µs/cycle", 1, "p10-µs", "allocs/op"),
					"µs with ten policies", "Cycle/5000/memo/10", "µs/cycle"),
					"µs without a memo", "Cycle/5000/none", "µs/cycle"),
			},
		},
		Row{
			ID: "cycle_growth_15000_vs_5000", Unit: "ratio", Target: AtMost(1.5),
			What: "this time at 15,000 nodes, divided by the time at 5,000 nodes",
			Gotest: &Gotest{
				Package: hostPackage, Bench: []string{"Cycle/5000/memo", "Cycle/15000/memo"},
				Value: Ratio("Cycle/15000/memo", "Cycle/5000/memo", "µs/cycle"),
			},
		},
		Row{
			ID: "allocs_per_lookup", Unit: "allocations", Target: AtMost(0),
			What:   "memory allocations to look up a known answer",
			Gotest: &Gotest{Package: hostPackage, Bench: []string{"Lookup"}, Value: lookups},
		},
		Row{
			ID: "memory_per_policy_mib_5000", Unit: "MiB", Target: AtMost(8),
			What: "memory of each of ten policies in a cluster of 5,000 nodes, with the answers for 70 pod specs",
			Gotest: &Gotest{
				Package: hostPackage, Bench: []string{"Memory"},
				Value: Metric("Memory", "MiB/policy", 1, "host-MiB", "guest-MiB", "memo-MiB"),
			},
		},
	)
}

// lookups adds the allocations of the two kinds of look-ups.
func lookups(b Benchmarks) (Sample, error) {
	filter, err := Metric("Lookup/filter", "allocs/op", 1, "ns/op")(b)
	if err != nil {
		return Sample{}, err
	}
	score, err := Metric("Lookup/score", "allocs/op", 1, "ns/op")(b)
	if err != nil {
		return Sample{}, err
	}
	s := Sample{Runs: filter.Runs, Beside: map[string]float64{"filter-ns": filter.Beside["ns/op"], "score-ns": score.Beside["ns/op"]}}
	for i := range s.Runs {
		s.Runs[i] += score.Runs[i]
	}
	return s, nil
}
