// SPDX-License-Identifier: Apache-2.0

package host

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync/atomic"
	"time"
	"weak"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/component-helpers/scheduling/corev1"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/locked"
	"github.com/berth-scheduler/berth/host/queue"
	"github.com/berth-scheduler/berth/host/run"
)

// SortName is the name by which a scheduler configuration enables the plugin
// that orders the queue: in QueueSort and in PreEnqueue.
const SortName = "BerthQueueSort"

// QueueSort orders the queue by the keys that a policy gives, the lowest first,
// then as PrioritySort does: by priority, then by time. Without a policy all keys
// are 0.
type QueueSort struct {
	host    *Host
	profile string
}

var (
	_ fwk.QueueSortPlugin   = &QueueSort{}
	_ fwk.PreEnqueuePlugin  = &QueueSort{}
	_ fwk.EnqueueExtensions = &QueueSort{}
)

// newQueueSort makes the plugin of a profile. It takes no arguments.
func (h *Host) newQueueSort(_ context.Context, _ runtime.Object, handle fwk.Handle) (fwk.Plugin, error) {
	h.keys.enabled.Store(true)
	return &QueueSort{host: h, profile: handle.ProfileName()}, nil
}

// Name is the plugin's name.
func (q *QueueSort) Name() string { return SortName }

// EventsToRegister lists no events: what it gates is tried again by the host.
// (A plugin without this method would be registered for all events.)
func (q *QueueSort) EventsToRegister(context.Context) ([]fwk.ClusterEventWithHint, error) {
	return nil, nil
}

// Less compares (key, priority, timestamp). It runs under the queue's lock and
// asks no guest.
func (q *QueueSort) Less(a, b fwk.QueuedEntityInfo) bool {
	if ka, kb := q.host.keys.of(a, b); ka != kb {
		return ka < kb
	}
	pa, pb := a.GetPriority(), b.GetPriority()
	return pa > pb || pa == pb && a.GetTimestamp().Before(b.GetTimestamp())
}

// PreEnqueue takes the pod's key from the policy that gives keys. The pod is in
// no heap at this moment; the key stays as it is until the next PreEnqueue,
// whatever becomes of the policy. It runs under the queue's lock.
func (q *QueueSort) PreEnqueue(_ context.Context, pod *v1.Pod) *fwk.Status {
	h := q.host
	if h.takeover.standby.Load() {
		return standbyWaits
	}
	if rests := h.places.preEnqueue(pod); rests != nil {
		return rests
	}
	if later := h.desk.PutOff(pod); later != nil {
		return later
	}
	if h.keys.kept(pod) || h.keys.groupHasKey(pod, time.Now()) {
		return q.pass(pod)
	}
	for {
		set := h.cycles.Active.Load()
		e := set.KeyGiver()
		if e == nil || !set.Matches(e, q.profile, pod) {
			h.keys.unset(pod)
			return q.pass(pod)
		}
		h.desk.Served(pod, 1)
		v, blocked := e.AvailableAt(abi.QueueKey, pod.Namespace, h.world.Clock())
		if blocked != nil {
			h.noteGate(set, gating{e, true, blocked}, pod)
			return blocked
		}
		if v == nil {
			h.keys.unset(pod)
			return q.pass(pod)
		}
		if !v.Retain() {
			continue
		}
		key, status := q.ask(v, pod)
		v.GiveBack()
		if status != nil {
			h.noteGate(set, gating{by: e, status: status}, pod)
			return status
		}
		h.keys.set(pod, key, time.Now())
		h.desk.Keyed(pod, key)
		return q.pass(pod)
	}
}

// pass forgets why the pod didn't pass before.
func (q *QueueSort) pass(pod *v1.Pod) *fwk.Status {
	q.host.desk.Passed(&q.host.keys.retries, pod.UID)
	q.host.desk.Rejections.Ungate(pod.UID)
	return nil
}

// ask asks the policy for a pod's key. The status gates the pod: with the
// failure policy Ignore its key is 0 instead.
func (q *QueueSort) ask(v *run.Version, pod *v1.Pod) (int64, *fwk.Status) {
	a, asked := q.host.desk.AskQueued(v, abi.QueueKey, pod)
	switch {
	case !asked:
		return 0, v.Aside.Wait
	case a.Fault == nil && a.Said.Code == abi.Success:
		return a.Key, nil
	}
	if why, ignored := v.Failure(abi.QueueKey, a.Said, a.Fault); !ignored {
		return 0, q.host.gateForFault(&q.host.keys.retries, v, pod, why)
	}
	return 0, nil
}

// keyLinger is how long the key of a pod that is gone is kept: the queue may hear
// of it after us, and a key must not change in a heap. A group's key stands for its other pods as long.
const keyLinger = time.Minute

