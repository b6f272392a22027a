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

// Gpu-share puts pods on one GPU as long as it has room. A pod that needs the rest of both stays
// pending. Users can't choose GPUs.
func TestGPUShare(t *testing.T) {
	const gpu = "example.com/gpu-milli"
	nodes := lab.Nodes("gpu", 1)
	nodes[0].Status.Allocatable[gpu], nodes[0].Status.Capacity[gpu] = resource.MustParse("2000"), resource.MustParse("2000")
	g := openGallery(t, gallerySetup{Nodes: nodes})
	rights, err := os.ReadFile("../../config/patch-pods.yaml")
	g.check(err)
	g.apply(string(rights))
	g.load("gpu-share", nil)
	share := func(name, amount string) *corev1.Pod {
		return g.pod(name, "100m", func(p *corev1.Pod) {
			r := &p.Spec.Containers[0].Resources
			r.Limits = corev1.ResourceList{gpu: resource.MustParse(amount)}
			r.Requests[gpu] = r.Limits[gpu]
		})
	}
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
