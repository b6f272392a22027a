// SPDX-License-Identifier: Apache-2.0

package world

import (
	"context"
	"errors"
	"maps"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"weak"

	v1 "k8s.io/api/core/v1"
	apiresource "k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/tools/cache"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/view"
)

// aggregates are sums over the pods that have a node and haven't ended, by
// namespace or by the value of a label: from the informer's events, and before
// those from Reserve, so that what is decided counts at once. They are kept while
// a policy declares one. It is safe for concurrent use.
type aggregates struct {
	used     atomic.Bool // a policy declares one
	offered  func(node string) v1.ResourceList
	device   func(resource string) bool // says whether a DeviceClass provides it
	members  sync.Map                   // see assumedRequests
	reserved sync.Map                   // UID → reservation, also while no policy counts: one may come while the pod waits

	counting            sync.Mutex // one new declaration at a time; before changing
	changing            sync.Mutex // who uses what, and the watches; before mu
	pods, nodes, offers watch

	mu    sync.RWMutex
	tally tally
}

// reservation is a pod from Reserve until it is bound or loses its node.
type reservation struct {
	pod       *v1.Pod
	node      string
	simulated bool // for a pod group, and taken back within its attempt
}

// tally is what aggregates count.
type tally struct {
	users   map[string]int
	pods    map[types.UID]counted
	sums    map[string]map[string]*sum // by aggregate, value
	domains domainCounts
	offered sets.Set[string] // resources that a node or a DeviceClass had

	// Fresh are the names and counts that are being filled. They have only the pods of this round so far.
	fresh sets.Set[any]
	round int
}

// has says whether a pod belongs in a sum or a count yet.
func (t *tally) has(declared any, c counted) bool {
	return c.round == t.round || !t.fresh.Has(declared)
}

func newTally() tally {
	return tally{
		users: map[string]int{}, pods: map[types.UID]counted{}, sums: map[string]map[string]*sum{},
		offered: sets.New(string(v1.ResourceCPU), string(v1.ResourceMemory), string(v1.ResourceEphemeralStorage)),
	}
}

// counted is a pod as it is in the sums.
type counted struct {
	pod       *v1.Pod
	requests  map[string]int64
	node      string
	assumed   bool // no event said yet that it has a node
	simulated bool // see reservation
	round     int  // see tally.fresh
}

// use keeps aggregates for one more version.
func (a *aggregates) use(w *World, names []string) {
	if len(names) == 0 {
		return
	}
	a.declare(w, func(t *tally) {
		for _, name := range names {
			if t.users[name]++; t.users[name] == 1 {
				t.sums[name] = map[string]*sum{}
				t.fresh.Insert(name)
			}
		}
	})
}

// countedAtOnce is how many pods are added to new sums before the lock is given back. Each pod's Reserve needs it,
// and 100,000 pods take seconds.
const countedAtOnce = 64

// declare has add note new sums or counts as fresh, and fills them. Nobody reads them before it returns.
func (a *aggregates) declare(w *World, add func(t *tally)) {
	a.counting.Lock()
	defer a.counting.Unlock()
	t := a.change()
	t.fresh = sets.New[any]()
	if add(t); len(t.fresh) == 0 {
		a.changed(w)
		return
	}
	t.round++
	a.changed(w)

	a.mu.Lock()
	defer a.mu.Unlock()
	n := 0
	for uid, c := range t.pods { // pods that come or change meanwhile are of this round
		if c.round != t.round {
			c.round = t.round
			t.pods[uid] = c
			t.countFresh(c)
		}
		if n++; n%countedAtOnce == 0 {
			a.mu.Unlock()
			runtime.Gosched()
			a.mu.Lock()
		}
	}
}

func (t *tally) countFresh(c counted) {
	t.domains.place(c.pod.UID, c.node, true)
	for declared := range t.fresh {
		switch declared := declared.(type) {
		case string:
			t.count(declared, c, 1)
		case abi.PodCount:
			t.domains.count(declared, c, 1)
		}
	}
}

// change hands out the tally to change who uses it, until changed.
func (a *aggregates) change() *tally {
	a.changing.Lock()
	a.mu.Lock()
	return &a.tally
}

