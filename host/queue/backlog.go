// SPDX-License-Identifier: Apache-2.0

package queue

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"
	corev1 "k8s.io/component-helpers/scheduling/corev1"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/host/pace"
	"github.com/berth-scheduler/berth/host/run"
)

// One event may move thousands of pods under the queue's lock. Even where no policy is called, each
// policy that matches a pod takes up to a microsecond. So the desk serves ServedAtOnce such
// matches in a row for each priority, and servedSecond in the long run. Other pods are put off: they are
// gated and put on a list, which takes the same short time for any pod and any policies, and come back
// a few at a time. A pod of a higher priority than all that were put off is still served.
const (
	ServedAtOnce = 256
	servedSecond = 25_000
)

// backlog is the pods that were put off. It is safe for concurrent use.
type backlog struct {
	mu      sync.Mutex
	served  map[int32]*pace.Budget // by priority, of which tenants can't make more
	highest int32                  // of the pods that were put off since the list was empty
	pods    []*v1.Pod              // some of them more than once
	spare   []*v1.Pod              // for pods: who allocates under the queue's lock may have to help the garbage collector
	worked  bool                   // somebody brings them back
	full    bool                   // some were put off since the list was empty
	coming  map[fwk.EntityKey]int  // on their way back: they aren't put off again
}

// Served counts the policies that are to be asked about a pod under the queue's lock.
func (d *Desk) Served(pod *v1.Pod, policies int) {
	b, priority := &d.backlog, corev1.PodPriority(pod)
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.served[priority] == nil {
		b.served[priority] = &pace.Budget{UsedAt: time.Now()}
	}
	b.served[priority].Used = min(b.served[priority].Used+float64(policies), 2*ServedAtOnce)
}

// PutOff is the status of a pod that must come again, which the desk sees to; nil if it is served
// now. A group comes again as a whole, since all of its pods must pass at once.
func (d *Desk) PutOff(pod *v1.Pod) *fwk.Status {
	if d.cycles.Active.Load().Asides == 0 {
		return nil
	}
	b, priority := &d.backlog, corev1.PodPriority(pod)
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.coming) > 0 && b.coming[d.entity(pod)] > 0 {
		return nil
	}
	if !b.full || priority > b.highest {
		if s := b.served[priority]; s == nil || !s.Spent(time.Now(), ServedAtOnce, servedSecond) {
			return nil
		}
		b.full, b.highest = true, priority
	}
	d.lineUp(pod)
	return putOff
}

// LineUp brings a pod or its group back to the queue, in turn with those that were put off.
func (d *Desk) LineUp(pod *v1.Pod) {
	d.backlog.mu.Lock()
	defer d.backlog.mu.Unlock()
	d.lineUp(pod)
}

// LastInLine says whether a pod or group was the last to be lined up, and still waits there. It then comes back without any event.
func (d *Desk) LastInLine(e framework.QueuedEntityInfo) bool {
	b := &d.backlog
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.pods) > 0 && queuedAs(b.pods[len(b.pods)-1]) == keyOf(e)
}

func (d *Desk) lineUp(pod *v1.Pod) {
	b := &d.backlog
	b.pods = append(b.pods, pod)
	if !b.worked && !d.world.Closed.Load() {
		b.worked = true
		d.world.Closing.Go(d.workOff)
	}
}

var putOff = fwk.NewStatus(fwk.UnschedulableAndUnresolvable).WithError(run.ErrNotAskedYet)

// workOff brings the pods back until there are none. Each priority of each namespace has its
// turn, the highest and the oldest first. A strict order would let one tenant keep all others out.
func (d *Desk) workOff() {
	var waiting pace.Line[fwk.EntityKey]
	inLine := map[fwk.EntityKey]*v1.Pod{}
	for !d.world.Closed.Load() {
		pods := d.backlog.take(len(inLine) > 0)
		if len(pods)+len(inLine) == 0 {
			return
		}
		slices.SortFunc(pods, byPriorityAndAge)
		for _, pod := range pods {
			if e := d.entity(pod); inLine[e] == nil {
				inLine[e] = pod
				waiting.Put(fmt.Sprint(pod.Namespace, "/", corev1.PodPriority(pod)), e)
			}
		}
		clear(pods)
		batch := make([]*v1.Pod, min(len(inLine), lateBatch))
		for i := range batch {
			e, _ := waiting.Take()
			batch[i] = inLine[e]
			delete(inLine, e)
		}
		d.bringBack("", batch)
		time.Sleep(time.Millisecond) // the queue is for others, too
	}
}

// byPriority puts the highest first.
func byPriority(a, b *v1.Pod) int { return cmp.Compare(corev1.PodPriority(b), corev1.PodPriority(a)) }

func byPriorityAndAge(a, b *v1.Pod) int {
	return cmp.Or(byPriority(a, b), a.CreationTimestamp.Compare(b.CreationTimestamp.Time))
}

// take takes the pods, which are good until the next time. If there are none and nothing else is
// left to do, nobody works them off from now on.
func (b *backlog) take(left bool) []*v1.Pod {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.pods, b.spare = b.spare[:0], b.pods
	b.worked = left || len(b.spare) > 0
	b.full = b.full && b.worked
	return b.spare
}

// letIn activates pods, which aren't put off this time, nor are the others of their groups.
func (d *Desk) letIn(pods ...*v1.Pod) {
	entities := make([]fwk.EntityKey, len(pods))
	for i, pod := range pods {
		entities[i] = d.entity(pod)
	}
	d.backlog.expect(entities, 1)
	d.activate(pods)
	d.backlog.expect(entities, -1)
}

// expect notes that entities are on their way back to the queue, or with -1 that they have been there.
func (b *backlog) expect(entities []fwk.EntityKey, by int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, e := range entities {
		if b.coming[e] += by; b.coming[e] == 0 {
			delete(b.coming, e)
		}
	}
}
