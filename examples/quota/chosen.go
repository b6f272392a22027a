// SPDX-License-Identifier: Apache-2.0

package main

import (
	"maps"
	"slices"

	"github.com/berth-scheduler/berth/guest-sdk/berth"
)

const (
	evictionTime = 30 * berth.Second // until victims are seen terminating
	maxChoosers  = 64                // that are remembered for one victim
)

// chosen has for the UID of each victim the claims that chose it, the latest last. Small pods can share a large victim.
type chosen map[string][]*claim

func (all chosen) add(x *claim, victims []berth.Victim) {
	for _, v := range victims {
		switch by := all[v.UID]; {
		case !all.byOthers(v.UID, x.uid):
			all[v.UID] = []*claim{x}
		case len(by) < maxChoosers:
			all[v.UID] = append(by, x)
		default:
			by[len(by)-1] = &claim{at: x.at} // nobody can withdraw this one
		}
	}
}

func (all chosen) expire(now berth.Time) {
	maps.DeleteFunc(all, func(_ string, by []*claim) bool { return now.Sub(by[len(by)-1].at) >= evictionTime })
}

func (all chosen) byOthers(victim, pod string) bool {
	return slices.ContainsFunc(all[victim], func(x *claim) bool { return !x.withdrawn && x.uid != pod })
}

// leaving says whether another pod is gone soon, without the help of the pod that is tried.
func (all chosen) leaving(pod berth.Pod, other berth.NodePod) bool {
	return other.Terminating() || len(all) > 0 && all.byOthers(other.UID(), pod.UID())
}

// inVain says whether a pod has chosen a victim that is still running.
func (all chosen) inVain(pod berth.Pod, victim berth.NodePod) bool {
	return !victim.Terminating() && slices.ContainsFunc(all[victim.UID()], func(x *claim) bool { return x.uid == pod.UID() })
}
