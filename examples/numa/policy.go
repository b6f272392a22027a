// SPDX-License-Identifier: Apache-2.0

// Numa puts pods where one NUMA zone of the node has room for all that the kubelet
// takes from a zone, by the reports of node-feature-discovery.
package main

import (
	"slices"
	"strings"

	"github.com/berth-scheduler/berth/guest-sdk/berth"
)

var policy = berth.Policy{
	Name:    "numa",
	Version: "1.0.0",
	Reads:   []berth.Section{berth.NodePods, berth.PodResources},
	Resources: []berth.Resource{{
		Name:   topologies,
		Fields: []string{"zones"},
	}},
}

func init() { berth.Register(&policy, &numa{}) }

// topologies are the reports, one a node and of its name.
const topologies = "topology.node.k8s.io/v1alpha2/noderesourcetopologies"

// numa is the plugin; its field is its config.
type numa struct{ unreported string }

var (
	_ berth.FilterPlugin = &numa{}
	_ berth.ScorePlugin  = &numa{}
)

// What becomes of nodes without a report.
const (
	allow  = "Allow"
	refuse = "Refuse"
)

// Reasons. Neither is one to evict for: the report stays the same while victims are taken away.
var (
	noZone   = berth.UnschedulableAndUnresolvable("no NUMA zone of the node has room for the pod")
	noReport = berth.UnschedulableAndUnresolvable("nothing is known of the node's NUMA zones")
)

// Config is the policy's config.
func (p *numa) Config() berth.Properties {
	return berth.Properties{
		berth.Property("unreported", &p.unreported, berth.Enum(allow, refuse)).Default(refuse).
			Doc("whether a pod that needs a zone may run on a node without a report"),
	}
}

// Filter lets a pod onto nodes of which one zone holds it.
func (p *numa) Filter(c *berth.Cycle, pod berth.Pod, node berth.Node) *berth.Status {
	needs := needsOf(pod)
	if len(needs) == 0 {
		return nil
	}
	report, s := c.Object(topologies, "", node.Name())
	switch {
	case s != nil:
		return s
	case !report.Exists() && p.unreported == allow:
		return nil
	case !report.Exists():
		return noReport
	}
	if _, ok := best(zonesOf(report), needs, node, c.Now()); !ok {
		return noZone
	}
	return nil
}

// Score prefers nodes whose best zone is left with the least free CPU: large
// zones stay whole for large pods. Nodes without a report come last.
func (p *numa) Score(c *berth.Cycle, pod berth.Pod, node berth.Node) (int64, *berth.Status) {
	needs := needsOf(pod)
	if len(needs) == 0 {
		return 0, nil
	}
	report, s := c.Object(topologies, "", node.Name())
	if s != nil || !report.Exists() {
		return 0, s
	}
	left, ok := best(zonesOf(report), needs, node, c.Now())
	if !ok || left.allocatable <= 0 {
		return 0, nil
	}
	return 100 - left.available*100/left.allocatable, nil
}

// need is what a pod takes of a resource from its zone.
type need struct {
	resource berth.ID
	name     string
	amount   int64
}

func needsOf(pod berth.Pod) (needs []need) {
	for r := range pod.Resources().All() {
		name, request := r.Name().String(), r.Request()-r.Overhead() // the runtime takes its part from no zone
		if request > 0 && fromZone(name, request, pod.QoS() == berth.Guaranteed) {
			needs = append(needs, need{r.Name(), name, request})
		}
	}
	return needs
}

// fromZone says whether the kubelet takes what a pod requests from a zone: devices for
// every pod, memory for guaranteed pods, and CPUs for these if they are whole ones.
func fromZone(resource string, request int64, guaranteed bool) bool {
	switch {
	case resource == "cpu":
		return guaranteed && request%1000 == 0
	case resource == "memory", strings.HasPrefix(resource, "hugepages-"):
		return guaranteed
	}
	return strings.Contains(resource, "/")
}

// zone is what a NUMA zone has, by the names of resources: CPU in millicores.
type zone map[string]has

type has struct{ allocatable, available int64 }

func zonesOf(report berth.Object) (zones []zone) {
	for z := range report.Get("zones").All() {
		if z.Get("type").Text() != "Node" { // but a socket, or a part of a zone
			continue
		}
		resources := zone{}
		for r := range z.Get("resources").All() {
			name := r.Get("name").Text()
			resources[name] = has{amount(name, r.Get("allocatable")), amount(name, r.Get("available"))}
		}
		zones = append(zones, resources)
	}
	return zones
}

// amount is a quantity of a report, which may be written as a number.
func amount(resource string, quantity berth.Object) int64 {
	value, milli := quantity.Int(), quantity.Int()*1000
	if text := quantity.Text(); text != "" {
		value, milli, _ = berth.ParseAmount(text)
	}
	if resource == "cpu" {
		return milli
	}
	return value
}

// best is the CPU of the zone that holds the pod with the least left over.
func best(zones []zone, needs []need, node berth.Node, now berth.Time) (left has, ok bool) {
	var cpu int64
	for i, n := range needs {
		needs[i].amount += unreported(zones, n, node, now)
		if n.name == "cpu" {
			cpu = needs[i].amount
		}
	}
	for _, z := range zones {
		if rest := (has{z["cpu"].allocatable, z["cpu"].available - cpu}); z.holds(needs, zones) && (!ok || rest.available < left.available) {
			left, ok = rest, true
		}
	}
	return left, ok
}

// holds says whether a zone has all that is needed. What no zone of the node has isn't
// taken from zones: memory, unless the kubelet's memory manager is on.
func (z zone) holds(needs []need, all []zone) bool {
	for _, n := range needs {
		if z[n.name].available < n.amount && slices.ContainsFunc(all, func(z zone) bool { return z[n.name].allocatable > 0 }) {
			return false
		}
	}
	return true
}

// reportTime is how long after its start a pod is in the report for sure. What is missing then isn't taken from a zone:
// the CPUs of containers with fractions aren't, even if their sum is whole.
const reportTime = 5 * 60 * berth.Second

// unreported is what the node's pods take of a resource and the report doesn't count yet.
// Which zone the node will take it from isn't known, so it is missing in each.
// A report has only sums, so a pod that is misjudged here shifts the result for as long as it runs.
func unreported(zones []zone, n need, node berth.Node, now berth.Time) int64 {
	var sum, young int64
	for pod := range node.Pods().All() {
		if request := pod.Requests().Get(n.resource); request > 0 && fromZone(n.name, request, pod.Guaranteed()) {
			request = min(request, 1<<48) // no overflow: a pod that names its node can request any amount
			sum += request
			if started := pod.Started(); started == 0 || now.Sub(started) < reportTime {
				young += request
			}
		}
	}
	for _, z := range zones {
		sum -= z[n.name].allocatable - z[n.name].available
	}
	return max(min(sum, young), 0)
}

func main() {}
