// SPDX-License-Identifier: Apache-2.0

// Command stamper is the policy of the soak. Its tag, a number of its config,
// decides where a pod goes and is written down at each point from PreFilter to
// PreBind, so that what became of a pod shows which versions had a say. As a
// second policy it only makes trouble.
package main

import (
	"strconv"

	"github.com/berth-scheduler/berth/guest-sdk/berth"
)

func main() {}

func init() {
	berth.Register(&berth.Policy{
		Name:    "stamper",
		Version: "1",
		Reads:   []berth.Section{berth.PodIdentity, berth.NodeLabels},
		Actions: []berth.Action{berth.ActionPatch},
	}, &stamper{})
}

type stamper struct {
	tag     int64
	pools   int64
	shards  int64
	trouble string
	at      string

	pool, shard string
}

// Config implements berth.ConfigPlugin.
func (s *stamper) Config() berth.Properties {
	return berth.Properties{
		berth.Property("tag", &s.tag, berth.Int()).Doc("what the version calls itself"),
		berth.Property("pools", &s.pools, berth.Int()).Default(1).Doc("number of pools: only nodes of pool tag mod pools are allowed"),
		berth.Property("shards", &s.shards, berth.Int()).Default(1).Doc("number of shards: nodes of shard tag mod shards are preferred"),
		berth.Property("trouble", &s.trouble, berth.String()).Doc("the trouble that is made in place of decisions and stamps: none, panic, loop, deep, memory, leak or error"),
		berth.Property("at", &s.at, berth.String()).Doc("the point where it is made"),
	}
}

// Configured implements berth.ConfiguredPlugin.
func (s *stamper) Configured() error {
	s.pool = "p" + strconv.FormatInt(s.tag%s.pools, 10)
	s.shard = "s" + strconv.FormatInt(s.tag%s.shards, 10)
	return nil
}

var (
	poolKey  = berth.NewSymbol("soak.example.com/pool")
	shardKey = berth.NewSymbol("soak.example.com/shard")
	failed   = berth.Error("told to fail")
)

// stamps are the tags of a cycle by point.
type stamps struct {
	pod  string
	text string
}

// Clone implements berth.State.
func (s *stamps) Clone() berth.State { c := *s; return &c }

func (s *stamper) stamp(c *berth.Cycle, point string, pod berth.Pod) *berth.Status {
	if s.trouble != "" {
		if s.at == point {
			return s.makeTrouble()
		}
		return nil
	}
	st, _ := c.State[*stamps]()
	if st.pod != pod.UID() {
		return berth.Error("another pod's state")
	}
	st.text += " " + point + "=" + strconv.FormatInt(s.tag, 10)
	return nil
}

var (
	sink int
	hold [][]byte
)

func (s *stamper) makeTrouble() *berth.Status {
	switch s.trouble {
	case "panic":
		panic("told to panic")
	case "loop":
		for {
			sink++
		}
	case "deep":
		sink = deep(1 << 30)
	case "memory":
		for {
			hold = append(hold, make([]byte, 1<<20))
		}
	case "leak":
		hold = append(hold, make([]byte, 8<<20))
	case "error":
		return failed
	}
	return nil
}

func deep(n int) int {
	if n == 0 {
		return sink
	}
	return deep(n-1) + 1
}

// PreFilter implements berth.PreFilterPlugin.
func (s *stamper) PreFilter(c *berth.Cycle, pod berth.Pod) (*berth.NodeSet, *berth.Status) {
	if s.trouble == "" {
		st := &stamps{pod: string([]byte(pod.UID()))}
		if node := pod.NominatedNode(); node != "" {
			st.text = " nominated=" + node
		}
		c.SetState(st)
	}
	return nil, s.stamp(c, "pre_filter", pod)
}

// Filter implements berth.FilterPlugin.
func (s *stamper) Filter(c *berth.Cycle, _ berth.Pod, node berth.Node) *berth.Status {
	if s.trouble != "" {
		if s.at == "filter" {
			return s.makeTrouble()
		}
		return nil
	}
	if pool, _ := node.Label(poolKey); pool.String() == s.pool {
		return nil
	}
	return otherPool
}

var otherPool = berth.Unschedulable("another version's pool")

// Score implements berth.ScorePlugin.
func (s *stamper) Score(_ *berth.Cycle, _ berth.Pod, node berth.Node) (int64, *berth.Status) {
	if s.trouble != "" {
		if s.at == "score" {
			return 0, s.makeTrouble()
		}
		return 0, nil
	}
	if shard, _ := node.Label(shardKey); shard.String() == s.shard {
		return 100, nil
	}
	return 0, nil
}

// Reserve implements berth.ReservePlugin.
func (s *stamper) Reserve(c *berth.Cycle, pod berth.Pod, _ berth.Node) *berth.Status {
	return s.stamp(c, "reserve", pod)
}

// Permit implements berth.PermitPlugin.
func (s *stamper) Permit(c *berth.Cycle, pod berth.Pod, _ berth.Node) (*berth.Status, berth.Duration) {
	return s.stamp(c, "permit", pod), 0
}

// PreBind implements berth.PreBindPlugin.
func (s *stamper) PreBind(c *berth.Cycle, pod berth.Pod, _ berth.Node) *berth.Status {
	if status := s.stamp(c, "pre_bind", pod); status != nil || s.trouble != "" {
		return status
	}
	st, _ := c.State[*stamps]()
	c.PatchAnnotations("soak.example.com/stamps", st.text[1:])
	return nil
}

// Unreserve implements berth.ReservePlugin.
func (s *stamper) Unreserve(*berth.Cycle, berth.Pod, berth.Node) {}

var (
	_ berth.ConfigPlugin     = &stamper{}
	_ berth.ConfiguredPlugin = &stamper{}
	_ berth.PreFilterPlugin  = &stamper{}
	_ berth.FilterPlugin     = &stamper{}
	_ berth.ScorePlugin      = &stamper{}
	_ berth.ReservePlugin    = &stamper{}
	_ berth.PermitPlugin     = &stamper{}
	_ berth.PreBindPlugin    = &stamper{}
)
