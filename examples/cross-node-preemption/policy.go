// SPDX-License-Identifier: Apache-2.0

// Cross-node-preemption makes room for a pod whose spread constraint or
// anti-affinity is in the way, by evicting pods on several nodes.
package main

import "github.com/berth-scheduler/berth/guest-sdk/berth"

var policy = berth.Policy{
	Name:    "cross-node-preemption",
	Version: "1.0.0",
	Reads: []berth.Section{
		berth.PodIdentity, berth.PodLabels, berth.PodOwners, berth.PodPodAffinity, berth.PodSpread, berth.NodeLabels, berth.NodePods,
	},
	Actions: []berth.Action{berth.ActionEvict, berth.ActionStore},
}

func init() { berth.Register(&policy, &crossNode{}) }

// crossNode is the plugin; its fields are its config.
type crossNode struct {
	victims    int64
	candidates int64
}

var (
	_ berth.PreFilterNodesPlugin = &crossNode{}
	_ berth.PostFilterPlugin     = &crossNode{}
)

var noHelp = berth.Unschedulable("evicting pods on several nodes doesn't help within the budget")

// Config is the policy's config.
func (p *crossNode) Config() berth.Properties {
	return berth.Properties{
		berth.Property("maxVictims", &p.victims, berth.IntBetween(1, 100)).Default(8).
			Doc("the most pods that are evicted for one pod"),
		berth.Property("maxCandidates", &p.candidates, berth.IntBetween(1, 1000)).Default(32).
			Doc("the most nodes that are tried for one pod"),
	}
}

// rule is one of the pod's constraints on where other pods are.
type rule struct {
	topologyKey berth.ID
	matches     func(other berth.NodePod) bool
}

// rules are the pod's required anti-affinity terms and its spread constraints
// that must hold.
func rules(pod berth.Pod) []rule {
	var all []rule
	for term := range pod.PodAffinity().All() {
		if term.Anti() && term.Required() {
			all = append(all, rule{term.TopologyKey(), func(other berth.NodePod) bool {
				return term.Namespaces().Contains(other.Namespace()) && term.Selector().Matches(other.Labels())
			}})
		}
	}
	for spread := range pod.SpreadConstraints().All() {
		if spread.When() == berth.DoNotSchedule {
			all = append(all, rule{spread.TopologyKey(), func(other berth.NodePod) bool {
				return other.Namespace() == pod.Namespace() && spread.Selector().Matches(other.Labels())
			}})
		}
	}
	return all
}

// part is a part of the cluster, by the topology key of one of the pod's rules.
type part struct {
	rule   int
	domain berth.ID
}

// obstacles are the cycle state.
type obstacles struct {
	in   map[part][]berth.Victim // pods that stand in the way, the most important first; nil without rules
	kept []label                 // for another pod
}

// Clone shares the lists: nothing changes them.
func (o *obstacles) Clone() berth.State { return o }

// PreFilterBegin skips pods that have no such rule and replace no victim.
func (p *crossNode) PreFilterBegin(c *berth.Cycle, pod berth.Pod) *berth.Status {
	switch kept := keptFrom(c, pod); {
	case !pod.NeverPreempts() && len(rules(pod)) > 0:
		c.SetState(&obstacles{map[part][]berth.Victim{}, kept})
	case kept != nil:
		c.SetState(&obstacles{kept: kept})
	default:
		return berth.Skip()
	}
	return nil
}

// PreFilterNode notes the pods of a node that a rule is about and that may be
// evicted. It leaves out nodes that are kept for another pod.
func (p *crossNode) PreFilterNode(c *berth.Cycle, pod berth.Pod, node berth.Node) *berth.Status {
	o, _ := c.State[*obstacles]()
	for i, r := range rules(pod) {
		domain, ok := node.Label(r.topologyKey)
		if !ok || o.in == nil {
			continue
		}
		for other := range node.Pods().All() {
			if other.Priority() < pod.Priority() && !other.Nominated() && r.matches(other) {
				o.in[part{i, domain}] = p.note(o.in[part{i, domain}], node, other)
			}
		}
	}
	for _, d := range o.kept {
		if node.LabelIs(d.key, d.value) {
			return berth.Skip()
		}
	}
	return nil
}

