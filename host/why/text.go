// SPDX-License-Identifier: Apache-2.0

package why

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/berth-scheduler/berth/host"
	"github.com/berth-scheduler/berth/host/clip"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/simulator"
	"github.com/berth-scheduler/berth/host/why/page"
)

const (
	shownScores   = 5 // nodes of which the text has the scores
	shownRefusals = 4 // reasons in the first sentence
)

// Text is the answer with its reasons, for a terminal. Its names may be anybody's.
func (e *Explanation) Text() string {
	var b strings.Builder
	d := e.Decision
	fmt.Fprintf(&b, "%s\n", e.Answer)
	switch {
	case e.About != "":
	case len(d.Gates) > 0:
		e.gates(&b)
	case e.Latest() != nil:
		e.history(&b, e.Latest())
		if d.Node == "" && d.Failure == "" && e.Pod.Phase != "" { // not from a file
			e.changes(&b)
		}
	case d.Failure != "": // the answer has all that is known
	case d.Node == "" && e.Pod.Message != "": // only this says what preemption came to
		now := *d
		now.Message = ""
		reasons(&b, &now)
		fmt.Fprintf(&b, "\nThe scheduler's last message: %s\n", clip.Dotted(e.Pod.Message, shownBytes))
		e.changes(&b)
	case d.Node == "":
		reasons(&b, d)
		e.changes(&b)
	default:
		scores(&b, d, e.Pod.Node)
	}
	if s := e.Shadow; s != nil {
		fmt.Fprintf(&b, "\nIf policies in mode Shadow decided (%s), the pod would go to %s: %s.\n", strings.Join(s.Policies, ", "), cmp.Or(s.Node, "no node"), s.Why)
	}
	for _, n := range e.Notes {
		fmt.Fprintf(&b, "\nNote: %s.\n", n)
	}
	return b.String()
}

// WritePage writes the page; back is the address of the list that it is opened from, if any.
func (e *Explanation) WritePage(to io.Writer, back string) error {
	text, err := json.Marshal(e)
	if err != nil {
		return err
	}
	return page.Write(to, text, back)
}

// Sentence is the answer in short.
func (e *Explanation) Sentence() string {
	said, d, is := e.outcome(), e.Decision, "is"
	if a := e.Latest(); a != nil && e.About == "" {
		d, is = a.Decision, "was"
	}
	if policy := e.quarantined(); policy != "" {
		said += fmt.Sprintf(" The pod waits until the quarantine of policy %s ends.", policy)
	}
	for _, l := range d.Ignored {
		said += fmt.Sprintf(" Policy %s %s ignored (%s).", l.Policy, is, l.Why)
	}
	return said
}

func (e *Explanation) outcome() string {
	d := e.Decision
	pod := fmt.Sprintf("pod %s/%s", e.Pod.Namespace, e.Pod.Name)
	pending := fmt.Sprintf("%s has been pending for %s", pod, Age(e.Pod.Created, e.Time))
	switch {
	case e.About != "" && len(d.Gates) == 0:
		return e.onNode(pod)
	case e.Latest() != nil && len(d.Gates) == 0:
		return e.happened(pod, e.Latest())
	case e.Pod.Node != "" && d.Node != "" && slices.Contains(d.Best(), e.Pod.Node):
		if n := len(d.Best()); n > 1 {
			return fmt.Sprintf("%s runs on node %s, one of the %d nodes that share the highest score now.", pod, e.Pod.Node, n)
		}
		return fmt.Sprintf("%s runs on node %s, which the scheduler would also choose now.", pod, e.Pod.Node)
	case e.Pod.Node != "" && d.Node != "":
		return fmt.Sprintf("%s runs on node %s. The scheduler would choose node %s now.", pod, e.Pod.Node, d.Node)
	case e.Pod.Node != "" && d.Failure != "":
		return fmt.Sprintf("%s runs on node %s. In a new attempt, %s.", pod, e.Pod.Node, Unfit(d))
	case e.Pod.Node != "":
		return fmt.Sprintf("%s runs on node %s. It would fit no node now.", pod, e.Pod.Node)
	case len(d.Gates) > 0:
		return pending + ": the scheduler doesn't try it yet."
	case d.Nodes == 0:
		return pending + ": the cluster has no nodes."
	case d.Node == "":
		return fmt.Sprintf("%s: %s.", pending, Unfit(d))
	case e.quarantined() != "":
		return fmt.Sprintf("%s. It fits node %s now.", pending, d.Node)
	}
	return fmt.Sprintf("%s, but it fits %d of the %d nodes now. The scheduler would choose node %s: it tries the pod again soon, or it doesn't run.", pending, max(len(d.Scores), 1), d.Nodes, d.Node)
}

