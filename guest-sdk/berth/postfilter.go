// SPDX-License-Identifier: Apache-2.0

package berth

import (
	"iter"

	"github.com/berth-scheduler/berth/abi"
)

// PostFilterPlugin tries to make room for a pod that no node passed for.
type PostFilterPlugin interface {
	// PostFilter is ordinary code that asks the host as it goes along: which
	// nodes there are, and whether the pod would fit one without some of its pods.
	// (Each question ends a call of the module, so nothing that it holds blocks
	// the scheduler.) It nominates the pod to a node and names the victims, or
	// returns Unschedulable, and the next plugin tries; after
	// UnschedulableAndUnresolvable none does. Return Skip for a pod that you never help, or
	// each change of your stored values has it tried again. There is no state if another plugin
	// or policy rejected the pod before PreFilter, or if PreFilterNode did, so check
	// the second result of State.
	PostFilter(c *PostFilterCycle, pod Pod) (*Nomination, *Status)
}

// Nomination is a node that a pod is to go to when its victims are gone.
type Nomination struct {
	Node    string
	Victims []Victim // evicted by the host: declare ActionEvict
	// ViolatePDBs evicts victims that a disruption budget protects, too.
	// Otherwise the host refuses the nomination if there is one.
	ViolatePDBs bool
	// AnyPriority evicts victims whose priority isn't below the pod's, too:
	// declare ActionReclaim. Otherwise the host refuses the nomination if there
	// is one. While the victims stay, PostFilter is called again at most every five minutes, until it chooses other victims.
	AnyPriority bool
	// Final keeps everybody else from making room if the host refuses the nomination: a
	// disruption budget may have changed meanwhile. Otherwise the next policy is asked,
	// and then the scheduler's own preemption, which may break the budget.
	Final bool
}

// Victim is a pod that is to be evicted. The host needs its node and UID.
type Victim struct {
	Node, UID string
	Priority  int32
	Started   Time // 0 where it hasn't
}

// Trial asks whether the pod would fit a node without some pods.
type Trial struct {
	Node    string
	Victims []Victim
}

// PostFilterCycle is a Cycle in which a policy may ask the host questions. Nodes
// that it got are valid until the next question; Clone keeps one.
type PostFilterCycle struct {
	*Cycle
	pod        Pod
	candidates int // number of nodes that preemption may help on
	spent      int // fuel that the search for victims took, estimated
	talk       *talk
}

// CandidateCount is the number of nodes that preemption may help on.
func (c *PostFilterCycle) CandidateCount() int { return c.candidates }

// Candidates ranges over the nodes that preemption may help on: those that
// rejected the pod otherwise than with UnschedulableAndUnresolvable. The body may
// ask questions; its node is gone after one.
//
// It ends early when SelectVictims and its like have used their share of the fuel, or dry runs were slow: take the
// best node so far. Among more than 100 nodes or pods it therefore begins elsewhere in each attempt.
func (c *PostFilterCycle) Candidates() iter.Seq[Node] { return c.candidatesFrom(0, true) }

// many says whether a search may end early, by the frame with the first candidates.
func (c *PostFilterCycle) many(f frame) bool {
	pods := 0
	for i := range f.nodes() {
		if n := f.node(i); u32(n.rec, abi.RecordTable+4*abi.NodePods) != 0 { // the policy reads them
			pods += n.Pods().Len()
		}
	}
	return max(c.candidates, pods) > 100
}

// CandidatesFrom is Candidates from a place on, and then from the first to that
// place.
func (c *PostFilterCycle) CandidatesFrom(start int) iter.Seq[Node] {
	return c.candidatesFrom(start, false)
}

func (c *PostFilterCycle) candidatesFrom(start int, anywhere bool) iter.Seq[Node] {
	return func(yield func(Node) bool) {
		for i := 0; i < c.candidates && !c.exhausted(); {
			place := (start + i) % c.candidates
			c.talk.ask("candidates", func(w *abi.ValueWriter, cell int) { w.Int(cell, int64(place)) })
			f, asked := c.talk.frame, c.talk.asked
			if anywhere && i == 0 && c.many(f) {
				start, anywhere = int(max(uint64(c.now), c.id)*0x9e3779b97f4a7c15>>34), false // a hash; pure policies have no clock
				continue
			}
			n := min(int(f.nodes()), c.candidates-place, c.candidates-i)
			if n == 0 {
				return
			}
			for k := 0; k < n && c.talk.asked == asked; k++ {
				i++
				if !yield(f.node(uint32(k))) {
					return
				}
			}
		}
	}
}

