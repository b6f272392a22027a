// SPDX-License-Identifier: Apache-2.0

// Package hold has pods wait in Permit for the policies that hold them.
package hold

import (
	"fmt"
	"maps"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/index"
	"github.com/berth-scheduler/berth/host/locked"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/world"
)

// A decision about a pod that the framework doesn't list as waiting yet is tried
// again after these times: it lists the pod when all Permit plugins have spoken.
const (
	firstRetry = time.Millisecond
	lastRetry  = 100 * time.Millisecond
)

// Holds are the waits of policies on pods in Permit. The framework knows only the
// plugin: it is told when a pod's last hold is gone, or when one rejects it. It
// is safe for concurrent use, also under the queue's lock and a version's.
type Holds struct {
	plugin    string
	world     *world.World
	cycles    *run.Cycles
	scheduler Scheduler
	table     locked.Value[table]
}

// table has the pods that wait. Its methods end their holds.
type table struct {
	pods   map[types.UID]*Waiting
	in     index.Map[string, types.UID, *Waiting] // the same by namespace
	named  map[holdName][]*Waiting                // in the order in which they came
	closed bool
}

// Scheduler is what the holds need from the one whose pods wait.
type Scheduler interface {
	// Leads says whether this process may write.
	Leads() bool
	// Rejected notes which policy rejected a pod that waited, before it is queued again.
	Rejected(pod *v1.Pod, e *run.Entry)
}

// Open makes the holds of a scheduler, in whose framework the plugin has this name.
func (h *Holds) Open(plugin string, w *world.World, c *run.Cycles, s Scheduler) {
	h.plugin, h.world, h.cycles, h.scheduler = plugin, w, c, s
}

// holdName is a name that a policy gave to its holds on pods, "" where it gave
// none. All of a name end at once, and counting them takes no look at the pods: a
// gang of a thousand pods asks a thousand times.
type holdName struct{ policy, name string }

// Waiting is a pod from Permit's begin to its cycle's end. The table's lock guards what
// follows since.
type Waiting struct {
	cycle  *run.Cycle
	handle fwk.Handle
	node   string
	since  time.Time

	by      map[string]*hold    // by policy
	early   map[string]Decision // of policies that decided before they held
	asked   bool                // Permit has ended, with a hold
	settled *Decision           // what the framework is to be told
	notice  *time.Timer         // until an Event says that the pod waits
}

// hold is one policy's wait on a pod.
type hold struct {
	entry   *run.Entry
	timeout time.Duration
	reason  string
	timer   *time.Timer // runs from Permit's end
	name    holdName
}

// Decision ends a hold.
type Decision struct {
	Allow  bool
	Policy string
	Reason string // of a rejection, with the policy's name
	// ignored is why the policy can't decide any more, if it is to be ignored.
	ignored string
}

// Begin notes that Permit begins for a pod.
func (h *Holds) Begin(c *run.Cycle, handle fwk.Handle, node string) *Waiting {
	w := &Waiting{cycle: c, handle: handle, node: node, since: h.world.Clock(), by: map[string]*hold{}, early: map[string]Decision{}}
	t := h.table.Lock()
	defer h.table.Unlock()
	if t.pods == nil {
		t.pods = map[types.UID]*Waiting{}
	}
	if old := t.pods[c.Pod.UID]; old != nil {
		t.stop(old)
	}
	t.pods[c.Pod.UID] = w
	t.in.Put(c.Pod.Namespace, c.Pod.UID, w)
	return w
}

func (t *table) remove(pod *v1.Pod) {
	delete(t.pods, pod.UID)
	t.in.Delete(pod.Namespace, pod.UID)
}

// Add makes a hold of a policy, for a reason.
func (h *Holds) Add(w *Waiting, e *run.Entry, timeout time.Duration, name, reason string) {
	t := h.table.Lock()
	defer h.table.Unlock()
	key := holdName{e.Name, name}
	w.by[e.Name] = &hold{entry: e, timeout: timeout, reason: reason, name: key}
	if t.named == nil {
		t.named = map[holdName][]*Waiting{}
	}
	t.named[key] = append(t.named[key], w)
}

// Count is how many pods a policy holds under a name.
func (h *Holds) Count(policy, name string) int {
	t := h.table.Lock()
	defer h.table.Unlock()
	return len(t.named[holdName{policy, name}])
}

