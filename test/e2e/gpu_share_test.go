// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"os"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/berth-scheduler/berth/test/lab"
)

const gpuMilli = "example.com/gpu-milli"

// openGPUs has gpu-share, and one node with 32 cores and two GPUs.
func openGPUs(t *testing.T, name string) *gallery {
	nodes := lab.Nodes(name, 1, cores("32"))
	nodes[0].Status.Allocatable[gpuMilli], nodes[0].Status.Capacity[gpuMilli] = resource.MustParse("2000"), resource.MustParse("2000")
	g := openGallery(t, gallerySetup{Nodes: nodes})
	rights, err := os.ReadFile("../../config/patch-pods.yaml")
	g.check(err)
	g.apply(string(rights))
	g.load("gpu-share", nil)
	return g
}

func gpuShare(amount string) func(*corev1.Pod) {
	return func(p *corev1.Pod) {
		r := &p.Spec.Containers[0].Resources
		r.Limits = corev1.ResourceList{gpuMilli: resource.MustParse(amount)}
		r.Requests[gpuMilli] = r.Limits[gpuMilli]
	}
}

// Gpu-share puts pods on one GPU as long as it has room. A pod that needs the rest of both stays
// pending. Users can't choose GPUs.
func TestGPUShare(t *testing.T) {
	g := openGPUs(t, "gpu")
	share := func(name, amount string) *corev1.Pod { return g.pod(name, "100m", gpuShare(amount)) }
	for _, p := range []struct{ name, amount, index string }{{"a", "600", "0"}, {"b", "600", "1"}, {"c", "300", "0"}} {
		g.create(share(p.name, p.amount))
		if got := g.bound(p.name).Annotations["example.com/gpu-index"]; got != p.index {
			t.Errorf("pod %s: want GPU %s, got %q", p.name, p.index, got)
		}
	}
	g.create(share("d", "500"))
	g.says("d", "gpu-share: no GPU of the node has room for the pod")
	checkGPUAdmission(g, "a", "d")
	g.create(share("e", "100")) // the admission policy is active by now
	g.bound("e")
}

// checkGPUAdmission tries each way to write the annotation, as a user who has all rights in the namespace.
func checkGPUAdmission(g *gallery, bound, pending string) {
	const key = "example.com/gpu-index"
	client := g.tenant("cluster-admin")
	pods, dry := client.CoreV1().Pods(g.name), metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}}
	create := func(pairs ...string) error {
		_, err := pods.Create(g.ctx, g.pod("new", "1m", annotations(pairs...)), dry)
		return err
	}
	patch := func(pod, key, value string, subresource ...string) error {
		text := `{"metadata":{"annotations":{"` + key + `":` + value + `}}}`
		_, err := pods.Patch(g.ctx, pod, types.MergePatchType, []byte(text), metav1.PatchOptions{DryRun: dry.DryRun}, subresource...)
		return err
	}
	denied := func(err error) bool { return err != nil && strings.Contains(err.Error(), "only the scheduler") }
	g.until("a new pod with the annotation to be denied", func() bool { return denied(create(key, "1")) })
	binding := &corev1.Binding{
		Name: pending, Annotations: map[string]string{key: "1"},
		Target: corev1.ObjectReference{Name: "gpu-000"},
	}
	_, byController := cluster.Client.CoreV1().Pods(g.name).Create(g.ctx, g.pod("new", "1m", annotations(key, "1")), dry)
	for way, err := range map[string]error{
		"template":     byController,
		"empty":        create(key, ""),
		"add":          patch(pending, key, `"1"`),
		"change":       patch(bound, key, `"1"`),
		"remove":       patch(bound, key, "null"),
		"pods/status":  patch(bound, key, `"1"`, "status"),
		"pods/binding": pods.Bind(g.ctx, binding, dry),
		"bindings":     client.CoreV1().RESTClient().Post().Namespace(g.name).Resource("bindings").Body(binding).Do(g.ctx).Error(),
	} {
		if !denied(err) {
			g.t.Errorf("%s: want it denied, got %v", way, err)
		}
	}
	g.check(create())
	g.check(patch(bound, "other", `"1"`))
	g.check(patch(pending, "other", `"1"`))
}

// A nominated pod waits for its victim's CPU, while its GPU is free. Without that CPU taken, Reserve would give a small pod this GPU.
func TestGPUStaysWithNominatedPod(t *testing.T) {
	g := openGPUs(t, "gpu-nominated")
	g.classes("gpu-nominated", -1)
	g.create(g.pod("running", "4", gpuShare("400")), g.pod("victim", "20", class("gpu-nominated"), lingers))
	g.bound("running")
	g.bound("victim")
	g.create(g.pod("train", "12", gpuShare("1000")))
	g.says("train", "Insufficient cpu")
	g.create(g.pod("small", "0", gpuShare("200")))
	g.says("small", "gpu-share: no GPU of the node has room for the pod")
	g.letGo("victim")
	g.bound("train")
}
