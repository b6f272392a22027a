// SPDX-License-Identifier: Apache-2.0

// Quota shares a cluster among namespaces: each is sure of a minimum, may borrow
// what others leave unused up to a maximum, and gives it back when they need it.
package main

import "github.com/berth-scheduler/berth/guest-sdk/berth"

var policy = berth.Policy{
	Name:    "quota",
	Version: "1.0.0",
	Reads:   []berth.Section{berth.PodIdentity, berth.PodLabels, berth.PodResources, berth.NodePods, berth.NodeResources},
	Resources: []berth.Resource{{
		Name:   quotas,
		Fields: []string{"spec"},
	}},
	Aggregates: []string{byNamespace},
	Actions:    []berth.Action{berth.ActionEvict, berth.ActionReclaim, berth.ActionStore},
}

func init() { berth.Register(&policy, newElastic()) }

// quotas are the quotas; of a namespace's several the first by name counts.
const quotas = "example.com/v1alpha1/quotas"

const byNamespace = "namespace"

// elastic is the plugin.
type elastic struct {
	divided       []berth.Symbol // of the config
	groupsPreempt bool           // of the config

	claims  claims // of nominated pods
	kept    claims // of pods that aren't nominated, such as borrowers
	reviews int64
	ledger
}

func newElastic() *elastic {
	return &elastic{claims: claims{}, kept: claims{}, ledger: ledger{stored: map[string]int64{}, known: map[string]int64{}}}
}

var (
	_ berth.PreFilterNodesPlugin     = &elastic{}
	_ berth.PreFilterExtensions      = &elastic{}
	_ berth.FilterPlugin             = &elastic{}
	_ berth.PostFilterPlugin         = &elastic{}
	_ berth.PodGroupPostFilterPlugin = &elastic{}
)

// Config is the policy's config.
func (p *elastic) Config() berth.Properties {
	return berth.Properties{
		berth.Property("dividedResources", &p.divided, berth.ListOf(berth.Name())).
			Doc("resources that another policy divides within a node, as gpu-share does"),
		berth.Property("podGroupsPreempt", &p.groupsPreempt, berth.Bool()).Default(false).
			Doc("whether PodGroups preempt by priority, even pods within their minimum"),
	}
}

// Reasons.
var (
	usedUp  = berth.Unschedulable("the namespace's quota is used up")
	noLoan  = berth.Unschedulable("the namespace's minimum is used up, and no other leaves anything to borrow")
	isKept  = berth.Unschedulable("the room is kept for another pod of the namespace")
	isOwed  = berth.Unschedulable("the room is kept for another namespace's minimum")
	borrows = berth.UnschedulableAndUnresolvable("the pod loses its nominated node, because it would now borrow")
	badSpec = berth.UnschedulableAndUnresolvable("the namespace's quota is too large or has an invalid amount")
	tooMuch = berth.UnschedulableAndUnresolvable("the pod's requests are too large to add up")
	noQuota = berth.Unschedulable("the namespace has no valid quota")
	noHelp  = berth.UnschedulableAndUnresolvable("no evictions help within the quotas") // the scheduler's own preemption knows no minimums
)

// amount is what a quota says of a resource, and what the namespace's pods ask
// for.
type amount struct {
	resource       berth.ID
	min, max, used int64
	oversized      int64 // the part of used by pods that are larger than their node, and never run
	leaving        int64 // the part of used by terminating pods
	claimed        int64 // by nominated pods
	proven         int64 // the part of claimed that this attempt has reviewed: nobody is evicted for the rest
}

// countsPods says that each pod requests 1. Pods without requests could otherwise fill nodes.
func (a *amount) countsPods() bool { return a.resource == berth.PodCount.ID() }

func (a *amount) wantedBy(pod berth.Pod) int64 {
	if a.countsPods() {
		return 1
	}
	return pod.Resource(a.resource).Request()
}

func (a *amount) heldBy(other berth.NodePod) int64 {
	if a.countsPods() {
		return 1
	}
	return other.Requests().Get(a.resource)
}

// quota is a namespace's.
type quota struct {
	namespace berth.ID
	amounts   []amount
}

// usage is the cycle state: all quotas with what is used of them.
type usage struct {
	own    int // place of the pod's quota in quotas
	quotas []quota
	places map[berth.ID]int    // in quotas, by namespace
	ahead  map[string][]*claim // by node, see aheadOf
	late   map[berth.ID]bool   // namespaces with pods that take long to end; nil unless the pod is nominated
	gang   gang
	hidden bool // some pods or requests aren't shown
}

