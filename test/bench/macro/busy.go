// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/util/workqueue"
)

// How busy the cluster is: pods that no node takes, one set for each scheduler
// and as many as there are nodes, and updates of running pods' statuses.
const (
	updatesPerSecond = 500
	running          = 500
)

// busy compares idle Berth with the stock scheduler while pods are pending and
// kubelets report.
func busy(ctx context.Context, s settings) (*sample, error) {
	s.together = true
	return inArena(ctx, s, (*arena).busy)
}

func (a *arena) busy(ctx context.Context) (*sample, error) {
	var pods []*v1.Pod
	for i := range running {
		p := pod(fmt.Sprintf("running-%d", i), "nobody", "running", i)
		p.Spec.NodeName = fmt.Sprintf("node-%03d", i%a.nodes)
		pods = append(pods, p)
	}
	for _, name := range []string{"idle", "stock"} {
		for i := range a.nodes {
			p := pod(fmt.Sprintf("pending-%s-%d", name, i), name, "pending", i)
			// The scheduler looks at no node for such a pod, so that it is tried soon.
			p.Spec.Affinity = &v1.Affinity{NodeAffinity: &v1.NodeAffinity{RequiredDuringSchedulingIgnoredDuringExecution: &v1.NodeSelector{
				NodeSelectorTerms: []v1.NodeSelectorTerm{{MatchFields: []v1.NodeSelectorRequirement{{Key: metav1.ObjectNameField, Operator: v1.NodeSelectorOpIn, Values: []string{"no-such-node"}}}}},
			}}}
			pods = append(pods, p)
		}
	}
	if err := a.CreatePods(ctx, pods); err != nil {
		return nil, err
	}
	a.log("%d pending and %d running pods", 2*a.nodes, running)
	all, err := a.startAll(ctx, idle, (*arena).stock)
	if err != nil {
		return nil, err
	}
	if err := a.awaitTried(ctx, 2*a.nodes); err != nil {
		return nil, err
	}
	a.log("all pending pods were tried")
	updates, stop := context.WithCancel(ctx)
	updated := make(chan int, 1)
	go func() { updated <- a.update(updates, pods[:running]) }()
	began := time.Now()
	result, err := a.compare(ctx, all)
	stop()
	if n := <-updated; err == nil {
		result.Beside["status updates/s"] = float64(n) / time.Since(began).Seconds()
		result.Beside["pending pods"] = float64(a.nodes)
		if n == 0 {
			err = errors.New("no status was updated")
		}
	}
	return result, err
}

// awaitTried waits until so many pods have a condition that says that no node
// takes them.
func (a *arena) awaitTried(ctx context.Context, pods int) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	return wait.PollUntilContextCancel(ctx, 100*time.Millisecond, true, func(context.Context) (bool, error) {
		a.bound.mu.Lock()
		defer a.bound.mu.Unlock()
		return a.bound.rejected >= pods, nil
	})
}

// update writes statuses until ctx ends, at updatesPerSecond or as fast as the
// API server lets it, and returns how many it did.
func (a *arena) update(ctx context.Context, pods []*v1.Pod) int {
	const batch = updatesPerSecond / 10
	var done atomic.Int64
	ticker := time.NewTicker(time.Second / (updatesPerSecond / batch))
	defer ticker.Stop()
	for at := 0; ; at += batch {
		select {
		case <-ctx.Done():
			return int(done.Load())
		case <-ticker.C:
		}
		workqueue.ParallelizeUntil(ctx, 8, batch, func(i int) {
			p := pods[(at+i)%running].DeepCopy()
			p.Status = v1.PodStatus{Phase: v1.PodRunning, Message: fmt.Sprintf("report %d", at)}
			if _, err := a.client.CoreV1().Pods(podsNamespace).UpdateStatus(ctx, p, metav1.UpdateOptions{}); err == nil {
				done.Add(1)
			}
		})
	}
}