// sortKeys are the keys of pods and of pod groups, which have one each: that of
// the pod that was asked about last. It is safe for concurrent use.
type sortKeys struct {
	enabled atomic.Bool  // the plugin orders the queue
	count   atomic.Int64 // of keys: none needs no lock
	retries queue.Retries

	book locked.Value[keyBook]
}

// giver is the policy that orders the queue. It is nil without the plugin, whatever points policies have.
func (k *sortKeys) giver(set *run.ActiveSet) *run.Entry {
	if !k.enabled.Load() {
		return nil
	}
	return set.KeyGiver()
}

// keyBook has the keys.
type keyBook struct {
	pods   map[types.UID]podKey
	groups map[groupName]*sortGroup
	gone   []gonePod // by time

	// A composite group may have thousands of groups, and is compared with each pod that is queued.
	lowests map[rootGroup]int64     // until a pod of it passes PreEnqueue
	roots   map[groupName]rootGroup // of their groups
	cleared time.Time               // nobody tells when such a group is gone
}

// rootGroup is a composite group. The queue makes it anew after each attempt, with copies of all its pods.
type rootGroup = weak.Pointer[framework.PodGroupInfo]

// change lets the keys be changed.
func (k *sortKeys) change(f func(*keyBook)) {
	b := k.book.Lock()
	defer k.book.Unlock()
	f(b)
	k.count.Store(int64(len(b.pods)))
}

type podKey struct {
	key   int64
	group groupName // zero: none
	kept  time.Time // until then: see keep
}

type groupName struct{ namespace, name string }

type sortGroup struct {
	key      int64
	owner    types.UID // the pod that was asked about
	priority int32     // of that pod
	asked    time.Time
	members  map[types.UID]struct{}
}

// serves says whether there is a key, and not from a pod with a higher priority, which need only exist for a moment.
func (g *sortGroup) serves(pod *v1.Pod) bool {
	return g != nil && g.priority <= corev1.PodPriority(pod)
}

type gonePod struct {
	uid   types.UID
	group groupName
	at    time.Time
}

// groupOf is the pod group of a pod.
func groupOf(pod *v1.Pod) (groupName, bool) {
	g := pod.Spec.SchedulingGroup
	if g == nil || g.PodGroupName == nil || pod.Spec.NodeName != "" { // one that waits for a resize is queued by itself
		return groupName{}, false
	}
	return groupName{pod.Namespace, *g.PodGroupName}, true
}

// groupHasKey says whether the pod's group has a recent key from another pod. That one may have left the
// queue for good without being gone, as with a finalizer, and an old key would put the group before all others.
func (k *sortKeys) groupHasKey(pod *v1.Pod, now time.Time) (has bool) {
	name, ok := groupOf(pod)
	if !ok || k.count.Load() == 0 {
		return false
	}
	k.change(func(b *keyBook) {
		delete(b.lowests, b.roots[name])
		if g := b.groups[name]; g.serves(pod) && g.owner != pod.UID && now.Sub(g.asked) < keyLinger {
			g.members[pod.UID] = struct{}{}
			b.pods[pod.UID] = podKey{key: g.key, group: name}
			has = true
		}
	})
	return has
}

// keep sets whether a pod that has left the queue returns with the same key, as if it had stayed. That
// ends after keyLinger: its owner can keep it outside for hours, by deleting its claim or its group.
func (k *sortKeys) keep(pod *v1.Pod, kept bool) {
	if k.count.Load() == 0 {
		return
	}
	k.change(func(b *keyBook) {
		if p, ok := b.pods[pod.UID]; ok {
			if p.kept = (time.Time{}); kept {
				p.kept = time.Now().Add(keyLinger)
			}
			b.pods[pod.UID] = p
		}
	})
}

func (k *sortKeys) kept(pod *v1.Pod) bool {
	if k.count.Load() == 0 {
		return false
	}
	b := k.book.Lock()
	defer k.book.Unlock()
	p := b.pods[pod.UID]
	return !p.kept.IsZero() && time.Now().Before(p.kept) && (p.group == groupName{} || b.groups[p.group].serves(pod))
}

// set gives a pod its key, and its group.
func (k *sortKeys) set(pod *v1.Pod, key int64, now time.Time) {
	k.change(func(b *keyBook) {
		b.sweep(now)
		if b.pods == nil {
			b.pods, b.groups = map[types.UID]podKey{}, map[groupName]*sortGroup{}
		}
		name, ok := groupOf(pod)
		if ok {
			g := b.groups[name]
			if g == nil {
				g = &sortGroup{members: map[types.UID]struct{}{}}
				b.groups[name] = g
			}
			delete(b.lowests, b.roots[name])
			g.key, g.owner, g.priority, g.asked = key, pod.UID, corev1.PodPriority(pod), now
			g.members[pod.UID] = struct{}{}
		}
		b.pods[pod.UID] = podKey{key: key, group: name}
	})
}

