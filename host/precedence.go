// SPDX-License-Identifier: Apache-2.0

package host

import (
	"slices"
	"sync/atomic"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/kubernetes/pkg/scheduler/framework"
)

// Keys order only the active queue. When room becomes free, the pod with the lowest key may be in its back-off, which any tenant
// can lengthen by ending pods. Or its key comes late. So the first pod of the queue lets such pods go first.

// mostAhead is how many may do so in vain. Without a limit, events could have the same pods tried for ever.
// All but one also need a rate. That one doesn't, because any tenant can use the rate up.
const mostAhead = 8

// precedence is for the goroutine that makes attempts.
type precedence struct {
	ahead  []types.UID // that were let in since another pod was tried
	placed atomic.Bool // a pod has got a node for good, so there may be more room
}

// letsAhead says whether pods with lower keys have entered the active queue since a pod was taken from it.
// A group lets nobody ahead: it would rest for a second each time.
func (w *way) letsAhead(entity framework.QueuedEntityInfo) bool {
	p, giver := &w.precedence, w.keys.giver(w.cycles.Active.Load())
	first, lone := entity.(*framework.QueuedPodInfo)
	if giver == nil || !lone {
		return false
	}
	if i := slices.Index(p.ahead, first.Pod.UID); i >= 0 {
		p.ahead[i] = "" // it still counts, but goes first only once
		return false
	}
	if p.placed.Swap(false) {
		p.ahead = nil
	}
	w.lead.wait() // the event that has ended the wait in Pop
	lower := w.desk.LetInBelow(giver.Version, w.keys.ofPod(first.Pod), mostAhead-len(p.ahead), len(p.ahead) == 0)
	if p.ahead = append(p.ahead, lower...); len(lower) == 0 {
		p.ahead = nil
	}
	return len(lower) > 0
}
