// SPDX-License-Identifier: Apache-2.0

// Command census is a guest for tests: it lists the objects of all namespaces, and works hard on each byte of their
// texts. It rejects a node whose name is that of an object, and panics at the text "crash", also as a placed pod's name.
package main

import "github.com/berth-scheduler/berth/guest-sdk/berth"

const odds = "example.com/v1/odds"

func main() {}

func init() {
	berth.Register(&berth.Policy{
		Name: "census", Version: "1", Reads: []berth.Section{berth.NodePods}, Resources: []berth.Resource{{Name: odds}},
	}, &census{})
}

type census struct {
	at      string
	careful bool
	sum     uint64
}

// Config implements berth.ConfigPlugin.
func (p *census) Config() berth.Properties {
	return berth.Properties{
		berth.Property("at", &p.at, berth.String()).Doc("the extension point that reads"),
		berth.Property("careful", &p.careful, berth.Bool()).Doc("reject the node if the list is incomplete"),
	}
}

// PreFilterBegin implements berth.PreFilterNodesPlugin.
func (p *census) PreFilterBegin(c *berth.Cycle, _ berth.Pod) *berth.Status {
	switch p.at {
	case "pre_filter":
		c.SetState(state{})
	case "state": // filter works on what is read here
		list, _ := c.Objects(odds, "", "")
		var s state
		for o := range list.All() {
			s.texts += o.Get("spec").Text()
		}
		c.SetState(s)
	}
	return p.read("begin", c, "")
}

type state struct{ texts string }

// Clone implements berth.State.
func (s state) Clone() berth.State { return s }

// PreFilterNode implements berth.PreFilterNodesPlugin.
func (p *census) PreFilterNode(c *berth.Cycle, _ berth.Pod, node berth.Node) *berth.Status {
	return p.read("pre_filter", c, node.Name())
}

// PreFilterEnd implements berth.PreFilterNodesPlugin.
func (*census) PreFilterEnd(*berth.Cycle, berth.Pod) *berth.Status { return nil }

// Filter implements berth.FilterPlugin.
func (p *census) Filter(c *berth.Cycle, _ berth.Pod, node berth.Node) *berth.Status {
	if s, ok := c.State[state](); ok {
		p.work(s.texts)
	}
	for other := range node.Pods().All() {
		p.work(other.Name())
	}
	return p.read("filter", c, node.Name())
}

// PreScoreBegin implements berth.PreScoreNodesPlugin.
func (*census) PreScoreBegin(*berth.Cycle, berth.Pod) *berth.Status { return nil }

// PreScoreNode implements berth.PreScoreNodesPlugin.
func (p *census) PreScoreNode(c *berth.Cycle, _ berth.Pod, node berth.Node) *berth.Status {
	return asError(p.read("pre_score", c, node.Name()))
}

// PreScoreEnd implements berth.PreScoreNodesPlugin.
func (*census) PreScoreEnd(*berth.Cycle, berth.Pod) *berth.Status { return nil }

// Score implements berth.ScorePlugin.
func (*census) Score(*berth.Cycle, berth.Pod, berth.Node) (int64, *berth.Status) { return 0, nil }

// NormalizeScore implements berth.NormalizeScorePlugin.
func (p *census) NormalizeScore(c *berth.Cycle, _ berth.Pod, _ []int64) *berth.Status {
	return asError(p.read("normalize_score", c, "n1"))
}

func asError(s *berth.Status) *berth.Status {
	if s == nil {
		return nil
	}
	return berth.Error(s.Reason())
}

func (p *census) read(at string, c *berth.Cycle, name string) *berth.Status {
	if at != p.at {
		return nil
	}
	list, status := c.Objects(odds, "", "")
	for o := range list.All() {
		p.work(o.Get("spec").Text())
		if o.Incomplete() && p.careful {
			return berth.Unschedulable("incomplete")
		}
		if name != "" && o.Get("metadata", "name").Text() == name {
			status = berth.UnschedulableAndUnresolvable("named")
		}
	}
	return status
}

func (p *census) work(text string) {
	if text == "crash" {
		panic("told to panic")
	}
	for _, b := range text {
		for range 100 {
			p.sum = 31*p.sum + uint64(b)
		}
	}
}
