// SPDX-License-Identifier: Apache-2.0

package main

import (
	"math"
	"slices"

	"github.com/berth-scheduler/berth/guest-sdk/berth"
)

// maxChoices is how many nodes are compared. Trials are slow here: they call RemovePod and AddPod for each pod.
const maxChoices = 10

// PostFilter makes room. A namespace that stays within its minimum takes back
// what others borrowed, whatever their pods' priority. Else only pods of lower
// priority leave: of the same namespace, or of one without a quota if the pod doesn't borrow.
func (p *elastic) PostFilter(c *berth.PostFilterCycle, pod berth.Pod) (*berth.Nomination, *berth.Status) {
	u, ok := c.State[*usage]()
	if !ok {
		return nil, noQuota
	}
	if s := c.MayPreempt(); s != nil {
		return nil, s
	}
	// The pod's claim stays until a review: the host can end a search at any question, and keep the nomination.
	nominated := pod.NominatedNode() != "" || p.claims[pod.UID()] != nil
	delete(p.kept, pod.UID())
	own := u.quotas[u.own]
	entitled, claimed := p.mayReclaim(u, pod), p.claims.byNode(pod.UID())
	borrower := !entitled && len(own.amounts) > 0
	if borrower && nominated { // only a refusal ends a nomination
		return nil, borrows
	}
	s := search{elastic: p, c: c, pod: pod, borrower: borrower, claimed: claimed, used: u, loans: u.Clone().(*usage), evicting: evictions{}}
	node, victims := u.choose(c, pod, s.try)
	if node == "" && !borrower && slices.ContainsFunc(own.amounts, func(a amount) bool { return p.isDivided(a.resource) }) {
		node, victims = u.choose(c, pod, s.aim) // last, because a tiny loan has it simulate all pods of a namespace
	}
	if node == "" {
		return nil, noHelp
	}
	x := newClaim(pod, own, node, c.Now())
	x.evictsOwn = !borrower && evictsOwn(c, x, victims)
	if borrower || x.evictsOwn && x.node != pod.NominatedNode() && x.comesSecond(claimed[x.node]) {
		return p.unnominated(x, victims, entitled)
	}
	if entitled {
		p.stake(c.Cycle, x)
	}
	return &berth.Nomination{Node: x.node, Victims: victims, AnyPriority: entitled, Final: true}, nil
}

// search looks for the victims of one pod.
type search struct {
	*elastic
	c           *berth.PostFilterCycle
	pod         berth.Pod
	borrower    bool
	claimed     map[string][]*claim // by node
	used, loans *usage              // before and during a trial
	evicting    evictions
	wide        bool // a namespace that borrows may lose all its pods
}

// try is a trial.
func (s search) try(node berth.Node, considered func(berth.NodePod) bool) ([]berth.Victim, bool) {
	c, pod, u := s.c, s.pod, s.used
	if node.Pods().Len() > berth.MaxEligible { // one trial would take the time for all nodes
		return nil, false
	}
	for i := range u.quotas { // a clone for each node would fill the memory
		copy(s.loans.quotas[i].amounts, u.quotas[i].amounts)
	}
	name, lack := string([]byte(node.Name())), s.lackOn(node, u.quotas[u.own], pod, s.claimed[node.Name()])
	victims, status := c.ReclaimVictims(node, func(other berth.NodePod) bool {
		var lent []berth.ID
		leaving := other.Terminating()
		eligible := other.Priority() < pod.Priority()
		switch {
		case !considered(other):
			return false
		case other.Namespace() == pod.Namespace():
		case s.borrower:
			eligible = false
		case u.of(other.Namespace()) != nil:
			if earlier := s.evicting.of(c, other.Namespace()); earlier != nil {
				leaving = leaving || earlier.Get("pods", other.UID()).Exists()
				loans := s.loans
				if leaving { // it may come after pods that it makes needless
					loans = u
				}
				lent = loans.lentTo(other, leaving, earlier.Get("requests"), lack)
			}
			if eligible = lent != nil; eligible && !s.wide && !leaving {
				s.loans.giveBack(other, node)
			}
		}
		if eligible {
			lack.note(other, lent, leaving)
		}
		return eligible
	})
	if status != nil {
		return victims, false
	}
	if justified := lack.justifies(victims); justified || !lack.mixed(victims) {
		return victims, justified
	}
	lack.narrow() // or one pod with a tiny loan would shield the node's other borrowers
	node, _ = c.Node(name)
	victims, status = c.ReclaimVictims(node, func(other berth.NodePod) bool {
		f := lack.pods[other.UID()]
		return f != nil && !f.spared
	})
	return victims, status == nil && lack.justifies(victims)
}

