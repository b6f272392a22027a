// SPDX-License-Identifier: Apache-2.0

// Package why puts the scheduler's decisions into words.
//
//	scheduler's record ──┐
//	simulator ───────────┴─► Explanation ─► a sentence, a text, a page
package why

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/duration"

	"github.com/berth-scheduler/berth/host/clip"
	"github.com/berth-scheduler/berth/host/record"
	"github.com/berth-scheduler/berth/host/simulator"
)

// Explanation is why a pod is pending, or runs where it does.
type Explanation struct {
	Time time.Time `json:"time"`
	// Answer is a sentence.
	Answer string `json:"answer"`
	// Pod is as the cluster has it.
	Pod PodState `json:"pod"`
	// Decision is what the scheduler would decide now.
	Decision *simulator.Decision `json:"decision"`
	// Changes would let a pending pod run.
	Changes []simulator.Change `json:"changes,omitempty"`
	// Shadow is what policies in mode Shadow would change.
	Shadow *ShadowDiff `json:"shadow,omitempty"`
	// Notes say what may make the answer wrong.
	Notes []string `json:"notes,omitempty"`
	// Timeline is what happened to the pod, and when the policies became what they are.
	Timeline []Happening `json:"timeline,omitempty"`

	// Attempts are the last ones that the scheduler's record has, the oldest first.
	Attempts []Attempt `json:"attempts,omitempty"`

	// About is the only node that is asked about, if not "".
	About string `json:"-"`
}

// ShadowDiff is where a pod would go if policies in mode Shadow decided, too.
type ShadowDiff struct {
	Policies []string `json:"policies"`
	Node     string   `json:"node,omitempty"`
	Why      string   `json:"why"`
}

// PodState is what an explanation has of the pod itself.
type PodState struct {
	Namespace string      `json:"namespace"`
	Name      string      `json:"name"`
	Phase     v1.PodPhase `json:"phase"`
	Node      string      `json:"node,omitempty"`
	Created   time.Time   `json:"created"`
	// Message is that of the condition PodScheduled.
	Message string `json:"-"`
}

// Happening is an entry of a pod's time line.
type Happening struct {
	Time    time.Time `json:"time"`
	What    string    `json:"what"`
	Message string    `json:"message,omitempty"`
	// Count is how often it happened since First, if more than once.
	Count int       `json:"count,omitempty"`
	First time.Time `json:"first,omitzero"`
}

// Attempt is an attempt that the scheduler has made, from its record.
type Attempt struct {
	Time   time.Time `json:"time"`
	Number int       `json:"number"`
	// Woken is the event that had the pod tried again.
	Woken string `json:"woken,omitempty"`
	// Decision has the scores of the best nodes only. Only that of Explanation.Latest has rejected nodes.
	Decision *simulator.Decision `json:"decision"`
}

// A pod gets a reason for each resource that its owner makes up, and reasons may quote a megabyte of its spec.
// They are repeated for each node or attempt, and the scheduler makes the page in its own memory.
const (
	shownReasons = 8       // against one node
	shownBytes   = 2048    // of these together, and of a message
	allBytes     = 2 << 20 // of the reasons against all nodes
	leastBytes   = 100     // of one reason, even so
	keptAttempts = 200
)

// past is an attempt without its rejected nodes.
func past(a *record.Attempt) Attempt {
	d := &simulator.Decision{Pod: a.Pod, Scheduler: a.Scheduler, Policies: a.Policies, Ignored: a.Ignored, Node: a.Node, Nodes: a.Nodes, Scores: a.Scores}
	if d.Message = a.Failure; a.Node == "" {
		d.Message = a.Message()
	}
	if a.Node == "" && policyFailure.MatchString(a.Failure) {
		d.Message, d.Failure = a.Failure, clip.Dotted(a.Failure, shownBytes)
	}
	d.Message = clip.Dotted(d.Message, shownBytes)
	return Attempt{a.Time, a.Number, a.Woken, d}
}

func shown(reasons []record.Reason, bytes int) []record.Reason {
	if more := len(reasons) - shownReasons; more > 1 {
		reasons = append(reasons[:shownReasons:shownReasons], record.Reason{Plugin: reasons[shownReasons].Plugin, Reason: fmt.Sprintf("%d more reasons", more)})
	}
	reasons = slices.Clone(reasons)
	for i, r := range reasons {
		reasons[i].Reason = clip.Dotted(r.Reason, max(bytes/len(reasons), leastBytes))
	}
	return reasons
}

// addRejected gives a decision the nodes that were rejected in its attempt.
func addRejected(d *simulator.Decision, a *record.Attempt) {
	for _, r := range a.Rejected {
		r.Reasons = shown(r.Reasons, min(shownBytes, allBytes/max(a.Nodes, 1)))
		for node := range r.Nodes.All() {
			d.Rejected = append(d.Rejected, simulator.Rejection{Node: node, Reasons: r.Reasons, Final: r.Final})
		}
		if r.Others && a.Node == "" { // it comes last
			d.LeftOut = &simulator.LeftOut{Nodes: a.Nodes - len(d.Rejected), Reasons: r.Reasons}
		}
	}
	slices.SortFunc(d.Rejected, func(a, b simulator.Rejection) int { return cmp.Compare(a.Node, b.Node) })
}

