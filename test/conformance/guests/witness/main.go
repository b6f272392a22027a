// SPDX-License-Identifier: Apache-2.0

// Command witness is a guest for tests: it has every point of a pod's attempt, reads
// what there is to read, and accepts everything. Whatever goes wrong isn't its doing.
package main

import (
	"strings"

	"github.com/berth-scheduler/berth/guest-sdk/berth"
)

// odds are what the policy declares.
const odds = "example.com/v1/odds"

var missing = berth.Unschedulable("an object of the pod's namespace is missing")

// normalize is set by the linker.
var normalize string

func main() {}

func init() {
	plugin, builtIn := any(&witness{}), berth.NormalizeReversed
	if normalize == "custom" {
		plugin, builtIn = &custom{}, ""
	}
	berth.Register(&berth.Policy{
		Name:    "witness",
		Version: "1",
		Reads: []berth.Section{
			berth.PodLabels, berth.PodAnnotations, berth.PodResources, berth.PodPodAffinity, berth.PodPorts, berth.PodIdentity, berth.PodOwners,
			berth.NodeLabels, berth.NodeAnnotations, berth.NodeResources, berth.NodePorts, berth.NodePods, berth.NodePVCs, berth.NodePodAffinity,
		},
		Resources: []berth.Resource{{Name: odds}},
		Normalize: builtIn,
	}, plugin)
}

// witness counts what it sees, so that nothing of it is left out.
type witness struct{ seen int }

type counted struct{ pods int }

// Clone implements berth.State.
func (k *counted) Clone() berth.State { c := *k; return &c }

// read reads what isn't in views.
func (w *witness) read(c *berth.Cycle, p berth.Pod) *berth.Status {
	whole, _ := c.WholePod() // which may be too large
	w.seen += whole.Len()
	if _, s := c.Waiting(""); s != nil {
		return s
	}
	list, s := c.Objects(odds, "", "")
	if s != nil {
		return s
	}
	for o := range list.All() {
		if o.Get("metadata", "namespace").Text() == p.Namespace().String() && !o.Incomplete() {
			return nil
		}
	}
	return missing
}

func (w *witness) pod(p berth.Pod) {
	for l := range p.Labels().All() {
		w.seen += len(l.Value().String())
	}
	w.seen += p.Resources().Len() + p.Ports().Len() + p.PodAffinity().Len() + len(p.Name())
}

func (w *witness) node(n berth.Node) (pods int) {
	for p := range n.Pods().All() {
		for l := range p.Labels().All() {
			w.seen += len(l.Value().String())
		}
		w.seen += p.Requests().Len()
		pods++
	}
	w.seen += n.Resources().Len() + n.Ports().Len() + n.PVCs().Len() + n.PodAffinity().Len()
	return pods
}

// PreEnqueue implements berth.PreEnqueuePlugin.
func (w *witness) PreEnqueue(c *berth.Cycle, p berth.Pod) *berth.Status {
	w.pod(p)
	return w.read(c, p)
}

// QueueKey implements berth.QueueKeyPlugin.
func (w *witness) QueueKey(_ *berth.Cycle, p berth.Pod) int64 { w.pod(p); return 1 }

// PreFilterBegin implements berth.PreFilterNodesPlugin.
func (w *witness) PreFilterBegin(c *berth.Cycle, p berth.Pod) *berth.Status {
	w.pod(p)
	c.SetState(&counted{})
	return w.read(c, p)
}

// PreFilterNode implements berth.PreFilterNodesPlugin.
func (w *witness) PreFilterNode(c *berth.Cycle, _ berth.Pod, n berth.Node) *berth.Status {
	k, _ := c.State[*counted]()
	k.pods += w.node(n)
	return nil
}

// PreFilterEnd implements berth.PreFilterNodesPlugin.
func (w *witness) PreFilterEnd(*berth.Cycle, berth.Pod) *berth.Status { return nil }

// AddPod implements berth.PreFilterExtensions.
func (w *witness) AddPod(c *berth.Cycle, p, other berth.Pod, n berth.Node) *berth.Status {
	return w.change(c, p, other, n, 1)
}

