// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// enlargement gives a new pod about as much of something as the API server takes.
type enlargement struct {
	kind string
	of   func(*corev1.Pod)
}

var enlargements = []enlargement{
	{"a long argument", func(p *corev1.Pod) { p.Spec.Containers[0].Args = []string{strings.Repeat("x", 1<<20)} }},
	{"a long annotation", func(p *corev1.Pod) { p.Annotations = map[string]string{"long": strings.Repeat("<", 250<<10)} }},
	{"many containers", func(p *corev1.Pod) {
		for i := range 5000 {
			p.Spec.Containers = append(p.Spec.Containers, corev1.Container{Name: fmt.Sprint("more-", i), Image: "i"})
		}
	}},
	{"many tolerations", func(p *corev1.Pod) {
		for i := range 50_000 {
			p.Spec.Tolerations = append(p.Spec.Tolerations, corev1.Toleration{Key: fmt.Sprint(i), Operator: corev1.TolerationOpExists})
		}
	}},
}

// firstTries is how often putEachLarge tries a kind. A request can time out on a busy machine.
const firstTries = 3

// putEachLarge creates a large pod of each kind before anything fails. So no injected fault can be why
// a kind is never accepted, and a short soak has all kinds, whatever the dice say.
func (s *soak) putEachLarge(ctx context.Context) {
	s.Progress("create a large pod of each kind")
	insist := func(put func() error) {
		for range firstTries {
			if put() == nil {
				return
			}
		}
	}
	for _, e := range enlargements {
		insist(func() error { return s.putEnlarged(ctx, e) })
	}
	for _, labels := range []int{labelsMost, labelsCrowded} {
		insist(func() error { return s.putHeavy(ctx, nodesOf("node", nodesPerPlace)[0].Name, labels) })
	}
}

// putEnlarged creates a pod without a node.
func (s *soak) putEnlarged(ctx context.Context, e enlargement) error {
	p := s.tenantPod(0)
	e.of(p)
	err := s.putShort(ctx, p)
	s.tried(e.kind, err)
	return err
}

// putHeavy creates a pod on a node, and gives it its labels once the API server has
// forgotten who manages its fields: the names of labels would be stored twice.
func (s *soak) putHeavy(ctx context.Context, node string, labels int) (err error) {
	defer func() { s.tried(fmt.Sprint(labels, " labels"), err) }()
	p := s.tenantPod(0)
	p.Spec.NodeName = node
	if _, err := s.cluster.Client.CoreV1().Pods(tenant).Create(ctx, p, metav1.CreateOptions{}); err != nil {
		return err
	}
	s.tenants.large = append(s.tenants.large, p.Name)
	text, err := json.Marshal(map[string]any{"metadata": map[string]any{"labels": s.ownLabels(labels)}})
	if err != nil {
		return err
	}
	for _, patch := range [][]byte{[]byte(`{"metadata": {"managedFields": [{}]}}`), text} {
		if _, err := s.cluster.Client.CoreV1().Pods(tenant).Patch(ctx, p.Name, types.MergePatchType, patch, metav1.PatchOptions{}); err != nil {
			return err
		}
	}
	return nil
}

// tried counts an attempt to create a large pod.
func (s *soak) tried(kind string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.result.noteLarge(kind, err)
}
