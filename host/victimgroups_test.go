// SPDX-License-Identifier: Apache-2.0

package host

import (
	"fmt"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	schedulingv1alpha3 "k8s.io/api/scheduling/v1alpha3"
	schedulingv1beta1 "k8s.io/api/scheduling/v1beta1"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	featuretesting "k8s.io/component-base/featuregate/testing"
	"k8s.io/kubernetes/pkg/features"
	internalcache "k8s.io/kubernetes/pkg/scheduler/backend/cache"
	st "k8s.io/kubernetes/pkg/scheduler/testing"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/evictor"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/hosttest"
)

// A pod group with disruptionMode All goes as a whole, or not at all.
func TestVictimGroups(t *testing.T) {
	featuretesting.SetFeatureGatesDuringTest(t, utilfeature.DefaultFeatureGate, featuretesting.FeatureOverrides{
		features.GenericWorkload: true, features.CompositePodGroup: true, features.TopologyAwareWorkloadScheduling: true,
	})
	var pods []*v1.Pod
	var groups []*schedulingv1beta1.PodGroup
	add := func(name string, g *st.PodGroupWrapper, priorities ...int32) *schedulingv1beta1.PodGroup {
		for i, priority := range priorities {
			p := hosttest.Pod(fmt.Sprint(name, i))
			p.Spec = v1.PodSpec{NodeName: fmt.Sprint("n", i%2), Priority: &priority, SchedulingGroup: &v1.PodSchedulingGroup{PodGroupName: &name}}
			pods = append(pods, p)
		}
		groups = append(groups, g.Namespace("default").Name(name).Obj())
		return groups[len(groups)-1]
	}
	root := st.MakeCompositePodGroup().Namespace("default").Name("root").DisruptionModeAll().Obj()
	add("single", st.MakePodGroup().DisruptionModeSingle(), 1, 1)
	add("all", st.MakePodGroup().DisruptionModeAll(), 1, 1, 1)
	add("mixed", st.MakePodGroup().DisruptionModeAll(), 1, 10)
	add("huge", st.MakePodGroup().DisruptionModeAll(), make([]int32, abi.MaxVictims+1)...)
	add("left", st.MakePodGroup().DisruptionModeAll(), 1).Spec.ParentCompositePodGroupName = &root.Name
	add("right", st.MakePodGroup(), 1).Spec.ParentCompositePodGroupName = &root.Name
	nodes := []*v1.Node{st.MakeNode().Name("n0").Obj(), st.MakeNode().Name("n1").Obj()}
	snapshot := internalcache.NewTestSnapshotWithCompositePodGroups(pods, nodes, groups, []*schedulingv1alpha3.CompositePodGroup{root})
	h, _, handle := testHost()
	handle.Snapshot = snapshot
	for _, c := range []struct{ kind, uids, want, refusal string }{
		{abi.IntentEvict, "single0", "single0@n0", ""},
		{abi.IntentEvict, "all0", "all0@n0 all1@n1 all2@n0", ""},
		{abi.IntentEvict, "all0 all2", "all0@n0 all2@n0 all1@n1", ""},
		{abi.IntentEvict, "left0", "left0@n0 right0@n0", ""},
		{abi.IntentEvict, "mixed0", "", "want a priority below 10"},
		{abi.IntentReclaim, "mixed0", "mixed0@n0 mixed1@n1", ""},
		{abi.IntentEvict, "huge0", "", "want at most 4096 pods"},
	} {
		var asked []any
		for uid := range strings.FieldsSeq(c.uids) {
			asked = append(asked, map[string]any{"node": "n0", "uid": uid})
		}
		intents := []guest.Intent{{Kind: c.kind, Value: hosttest.Value(t, map[string]any{"pods": asked})}}
		list, refusal, err := h.victims(handle, snapshot.NodeInfos(), intents, &evictor.Preemption{Pods: []*v1.Pod{hosttest.Pod("p")}, Priority: 10})
		var got []string
		for _, v := range list {
			got = append(got, v.Pod.Name+"@"+v.Node)
		}
		if err != nil || strings.Join(got, " ") != c.want || !strings.Contains(refusal, c.refusal) {
			t.Errorf("%s %s: want [%s] and the refusal %q, got %v, %q, %v", c.kind, c.uids, c.want, c.refusal, got, refusal, err)
		}
	}
}
