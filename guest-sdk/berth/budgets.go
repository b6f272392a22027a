// SPDX-License-Identifier: Apache-2.0

package berth

import (
	"math/bits"

	"github.com/berth-scheduler/berth/abi"
)

// BudgetResource is what PostFilterCycle.Budgets reads: put it into Policy.Resources.
var BudgetResource = Resource{
	Name:   "policy/v1/poddisruptionbudgets",
	Fields: []string{"spec.selector", "status.disruptionsAllowed", "status.disruptedPods"},
}

// Budgets are the PodDisruptionBudgets of the cluster.
//
// Tenants write them, so the work for one pod is bounded. A namespace's selectors are read only if it has a possible victim.
// A pod counts as protected if budgets of its namespace aren't shown, are too long, or take too long to match.
// So does a pod that is selected by more than 16 budgets.
//
// A selector can have 256 keys and values. Those beyond each selector's first 16 can total 512 per namespace.
type Budgets struct {
	namespaces map[string]*namespaceBudgets
	onNode     []*namespaceBudgets // those with pods on the node at hand
	unknown    []*budget           // one that allows nothing
	matcher    matcher
	round      int // of counting evictions
	read, paid int // fuel to read them, and how much of it earlier steps had
}

type budget struct {
	selector  []selectorTerm
	allowed   int64
	disrupted Object // by name: pods whose eviction is counted already
	taken     int64  // evictions in round
	round     int
}

// namespaceBudgets are filed by a label that they require, so that a pod meets few of them.
type namespaceBudgets struct {
	unread       []Object
	long         int // keys and values beyond shortSelector
	all, unfiled []*budget
	files        []budgetFile
	hidden       bool    // there are others, or these have taken too long
	spent        int     // fuel to match them
	pods         []int32 // places of its pods on the node at hand
}

type budgetFile struct {
	key     string
	byValue map[string][]*budget
}

const (
	maxSelector   = 256 // keys and values
	shortSelector = 16
	maxLong       = 512 // of a namespace
	maxFiles      = 8
	maxFiled      = 16 // values of one budget

	// Estimates of fuel, as those of the search for victims.
	listFuel   = 5_000     // to find a budget's namespace
	budgetFuel = 12_000    // to read the budget
	textFuel   = 12_000    // and each key or value of its selector
	readFuel   = 1_000_000 // for these in one step, and one more budget
	matchFuel  = 4_000_000 // to match all pods of a node
)

// Budgets reads the cluster's disruption budgets. It may ask: nodes are gone afterwards.
func (c *PostFilterCycle) Budgets() (*Budgets, *Status) {
	objects, s := c.Objects(BudgetResource.Name, "", "")
	if s != nil {
		return nil, s
	}
	b := &Budgets{namespaces: map[string]*namespaceBudgets{}, unknown: []*budget{{}}}
	if objects.Len() > 0 {
		c.nextStep() // the read may have taken most of this one's fuel
	}
	for o := range objects.All() {
		name := o.Get("metadata", "namespace").Text()
		n := b.namespaces[name]
		if n == nil {
			n = &namespaceBudgets{}
			b.namespaces[name] = n
		}
		n.unread = append(n.unread, o)
		b.pay(c, listFuel)
	}
	return b, nil
}

// pay counts the fuel for reading. It may ask.
func (b *Budgets) pay(c *PostFilterCycle, fuel int) {
	c.spent += min(fuel, max(searchFuel/4-b.read, 0)) // no tenant's budgets end the search
	if b.read += fuel; b.read-b.paid > readFuel {
		c.nextStep()
		b.paid = b.read
	}
}

// readOnNode reads the budgets that no earlier node has needed, and says whether it has asked.
func (b *Budgets) readOnNode(c *PostFilterCycle) (asked bool) {
	for _, n := range b.onNode {
		if len(n.unread) > 0 && !asked {
			c.nextStep() // finding the pods may have used much of this one
			b.paid, asked = b.read, true
		}
		for i := 0; i < len(n.unread) && !n.hidden; i++ {
			b.pay(c, budgetFuel+textFuel*n.add(n.unread[i]))
		}
		n.unread = nil
	}
	return asked
}

