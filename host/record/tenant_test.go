// SPDX-License-Identifier: Apache-2.0

package record

import (
	"fmt"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	fwk "k8s.io/kube-scheduler/framework"
)

// An attempt keeps a bounded part of its reasons, and still knows which plugin rejected each node.
func TestReasonsOfOneAttempt(t *testing.T) {
	r, long, kept := refusals{of: make([]uint16, 100)}, strings.Repeat("x", maxReasons/10), 0
	for slot := range r.of {
		r.note(uint32(slot), fwk.NewStatus(fwk.Unschedulable, long, fmt.Sprint(slot)).WithPlugin("Fit"))
	}
	for _, s := range r.all {
		kept += len(s.Message())
	}
	if last := r.all[r.of[99]-1]; kept > maxReasons || last.Plugin() != "Fit" || last.Message() != notKept {
		t.Errorf("want at most %d bytes, and the last node rejected by Fit; got %d, %q: %.60s", maxReasons, kept, last.Plugin(), last.Message())
	}
}

// Reading a pod's attempts takes no memory for their nodes, however they are scattered.
func TestScatteredNodes(t *testing.T) {
	names, a := make([]string, 5000), stored{Rejected: make([]Rejection, 1), nodes: make([]bitmap, 1)}
	for place := 0; place < len(names); place += 2 {
		a.nodes[0].add(place)
	}
	var got *Attempt
	if n := testing.AllocsPerRun(10, func() { got = a.named(names) }); n > 3 || got.Rejected[0].Nodes.Len() != len(names)/2 {
		t.Errorf("want half of the nodes in at most 3 allocations, got %d in %v", got.Rejected[0].Nodes.Len(), n)
	}
}

// A quantity keeps the text that it was made of.
func TestOutlineOfLongQuantity(t *testing.T) {
	requests := v1.ResourceList{v1.ResourceCPU: resource.MustParse(strings.Repeat("0", 1<<20) + "1")}
	p := outline(&v1.Pod{Spec: v1.PodSpec{Containers: []v1.Container{{Resources: v1.ResourceRequirements{Requests: requests}}}}})
	if cpu := p.Spec.Containers[0].Resources.Requests.Cpu().Value(); p.Size() > maxPod || cpu != 1 {
		t.Errorf("want 1 CPU in at most %d bytes, got %d in %d", maxPod, cpu, p.Size())
	}
}
