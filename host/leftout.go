// SPDX-License-Identifier: Apache-2.0

package host

import (
	"slices"
	"sync"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/host/clip"
	"github.com/berth-scheduler/berth/host/metrics"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/world"
)

// leftOutReason is the reason of the Event on a pod that was bound although a
// policy which matches it couldn't say its word.
const leftOutReason = "PolicyIgnored"

// ungated are pods that came into the queue although a policy couldn't say
// whether they may. It is safe for concurrent use, also under the queue's lock.
type ungated struct {
	world *world.World

	mu sync.Mutex
	by map[types.UID][]run.LeftOut
}

func (u *ungated) note(uid types.UID, l run.LeftOut) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.by == nil {
		u.by = map[types.UID][]run.LeftOut{}
	}
	u.by[uid] = append(u.by[uid], l)
}

// take forgets a pod, and returns what was known of it.
func (u *ungated) take(uid types.UID) []run.LeftOut {
	u.mu.Lock()
	defer u.mu.Unlock()
	list := u.by[uid]
	delete(u.by, uid)
	return list
}

// tell says of a pod that is bound which policies were ignored for it: the
// metric counts each, an Event names them. Events are bounded as those that
// policies ask for; the API server's client adds equal ones up.
func (u *ungated) tell(state fwk.CycleState, pod *v1.Pod) {
	list := run.LeftOutOf(state)
	for _, l := range u.take(pod.UID) {
		if !slices.ContainsFunc(list, func(x run.LeftOut) bool { return x.Policy == l.Policy }) {
			list = append(list, l)
		}
	}
	if len(list) == 0 {
		return
	}
	said := make([]string, len(list))
	for i, l := range list {
		metrics.BoundWithout.WithLabelValues(l.Policy).Inc()
		said[i] = l.Policy + " (" + l.Why // ")" is added below, so that a cut reason keeps it
	}
	u.world.Tell(pod, v1.EventTypeWarning, leftOutReason, func() string {
		return "bound without " + clip.Join(said, "), ", world.MaxNote-len("bound without )")) + ")"
	})
}
