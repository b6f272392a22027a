// SPDX-License-Identifier: Apache-2.0

package view

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/kubernetes/pkg/scheduler/framework"
	st "k8s.io/kubernetes/pkg/scheduler/testing"
)

// The scheduler counts the same for a changed pod. An informer may transform it twice.
func TestAddable(t *testing.T) {
	with := func(resources, containers int, amount string) *v1.Pod {
		first, others := map[v1.ResourceName]string{"memory": amount}, map[v1.ResourceName]string{"memory": "1", "x.io/r0": "2"}
		for i := range resources {
			first[v1.ResourceName(fmt.Sprint("x.io/r", i))] = amount
		}
		p := st.MakePod().Annotation("a", "").Req(others).SidecarReq(first)
		for range containers - 1 {
			p.SidecarReq(others)
		}
		return p.Obj()
	}
	for name, c := range map[string]struct {
		pod           *v1.Pod
		changed, fits bool
	}{
		"large":         {with(1, 2, "1e98"), false, true},
		"huge":          {with(1, 2, "7e3000"), true, true},
		"many sidecars": {with(1, 1000, "1"), false, true},
		"at the limit":  {with(256, 64, "1"), false, true},
		"beyond it":     {with(257, 64, "1"), true, false},
	} {
		before, got := c.pod.DeepCopy(), Addable(c.pod)
		total := func(p *v1.Pod) any { return (&framework.PodInfo{Pod: p}).CalculateResource() }
		if diff := cmp.Diff([]any{c.changed, c.fits, total(before), before, got}, []any{got != c.pod, Fits(got) == nil, total(got), c.pod, Addable(got)}); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
	if len(validation.IsQualifiedName(foldedKey)) == 0 {
		t.Errorf("want a key that users can't set, got %q", foldedKey)
	}
}

func TestLongHostIP(t *testing.T) {
	text := strings.Repeat("1", MaxHostIP)
	ports := []v1.ContainerPort{{HostIP: text}, {HostIP: text + "a"}, {HostIP: text + "b"}}
	pod := &v1.Pod{Spec: v1.PodSpec{InitContainers: []v1.Container{{Ports: ports[2:]}}, Containers: []v1.Container{{Ports: ports}}}}
	before, got := pod.DeepCopy(), Addable(pod)
	if diff := cmp.Diff(before, pod); diff != "" || Addable(got) != got {
		t.Errorf("want one copy, and the original unchanged:\n%s", diff)
	}
	short := got.Spec.Containers[0].Ports
	if short[0] != ports[0] || short[1] == short[2] || short[2] != got.Spec.InitContainers[0].Ports[0] {
		t.Errorf("want the same conflicts, got %v and %v", short, got.Spec.InitContainers[0].Ports)
	}
	if len(short[1].HostIP) > MaxHostIP || !longAddress(short[1]) {
		t.Errorf("want a short text that policies don't take for an address, got %s", short[1].HostIP)
	}
}
