// SPDX-License-Identifier: Apache-2.0

package main

import (
	"iter"
	"slices"

	"github.com/berth-scheduler/berth/guest-sdk/berth"
)

// nominate finds a node for a pod, with victims only if none is free. It is nil if there is no node.
func (p *gang) nominate(c *berth.PostFilterCycle, pod berth.Pod, a *attempt) *berth.Nomination {
	var best berth.Nomination
	gap := 2 * moment
	if a.size > largeGang {
		best, gap = p.follow(c, pod, a), longestGap
	} else if best.Node = freeNode(c, pod, a, candidates(c, anywhere)); best.Node == "" {
		best, _ = p.choose(c, pod, a, candidates(c, anywhere), nil, noTrail)
	}
	if best.Node == "" {
		return nil
	}
	if gap != longestGap || pod.NominatedNode() == "" {
		c.Store(gathers+a.name, true, gap)
	} else if !isSet(c.Cycle, gathers+a.name) { // no progress: a pod whose victim stays comes back within longestGap, without end
		c.Store(gathers+a.name, true, 2*moment)
	}
	evicts := len(best.Victims) > 0
	if evicts && !hasEvicted(c.Cycle, a.name) {
		c.Store(patient+a.name, true, longestWait)
	}
	if evicts || !isSet(c.Cycle, evicted+a.name) {
		c.Store(evicted+a.name, evicts, berth.Hour)
	}
	return &best
}

// hasEvicted says whether this policy has evicted for a gang in this try.
func hasEvicted(c *berth.Cycle, name string) bool {
	did, s := c.Stored(evicted + name)
	return s == nil && did.Bool()
}

// The scheduler tries a pod again 30 seconds after its victims' grace period, and after longestWait at the latest.
const (
	longestWait = 5 * berth.Minute
	overdue     = 20 * berth.Second          // less than 30, so that this attempt sees it
	farOff      = longestWait + berth.Minute // a grace period of ten minutes is then well within it
)

// endsLate says that a terminating pod is overdue, or may still take long.
func endsLate(c *berth.Cycle, pod berth.NodePod) bool {
	return pod.Terminating() && (c.Now().Sub(pod.Deletion()) > overdue || pod.Deletion().Sub(c.Now()) > farOff)
}

// history is how a gang's evictions have gone so far.
type history struct {
	chooses bool // this policy has evicted for it, and can choose other victims
	wary    bool // it has evicted in vain, so pods that end late are no victims
	patient bool // it began to evict less than longestWait ago
}

// recall reads the history of a pod's gang, as far as the pod needs it.
func recall(c *berth.Cycle, pod berth.Pod, name string) (h history) {
	h.wary = isSet(c, rested+name)
	if h.wary || pod.NominatedNode() != "" {
		h.chooses, h.patient = h.wary || hasEvicted(c, name), isSet(c, patient+name)
	}
	return h
}

// lingers says that the gang doesn't wait for a terminating pod. Most pods end long before a long grace period does.
func (h history) lingers(c *berth.Cycle, pod berth.NodePod) bool {
	return endsLate(c, pod) && (!h.patient || pod.Deletion() < c.Now())
}

// anywhere lets the SDK choose where candidates begin.
const anywhere = -1

// candidates ranges over the candidates from a place on. Each inlined copy would add kilobytes to the module.
//
//go:noinline
func candidates(c *berth.PostFilterCycle, from int64) iter.Seq[berth.Node] {
	if from == anywhere {
		return c.Candidates()
	}
	return c.CandidatesFrom(int(from))
}

// freeNode is a node that has room for a pod whose gang lacks room, or "". Without it, each
// pod would evict while the victims of the first one end. Only a dry run counts nominated pods.
func freeNode(c *berth.PostFilterCycle, pod berth.Pod, a *attempt, nodes iter.Seq[berth.Node]) string {
	if a.room == 0 || !a.lacksRoom() {
		return ""
	}
	var trials []berth.Trial
	for node := range nodes {
		if suits(pod, node) && fits(pod, node, nil) > 0 {
			trials = append(trials, berth.Trial{Node: clone(node.Name())})
		}
		if len(trials) == 16 { // mostly the first has room
			if name := firstFit(c, trials); name != "" {
				return name
			}
			trials = trials[:0]
		}
	}
	return firstFit(c, trials)
}

