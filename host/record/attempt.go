// SPDX-License-Identifier: Apache-2.0

package record

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/types"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/host"
	"github.com/berth-scheduler/berth/host/run"
)

// Deciding is a policy that had a say in an attempt.
type Deciding = run.Deciding

// Attempt is one attempt to find a node for a pod.
type Attempt struct {
	Time      time.Time `json:"time"`
	Pod       string    `json:"pod"` // namespace/name
	UID       types.UID `json:"uid"`
	Scheduler string    `json:"schedulerName"`
	// Number counts the pod's attempts, from 1.
	Number int `json:"number"`
	// Queued is when the pod came into the scheduling queue for this attempt, First when the
	// scheduler first tried it.
	Queued time.Time `json:"queued"`
	First  time.Time `json:"first,omitzero"`
	// Woken is the event that had the pod tried again.
	Woken string `json:"woken,omitempty"`
	// Policies had a say, in this order.
	Policies []Deciding `json:"policies,omitempty"`
	// Ignored are policies that apply to the pod, but failed or couldn't run.
	Ignored []run.LeftOut `json:"ignored,omitempty"`
	// Nodes is how many nodes the cluster had.
	Nodes int `json:"nodes"`
	// Node is the chosen node, empty if the pod fitted none.
	Node string `json:"node,omitempty"`
	// PreFilter says why no node was looked at.
	PreFilter string `json:"preFilter,omitempty"`
	// Rejected are the nodes that were looked at and didn't fit, each with its first refusal.
	Rejected []Rejection `json:"rejected,omitempty"`
	// Scores are those of the best nodes, the best first.
	Scores []Score `json:"scores,omitempty"`
	// Failure is what went wrong after the nodes were looked at, such as a rejection at Permit,
	// or what preemption came to.
	Failure string `json:"failure,omitempty"`
}

// Reason is what a plugin says against a pod. A policy is a plugin of its own here.
type Reason struct {
	Plugin string `json:"plugin"`
	Reason string `json:"reason"`
}

// Rejection is a refusal that some nodes share.
type Rejection struct {
	Reasons []Reason `json:"reasons"`
	// Final says that evicting pods from the nodes wouldn't help.
	Final bool `json:"final,omitempty"`
	// Others says that it is about all nodes that no other refusal has.
	Others bool    `json:"others,omitempty"`
	Nodes  NodeSet `json:"nodes,omitzero"`
}

// Score is what a node's score comes to: the sum of its parts.
type Score struct {
	Node  string `json:"node"`
	Total int64  `json:"total"`
	Parts []Part `json:"parts,omitempty"`
}

// Part is the score of a plugin, with its weight.
type Part struct {
	Plugin string `json:"plugin"`
	Score  int64  `json:"score"`
}

// ReasonsOf are the reasons of a status. Those of policies begin with the policy's name.
func ReasonsOf(plugin string, status *fwk.Status) (list []Reason) {
	for _, reason := range status.Reasons() {
		r := Reason{plugin, reason}
		if name, rest, ok := strings.Cut(reason, ": "); ok && plugin == host.Name {
			r = Reason{"policy " + name, rest}
		}
		list = append(list, r)
	}
	return list
}

// ScoreOf is a node's score by plugin and policy. by are the policies' own scores, which add up
// to those of Berth's two plugins unless the policies share more weight than there is.
func ScoreOf(s *fwk.NodePluginScores, by []fwk.PluginScore) Score {
	score := Score{Node: s.Name, Total: s.TotalScore}
	score.Parts = slices.Grow(score.Parts, len(s.Scores)+len(by))
	var policies int64
	for _, p := range s.Scores {
		if p.Name == host.Name || p.Name == host.RemainderName {
			policies += p.Score
		} else {
			score.Parts = append(score.Parts, Part{p.Name, p.Score})
		}
	}
	for _, p := range by {
		policies -= p.Score
		score.Parts = append(score.Parts, Part{"policy " + p.Name, p.Score})
	}
	if policies != 0 {
		score.Parts = append(score.Parts, Part{"shared weight of the policies", policies})
	}
	slices.SortFunc(score.Parts, func(a, b Part) int { return cmp.Or(cmp.Compare(b.Score, a.Score), cmp.Compare(a.Plugin, b.Plugin)) })
	return score
}

// Message says why the pod fitted no node, in the words of the event FailedScheduling.
func (a *Attempt) Message() string {
	nodes, left := map[string]int{}, a.Nodes
	var all []string
	for _, r := range a.Rejected {
		n := r.Nodes.Len()
		if left -= n; r.Others {
			n = left
		}
		for _, reason := range r.Reasons {
			nodes[reason.said()] += n
		}
	}
	for reason, n := range nodes {
		all = append(all, fmt.Sprintf("%d %s", n, reason))
	}
	slices.Sort(all)
	said := fmt.Sprintf(framework.NoNodeAvailableMsg+": %s.", a.Nodes, cmp.Or(a.PreFilter, strings.Join(all, ", ")))
	if a.Failure != "" {
		said += " " + a.Failure
	}
	return said
}

// said is the reason as the scheduler has it.
func (r Reason) said() string {
	if policy, ok := strings.CutPrefix(r.Plugin, "policy "); ok {
		return policy + ": " + r.Reason
	}
	return r.Reason
}
