// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/client-go/tools/events"
	"k8s.io/component-base/metrics/testutil"
	"k8s.io/klog/v2"
	"k8s.io/kubernetes/pkg/scheduler"
	"k8s.io/kubernetes/pkg/scheduler/apis/config"
	"k8s.io/kubernetes/pkg/scheduler/apis/config/latest"
	internalcache "k8s.io/kubernetes/pkg/scheduler/backend/cache"
	"k8s.io/kubernetes/pkg/scheduler/framework"
	frameworkruntime "k8s.io/kubernetes/pkg/scheduler/framework/runtime"

	"github.com/berth-scheduler/berth/host"
	"github.com/berth-scheduler/berth/host/metrics"
	"github.com/berth-scheduler/berth/test/bench/macro/twin"
)

// loop is a scheduler without an API server: its cache, snapshot and algorithm,
// with all default plugins, in this process. Binding is the cache's part of it.
type loop struct {
	name      string
	scheduler *scheduler.Scheduler
	snapshot  *internalcache.Snapshot
	framework framework.Framework
	host      *host.Host // or nil
	placed    int
}

// loops compares the loop with the policy, with the native twin, and with
// neither, by turns. The runs are native's time a pod divided by the policy's.
func loops(ctx context.Context, s settings) (_ *sample, err error) {
	klog.SetLogger(klog.Logger{}) // nothing is wrong that isn't an error here
	nodes := makeNodes(s.nodes)
	all := make([]*loop, 3)
	defer func() {
		for _, l := range all {
			if l != nil {
				l.close()
			}
		}
	}()
	for i, name := range []string{"wasm", "native", "stock"} {
		if all[i], err = newLoop(ctx, s, name, nodes); err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		s.log("%s is ready", name)
	}
	result := &sample{Beside: map[string]float64{}}
	times := make([][]float64, len(all))
	for run := -1; run < s.runs; run++ {
		for turn := range all {
			i := turn
			if run%2 != 0 {
				i = len(all) - 1 - turn
			}
			cpu, err := all[i].play(ctx, s.pods)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", all[i].name, err)
			}
			if run >= 0 {
				times[i] = append(times[i], float64(cpu.Microseconds())/float64(s.pods))
			}
		}
	}
	for run := range s.runs {
		result.Runs = append(result.Runs, times[1][run]/times[0][run])
	}
	for i, l := range all {
		result.Beside[l.name+" CPU µs/pod"] = median(times[i])
	}
	return result, nil
}

func newLoop(ctx context.Context, s settings, name string, nodes []*v1.Node) (*loop, error) {
	l := &loop{name: name, snapshot: internalcache.NewEmptySnapshot()}
	defaults, err := latest.Default()
	if err != nil {
		return nil, err
	}
	profile := &defaults.Profiles[0]
	registry := frameworkruntime.Registry{twin.Name: twin.Factory(twin.Name)}
	enable := func(plugin string, weight int32) {
		profile.Plugins.MultiPoint.Enabled = append(profile.Plugins.MultiPoint.Enabled, config.Plugin{Name: plugin, Weight: weight})
	}
	switch name {
	case "native":
		enable(twin.Name, 1)
	case "wasm":
		l.host = host.New(host.Options{})
		registry = l.host.Registry()
		enable(host.Name, 100)
		enable(host.RemainderName, 1)
		folder := filepath.Join(s.dir, "policies")
		if err := os.MkdirAll(filepath.Join(folder, perfPolicy), 0o755); err != nil {
			return nil, err
		}
		module, err := os.ReadFile(s.policy)
		if err != nil {
			return nil, err
		}
		for file, data := range map[string][]byte{"policy.wasm": module, "policy.yaml": []byte("apiVersion: berth.dev/v1alpha1\nkind: SchedulerPolicy\n")} {
			if err := os.WriteFile(filepath.Join(folder, perfPolicy, file), data, 0o644); err != nil {
				return nil, err
			}
		}
		args := "apiVersion: berth.dev/v1alpha1\nkind: BerthArgs\nstateNamespace: berth-state\npolicyDir: " + folder + "\n"
		profile.PluginConfig = append(profile.PluginConfig, config.PluginConfig{
			Name: host.Name, Args: &runtime.Unknown{Raw: []byte(args), ContentType: runtime.ContentTypeYAML},
		})
	}
	client := fake.NewClientset()
	factory := informers.NewSharedInformerFactory(client, 0)
	l.scheduler, err = scheduler.New(ctx, client, factory, nil,
		func(string) events.EventRecorderLogger { return &events.FakeRecorder{} },
		scheduler.WithProfiles(*profile),
		scheduler.WithFrameworkOutOfTreeRegistry(registry),
		scheduler.WithNodeInfoSnapshot(l.snapshot),
	)
	if err != nil {
		return nil, err
	}
	if l.host != nil {
		host.Wrap(l.host, l.scheduler)
	}
	l.framework = l.scheduler.Profiles[profile.SchedulerName]
	factory.Start(ctx.Done())
	factory.WaitForCacheSync(ctx.Done())
	if l.host != nil {
		if err := l.host.SetProfiles([]config.KubeSchedulerProfile{*profile}); err != nil {
			return nil, err
		}
		err := wait.PollUntilContextTimeout(ctx, 10*time.Millisecond, time.Minute, true, func(context.Context) (bool, error) {
			n, err := testutil.GetCounterMetricValue(metrics.Swaps.WithLabelValues(perfPolicy, "active"))
			return err == nil && n > 0, nil
		})
		if err != nil {
			return nil, fmt.Errorf("the policy isn't active: %w", err)
		}
	}
	for _, n := range nodes {
		l.scheduler.Cache.AddNode(klog.Background(), n)
	}
	return l, nil
}

func (l *loop) close() {
	if l.host != nil {
		l.host.Close()
	}
}

// play schedules n pods and returns what that took of the process's CPU.
func (l *loop) play(ctx context.Context, n int) (time.Duration, error) {
	pods := make([]*v1.Pod, n)
	for i := range pods {
		name := fmt.Sprintf("pod-%d", l.placed+i)
		pods[i] = pod(name, l.framework.ProfileName(), "loop", i)
		pods[i].UID = types.UID(name)
	}
	l.placed += n
	logger := klog.Background()
	before, err := ownCPU()
	if err != nil {
		return 0, err
	}
	for _, p := range pods {
		info, err := framework.NewPodInfo(p)
		if err != nil {
			return 0, err
		}
		if err := l.scheduler.Cache.UpdateSnapshot(logger, l.snapshot); err != nil {
			return 0, err
		}
		r, err := l.scheduler.SchedulePod(ctx, l.framework, framework.NewCycleState(), &framework.QueuedPodInfo{PodInfo: info})
		if err != nil {
			return 0, err
		}
		p.Spec.NodeName = r.SuggestedHost
		if err := l.scheduler.Cache.AddPod(logger, p); err != nil {
			return 0, err
		}
	}
	after, err := ownCPU()
	return after - before, err
}

// ownCPU is what this process has used.
func ownCPU() (time.Duration, error) {
	var t unix.Timespec
	err := unix.ClockGettime(unix.CLOCK_PROCESS_CPUTIME_ID, &t)
	return time.Duration(t.Nano()), err
}
