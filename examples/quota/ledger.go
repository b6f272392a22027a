// SPDX-License-Identifier: Apache-2.0

package main

import (
	"strings"

	"github.com/berth-scheduler/berth/guest-sdk/berth"
)

// Tenants can restart the policy, or get another copy of it for their pods. So the host stores the claims
// of each namespace, and a copy reads those that have changed without it.

const (
	changesKey = "changes" // how often claims were stored
	maxLoaded  = 256       // claims per attempt: each takes some 20,000 units of fuel
	listCosts  = 4         // as much as so many claims
)

func claimsKey(namespace berth.ID) string { return "claims/" + namespace.String() }

// ledger is what this copy knows of the stored claims.
type ledger struct {
	changes int64
	behind  bool               // some namespaces weren't read
	known   map[berth.ID]int64 // the change that has stored a namespace's claims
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
			list = append(list, []any{x.uid, x.node, int64(x.priority), requests})
		}
	}
	p.changes++
	p.known[added.namespace] = p.changes
	c.Store(changesKey, p.changes, 0)
	c.Store(claimsKey(added.namespace), map[string]any{"change": p.changes, "claims": list}, 0)
}

// tidy deletes the stored claims of one namespace that has none left. An attempt adds at most one.
func (p *elastic) tidy(c *berth.Cycle) {
	if p.behind {
		return
	}
	claiming := map[berth.ID]bool{}
	for _, x := range p.claims {
		claiming[x.namespace] = true
	}
	for namespace := range p.known {
		if !claiming[namespace] {
			c.Forget(claimsKey(namespace))
			delete(p.known, namespace)
			return
		}
	}
}

// load reads the claims of other copies and earlier versions, first those of the pod's namespace. They
// may be over, which a review finds out.
func (p *elastic) load(c *berth.Cycle, u *usage) *berth.Status {
	changes, s := c.Stored(changesKey)
	if s != nil || changes.Int() == p.changes && !p.behind {
		return s
	}
	p.changes, p.behind = changes.Int(), true
	left, resources := maxLoaded, map[string]berth.ID{}
	for i := range u.quotas {
		namespace := u.quotas[(u.own+i)%len(u.quotas)].namespace
		stored, s := c.Stored(claimsKey(namespace))
		if s != nil {
			return s
		}
		change, list := stored.Get("change").Int(), stored.Get("claims")
		if change <= p.known[namespace] {
			continue
		}
		if p.known[namespace] > 0 {
			p.claims.forget(func(x *claim) bool { return x.namespace == namespace })
		}
		p.known[namespace] = change
		for entry := range list.All() {
			x := parseClaim(namespace, entry, resources)
			p.claims[x.uid] = x
		}
		if left -= listCosts + list.Len(); left <= 0 {
			return nil
		}
	}
	p.behind = false
	return nil
}

// parseClaim reads what stake wrote. resources saves asking the host for each name.
func parseClaim(namespace berth.ID, entry berth.Object, resources map[string]berth.ID) *claim {
	x := &claim{
		uid: strings.Clone(entry.At(0).Text()), node: strings.Clone(entry.At(1).Text()), namespace: namespace,
		priority: int32(entry.At(2).Int()), requests: map[berth.ID]int64{},
	}
	for i, requests := 0, entry.At(3); i < requests.Len(); i++ {
		name := requests.Key(i)
		if _, known := resources[name]; !known {
			resources[name] = berth.Intern(name)
		}
		x.requests[resources[name]] = requests.At(i).Int()
	}
	return x
}
