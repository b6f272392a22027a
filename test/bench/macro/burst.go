// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"

	"github.com/berth-scheduler/berth/test/bench/macro/twin"
)

// patience is how long a burst, or the silence after one, may take.
const patience = 5 * time.Minute

// setLabel is on every pod. It says the same of those of all bursts, unless each is
// to be of pods that look like none before.
const setLabel = "bench.example.com/set"

// bindings knows from a watch how many pods of a burst have a node, and how many
// pods there are.
type bindings struct {
	mu    sync.Mutex
	bound map[string]int // by burst, which a pod's name begins with
	last  time.Time      // the last binding
	pods  map[string]bool

	rejected int // pods that no node takes, each counted once
}

func watchBindings(ctx context.Context, client kubernetes.Interface) (*bindings, error) {
	b := &bindings{bound: map[string]int{}, pods: map[string]bool{}}
	factory := informers.NewSharedInformerFactory(client, 0)
	informer := factory.Core().V1().Pods().Informer()
	_, err := informer.AddEventHandler(cache.ResourceEventHandlerFuncs{
		AddFunc: func(o any) { b.see(o.(*v1.Pod)) },
		UpdateFunc: func(old, o any) {
			b.see(o.(*v1.Pod))
			if !unschedulable(old.(*v1.Pod)) && unschedulable(o.(*v1.Pod)) {
				b.mu.Lock()
				defer b.mu.Unlock()
				b.rejected++
			}
		},
		DeleteFunc: func(o any) {
			if d, ok := o.(cache.DeletedFinalStateUnknown); ok {
				o = d.Obj
			}
			if p, ok := o.(*v1.Pod); ok {
				b.mu.Lock()
				defer b.mu.Unlock()
				delete(b.pods, p.Name)
			}
		},
	})
	if err != nil {
		return nil, err
	}
	factory.Start(ctx.Done())
	if !cache.WaitForCacheSync(ctx.Done(), informer.HasSynced) {
		return nil, context.Cause(ctx)
	}
	return b, nil
}

// unschedulable says whether a scheduler found no node for the pod.
func unschedulable(p *v1.Pod) bool {
	return slices.ContainsFunc(p.Status.Conditions, func(c v1.PodCondition) bool {
		return c.Type == v1.PodScheduled && c.Status == v1.ConditionFalse
	})
}

func (b *bindings) see(p *v1.Pod) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if had := b.pods[p.Name]; !had && p.Spec.NodeName != "" {
		b.bound[burstOf(p.Name)]++
		b.last = time.Now()
		b.pods[p.Name] = true
	} else if !had {
		b.pods[p.Name] = false
	}
}

// burstOf is the burst of a pod, whose number ends its name.
func burstOf(name string) string { return name[:max(strings.LastIndexByte(name, '-'), 0)] }

// of returns how many pods of a burst are bound, and when the last one was.
func (b *bindings) of(set string) (int, time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.bound[set], b.last
}

// measurement is one burst of one contestant, or the sum of several.
type measurement struct {
	pods          int
	cpu, extender time.Duration // of the scheduler's process, of its extender's
	wall          time.Duration // from the first pod's creation to the last binding
}

// total is what scheduling took, on either side of the extender's connection.
func (m measurement) total() time.Duration { return m.cpu + m.extender }

func (m *measurement) add(other measurement) {
	m.pods += other.pods
	m.cpu += other.cpu
	m.extender += other.extender
	m.wall += other.wall
}

// burst has each contestant schedule n pods, waits for the last binding, and removes the pods.
func (a *arena) burst(ctx context.Context, set string, n int, all ...*contestant) ([]measurement, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for _, c := range all {
		if err := a.settle(ctx, c); err != nil {
			return nil, err
		}
	}
	var pods []*v1.Pod
	for i := range n {
		for k := range all {
			pods = append(pods, pod(fmt.Sprintf("%s-%d", set, len(pods)), all[(i+k)%len(all)].name, a.label(set), i))
		}
	}
	before, err := used(all)
	if err != nil {
		return nil, err
	}
	began := time.Now()
	if err := a.CreatePods(ctx, pods); err != nil {
		return nil, err
	}
	var bound int
	var last time.Time
	err = wait.PollUntilContextCancel(ctx, 2*time.Millisecond, true, func(context.Context) (bool, error) {
		bound, last = a.bound.of(set)
		return bound == len(pods), nil
	})
	if err != nil {
		for _, c := range all {
			err = fmt.Errorf("%w; %s: %s", err, c.name, c.scheduler.LogTail())
		}
		return nil, fmt.Errorf("%d of %d pods bound: %w", bound, len(pods), err)
	}
	list, err := used(all)
	if err != nil {
		return nil, err
	}
	for i, m := range list {
		list[i] = measurement{pods: n, cpu: m.cpu - before[i].cpu, extender: m.extender - before[i].extender, wall: last.Sub(began)}
	}
	return list, a.clear(ctx, set)
}