// among says whether a pod is one of the victims.
func among(victims []berth.Victim) func(berth.NodePod) bool {
	chosen := map[string]bool{}
	for _, v := range victims {
		chosen[v.UID] = true
	}
	return func(other berth.NodePod) bool { return chosen[other.UID()] }
}

// evictsOwn says whether a claim has victims in its own namespace, which then decides how long the claim lasts.
func evictsOwn(c *berth.PostFilterCycle, x *claim, victims []berth.Victim) bool {
	chosen := among(victims)
	node, _ := c.Node(x.node)
	for other := range node.Pods().All() {
		if other.Namespace() == x.namespace && chosen(other) {
			return true
		}
	}
	return false
}

// comesSecond says whether another namespace is already taking back a loan for a pod of the same priority.
// Two such nominations on one node block each other until all their victims have ended.
func (x *claim) comesSecond(there []*claim) bool {
	for _, first := range there {
		if first.namespace != x.namespace && first.priority == x.priority && !first.evictsOwn {
			return true
		}
	}
	return false
}

// trial finds the victims among the considered pods of a node. It is false if there is no way to make room there.
type trial func(node berth.Node, considered func(berth.NodePod) bool) ([]berth.Victim, bool)

// choose finds the best node, or none. A nominated pod keeps its node if terminating pods leave it enough room.
// Only if they end late, it prefers any namespace whose pods don't.
func (u *usage) choose(c *berth.PostFilterCycle, pod berth.Pod, try trial) (string, []berth.Victim) {
	var awaited []berth.Victim
	nominated, waits, stuck := string([]byte(pod.NominatedNode())), false, false
	if nominated != "" {
		if node, ok := c.Node(nominated); ok {
			awaited, waits = try(node, func(other berth.NodePod) bool {
				stuck = stuck || endsLate(other, c.Now())
				return other.Terminating()
			})
		}
	}
	if waits && !stuck {
		return nominated, awaited
	}
	var nodes []string
	var choices [][]berth.Victim
	for node := range c.Candidates() {
		name := string([]byte(node.Name()))
		if victims, ok := try(node, func(other berth.NodePod) bool { return !waits || !u.late[other.Namespace()] }); ok {
			nodes, choices = append(nodes, name), append(choices, victims)
		}
		if len(nodes) == maxChoices {
			break
		}
	}
	switch best := berth.PickNode(choices); {
	case best >= 0:
		return nodes[best], choices[best]
	case waits:
		return nominated, awaited
	}
	return "", nil
}

// endsLate says whether a pod is terminating with a long grace period, or has outlasted it by far.
func endsLate(other berth.NodePod, now berth.Time) bool {
	return other.Terminating() && (other.Deletion() > now.Add(keepTime) || now > other.Deletion().Add(keepTime))
}

// unnominated evicts pods without nominating a node. The room of a nominated pod can't be taken
// back, and the pod's namespace decides how long its victims take to end.
func (p *elastic) unnominated(x *claim, victims []berth.Victim, entitled bool) (*berth.Nomination, *berth.Status) {
	if !p.kept.full(x.namespace, x.uid) {
		p.kept[x.uid] = x
	}
	if len(victims) == 0 {
		return nil, noHelp
	}
	return &berth.Nomination{Victims: victims, AnyPriority: entitled, Final: true}, nil
}

// evictions has the earlier victims of each namespace that aren't terminating yet, nil if they are too many to read.
type evictions map[berth.ID]*berth.Object

func (all evictions) of(c *berth.PostFilterCycle, namespace berth.ID) *berth.Object {
	if _, known := all[namespace]; !known {
		all[namespace] = nil
		if victims, s := c.Victims(namespace.String()); s == nil {
			all[namespace] = &victims
		}
	}
	return all[namespace]
}

// lentTo returns the lacking resources of a pod, of which its namespace has more than its minimum.
// A loan is given back once, so pods that are leaving count only for themselves.
func (u *usage) lentTo(other berth.NodePod, leaving bool, evicted berth.Object, l *lack) (lent []berth.ID) {
	q := u.of(other.Namespace())
	for _, a := range q.amounts {
		if !leaving {
			a.used -= a.leaving + evicted.Get(a.resource.String()).Int()
		}
		if l.short[a.resource] > 0 && a.used+a.proven > a.min && a.heldBy(other) != 0 {
			lent = append(lent, a.resource)
		}
	}
	return lent
}

