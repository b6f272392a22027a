// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"embed"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/informers"
	_ "k8s.io/component-base/logs/json/register" // scheduler_perf has its flag
	"k8s.io/component-base/metrics/testutil"
	frameworkruntime "k8s.io/kubernetes/pkg/scheduler/framework/runtime"
	perf "k8s.io/kubernetes/test/integration/scheduler_perf"
	"k8s.io/kubernetes/test/utils/client-go/ktesting"

	"github.com/berth-scheduler/berth/host"
	"github.com/berth-scheduler/berth/host/metrics"
	"github.com/berth-scheduler/berth/test/bench/macro/twin"
)

//go:embed workloads
var workloads embed.FS

// perfName is the first argument of a process that plays one workload for one
// contestant.
const perfName = "perf"

// perfs plays a workload once for each contestant, in a process of its own:
// feature gates and metrics are the process's. The value is what the first one's
// algorithm takes for a pod. Pods a second are beside, as the API server decides
// them, and not at all where the workload is over within a second.
func perfs(workload string) func(context.Context, settings) (*sample, error) {
	return func(ctx context.Context, s settings) (*sample, error) {
		result := &sample{Beside: map[string]float64{}}
		for _, c := range s.contestants {
			cmd := exec.CommandContext(ctx, os.Args[0], perfName, workload, c, s.policy, strconv.Itoa(s.nodes), strconv.Itoa(s.pods))
			cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
			cmd.WaitDelay = 20 * time.Second
			cmd.Stderr = os.Stderr
			out, err := cmd.Output()
			if err != nil {
				return nil, fmt.Errorf("%s: %w", c, err)
			}
			var figures map[string]float64
			if err := json.Unmarshal(out, &figures); err != nil {
				return nil, fmt.Errorf("%s: %w in %q", c, err, out)
			}
			s.log("%s: %v", c, figures)
			for name, v := range figures {
				if c == s.contestants[0] && name == algorithm {
					result.Runs = []float64{v}
				} else {
					result.Beside[c+" "+name] = v
				}
			}
		}
		return result, nil
	}
}

// The figures of a workload.
const (
	throughput = "pods/s"
	algorithm  = "algorithm ms"
)

// runPerf plays a workload and prints its figures as JSON.
func runPerf(args []string) (err error) {
	if len(args) != 5 {
		return fmt.Errorf("want workload, contestant, policy, nodes, pods; got %q", args)
	}
	workload, contestant, policy := args[0], args[1], args[2]
	nodes, err := strconv.Atoi(args[3])
	if err != nil {
		return err
	}
	pods, err := strconv.Atoi(args[4])
	if err != nil {
		return err
	}
	policy, err = filepath.Abs(policy)
	if err != nil {
		return err
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "berth-perf-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if err := unpack(dir, nodes, pods); err != nil {
		return err
	}
	// scheduler_perf runs "etcd" from PATH, reads templates from its working
	// directory, and knows its settings from flags only.
	if err := os.Symlink(self, filepath.Join(dir, "etcd")); err != nil {
		return err
	}
	if err := os.Setenv("PATH", dir+string(os.PathListSeparator)+os.Getenv("PATH")); err != nil {
		return err
	}
	if err := os.Chdir(dir); err != nil {
		return err
	}
	stdout := os.Stdout
	os.Stdout = os.Stderr
	os.Args = []string{os.Args[0], "-test.benchtime=1ns", "-perf-scheduling-label-filter=" + workload, "-data-items-dir=" + filepath.Join(dir, "out")}
	testing.Init()
	if err := perf.InitTests(); err != nil {
		return err
	}
	c, err := newPlayer(dir, workload, contestant, policy)
	if err != nil {
		return err
	}
	testing.Benchmark(func(b *testing.B) {
		perf.RunBenchmarkPerfScheduling(b, "workloads.yaml", contestant, c.registry, perf.WithPreRunFn(c.preRun), perf.WithPrepareFn(c.prepare))
	})
	figures, batched, err := readFigures(filepath.Join(dir, "out"))
	if err == nil && workload == identical && !batched && contestant != extenderName { // nobody batches with extenders
		err = errNoBatch
	}
	if err != nil {
		return fmt.Errorf("%s, %s: %w", workload, contestant, err)
	}
	return json.NewEncoder(stdout).Encode(figures)
}

// unpack writes the workloads for so many nodes and pods.
func unpack(dir string, nodes, pods int) error {
	numbers := strings.NewReplacer("NODES", strconv.Itoa(nodes), "PODS", strconv.Itoa(pods),
		"FULL", strconv.Itoa(nodes*9/5), "WARM", strconv.Itoa(max(nodes/5, 1)))
	files, err := fs.Glob(workloads, "workloads/*.yaml")
	if err != nil {
		return err
	}
	for _, name := range files {
		data, err := workloads.ReadFile(name)
		if err != nil {
			return err
		}
		text := string(data)
		if filepath.Base(name) == "workloads.yaml" {
			text = numbers.Replace(text)
		}
		if err := os.WriteFile(filepath.Join(dir, filepath.Base(name)), []byte(text), 0o644); err != nil {
			return err
		}
	}
	return nil
}

