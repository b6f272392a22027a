// SPDX-License-Identifier: Apache-2.0

package world

import (
	"errors"
	"maps"
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/index"
	"github.com/berth-scheduler/berth/host/view"
)

// domainCounts are the counts of pods by topology domain that policies declare. They
// follow the pods of aggregates and the labels of nodes: only what changes is counted anew.
type domainCounts struct {
	users  map[abi.PodCount]int
	pods   map[abi.PodCount]map[podKind]spread
	nodes  map[string]*v1.Node
	values map[string]map[string]int          // of labels of nodes: how many have each
	on     index.Map[string, types.UID, bool] // counted pods by node
}

// podKind are the pods that one of them is counted with.
type podKind struct{ namespace, value string }

// spread is how many pods of a kind each domain has. Most kinds are in one domain, and then need no map.
// [measured: TestCountsOfManyKinds] 118 bytes per kind, where a map takes about 320.
type spread struct {
	domain string // has pods, or is free for another one
	pods   int
	others map[string]int
}

func (s spread) add(domain string, n int) spread {
	if _, other := s.others[domain]; !other && (s.pods == 0 || s.domain == domain) {
		return spread{domain, s.pods + n, s.others}
	}
	if s.others == nil {
		s.others = map[string]int{}
	}
	if s.others[domain] += n; s.others[domain] == 0 {
		delete(s.others, domain)
		s.others = index.Shrunk(s.others, 1)
	}
	return s
}

// all is a map of its own, nil without any pods.
func (s spread) all() map[string]int {
	if s.pods == 0 {
		return maps.Clone(s.others)
	}
	all := make(map[string]int, 1+len(s.others))
	maps.Copy(all, s.others)
	all[s.domain] = s.pods
	return all
}

// kindOf is that of a pod; false for a pod without the label, which isn't counted.
func kindOf(c abi.PodCount, pod *v1.Pod) (podKind, bool) {
	value, ok := pod.Labels[c.Label]
	if c.Cluster {
		return podKind{"", value}, ok
	}
	return podKind{pod.Namespace, value}, ok
}

// placeOf is where a pod on a node is counted, if at all. As in the scheduler's own spreading, a
// pod that is being deleted isn't there any more.
func placeOf(c abi.PodCount, pod *v1.Pod, node *v1.Node) (_ podKind, domain string, counted bool) {
	if node == nil || pod.DeletionTimestamp != nil {
		return podKind{}, "", false
	}
	kind, labelled := kindOf(c, pod)
	domain, in := node.Labels[c.By]
	return kind, domain, labelled && in
}

// useCounts keeps counts for one more version.
func (a *aggregates) useCounts(w *World, counts []abi.PodCount) {
	if len(counts) == 0 {
		return
	}
	a.declare(w, func(t *tally) {
		d := &t.domains
		if d.users == nil {
			d.users, d.pods = map[abi.PodCount]int{}, map[abi.PodCount]map[podKind]spread{}
			d.nodes, d.values = map[string]*v1.Node{}, map[string]map[string]int{}
		}
		for _, c := range counts {
			if d.users[c]++; d.users[c] > 1 {
				continue
			}
			if d.values[c.By] == nil {
				d.values[c.By] = map[string]int{}
				for _, node := range d.nodes {
					d.value(c.By, node, 1)
				}
			}
			d.pods[c] = map[podKind]spread{}
			t.fresh.Insert(c)
		}
	})
}

// dropCounts ends the use of a version.
func (a *aggregates) dropCounts(w *World, counts []abi.PodCount) {
	if len(counts) == 0 {
		return
	}
	d := &a.change().domains
	defer a.changed(w)
	for _, c := range counts {
		if d.users[c]--; d.users[c] <= 0 {
			delete(d.users, c)
			delete(d.pods, c)
		}
	}
	needed := map[string]bool{}
	for c := range d.users {
		needed[c.By] = true
	}
	maps.DeleteFunc(d.values, func(by string, _ map[string]int) bool { return !needed[by] })
}

