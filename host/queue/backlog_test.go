// SPDX-License-Identifier: Apache-2.0

package queue

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"testing/synctest"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	featuretesting "k8s.io/component-base/featuregate/testing"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/features"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/run/runtest"
)

// gatingQueue has pods that are activated pass the desk under a lock, as the scheduling queue does.
type gatingQueue struct {
	fwk.Handle
	desk   *Desk
	lock   chan struct{}
	passed []string
	turns  []int // how many passed in each Activate
}

func (q *gatingQueue) Activate(_ klog.Logger, pods map[string]*v1.Pod) {
	q.turns = append(q.turns, q.move(slices.Collect(maps.Values(pods))))
}

func (q *gatingQueue) move(pods []*v1.Pod) (passed int) {
	q.lock <- struct{}{}
	defer func() { <-q.lock }()
	for _, pod := range pods {
		if q.desk.PutOff(pod) == nil {
			q.desk.Served(pod, 1)
			q.passed = append(q.passed, pod.Name)
			passed++
		}
	}
	return passed
}

// Of very many pods that move at once few are served under the lock. All others come back once, and
// those of another namespace don't wait for them.
func TestBacklog(t *testing.T) {
	const many = 5000
	for name, c := range map[string]struct {
		point  abi.Point
		atOnce int
	}{
		"a gate":  {abi.PreEnqueue, ServedAtOnce + 1},
		"no gate": {abi.Filter, many},
	} {
		synctest.Test(t, func(t *testing.T) {
			h, _ := testHost(runtest.Entry(runtest.Version(t, "p", "", c.point)))
			q := &gatingQueue{desk: &h.desk, lock: make(chan struct{}, 1)}
			h.world.Handle = q
			pods := make([]*v1.Pod, many)
			for i := range pods {
				pods[i] = hosttest.Pod(fmt.Sprint("p-", i))
			}
			pods[many-2].Spec.Priority = new(int32(1)) // which is served at once
			last := pods[many-1]
			last.Namespace = "other"
			if got := q.move(pods); got != c.atOnce {
				t.Errorf("%s: want %d pods served at once, got %d", name, c.atOnce, got)
			}
			h.world.Closing.Wait()
			if at := slices.Index(q.passed, last.Name); at > c.atOnce+2*lateBatch {
				t.Errorf("%s: want the other namespace's pod among the next, got it after %d", name, at)
			}
			if n := sets.New(q.passed...).Len(); n != many || len(q.passed) != many || len(h.desk.backlog.coming) != 0 {
				t.Errorf("%s: want each of %d pods served once, got %d, %d times", name, many, n, len(q.passed))
			}
		})
	}
}

// groupQueue has all pods of a group pass the desk when one is activated.
type groupQueue struct {
	gatingQueue
	groups map[string][]*v1.Pod
}

func (q *groupQueue) Activate(_ klog.Logger, pods map[string]*v1.Pod) {
	var all []*v1.Pod
	for _, p := range pods {
		all = append(all, q.groups[*p.Spec.SchedulingGroup.PodGroupName]...)
	}
	q.turns = append(q.turns, q.move(all))
}

// Groups are put off as single pods are. Each comes back whole, and has the lock to itself.
func TestBacklogOfGroups(t *testing.T) {
	featuretesting.SetFeatureGateDuringTest(t, utilfeature.DefaultFeatureGate, features.GenericWorkload, true)
	synctest.Test(t, func(t *testing.T) {
		const groups, size = 5, 1000
		h, _ := testHost(runtest.Entry(runtest.Version(t, "p", "", abi.PreEnqueue)))
		q := &groupQueue{desk: &h.desk, lock: make(chan struct{}, 1), groups: map[string][]*v1.Pod{}}
		h.world.Handle = q
		pods := podsOf("evil", groups*size)
		for i, p := range pods {
			name := fmt.Sprint(i / size)
			p.Spec.SchedulingGroup = &v1.PodSchedulingGroup{PodGroupName: &name}
			q.groups[name] = append(q.groups[name], p)
		}
		h.desk.backlog.worked, h.desk.backlog.full = true, true // nobody comes back during the event
		if got := q.move(pods); got != 0 {
			t.Errorf("want all pods put off, got %d served", got)
		}
		h.desk.workOff()
		if want := slices.Repeat([]int{size}, groups); !slices.Equal(q.turns, want) {
			t.Errorf("want pods served in turns of %v, got %v", want, q.turns)
		}
	})
}

func TestLineUpPutsNobodyOff(t *testing.T) {
	var d Desk
	d.cycles = &run.Cycles{}
	d.cycles.Active.Store(&run.ActiveSet{Asides: 1})
	d.backlog.worked = true // so that the pod stays in line
	if d.LineUp(&v1.Pod{}); d.PutOff(&v1.Pod{}) != nil {
		t.Error("want the next pod served, got it put off")
	}
}

// An update of a policy brings back all its pods.
func TestActivateInParts(t *testing.T) {
	h, _ := testHost()
	q, pods := &gatingQueue{desk: &h.desk, lock: make(chan struct{}, 1)}, podsOf("a", 2*MaxMoved+1)
	h.world.Handle, pods[0].Spec.Priority = q, new(int32(-1))
	h.desk.Activate(pods)
	if want := []int{MaxMoved, MaxMoved, 1}; !slices.Equal(q.turns, want) || q.passed[2*MaxMoved] != pods[0].Name {
		t.Errorf("want parts of %v with the lowest priority last, got %v", want, q.turns)
	}
}
