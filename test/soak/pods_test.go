// SPDX-License-Identifier: Apache-2.0

package main

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/berth-scheduler/berth/test/lab"
)

// TestDeleteGang: what the soak takes from a gang must not leave a member behind
// that then counts as lost.
func TestDeleteGang(t *testing.T) {
	s := &soak{}
	pod := func(name, gang, node string) *corev1.Pod {
		p := s.podOf(name, namespace, kindPlain)
		p.UID, p.Spec.NodeName = types.UID(name), node
		if gang != "" {
			p.Labels[gangLabel] = gang
		}
		s.history.see(p, false)
		return p
	}
	bound := pod("a", "one", "node-1")
	s.cluster = &lab.Cluster{Client: fake.NewClientset(bound, pod("b", "one", ""), pod("c", "two", ""), pod("d", "", ""))}
	s.deletePod(t.Context(), bound)
	left, err := s.cluster.Client.CoreV1().Pods(namespace).List(t.Context(), metav1.ListOptions{})
	if err != nil || len(left.Items) != 2 || left.Items[0].Name != "c" || left.Items[1].Name != "d" {
		t.Errorf("want pods c and d to be left, got %v, %v", left.Items, err)
	}
	if waiting := s.history.waiting(); waiting != 2 {
		t.Errorf("want 2 pods to wait, got %d", waiting)
	}
}

// The pods of a gang are lost only if all of them were created.
func TestPartOfGang(t *testing.T) {
	s := &soak{}
	for i, want := range []int{0, 0, gangSize} {
		p := s.pod(kindGang)
		p.UID, p.Labels[gangLabel] = types.UID(p.Name), "one"
		s.history.made(p)
		var r Result
		if s.history.count(&r, nil); r.PodsLost != want || s.history.waiting() != want {
			t.Errorf("%d pods: want %d waiting and lost, got %d and %d", i+1, want, s.history.waiting(), r.PodsLost)
		}
	}
}
