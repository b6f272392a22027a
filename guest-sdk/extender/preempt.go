// SPDX-License-Identifier: Apache-2.0

package extender

import "github.com/berth-scheduler/berth/guest-sdk/berth"

// preempt is the verb at PostFilter. The policy declares the action evict, and
// the sections that choosing victims reads.
type preempt struct{ verb Preempter }

var noCandidate = berth.Unschedulable("no node is left that preemption may use")

// PostFilter finds the victims of each node as the scheduler does, lets the
// extender go over them, and takes the node where that hurts least.
func (p preempt) PostFilter(c *berth.PostFilterCycle, pod berth.Pod) (*berth.Nomination, *berth.Status) {
	if s := c.MayPreempt(); s != nil {
		return nil, s
	}
	known := map[string]berth.Victim{}
	var names []string
	args := PreemptionArgs{Pod: pod, NodeNameToMetaVictims: map[string]*MetaVictims{}}
	for node := range c.Candidates() {
		name := string([]byte(node.Name()))
		victims, s := c.SelectVictims(node, nil)
		if s != nil {
			continue
		}
		meta := &MetaVictims{}
		for _, v := range victims {
			known[v.UID] = v
			meta.Pods = append(meta.Pods, MetaPod{v.UID})
		}
		names = append(names, name)
		args.NodeNameToMetaVictims[name] = meta
	}
	if len(names) == 0 {
		return nil, noCandidate
	}
	result := p.verb.ProcessPreemption(&args)
	var nodes []string
	var choices [][]berth.Victim
	for _, name := range names {
		meta := result.NodeNameToMetaVictims[name]
		if meta == nil {
			continue
		}
		var victims []berth.Victim
		for _, m := range meta.Pods {
			if _, ok := known[m.UID]; !ok { // the extender's own choice
				notePods(c, name, meta, known)
			}
			v, ok := known[m.UID]
			if !ok || v.Node != name {
				return nil, berth.Error("the extender's victims are not pods of their node")
			}
			victims = append(victims, v)
		}
		nodes, choices = append(nodes, name), append(choices, victims)
	}
	best := berth.PickNode(choices)
	if best < 0 {
		return nil, noCandidate
	}
	return &berth.Nomination{Node: nodes[best], Victims: choices[best]}, nil
}

// notePods adds the pods of a node that the extender names to known.
func notePods(c *berth.PostFilterCycle, name string, meta *MetaVictims, known map[string]berth.Victim) {
	node, ok := c.Node(name)
	if !ok {
		return
	}
	named := map[string]string{}
	for _, m := range meta.Pods {
		named[m.UID] = m.UID
	}
	for p := range node.Pods().All() {
		if uid, ok := named[p.UID()]; ok {
			known[uid] = berth.Victim{Node: name, UID: uid, Priority: p.Priority(), Started: p.Started()}
		}
	}
}
