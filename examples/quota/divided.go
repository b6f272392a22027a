// SPDX-License-Identifier: Apache-2.0

package main

import "github.com/berth-scheduler/berth/guest-sdk/berth"

// isDivided says that a node's sum doesn't show whether it has enough of a resource: eight half GPUs aren't a whole one.
func (p *elastic) isDivided(resource berth.ID) bool {
	for _, name := range p.divided {
		if name.ID() == resource {
			return true
		}
	}
	return false
}

// comesBack says whether another namespace takes a loan back on a node. Any free part of a divided resource may be
// that loan. Claims with own victims don't count: their namespace could close the node for as long as it likes.
func (u *usage) comesBack(node berth.Node, resource berth.ID) bool {
	for _, x := range u.ahead[node.Name()] {
		if x.namespace != u.quotas[u.own].namespace && !x.evictsOwn && x.requests[resource] > 0 {
			return true
		}
	}
	return false
}

// aim is a trial for a divided resource. The first pods that make up a loan may each have another GPU.
// So it finds victims among all pods of borrowers, and then checks them against the minimums.
func (s search) aim(node berth.Node, considered func(berth.NodePod) bool) ([]berth.Victim, bool) {
	name, all := string([]byte(node.Name())), s
	all.wide = true
	victims, ok := all.try(node, considered)
	if len(victims) == 0 {
		return nil, ok
	}
	node, _ = s.c.Node(name)
	return s.try(node, among(victims))
}