// quarantine matches only where a reason begins, which guest.OwnWords keeps a policy's text from imitating.
// Without the record, there is only the pod's message.
var quarantine = regexp.MustCompile(`(?:^|^[^:]* nodes are available: |[,.] )(?:\d+ )?([a-z0-9.-]+): ` + run.QuarantineReason)

// quarantined is the policy for whose quarantine the scheduler last rejected a pending pod, or "".
// A decision on the user's machine knows of no quarantine.
func (e *Explanation) quarantined() string {
	message := e.Pod.Message
	if a := e.Latest(); a != nil {
		message = a.Decision.Message
	}
	if m := quarantine.FindStringSubmatch(message); m != nil && e.Pod.Node == "" {
		return m[1]
	}
	return ""
}

// onNode is the answer for one node.
func (e *Explanation) onNode(pod string) string {
	d := e.Decision
	if d.Failure != "" {
		return fmt.Sprintf("%s gets neither node %s nor any other node: %s.", pod, e.About, Unfit(d))
	}
	n, _ := d.About(e.About)
	if n.Rejection != nil {
		return fmt.Sprintf("%s doesn't fit node %s: %s.", pod, e.About, InWords(n.Rejection.Reasons))
	}
	if n.Score == nil {
		return fmt.Sprintf("%s fits node %s, and no other node.", pod, e.About)
	}
	best := d.Scores[0]
	said := fmt.Sprintf("%s fits node %s, which has place %d of %d with %d points: %s.", pod, e.About, n.Place, len(d.Scores), n.Score.Total, parts(n.Score))
	if best.Node != e.About {
		said += fmt.Sprintf("\nThe best node is %s with %d points: %s.", best.Node, best.Total, parts(&best))
	}
	return said
}

// InWords are reasons with who gives them.
func InWords(reasons []simulator.Reason) string {
	list := make([]string, len(reasons))
	for i, r := range reasons {
		list[i] = fmt.Sprintf("%s (%s)", r.Reason, r.Plugin)
	}
	return strings.Join(list, ", ")
}

func parts(s *simulator.Score) string {
	var list []string
	for _, p := range s.Parts {
		if p.Score != 0 {
			list = append(list, fmt.Sprintf("%s %d", p.Plugin, p.Score))
		}
	}
	return strings.Join(list, ", ")
}

func (e *Explanation) gates(b *strings.Builder) {
	w := tabwriter.NewWriter(b, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "\nHELD BACK BY\tREASON")
	for _, g := range e.Decision.Gates {
		fmt.Fprintf(w, "%s\t%s\n", g.Plugin, g.Reason)
	}
	_ = w.Flush()
}

// refusal is a reason against some nodes.
type refusal struct {
	simulator.Reason
	nodes   int
	example string // one of them, if its name is known
}

// refusals are counted as in the event FailedScheduling, the most common one first.
func refusals(d *simulator.Decision) []refusal {
	of := map[simulator.Reason]refusal{}
	add := func(reasons []simulator.Reason, nodes int, example string) {
		for _, reason := range reasons {
			r := of[reason]
			of[reason] = refusal{reason, r.nodes + nodes, cmp.Or(r.example, example)}
		}
	}
	for _, r := range d.Rejected {
		add(r.Reasons, 1, r.Node)
	}
	if d.LeftOut != nil {
		add(d.LeftOut.Reasons, d.LeftOut.Nodes, "")
	}
	return slices.SortedFunc(maps.Values(of), func(x, y refusal) int {
		return cmp.Or(cmp.Compare(y.nodes, x.nodes), cmp.Compare(x.Plugin, y.Plugin), cmp.Compare(x.Reason.Reason, y.Reason.Reason))
	})
}

// policyFailure finds the policy and the cause in the framework's error, whose words differ by
// extension point. The record has only this text.
var policyFailure = regexp.MustCompile(`(?s)^running [^"]*"` + host.Name + `"[^:]*: ([^: ]+): (.*)`)

