// SPDX-License-Identifier: Apache-2.0

package main

import (
	"strconv"

	"github.com/berth-scheduler/berth/guest-sdk/berth"
)

// A tenant can get another copy of the policy for its pods, by being isolated. That copy must know
// the claims of others, too. So the host stores the newest ones, and each copy reads those that it has missed.

const (
	journalSize = 64       // a new copy reads all in one call, with a tenth of its fuel
	journalEnd  = "claims" // how many there were
)

func journalKey(n int64) string { return "claim/" + strconv.FormatInt(n%journalSize, 10) }

// stake makes a claim, after catchUp.
func (p *elastic) stake(c *berth.Cycle, x *claim) {
	requests := map[string]any{}
	for resource, amount := range x.requests {
		requests[resource.String()] = amount
	}
	c.Store(journalKey(p.read), map[string]any{
		"uid": x.uid, "node": x.node, "namespace": x.namespace.String(), "priority": int64(x.priority), "requests": requests, "at": int64(x.at),
	}, 0)
	p.claims[x.uid], x.seen = x, p.reviews
	p.read++
	c.Store(journalEnd, p.read, 0)
}

// catchUp reads the claims of other copies, and of earlier versions. They may be over, which a review finds out.
func (p *elastic) catchUp(c *berth.Cycle) *berth.Status {
	stored, s := c.Stored(journalEnd)
	if s != nil {
		return s
	}
	end := stored.Int()
	for p.read = min(max(p.read, end-journalSize), end); p.read < end; p.read++ {
		entry, s := c.Stored(journalKey(p.read))
		if s != nil {
			return s
		}
		x := &claim{
			uid: string([]byte(entry.Get("uid").Text())), node: string([]byte(entry.Get("node").Text())), namespace: berth.Intern(entry.Get("namespace").Text()),
			priority: int32(entry.Get("priority").Int()), requests: map[berth.ID]int64{}, at: berth.Time(entry.Get("at").Int()),
		}
		for i, requests := 0, entry.Get("requests"); i < requests.Len(); i++ {
			x.requests[berth.Intern(requests.Key(i))] = requests.At(i).Int()
		}
		if entry.Exists() { // else the storage was full
			p.claims[x.uid] = x
		}
	}
	return nil
}
