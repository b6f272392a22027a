// SPDX-License-Identifier: Apache-2.0

package world

import (
	"runtime"
	"testing"
	"weak"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes/fake"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/view"
)

// A pod that waits keeps no old version of its neighbours in memory, and sees none that came after it.
func TestGiven(t *testing.T) {
	factory := informers.NewSharedInformerFactory(fake.NewClientset(), 0)
	w, _ := testWorld(&hosttest.Handle{Factory: factory})
	pod := func(name, version string) *v1.Pod {
		return hosttest.PodOn("n", "tenant", name, map[string]string{"version": version})
	}
	ni := framework.NewNodeInfo(pod("stays", "old"), pod("changes", "old"), pod("ends", "old"), pod("namesake", "old"), pod("released", "old"), pod("moved", "old"))
	ni.SetNode(hosttest.Nodes("n")[0].Node())
	given, stays, changed := w.Give(ni), ni.Pods[0], weak.Make(ni.Pods[1].GetPod())
	shown := func() (list []string) {
		for _, p := range given.Info().Pods {
			list = append(list, p.GetPod().Name+" "+p.GetPod().Labels["version"])
		}
		return list
	}
	if diff := cmp.Diff([]string{"stays old", "changes old", "ends old", "namesake old", "released old", "moved old"}, shown()); diff != "" {
		t.Errorf("at first: -want +got\n%s", diff)
	}

	namesake, changes := pod("namesake", "new"), pod("changes", "new")
	namesake.UID = "another"
	released, moved := pod("released", "new"), pod("moved", "new") // they were only assumed
	released.Spec.NodeName, moved.Spec.NodeName = "", "other"
	changes.Spec.Affinity = &v1.Affinity{PodAffinity: &v1.PodAffinity{RequiredDuringSchedulingIgnoredDuringExecution: make([]v1.PodAffinityTerm, 1)}}
	for _, p := range []*v1.Pod{changes, pod("later", "new"), namesake, released, moved} {
		if err := factory.Core().V1().Pods().Informer().GetStore().Add(p); err != nil {
			t.Fatal(err)
		}
	}
	runtime.KeepAlive(ni)
	if runtime.GC(); changed.Value() != nil {
		t.Error("want the old version of a pod collected, got it kept")
	}
	if diff := cmp.Diff([]string{"stays old", "changes new"}, shown()); diff != "" {
		t.Errorf("later: -want +got\n%s", diff)
	}
	if len(given.Info().Pods[1].GetRequiredAffinityTerms()) > 0 {
		t.Error("want no terms parsed for each pod that waits, got some")
	}
	runtime.KeepAlive(stays)
}

// An earlier pod of the same group is only assumed. The informer's copy of it lacks its promise.
func TestGivenSibling(t *testing.T) {
	w, _ := testWorld(&hosttest.Handle{})
	assumed := hosttest.Pod("sibling")
	given := w.Give(view.Sketch(&v1.Node{}, nil, []fwk.PodInfo{view.Placed(assumed)}))
	if pods := given.Info().Pods; len(pods) != 1 || pods[0].GetPod() != assumed {
		t.Errorf("want the assumed copy, got %v", pods)
	}
}
