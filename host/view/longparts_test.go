// SPDX-License-Identifier: Apache-2.0

package view

import (
	"fmt"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	st "k8s.io/kubernetes/pkg/scheduler/testing"
)

// Each list makes only its own parts long, from one entry beyond the limit.
func TestLongParts(t *testing.T) {
	type pod = *st.PodWrapper
	keys := func(n int) map[string]string {
		m := map[string]string{}
		for i := range n {
			m[fmt.Sprint(i)] = ""
		}
		return m
	}
	selector := func(n int) *metav1.LabelSelector { return &metav1.LabelSelector{MatchLabels: keys(n - 1)} }
	const required, preferred = st.PodAffinityWithRequiredReq, st.PodAffinityWithPreferredReq
	for name, c := range map[string]struct {
		parts Parts
		most  int
		add   func(p pod, n int)
	}{
		"required term":  {RequiredTerms | AllTerms, MaxHintEntries, func(p pod, n int) { p.PodAffinity("k", selector(n), required) }},
		"preferred term": {AllTerms, MaxHintEntries, func(p pod, n int) { p.PodAffinity("k", selector(n), preferred) }},
		"text":           {RequiredTerms | AllTerms, MaxHintText, func(p pod, n int) { p.PodAffinity(strings.Repeat("k", n-3), nil, required) }},
		"hard spread":    {RequiredSpread, MaxHintEntries, func(p pod, n int) { p.SpreadConstraint(1, "k", v1.DoNotSchedule, selector(n), nil, nil, nil, nil) }},
		"soft spread":    {0, MaxHintEntries, func(p pod, n int) { p.SpreadConstraint(1, "k", v1.ScheduleAnyway, selector(n), nil, nil, nil, nil) }},
		"constraints":    {RequiredSpread, MaxHintEntries, func(p pod, n int) { p.Spec.TopologySpreadConstraints = make([]v1.TopologySpreadConstraint, n) }},
		"containers":     {Containers | Ports, MaxHintEntries, func(p pod, n int) { p.Containers(make([]v1.Container, n)) }},
		"ports":          {Containers | Ports, MaxHintEntries, func(p pod, n int) { p.ContainerPort(make([]v1.ContainerPort, n-1)) }},
		"resources": {Containers, MaxHintEntries, func(p pod, n int) {
			p.Containers([]v1.Container{{Resources: v1.ResourceRequirements{Limits: v1.ResourceList{}}}})
			for name := range keys(n - 1) {
				p.Spec.Containers[0].Resources.Limits[v1.ResourceName(name)] = resource.Quantity{}
			}
		}},
		"labels":        {Lists, MaxHintLists, func(p pod, n int) { p.Labels(keys(n)) }},
		"node selector": {Lists, MaxHintLists, func(p pod, n int) { p.NodeSelector(keys(n)) }},
		"node affinity": {Lists, MaxHintLists, func(p pod, n int) { p.NodeAffinityNotIn("k", make([]string, n-2)) }},
		"tolerations":   {Lists, MaxHintLists, func(p pod, n int) { p.Tolerations(make([]v1.Toleration, n)) }},
		"volumes":       {Lists, MaxHintLists, func(p pod, n int) { p.Volumes(make([]v1.Volume, n)) }},
		"claims":        {Lists, MaxHintLists, func(p pod, n int) { p.PodResourceClaims(make([]v1.PodResourceClaim, n)...) }},
		"monitors": {Lists, MaxHintLists, func(p pod, n int) {
			p.Volume(v1.Volume{RBD: &v1.RBDVolumeSource{CephMonitors: make([]string, n-1)}})
		}},
	} {
		for n, want := range map[int]Parts{c.most: 0, c.most + 1: c.parts} {
			p := st.MakePod()
			c.add(p, n)
			for part := RequiredTerms; part <= Lists; part <<= 1 {
				if got := part.LongIn(p.Obj()); got != (want&part != 0) {
					t.Errorf("%s with %d: want part %b long: %t, got %t", name, n, part, !got, got)
				}
			}
		}
	}
}
