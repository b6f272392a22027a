// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/berth-scheduler/berth/test/lab"
)

// topologies is as much of the CRD of node-feature-discovery as the policy needs.
const topologies = `
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: noderesourcetopologies.topology.node.k8s.io
  annotations: {api-approved.kubernetes.io: "unapproved, a test stands for the original"}
spec:
  group: topology.node.k8s.io
  scope: Cluster
  names: {kind: NodeResourceTopology, listKind: NodeResourceTopologyList, plural: noderesourcetopologies, singular: noderesourcetopology}
  versions:
  - name: v1alpha2
    served: true
    storage: true
    schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
`

// topology reports how many cores a node's two zones have, as node-feature-discovery does:
// none of them is taken.
func (g *gallery) topology(node, cpu0, cpu1 string) {
	g.t.Helper()
	zone := func(name, cpu string) string {
		return `
- name: ` + name + `
  type: Node
  costs: [{name: node-0, value: 10}, {name: node-1, value: 21}]
  resources:
  - {name: cpu, capacity: "10", allocatable: "` + cpu + `", available: "` + cpu + `"}
  - {name: memory, capacity: "34359738368", allocatable: "34359738368", available: "34359738368"}`
	}
	g.apply(`
apiVersion: topology.node.k8s.io/v1alpha2
kind: NodeResourceTopology
metadata: {name: ` + node + `}
attributes: [{name: topologyManagerPolicy, value: single-numa-node}]
zones:` + zone("node-0", cpu0) + zone("node-1", cpu1) + "\n")
}

// guaranteed gives a pod limits equal to its requests.
func guaranteed(p *corev1.Pod) {
	r := &p.Spec.Containers[0].Resources
	r.Requests[corev1.ResourceMemory] = resource.MustParse("1Gi")
	r.Limits = r.Requests
}

// Numa places a guaranteed pod where one zone holds it, and again when a report
// changes.
func TestNuma(t *testing.T) {
	g := openGallery(t, gallerySetup{Nodes: lab.Nodes("numa", 3)})
	g.apply(topologies)
	g.load("numa", nil)
	g.topology("numa-000", "3", "3")
	g.topology("numa-001", "8", "1")
	g.create(g.pod("wide", "6", guaranteed))
	if node := g.bound("wide").Spec.NodeName; node != "numa-001" {
		t.Errorf("want wide on numa-001, whose zone 0 holds it, got %s", node)
	}
	g.create(g.pod("next", "6", guaranteed))
	g.says("next", "1 numa: nothing is known of the node's NUMA zones")
	g.says("next", "2 numa: no NUMA zone of the node has room for the pod")
	g.create(g.pod("burstable", "500m"))
	g.bound("burstable") // needs no zone
	g.topology("numa-000", "3", "7")
	if node := g.bound("next").Spec.NodeName; node != "numa-000" {
		t.Errorf("want next on numa-000, got %s", node)
	}
}

// A Burstable pod takes no CPUs from a zone, even if its requests equal its limits in sum.
func TestNumaBurstable(t *testing.T) {
	g := openGallery(t, gallerySetup{Nodes: lab.Nodes("burstable", 1)})
	g.apply(topologies)
	g.topology("burstable-000", "2", "2")
	g.load("numa", nil)
	g.create(g.pod("burstable", "2", guaranteed, func(p *corev1.Pod) {
		p.Spec.InitContainers = []corev1.Container{{Name: "init", Image: "registry.test/init:1"}}
	}))
	g.bound("burstable")
	g.create(g.pod("pinned", "1", guaranteed))
	g.bound("pinned")
}
