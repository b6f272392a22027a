// SPDX-License-Identifier: Apache-2.0

package run

import "github.com/berth-scheduler/berth/host/points"

// rule is how policies are asked at a point.
type rule struct {
	queue   bool // by the queue, of the instance outside of the cycles: see aside
	Outside bool // the point runs, or may run, outside of the scheduling cycle: the snapshot isn't its to read, and what belongs between cycles isn't its to do
	told    bool // the policy is told what has happened: after faults, too, and without the cycle's state if it is lost
	needs   bool // from Reserve on: the point fails without the cycle's state, if there was one, so the instance with it lives on
	perNode bool // the policy may be asked about each node: see largePods
	sets    bool // the state that the policy sets is the cycle's from then on
}

// Rules is the table of points as calls look it up.
var Rules = func() (rules [64]rule) {
	for _, i := range points.Table() {
		rules[i.Point] = rule{
			queue: i.Instance == points.Queue, Outside: i.Outside, needs: i.State == points.Needs, sets: i.State >= points.Sets,
			told: i.Told, perNode: i.PerNode,
		}
	}
	return rules
}()

// has says whether a version has a point for which the rule says something.
func (v *Version) has(says func(r *rule) bool) bool {
	for p := range Rules {
		if v.Points[p] && says(&Rules[p]) {
			return true
		}
	}
	return false
}