// unset takes a pod's key away, and its group's if that is its.
func (k *sortKeys) unset(pod *v1.Pod) {
	if k.count.Load() == 0 {
		return
	}
	k.change(func(b *keyBook) {
		if name, ok := groupOf(pod); ok {
			delete(b.lowests, b.roots[name])
			delete(b.groups, name)
		}
		delete(b.pods, pod.UID)
	})
}

// forget drops a pod that is bound or deleted, after a while.
func (k *sortKeys) forget(uid types.UID) {
	k.retries.Forget(uid)
	if k.count.Load() == 0 {
		return
	}
	now := time.Now()
	k.change(func(b *keyBook) {
		if p, ok := b.pods[uid]; ok {
			b.gone = append(b.gone, gonePod{uid, p.group, now})
		}
		b.sweep(now)
	})
}

// sweep drops what has been gone for long enough.
func (b *keyBook) sweep(now time.Time) {
	if now.Sub(b.cleared) >= keyLinger {
		b.cleared = now
		b.dropRoots()
	}
	for len(b.gone) > 0 && now.Sub(b.gone[0].at) >= keyLinger {
		p := b.gone[0]
		b.gone = b.gone[1:]
		delete(b.pods, p.uid)
		g := b.groups[p.group]
		if g == nil {
			continue
		}
		if delete(g.members, p.uid); len(g.members) == 0 {
			delete(b.groups, p.group)
		}
	}
}

// dropRoots forgets the composite groups of which no group has a key. Others may be in a heap.
func (b *keyBook) dropRoots() {
	live := map[rootGroup]bool{}
	for name := range b.groups {
		live[b.roots[name]] = true
	}
	maps.DeleteFunc(b.lowests, func(root rootGroup, _ int64) bool { return !live[root] })
	maps.DeleteFunc(b.roots, func(_ groupName, root rootGroup) bool { return !live[root] })
}

// of are the keys of two entities.
func (k *sortKeys) of(one, other fwk.QueuedEntityInfo) (int64, int64) {
	if k.count.Load() == 0 {
		return 0, 0
	}
	b := k.book.Lock()
	defer k.book.Unlock()
	return b.key(one), b.key(other)
}

// ofPod is the last key of a pod, or of its group.
func (k *sortKeys) ofPod(pod *v1.Pod) int64 {
	b := k.book.Lock()
	defer k.book.Unlock()
	p := b.pods[pod.UID]
	if g := b.groups[p.group]; g != nil {
		return g.key
	}
	return p.key
}

// key is that of an entity.
func (b *keyBook) key(e fwk.QueuedEntityInfo) int64 {
	switch e := e.(type) {
	case *framework.QueuedPodInfo:
		return b.pods[e.Pod.UID].key
	case *framework.QueuedPodGroupInfo:
		if len(e.Children) > 0 {
			return b.composite(e.PodGroupInfo)
		}
		if g := b.groups[groupName{e.Namespace, e.Name}]; g != nil {
			return g.key
		}
	}
	return 0
}

func (b *keyBook) composite(g *framework.PodGroupInfo) int64 {
	root := weak.Make(g)
	key, known := b.lowests[root]
	if !known {
		if b.lowests == nil {
			b.lowests, b.roots = map[rootGroup]int64{}, map[groupName]rootGroup{}
		}
		key = lowest(b.leaves(nil, root, g))
		b.lowests[root] = key
	}
	return key
}

// leaves appends the groups below g that have a key.
func (b *keyBook) leaves(list []*sortGroup, root rootGroup, g *framework.PodGroupInfo) []*sortGroup {
	if len(g.Children) == 0 { // else it is another kind, and a group may have the same name
		name := groupName{g.Namespace, g.Name}
		b.roots[name] = root
		if own := b.groups[name]; own != nil {
			return append(list, own)
		}
	}
	for _, child := range g.Children {
		list = b.leaves(list, root, child)
	}
	return list
}

// lowest is the lowest key of the groups with the lowest priority. One that wasn't asked about with the others has no pod in the queue.
func lowest(groups []*sortGroup) int64 {
	if len(groups) == 0 {
		return 0
	}
	last := slices.MaxFunc(groups, func(a, b *sortGroup) int { return a.asked.Compare(b.asked) })
	groups = slices.DeleteFunc(groups, func(g *sortGroup) bool { return last.asked.Sub(g.asked) > keyLinger })
	return slices.MinFunc(groups, func(a, b *sortGroup) int {
		return cmp.Or(cmp.Compare(a.priority, b.priority), cmp.Compare(a.key, b.key))
	}).key
}