// Node is a node by its name.
func (c *PostFilterCycle) Node(name string) (Node, bool) {
	for n := range c.Nodes(name) {
		return n, true
	}
	return Node{}, false
}

// MaxNodes is how many names Nodes takes at once.
const MaxNodes = abi.MaxAskedNodes

// Nodes ranges over at most [MaxNodes] nodes by their names; names of no node are left out. The
// body must not ask questions, and its node is gone after it.
func (c *PostFilterCycle) Nodes(names ...string) iter.Seq[Node] { return c.talk.nodes(names) }

// DryRun says of each trial whether the pod would fit: nil, or why not. It runs
// all filters, those of other policies and of the scheduler, too. If the scheduler has
// refused victims for a disruption budget and asks again, trials leave the pods of their namespaces.
func (c *PostFilterCycle) DryRun(trials []Trial) []*Status {
	var all []*Status
	for len(trials) > 0 {
		n := min(len(trials), abi.MaxDryRuns)
		all = append(all, c.talk.dryRun(trials[:n])...)
		trials = trials[n:]
	}
	return all
}

// PodGroupPostFilterPlugin tries to make room for a pod group.
type PodGroupPostFilterPlugin interface {
	// PodGroupPostFilter is to a group what PostFilter is to a pod. It returns the
	// node that each pod is nominated to, by UID, and asks for evictions by Evict.
	PodGroupPostFilter(c *PodGroupCycle, group Group) (nominations map[string]string, s *Status)
}

// PodGroupCycle is a PostFilterCycle of a pod group.
type PodGroupCycle struct {
	*Cycle
	talk *talk
}

// Nodes is as that of PostFilterCycle.
func (c *PodGroupCycle) Nodes(names ...string) iter.Seq[Node] { return c.talk.nodes(names) }

// Node is a node by its name.
func (c *PodGroupCycle) Node(name string) (Node, bool) {
	for n := range c.Nodes(name) {
		return n, true
	}
	return Node{}, false
}

// DryRun says whether the whole group would fit without some pods: which of its
// pods, by UID, would get which node, or why it would not. Protected pods may stay, as in [PostFilterCycle.DryRun].
func (c *PodGroupCycle) DryRun(victims []Victim) (nodes map[string]string, s *Status) {
	c.talk.ask("dry_run", func(w *abi.ValueWriter, cell int) { writeVictims(w, cell, victims) })
	answers := c.talk.frame.argument().Get("answers")
	if s := statusOf(answers, 0); s != nil {
		return nil, s
	}
	nodes = map[string]string{}
	of := answers.At(0).Get("nodes")
	for i := range of.Len() {
		nodes[of.Key(i)] = of.At(i).Text()
	}
	return nodes, nil
}

// Evict asks for the eviction of pods; violatePDBs is Nomination.ViolatePDBs.
func (c *PodGroupCycle) Evict(victims []Victim, violatePDBs bool) {
	c.evict(ActionEvict, victims, violatePDBs, false)
}

func (c *Cycle) evict(kind Action, victims []Victim, violatePDBs, final bool) {
	if len(victims) > abi.MaxVictims {
		panic("berth: too many victims")
	}
	c.ask(kind, 4, func(o *object) {
		o.w.Bool(o.cell("final"), final)
		o.text("kind", string(kind))
		pdb := "Respect"
		if violatePDBs {
			pdb = "Violate"
		}
		o.text("pdb", pdb)
		writeVictims(o.w, o.cell("pods"), victims)
	})
}

func writeVictims(w *abi.ValueWriter, cell int, victims []Victim) {
	first := w.List(cell, len(victims))
	for i, v := range victims {
		o := newObject(w, first+i*abi.CellSize, 2)
		o.text("node", v.Node)
		o.text("uid", v.UID)
	}
}

// statusOf is answer i of a dry run.
func statusOf(answers Object, i int) *Status {
	if i >= answers.Len() {
		return Error("the host gave no answer")
	}
	a := answers.At(i)
	code := Code(a.Get("code").Int())
	if code == abi.Success {
		return nil
	}
	var room [abi.MaxReasonBytes]byte // others choose the number of reasons, and each allocation takes 2,000 units of fuel
	text, reasons := room[:0], a.Get("reasons")
	for i := range reasons.Len() {
		if len(text) > 0 {
			text = append(text, "; "...)
		}
		text = reasons.v.At(i).AppendString(text)
	}
	return foreignStatus(code, text)
}
