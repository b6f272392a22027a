// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/berth-scheduler/berth/host/metrics"
)

// gateReason is why a pod waits before the first policies are decided on.
const gateReason = "waiting for the first list of policies"

// gate holds the pods of Berth's profiles at PreEnqueue until every deciding policy of
// the first list is Active or Failed, or a deadline is over. Scheduling starts
// when upstream's informers are synced, which says nothing about ours.
type gate struct {
	open atomic.Bool // for good

	mu   sync.Mutex // guards what follows
	held map[types.UID]*v1.Pod
	done chan struct{} // closed when it opens; nil if nobody waits
}

// stops says whether a pod must wait, and remembers it.
func (g *gate) stops(pod *v1.Pod) bool {
	if g.open.Load() {
		return false
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.open.Load() {
		return false
	}
	if g.held == nil {
		g.held = map[types.UID]*v1.Pod{}
	}
	g.held[pod.UID] = pod
	metrics.Waiting.WithLabelValues().Set(float64(len(g.held)))
	return true
}

// isOpen says whether pods pass.
func (g *gate) isOpen() bool { return g.open.Load() }

// opened is closed when pods pass.
func (g *gate) opened() <-chan struct{} {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.done == nil {
		g.done = make(chan struct{})
		if g.open.Load() {
			close(g.done)
		}
	}
	return g.done
}

// release opens the gate for good and returns the pods that waited. opened is
// false if it was open already.
func (g *gate) release() (pods []*v1.Pod, opened bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.open.Swap(true) {
		return nil, false
	}
	if g.done != nil {
		close(g.done)
	}
	for _, p := range g.held {
		pods = append(pods, p)
	}
	g.held = nil
	metrics.Waiting.WithLabelValues().Set(0)
	return pods, true
}

// openGate releases the pods that waited. It takes the queue's lock, so PreEnqueue can't call it.
func (h *Host) openGate(why string) {
	pods, opened := h.gate.release()
	if !opened {
		return
	}
	h.world.Logger.Info("Start gate open", "why", why, "pods", len(pods))
	if !h.takeover.standby.Load() && h.keys.giver(h.cycles.Active.Load()) != nil {
		h.world.Closing.Go(func() { h.desk.ActivateInOrder(pods) })
		return
	}
	h.desk.Activate(pods)
}

// gateDeadline opens the gate when its time is over.
func (h *Host) gateDeadline(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
		h.openGate("deadline")
	}
}
