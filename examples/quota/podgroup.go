// SPDX-License-Identifier: Apache-2.0

package main

import "github.com/berth-scheduler/berth/guest-sdk/berth"

var (
	byPriority = berth.Unschedulable("a pod group takes no loans back")
	noGroups   = berth.UnschedulableAndUnresolvable("a pod group with a quota can't preempt, because podGroupsPreempt is false")
)

// PodGroupPostFilter keeps the scheduler's own preemption from a group with a quota. A group that borrows would
// evict pods within their minimum, whose replacements would evict the group, and so on without end.
func (p *elastic) PodGroupPostFilter(c *berth.PodGroupCycle, group berth.Group) (map[string]string, *berth.Status) {
	if p.groupsPreempt {
		return nil, byPriority
	}
	list, s := c.Objects(quotas, group.Namespace(), "")
	switch {
	case s != nil:
		return nil, s
	case list.Len() == 0:
		return nil, noQuota
	}
	return nil, noGroups
}
