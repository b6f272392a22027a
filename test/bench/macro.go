// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"time"
)

// Schedulers as processes, which package macro brings up and compares.
func init() {
	register(
		Row{
			ID: "throughput_wasm_vs_native_5000", Unit: "ratio", Target: AtLeast(0.97),
			What: "pods per second of processor time at 5,000 nodes: a policy in Go, divided by the same rule compiled into the scheduler",
			Run:  macro("throughput_wasm_vs_native", 5000, 600),
		},
		Row{
			ID: "throughput_few_nodes_vs_native_5000", Unit: "ratio", Target: AtLeast(1.5),
			What: "pods per second of processor time at 5,000 nodes: a policy that accepts a tenth of them, divided by the same rule compiled in",
			Run:  macro("throughput_few_nodes_vs_native", 5000, 300),
		},
		Row{
			ID: "throughput_wasm_vs_extender_5000", Unit: "ratio", Target: AtLeast(5),
			What: "pods per second of processor time at 5,000 nodes: a policy in Go, divided by the same rule in an HTTP extender",
			Run:  macro("throughput_wasm_vs_extender", 5000, 120),
		},
		Row{
			ID: "throughput_idle_vs_stock_5000", Unit: "ratio", Target: AtLeast(0.99),
			What: "pods per second of processor time at 5,000 nodes: Berth without policies, divided by kube-scheduler",
			Run:  macro("throughput_idle_vs_stock", 5000, 600),
		},
		Row{
			ID: "throughput_idle_vs_stock_5000_busy", Unit: "ratio", Target: AtLeast(0.99),
			What: "pods per second of processor time at 5,000 nodes: Berth without policies, divided by kube-scheduler, with 5,000 pending pods and many updates",
			Run:  macro("throughput_idle_vs_stock_busy", 5000, 160),
		},
		Row{
			ID: "policies_10_vs_1", Unit: "ratio", Target: AtLeast(0.95),
			What: "pods per second of processor time at 5,000 nodes: ten policies, divided by one policy",
			Run:  macroTimes("policies_10_vs_1", 5000, 600, closeRuns),
		},
		Row{
			ID: "policies_10_vs_native_10", Unit: "ratio", Target: AtLeast(1),
			What: "pods per second of processor time at 5,000 nodes: ten policies, divided by ten plugins compiled in",
			Run:  macro("policies_10_vs_native_10", 5000, 600),
		},
		Row{
			ID: "swap_cold_vs_engine", Unit: "ratio", Target: AtMost(1.3),
			What: "time from applying a new module to its first decision, divided by the time to compile it plus 100 ms",
			Run:  macro("swap_cold_vs_engine", 500, 100),
		},
		Row{
			ID: "swap_cached_ms", Unit: "ms", Target: AtMost(250),
			What: "time from applying a module to its first decision, if it was compiled before",
			Run:  macro("swap_cached_ms", 500, 100),
		},
		Row{
			ID: "swap_pause_ms", Unit: "ms", Target: AtMost(1),
			What: "delay of the first pod after a policy changed",
			Run:  macro("swap_pause_ms", 5000, 500),
		},
		Row{
			ID: "memory_per_idle_policy_mib", Unit: "MiB", Target: AtMost(1),
			What: "memory of the scheduler's process for each of 200 policies that match no pod and share a module",
			Run:  macro("idle_policies", 100, 0),
		},
		Row{
			ID: "loop_15000_wasm_vs_native", Unit: "ratio",
			What: "pods per second of processor time at 15,000 nodes, without an API server: a policy, divided by the same rule compiled in",
			Run:  macro("loop", 15000, 300),
		},
	)
	for _, w := range []struct{ name, what string }{
		{"basic", "different pods"},
		{"preemption", "pods that preempt others"},
		{"nominated", "pods next to others that wait for evicted pods"},
		{"unschedulable", "pods among others that fit no node"},
		{"identical", "equal pods"},
		{"churn", "pods while nodes come and go"},
	} {
		register(Row{
			ID: "perf_" + w.name + "_500", Unit: "ms",
			What: "scheduling time per pod at 500 nodes with a policy: " + w.what,
			Run:  macro("perf_"+w.name, 500, 800),
		})
	}
}

const (
	macroRuns = 6  // as few as have an interval: each takes half a minute
	closeRuns = 30 // for a row that is nearer to its target than six runs can tell
)

// macro is a Run: an experiment of package macro with so many nodes, and pods a
// run.
func macro(experiment string, nodes, pods int) func(context.Context, *Settings) (Sample, error) {
	return macroTimes(experiment, nodes, pods, macroRuns)
}

// macroTimes is macro with so many runs.
func macroTimes(experiment string, nodes, pods, runs int) func(context.Context, *Settings) (Sample, error) {
	return func(ctx context.Context, s *Settings) (Sample, error) {
		nodes, pods, runs, contestants := nodes, pods, runs, "wasm,native,extender,idle,stock"
		if s.Quick {
			nodes, pods, runs, contestants = nodes/10, pods/5, s.Runs, "wasm,stock"
		}
		binary, policy := filepath.Join(s.Temp, "macro"), filepath.Join(s.Temp, "pools.wasm")
		if _, err := os.Stat(binary); err != nil {
			s.Log("building the schedulers and the policy")
			for _, args := range [][]string{
				{"run", "./cmd/berth", "build", "-f", policy, "./test/bench/macro/policy"},
				{"build", "-o", binary, "./test/bench/macro"},
			} {
				cmd := exec.CommandContext(ctx, "go", args...)
				cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
				if out, err := cmd.CombinedOutput(); err != nil {
					return Sample{}, fmt.Errorf("go %s: %w: %s", args[0], err, lastLine(out))
				}
			}
		}
		args := []string{
			"-policy", policy, "-runs", strconv.Itoa(runs),
			"-nodes", strconv.Itoa(nodes), "-pods", strconv.Itoa(pods), "-contestants", contestants,
		}
		profiles := ""
		if !s.Quick {
			profiles = filepath.Join(s.Temp, profilesFolder, experiment)
			args = append(args, "-profiles", profiles)
		}
		cmd := exec.CommandContext(ctx, binary, append(args, experiment)...)
		var out, log bytes.Buffer
		cmd.Stdout, cmd.Stderr = &out, &log
		cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) } // it ends its children
		cmd.WaitDelay = 30 * time.Second
		err := cmd.Run()
		if file := filepath.Join(s.Out, experiment+".log"); os.MkdirAll(s.Out, 0o755) == nil {
			_ = os.WriteFile(file, log.Bytes(), 0o644)
		}
		if err != nil {
			return Sample{}, fmt.Errorf("macro %s: %w: %s", experiment, err, lastLine(log.Bytes()))
		}
		var sample Sample
		if err := json.Unmarshal(out.Bytes(), &sample); err != nil {
			return Sample{}, fmt.Errorf("macro %s: %w", experiment, err)
		}
		return sample, s.saveProfiles(ctx, binary, profiles, experiment)
	}
}
