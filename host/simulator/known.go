// SPDX-License-Identifier: Apache-2.0

package simulator

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/apis/config"
	"k8s.io/kubernetes/pkg/scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework/plugins/names"

	"github.com/berth-scheduler/berth/host"
	"github.com/berth-scheduler/berth/host/nodes"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/view"
)

// nodeLocal are the built-in plugins that go by a pod's template and one node. In a long run of pods
// they are asked only about nodes that changed since the last equal pod. [measured: replay_seconds_1000]
// Where they normalize scores, they go by the highest one.
var nodeLocal = [...]string{
	names.NodeName, names.NodeUnschedulable, names.TaintToleration, names.NodeAffinity, names.NodePorts, names.NodeResourcesFit,
	names.NodeResourcesBalancedAllocation,
	names.ImageLocality,                         // as long as no node comes, goes or is updated
	names.DynamicResources, names.VolumeBinding, // for pods without claims
}

// maxKnown is how many answers are kept.
const maxKnown = 1 << 19

// known is what plugins said about nodes.
type known struct {
	plugins map[string]*config.Plugins // by profile
	index   nodes.Index
	rows    map[[sha256.Size]byte][]knownNode // by the pod's template, by slot
	shared  map[[len(nodeLocal)]fwk.PluginScore]*sharedScores
	round   int // of scoring
}

type knownNode struct {
	filtered, scored int64 // the node's generations
	status           *fwk.Status
	raw              *sharedScores
}

// sharedScores are raw scores that any number of nodes have.
type sharedScores struct {
	scores       []fwk.PluginScore
	round, place int // where they were among the different ones, the last time
}

func (k *known) share(scores []fwk.PluginScore) *sharedScores {
	var key [len(nodeLocal)]fwk.PluginScore
	if copy(key[:], scores); k.shared == nil || len(k.shared) > maxKnown/16 {
		k.shared = map[[len(nodeLocal)]fwk.PluginScore]*sharedScores{}
	}
	if k.shared[key] == nil {
		k.shared[key] = &sharedScores{scores: scores}
	}
	return k.shared[key]
}

// forget is for when nodes changed in more than their pods.
func (k *known) forget() { k.rows = nil }

// rowOf is what is known for a pod that these policies decide about.
func (k *known) rowOf(pod *v1.Pod, policies []run.Deciding, list []fwk.NodeInfo) []knownNode {
	if view.Tamed(pod) != pod { // its quantities may take seconds to print
		return nil
	}
	text, err := json.Marshal([]any{view.TemplateOf(pod), policies})
	if err != nil {
		return nil
	}
	if k.index.Update(list); k.rows == nil || len(k.rows)*len(list) > maxKnown {
		k.rows = map[[sha256.Size]byte][]knownNode{}
	}
	key := sha256.Sum256(text)
	if len(k.rows[key]) != k.index.Slots() {
		k.rows[key] = make([]knownNode, k.index.Slots())
	}
	return k.rows[key]
}

// remembering is a profile's framework in one attempt. It doesn't ask what is known.
type remembering struct {
	framework.Framework
	known   *known // nil: everything is asked
	plugins *config.Plugins
	row     []knownNode
	filters bool // all that filter this pod go by one node

	different []fwk.NodePluginScores // of plugins that do
	places    []int                  // of each node among them
}

// asked are the plugins of an extension point that aren't skipped.
func asked(point config.PluginSet, skipped sets.Set[string]) (local, others []string) {
	for _, p := range point.Enabled {
		switch {
		case skipped.Has(p.Name):
		case slices.Contains(nodeLocal[:], p.Name):
			local = append(local, p.Name)
		default:
			others = append(others, p.Name)
		}
	}
	return local, others
}