// List is the pods that a policy holds under a name, those that came first.
func (h *Holds) List(policy, name string, most int) []world.HeldPod {
	t := h.table.Lock()
	defer h.table.Unlock()
	named := t.named[holdName{policy, name}]
	named = named[:min(len(named), most)]
	list := make([]world.HeldPod, 0, len(named))
	for _, w := range named {
		list = append(list, world.HeldPod{Pod: w.cycle.Pod, Node: w.node, Since: w.since})
	}
	return list
}

// Drop forgets the pod of a cycle that ended.
func (h *Holds) Drop(c *run.Cycle) {
	if c.Pod == nil {
		return
	}
	t := h.table.Lock()
	defer h.table.Unlock()
	if w := t.pods[c.Pod.UID]; w != nil && w.cycle == c {
		t.stop(w)
		t.remove(c.Pod)
	}
}

func (t *table) stop(w *Waiting) {
	for _, x := range w.by {
		t.stopHold(w, x)
	}
	if w.notice != nil {
		w.notice.Stop()
	}
}

// unlist has a hold no longer count under its name.
func (t *table) unlist(w *Waiting, x *hold) {
	if i := slices.Index(t.named[x.name], w); i >= 0 {
		t.named[x.name] = slices.Delete(t.named[x.name], i, i+1)
	}
	if len(t.named[x.name]) == 0 {
		delete(t.named, x.name)
	}
}

func (t *table) stopHold(w *Waiting, x *hold) {
	t.unlist(w, x)
	if x.timer != nil {
		x.timer.Stop()
		x.timer = nil
	}
}

// end applies a decision to a policy's hold, and says whether the pod is settled
// by it.
func (t *table) end(w *Waiting, name string, d Decision) bool {
	x := w.by[name]
	if x == nil || w.settled != nil {
		return false
	}
	t.stopHold(w, x)
	delete(w.by, name)
	if !d.Allow || len(w.by) == 0 {
		w.settled = &d
		t.stop(w)
	}
	return w.settled != nil
}

// review ends the holds of policies that have no say any more, and says whether
// the pod is settled by it.
func (t *table) review(w *Waiting, set *run.ActiveSet, now time.Time) bool {
	for name, x := range w.by {
		if d, over := overrules(set, x.entry, w.cycle, now); over {
			if d.ignored != "" {
				w.cycle.Leave(name, d.ignored)
			}
			if t.end(w, name, d) {
				return true
			}
			t.stopHold(w, x)
		}
	}
	return false
}

// overrules says whether a policy that holds a pod can't decide about it, and
// what then becomes of the hold: what a pod would get that comes to Permit now.
func overrules(s *run.ActiveSet, holder *run.Entry, c *run.Cycle, now time.Time) (Decision, bool) {
	name := holder.Name
	released := Decision{Allow: true, Policy: name}
	i := slices.IndexFunc(s.Entries, func(e *run.Entry) bool { return e.Name == name })
	if i < 0 || holder.Version.Orphaned() || !s.Matches(s.Entries[i], c.Profile, c.Pod) {
		return released, true
	}
	e := s.Entries[i]
	v, blocked := e.AvailableTo(c.Pod.Namespace, now)
	switch {
	case blocked != nil:
		return Decision{Policy: name, Reason: blocked.Message()}, true
	case v == nil:
		released.ignored = e.WhyOut()
		return released, true
	case !v.Points[abi.Permit]:
		return released, true
	}
	return Decision{}, false
}

// Wait ends Permit for a pod: decisions that came while it ran are applied. nil
// and false: nobody holds the pod. The timers of the holds run from now on.
func (h *Holds) Wait(w *Waiting) (rejected *Decision, wait bool) {
	if rejected, wait = h.wait(w); rejected != nil {
		h.recordWaiting(w, rejected.Policy)
	}
	return rejected, wait
}

func (h *Holds) wait(w *Waiting) (rejected *Decision, wait bool) {
	t := h.table.Lock()
	defer h.table.Unlock()
	for name, d := range w.early {
		t.end(w, name, d)
	}
	if t.closed {
		return &Decision{Reason: run.ErrClosed.Error()}, false
	}
	t.review(w, h.cycles.Active.Load(), h.world.Clock()) // a swap may not have seen this pod
	if len(w.by) == 0 || w.settled != nil {
		if t.pods[w.cycle.Pod.UID] == w {
			t.remove(w.cycle.Pod)
		}
		if w.settled != nil && !w.settled.Allow {
			return w.settled, false
		}
		return nil, false
	}
	w.asked = true
	w.notice = time.AfterFunc(noticeAfter, func() { h.tellWaiting(w) })
	for name, x := range w.by {
		x.timer = time.AfterFunc(x.timeout, func() {
			h.decide(w.cycle.Pod.UID, w, Decision{Policy: name, Reason: fmt.Sprintf("%s: timed out after %s waiting for approval", name, x.timeout)})
		})
	}
	return nil, true
}

