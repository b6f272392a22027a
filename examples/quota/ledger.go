// SPDX-License-Identifier: Apache-2.0

package main

import (
	"github.com/berth-scheduler/berth/guest-sdk/berth"
)

// Tenants can restart the policy, or get another copy of it for their pods. So the host stores a list of claims
// for each namespace. An index tells each copy which lists have changed.

const (
	indexKey  = "claims"
	maxLoaded = 256 // claims per attempt: each takes some 20,000 units of fuel
	listCost  = 4   // of reading a list, counted in claims
)

func listKey(namespace string) string { return "claims/" + namespace }

// ledger numbers the versions of the stored lists.
type ledger struct {
	last   int64
	stored map[string]int64 // the index, by namespace
	known  map[string]int64 // the versions that this copy has read or written
}

func (l *ledger) storeIndex(c *berth.Cycle) {
	lists := map[string]any{}
	for namespace, version := range l.stored {
		lists[namespace] = version
	}
	c.Store(indexKey, map[string]any{"last": l.last, "lists": lists}, 0)
}

// stake makes a claim, and stores all of its namespace.
func (p *elastic) stake(c *berth.Cycle, added *claim) {
	p.claims[added.uid], added.seen = added, p.reviews
	var list []any
	for _, x := range p.claims {
		if x.namespace == added.namespace {
			requests := map[string]any{}
			for resource, amount := range x.requests {
				requests[resource.String()] = amount
			}
			list = append(list, []any{x.uid, x.node, int64(x.priority), requests, x.evictsOwn})
		}
	}
	namespace := added.namespace.String()
	p.last++
	p.stored[namespace], p.known[namespace] = p.last, p.last
	c.Store(listKey(namespace), list, 0)
	p.storeIndex(c)
}

// tidy deletes one list whose claims are all over. That is enough, because an attempt adds at most one list.
func (p *elastic) tidy(c *berth.Cycle) {
	claiming := map[string]bool{}
	for _, x := range p.claims {
		claiming[x.namespace.String()] = true
	}
	for namespace, version := range p.stored {
		if !claiming[namespace] && p.known[namespace] >= version {
			delete(p.stored, namespace)
			c.Forget(listKey(namespace))
			p.storeIndex(c)
			return
		}
	}
}

// load reads the claims of other copies and earlier versions, first those of the pod's namespace. They
// may be over, which a review finds out.
func (p *elastic) load(c *berth.Cycle, own string) *berth.Status {
	index, s := c.Stored(indexKey)
	if s != nil {
		return s
	}
	clear(p.stored)
	p.last = index.Get("last").Int()
	order := []string{own}
	for i, lists := 0, index.Get("lists"); i < lists.Len(); i++ {
		name := lists.Key(i)
		p.stored[name], order = lists.At(i).Int(), append(order, name)
	}
	for namespace := range p.known { // maps.DeleteFunc would make the module larger
		if p.stored[namespace] == 0 {
			delete(p.known, namespace)
		}
	}
	left, resources := maxLoaded, map[string]berth.ID{}
	for _, name := range order {
		if left <= 0 || p.stored[name] <= p.known[name] {
			continue
		}
		list, s := c.Stored(listKey(name))
		if s != nil {
			return s
		}
		namespace := berth.Intern(name)
		if p.known[name] > 0 {
			p.claims.forget(func(x *claim) bool { return x.namespace == namespace })
		}
		for entry := range list.All() {
			x := parseClaim(namespace, entry, resources)
			p.claims[x.uid] = x
		}
		p.known[name] = p.stored[name]
		left -= listCost + list.Len()
	}
	return nil
}

// parseClaim reads what stake wrote. resources saves asking the host for each name.
func parseClaim(namespace berth.ID, entry berth.Object, resources map[string]berth.ID) *claim {
	x := &claim{uid: entry.At(0).Text(), node: entry.At(1).Text(), namespace: namespace, priority: int32(entry.At(2).Int()), requests: map[berth.ID]int64{}}
	x.evictsOwn = entry.At(4).Bool()
	for i, requests := 0, entry.At(3); i < requests.Len(); i++ {
		name := requests.Key(i)
		if _, known := resources[name]; !known {
			resources[name] = berth.Intern(name)
		}
		x.requests[resources[name]] = requests.At(i).Int()
	}
	return x
}