// RemovePod implements berth.PreFilterExtensions.
func (w *witness) RemovePod(c *berth.Cycle, p, other berth.Pod, n berth.Node) *berth.Status {
	return w.change(c, p, other, n, -1)
}

func (w *witness) change(c *berth.Cycle, p, other berth.Pod, n berth.Node, by int) *berth.Status {
	w.pod(other)
	w.node(n)
	k, _ := c.State[*counted]()
	k.pods += by
	return w.read(c, p)
}

// Filter implements berth.FilterPlugin.
func (w *witness) Filter(c *berth.Cycle, p berth.Pod, n berth.Node) *berth.Status {
	w.node(n)
	return w.read(c, p)
}

// PostFilter implements berth.PostFilterPlugin.
func (w *witness) PostFilter(c *berth.PostFilterCycle, p berth.Pod) (*berth.Nomination, *berth.Status) {
	verdict := "saw no node"
	for n := range c.Candidates() {
		w.node(n)
		verdict = "seen"
	}
	if s := w.read(c.Cycle, p); s != nil {
		return nil, s
	}
	return nil, berth.Unschedulable(verdict)
}

// PreScoreBegin implements berth.PreScoreNodesPlugin.
func (w *witness) PreScoreBegin(c *berth.Cycle, p berth.Pod) *berth.Status {
	w.pod(p)
	return w.read(c, p)
}

// PreScoreNode implements berth.PreScoreNodesPlugin.
func (w *witness) PreScoreNode(_ *berth.Cycle, _ berth.Pod, n berth.Node) *berth.Status {
	w.node(n)
	return nil
}

// PreScoreEnd implements berth.PreScoreNodesPlugin.
func (w *witness) PreScoreEnd(*berth.Cycle, berth.Pod) *berth.Status { return nil }

// Score prefers nodes with few pods.
func (w *witness) Score(c *berth.Cycle, p berth.Pod, n berth.Node) (int64, *berth.Status) {
	return int64(w.node(n)), w.read(c, p)
}

// custom is a witness that reverses its scores itself.
type custom struct{ witness }

// NormalizeScore implements berth.NormalizeScorePlugin.
func (w *custom) NormalizeScore(c *berth.Cycle, p berth.Pod, scores []int64) *berth.Status {
	w.pod(p)
	for i, pods := range scores {
		scores[i] = 100 / (1 + pods)
	}
	return w.read(c, p)
}

// Reserve implements berth.ReservePlugin.
func (w *witness) Reserve(c *berth.Cycle, p berth.Pod, n berth.Node) *berth.Status {
	w.node(n)
	return w.read(c, p)
}

// Unreserve implements berth.ReservePlugin.
func (w *witness) Unreserve(*berth.Cycle, berth.Pod, berth.Node) {}

// Permit has pods wait whose names say so.
func (w *witness) Permit(c *berth.Cycle, p berth.Pod, n berth.Node) (*berth.Status, berth.Duration) {
	w.node(n)
	if strings.HasPrefix(p.Name(), "waits-") {
		return berth.Wait("told to wait"), 0
	}
	return w.read(c, p), 0
}

// PreBindPreFlight implements berth.PreBindPreFlightPlugin.
func (w *witness) PreBindPreFlight(c *berth.Cycle, p berth.Pod, n berth.Node) *berth.Status {
	w.node(n)
	return w.read(c, p)
}

// Bind leaves the binding to the next plugin.
func (w *witness) Bind(_ *berth.Cycle, p berth.Pod, n berth.Node) *berth.Status {
	w.pod(p)
	w.node(n)
	return berth.Skip()
}

// PreBind implements berth.PreBindPlugin.
func (w *witness) PreBind(c *berth.Cycle, p berth.Pod, _ berth.Node) *berth.Status {
	w.pod(p)
	return w.read(c, p)
}

// PostBind implements berth.PostBindPlugin.
func (w *witness) PostBind(_ *berth.Cycle, p berth.Pod, _ berth.Node) { w.pod(p) }
