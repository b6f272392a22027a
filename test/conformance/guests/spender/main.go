// SPDX-License-Identifier: Apache-2.0

// Command spender is a guest for tests: it makes the host work for it, without end or
// as an answer.
package main

import (
	"math"
	"strconv"
	"strings"

	"github.com/berth-scheduler/berth/guest-sdk/berth"
)

func main() {}

func init() {
	berth.Register(&berth.Policy{
		Name: "spender", Version: "1", Reads: []berth.Section{berth.PodIdentity},
		Actions: []berth.Action{berth.ActionStore},
	}, &spender{})
}

type spender struct {
	how, text string
	sink      int
	said      [2]*berth.Status
	muttered  [10]*berth.Status
}

// Config implements berth.ConfigPlugin.
func (p *spender) Config() berth.Properties {
	return berth.Properties{
		berth.Property("how", &p.how, berth.String()).Default("nothing").Doc("what it spends its fuel on"),
		berth.Property("text", &p.text, berth.String()).Doc("what it says"),
	}
}

// Configured implements berth.ConfiguredPlugin.
func (p *spender) Configured() error {
	for i := range p.said {
		s := berth.Unschedulable(strings.Repeat("x", 990) + strconv.Itoa(i))
		for j := range 7 {
			s = s.And(strings.Repeat("y", 990) + strconv.Itoa(j))
		}
		p.said[i] = s
	}
	long := strings.Repeat("ä", 55)
	for i := range p.muttered {
		p.muttered[i] = berth.Unschedulable(long + "a").And(long + "b").And(long + "c").And(long + strconv.Itoa(i))
	}
	return nil
}

// Filter implements berth.FilterPlugin.
func (p *spender) Filter(c *berth.Cycle, _ berth.Pod, node berth.Node) *berth.Status {
	switch p.how {
	case "loop":
		for {
			p.sink++
		}
	case "dawdle", "dawdle and fail":
		for range 2_500_000 {
			p.sink = int(math.Sqrt(math.Sqrt(math.Sqrt(math.Sqrt(math.Sqrt(math.Sqrt(float64(p.sink) + 0.3))))))) // which takes long for its fuel
		}
		if p.how != "dawdle" {
			return berth.Error("told to fail")
		}
	case "read the pod":
		for {
			if _, s := c.WholePod(); s.IsSuccess() {
				p.sink++
			}
		}
	case "log":
		line := strings.Repeat(p.text, 4000/len(p.text))
		for {
			berth.LogInfo(line)
		}
	case "say":
		return berth.Unschedulable(p.text)
	case "mutter": // reasons that fill what others are shown, and differ only at their ends
		name := node.Name()
		return p.muttered[int(name[len(name)-1])%len(p.muttered)]
	case "talk": // as much as it may, and not the same of all nodes
		name := string([]byte(node.Name()))
		return p.said[len(name)%len(p.said)]
	}
	return nil
}

// PreFilter implements berth.PreFilterPlugin.
func (p *spender) PreFilter(c *berth.Cycle, _ berth.Pod) (*berth.NodeSet, *berth.Status) {
	if p.how == "ask" {
		for i := range 40 {
			c.Store(strconv.Itoa(i), strings.Repeat("x", 1000), 0)
		}
	}
	return nil, nil
}

var nothing = berth.Unschedulable("nobody to evict")

// PostFilter implements berth.PostFilterPlugin: it tries each node, and reads why each
// was turned down.
func (p *spender) PostFilter(c *berth.PostFilterCycle, _ berth.Pod) (*berth.Nomination, *berth.Status) {
	if p.how == "panic in post_filter" {
		panic("told to panic")
	}
	if p.how != "try" {
		return nil, nothing
	}
	var trials []berth.Trial
	for n := range c.Candidates() {
		trials = append(trials, berth.Trial{Node: string([]byte(n.Name()))})
	}
	tried := 0
	for _, s := range c.DryRun(trials) {
		if !s.IsSuccess() {
			tried++
		}
	}
	for _, t := range trials {
		if why, s := c.NodeStatus(t.Node); s.IsSuccess() && why.Get("reasons").Len() > 0 {
			tried++
		}
	}
	return nil, berth.Unschedulable("answers: " + strconv.Itoa(tried))
}
