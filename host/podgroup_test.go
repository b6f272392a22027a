// SPDX-License-Identifier: Apache-2.0

package host

import (
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"
	st "k8s.io/kubernetes/pkg/scheduler/testing"

	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/run"
)

// A group whose sets of nodes weren't all tried may fit as it is, so no later plugin may evict for it.
func TestNoPreemptionIfCutShort(t *testing.T) {
	for took, want := range map[time.Duration]fwk.Code{0: fwk.Unschedulable, 2 * run.GroupTime: fwk.UnschedulableAndUnresolvable} {
		inBubble(t, took.String(), func(t *testing.T) {
			x := newCluster(t, settings{wasm: queueingGuest})
			handle, _ := fullNodes(1, 1)
			nodes, _ := handle.Snapshot.List()
			x.plugin.handle = handle
			pod, state, group := hosttest.Pod("p"), framework.NewCycleState(), framework.NewCycleState()
			info := &framework.PodGroupInfo{Namespace: pod.Namespace, Name: "g", PodGroup: st.MakePodGroup().Name("g").Obj(), UnscheduledPods: []*v1.Pod{pod}}
			cs, err := x.host.cycles.BeginGroup(group, "berth", handle, info)
			if err != nil {
				t.Fatal(err)
			}
			cs.Proposed(cs.Policies[0], "g", nil)
			time.Sleep(took)
			state.SetPodGroupSchedulingCycle(group)
			x.plugin.PreFilter(t.Context(), state, pod, nodes)
			if _, s := x.plugin.PodGroupPostFilter(t.Context(), group, info, nil); s.Code() != want || strings.Contains(s.Message(), "too long") != (took > 0) {
				t.Errorf("want %v, got %v", want, s)
			}
		})
	}
}
