// SPDX-License-Identifier: Apache-2.0

package run

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/berth-scheduler/berth/abi"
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
	waiting map[*turn]string // cycles past Reserve that have states in it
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
	now := s.World.Clock()
	known := s.isolation.has(namespace, now)
	if !known && !s.users.several {
		return
	}
	if s.isolation.add(namespace, now, isolationTime); !known {
		s.Log(namespace, abi.LogWarning, "pods of namespace "+namespace+" restarted the policy: they use a separate instance for an hour")
	}
}

// blameStates is endedBy for a collection that failed. Its work grows with the states of pods that wait, and
// these with the pods, so it is put down to the namespace whose pods are largest together.
func (s *session) blameStates() {
	sums, largest := map[string]int{}, ""
	for turn, namespace := range s.users.waiting {
		if sums[namespace] += turn.podBytes; sums[namespace] > sums[largest] {
			largest = namespace
		}
	}
	if largest != "" {
		s.restarts.served = largest
		s.endedBy(largest)
	}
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
	const named = 5
	now, said := v.World.Clock(), []string(nil)
	say := func(what string, namespaces []string) {
		slices.Sort(namespaces)
		if namespaces = slices.Compact(namespaces); len(namespaces) > named {
			namespaces = append(namespaces[:named], fmt.Sprintf("%d more", len(namespaces)-named))
		}
		if len(namespaces) > 0 {
			said = append(said, what+": "+strings.Join(namespaces, ", "))
		}
	}
	var avoided []string
	for _, n := range v.avoided.all(now) {
		avoided = append(avoided, n.namespace)
	}
	say("isolated namespaces", v.isolation.all(now))
	say("fails on placed pods of namespaces", avoided)
	return strings.Join(said, "; ")
}
