// SPDX-License-Identifier: Apache-2.0

package view_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	fwk "k8s.io/kube-scheduler/framework"
	st "k8s.io/kubernetes/pkg/scheduler/testing"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/abi/dump"
	"github.com/berth-scheduler/berth/host/intern"
	"github.com/berth-scheduler/berth/host/view"
)

func firstOf(ni fwk.NodeInfo) view.Other {
	return view.Other{PodInfo: ni.GetPods()[0], On: ni, Among: ni.GetPods(), Aggregates: []string{"namespace", "label/team"}}
}

// However a pod is padded, a policy can take off its sums what it has counted on the node.
func TestOtherPodAsOnNode(t *testing.T) {
	const gpu = "example.com/gpu"
	madeUp := func(n int) func(*v1.Pod) {
		return func(p *v1.Pod) {
			for name := range numbered(n) {
				p.Spec.Containers[0].Resources.Requests[v1.ResourceName("a.io/"+name)] = resource.MustParse("1")
			}
		}
	}
	paddings := map[string]func(*v1.Pod){
		"labels":                  func(p *v1.Pod) { maps.Copy(p.Labels, numbered(view.MaxPodLabels)) },
		"annotations":             func(p *v1.Pod) { p.Annotations = numbered(5000) },
		"annotations without ids": func(p *v1.Pod) { p.Annotations = numbered(2000) },
		"containers":              func(p *v1.Pod) { p.Spec.InitContainers = make([]v1.Container, 5000) },
		"requests":                madeUp(5000),
		"requests without ids":    madeUp(2000),
		"2^110 more GPUs": func(p *v1.Pod) {
			p.Spec.Containers[0].Resources.Requests[gpu] = resource.MustParse("1298074214633706907132624082305028")
		},
	}
	text := strings.Repeat("x", view.MaxRecordBytes)
	for less := 0; less < 4096; less += 64 {
		paddings[fmt.Sprint("an owner that leaves ", less, " bytes")] = func(p *v1.Pod) { p.OwnerReferences = []metav1.OwnerReference{{Name: text[less:]}} }
	}
	reads := strings.Fields("node.pods/card node.pod_affinity node.ports pod.labels pod.annotations pod.owners pod.resources pod.pod_affinity pod.ports pod.volumes")
	for name, pad := range paddings {
		pod := st.MakePod().Namespace("evil").Label("team", "a").Req(map[v1.ResourceName]string{"cpu": "2", gpu: "4"}).
			PodAntiAffinityExists("team", "zone", st.PodAntiAffinityWithRequiredReq).PVC("data").Obj()
		pod.Spec.Containers[0].Ports = []v1.ContainerPort{{HostPort: 80}}
		pad(pod)
		metav1.SetMetaDataAnnotation(&pod.ObjectMeta, "card", "3")
		pod.OwnerReferences = append(pod.OwnerReferences, metav1.OwnerReference{Kind: "Job", Name: "job", Controller: new(true)})
		ni, table := nodeInfo(st.MakeNode().Capacity(map[v1.ResourceName]string{gpu: "8"}).Obj(), pod), intern.New(1<<20, 1000)
		e := view.NewEncoder(table, reads)
		if _, err := e.Node(nil, ni); err != nil { // which takes its strings first
			t.Fatal(err)
		}
		rec, err := e.OtherPod(nil, firstOf(ni))
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		r, err := dump.View(rec, table.Since(0))
		if err != nil {
			t.Fatal(err)
		}
		for _, want := range []struct {
			section, field string
			value          any
		}{
			{"pod.labels", "value", "a"}, {"pod.annotations", "key", "card"}, {"pod.owners", "name", "job"}, {"pod.pod_affinity", "topology_key", "zone"},
			{"pod.resources", "request", int64(2000)}, {"pod.resources", "request", int64(4)}, {"pod.ports", "host_port", int64(80)}, {"pod.volumes", "claim", "data"},
		} {
			if got := plain(r)[want.section]; !slices.ContainsFunc(got, func(f fields) bool { return f[want.field] == want.value }) {
				t.Errorf("%s: want %v, got %.200s", name, want, fmt.Sprint(got))
			}
		}
	}
}