// Clone copies what AddPod and RemovePod change.
func (u *usage) Clone() berth.State {
	copied := &usage{u.own, append([]quota(nil), u.quotas...), u.places, u.ahead, u.late, u.gang, u.hidden}
	for i := range copied.quotas {
		q := &copied.quotas[i]
		q.amounts = append([]amount(nil), q.amounts...)
	}
	return copied
}

// of is a namespace's quota, nil if it has none.
func (u *usage) of(namespace berth.ID) *quota {
	if i, ok := u.places[namespace]; ok {
		return &u.quotas[i]
	}
	return nil
}

// PreFilterBegin reads the quotas. Pods of namespaces without one are nothing to
// the policy.
func (p *elastic) PreFilterBegin(c *berth.Cycle, pod berth.Pod) *berth.Status {
	list, s := c.Objects(quotas, "", "")
	if s != nil {
		return s
	}
	u, last := &usage{own: -1, places: make(map[berth.ID]int, list.Len()), gang: gangOf(pod)}, ""
	requested := []berth.ID{berth.PodCount.ID()}
	for r := range pod.Resources().All() {
		if r.Request() > 0 {
			requested = append(requested, r.Name())
		}
	}
	for object := range list.All() {
		name := object.Get("metadata", "namespace").Text()
		if name == last { // the list is sorted by namespace
			continue
		}
		last = name
		namespace := berth.Intern(name)
		if namespace == pod.Namespace() {
			if broken(object) {
				return badSpec
			}
			u.own = len(u.quotas)
		}
		u.places[namespace] = len(u.quotas)
		u.quotas = append(u.quotas, newQuota(namespace, object.Get("spec"), requested))
	}
	if u.own < 0 {
		return berth.Skip()
	}
	for r := range pod.Resources().All() {
		if r.Request() < 0 { // the scheduler takes it to fit any node
			return tooMuch
		}
	}
	if pod.NominatedNode() != "" {
		u.late = map[berth.ID]bool{}
	}
	c.SetState(u)
	return p.load(c, pod.Namespace().String())
}

// unlimited is the maximum of a resource that has none.
const unlimited = 1<<63 - 1

// Limits of a quota's min and max.
const (
	maxResources   = 64
	maxNameBytes   = 317 // of a qualified name in Kubernetes
	maxAmountBytes = 32
)

// broken says whether a quota isn't shown, is too large or has an invalid amount.
func broken(object berth.Object) bool {
	for _, side := range []string{"min", "max"} {
		list := object.Get("spec", side)
		for i := range list.Len() {
			name := list.Key(i)
			if _, ok := parse(name, list.At(i).Text()); !ok || i >= maxResources || len(name) > maxNameBytes {
				return true
			}
		}
	}
	return object.Incomplete()
}

// newQuota reads only the resources that the pod requests, so other keys in another
// namespace's quota cost it no work. A resource in max alone has a minimum of 0.
func newQuota(namespace berth.ID, spec berth.Object, requested []berth.ID) quota {
	q, mins, maxes := quota{namespace, make([]amount, 0, len(requested))}, spec.Get("min"), spec.Get("max")
	for _, resource := range requested {
		name := resource.String()
		least, hasMin := parse(name, mins.Get(name).Text())
		most, hasMax := parse(name, maxes.Get(name).Text())
		if !hasMax {
			most = unlimited
		}
		if hasMin || hasMax {
			q.amounts = append(q.amounts, amount{resource: resource, min: least, max: most})
		}
	}
	return q
}

// parse reads an amount as the scheduler counts it: CPU in millicores.
func parse(resource, text string) (int64, bool) {
	if len(text) > maxAmountBytes {
		return 0, false
	}
	value, milli, ok := berth.ParseAmount(text)
	if resource == "cpu" {
		value = milli
	}
	return value, ok
}

// maxOversized keeps sums from overflowing: a pod that names its node can request any amount.
const maxOversized = 1 << 44

// add counts a request on a node, sign times. One below 0 has overflowed already.
func (a *amount) add(request int64, node berth.Node, sign int64) {
	if request < 0 || request > node.Resource(a.resource).Allocatable() {
		request = int64(min(uint64(request), maxOversized))
		a.oversized += sign * request
	}
	a.used += sign * request
}