// OfRecord explains the last attempts for a pod, of which there must be one, as things were then.
func OfRecord(at time.Time, attempts []*record.Attempt) *Explanation {
	last := attempts[len(attempts)-1]
	// One of the same name may have come before.
	attempts = slices.DeleteFunc(attempts, func(a *record.Attempt) bool { return a.UID != last.UID })
	namespace, name, _ := strings.Cut(last.Pod, "/")
	e := &Explanation{Time: at, Pod: PodState{Namespace: namespace, Name: name, Created: attempts[0].Queued}}
	if last.Failure == "" {
		e.Pod.Node = last.Node
	}
	e.Remember(attempts)
	e.Decision = e.Latest().Decision
	e.Answer = e.Sentence()
	return e
}

// Remember adds what the scheduler's record has of the pod. Only the attempt that counts gets its
// rejected nodes: the record holds thousands of attempts for one pod, with a bit for each node.
func (e *Explanation) Remember(attempts []*record.Attempt) {
	if older := len(attempts) - keptAttempts; older > 0 {
		attempts, e.Notes = attempts[older:], append(e.Notes, fmt.Sprintf("only the last %d attempts are included", keptAttempts))
	}
	e.Attempts = make([]Attempt, len(attempts))
	for i, a := range attempts {
		e.Attempts[i] = past(a)
	}
	latest := e.Latest()
	for i, a := range attempts {
		if &e.Attempts[i] == latest && latest.Decision.Failure == "" { // a failure is no answer about the nodes before it
			addRejected(latest.Decision, a)
		}
	}
}

// Latest is the attempt that chose the pod's node, or the last one.
func (e *Explanation) Latest() *Attempt {
	for i := range e.Attempts {
		if a := &e.Attempts[len(e.Attempts)-1-i]; e.Pod.Node == "" || a.Decision.Node == e.Pod.Node {
			return a
		}
	}
	return nil
}

// Age is how long ago something happened. It is never negative, though t may come from another machine's clock.
func Age(t, now time.Time) string { return duration.HumanDuration(max(now.Sub(t), 0)) }

func (e *Explanation) ago(t time.Time) string { return Age(t, e.Time) + " ago" }

// happened is the answer in short, from what the scheduler did.
func (e *Explanation) happened(pod string, a *Attempt) string {
	did, now := a.Decision, e.Decision
	if e.Pod.Node != "" {
		said := fmt.Sprintf("%s runs on node %s. The scheduler chose it %s, in attempt %d.", pod, e.Pod.Node, e.ago(a.Time), a.Number)
		if now.Node != "" && !slices.Contains(now.Best(), e.Pod.Node) {
			said += fmt.Sprintf(" It would choose node %s now.", now.Node)
		}
		return said
	}
	said := fmt.Sprintf("%s has been pending for %s", pod, Age(e.Pod.Created, e.Time))
	if did.Node != "" {
		said += fmt.Sprintf(". In attempt %d, %s, the scheduler chose node %s", a.Number, e.ago(a.Time), did.Node)
		if did.Message != "" {
			said += ", but: " + did.Message
		}
		return said + "."
	}
	said += fmt.Sprintf(": %s. That was attempt %d, %s.", Unfit(did), a.Number, e.ago(a.Time))
	switch {
	case now.Node != "" && e.quarantined() != "":
		said += fmt.Sprintf(" It fits node %s now.", now.Node)
	case now.Failure != "" && did.Failure == "":
		said += fmt.Sprintf(" In a new attempt, %s.", Unfit(now))
	case now.Node != "":
		said += fmt.Sprintf(" It fits node %s now: the scheduler tries it again soon.", now.Node)
	}
	return said
}

// history is the attempts, and why the one that counts came out as it did.
func (e *Explanation) history(b *strings.Builder, a *Attempt) {
	if len(e.Attempts) > 1 {
		w := tabwriter.NewWriter(b, 0, 0, 2, ' ', 0)
		fmt.Fprintln(w, "\nATTEMPT\tWHEN\tAFTER\tRESULT")
		for _, a := range e.Attempts[max(0, len(e.Attempts)-shownAttempts):] {
			fmt.Fprintf(w, "%d\t%s\t%s\t%s\n", a.Number, e.ago(a.Time), cmp.Or(a.Woken, "-"), a.result())
		}
		_ = w.Flush()
	}
	switch {
	case a.Decision.Node != "":
		scores(b, a.Decision, e.Pod.Node)
	case len(refusals(a.Decision)) > 0:
		reasons(b, a.Decision)
	default:
		fmt.Fprintf(b, "\n%s\n", a.Decision.Message)
	}
}

// result is how an attempt ended, in a few words.
func (a Attempt) result() string {
	if a.Decision.Node != "" {
		return "node " + a.Decision.Node
	}
	if m := policyFailure.FindStringSubmatch(a.Decision.Failure); m != nil {
		return "no node: policy " + m[1] + " failed"
	}
	if m := quarantine.FindStringSubmatch(a.Decision.Message); m != nil {
		return "no node: policy " + m[1] + " was quarantined"
	}
	return "no node"
}

// shownAttempts is how many of a pod's attempts the text has.
const shownAttempts = 5