// Nor does a policy take off what it hasn't counted. One that doesn't look at the node's pods sees all.
func TestOtherPodNoMoreThanOnNode(t *testing.T) {
	t.Run("long texts", func(t *testing.T) {
		long := strings.Repeat("1", abi.MaxPodNoteBytes+1)
		testNoMoreThanOnNode(t, long, long)
	})
	t.Run("texts that their repair makes long", func(t *testing.T) {
		testNoMoreThanOnNode(t, strings.Repeat("\xffa", abi.MaxPodNoteBytes/2), strings.Repeat("\xffa", abi.MaxNameBytes/2))
	})
}

func testNoMoreThanOnNode(t *testing.T, note, owner string) {
	pod := st.MakePod().Labels(numbered(view.MaxPodLabels+1)).Annotation("card", note).Annotation("protected", "").
		PodAntiAffinityIn("team", "zone", make([]string, 300), st.PodAntiAffinityWithRequiredReq).Containers(make([]v1.Container, 65)).Obj()
	pod.OwnerReferences = []metav1.OwnerReference{{Name: owner, Controller: new(true)}}
	ni := nodeInfo(&v1.Node{}, pod)
	for ofNode, want := range map[string]string{
		"node.labels":                      "65 2 1 1 []",
		"node.pods/card node.pod_affinity": "0 1 0 0 [pod.labels pod.annotations pod.owners pod.resources pod.pod_affinity]",
	} {
		table, reads := newTable(), strings.Fields(ofNode+" pod.labels pod.annotations/card pod.annotations/protected pod.owners pod.resources pod.pod_affinity")
		rec, _ := view.NewEncoder(table, reads).OtherPod(nil, firstOf(ni))
		lens, incomplete := sections(t, rec, table, abi.PodSections)
		if got := fmt.Sprint(lens["pod.labels"], lens["pod.annotations"], lens["pod.owners"], lens["pod.pod_affinity"], incomplete); got != want {
			t.Errorf("%s: want %s, got %s", ofNode, want, got)
		}
	}
}

func TestOtherPodWithLongTexts(t *testing.T) {
	long := strings.Repeat("1", abi.MaxNamePartBytes+1)
	ni := nodeInfo(&v1.Node{}, st.MakePod().PVC("data").PVC(long).ContainerPort([]v1.ContainerPort{{HostPort: 80}, {HostPort: 81, HostIP: long}}).Obj())
	for ofNode, want := range map[string]string{"node.labels": "2 2 []", "node.ports": "1 2 [pod.ports]", "node.pvcs": "2 1 [pod.volumes]"} {
		table := newTable()
		rec, _ := view.NewEncoder(table, []string{ofNode, "pod.ports", "pod.volumes"}).OtherPod(nil, firstOf(ni))
		lens, incomplete := sections(t, rec, table, abi.PodSections)
		if got := fmt.Sprint(lens["pod.ports"], lens["pod.volumes"], incomplete); got != want {
			t.Errorf("%s: want %s, got %s", ofNode, want, got)
		}
	}
}

// A pod has its terms just if its node had room for those of its namespace.
func TestOtherPodCrowdedOut(t *testing.T) {
	pods := func(namespace string, n int) []*v1.Pod {
		return slices.Repeat([]*v1.Pod{st.MakePod().Namespace(namespace).PodAntiAffinityIn("team", "zone", make([]string, 250), st.PodAntiAffinityWithRequiredReq).Obj()}, n)
	}
	for _, c := range []struct{ own, others, onNode, want int }{{2, 1, 3, 1}, {200, 1, 1, 0}, {1, 200, 1, 1}, {200, 201, 0, 0}} {
		ni, table := nodeInfo(&v1.Node{}, append(pods("own", c.own), pods("other", c.others)...)...), newTable()
		e := view.NewEncoder(table, []string{"node.pod_affinity", "pod.pod_affinity"})
		node, _ := e.Node(nil, ni)
		pod, _ := e.OtherPod(nil, firstOf(ni))
		onNode, _ := sections(t, node, table, abi.NodeSections)
		if got, marked := sections(t, pod, table, abi.PodSections); onNode["node.pod_affinity"] != c.onNode || got["pod.pod_affinity"] != c.want || len(marked) != 1-c.want {
			t.Errorf("%+v: got %v and %v, marked %v", c, onNode, got, marked)
		}
	}
}