// Unfit says in short why a pod fits no node.
func Unfit(d *simulator.Decision) string {
	if m := policyFailure.FindStringSubmatch(d.Failure); m != nil {
		return fmt.Sprintf("policy %s fails for this pod (%s)", m[1], m[2])
	}
	if d.Unfinished {
		return d.Failure
	}
	if d.Failure != "" {
		return fmt.Sprintf("the scheduler fails for this pod (%s)", d.Failure)
	}
	all := refusals(d)
	if len(all) == 0 {
		return fmt.Sprintf("it fits none of the %d nodes", d.Nodes)
	}
	said := make([]string, 0, shownRefusals)
	for i, r := range all[:min(len(all), shownRefusals)] {
		who := fmt.Sprint(r.nodes)
		switch {
		case i == 0 && d.Nodes == 1:
			who = "the only node"
		case i == 0 && r.nodes == d.Nodes:
			who = fmt.Sprintf("all %d nodes", d.Nodes)
		case i == 0:
			who = fmt.Sprintf("%d of %d nodes", r.nodes, d.Nodes)
		}
		said = append(said, who+" "+r.predicate(d))
	}
	if len(all) > shownRefusals {
		return strings.Join(said, ", ") + ", among other reasons"
	}
	return strings.Join(said, ", ")
}

// plainVersion matches versions that can't be read as a part of the sentence. A module may declare any text.
var plainVersion = regexp.MustCompile(`^[\w.+-]+$`)

// predicate says what is wrong with the nodes. A policy is always named, also if it uses the words of a plugin.
func (r *refusal) predicate(d *simulator.Decision) string {
	have, are := "have", "are"
	if r.nodes == 1 {
		have, are = "has", "is"
	}
	ofPolicy := strings.HasPrefix(r.Plugin, "policy ")
	if what, ok := strings.CutPrefix(r.Reason.Reason, "Insufficient "); ok && !ofPolicy {
		return have + " insufficient " + what
	}
	if what, ok := strings.CutPrefix(r.Reason.Reason, "node(s) "); ok && !ofPolicy {
		return what
	}
	by := r.Plugin
	for _, p := range d.Policies {
		if by == "policy "+p.Policy && plainVersion.MatchString(p.Version) {
			by += " " + p.Version
		}
	}
	return fmt.Sprintf("%s rejected by %s (%s)", are, by, r.Reason.Reason)
}

func reasons(b *strings.Builder, d *simulator.Decision) {
	all := refusals(d)
	if len(all) == 0 {
		return
	}
	w := tabwriter.NewWriter(b, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "\nNODES\tREJECTED BY\tREASON\tFOR EXAMPLE")
	for _, r := range all {
		fmt.Fprintf(w, "%d\t%s\t%s\t%s\n", r.nodes, r.Plugin, r.Reason.Reason, r.example)
	}
	_ = w.Flush()
	if d.Message != "" { // it also says what preemption came to
		fmt.Fprintf(b, "\nThe scheduler's message: %s\n", d.Message)
	}
}

func (e *Explanation) changes(b *strings.Builder) {
	if len(e.Changes) == 0 {
		fmt.Fprintln(b, "\nNone of the changes that were tried, of its requests, selectors, tolerations and affinity, would let the pod run. Other labels and annotations weren't tried.")
		return
	}
	fmt.Fprintln(b, "\nThe pod would fit")
	for _, c := range e.Changes {
		on := "node " + c.Node
		if c.Nodes > 1 {
			on = fmt.Sprintf("%d nodes, first of all %s", c.Nodes, c.Node)
		}
		fmt.Fprintf(b, "- %s: %s\n", strings.Join(c.What, " and "), on)
	}
}

// scores are those of the best nodes, and of the pod's own one. The nodes that got none follow.
func scores(b *strings.Builder, d *simulator.Decision, own string) {
	defer reasons(b, d)
	if len(d.Scores) == 0 {
		fmt.Fprintln(b, "\nIt is the only node that the pod fits, so there are no scores.")
		return
	}
	w := tabwriter.NewWriter(b, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "\nNODE\tPOINTS\tOF WHICH")
	more := 0
	for i, s := range d.Scores {
		if i < shownScores || s.Node == own {
			fmt.Fprintf(w, "%s\t%d\t%s\n", s.Node, s.Total, parts(&s))
		} else {
			more++
		}
	}
	_ = w.Flush()
	if more > 0 {
		fmt.Fprintf(b, "… and %d more nodes\n", more)
	}
}
