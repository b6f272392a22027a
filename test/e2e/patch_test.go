// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"errors"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	hostworld "github.com/berth-scheduler/berth/host/world"
)

// A scheduler that hasn't seen a binding tries the pod again. What its policies write for another
// node must not replace what the pod was bound with.
func TestPatchPreconditions(t *testing.T) {
	w := newWorld(t)
	api := cluster.Client.CoreV1().Pods(w.name)
	pod, err := api.Create(w.ctx, w.pod("patched", "team-a"), metav1.CreateOptions{})
	w.check(err)
	patch := func(gpu string) error {
		return (&hostworld.Patch{Annotations: map[string]*string{"example.com/gpu": &gpu}}).Send(w.ctx, cluster.Client, pod)
	}
	w.check(patch("first"))
	w.check(api.Bind(w.ctx, &corev1.Binding{Name: pod.Name, Target: corev1.ObjectReference{Kind: "Node", Name: "node-000"}}, metav1.CreateOptions{}))
	if err := patch("second"); !errors.Is(err, hostworld.ErrBound) {
		t.Errorf("want the patch of a bound pod refused, got %v", err)
	}
	got, err := api.Get(w.ctx, pod.Name, metav1.GetOptions{})
	w.check(err)
	if gpu := got.Annotations["example.com/gpu"]; gpu != "first" || got.Spec.NodeName != "node-000" {
		t.Errorf("want the pod as it was bound, got %q on node %q", gpu, got.Spec.NodeName)
	}
}
