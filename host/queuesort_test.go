// SPDX-License-Identifier: Apache-2.0

package host

import (
	"fmt"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework/plugins/queuesort"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/run/runtest"
)

func queued(pod *v1.Pod, priority int32, at time.Time) *framework.QueuedPodInfo {
	pod.Spec.Priority = &priority
	return &framework.QueuedPodInfo{PodInfo: &framework.PodInfo{Pod: pod}, Timestamp: at}
}

// Without keys the order is that of PrioritySort; keys come first.
func TestLess(t *testing.T) {
	h, _, _ := testHost()
	q, in := &QueueSort{host: h, profile: "berth"}, &queuesort.PrioritySort{}
	list := []fwk.QueuedEntityInfo{
		queued(hosttest.Pod("a"), 1, hosttest.Now), queued(hosttest.Pod("b"), 1, hosttest.Now), queued(hosttest.Pod("c"), 1, hosttest.Now.Add(1)),
		queued(hosttest.Pod("d"), 2, hosttest.Now.Add(2)), queued(hosttest.Pod("e"), 0, hosttest.Now.Add(-1)),
	}
	for _, a := range list {
		for _, b := range list {
			if got, want := q.Less(a, b), in.Less(a, b); got != want {
				t.Errorf("without keys: want %t, got %t for %v, %v", want, got, a, b)
			}
		}
	}
	h.keys.set(hosttest.Pod("a"), -1, hosttest.Now)
	h.keys.set(hosttest.Pod("d"), 1, hosttest.Now)
	for i, want := range []bool{false, true, true, true, true} {
		if got := q.Less(list[0], list[i]); got != want {
			t.Errorf("the lowest key, pod %d: want %t, got %t", i, want, got)
		}
	}
	for i, want := range []bool{false, false, false, false, false} {
		if got := q.Less(list[3], list[i]); got != want {
			t.Errorf("the highest key, pod %d: want %t, got %t", i, want, got)
		}
	}
}

func inGroup(name, group string) *v1.Pod {
	pod := hosttest.Pod(name)
	pod.Spec.SchedulingGroup = &v1.PodSchedulingGroup{PodGroupName: &group}
	return pod
}

// A pod group has the key of the first pod that was asked about, until that pod
// is asked about again.
func TestGroupKey(t *testing.T) {
	var k sortKeys
	group := func(name string, children ...*framework.PodGroupInfo) *framework.QueuedPodGroupInfo {
		return &framework.QueuedPodGroupInfo{PodGroupInfo: &framework.PodGroupInfo{Namespace: "default", Name: name, Children: children}}
	}
	want := func(what string, e fwk.QueuedEntityInfo, want int64) {
		t.Helper()
		if got, _ := k.of(e, e); got != want {
			t.Errorf("%s: want key %d, got %d", what, want, got)
		}
	}
	a, b := inGroup("a", "g"), inGroup("b", "g")
	if k.groupHasKey(a, hosttest.Now) {
		t.Error("want the first pod asked about")
	}
	k.set(a, 5, hosttest.Now)
	if k.groupHasKey(a, hosttest.Now) || !k.groupHasKey(b, hosttest.Now) {
		t.Error("want the first pod asked about again, and no other")
	}
	if k.groupHasKey(b, hosttest.Now.Add(keyLinger)) {
		t.Error("want another pod asked about if the first one doesn't come again")
	}
	want("the group", group("g"), 5)
	want("a pod of it by itself", queued(b, 0, hosttest.Now), 5)
	k.set(a, 6, hosttest.Now)
	want("asked about again", group("g"), 6)
	k.set(inGroup("c", "h"), -2, hosttest.Now)
	composite := group("root", group("g").PodGroupInfo, group("h").PodGroupInfo, group("new").PodGroupInfo)
	want("a group of groups", composite, -2)
	k.set(a, 6, hosttest.Now.Add(keyLinger+time.Second))
	want("a group of groups, of which one has left the queue", composite, 6)
	k.set(a, 6, hosttest.Now)

	k.forget("a")
	want("a pod that is gone a moment ago", group("g"), 6)
	k.change(func(b *keyBook) { b.sweep(time.Now().Add(2 * keyLinger)) })
	want("its first pod is gone", group("g"), 6)
	k.forget("b")
	k.change(func(b *keyBook) { b.sweep(time.Now().Add(2 * keyLinger)) })
	want("no pod is left", group("g"), 0)
	k.unset(inGroup("c", "h"))
	book := k.book.RLock()
	defer k.book.RUnlock()
	if n := len(book.pods) + len(book.groups); n != 0 || k.count.Load() != 0 {
		t.Errorf("want nothing kept, got %d, count %d", n, k.count.Load())
	}
}