// A reserved pod leaves the card that a policy gave it, whatever its owner has written.
func TestOtherPodPromised(t *testing.T) {
	pod := st.MakePod().Annotation("card", "forged").Obj()
	view.Promise(pod, map[string]*string{"card": new("given")})
	ni := nodeInfo(&v1.Node{}, pod)
	for _, read := range []string{"pod.annotations", "pod.annotations/card"} {
		if rec, _ := view.NewEncoder(newTable(), []string{"node.pods/card", read}).OtherPod(nil, firstOf(ni)); !strings.Contains(string(rec), "given") {
			t.Errorf("%s: want the given card, got %q", read, rec)
		}
	}
}

// A search for victims moves all members of a group for each node, so their records stay short.
func TestOtherPodOfGroup(t *testing.T) {
	empty := func(n int) map[string]string {
		notes := numbered(n)
		for key := range notes {
			notes[key] = ""
		}
		return notes
	}
	for name, c := range map[string]struct {
		notes map[string]string
		cut   bool
	}{
		"most entries": {empty(view.MaxMemberEntries - 2), false},
		"more entries": {empty(view.MaxMemberEntries - 1), true},
		"a long value": {map[string]string{"a": strings.Repeat("x", view.MaxMemberBytes/2)}, false},
		"a longer one": {map[string]string{"a": strings.Repeat("x", view.MaxMemberBytes)}, true},
	} {
		for role, p := range map[string]*st.PodWrapper{"member": st.MakePod().PodGroupName("g").Node("n"), "nominated": st.MakePod().PodGroupName("g"), "lone": st.MakePod().Node("n")} {
			table, ni := newTable(), nodeInfo(&v1.Node{}, p.Label("team", "a").Annotations(c.notes).Annotation("card", "3").Obj())
			rec, _ := view.NewEncoder(table, []string{"node.pods/card", "pod.labels", "pod.annotations"}).OtherPod(nil, firstOf(ni))
			want, cut := len(c.notes)+1, c.cut && role == "member"
			if cut {
				want = 1
			}
			if lens, marked := sections(t, rec, table, abi.PodSections); lens["pod.annotations"] != want || lens["pod.labels"] != 1 || slices.Contains(marked, "pod.annotations") != cut {
				t.Errorf("%s, %s: want %d annotations and a label, got %v, marked %v", role, name, want, lens, marked)
			}
		}
	}
}

// A member's long annotation is left out even if it is declared, and takes no room from the others.
func TestDeclaredAnnotationsOfMember(t *testing.T) {
	half := strings.Repeat("x", view.MaxMemberBytes/2)
	pod := st.MakePod().PodGroupName("g").Node("n").Annotations(map[string]string{"a": half + half, "b": half, "c": half + "x", "protected": "yes"})
	table, reads := newTable(), strings.Fields("pod.annotations/a pod.annotations/b pod.annotations/c pod.annotations/protected")
	rec, _ := view.NewEncoder(table, reads).OtherPod(nil, firstOf(nodeInfo(&v1.Node{}, pod.Obj())))
	if lens, marked := sections(t, rec, table, abi.PodSections); lens["pod.annotations"] != 2 || len(marked) != 1 || len(rec) > view.MaxMemberBytes {
		t.Errorf("want b and protected in a marked section, got %v, marked %v, %d bytes", lens, marked, len(rec))
	}
}
