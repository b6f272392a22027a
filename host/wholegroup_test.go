// SPDX-License-Identifier: Apache-2.0

package host

import (
	"runtime"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	featuretesting "k8s.io/component-base/featuregate/testing"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/features"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/host/hosttest"
)

// A pod of another namespace is rejected after its wait, between the failures of a group's two pods.
func TestGroupStaysWhole(t *testing.T) {
	inBubble(t, "and the lone pod is up to date", func(t *testing.T) {
		featuretesting.SetFeatureGateDuringTest(t, utilfeature.DefaultFeatureGate, features.GenericWorkload, true)
		l, logger := newStreet(t, "a"), klog.Background()
		second, lone := l.pods[0].DeepCopy(), hosttest.Pod("lone")
		second.Name, second.UID, lone.Spec.Priority = "second", "second", new(int32(1))
		l.must(l.store.Add(second))
		l.must(l.store.Add(lone))
		l.Add(t.Context(), second)
		l.Add(t.Context(), lone)
		waiting, back := l.next(), make(chan error, 1)
		entity, err := l.way.next(logger)
		l.must(err)
		var members []*framework.QueuedPodInfo
		entity.ForEachPodInfo(func(p *framework.QueuedPodInfo) bool {
			members = append(members, p)
			return true
		})

		l.must(l.AddUnschedulablePodIfNotPresent(logger, members[0], 0))
		go func() { back <- l.AddUnschedulablePodIfNotPresent(logger, waiting, 0) }()
		for len(back) == 0 && !waitsToRead() {
			runtime.Gosched()
		}
		newer := lone.DeepCopy()
		newer.ResourceVersion = "newer"
		l.must(l.store.Update(newer))
		l.must(l.AddUnschedulablePodIfNotPresent(logger, members[1], 0))
		l.must(l.AddAttemptedPodGroupIfNeeded(logger, entity.(*framework.QueuedPodGroupInfo), 0, fwk.NewStatus(fwk.Unschedulable)))

		if _, summary := l.PendingPods(); len(l.PodsInBackoffQ()) != 3 {
			t.Errorf("want all three pods backing off, got %s", summary)
		}
		if l.must(<-back); waiting.Pod != newer {
			t.Error("want the lone pod as it is now, got an older version")
		}
	})
}

// waitsToRead says whether a goroutine waits for a read lock, which synctest doesn't see.
func waitsToRead() bool {
	stacks := make([]byte, 1<<20)
	return strings.Contains(string(stacks[:runtime.Stack(stacks, true)]), "[sync.RWMutex.RLock")
}

// A member fails in PreBind, where the queue no longer takes it to be in flight. An update comes before it is back.
func TestMemberReturnsOnce(t *testing.T) {
	featuretesting.SetFeatureGateDuringTest(t, utilfeature.DefaultFeatureGate, features.GenericWorkload, true)
	for name, atOnce := range map[string]bool{"after a wait": false, "without a wait": true} {
		inBubble(t, name, func(t *testing.T) {
			l := newStreet(t, "u")
			f, pod, state := l.wrap(permitting{atOnce: atOnce}), l.pods[0], framework.NewCycleState()
			group, err := l.way.next(klog.Background())
			l.must(err)
			f.RunPermitPlugins(t.Context(), state, pod, "n")
			l.must(l.SchedulingQueue.AddAttemptedPodGroupIfNeeded(klog.Background(), group.(*framework.QueuedPodGroupInfo), 0, nil))
			l.Done(pod.UID)
			f.RunReservePluginsUnreserve(t.Context(), state, pod, "n")
			l.edit(func(now *v1.Pod) { now.ResourceVersion = "new" })
			group.ForEachPodInfo(func(member *framework.QueuedPodInfo) bool {
				l.must(l.AddUnschedulablePodIfNotPresent(klog.Background(), member, 0))
				return true
			})
			if pending, _ := l.PendingPods(); len(pending) != 1 || pending[0].ResourceVersion != "new" {
				t.Errorf("want only the new version queued, got %d pods", len(pending))
			}
		})
	}
}

// A member that is deleted in PreBind isn't assumed any more, so an update adds it to the queue. Its end removes only one copy.
func TestDeletedMemberLeavesNoCopy(t *testing.T) {
	featuretesting.SetFeatureGateDuringTest(t, utilfeature.DefaultFeatureGate, features.GenericWorkload, true)
	inBubble(t, "", func(t *testing.T) {
		l := newStreet(t, "a")
		group, err := l.Pop(klog.Background())
		l.must(err)
		l.must(l.SchedulingQueue.AddAttemptedPodGroupIfNeeded(klog.Background(), group.(*framework.QueuedPodGroupInfo), 0, nil))
		l.Done(l.pods[0].UID)
		l.edit(func(now *v1.Pod) { now.DeletionTimestamp = new(metav1.Now()) })
		group.ForEachPodInfo(func(member *framework.QueuedPodInfo) bool {
			l.must(l.AddUnschedulablePodIfNotPresent(klog.Background(), member, 0))
			return true
		})
		l.Delete(klog.Background(), l.pods[0])
		if pending, _ := l.PendingPods(); len(pending) != 0 {
			t.Errorf("want an empty queue, got %d pods", len(pending))
		}
	})
}

// In each attempt some pod of a group gets a node, and another one doesn't.
func TestGroupKeepsPlaceOnce(t *testing.T) {
	featuretesting.SetFeatureGateDuringTest(t, utilfeature.DefaultFeatureGate, features.GenericWorkload, true)
	inBubble(t, "", func(t *testing.T) {
		l, logger, lone := newStreet(t, "a"), klog.Background(), hosttest.Pod("lone")
		time.Sleep(time.Millisecond)
		l.must(l.store.Add(lone))
		l.Add(t.Context(), lone)
		attempts := 0
		for ; attempts < 5; attempts++ {
			time.Sleep(time.Millisecond)
			entity, err := l.Pop(logger)
			l.must(err)
			group, ok := entity.(*framework.QueuedPodGroupInfo)
			if !ok {
				break
			}
			group.ForEachPodInfo(func(member *framework.QueuedPodInfo) bool {
				l.must(l.AddUnschedulablePodIfNotPresent(logger, member, 0))
				return true
			})
			l.must(l.AddAttemptedPodGroupIfNeeded(logger, group, 0, nil))
		}
		if attempts != 2 {
			t.Errorf("want the later pod tried after two attempts of the group, got %d", attempts)
		}
	})
}
