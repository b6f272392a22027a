// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"slices"
	"strconv"
)

// experiments are what can be measured, by the row that they are for.
var experiments = map[string]func(context.Context, settings) (*sample, error){
	"throughput_wasm_vs_native": func(ctx context.Context, s settings) (*sample, error) {
		return compare(ctx, s, wasm, (*arena).native)
	},
	"throughput_few_nodes_vs_native": func(ctx context.Context, s settings) (*sample, error) {
		s.few = true
		return compare(ctx, s, wasm, (*arena).native)
	},
	"throughput_wasm_vs_extender": func(ctx context.Context, s settings) (*sample, error) {
		return compareKnown(ctx, s, wasm, extenderOf("extender", true), extenderOf("extender-nodes", false), idle)
	},
	"throughput_idle_vs_stock": func(ctx context.Context, s settings) (*sample, error) {
		s.together = true
		return compareKnown(ctx, s, idle, (*arena).stock)
	},
	"throughput_idle_vs_stock_busy": busy,
	"loop":                          loops,
	"perf_basic":                    perfs("basic"),
	"perf_preemption":               perfs("preemption"),
	"perf_nominated":                perfs("nominated"),
	"perf_unschedulable":            perfs("unschedulable"),
	"perf_identical":                perfs("identical"),
	"perf_churn":                    perfs("churn"),
	"swap_cold_vs_engine":           swapCold,
	"swap_cached_ms":                swapCached,
	"swap_pause_ms":                 swapPause,
	"idle_policies":                 idlePolicies,
	"policies_10_vs_1": func(ctx context.Context, s settings) (*sample, error) {
		return compare(ctx, s, ten, wasm)
	},
	"policies_10_vs_native_10": func(ctx context.Context, s settings) (*sample, error) {
		return compare(ctx, s, ten, (*arena).nativeTen, (*arena).native)
	},
}

// starter starts a contestant.
type starter func(*arena, context.Context) (*contestant, error)

//revive:disable-next-line:context-as-argument as a method of arena would be
func wasm(a *arena, ctx context.Context) (*contestant, error) { return a.berth(ctx, "wasm", 1) }

//revive:disable-next-line:context-as-argument as a method of arena would be
func idle(a *arena, ctx context.Context) (*contestant, error) { return a.berth(ctx, "idle", 0) }

//revive:disable-next-line:context-as-argument as a method of arena would be
func ten(a *arena, ctx context.Context) (*contestant, error) { return a.berth(ctx, "ten", 10) }

func extenderOf(name string, capable bool) starter {
	return func(a *arena, ctx context.Context) (*contestant, error) { return a.extended(ctx, name, capable) }
}

// parts are the bursts of a run by turns. Their order among contestants changes, so that
// what else the machine does, or has done so far, is the same for all.
const parts = 4

// strangeRuns are the runs with strangers.
const strangeRuns = 2

// compareKnown has the contestants schedule the same pods. The runs are the
// first one's pods per second of CPU divided by the second one's. An extender's
// process counts as a part of its scheduler: it does what a plugin does there.
func compareKnown(ctx context.Context, s settings, starters ...starter) (*sample, error) {
	return among(ctx, s, starters, (*arena).compare)
}

// compare is compareKnown with the ratio for strangers beside it.
func compare(ctx context.Context, s settings, starters ...starter) (*sample, error) {
	return among(ctx, s, starters, (*arena).compareAll)
}

// among measures with contestants that a cluster begins with.
func among(ctx context.Context, s settings, starters []starter, measure func(*arena, context.Context, []*contestant) (*sample, error)) (*sample, error) {
	return inArena(ctx, s, func(a *arena, ctx context.Context) (*sample, error) {
		all, err := a.startAll(ctx, starters...)
		if err != nil {
			return nil, err
		}
		return measure(a, ctx, all)
	})
}

// inArena measures in a cluster of its own.
func inArena(ctx context.Context, s settings, measure func(*arena, context.Context) (*sample, error)) (_ *sample, err error) {
	a, err := openArena(ctx, s)
	if err != nil {
		return nil, err
	}
	defer func() {
		if stop := a.close(); err == nil {
			err = stop
		}
	}()
	return measure(a, ctx)
}

func (a *arena) startAll(ctx context.Context, starters ...starter) (all []*contestant, err error) {
	for _, start := range starters {
		c, err := start(a, ctx)
		if err != nil {
			return nil, err
		}
		all = append(all, c)
	}
	return all, nil
}

func (a *arena) compare(ctx context.Context, all []*contestant) (*sample, error) {
	measured := make([][]measurement, len(all)) // by contestant, by run
	for run := -1; run < a.runs; run++ {        // the first warms up
		sums, err := a.round(ctx, all, run)
		if err != nil {
			return nil, err
		}
		for i := range all {
			if run >= 0 {
				measured[i] = append(measured[i], sums[i])
			}
		}
	}
	result := &sample{Beside: map[string]float64{}}
	for run := range a.runs {
		result.Runs = append(result.Runs, measured[1][run].total().Seconds()/measured[0][run].total().Seconds())
	}
	if err := a.describe(ctx, result.Beside, all, measured); err != nil {
		return nil, err
	}
	return result, nil
}