// changed has pods and nodes watched if somebody needs them, and else forgets them.
func (a *aggregates) changed(w *World) {
	defer a.changing.Unlock()
	nodes, sums := len(a.tally.domains.users) > 0, len(a.tally.users) > 0
	pods := nodes || sums
	if a.used.Store(pods); !pods {
		clear(a.tally.pods)
	}
	if !nodes {
		a.tally.domains = domainCounts{}
	}
	a.mu.Unlock()
	if f := w.factory(); f != nil {
		core := f.Core().V1()
		if err := errors.Join(
			a.pods.set(pods, core.Pods().Informer, a.seen), a.nodes.set(nodes, core.Nodes().Informer, a.seenNode), a.offers.set(sums, core.Nodes().Informer, a.seenOffer),
		); err != nil {
			w.Logger.Error(err, "Watch pods and nodes for aggregates")
		}
	}
}

// firstCount is how long new versions wait for the pods to be counted, all together: each holds a loader meanwhile.
// They can do without: reads say not ready then.
const firstCount = 10 * time.Second

// wait returns when the pods are counted, or it has taken too long.
func (a *aggregates) wait(ctx context.Context) {
	for _, x := range []*watch{&a.pods, &a.nodes, &a.offers} {
		if handler := x.handler.Load(); handler != nil {
			limited, cancel := context.WithDeadline(ctx, x.began.Load().Add(firstCount))
			cache.WaitForCacheSync(limited.Done(), (*handler).HasSynced)
			cancel()
		}
	}
}

// drop ends the use of a version. The last one ends the counting.
func (a *aggregates) drop(w *World, names []string) {
	if len(names) == 0 {
		return
	}
	t := a.change()
	defer a.changed(w)
	for _, name := range names {
		if t.users[name]--; t.users[name] <= 0 {
			delete(t.users, name)
			delete(t.sums, name)
		}
	}
}

// CatchUp counts the object of an event before the queue hears of it. An informer's handlers run in any
// order. A pod that the event brings back could else be rejected for the old sums, and stay pending.
func (a *aggregates) CatchUp(obj any) {
	switch o := obj.(type) {
	case *v1.Pod:
		if o != nil {
			a.pods.catchUp(o)
		}
	case *v1.Node:
		if o != nil {
			a.nodes.catchUp(o)
		}
	}
}

// seen takes a pod as the API server has it.
func (a *aggregates) seen(obj any, gone bool) {
	pod, ok := obj.(*v1.Pod)
	switch {
	case !ok:
	case gone:
		a.remove(pod.UID)
	case pod.Spec.NodeName == "": // may be assumed: Unreserve says if it isn't any more
		if r := a.reservation(pod.UID); r.pod != nil && !a.has(r.pod) {
			a.assume(r)
		}
	case pod.Status.Phase == v1.PodSucceeded || pod.Status.Phase == v1.PodFailed:
		a.remove(pod.UID)
	case !a.has(pod):
		a.put(counted{pod: pod, requests: a.requestsOf(pod, pod.Spec.NodeName), node: pod.Spec.NodeName})
	}
}

// seenOffer notes the resources of a node. It may be seen after its pods.
func (a *aggregates) seenOffer(obj any, _ bool) {
	if node, ok := obj.(*v1.Node); ok {
		a.mu.Lock()
		defer a.mu.Unlock()
		for name := range node.Status.Allocatable {
			a.tally.offer(string(name))
		}
	}
}

func (t *tally) offer(resource string) {
	if t.offered.Has(resource) {
		return
	}
	t.offered.Insert(resource)
	for _, sums := range t.sums {
		for _, s := range sums {
			if n, ok := s.unoffered.of[resource]; ok {
				s.offered.set(resource, n)
				s.unoffered.set(resource, total{})
			}
		}
	}
}

func (a *aggregates) has(pod *v1.Pod) bool {
	a.mu.RLock()
	defer a.mu.RUnlock()
	return a.tally.pods[pod.UID].pod == pod
}

// Assume counts a pod that was given a node.
func (a *aggregates) Assume(pod *v1.Pod, node string, simulated bool) {
	r := reservation{pod, node, simulated}
	if a.reserved.Store(pod.UID, r); a.used.Load() {
		a.assume(r)
	}
}

func (a *aggregates) assume(r reservation) {
	a.put(counted{pod: r.pod, requests: a.assumedRequests(r.pod, r.node), node: r.node, assumed: true, simulated: r.simulated})
}

func (a *aggregates) reservation(uid types.UID) reservation {
	found, _ := a.reserved.Load(uid)
	r, _ := found.(reservation)
	return r
}

// Bound leaves an assumed pod to the informer. A first count just then lacks the pod until its event.
func (a *aggregates) Bound(uid types.UID) { a.reserved.Delete(uid) }