// player is a contestant in this process.
type player struct {
	name     string
	registry frameworkruntime.Registry
	host     *host.Host
	// What the extender needs.
	listener net.Listener
	server   *http.Server
	factory  informers.SharedInformerFactory
}

const perfPolicy = "perf"

// newPlayer writes scheduler.yaml. The profile has the name that pods have by
// default.
func newPlayer(dir, workload, name, policy string) (*player, error) {
	const profile = "default-scheduler"
	c := &player{name: name, registry: frameworkruntime.Registry{}}
	config := "profiles: [{schedulerName: " + profile + "}]\n"
	switch name {
	case "stock":
	case "native":
		c.registry[twin.Name] = twin.Factory(twin.Name)
		config = strings.Replace(nativeProfile, "schedulerName: native", "schedulerName: "+profile, 1)
	case "extender":
		var err error
		if c.listener, err = net.Listen("tcp", "127.0.0.1:0"); err != nil {
			return nil, err
		}
		config = extenderProfile(profile, "http://"+c.listener.Addr().String(), true)
	case "wasm", "idle":
		c.host = host.New(host.Options{})
		c.registry = c.host.Registry()
		folder := filepath.Join(dir, "policies")
		if err := os.MkdirAll(folder, 0o755); err != nil {
			return nil, err
		}
		if name == "wasm" {
			module, err := os.ReadFile(policy)
			if err != nil {
				return nil, err
			}
			if err := os.Mkdir(filepath.Join(folder, perfPolicy), 0o755); err != nil {
				return nil, err
			}
			for file, data := range map[string][]byte{"policy.wasm": module, "policy.yaml": []byte("apiVersion: berth.dev/v1alpha1\nkind: SchedulerPolicy\n")} {
				if err := os.WriteFile(filepath.Join(folder, perfPolicy, file), data, 0o644); err != nil {
					return nil, err
				}
			}
		}
		config = berthProfile(profile, "policyDir: "+folder)
	default:
		return nil, fmt.Errorf("want wasm, native, extender, idle or stock, got %q", name)
	}
	config = head + config
	if workload == identical {
		var err error
		if config, err = batching(config); err != nil {
			return nil, err
		}
	}
	return c, os.WriteFile(filepath.Join(dir, "scheduler.yaml"), []byte(config), 0o644)
}

// preRun returns what is called when the scheduler has ended, before it is
// checked that no goroutine is left.
func (c *player) preRun(ktesting.TContext, *perf.Workload) (func(), error) { return c.close, nil }

// prepare is called when the scheduler and the API server run.
func (c *player) prepare(ctx ktesting.TContext) error {
	switch c.name {
	case "wasm":
		return wait.PollUntilContextTimeout(ctx, 10*time.Millisecond, time.Minute, true, func(context.Context) (bool, error) {
			n, err := testutil.GetCounterMetricValue(metrics.Swaps.WithLabelValues(perfPolicy, "active"))
			return err == nil && n > 0, nil
		})
	case "extender":
		c.factory = informers.NewSharedInformerFactory(ctx.Client(), 0)
		handler, err := twin.NewExtender(c.factory)
		if err != nil {
			return err
		}
		c.factory.Start(ctx.Done()) // ends with the workload, before the API server, which waits for it
		c.factory.WaitForCacheSync(ctx.Done())
		c.server = &http.Server{Handler: handler}
		go func() { _ = c.server.Serve(c.listener) }() // until close
	}
	return nil
}

func (c *player) close() {
	if c.server != nil {
		_ = c.server.Close()
		c.factory.Shutdown()
	}
	if c.host != nil {
		c.host.Close()
	}
}

// readFigures reads what scheduler_perf leaves in a folder, and whether it saw a batch.
func readFigures(dir string) (figures map[string]float64, batched bool, err error) {
	files, err := filepath.Glob(filepath.Join(dir, "*.json"))
	if err != nil {
		return nil, false, err
	}
	figures = map[string]float64{}
	for _, name := range files {
		data, err := os.ReadFile(name)
		if err != nil {
			return nil, false, err
		}
		var items struct {
			DataItems []struct {
				Data   map[string]float64
				Labels map[string]string
			}
		}
		if err := json.Unmarshal(data, &items); err != nil {
			return nil, false, fmt.Errorf("%s: %w", name, err)
		}
		for _, item := range items.DataItems {
			switch metric := item.Labels["Metric"]; {
			case metric == "SchedulingThroughput":
				figures[throughput] = item.Data["Average"]
			case metric == "scheduler_scheduling_algorithm_duration_seconds":
				figures[algorithm] = item.Data["Average"]
			case metric == hints:
				batched = true
			}
		}
	}
	if figures[algorithm] == 0 {
		return nil, false, errors.New("scheduler_perf measured nothing; what it says is above")
	}
	return figures, batched, nil
}
