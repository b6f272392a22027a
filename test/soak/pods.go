// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"fmt"
	"math/rand/v2"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

const (
	namespace = "soak"
	// kindLabel tells kinds of pods apart: plain, of a gang, and those about which
	// the policy that makes trouble is asked, too.
	kindLabel   = "soak.example.com/kind"
	kindPlain   = "plain"
	kindGang    = "gang"
	kindTrouble = "trouble"

	gangSize = 3

	// gangLabel names a pod's gang to examples/gang.
	gangLabel = "example.com/gang"
	// standing is how many pods with a node are left alone; more are deleted.
	standing = 250
)

// churnPods creates pods and deletes others.
func (s *soak) churnPods(ctx context.Context, dice *rand.Rand) {
	s.createPods(ctx, dice)
	s.deletePods(ctx, dice)
}

// createPods creates some pods of each kind.
func (s *soak) createPods(ctx context.Context, dice *rand.Rand) {
	var pods []*corev1.Pod
	for range 4 + dice.IntN(6) {
		pods = append(pods, s.pod(kindPlain))
	}
	for range 2 {
		pods = append(pods, s.pod(kindTrouble))
	}
	gang := fmt.Sprint("gang-", s.pods)
	for range gangSize {
		p := s.pod(kindGang)
		p.Labels[gangLabel], p.Labels[gangLabel+"-size"] = gang, fmt.Sprint(gangSize)
		pods = append(pods, p)
	}
	for _, p := range pods {
		// Without an answer the pod may be there or not; history sees which.
		if made, err := s.cluster.Client.CoreV1().Pods(namespace).Create(ctx, p, metav1.CreateOptions{}); err == nil {
			s.history.made(made)
		}
	}
}

func (s *soak) pod(kind string) *corev1.Pod {
	s.pods++
	return s.podOf(fmt.Sprintf("%s-%06d", kind, s.pods), namespace, kind)
}

func (*soak) podOf(name, namespace, kind string) *corev1.Pod {
	return &corev1.Pod{
		Name: name, Namespace: namespace, Labels: map[string]string{kindLabel: kind},
		Spec: corev1.PodSpec{SchedulerName: "berth", Containers: []corev1.Container{{
			Name: "main", Image: "registry.test/app:1",
			Resources: corev1.ResourceRequirements{Requests: corev1.ResourceList{"cpu": resource.MustParse("5m")}},
		}}},
	}
}

// deletePods deletes pods at random while too many have a node, now and then one
// that waits for one.
func (s *soak) deletePods(ctx context.Context, dice *rand.Rand) {
	list, err := s.cluster.Client.CoreV1().Pods(namespace).List(ctx, metav1.ListOptions{ResourceVersion: "0"})
	if err != nil {
		return
	}
	var bound, plain []*corev1.Pod
	for i := range list.Items {
		switch p := &list.Items[i]; {
		case p.DeletionTimestamp != nil:
		case p.Spec.NodeName != "":
			bound = append(bound, p)
		case p.Labels[kindLabel] == kindPlain: // a gang would wait for a member for ever
			plain = append(plain, p)
		}
	}
	dice.Shuffle(len(bound), func(i, j int) { bound[i], bound[j] = bound[j], bound[i] })
	for _, p := range bound[:max(0, len(bound)-standing)] {
		s.deletePod(ctx, p)
	}
	if len(plain) > 0 && dice.IntN(4) == 0 {
		s.deletePod(ctx, plain[dice.IntN(len(plain))])
	}
}

// deletePod deletes a pod, and the rest of its gang: a gang ends as a whole, as a job
// does. A member that has no node yet, say after a binding that failed, would wait for
// the deleted ones for ever.
func (s *soak) deletePod(ctx context.Context, p *corev1.Pod) {
	pods := []corev1.Pod{*p}
	if gang, ok := p.Labels[gangLabel]; ok {
		list, err := s.cluster.Client.CoreV1().Pods(namespace).List(ctx, metav1.ListOptions{LabelSelector: gangLabel + "=" + gang})
		if err != nil {
			return
		}
		pods = list.Items
	}
	for i := range pods {
		s.history.deleting(pods[i].UID)
	}
	for i := range pods {
		_ = s.cluster.Client.CoreV1().Pods(namespace).Delete(ctx, pods[i].Name, metav1.DeleteOptions{Preconditions: metav1.NewUIDPreconditions(string(pods[i].UID))})
	}
}