// giveBack takes a pod off its namespace's quota.
func (u *usage) giveBack(other berth.NodePod, node berth.Node) {
	q := u.of(other.Namespace())
	for i, a := range q.amounts {
		q.amounts[i].add(a.heldBy(other), node, -1)
	}
}

// lack is what a node lacks for a pod. Only resources of the pod's quota count: of others nothing was lent.
type lack struct {
	own   quota
	short map[berth.ID]float64 // huge requests would overflow an integer
	pods  map[string]*freed    // by UID
	order []*freed             // as on the node
}

// freed is what the eviction of a pod frees. The node is gone after a trial, so that is noted first.
type freed struct {
	amounts  []float64  // in the order of the quota
	lent     []berth.ID // nil if the pod may be evicted for any reason
	priority int64
	spared   bool
}

// counts says whether a borrower may be evicted for a resource: for a loan, or for its place among the node's pods.
func (f *freed) counts(a amount) bool { return a.countsPods() || slices.Contains(f.lent, a.resource) }

func (p *elastic) lackOn(node berth.Node, own quota, pod berth.Pod, claims []*claim) *lack {
	l := &lack{own: own, short: map[berth.ID]float64{}, pods: map[string]*freed{}}
	for _, a := range own.amounts {
		l.short[a.resource] = float64(a.wantedBy(pod)) - float64(node.Resource(a.resource).Free())
		if p.isDivided(a.resource) {
			l.short[a.resource] = math.Inf(1) // only the trial knows
		}
		for _, x := range claims {
			l.short[a.resource] += float64(x.requests[a.resource])
		}
	}
	return l
}

func (l *lack) note(other berth.NodePod, lent []berth.ID, leaving bool) {
	if leaving { // it loses nothing
		lent = nil
	}
	f := &freed{amounts: make([]float64, len(l.own.amounts)), lent: lent, priority: int64(other.Priority())}
	for i, a := range l.own.amounts {
		f.amounts[i] = float64(uint64(a.heldBy(other))) // one below 0 has overflowed
	}
	l.pods[string([]byte(other.UID()))], l.order = f, append(l.order, f)
}

// justifies says whether each borrower among the victims has something that the node lacks even without
// the other victims. A quota gives no right to evict for a host port or an anti-affinity. A divided resource always lacks.
func (l *lack) justifies(victims []berth.Victim) bool {
	gone := make([]float64, len(l.own.amounts))
	for _, v := range victims {
		for i, amount := range l.pods[v.UID].amounts {
			gone[i] += amount
		}
	}
	return !slices.ContainsFunc(victims, func(v berth.Victim) bool { return !l.needs(l.pods[v.UID], gone) })
}

// needs says whether a pod may be among victims that together free gone.
func (l *lack) needs(f *freed, gone []float64) bool {
	for i, a := range l.own.amounts {
		if f.counts(a) && l.short[a.resource] > gone[i]-f.amounts[i] {
			return true
		}
	}
	return f.lent == nil
}

// narrow keeps just enough borrowers that their loans make up for the lack. It spares higher priorities first.
func (l *lack) narrow() {
	gone := make([]float64, len(l.own.amounts))
	count := func(f *freed, sign float64) {
		for i, a := range l.own.amounts {
			if f.lent == nil || f.counts(a) {
				gone[i] += sign * f.amounts[i]
			}
		}
	}
	for _, f := range l.order {
		count(f, 1)
	}
	for priority, next := int64(math.MaxInt32), int64(0); priority >= math.MinInt32; priority = next { // sorting would add 6 kB to the packed module
		next = math.MinInt32 - 1
		for _, f := range l.order {
			if f.priority < priority {
				next = max(next, f.priority)
			} else if f.priority == priority && !l.needs(f, gone) {
				count(f, -1)
				f.spared = true
			}
		}
	}
}

// mixed says whether a victim has a lacking resource that isn't lent to it.
func (l *lack) mixed(victims []berth.Victim) bool {
	for _, v := range victims {
		f := l.pods[v.UID]
		for i, a := range l.own.amounts {
			if f.lent != nil && f.amounts[i] > 0 && l.short[a.resource] > 0 && !slices.Contains(f.lent, a.resource) {
				return true
			}
		}
	}
	return false
}