// PreFilterNode counts what a node's pods ask for.
func (p *elastic) PreFilterNode(c *berth.Cycle, _ berth.Pod, node berth.Node) *berth.Status {
	u, _ := c.State[*usage]()
	u.hidden = u.hidden || node.Incomplete(berth.NodePods)
	for other := range node.Pods().All() {
		if u.late != nil && endsLate(other, c.Now()) {
			u.late[other.Namespace()] = true
		}
		if q := u.of(other.Namespace()); q != nil {
			if len(p.claims)+len(p.kept) > 0 {
				delete(p.claims, other.UID()) // it is placed
				delete(p.kept, other.UID())
			}
			u.gang.count(other)
			for i, before := range q.amounts {
				a := &q.amounts[i]
				if a.add(a.heldBy(other), node, 1); other.Terminating() {
					a.leaving += a.used - before.used
				}
				if a.used == before.used && q == &u.quotas[u.own] && other.Incomplete() && node.Resource(a.resource).Allocatable() == 0 {
					u.hidden = true // only requests for the node's own resources are always shown
				}
			}
		}
	}
	return nil
}

// countHidden takes the usage of the pod's namespace from the scheduler's sum. A namespace
// can crowd a node until its pods there aren't shown.
func (u *usage) countHidden(c *berth.Cycle) {
	own := u.quotas[u.own]
	sum, _ := c.Aggregate(byNamespace, own.namespace.String()) // it may be missing just after a start, which must not stop others
	for i, a := range own.amounts {
		total := sum.Get("requests", a.resource.String())
		if a.countsPods() {
			total = sum.Get("pods")
		}
		own.amounts[i].used = max(a.used, min(total.Int(), unlimited/4))
	}
}

// PreFilterEnd turns the pod away if the quotas don't have it.
func (p *elastic) PreFilterEnd(c *berth.Cycle, pod berth.Pod) *berth.Status {
	u, _ := c.State[*usage]()
	if u.hidden {
		u.countHidden(c)
	}
	if s := p.review(c, pod.Namespace()); s != nil {
		return s
	}
	p.tidy(c)
	p.countClaims(c, u, pod)
	u.ahead = p.aheadOf(pod, u, c.Now())
	for _, a := range u.quotas[u.own].amounts {
		if s := u.check(a, a.wantedBy(pod)); s != nil {
			return s
		}
	}
	return nil
}

// Filter asks the quotas again: while preemption is tried out, pods are taken off
// them. It also leaves others the room that they made.
func (p *elastic) Filter(c *berth.Cycle, pod berth.Pod, node berth.Node) *berth.Status {
	u, _ := c.State[*usage]()
	for _, a := range u.quotas[u.own].amounts {
		want, free := a.wantedBy(pod), node.Resource(a.resource).Free()
		kept, claimed := u.keptOn(node, a.resource)
		switch {
		case kept > 0 && want+kept > free:
			return isKept
		case claimed > 0 && (want+kept+claimed > free || p.isDivided(a.resource) && u.comesBack(node, a.resource)):
			return isOwed
		}
		if s := u.check(a, want+kept); s != nil {
			return s
		}
	}
	return nil
}

// check says why the pod's namespace can't have so much more of a resource, nil if it can.
func (u *usage) check(a amount, want int64) *berth.Status {
	switch total := a.used + a.claimed + want; {
	case total > a.max:
		return usedUp
	case total > a.min && !u.spare(a.resource, want):
		return noLoan
	}
	return nil
}

// spare says whether the minimums of all quotas together leave so much of a
// resource unused. Pods that name their node pass no check, so another namespace
// counts only with pods that can run, and up to its maximum.
func (u *usage) spare(resource berth.ID, want int64) bool {
	var left float64 // huge minimums would overflow an integer
	for i := range u.quotas {
		for _, a := range u.quotas[i].amounts {
			if a.resource == resource {
				if i != u.own {
					a.used = min(a.used-a.oversized, a.max)
				}
				left += float64(a.min) - float64(a.used) - float64(a.claimed)
			}
		}
	}
	return left >= float64(want)
}

// AddPod counts a pod that would be on a node.
func (p *elastic) AddPod(c *berth.Cycle, _, other berth.Pod, node berth.Node) *berth.Status {
	return p.change(c, other, node, 1)
}

// RemovePod takes off a pod that would be gone.
func (p *elastic) RemovePod(c *berth.Cycle, _, other berth.Pod, node berth.Node) *berth.Status {
	return p.change(c, other, node, -1)
}

func (p *elastic) change(c *berth.Cycle, other berth.Pod, node berth.Node, sign int64) *berth.Status {
	u, _ := c.State[*usage]()
	q := u.of(other.Namespace())
	if q == nil {
		return nil
	}
	x := p.claims[other.UID()]
	for i := range q.amounts {
		a := &q.amounts[i]
		if a.add(a.wantedBy(other), node, sign); x != nil && x.seen > 0 { // a nominated pod counts once
			a.claimed -= sign * x.requests[a.resource]
		}
	}
	return nil
}

func main() {}