// firstFit is the node of the first trial that succeeds, or "".
func firstFit(c *berth.PostFilterCycle, trials []berth.Trial) string {
	if i := slices.Index(c.DryRun(trials), nil); i >= 0 {
		return trials[i].Node
	}
	return ""
}

// jobs are the pods of lower priority in other gangs, by gang. Terminating ones don't count: a tenant
// could keep many of them, so that the gangs of others are evicted instead.
type jobs map[job][]berth.Victim

// jobsOf finds them. Tenants may have very many, so that is done for preemption only.
func (p *gang) jobsOf(c *berth.PostFilterCycle, priority int32, a *attempt) jobs {
	all := jobs{}
	if c.CandidateCount() == 0 {
		return all
	}
	for some := range slices.Chunk(a.hosts, berth.MaxNodes) {
		for node := range c.Nodes(some...) {
			host := clone(node.Name())
			for other := range node.Pods().All() {
				if j := p.jobOf(other); j.name != 0 && !a.isFor(j) && other.Priority() < priority && !other.Terminating() {
					all[j] = append(all[j], berth.Victim{Node: host, UID: clone(other.UID()), Priority: other.Priority(), Started: other.Started()})
				}
			}
		}
	}
	return all
}

// maxCompared is how many victims one search compares. A large gang can come up on each node.
const maxCompared = 100 * berth.MaxVictims

// choose finds the node where the victims and their gangs hurt least, or the first that the trail accepts.
// It also returns how many nodes came before that one. With nil, all pods are eligible.
//
//go:noinline
func (p *gang) choose(
	c *berth.PostFilterCycle, pod berth.Pod, a *attempt, nodes iter.Seq[berth.Node], eligible func(berth.NodePod) bool, t trail,
) (best berth.Nomination, before int64) {
	var all []berth.Victim
	compared, seen := 0, int64(0)
	for node := range nodes {
		seen++
		name := clone(node.Name())
		gangs := map[string]job{} // by UID
		victims, s := c.SelectVictims(node, func(other berth.NodePod) bool {
			if j := p.jobOf(other); j.name != 0 { // also if it is terminating: an earlier preemption may have left the rest
				gangs[clone(other.UID())] = j
			}
			return (eligible == nil || eligible(other)) && (!a.wary || !endsLate(c.Cycle, other))
		})
		if s != nil {
			continue
		}
		if a.others == nil {
			a.others = p.jobsOf(c, pod.Priority(), a)
		}
		all = a.others.whole(append(all[:0], victims...), gangs)
		if len(all) <= berth.MaxVictims && (best.Node == "" || berth.PickNode([][]berth.Victim{best.Victims, all}) == 1) {
			best.Node, best.Victims, before = name, append(best.Victims[:0], all...), seen-1
		}
		if compared += len(all); compared > maxCompared || t.accepts(best) {
			break
		}
	}
	return best, before
}

// whole adds the rest of the gangs of victims, until they are too many.
func (j jobs) whole(victims []berth.Victim, gangs map[string]job) []berth.Victim {
	added, taken := map[job]bool{}, map[string]bool{}
	for _, v := range victims {
		taken[v.UID] = true
	}
	for _, v := range victims {
		name := gangs[v.UID]
		if added[name] {
			continue
		}
		added[name] = true
		for _, m := range j[name] {
			if len(victims) > berth.MaxVictims {
				return victims
			}
			if !taken[m.UID] {
				m.Priority = min(m.Priority, v.Priority) // or one tiny member would shield all of a lower priority
				victims = append(victims, m)
			}
		}
	}
	return victims
}