// Decide ends a policy's hold on a pod, if it has one.
func (h *Holds) Decide(pod types.UID, d Decision) { h.decide(pod, nil, d) }

// decide is Decide for one wait, if it is given.
func (h *Holds) decide(uid types.UID, of *Waiting, d Decision) {
	t := h.table.Lock()
	w := t.pods[uid]
	if w == nil || of != nil && w != of || t.closed {
		h.table.Unlock()
		return
	}
	if !w.asked {
		t.decideEarly(w, d)
		h.table.Unlock()
		return
	}
	settled := t.end(w, d.Policy, d)
	h.table.Unlock()
	if settled {
		h.settle(w)
	}
}

// decideEarly keeps a decision that comes while Permit runs. The hold, if there is
// one already, counts no more.
func (t *table) decideEarly(w *Waiting, d Decision) {
	w.early[d.Policy] = d
	if x := w.by[d.Policy]; x != nil {
		t.unlist(w, x)
	}
}

// DecideAll ends the holds that a policy has under a name.
func (h *Holds) DecideAll(name string, d Decision) {
	var settled []*Waiting
	t := h.table.Lock()
	key := holdName{d.Policy, name}
	pods := t.named[key]
	delete(t.named, key) // at once: each pod that leaves the list would move all others
	for _, w := range pods {
		switch {
		case t.closed:
		case !w.asked:
			t.decideEarly(w, d)
		case t.end(w, d.Policy, d):
			settled = append(settled, w)
		}
	}
	h.table.Unlock()
	for _, w := range settled {
		h.settle(w)
	}
}

// Review ends the holds of policies that have no say any more, in a namespace or with "" in all. It is called
// when a policy is swapped, gone, turned off or in quarantine, or a namespace has new labels.
func (h *Holds) Review(namespace string) {
	var settled []*Waiting
	t := h.table.Lock()
	set, now := h.cycles.Active.Load(), h.world.Clock() // under the lock: an older set may lack a policy that holds a pod
	pods := t.pods
	if namespace != "" {
		pods = t.in[namespace]
	}
	for _, w := range pods {
		if w.asked && !t.closed && t.review(w, set, now) {
			settled = append(settled, w)
		}
	}
	h.table.Unlock()
	for _, w := range settled {
		h.settle(w)
	}
}

// settle tells the framework what became of a pod that waited.
func (h *Holds) settle(w *Waiting) {
	if d := w.settled; !d.Allow {
		h.recordWaiting(w, d.Policy)
	}
	h.tell(w, firstRetry)
}

// recordWaiting notes who rejected a pod, before it is queued again.
func (h *Holds) recordWaiting(w *Waiting, name string) {
	set := h.cycles.Active.Load()
	if i := slices.IndexFunc(set.Entries, func(e *run.Entry) bool { return e.Name == name }); i >= 0 {
		h.scheduler.Rejected(w.cycle.Pod, set.Entries[i])
	}
}

// tell gives a decision to the framework. Allow and Reject don't block and take
// no lock of the queue's.
func (h *Holds) tell(w *Waiting, retry time.Duration) {
	wp := w.handle.GetWaitingPod(w.cycle.Pod.UID)
	if wp == nil {
		time.AfterFunc(retry, func() {
			t := h.table.Lock()
			live := t.pods[w.cycle.Pod.UID] == w
			h.table.Unlock()
			if live {
				h.tell(w, min(2*retry, lastRetry))
			}
		})
		return
	}
	if w.settled.Allow {
		wp.Allow(h.plugin)
	} else {
		wp.Reject(h.plugin, w.settled.Reason)
	}
}

// Close rejects all pods that wait: the scheduler has stopped, and nobody
// decides any more.
func (h *Holds) Close() {
	t := h.table.Lock()
	t.closed = true
	all := slices.Collect(maps.Values(t.pods))
	for _, w := range all {
		t.stop(w)
		if w.settled == nil {
			w.settled = &Decision{Reason: run.ErrClosed.Error()}
		}
	}
	h.table.Unlock()
	for _, w := range all {
		if wp := w.handle.GetWaitingPod(w.cycle.Pod.UID); wp != nil && !w.settled.Allow {
			wp.Reject(h.plugin, w.settled.Reason)
		}
	}
}
