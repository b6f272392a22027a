// SPDX-License-Identifier: Apache-2.0

package run

import (
	"slices"
	"strings"
	"testing"

	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/kubernetes/pkg/scheduler/framework"
	st "k8s.io/kubernetes/pkg/scheduler/testing"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/world"
)

func TestReasonsOfGroup(t *testing.T) {
	const each = abi.MaxReasons * abi.MaxReasonBytes
	said := guest.Verdict{Code: abi.Unschedulable, Reasons: slices.Repeat([]string{strings.Repeat("x", abi.MaxReasonBytes)}, abi.MaxReasons)}
	talk := &Talk{session: &session{Result: guest.Result{Verdict: said}}, Cp: &CyclePolicy{inGroup: new(policyTime)}}
	for sum := each; sum <= 2*GroupReasonBytes; sum += each {
		if got := talk.Judge(); !got.IsRejected() || (len(got.Message()) < 2*shortReason) != (sum > GroupReasonBytes) {
			t.Fatalf("after %d bytes: want a rejection, short only beyond the limit, got %s with %d bytes", sum, got.Code(), len(got.Message()))
		}
	}
}

// The cycles of a group's earlier pods keep no lists of reasons or nodes.
func TestEarlierMembersKeepLittle(t *testing.T) {
	x, group := newCluster(t, settings{nodes: 10, wasm: impurePools}), framework.NewCycleState()
	begin := func() *CycleState {
		return x.host.cycles.Begin(groupState(group), x.plugin.profile, hosttest.ClusterPod("a", "p"), x.nodes)
	}
	rejected := begin()
	if rejected.Filter(x.nodes[9]); rejected.Policies[0].reasons == nil {
		t.Fatal("want a reason")
	}
	placed := begin()
	placed.Order = []int32{0}
	placed.assumed.Store(true)
	if begin(); rejected.Policies[0].reasons != nil || placed.Order != nil {
		t.Errorf("want neither, got %q and %v", rejected.Policies[0].reasons, placed.Order)
	}
}

func TestCountsOfGroup(t *testing.T) {
	w, pod := &world.World{}, hosttest.PodOn("n", "a", "p", map[string]string{"app": "a"})
	factory := informers.NewSharedInformerFactory(fake.NewClientset(pod, st.MakeNode().Name("n").Label("zone", "z").Obj()), 0)
	w.Open(nil)
	w.Handle = &hosttest.Handle{Factory: factory}
	factory.Core().V1().Pods().Informer()
	factory.Core().V1().Nodes().Informer()
	factory.Start(t.Context().Done())
	client := &world.Client{Desc: &abi.Description{}, Counts: []abi.PodCount{{Label: "app", By: "zone"}}}
	w.Count(t.Context(), client)
	s := &stage{group: &groupCycle{kept: groupMemory{domains: MaxGroupDomains - 1}}}
	for _, want := range []int{1, 0} {
		c := &Cycle{World: w, Pod: pod}
		_, err := c.PodCounts(client.Counts)
		c.assumed.Store(true)
		s.open = append(s.open, c)
		s.afterPod() // at the end of a set, and again at the next pod
		if s.afterPod(); c.Domains() != want || err != nil {
			t.Errorf("want %d domains kept, got %d, %v", want, c.Domains(), err)
		}
	}
}