// add reads a budget, and returns how many keys and values it has read.
func (n *namespaceBudgets) add(o Object) int {
	selector := o.Get("spec", "selector")
	if n.hidden = n.hidden || o.Incomplete(); n.hidden || !selector.Exists() { // without one it selects nothing
		return 0
	}
	most := min(maxSelector, shortSelector+maxLong-n.long)
	terms, size := selectorTerms(selector, most)
	if size > most {
		n.hidden = true
		return most
	}
	n.long += max(size-shortSelector, 0)
	status := o.Get("status")
	n.file(&budget{selector: terms, allowed: status.Get("disruptionsAllowed").Int(), disrupted: status.Get("disruptedPods")})
	return size
}

// file puts a budget under the one of its labels that has the fewest budgets.
func (n *namespaceBudgets) file(x *budget) {
	n.all = append(n.all, x)
	var best map[string][]*budget
	var values []string
	for _, t := range x.selector[:min(len(x.selector), maxFiles)] {
		if t.not || len(t.values) == 0 || len(t.values) > maxFiled {
			continue
		}
		if m := n.byValue(t.key); m != nil && (best == nil || len(m[t.values[0]]) < len(best[values[0]])) {
			if best, values = m, t.values; len(m[values[0]]) == 0 {
				break
			}
		}
	}
	if best == nil {
		n.unfiled = append(n.unfiled, x)
		return
	}
	for _, value := range values {
		if list := best[value]; len(list) == 0 || list[len(list)-1] != x { // a value may be there twice
			best[value] = append(list, x)
		}
	}
}

// byValue is the file of a key, nil if there is no room for it.
func (n *namespaceBudgets) byValue(key string) map[string][]*budget {
	for _, f := range n.files {
		if f.key == key {
			return f.byValue
		}
	}
	if len(n.files) == maxFiles {
		return nil
	}
	m := map[string][]*budget{}
	n.files = append(n.files, budgetFile{key, m})
	return m
}

// turnTo makes a node the one at hand: it gives the node's pods to their namespaces.
func (b *Budgets) turnTo(pods []NodePod) {
	for _, n := range b.onNode {
		n.pods = n.pods[:0]
	}
	b.onNode = b.onNode[:0]
	for i, p := range pods {
		if n := b.namespaces[p.Namespace().String()]; n != nil && !p.Terminating() {
			if n.pods = append(n.pods, int32(i)); len(n.pods) == 1 {
				b.onNode = append(b.onNode, n)
			}
		}
	}
}

// match finds the budgets of each of a node's pods, and returns the fuel that it has used.
// Each namespace with budgets has an equal share of matchFuel, and each pod an equal share of its
// namespace's. What one leaves goes to the next, so namespaces with few pods go first.
func (b *Budgets) match(pods []NodePod) (protects [][]*budget, used int) {
	protects = make([][]*budget, len(pods))
	for most, waiting := 1, len(b.onNode); waiting > 0; most *= 2 {
		for _, n := range b.onNode {
			if len(n.pods) <= most/2 || len(n.pods) > most {
				continue
			}
			share, left := (matchFuel-used)/waiting/len(n.pods), 0
			for _, i := range n.pods {
				b.matcher.fuel = left + share
				protects[i] = b.of(n, pods[i])
				rest := max(b.matcher.fuel, 0)
				used, left = used+left+share-rest, rest
			}
			waiting--
		}
	}
	return protects, used
}

