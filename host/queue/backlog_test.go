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
	"github.com/berth-scheduler/berth/host/run/runtest"
)

// gatingQueue has pods that are activated pass the desk under a lock, as the scheduling queue does.
type gatingQueue struct {
	fwk.Handle
	desk   *Desk
	lock   chan struct{}
	passed []string
}

func (q *gatingQueue) Activate(_ klog.Logger, pods map[string]*v1.Pod) {
	q.move(slices.Collect(maps.Values(pods)))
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
	featuretesting.SetFeatureGateDuringTest(t, utilfeature.DefaultFeatureGate, features.GenericWorkload, true)
	const many = 5000
	group := &v1.PodSchedulingGroup{PodGroupName: new("group")}
	for name, c := range map[string]struct {
		point  abi.Point
		group  *v1.PodSchedulingGroup
		atOnce int
	}{
		"a gate":       {abi.PreEnqueue, nil, ServedAtOnce + 1},
		"no gate":      {abi.Filter, nil, many},
		"of one group": {abi.PreEnqueue, group, many},
	} {
		synctest.Test(t, func(t *testing.T) {
			h, _ := testHost(runtest.Entry(runtest.Version(t, "p", "", c.point)))
			q := &gatingQueue{desk: &h.desk, lock: make(chan struct{}, 1)}
			h.world.Handle = q
			pods := make([]*v1.Pod, many)
			for i := range pods {
				pods[i] = hosttest.Pod(fmt.Sprint("p-", i))
				pods[i].Spec.SchedulingGroup = c.group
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