// compareAll compares, and adds the same ratio for pods that look like none before,
// of which a policy's memo knows nothing.
func (a *arena) compareAll(ctx context.Context, all []*contestant) (*sample, error) {
	result, err := a.compare(ctx, all)
	if err != nil {
		return nil, err
	}
	a.strangers = true
	var ratios []float64
	for run := range min(strangeRuns, a.runs) {
		sums, err := a.round(ctx, all, a.runs+run)
		if err != nil {
			return nil, err
		}
		ratios = append(ratios, sums[1].total().Seconds()/sums[0].total().Seconds())
	}
	result.Beside["vs "+all[1].name+", pods that look like none before"] = median(ratios)
	return result, nil
}

// round is one run: each contestant schedules the same pods, by turns and a part at a time.
//
// On a shared machine one burst takes 15 % more or less than the next. To show a difference of 1 %, contestants
// therefore schedule together. Each then also pays for watching the other's pods.
func (a *arena) round(ctx context.Context, all []*contestant, run int) (sums []measurement, err error) {
	if a.together {
		sums, err = a.take(ctx, fmt.Sprint("all-", run+1), a.pods, run == a.runs-1, all...)
	} else {
		sums, err = a.byTurns(ctx, all, run)
	}
	for i, sum := range sums {
		pods := float64(sum.pods)
		a.log("%s, run %d: %.0f µs of CPU a pod, %.0f pods/s", all[i].name, run+1, float64(sum.cpu.Microseconds())/pods, pods/sum.wall.Seconds())
	}
	return sums, err
}

func (a *arena) byTurns(ctx context.Context, all []*contestant, run int) ([]measurement, error) {
	sums := make([]measurement, len(all))
	for part := range parts {
		for turn := range all {
			i := turn
			if part%2 != 0 {
				i = len(all) - 1 - turn
			}
			m, err := a.take(ctx, fmt.Sprintf("%s-%d-%d", all[i].name, run+1, part), max(a.pods/parts, 1), run == a.runs-1 && part == parts-1, all[i])
			if err != nil {
				return nil, err
			}
			sums[i].add(m[0])
		}
	}
	return sums, nil
}

// take is a burst. Of the last one there are profiles, if they are wanted.
func (a *arena) take(ctx context.Context, set string, n int, last bool, all ...*contestant) (list []measurement, err error) {
	if !last || a.profiles == "" {
		return a.burst(ctx, set, n, all...)
	}
	err = a.profile(ctx, 5, func() (err error) {
		list, err = a.burst(ctx, set, n, all...)
		return err
	}, all...)
	return list, err
}

// describe puts each contestant's figures beside the ratio.
func (a *arena) describe(ctx context.Context, beside map[string]float64, all []*contestant, measured [][]measurement) error {
	for i, c := range all {
		var cpu, wall, extra, ratio, own, total []float64
		for run, m := range measured[i] {
			pods := float64(m.pods)
			cpu = append(cpu, m.cpu.Seconds()*1e6/pods)
			wall = append(wall, pods/m.wall.Seconds())
			extra = append(extra, m.extender.Seconds()*1e6/pods)
			first := measured[0][run]
			ratio = append(ratio, m.wall.Seconds()/first.wall.Seconds())
			own = append(own, m.cpu.Seconds()/first.cpu.Seconds())
			total = append(total, m.total().Seconds()/first.total().Seconds())
		}
		beside[c.name+" CPU µs/pod"] = median(cpu)
		beside[c.name+" pods/s"] = median(wall)
		if c.extender != nil {
			beside[c.name+"'s extender CPU µs/pod"] = median(extra)
			beside["vs "+c.name+" without the extender's process"] = median(own)
		}
		rss, err := residentMiB(c.scheduler.PID())
		if err != nil {
			return err
		}
		beside[c.name+" RSS MiB"] = rss
		metrics, err := c.scheduler.Get(ctx, "/metrics")
		if err != nil {
			return err
		}
		beside[c.name+" goroutines"] = metric(metrics, "go_goroutines")
		if i > 0 && !a.together {
			beside["vs "+c.name+" by wall time"] = median(ratio)
		}
		if i > 1 {
			beside["vs "+c.name] = median(total)
		}
	}
	return nil
}

// median of at least one value.
func median(values []float64) float64 {
	sorted := slices.Sorted(slices.Values(values))
	n := len(sorted)
	return (sorted[(n-1)/2] + sorted[n/2]) / 2
}

// residentMiB is a process's resident memory.
func residentMiB(pid int) (float64, error) {
	data, err := os.ReadFile(fmt.Sprintf("/proc/%d/statm", pid))
	if err != nil {
		return 0, err
	}
	var size, resident float64
	if _, err := fmt.Sscan(string(data), &size, &resident); err != nil {
		return 0, fmt.Errorf("statm of process %d: %w", pid, err)
	}
	return resident * float64(os.Getpagesize()) / (1 << 20), nil
}

// metric is the value of a metric without labels, or 0.
func metric(text []byte, name string) float64 {
	for line := range bytes.Lines(text) {
		if value, ok := bytes.CutPrefix(line, []byte(name+" ")); ok {
			v, _ := strconv.ParseFloat(string(bytes.TrimSpace(value)), 64)
			return v
		}
	}
	return 0
}
