// SPDX-License-Identifier: Apache-2.0

package conformance

import (
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
)

// testPromisedGPUs has tiny pods wait on both GPUs of the fullest node. Their annotations aren't written yet,
// but even a new version of the policy knows that no whole GPU is free there.
func testPromisedGPUs(t *testing.T, e Engine) {
	const index = "example.com/gpu-index"
	n1, n2 := node("n1", "a", 8), node("n2", "a", 8)
	n1.Status.Allocatable[gpuMilli], n2.Status.Allocatable[gpuMilli] = resource.MustParse("2000"), resource.MustParse("8000")
	w := e.NewWorld(t, Setting{Run: true, Objects: objects(n1, n2)})
	const fields = "weight: 100\nmatch: {podSelector: {matchLabels: {gpu: any}}}\n"
	gpus := Policy{Name: "gpus", Module: goGuest(t, gpuShare), Fields: fields + "permissions: [{action: patch}]"}
	w.Load(gpus, binding(t, "waits", "{reserve: patch, permit: wait, preBind: patch}", ""))
	share := func(namespace, name, amount string) *v1.Pod {
		p := pod(name).Namespace(namespace).Label("gpu", "any").Obj()
		p.Spec.Containers = []v1.Container{{Name: "c", Resources: v1.ResourceRequirements{Requests: v1.ResourceList{gpuMilli: resource.MustParse(amount)}}}}
		if namespace == "waits" {
			w.Waiting(p)
		} else {
			w.Create(p)
		}
		return p
	}
	open := func(name string) { w.Create(pod(name).Namespace("waits").Label("opens", "").Obj()) }

	first, filler, second := share("waits", "first", "1"), share("waits", "filler", "999"), share("waits", "second", "1")
	w.Delete(filler)
	gpus.Config = "{packing: BestFit}"
	w.Load(gpus)
	if got := w.Bound(share("other", "whole", "1000")); got != "n2" {
		t.Errorf("want the whole GPU on n2, got %s", got)
	}
	if got := w.live(first).Annotations; len(got) > 0 {
		t.Errorf("want nothing written while the pod waits, got %v", got)
	}
	open("opens")
	for want, p := range map[string]*v1.Pod{"0": first, "1": second} {
		w.Bound(p)
		if diff := cmp.Diff(map[string]string{index: want, "reserve": "1", "node": "n1"}, w.live(p).Annotations); diff != "" {
			t.Errorf("%s: annotations (-want +got):\n%s", p.Name, diff)
		}
	}

	late := share("waits", "late", "1")
	gpus.Fields = fields // takes the permission back
	w.Refuse(gpus)
	open("opens-again")
	if w.Pending(late, w.Named("gpus"), "doesn't permit it any more"); len(w.live(late).Annotations) > 0 {
		t.Errorf("want no patch without the permission, got %v", w.live(late).Annotations)
	}
}

// testUnevenGPUs has a tiny pod of another size on each GPU, so that each is a choice of its own.
// The default fuel is enough for a workload as long as the example's README suggests.
func testUnevenGPUs(t *testing.T, e Engine) {
	const index = "example.com/gpu-index"
	workload := ""
	for i := range 35 {
		workload += fmt.Sprintf(`{cpu: "%d", gpu: %d}, `, 1+i%8, 100+25*i)
	}
	for _, gpus := range []int{8, 16} {
		t.Run(fmt.Sprint(gpus), func(t *testing.T) {
			w := e.NewWorld(t, Setting{})
			for n := range 64 {
				x := node(fmt.Sprint("n", n), "a", 128)
				x.Status.Allocatable[gpuMilli] = resource.MustParse(fmt.Sprint(1000 * gpus))
				w.AddNodes(x)
				for i := range gpus {
					w.AddPods(pod(fmt.Sprint(x.Name, "-", i)).Node(x.Name).Annotation(index, fmt.Sprint(i)).Req(map[v1.ResourceName]string{gpuMilli: fmt.Sprint(1 + i)}).Obj())
				}
			}
			name := w.Load(Policy{Name: "gpus", Module: goGuest(t, gpuShare), Fields: "permissions: [{action: patch}]",
				Config: "{packing: LeastFragmentation, workload: [" + workload + "]}"})
			a := w.Evaluate(pod("p").Req(map[v1.ResourceName]string{gpuMilli: "500"}).Obj())
			if faults := w.faults(name, "score", "fuel"); faults != 0 || len(a.Scores) != 64 {
				t.Errorf("want 64 scores and enough fuel, got %d, %v faults and %q", len(a.Scores), faults, a.Score)
			}
		})
	}
}

// testDisputedPatch has a second policy patch an annotation that another has promised.
func testDisputedPatch(t *testing.T, e Engine) {
	w := e.NewWorld(t, Setting{Run: true, Objects: objects(node("n1", "a", 8))})
	for _, c := range []struct {
		namespace, first, second, disputed string
	}{
		{"later", "{reserve: patch}", "{preBind: patch}", "node"},
		{"earlier", "{preBind: patch}", "{reserve: patch}", "node"},
		{"waiting", "{reserve: patch}", "{reserve: patch, tag: x, permit: wait}", "reserve"},
		{"equal", "{reserve: patch, preBind: patch}", "{preBind: patch}", ""},
	} {
		first, second := binding(t, c.namespace, c.first, ""), binding(t, c.namespace, c.second, "")
		second.Name += "-too"
		w.Load(first, second)
		p := pod(c.namespace).Namespace(c.namespace).Obj()
		if w.Create(p); c.disputed == "" {
			w.Bound(p)
		} else if w.Pending(p, `annotation "`+c.disputed+`": want one value`, w.Named(second.Name)); len(w.live(p).Annotations) > 0 {
			t.Errorf("%s: want no patch, got %v", c.namespace, w.live(p).Annotations)
		}
	}
	w.Load(binding(t, "bound", "{reserve: patch}", ""), Policy{Name: "bound-too", Module: goGuest(t, binder), Config: "{bind: overwrite, tag: x}", Fields: binding(t, "bound", "", "").Fields})
	p := pod("bound").Namespace("bound").Obj()
	w.Create(p)
	w.Pending(p, `annotation "reserve": want one value`, w.Named("bound-too"))
}
