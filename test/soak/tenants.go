// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// tenant is the namespace of somebody who may create pods there, and means harm.
const tenant = "soak-tenant"

const (
	// labelsMost is about what the API server takes in one pod: 1.3 MB in etcd.
	labelsMost = 100_000
	// labelsCrowded are those of each of the many pods on one node.
	labelsCrowded = labelsMost / 4
	// tenantPods are how many pods with many labels there are at a time. Each takes
	// every process of the cluster some 10 MB.
	tenantPods = 24
	// beggars are pods that no node will ever do for: each event is asked about them.
	beggars = 200
	// flaps is how often a label changes in one go. etcd keeps each version of the
	// pod until it is compacted.
	flaps = 15
)

// tenants is what the one actor has there.
type tenants struct {
	n     int      // pods created
	large []string // names of the pods with many labels, the oldest first
	short []string // of the others, but for beggars
}

// besiege creates what stays for the whole soak.
func (s *soak) besiege(ctx context.Context) error {
	pods := make([]*corev1.Pod, beggars)
	for i := range pods {
		pods[i] = s.tenantPod(0)
		pods[i].Labels["soak.example.com/wants"] = "nothing"
	}
	return s.cluster.CreatePods(ctx, pods)
}

// tenantPod is a pod with so many labels that no other has.
func (s *soak) tenantPod(labels int) *corev1.Pod {
	s.tenants.n++
	p := s.podOf(fmt.Sprintf("tenant-%06d", s.tenants.n), tenant, kindPlain)
	maps.Copy(p.Labels, s.ownLabels(labels))
	return p
}

// ownLabels are labels with short names that no other pod has.
func (s *soak) ownLabels(n int) map[string]string {
	labels := make(map[string]string, n)
	for i := range n {
		labels[strconv.FormatInt(int64(s.tenants.n*labelsMost+i), 36)] = ""
	}
	return labels
}

// putShort creates a pod that tidyTenants deletes later.
func (s *soak) putShort(ctx context.Context, p *corev1.Pod) error {
	_, err := s.cluster.Client.CoreV1().Pods(tenant).Create(ctx, p, metav1.CreateOptions{})
	if err == nil {
		s.tenants.short = append(s.tenants.short, p.Name)
	}
	return err
}

// churnTenants does one of the things by which objects alone could harm others.
func (s *soak) churnTenants(ctx context.Context, dice *rand.Rand) {
	s.tidyTenants(ctx)
	node := func() string { return nodesOf("node", nodesPerPlace)[dice.IntN(pools*shards*nodesPerPlace)].Name }
	put := func(p *corev1.Pod, what string) {
		if s.putShort(ctx, p) == nil {
			s.fault(what)
		}
	}
	switch t := &s.tenants; dice.IntN(6) {
	case 0:
		if err := s.putHeavy(ctx, node(), labelsMost); err == nil {
			s.fault("pods with 100,000 labels")
		} else if apierrors.IsRequestEntityTooLargeError(err) {
			s.broken(err)
		}
	case 1:
		for on := node(); len(t.large) < tenantPods && s.putHeavy(ctx, on, labelsCrowded) == nil; {
			s.fault("heavy pods on one node")
		}
	case 2:
		if len(t.large) == 0 {
			return
		}
		name := t.large[dice.IntN(len(t.large))]
		for i := range flaps {
			patch := fmt.Appendf(nil, `{"metadata": {"labels": {"flap": "%d"}}}`, i)
			if _, err := s.cluster.Client.CoreV1().Pods(tenant).Patch(ctx, name, types.MergePatchType, patch, metav1.PatchOptions{}); err == nil {
				s.fault("labels of heavy pods changed")
			}
		}
	case 3:
		for range 20 {
			put(s.tenantPod(500), "pods with labels of their own")
		}
	case 4:
		p := s.tenantPod(0)
		p.Labels[kindLabel], p.Labels[gangLabel], p.Labels[gangLabel+"-size"] = kindGang, p.Name, "2"
		put(p, "gangs that never complete")
	case 5:
		if s.putEnlarged(ctx, enlargements[dice.IntN(len(enlargements))]) == nil {
			s.fault("new pods with very large specs")
		}
	}
}

// tidyTenants deletes the oldest pods where there are too many.
func (s *soak) tidyTenants(ctx context.Context) {
	for list, most := range map[*[]string]int{&s.tenants.large: tenantPods / 2, &s.tenants.short: 60} {
		for len(*list) > most {
			err := s.cluster.Client.CoreV1().Pods(tenant).Delete(ctx, (*list)[0], metav1.DeleteOptions{})
			if err != nil && ctx.Err() == nil {
				return
			}
			*list = (*list)[1:]
		}
	}
}

// honest are the policies that no tenant may have quarantined.
var honest = []string{"stamper", "gang", "neighbour"}

// seeQuarantines counts the quarantines of honest policies that the status tells of.
func (s *soak) seeQuarantines(ctx context.Context, seen map[string]bool) {
	cm, err := s.cluster.Client.CoreV1().ConfigMaps(stateNamespace).Get(ctx, "berth-status", metav1.GetOptions{})
	if err != nil {
		return // the API server is away
	}
	for _, name := range honest {
		var status struct{ State, Since, Message string }
		if json.Unmarshal([]byte(cm.Data[name]), &status) != nil || status.State != "Quarantined" || seen[name+status.Since] {
			continue
		}
		seen[name+status.Since] = true
		s.mu.Lock()
		s.result.Quarantines++
		s.result.problem("policy %s was quarantined at %s: %s", name, status.Since, status.Message)
		s.mu.Unlock()
	}
}
