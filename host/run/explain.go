// SPDX-License-Identifier: Apache-2.0

package run

import (
	"context"
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"
)

// ScoreLog is the verbosity at which kube-scheduler logs the plugins' scores.
const ScoreLog = 10

// PolicyScores are the scores of policies for the nodes of one call of RunScorePlugins. They may
// be read once it has returned. A nil one has none.
type PolicyScores []normalizedScores

type normalizedScores struct {
	policy string
	weight int64
	scores []uint8 // in the order of the nodes
}

// NoteScores has the scores noted that the policies give next in a state.
func NoteScores(state fwk.CycleState) *PolicyScores {
	cs := StateOf(state)
	if cs == nil {
		return nil
	}
	cs.noted = &PolicyScores{}
	return cs.noted
}

// At are the scores of the i-th node with their weights, each under the name of its policy.
func (s *PolicyScores) At(i int) []fwk.PluginScore {
	if s == nil {
		return nil
	}
	list := make([]fwk.PluginScore, 0, len(*s))
	for _, n := range *s {
		list = append(list, fwk.PluginScore{Name: n.policy, Score: n.weight * int64(n.scores[i])})
	}
	return list
}

func (s *PolicyScores) note(policy string, weight int64, normalized []int64) {
	if s == nil {
		return
	}
	scores := make([]uint8, len(normalized))
	for i, score := range normalized {
		scores[i] = uint8(score)
	}
	*s = append(*s, normalizedScores{policy, weight, scores})
}

// scoreExplanation logs how the policies' scores of a cycle come to Berth's one, and notes
// them. A nil one does nothing.
type scoreExplanation struct {
	noted  *PolicyScores // nil unless somebody asked
	logger klog.Logger
	pod    *v1.Pod
	scores fwk.NodeScoreList
	raw    []int64 // as the policy at hand gave them
}

// explainScores is nil unless the log is that verbose, or somebody wants to know. The framework hands over a
// logger that has a verbosity already, to which V adds.
func explainScores(ctx context.Context, pod *v1.Pod, scores fwk.NodeScoreList, noted *PolicyScores) *scoreExplanation {
	logger := klog.FromContext(ctx)
	logger = logger.V(max(ScoreLog-logger.GetV(), 0))
	if !logger.Enabled() && noted == nil {
		return nil
	}
	return &scoreExplanation{noted: noted, logger: logger, pod: pod, scores: scores}
}

// given notes a policy's raw scores, before they are normalized in place.
func (e *scoreExplanation) given(raw []int64) {
	if e != nil && e.logger.Enabled() {
		e.raw = slices.Clone(raw)
	}
}

// normalized logs what became of them.
func (e *scoreExplanation) normalized(cp *CyclePolicy, normalized []int64) {
	if e == nil {
		return
	}
	e.noted.note(cp.Name, cp.Policy.Weight, normalized)
	if !e.logger.Enabled() {
		return
	}
	for i, score := range normalized {
		e.logger.Info("Policy scored node for pod", "pod", klog.KObj(e.pod), "policy", cp.Version.Name, "digest", cp.Version.Module.Digest,
			"node", e.scores[i].Name, "raw", e.raw[i], "normalized", score, "weight", cp.Policy.Weight, "weighted", cp.Policy.Weight*score)
	}
}

// mixed logs the sums of what is weighted, and what the scheduler adds to the nodes' final
// scores for them.
func (e *scoreExplanation) mixed(sum []int64, by Scale, m *Mixed) {
	if e == nil || !e.logger.Enabled() {
		return
	}
	for i, s := range sum {
		e.logger.Info("Policies scored node for pod", "pod", klog.KObj(e.pod), "node", e.scores[i].Name, "weighted", s, "points", by.points(int64(m.Scores[i]), int64(m.Remainders[i])))
	}
}