// RunPreFilterPlugins finds out what can be known: a plugin that has nothing to do skips the pod here.
func (r *remembering) RunPreFilterPlugins(ctx context.Context, state fwk.CycleState, pod *v1.Pod) (*fwk.PreFilterResult, *fwk.Status, sets.Set[string]) {
	result, status, by := r.Framework.RunPreFilterPlugins(ctx, state, pod)
	if r.known == nil || !status.IsSuccess() {
		return result, status, by
	}
	r.plugins = r.known.plugins[r.ProfileName()]
	if local, others := asked(r.plugins.Filter, state.GetSkipFilterPlugins()); !slices.Contains(local, names.DynamicResources) && !slices.Contains(local, names.VolumeBinding) {
		list, _ := r.SnapshotSharedLister().NodeInfos().List() // a snapshot has no errors
		r.row = r.known.rowOf(pod, run.PoliciesOf(state), list)
		r.filters = r.row != nil && (len(others) == 0 || slices.Equal(others, []string{host.Name}) && run.NodeLocal(state))
	}
	return result, status, by
}

func (r *remembering) about(ni fwk.NodeInfo) *knownNode {
	slot, _ := r.known.index.SlotOf(ni)
	return &r.row[slot]
}

// RunFilterPluginsWithNominatedPods asks about a node that changed.
func (r *remembering) RunFilterPluginsWithNominatedPods(ctx context.Context, state fwk.CycleState, pod *v1.Pod, ni fwk.NodeInfo) *fwk.Status {
	if !r.filters {
		return r.Framework.RunFilterPluginsWithNominatedPods(ctx, state, pod, ni)
	}
	n := r.about(ni)
	if n.filtered != ni.GetGeneration() {
		n.status, n.filtered = r.Framework.RunFilterPluginsWithNominatedPods(ctx, state, pod, ni), ni.GetGeneration()
	}
	return n.status
}

// RunScorePlugins has the framework run the two kinds of plugins apart, and adds their scores.
func (r *remembering) RunScorePlugins(ctx context.Context, state fwk.CycleState, pod *v1.Pod, list []fwk.NodeInfo) ([]fwk.NodePluginScores, *fwk.Status) {
	if r.row == nil {
		return r.Framework.RunScorePlugins(ctx, state, pod, list)
	}
	skipped := state.GetSkipScorePlugins()
	defer state.SetSkipScorePlugins(skipped)
	local, others := asked(r.plugins.Score, skipped)
	state.SetSkipScorePlugins(skipped.Clone().Insert(local...))
	scores, status := r.Framework.RunScorePlugins(ctx, state, pod, list)
	if !status.IsSuccess() || len(local) == 0 {
		return scores, status
	}
	state.SetSkipScorePlugins(skipped.Clone().Insert(others...))
	r.different, r.places, status = r.rawScores(ctx, state, pod, list)
	if status.IsSuccess() {
		status = r.NormalizeScores(ctx, state, pod, r.different)
	}
	if !status.IsSuccess() {
		return nil, status
	}
	for i, at := range r.places {
		scores[i].TotalScore += r.different[at].TotalScore
	}
	return scores, nil
}

// parts are the scores of the i-th node that RunScorePlugins has in its total only.
func (r *remembering) parts(i int) []fwk.PluginScore {
	if r.places == nil {
		return nil
	}
	return r.different[r.places[i]].Scores
}

// rawScores are the different ones that the nodes have, and each node's place among them.
func (r *remembering) rawScores(ctx context.Context, state fwk.CycleState, pod *v1.Pod, list []fwk.NodeInfo) (different []fwk.NodePluginScores, places []int, _ *fwk.Status) {
	r.known.round++
	places = make([]int, len(list))
	for i, ni := range list {
		n := r.about(ni)
		if n.scored != ni.GetGeneration() {
			raw, status := r.RunRawScorePlugins(ctx, state, pod, ni)
			if !status.IsSuccess() {
				return nil, nil, status
			}
			n.raw, n.scored = r.known.share(raw), ni.GetGeneration()
		}
		if n.raw.round != r.known.round {
			n.raw.round, n.raw.place = r.known.round, len(different)
			different = append(different, fwk.NodePluginScores{Name: ni.Node().Name, RawScores: n.raw.scores})
		}
		places[i] = n.raw.place
	}
	return different, places, nil
}