// note adds a pod to a list, which keeps the least important: as many as may be evicted.
func (p *crossNode) note(list []berth.Victim, node berth.Node, pod berth.NodePod) []berth.Victim {
	at := 0
	for at < len(list) && spared(list[at], pod) {
		at++
	}
	if int64(len(list)) < p.victims {
		list = append(list, berth.Victim{})
		copy(list[at+1:], list[at:])
		list[at] = victim(node, pod)
	} else if at > 0 {
		copy(list, list[1:at])
		list[at-1] = victim(node, pod)
	}
	return list
}

// spared says whether a pod would rather be evicted than v.
func spared(v berth.Victim, pod berth.NodePod) bool {
	if v.Priority != pod.Priority() {
		return v.Priority > pod.Priority()
	}
	return pod.Started() == 0 || v.Started != 0 && v.Started <= pod.Started()
}

// PreFilterEnd has nothing to add.
func (p *crossNode) PreFilterEnd(*berth.Cycle, berth.Pod) *berth.Status { return nil }

// victim is a pod on a node, kept over the call.
func victim(node berth.Node, pod berth.NodePod) berth.Victim {
	return berth.Victim{
		Node: string([]byte(node.Name())), UID: string([]byte(pod.UID())),
		Priority: pod.Priority(), Started: pod.Started(),
	}
}

// PostFilter tries each candidate without the pods of lower priority that are on
// it or, in its part of the cluster, in the way, and puts back as many as it can.
func (p *crossNode) PostFilter(c *berth.PostFilterCycle, pod berth.Pod) (*berth.Nomination, *berth.Status) {
	o, ok := c.State[*obstacles]()
	if !ok || o.in == nil {
		return nil, noHelp
	}
	if s := c.MayPreempt(); s != nil {
		return nil, s
	}
	var nodes []string
	var choices [][]berth.Victim
	try := func(node berth.Node) {
		name := string([]byte(node.Name()))
		victims, s := c.FewestVictims(name, o.around(node, pod))
		if s == nil && int64(len(victims)) <= p.victims {
			nodes, choices = append(nodes, name), append(choices, victims)
		}
	}
	// Pods were evicted from a nominated node already. Other candidates would lose theirs, too, whenever a new pod is in the way.
	if name := pod.NominatedNode(); name != "" {
		if node, ok := c.Node(name); ok {
			try(node)
		}
	}
	if len(nodes) == 0 {
		tried := int64(0)
		for node := range c.Candidates() {
			if tried++; tried > p.candidates {
				break
			}
			try(node)
		}
	}
	best := berth.PickNode(choices)
	if best < 0 {
		return nil, noHelp
	}
	keep(c, pod, nodes[best], choices[best])
	return &berth.Nomination{Node: nodes[best], Victims: choices[best]}, nil
}

// around are the pods of lower priority on a node, and those in the way in the
// parts of the cluster that the node belongs to; each once.
func (o *obstacles) around(node berth.Node, pod berth.Pod) []berth.Victim {
	var list []berth.Victim
	taken := map[string]bool{}
	for other := range node.Pods().All() {
		if other.Priority() < pod.Priority() && !other.Nominated() {
			v := victim(node, other)
			taken[v.UID] = true
			list = append(list, v)
		}
		if len(list) == berth.MaxEligible {
			break
		}
	}
	for i, r := range rules(pod) {
		domain, ok := node.Label(r.topologyKey)
		for _, v := range o.in[part{i, domain}] {
			if ok && !taken[v.UID] {
				taken[v.UID] = true
				list = append(list, v)
			}
		}
	}
	return list
}

func main() {}