// assumedRequests is requestsOf, kept for as long as a pod of a group lives: preemption assumes it again for each
// pod that it might evict, and with thousands of init containers the sum takes seconds.
func (a *aggregates) assumedRequests(pod *v1.Pod, node string) map[string]int64 {
	if pod.Spec.SchedulingGroup == nil {
		return a.requestsOf(pod, node)
	}
	key := weak.Make(pod)
	last, known := a.members.Load(key)
	if c, _ := last.(counted); known && c.node == node {
		return c.requests
	}
	c := counted{requests: a.requestsOf(pod, node), node: node}
	if a.members.Store(key, c); !known {
		runtime.AddCleanup(pod, a.members.Delete, any(key))
	}
	return c.requests
}

// Unassume takes assume back, unless the pod has its node by now.
func (a *aggregates) Unassume(uid types.UID) {
	if a.reserved.Delete(uid); !a.used.Load() {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.tally.pods[uid].assumed {
		a.tally.take(uid)
	}
}

func (a *aggregates) put(c counted) {
	a.mu.Lock()
	defer a.mu.Unlock()
	t := &a.tally
	if !a.used.Load() || c.assumed && (t.pods[c.pod.UID].pod != nil || a.reservation(c.pod.UID) != reservation{c.pod, c.node, c.simulated}) {
		return
	}
	for resource := range c.requests {
		if !t.offered.Has(resource) && a.device(resource) {
			t.offer(resource)
		}
	}
	t.take(c.pod.UID)
	c.round = t.round
	t.pods[c.pod.UID] = c
	t.countAll(c, 1)
}

func (a *aggregates) remove(uid types.UID) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.tally.take(uid)
}

// take takes a pod out of the sums.
func (t *tally) take(uid types.UID) {
	c, ok := t.pods[uid]
	if !ok {
		return
	}
	delete(t.pods, uid)
	t.countAll(c, -1)
}

func (t *tally) countAll(c counted, sign int64) {
	for name := range t.sums {
		if t.has(name, c) {
			t.count(name, c, sign)
		}
	}
	t.domains.place(c.pod.UID, c.node, sign > 0)
	t.countInDomains(c, int(sign))
}

func (t *tally) countInDomains(c counted, sign int) {
	for name := range t.domains.users {
		if t.has(name, c) {
			t.domains.count(name, c, sign)
		}
	}
}

// count adds a pod to a sum, or takes it out.
func (t *tally) count(name string, c counted, sign int64) {
	value, ok := aggregateValue(name, c.pod)
	if !ok {
		return
	}
	s := t.sums[name][value]
	if s == nil {
		s = &sum{}
		t.sums[name][value] = s
	}
	if s.pods += sign; c.simulated {
		s.simulatedPods += sign
	}
	for resource, n := range c.requests {
		into := &s.unoffered
		if t.offered.Has(resource) {
			into = &s.offered
		}
		if into.set(resource, into.of[resource].add(sign*n)); c.simulated {
			s.simulated.set(resource, s.simulated.of[resource].add(sign*n))
		}
	}
	if s.pods == 0 {
		delete(t.sums[name], value)
	}
}

// aggregateValue is what a pod counts under; false if under nothing.
func aggregateValue(name string, pod *v1.Pod) (string, bool) {
	if key, ok := strings.CutPrefix(name, "label/"); ok {
		value, ok := pod.Labels[key]
		return value, ok
	}
	return pod.Namespace, true
}

// requestsOf is what a pod asks for, in the units of view records: cpu in
// millicores, every other resource in its unit. Of a pod that asks for very many
// resources, only those count that its node or a device has, so that nobody fills the sums with names.
func (a *aggregates) requestsOf(pod *v1.Pod, node string) map[string]int64 {
	list := view.PodRequests(pod)
	maps.DeleteFunc(list, func(_ v1.ResourceName, q apiresource.Quantity) bool { return q.IsZero() })
	requests := make(map[string]int64, min(len(list), view.MaxPodResources))
	var offered v1.ResourceList
	if len(list) > view.MaxPodResources {
		offered = a.offered(node)
	}
	for name, q := range list {
		usual := name == v1.ResourceCPU || name == v1.ResourceMemory || name == v1.ResourceEphemeralStorage
		if _, ok := offered[name]; ok || usual || len(list) <= view.MaxPodResources || a.device(string(name)) {
			requests[string(name)] = view.Unit(name, &q)
		}
	}
	return requests
}
