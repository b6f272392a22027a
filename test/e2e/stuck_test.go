// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/berth-scheduler/berth/test/lab"
)

// The two pods of the lowest priorities take no patch of their status. kube-scheduler's preemption goes on to the third.
func TestStuckVictims(t *testing.T) {
	g := openGallery(t, gallerySetup{Nodes: lab.Nodes("stuck", 3, cores("1"))})
	g.load("gang", nil)
	g.classes("stuck-low", 1, "stuck-high", 2)
	config := rest.CopyConfig(cluster.Config)
	config.ContentType = runtime.ContentTypeProtobuf
	pods := kubernetes.NewForConfigOrDie(config).CoreV1().Pods(g.name)
	for _, p := range []*corev1.Pod{
		g.pod("ancient", "1", func(p *corev1.Pod) {
			p.ManagedFields = []metav1.ManagedFieldsEntry{{
				Manager: "m", Operation: metav1.ManagedFieldsOperationUpdate, APIVersion: "v1", Time: new(metav1.Date(-1, 1, 1, 0, 0, 0, 0, time.UTC)),
				FieldsType: "FieldsV1", FieldsV1: metav1.NewFieldsV1(`{"f:metadata":{"f:labels":{"f:none":{}}}}`),
			}}
		}),
		g.pod("full", "1", labels("set", "full"), func(p *corev1.Pod) {
			p.Spec.Containers[0].Env = []corev1.EnvVar{{Name: "A", Value: strings.Repeat("x", 1_400_000)}}
		}),
	} {
		_, err := pods.Create(g.ctx, p, metav1.CreateOptions{})
		g.check(err)
	}
	g.running("full", 1)
	fill := func(bytes int) error {
		_, err := pods.Patch(g.ctx, "full", types.MergePatchType, []byte(`{"metadata":{"annotations":{"a":"`+strings.Repeat("x", bytes)+`"}}}`), metav1.PatchOptions{})
		return err
	}
	defer func() { // other tests list all pods
		g.check(fill(0))
		g.check(pods.DeleteCollection(g.ctx, *metav1.NewDeleteOptions(0), metav1.ListOptions{}))
	}()
	for filled, step := 0, 1<<17; step >= 16; step /= 2 {
		if fill(filled+step) == nil {
			filled += step
		}
	}
	g.create(g.pod("ordinary", "1", class("stuck-low")))
	node := g.bound("ordinary").Spec.NodeName
	g.create(g.pod("urgent", "1", class("stuck-high")))
	if got := g.bound("urgent").Spec.NodeName; got != node {
		t.Errorf("want the node of the ordinary pod, %s, got %s", node, got)
	}
}
