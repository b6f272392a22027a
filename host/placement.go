// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"fmt"

	"k8s.io/apimachinery/pkg/runtime"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework/plugins/feature"
	"k8s.io/kubernetes/pkg/scheduler/framework/plugins/topologyaware"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/run"
)

// PlacementName is the name by which a scheduler configuration enables the
// plugin that proposes sets of nodes for pod groups. A profile may have one such
// plugin, so it stands in the place of the in-tree one, which it asks itself
// when no policy has anything to say.
const PlacementName = "BerthPlacement"

// BerthPlacement is that plugin in one profile.
type BerthPlacement struct {
	host   *Host
	handle fwk.Handle
	inTree fwk.PlacementGeneratePlugin
}

var _ fwk.PlacementGeneratePlugin = &BerthPlacement{}

// newPlacement makes the plugin of a profile. Policies are loaded by the plugin
// Berth: where that one isn't enabled there are none.
func (h *Host) newPlacement(ctx context.Context, _ runtime.Object, handle fwk.Handle) (fwk.Plugin, error) {
	inTree, err := topologyaware.New(ctx, nil, handle, feature.NewSchedulerFeaturesFromGates(utilfeature.DefaultFeatureGate))
	if err != nil {
		return nil, err
	}
	return &BerthPlacement{h, handle, inTree}, nil
}

// Name is the plugin's name.
func (p *BerthPlacement) Name() string { return PlacementName }

// GeneratePlacements asks the policies that implement generate_placements, in
// order. The first that doesn't skip proposes the placements, or turns the group
// down. If all skip, the placements are those of the in-tree plugin.
func (p *BerthPlacement) GeneratePlacements(ctx context.Context, state fwk.PodGroupCycleState, info fwk.PodGroupInfo, parent *fwk.Placement) (*fwk.GeneratePlacementsResult, *fwk.Status) {
	nodes, err := p.handle.SnapshotSharedLister().NodeInfos().List()
	if err != nil {
		return nil, fwk.AsStatus(err)
	}
	tried, group := triesOf(state), info.GetKey()
	if tried[group] >= maxNested+len(nodes) {
		return nil, fwk.NewStatus(fwk.Unschedulable, tooManySets)
	}
	result, status := p.propose(ctx, state, info, parent)
	if result != nil {
		tried[group] += len(result.Placements)
	}
	return result, status
}

func (p *BerthPlacement) propose(ctx context.Context, state fwk.PodGroupCycleState, info fwk.PodGroupInfo, parent *fwk.Placement) (*fwk.GeneratePlacementsResult, *fwk.Status) {
	cs, err := p.host.cycles.BeginGroup(state, p.handle.ProfileName(), p.handle, info)
	if err != nil {
		return nil, fwk.AsStatus(err)
	}
	if cs != nil {
		for i, cp := range cs.Policies {
			result, status := generate(cs, i, parent)
			if status.Code() == fwk.Unschedulable || result != nil && len(result.Placements) == 0 {
				p.host.desk.TurnedDown(cs.Cycle, cp)
			}
			if result != nil && len(result.Placements) > 1 {
				cs.Proposed(cp, info.GetKey(), result.Placements)
			}
			if result != nil || status != nil {
				return result, status
			}
		}
	}
	return p.inTree.GeneratePlacements(ctx, state, info, parent)
}

// generate asks one policy: about the group, then about the nodes of the parent placement. It
// is nil if the policy skips, which it may do early.
func generate(cs *run.CycleState, i int, parent *fwk.Placement) (result *fwk.GeneratePlacementsResult, _ *fwk.Status) {
	status := cs.Ask(i, abi.GeneratePlacements, func(t *run.Talk) (*fwk.Status, error) {
		arg, err := cs.GroupArg(nil)
		if err == nil {
			err = t.InPhases(parent.Nodes, arg, nil)
		}
		switch {
		case err != nil || t.Result.Code == abi.Skip:
			return nil, err
		case t.Result.Code != abi.Success:
			return t.Judge(), nil
		}
		list, _ := t.Result.Reply.Get("placements")
		placements, err := readPlacements(list, parent)
		if err != nil {
			return nil, guest.Wrong("%w", err)
		}
		result = &fwk.GeneratePlacementsResult{Placements: placements}
		return nil, nil
	})
	return result, status
}

// maxPlacements is how many sets of nodes a policy may propose: the group is
// simulated on each.
const maxPlacements = 256

// maxNested is on how many sets of nodes a group is simulated in addition to one per node. A group within another
// is simulated on each of its own sets for each set of that one. Only sets that overlap come to so many.
const maxNested = 1024

const (
	tooManySets              = "policies propose too many sets of nodes for this group and the groups around it"
	triesKey    fwk.StateKey = "berth-placements"
)

// tries are the sets of nodes that each group has had in a cycle, by its key.
type tries map[string]int

// Clone shares them.
func (t tries) Clone() fwk.StateData { return t }

func triesOf(state fwk.PodGroupCycleState) tries {
	root := run.RootOf(state)
	if known, err := root.Read(triesKey); err == nil {
		return known.(tries)
	}
	t := tries{}
	root.Write(triesKey, t)
	return t
}

// placementKeys are the keys of a proposed placement.
var placementKeys = []abi.KeyInfo{{Key: "name", Type: "string", Required: true}, {Key: "nodes", Type: "list of strings", Required: true}}

// readPlacements checks what a guest proposed: names that are unique, and nodes
// of the parent placement, none of them twice in a placement.
func readPlacements(list abi.Value, parent *fwk.Placement) ([]*fwk.Placement, error) {
	nodes := make(map[string]fwk.NodeInfo, len(parent.Nodes))
	for _, ni := range parent.Nodes {
		nodes[ni.Node().Name] = ni
	}
	if list.Len() > maxPlacements {
		return nil, fmt.Errorf("placements: want at most %d, got %d", maxPlacements, list.Len())
	}
	names := make(map[string]bool, list.Len())
	var placements []*fwk.Placement
	for i := range list.Len() {
		item := list.At(i)
		if err := abi.CheckKeys(item, placementKeys); err != nil {
			return nil, fmt.Errorf("placement %d: %w", i, err)
		}
		value, _ := item.Get("name")
		name := value.Text()
		switch {
		case name == "" || len(name) > abi.MaxNameBytes:
			return nil, fmt.Errorf("placement %d: name: want 1 to %d bytes, got %d", i, abi.MaxNameBytes, len(name))
		case names[name]:
			return nil, fmt.Errorf("placement %q: want one of the name, got two", name)
		}
		names[name] = true
		of, _ := item.Get("nodes")
		placement := &fwk.Placement{Name: name, Nodes: make([]fwk.NodeInfo, 0, of.Len())}
		has := make(map[string]bool, of.Len())
		for j := range of.Len() {
			node := of.At(j).Text()
			ni, ok := nodes[node]
			switch {
			case !ok:
				return nil, fmt.Errorf("placement %q: want nodes of the frame, got %q", name, node)
			case has[node]:
				return nil, fmt.Errorf("placement %q: want each node once, got %q twice", name, node)
			}
			has[node] = true
			placement.Nodes = append(placement.Nodes, ni)
		}
		if len(placement.Nodes) == 0 {
			return nil, fmt.Errorf("placement %q: want nodes, got none", name)
		}
		placements = append(placements, placement)
	}
	return placements, nil
}