// of are the budgets from which the eviction of a pod takes, as far as the matcher's fuel goes.
// What isn't known of budgets, or of the pod's labels, may be what protects it.
func (b *Budgets) of(n *namespaceBudgets, pod NodePod) (list []*budget) {
	m := &b.matcher
	fuel := m.fuel
	switch {
	case n.hidden:
		return b.unknown
	case pod.Incomplete():
		list = b.protecting(nil, n.all, pod)
	default:
		m.begin(pod.Labels())
		list = b.protecting(nil, n.unfiled, pod)
		for _, f := range n.files {
			if value, ok := m.label(f.key); ok && m.pay(800) {
				list = b.protecting(list, f.byValue[value], pod)
			}
		}
	}
	if n.spent += fuel - max(m.fuel, 0); n.spent > searchFuel/8 { // no tenant's budgets end the search
		n.hidden = true
	}
	if m.fuel < 0 || len(list) > abi.MaxBudgets { // the scheduler would refuse it as a victim
		return b.unknown
	}
	return list
}

// protecting appends the budgets that protect a pod.
func (b *Budgets) protecting(list, among []*budget, pod NodePod) []*budget {
	m := &b.matcher
	for _, x := range among {
		if !m.pay(250) {
			break
		}
		if !pod.Incomplete() && !m.selects(x.selector) {
			continue
		}
		lookup := bits.Len(uint(x.disrupted.Len())) * 2 * compareFuel(pod.Name())
		if m.pay(1300+lookup) && !x.disrupted.Get(pod.Name()).Exists() {
			list = append(list, x)
		}
	}
	return list
}

// violates takes an eviction from budgets, and says whether one had nothing left in this round.
func (b *Budgets) violates(budgets []*budget) (violated bool) {
	for _, x := range budgets {
		if x.round != b.round {
			x.round, x.taken = b.round, 0
		}
		if x.taken++; x.taken > x.allowed {
			violated = true
		}
	}
	return violated
}

// SelectVictimsWithin is SelectVictims with an eye on disruption budgets, as the
// scheduler's own preemption has it: pods for whose eviction a budget has nothing left are
// put back first. violations is how many of the victims a budget protects all the same.
func (c *PostFilterCycle) SelectVictimsWithin(budgets *Budgets, node Node, eligible func(NodePod) bool) (victims []Victim, violations int, s *Status) {
	shown := make([]NodePod, 0, min(node.Pods().Len(), MaxEligible)) // each of pods
	name, pods := eligibleOn(node, func(p NodePod) bool {
		if p.Priority() >= c.pod.Priority() || eligible != nil && !eligible(p) {
			return false
		}
		shown = append(shown, p)
		return true
	})
	budgets.turnTo(shown)
	if budgets.readOnNode(c) && !c.showAgain(name, pods, shown) {
		return nil, 0, nodeChanged
	}
	protects, used := budgets.match(shown)
	c.spent += used
	var first, others []int32
	budgets.round++
	for _, i := range byImportance(pods) {
		if budgets.violates(protects[i]) {
			first = append(first, i)
		} else {
			others = append(others, i)
		}
	}
	order := append(first, others...)
	if victims, s = c.fewest(name, inOrder(pods, order)); s != nil {
		return nil, 0, s
	}
	budgets.round++
	rest := victims // in the same order
	for _, i := range order {
		if len(rest) > 0 && rest[0].UID == pods[i].UID {
			if rest = rest[1:]; budgets.violates(protects[i]) {
				violations++
			}
		}
	}
	return victims, violations, nil
}

var nodeChanged = &Status{code: abi.Unschedulable, reason: "the node's pods have changed during the search for victims"}

// showAgain renews the views of a node's pods after a question, and says whether all are still shown.
func (c *PostFilterCycle) showAgain(name string, pods []Victim, shown []NodePod) bool {
	node, ok := c.Node(name)
	if !ok {
		return false
	}
	found := 0
	for p := range node.Pods().All() {
		if p.UID() != pods[found].UID {
			continue
		}
		if shown[found], found = p, found+1; found == len(pods) {
			return true
		}
	}
	return false
}
