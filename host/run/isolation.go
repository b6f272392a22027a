// SPDX-License-Identifier: Apache-2.0

package run

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/world"
)

// isolationTime is how long a namespace stays away from the instance that all others share, after its
// pods ended one. With an instance go all known answers, and the states of all pods on their way to a
// node. These namespaces therefore share a second session, which keeps no answers.
const isolationTime = time.Hour

// users are the namespaces that an instance has worked for.
type users struct {
	first   string
	several bool
	states  map[*turn]stateOwner // by cycle
}

func newUsers() users { return users{states: map[*turn]stateOwner{}} }

// stateOwner is whom a state is kept for. The state's size isn't known, but it grows with the pod or the group.
type stateOwner struct {
	namespace string
	bytes     int
}

func (u *users) add(namespace string) {
	if u.first == "" {
		u.first = namespace
	}
	u.several = u.several || namespace != u.first
}

// endedBy notes whose pod ends the instance, and isolates that namespace if others pay for it.
func (s *session) endedBy(namespace string) {
	s.culprit = namespace
	s.users.add(namespace)
	if now := s.World.Clock(); s.restarts.costOthers(&s.users) || s.isolation.has(namespace, now) {
		s.isolate(&s.isolation, namespace, now)
	}
}

// isolate adds a namespace to those of the cycles or of the queue, or has it stay there longer.
func (v *Version) isolate(set *expiring[string], namespace string, now time.Time) {
	known := set.has(namespace, now)
	if set.add(namespace, now, isolationTime); !known {
		v.Log(namespace, abi.LogWarning, "pods of namespace "+namespace+" restarted the policy: they use a separate instance for an hour")
	}
}

// largest is the namespace whose pods with states are largest together, "" if there are none.
func (u *users) largest() (namespace string, bytes int) {
	sums := map[string]int{}
	for _, h := range u.states {
		if sums[h.namespace] += h.bytes; sums[h.namespace] > bytes {
			namespace, bytes = h.namespace, sums[h.namespace]
		}
	}
	return namespace, bytes
}

// blameStates is endedBy for an instance that died of the states in it, if those of one namespace
// are for pods of so many bytes. That is never the namespace but.
func (s *session) blameStates(least int, but string) bool {
	namespace, bytes := s.users.largest()
	if bytes < least || namespace == but {
		return false
	}
	s.restarts.served = namespace
	s.endedBy(namespace)
	return true
}

// States are taken to fill a memory if their pods' records are one part in so many of it: by default,
// thousands of ordinary pods.
const fillingPart = 16

// liveCopies is how many copies of a state preemption has at once, at the scheduler's default parallelism.
const liveCopies = 16

// blameFiller is blameStates for an instance that may have run out of memory, or failed to collect it, in a cycle of a namespace.
func (s *session) blameFiller(f *guest.Fault, namespace string) bool {
	if f.InGC && s.inst != nil {
		return s.blameStates(max(HeavyText, liveCopies*s.inst.PodBytes()), namespace)
	}
	most := uint64(s.Policy.Limits.Memory)
	full := s.inst != nil && s.inst.Dead() && s.inst.MemoryBytes() >= most/4*3
	return full && (f.Cause == guest.Memory || f.Cause == guest.Trap) && s.blameStates(int(most/fillingPart), namespace)
}

// session is the one for a policy's part in a cycle. A pod on its way to a node follows its
// namespace into isolation, unless it still has a state here.
func (x Part) session(s *session, p abi.Point) *session {
	turn := x.Cp.turn(s)
	if Rules[p].Outside && (!turn.states || !s.lives(turn.gen)) {
		turn.isolated = turn.isolated || s.isolation.has(world.NamespaceOf(x.scene.About()), s.World.Clock())
	}
	if turn.isolated {
		return &s.isolated
	}
	return s
}

// endIsolation gives the second instance back when nobody needs it any more.
func (s *session) endIsolation() {
	if x := &s.isolated; x != s && x.inst != nil && *x.kept == 0 && len(s.isolation.all(s.World.Clock())) == 0 {
		x.vacate()
	}
}

// tenants is what the status says of namespaces that are isolated or avoided.
func (v *Version) tenants() string {
	now, said := v.World.Clock(), []string(nil)
	say := func(what string, namespaces []string) {
		if len(namespaces) > 0 {
			said = append(said, what+": "+firstFew(namespaces))
		}
	}
	var avoided, withheld []string
	for _, n := range v.avoided.all(now) {
		if n.objects {
			withheld = append(withheld, n.namespace)
		} else {
			avoided = append(avoided, n.namespace)
		}
	}
	say("isolated namespaces", append(v.isolation.all(now), v.Aside.apart.all(now)...))
	say("fails on placed pods of namespaces", avoided)
	say("fails on objects of namespaces", withheld)
	return strings.Join(said, "; ")
}

// firstFew is the first few of some namespaces, for the status. It reorders them.
func firstFew(namespaces []string) string {
	const named = 5
	slices.Sort(namespaces)
	if namespaces = slices.Compact(namespaces); len(namespaces) > named {
		namespaces = append(namespaces[:named], fmt.Sprintf("%d more", len(namespaces)-named))
	}
	return strings.Join(namespaces, ", ")
}
