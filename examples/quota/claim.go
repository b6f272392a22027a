// SPDX-License-Identifier: Apache-2.0

package main

import "github.com/berth-scheduler/berth/guest-sdk/berth"

// claim is the room that a pod waits for. No node shows that yet.
type claim struct {
	uid, node string
	namespace berth.ID
	priority  int32
	requests  map[berth.ID]int64
	evictsOwn bool
	at        berth.Time
	seen      int64 // the last review that found its nomination; 0 if it was only loaded
}

const (
	keepTime    = 2 * berth.Minute // until a pod without a node or a nomination is taken to be gone
	maxClaims   = 64               // of one namespace: all others pay for looking at them
	maxReviewed = 500              // nodes and nominated pods per attempt
)

func newClaim(pod berth.Pod, own quota, node string, now berth.Time) *claim {
	x := &claim{
		uid: string([]byte(pod.UID())), node: string([]byte(node)), namespace: own.namespace,
		priority: pod.Priority(), requests: map[berth.ID]int64{}, at: now,
	}
	for _, a := range own.amounts {
		x.requests[a.resource] = a.wantedBy(pod)
	}
	return x
}

// claims are indexed by a pod's UID.
type claims map[string]*claim

func (all claims) forget(over func(*claim) bool) {
	for uid, x := range all {
		if over(x) {
			delete(all, uid)
		}
	}
}

// full says whether other pods have as many claims as a namespace may have.
func (all claims) full(namespace berth.ID, uid string) bool {
	n := 0
	for _, x := range all {
		if x.namespace == namespace && x.uid != uid {
			n++
		}
	}
	return n >= maxClaims
}

// byNode are the claims of other pods.
func (all claims) byNode(uid string) map[string][]*claim {
	by := map[string][]*claim{}
	for _, x := range all {
		if x.uid != uid {
			by[x.node] = append(by[x.node], x)
		}
	}
	return by
}

// spot is where a namespace has claims.
type spot struct {
	node      string
	namespace berth.ID
}

// review forgets the claims that have lost their nomination: all of the pod's namespace, which decide about
// the pod. Of other namespaces one attempt reads only some, in the map's random order.
func (p *elastic) review(c *berth.Cycle, own berth.ID) *berth.Status {
	p.reviews++
	spots := map[spot][]*claim{}
	for _, x := range p.claims {
		spots[spot{x.node, x.namespace}] = append(spots[spot{x.node, x.namespace}], x)
	}
	left := maxReviewed
	for at, there := range spots {
		if at.namespace != own && left <= 0 {
			continue
		}
		nominated, s := c.NominatedIn(at.node, at.namespace.String())
		if s != nil && at.namespace == own {
			return s
		}
		if left -= 1 + nominated.Len(); s != nil {
			continue
		}
		uids := map[string]bool{}
		for other := range nominated.All() {
			uids[other.Get("uid").Text()] = true
		}
		for _, x := range there {
			if uids[x.uid] || nominated.Len() >= berth.MaxNominated { // a full list may hide it
				x.seen = p.reviews
			} else {
				delete(p.claims, x.uid)
			}
		}
	}
	return nil
}

// countClaims notes the claims of other pods. A claim lasts as long as its nomination, which holds the room.
func (p *elastic) countClaims(c *berth.Cycle, u *usage, pod berth.Pod) {
	for _, x := range p.claims {
		if q := u.of(x.namespace); q != nil && x.uid != pod.UID() && x.seen > 0 {
			for i := range q.amounts {
				a := &q.amounts[i]
				if a.claimed += x.requests[a.resource]; x.seen == p.reviews {
					a.proven += x.requests[a.resource]
				}
			}
		}
	}
	if node := pod.NominatedNode(); node != "" && p.claims[pod.UID()] == nil && p.entitled(u.quotas[u.own], pod) {
		p.stake(c, newClaim(pod, u.quotas[u.own], node, c.Now())) // nominations outlast a restart of the scheduler
	}
}

// aheadOf are the claims whose room a pod must not take, although the scheduler would let it: those of its namespace's
// unnominated pods, and for a borrower the nominations of a lower priority. Otherwise the replacements
// of their victims would take the room, and be evicted in turn. Pods within their minimum may take it: two
// of them on one node would else wait for each other's victims.
func (p *elastic) aheadOf(pod berth.Pod, u *usage, now berth.Time) map[string][]*claim {
	own, ahead := u.quotas[u.own], map[string][]*claim{}
	p.kept.forget(func(x *claim) bool { return now.Sub(x.at) >= keepTime })
	for _, x := range p.kept {
		if x.namespace == own.namespace && x.priority >= pod.Priority() && x.uid != pod.UID() {
			ahead[x.node] = append(ahead[x.node], x)
		}
	}
	borrower := !p.mayReclaim(u, pod)
	for _, x := range p.claims {
		if borrower && x.namespace != own.namespace && x.priority < pod.Priority() {
			ahead[x.node] = append(ahead[x.node], x)
		}
	}
	return ahead
}

// keptOn sums them up, for the pod's namespace and for others.
func (u *usage) keptOn(node berth.Node, resource berth.ID) (own, others int64) {
	for _, x := range u.ahead[node.Name()] {
		if x.namespace == u.quotas[u.own].namespace {
			own += x.requests[resource]
		} else {
			others += x.requests[resource]
		}
	}
	return own, others
}

// entitled says whether the namespace stays within its minimum with the pod, and with those that have claims.
func (p *elastic) entitled(own quota, pod berth.Pod) bool {
	for _, a := range own.amounts {
		if a.wantedBy(pod) > a.min-a.used-a.claimed {
			return false
		}
	}
	return len(own.amounts) > 0 && !p.claims.full(own.namespace, pod.UID())
}

// mayReclaim is entitled for the pod and the rest of its gang.
func (p *elastic) mayReclaim(u *usage, pod berth.Pod) bool {
	return p.entitled(u.quotas[u.own], pod) && u.gang.within(u.quotas[u.own], pod)
}
