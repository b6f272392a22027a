// SPDX-License-Identifier: Apache-2.0

package queue

import (
	"fmt"
	"testing"

	v1 "k8s.io/api/core/v1"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	featuregatetesting "k8s.io/component-base/featuregate/testing"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/features"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/run"
)

// The queue and the desk hear of a gated pod's deletion in any order.
func TestPoolForgets(t *testing.T) {
	featuregatetesting.SetFeatureGateDuringTest(t, utilfeature.DefaultFeatureGate, features.GenericWorkload, true)
	lone, member := hosttest.Pod("lone"), hosttest.Pod("member")
	member.Spec.SchedulingGroup = &v1.PodSchedulingGroup{PodGroupName: new("g")}
	for pod, entity := range map[*v1.Pod]framework.QueuedEntityInfo{
		lone: &framework.QueuedPodInfo{PodInfo: &framework.PodInfo{Pod: lone}},
		member: &framework.QueuedPodGroupInfo{
			PodGroupInfo:   &framework.PodGroupInfo{Namespace: member.Namespace, Name: "g"},
			QueuedPodInfos: map[fwk.EntityKey][]*framework.QueuedPodInfo{{}: make([]*framework.QueuedPodInfo, 2)},
		},
	} {
		for first := range 2 {
			h, _ := testHost()
			r := &h.desk.Rejections
			r.Parked(entity, false)
			r.Gate(pod, &run.Entry{})
			r.WaitsAlone(pod.UID)
			hear := []func(){func() { r.Left(entity) }, func() { r.Drop(pod.UID) }}
			hear[first]()
			hear[1-first]()
			if p := r.pool.RLock(); p.count != 0 || len(p.counts)+len(p.alone)+len(p.ours)+len(p.others) > 0 {
				t.Errorf("%s, order %d: want nothing kept, got %+v", pod.Name, first, p)
			}
		}
	}
}

func TestHandedBackPodsHear(t *testing.T) {
	h, _ := testHost()
	r, e := &h.desk.Rejections, &run.Entry{Version: &run.Version{}}
	for i := range MaxMoved + 1 {
		pod := hosttest.Pod(fmt.Sprint("p", i))
		r.BacksOff(pod)
		r.Clear(pod)
		r.Add(pod, e)
		r.Parked(&framework.QueuedPodInfo{PodInfo: &framework.PodInfo{Pod: pod}}, true)
	}
	if got := len(r.Crowd(nil).Audiences(func(*run.Version) bool { return true })[e].pods); got != MaxMoved+1 {
		t.Errorf("want all pods in the audience, got %d", got)
	}
}