// seenNode takes a node as the API server has it. If its domains changed, its pods are
// counted anew.
func (a *aggregates) seenNode(obj any, gone bool) {
	node, ok := obj.(*v1.Node)
	if !ok {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	d := &a.tally.domains
	if d.nodes == nil {
		return
	}
	old := d.nodes[node.Name]
	if old != nil && gone && old.UID != node.UID { // its successor is counted already
		return
	}
	if old != nil && !gone && d.alike(old, node) {
		d.nodes[node.Name] = node
		return
	}
	recount := func(sign int) {
		for uid := range d.on[node.Name] {
			a.tally.countInDomains(a.tally.pods[uid], sign)
		}
		for by := range d.values {
			d.value(by, d.nodes[node.Name], sign)
		}
	}
	if old != nil {
		recount(-1)
		delete(d.nodes, node.Name)
	}
	if !gone {
		d.nodes[node.Name] = node
		recount(1)
	}
}

// alike says whether two states of a node are in the same domains.
func (d *domainCounts) alike(a, b *v1.Node) bool {
	for by := range d.values {
		x, in := a.Labels[by]
		if y, too := b.Labels[by]; x != y || in != too {
			return false
		}
	}
	return true
}

// value counts a node by its value of a label.
func (d *domainCounts) value(by string, node *v1.Node, sign int) {
	if value, ok := node.Labels[by]; ok {
		if d.values[by][value] += sign; d.values[by][value] == 0 {
			delete(d.values[by], value)
		}
	}
}

// place notes which node a pod is on.
func (d *domainCounts) place(uid types.UID, node string, there bool) {
	switch {
	case d.users == nil:
	case there:
		d.on.Put(node, uid, true)
	default:
		d.on.Delete(node, uid)
	}
}

// count adds a pod to a count, or takes it out.
func (d *domainCounts) count(c abi.PodCount, p counted, sign int) {
	kind, domain, ok := placeOf(c, p.pod, d.nodes[p.node])
	if !ok {
		return
	}
	if s := d.pods[c][kind].add(domain, sign); s.pods != 0 || len(s.others) > 0 {
		d.pods[c][kind] = s
	} else {
		delete(d.pods[c], kind)
	}
}

// countFor is a count as it is now, for a pod. ok is false before all pods and nodes
// were seen.
func (a *aggregates) countFor(pod *v1.Pod, c abi.PodCount) (n view.PodCount, ok bool) {
	a.mu.RLock()
	defer a.mu.RUnlock()
	d := &a.tally.domains
	if !a.pods.synced() || !a.nodes.synced() {
		return n, false
	}
	n.Domains = len(d.values[c.By])
	if kind, ok := kindOf(c, pod); ok {
		n.Pods = d.pods[c][kind].all()
	}
	return n, true
}

// PodCounts are declared counts for the cycle's pod: the same until MoveOn.
func (s *Scene) PodCounts(declared []abi.PodCount) ([]view.PodCount, error) {
	if len(declared) == 0 || s.Pod == nil {
		return nil, nil
	}
	s.countsMu.Lock()
	defer s.countsMu.Unlock()
	list := make([]view.PodCount, len(declared))
	for i, d := range declared {
		n, ok := s.counts[d]
		if !ok {
			if n, ok = s.World.Aggregates.countFor(s.Pod, d); !ok {
				return nil, &guest.Fault{Cause: guest.TooLarge, Foreign: true, Err: errUncounted}
			}
			s.Absent.subtract(n.Pods, s.Pod, d)
		}
		if list[i] = n; s.left {
			continue
		}
		if s.counts == nil {
			s.counts = map[abi.PodCount]view.PodCount{}
		}
		s.counts[d] = n
	}
	return list, nil
}

// errUncounted is what a pod meets before all pods and nodes were seen. The pods of others decide how long
// that takes, so it is neither the policy's fault nor a reason to ignore it.
var errUncounted = errors.New("the pods aren't counted yet")

// Moves are by how much AddPod and RemovePod have changed each declared count of a policy, by domain; nil if they haven't.
// A search for victims can move thousands of pods, and the policy gets the counts after each.
type Moves []map[string]int

// Add notes that another pod comes to a node, or with -1 leaves it.
func (m Moves) Add(declared []abi.PodCount, pod, other *v1.Pod, node *v1.Node, by int) Moves {
	for i, c := range declared {
		kind, has := kindOf(c, pod)
		otherKind, domain, counts := placeOf(c, other, node)
		if !has || !counts || otherKind != kind {
			continue
		}
		for len(m) < len(declared) {
			m = append(m, map[string]int{})
		}
		m[i][domain] += by
	}
	return m
}

// Clone shares nothing.
func (m Moves) Clone() (clone Moves) {
	for _, domains := range m {
		clone = append(clone, maps.Clone(domains))
	}
	return clone
}

// Applied are the declared counts after the moves.
func (m Moves) Applied(counts []view.PodCount) []view.PodCount {
	after := slices.Clone(counts)
	for i, domains := range m {
		pods := make(map[string]int, len(counts[i].Pods))
		maps.Copy(pods, counts[i].Pods)
		for domain, by := range domains {
			if pods[domain] += by; pods[domain] <= 0 {
				delete(pods, domain)
			}
		}
		after[i].Pods = pods
	}
	return after
}
