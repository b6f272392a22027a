// SPDX-License-Identifier: Apache-2.0

package main

import (
	"iter"
	"slices"

	"github.com/berth-scheduler/berth/guest-sdk/berth"
)

const (
	// largeGang is the size above which a gang follows a trail. Each pod has its own search. If each compared
	// all nodes, the namespace would use up its time for preemption, and evict about one pod per second.
	largeGang = 16
	// longestGap is how long a large gang waits for its next nomination. Its pods back off for up to
	// ten seconds, and may also wait for the namespace's time.
	longestGap = 30 * berth.Second
	// freeSearches is about how often a gang looks for free nodes in vain. Each node that it has emptied costs a dry run.
	freeSearches = 32
	// maxTrail is how many victims a trail holds.
	maxTrail = 64
)

// trail is what a search for victims leaves to the gang's next pods. They first use the room of these victims.
// No node was better than the chosen one, so the next search begins there and ends at a node that is as good.
type trail struct {
	place   int64    // of the chosen node among the candidates
	victims int64    // how many it took
	highest int64    // priority among them
	blind   int64    // how many more pods don't look for free nodes everywhere
	uids    []string // of the victims, which look unchanged until their deletion arrives
	nodes   []string // where they may leave more room
}

// noTrail accepts no node, so all are compared.
var noTrail = trail{victims: -1}

// follow finds a node for a pod of a large gang.
func (p *gang) follow(c *berth.PostFilterCycle, pod berth.Pod, a *attempt) berth.Nomination {
	t := trailOf(c.Cycle, a.name)
	best := p.leftOver(c, pod, a, &t)
	if best.Node == "" {
		best = p.further(c, pod, a, &t)
	}
	if best.Node == "" {
		c.Forget(trails + a.name)
	} else {
		c.Store(trails+a.name, []any{t.place, t.victims, t.highest, t.blind - 1, t.uids, t.nodes}, longestGap)
	}
	return best
}

// leftOver finds room that the last victims leave. Large victims and gangs leave room for several pods.
func (p *gang) leftOver(c *berth.PostFilterCycle, pod berth.Pod, a *attempt, t *trail) berth.Nomination {
	leaves := func(other berth.NodePod) bool { return other.Terminating() || slices.Contains(t.uids, other.UID()) }
	for ; len(t.nodes) > 0; t.nodes = t.nodes[1:] {
		if name := freeNode(c, pod, a, only(c, t.nodes[0])); name != "" {
			return berth.Nomination{Node: name}
		}
		if best, _ := p.choose(c, pod, a, only(c, t.nodes[0]), leaves, *t); t.accepts(best) {
			return best
		}
	}
	return berth.Nomination{}
}

// further finds a free node or new victims, which the trail then leads to.
func (p *gang) further(c *berth.PostFilterCycle, pod berth.Pod, a *attempt, t *trail) berth.Nomination {
	blind := t.blind > 0
	if !blind {
		if name := freeNode(c, pod, a, candidates(c, anywhere)); name != "" {
			return berth.Nomination{Node: name}
		}
		t.blind = a.size / freeSearches
	}
	best, before := p.choose(c, pod, a, candidates(c, t.place), nil, *t)
	if blind && !t.accepts(best) { // no worse victims while a node is free
		if name := freeNode(c, pod, a, candidates(c, anywhere)); name != "" {
			t.blind = 0
			return berth.Nomination{Node: name}
		}
	}
	*t = trail{place: t.place + before, highest: -1 << 31, blind: t.blind}
	for _, v := range best.Victims {
		// Of too many only those on the node count. No other gang is then accepted while the rest leaves room.
		if len(best.Victims) <= maxTrail || v.Node == best.Node && t.victims < maxTrail {
			t.victims, t.highest, t.uids = t.victims+1, max(t.highest, int64(v.Priority)), append(t.uids, v.UID)
			if !slices.Contains(t.nodes, v.Node) {
				t.nodes = append(t.nodes, v.Node)
			}
		}
	}
	return best
}

// accepts says whether a choice is as good as the last one. When the victims started doesn't count.
func (t trail) accepts(n berth.Nomination) bool {
	worse := func(v berth.Victim) bool { return int64(v.Priority) > t.highest }
	return n.Node != "" && int64(len(n.Victims)) <= t.victims && !slices.ContainsFunc(n.Victims, worse)
}

// trailOf reads the trail of a gang. A new one begins anywhere, because a search can end early.
func trailOf(c *berth.Cycle, name string) trail {
	v, s := c.Stored(trails + name)
	if s != nil || !v.Exists() {
		return trail{place: int64(c.Now()) / int64(berth.Millisecond) % (1 << 20), victims: noTrail.victims}
	}
	return trail{v.At(0).Int(), v.At(1).Int(), v.At(2).Int(), v.At(3).Int(), texts(v.At(4)), texts(v.At(5))}
}

// texts keeps a list of texts over the call.
func texts(list berth.Object) (all []string) {
	for text := range list.All() {
		all = append(all, clone(text.Text()))
	}
	return all
}

// only ranges over one node, if it still exists. The body may ask questions.
func only(c *berth.PostFilterCycle, name string) iter.Seq[berth.Node] {
	return func(yield func(berth.Node) bool) {
		if node, ok := c.Node(name); ok {
			yield(node)
		}
	}
}