// used is the processor time of contestants so far.
func used(all []*contestant) (list []measurement, err error) {
	list = make([]measurement, len(all))
	for i, c := range all {
		if list[i].cpu, err = cpuTime(c.scheduler.PID()); err == nil && c.extender != nil {
			list[i].extender, err = cpuTime(c.extender.cmd.Process.Pid)
		}
		if err != nil {
			return nil, err
		}
	}
	return list, nil
}

// label is the value of setLabel for the pods of a burst.
func (a *arena) label(set string) string {
	if a.strangers {
		return set
	}
	return "burst"
}

// clear deletes the pods of a burst and waits until they are gone.
func (a *arena) clear(ctx context.Context, set string) error {
	now := int64(0)
	err := a.client.CoreV1().Pods(podsNamespace).DeleteCollection(ctx, metav1.DeleteOptions{GracePeriodSeconds: &now},
		metav1.ListOptions{LabelSelector: setLabel + "=" + a.label(set)})
	if err != nil {
		return err
	}
	return wait.PollUntilContextCancel(ctx, 5*time.Millisecond, true, func(context.Context) (bool, error) {
		a.bound.mu.Lock()
		defer a.bound.mu.Unlock()
		for name := range a.bound.pods {
			if burstOf(name) == set {
				return false, nil
			}
		}
		return true, nil
	})
}

// settle waits until the contestant has nothing to do, and has it collect its
// garbage, so that one burst doesn't pay for what is left of another.
func (a *arena) settle(ctx context.Context, c *contestant) error {
	const window, idle = 100 * time.Millisecond, 5 * time.Millisecond
	before, err := cpuTime(c.scheduler.PID())
	if err != nil {
		return err
	}
	for range 10 { // a busy cluster is never silent
		select {
		case <-time.After(window):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		now, err := cpuTime(c.scheduler.PID())
		if err != nil {
			return err
		}
		if now-before < idle {
			break
		}
		before = now
	}
	if a.together { // all have the same garbage, and a collection saves more the larger the heap is
		return nil
	}
	_, err = c.scheduler.Get(ctx, "/debug/pprof/heap?gc=1")
	return err
}

// cpuTime is what a process has used, all its threads and the kernel's work for
// them included.
func cpuTime(pid int) (time.Duration, error) {
	// As clock_getcpuclockid(3) does: the clock of a process is made of its id.
	const processClock = 2
	var t unix.Timespec
	if err := unix.ClockGettime(int32(^pid<<3|processClock), &t); err != nil {
		return 0, fmt.Errorf("CPU time of process %d: %w", pid, err)
	}
	return time.Duration(t.Nano()), nil
}

// pod is one of twelve shapes: four teams, three sizes, of which the largest
// doesn't want spot nodes. Pods that follow each other differ, so that none is
// scheduled by the scores of the one before.
func pod(name, scheduler, label string, i int) *v1.Pod {
	size := i / 4 % 3
	labels := map[string]string{setLabel: label, twin.TeamLabel: string(rune('a' + i%4)), twin.SpotLabel: "yes", "app": fmt.Sprint("app-", i%12)}
	if size == 2 {
		delete(labels, twin.SpotLabel)
	}
	return &v1.Pod{
		Name: name, Namespace: podsNamespace, Labels: labels,
		Spec: v1.PodSpec{SchedulerName: scheduler, Containers: []v1.Container{{
			Name: "main", Image: "registry.test/app:1",
			Resources: v1.ResourceRequirements{Requests: v1.ResourceList{
				"cpu":    resource.MustParse([]string{"100m", "250m", "500m"}[size]),
				"memory": resource.MustParse([]string{"128Mi", "512Mi", "1Gi"}[size]),
			}},
		}}},
	}
}

// profile writes CPU profiles of contestants while f runs.
func (a *arena) profile(ctx context.Context, seconds int, f func() error, all ...*contestant) error {
	var profiles errgroup.Group
	for _, c := range all {
		profiles.Go(func() error {
			data, err := c.scheduler.Get(ctx, fmt.Sprintf("/debug/pprof/profile?seconds=%d", seconds))
			if err == nil {
				if err = os.MkdirAll(a.profiles, 0o755); err == nil {
					err = os.WriteFile(filepath.Join(a.profiles, c.name+".pprof"), data, 0o644)
				}
			}
			return err
		})
	}
	err := f()
	return errors.Join(err, profiles.Wait())
}
