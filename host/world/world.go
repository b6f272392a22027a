// SPDX-License-Identifier: Apache-2.0

// Package world is what the policies of a scheduler read beside what a call shows them, and
// what they have done: objects, data sets, sums over pods, state that they keep; Events,
// metrics, patches and wake-ups. A table has each read (read.go), another each action
// (actions.go). Who schedules is behind an interface.
package world

import (
	"context"
	"sync/atomic"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/informers"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/host/evictor"
	"github.com/berth-scheduler/berth/host/nodes"
)

// World is what the policies of one scheduler read beside what a call shows them, and what
// they have done.
type World struct {
	scheduler Scheduler
	Clock     func() time.Time
	Logger    klog.Logger
	Handle    fwk.Handle  // of the first profile; nil before there is one
	Index     nodes.Index // of the nodes in the scheduler's snapshot
	sources   sources
	Offline   bool // no server is asked but by the clients that are given

	Closed  atomic.Bool // the scheduler has stopped: nothing begins any more
	Closing Tasks       // what still goes on beside it
	// Sampling chooses the nodes whose answers are looked into: of 64 bits of a hash, so many
	// may be what they are; fewer must be 0.
	Sampling uint

	// Shadow says that the policies here are only observed: nothing that they ask for is done, and
	// they read neither the snapshot, which is the next pod's by then, nor what was kept or counted
	// for them. Unseen notes that one tried to.
	Shadow bool
	Unseen atomic.Bool

	// Searcher is the name of the policy that is looking for victims now, or nil.
	Searcher atomic.Pointer[string]

	Aggregates aggregates
	Delays     Delays
	Leaving    evictor.Leaving
	State      policyState
	Events     eventRates
}

// Scheduler is what the world needs from the one that it is around.
type Scheduler interface {
	// Leads says whether this process may write.
	Leads() bool
	// Decides says whether this version is the one that decides for its policy.
	Decides(c *Client) bool
	// Changed tells of something that a policy reads: what it was and what it is, either of
	// which may be nil.
	Changed(policy string, before, after any)
	// Wake has pods tried again, by namespace/name, if the policy matches them. The call that
	// names them is for a namespace.
	Wake(policy, namespace string, pods []string)
	// Held are the first of the pods that wait in Permit for a policy under a name, and CountHeld is
	// how many there are.
	Held(policy, name string, most int) []HeldPod
	CountHeld(policy, name string) int
	// End ends the wait of a pod for a policy, EndAll those of all pods that it holds under a name.
	End(policy string, pod types.UID, allow bool, reason string)
	EndAll(policy, name string, allow bool, reason string)
}

// Open makes the world of a scheduler.
func (w *World) Open(s Scheduler) {
	w.scheduler, w.Clock = s, time.Now
	w.Events = newEventRates()
	w.Aggregates.tally = newTally()
	w.Aggregates.offered, w.Aggregates.device = w.allocatable, w.hasDeviceClass
	w.State.expired = func(policy string) { s.Changed(policy, nil, nil) }
}

// factory is that of the scheduler's informers, nil before there is a profile.
func (w *World) factory() informers.SharedInformerFactory {
	if w.Handle == nil {
		return nil
	}
	return w.Handle.SharedInformerFactory()
}

// allocatable is what a node offers, nil if it isn't known.
func (w *World) allocatable(node string) v1.ResourceList {
	if f := w.factory(); f != nil {
		if n, err := f.Core().V1().Nodes().Lister().Get(node); err == nil {
			return n.Status.Allocatable
		}
	}
	return nil
}

func (w *World) hasDeviceClass(resource string) bool {
	if w.Handle == nil || w.Handle.SharedDRAManager() == nil {
		return false
	}
	return w.Handle.SharedDRAManager().DeviceClassResolver().GetDeviceClass(v1.ResourceName(resource)) != nil
}

// Count keeps the sums and the numbers of pods that a version declared, until uncount. It
// returns when they are there, or it has taken too long.
func (w *World) Count(ctx context.Context, c *Client) {
	if w.Shadow {
		return
	}
	w.Aggregates.use(w, c.Desc.Aggregates)
	w.Aggregates.useCounts(w, c.Counts)
	if len(c.Desc.Aggregates)+len(c.Counts) > 0 {
		w.Aggregates.wait(ctx)
	}
}

// Uncount ends what Count began.
func (w *World) Uncount(c *Client) {
	if w.Shadow {
		return
	}
	w.Aggregates.drop(w, c.Desc.Aggregates)
	w.Aggregates.dropCounts(w, c.Counts)
}
