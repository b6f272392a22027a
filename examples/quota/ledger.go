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
)

func claimsKey(namespace berth.ID) string { return "claims/" + namespace.String() }

// ledger is what this copy knows of the stored claims.
type ledger struct {
	changes int64
	behind  bool // some namespaces weren't read
	pages   map[berth.ID]page
}

// page tells of a namespace's stored claims.
type page struct {
	change int64
	claims int
}

// stake makes a claim.
func (p *elastic) stake(c *berth.Cycle, x *claim) {
	p.claims[x.uid], x.seen = x, p.reviews
	p.save(c, x.namespace)
}

// save stores the claims of the pod's namespace, after load.
func (p *elastic) save(c *berth.Cycle, namespace berth.ID) {
	var list []any
	for _, x := range p.claims {
		if x.namespace == namespace {
			requests := map[string]any{}
			for resource, amount := range x.requests {
				requests[resource.String()] = amount
			}
			list = append(list, []any{x.uid, x.node, int64(x.priority), int64(x.at), requests})
		}
	}
	p.changes++
	p.pages[namespace] = page{p.changes, len(list)}
	c.Store(changesKey, p.changes, 0)
	if len(list) == 0 {
		c.Forget(claimsKey(namespace))
		return
	}
	c.Store(claimsKey(namespace), map[string]any{"change": p.changes, "claims": list}, 0)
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
		if change <= p.pages[namespace].change {
			continue
		}
		if _, known := p.pages[namespace]; known {
			p.claims.forget(func(x *claim) bool { return x.namespace == namespace })
		}
		p.pages[namespace] = page{change, list.Len()}
		for entry := range list.All() {
			x := parseClaim(namespace, entry, resources)
			p.claims[x.uid] = x
		}
		if left -= list.Len(); left <= 0 {
			return nil
		}
	}
	p.behind = false
	return nil
}

// parseClaim reads what save wrote. resources saves asking the host for each name.
func parseClaim(namespace berth.ID, entry berth.Object, resources map[string]berth.ID) *claim {
	x := &claim{
		uid: strings.Clone(entry.At(0).Text()), node: strings.Clone(entry.At(1).Text()), namespace: namespace,
		priority: int32(entry.At(2).Int()), at: berth.Time(entry.At(3).Int()), requests: map[berth.ID]int64{},
	}
	for i, requests := 0, entry.At(4); i < requests.Len(); i++ {
		name := requests.Key(i)
		if _, known := resources[name]; !known {
			resources[name] = berth.Intern(name)
		}
		x.requests[resources[name]] = requests.At(i).Int()
	}
	return x
}