// One policy orders the queue of all pods.
func TestKeyGiver(t *testing.T) {
	first, second := runtest.Version(t, "b", "order: 1", abi.QueueKey), runtest.Version(t, "a", "order: 2", abi.QueueKey)
	off := runtest.Entry(runtest.Version(t, "c", "order: 0", abi.QueueKey))
	off.Suspend = true
	set := run.NewActiveSet(1, []*run.Entry{{Name: "none"}, runtest.Entry(runtest.Version(t, "d", "order: 0", abi.Filter)), runtest.Entry(second), runtest.Entry(first), off})
	if e := set.KeyGiver(); e == nil || e.Version != first {
		t.Errorf("want the first by order, got %v", e)
	}
	if e := run.NewActiveSet(1, nil).KeyGiver(); e != nil {
		t.Errorf("want none, got %v", e)
	}
}

// A pod that no policy gives a key, any more, has none; one whose policy is in
// quarantine is gated or has none.
func TestKeyWithoutAnswer(t *testing.T) {
	for name, c := range map[string]struct {
		fields     string
		quarantine bool
		want       string
	}{
		"not matched":        {"match: {namespaces: [elsewhere]}", false, ""},
		"quarantine, Ignore": {"failurePolicy: Ignore", true, ""},
		"quarantine, Fail":   {"failurePolicy: Fail", true, "p: quarantined after repeated faults"},
	} {
		t.Run(name, func(t *testing.T) {
			v := runtest.Version(t, "p", c.fields, abi.QueueKey)
			h, _, _ := testHost(runtest.Entry(v))
			for range run.QuarantineAfter {
				if c.quarantine {
					v.Health.FaultAt(abi.QueueKey, hosttest.Now)
				}
			}
			q, pod := &QueueSort{host: h, profile: "berth"}, hosttest.Pod("p")
			h.keys.set(pod, 3, hosttest.Now)
			s := q.PreEnqueue(t.Context(), pod)
			if s.Message() != c.want {
				t.Errorf("want %q, got %v", c.want, s)
			}
			defer h.keys.book.RUnlock()
			if key := h.keys.book.RLock().pods[types.UID("p")].key; (key == 0) != (c.want == "") {
				t.Errorf("want the key gone unless the pod is gated, got %d", key)
			}
			if by := h.desk.Rejections.By(pod.UID); (len(by) > 0) != (c.want != "") {
				t.Errorf("want it recorded if it is gated, got %v", by)
			}
		})
	}
}

// A tenant's group of many groups is compared with each pod that is queued, under the queue's lock.
func TestKeyOfManyGroups(t *testing.T) {
	var k sortKeys
	root := &framework.QueuedPodGroupInfo{PodGroupInfo: &framework.PodGroupInfo{Namespace: "default", Name: "root"}}
	for i := range 5000 {
		root.Children = append(root.Children, &framework.PodGroupInfo{Namespace: "default", Name: fmt.Sprint("g", i)})
	}
	k.set(inGroup("a", "g7"), 5, hosttest.Now)
	k.of(root, root)
	other, children := inGroup("other", "other"), root.Children
	root.Children = children[:1] // a walk would find no key
	k.set(other, 1, hosttest.Now)
	if key, _ := k.of(root, queued(other, 0, hosttest.Now)); key != 5 {
		t.Errorf("want key 5 without a look at the groups, got %d", key)
	}
	root.Children = children
	k.set(inGroup("b", "g8"), 3, hosttest.Now)
	if key, _ := k.of(root, root); key != 3 {
		t.Errorf("one of its groups has a new key: want 3, got %d", key)
	}
	k.forget("b")
	k.set(inGroup("c", "root"), -1, time.Now().Add(keyLinger))
	if key, _ := k.of(root, root); key != 3 {
		t.Errorf("none of its pods passed PreEnqueue: want 3 as before, got %d", key)
	}
	k.forget("a")
	k.change(func(b *keyBook) {
		b.sweep(time.Now().Add(2 * keyLinger))
		if b.sweep(time.Now().Add(3 * keyLinger)); len(b.lowests)+len(b.roots) > 0 {
			t.Error("want nothing kept for long of a group that may be gone")
		}
	})
}

func TestKeyOfLowestPriority(t *testing.T) {
	var k sortKeys
	high, low, now := hosttest.Pod("high"), hosttest.Pod("low"), time.Now()
	high.Spec.Priority, high.Spec.SchedulingGroup = new(int32(1)), &v1.PodSchedulingGroup{PodGroupName: new("g")}
	low.Spec.SchedulingGroup = high.Spec.SchedulingGroup
	if k.set(high, 1, now); k.groupHasKey(low, now) {
		t.Error("want the policy asked about the pod with the lower priority")
	}
	if k.set(low, 2, now); !k.groupHasKey(high, now) {
		t.Error("want the key of that pod to stand for the group")
	}
	if got := lowest([]*sortGroup{{key: 1, priority: 1}, {key: 3}, {key: 2}}); got != 2 {
		t.Errorf("want the key 2 for a composite group, got %d", got)
	}
}
