// SPDX-License-Identifier: Apache-2.0

package berth_test

import (
	"testing"

	"github.com/berth-scheduler/berth/guest-sdk/berth"
	"github.com/berth-scheduler/berth/guest-sdk/berthtest"
)

// islands gives a pod an island of its node in Reserve and tells it in PreBind.
type islands struct{ undone []string }

type island struct{ name string }

func (i *island) Clone() berth.State { return &island{i.name} }

var islandsLabel = berth.NewSymbol("islands")

func (*islands) PreFilter(*berth.Cycle, berth.Pod) (*berth.NodeSet, *berth.Status) {
	return nil, berth.Skip()
}

func (*islands) Score(c *berth.Cycle, _ berth.Pod, _ berth.Node) (int64, *berth.Status) {
	if _, ok := c.State[*island](); ok {
		return 100, nil
	}
	return 7, nil
}

func (*islands) Reserve(c *berth.Cycle, _ berth.Pod, node berth.Node) *berth.Status {
	name, _ := node.Label(islandsLabel)
	c.SetState(&island{name.String()})
	return nil
}

func (p *islands) Unreserve(c *berth.Cycle, _ berth.Pod, node berth.Node) {
	if i, ok := c.State[*island](); ok {
		p.undone = append(p.undone, i.name+" of "+node.Name())
	} else if c.StateLost() {
		p.undone = append(p.undone, "lost")
	} else {
		p.undone = append(p.undone, "none")
	}
}

func (*islands) PreBind(c *berth.Cycle, _ berth.Pod, node berth.Node) *berth.Status {
	i, _ := berth.StateOf[*island](c) // as older policies do
	if label, _ := node.Label(islandsLabel); label.String() != i.name {
		return berth.Error("another node")
	}
	c.PatchAnnotations("island", i.name)
	return nil
}

func TestStateFromReserveOn(t *testing.T) {
	p := &islands{}
	h := berthtest.New(t, &berth.Policy{
		Name: "islands", Version: "1", Reads: []berth.Section{berth.NodeLabels}, Actions: []berth.Action{berth.ActionPatch},
	}, p, nil)
	node := berthtest.Node("n").Label("islands", "a")
	// Skip in PreFilter is about Filter: Score is asked, and finds no state.
	if got := h.Score(berthtest.Pod("ns", "p"), node); got[0] != 7 {
		t.Errorf("score after Skip: want that without state, got %d", got[0])
	}
	c := h.Cycle(berthtest.Pod("ns", "p"))
	c.Unreserve(node)
	if v := c.Reserve(node); v.Code != berthtest.Success {
		t.Fatalf("reserve: %v", v)
	}
	if v := c.PreBind(node); v.Code != berthtest.Success {
		t.Errorf("pre_bind: want the state that Reserve set, got %v", v)
	}
	if patch := h.Actions(berth.ActionPatch); len(patch) != 1 {
		t.Errorf("want one patch, got %v", patch)
	}
	c.Unreserve(node)
	c.LoseState()
	c.Unreserve(node)
	if got := p.undone; len(got) != 3 || got[0] != "none" || got[1] != "a of n" || got[2] != "lost" {
		t.Errorf("unreserve: want none, the island, and that it is lost, got %q", got)
	}
}
