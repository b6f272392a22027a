// SPDX-License-Identifier: Apache-2.0

package record

import (
	"hash/maphash"
	"slices"
	"strings"
	"unsafe"

	"k8s.io/apimachinery/pkg/types"

	"github.com/berth-scheduler/berth/host/run"
)

// ring is the attempts that there is room for, the oldest first.
type ring struct {
	most, size int // bytes
	attempts   []*stored
	latest     map[types.UID]int // place in attempts, by pod

	roll   *roll          // of new attempts
	known  map[string]int // places in it
	nodes  []string       // by slot, as the last attempt had them
	places []int          // of these
}

// roll is the names of nodes that attempts refer to by place. It only grows, so another one begins
// when half of its nodes are gone.
type roll struct {
	names []string
	size  int
}

// stored is an attempt as the record keeps it. It isn't changed any more.
type stored struct {
	Attempt
	nodes []bitmap // of each of Rejected
	roll  *roll    // nil without any
	best  packedScores
}

// placesOf is where nodes are in the roll.
func (r *ring) placesOf(nodes []string) []int {
	if same(nodes, r.nodes) {
		return r.places
	}
	if r.roll == nil || len(r.roll.names) > 2*len(nodes) {
		r.roll, r.known = &roll{}, map[string]int{}
	}
	r.nodes, r.places = nodes, r.places[:0]
	for _, name := range nodes {
		place, ok := r.known[name]
		if !ok && name != "" { // else the slot is free
			place = len(r.roll.names)
			r.known[name], r.roll.names = place, append(r.roll.names, name)
			r.roll.size += len(name) + perName
			r.size += len(name) + perName
		}
		r.places = append(r.places, place)
	}
	return r.places
}

// same says whether two slices are one.
func same[T any](a, b []T) bool { return len(a) == len(b) && (len(a) == 0 || &a[0] == &b[0]) }

func (r *ring) add(a *stored) {
	r.latest[a.UID] = len(r.attempts)
	r.attempts = append(r.attempts, a)
	if r.size += a.size(); r.size > r.most {
		r.trim()
	}
}

// trim frees an eighth of the room, oldest attempts first. It begins with owners that use more than an eighth,
// so that many pods or long reasons don't remove the attempts of others.
func (r *ring) trim() {
	ofNamespace, ofPolicies, ofBoth := map[string]int{}, map[uint64]int{}, map[owner]int{}
	count := func(o owner, size int) {
		ofNamespace[o.namespace] += size
		ofPolicies[o.policies] += size
		ofBoth[o] += size
	}
	for _, a := range r.attempts {
		count(a.owner(), a.size())
	}
	share := r.most / 8
	for _, goes := range []func(owner) bool{
		// Half a share, or one policy could keep the namespace above its share by itself.
		func(o owner) bool { return ofNamespace[o.namespace] > share && ofBoth[o] > share/2 },
		func(o owner) bool { return ofNamespace[o.namespace] > share },
		func(o owner) bool { return ofPolicies[o.policies] > share },
		func(owner) bool { return true },
	} {
		if r.size <= r.most/16*15 { // enough for a while
			break
		}
		r.attempts = slices.DeleteFunc(r.attempts, func(a *stored) bool {
			if r.size <= r.most/8*7 || !goes(a.owner()) {
				return false
			}
			size := a.size()
			count(a.owner(), -size)
			r.size -= size
			return true
		})
	}
	clear(r.latest)
	r.size = 0
	rolls := map[*roll]bool{r.roll: true}
	for i, a := range r.attempts {
		r.latest[a.UID], rolls[a.roll] = i, true
		r.size += a.size()
	}
	delete(rolls, nil)
	for x := range rolls {
		r.size += x.size
	}
}

// owner is an attempt's namespace and set of policies. Each of the two can make attempts large.
type owner struct {
	namespace string
	policies  uint64 // a hash of their names
}

var ownerSeed = maphash.MakeSeed()

func (a *stored) owner() (o owner) {
	o.namespace, _, _ = strings.Cut(a.Pod, "/")
	for _, p := range a.Policies {
		o.policies += maphash.String(ownerSeed, p.Policy)
	}
	return o
}

// What is added to the strings' own bytes: a name is in a list and in a map, which is up to half
// empty; an attempt is in a list and in a map with its UID.
const (
	perName    = 80
	perAttempt = int(unsafe.Sizeof(stored{})) + 100
)

// size is an estimate of the attempt's memory. Strings that it shares with others count in full.
func (a *stored) size() int {
	n := perAttempt + len(a.Pod) + len(a.UID) + len(a.Woken) + len(a.PreFilter) + len(a.Failure) + len(a.Policies)*int(unsafe.Sizeof(run.Deciding{}))
	for _, l := range a.Ignored {
		n += int(unsafe.Sizeof(l)) + len(l.Why)
	}
	for i, r := range a.Rejected {
		n += int(unsafe.Sizeof(r)+unsafe.Sizeof(a.nodes[i])) + 8*cap(a.nodes[i])
		for _, reason := range r.Reasons {
			n += int(unsafe.Sizeof(reason)) + len(reason.Reason)
		}
	}
	n += len(a.best)
	return n + n/5 // what the allocator rounds up, and slices and maps that have grown
}
