// SPDX-License-Identifier: Apache-2.0

package run

import (
	"maps"
	"sync/atomic"
	"time"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/world"
)

// isolationTime is how long a namespace stays away from the instance that all others share.
const isolationTime = time.Hour

// isolation has the namespaces whose pods ended an instance that others used, too. With an instance
// go all known answers, and the states of all pods on their way to a node. These namespaces
// therefore share a second session, which keeps no answers.
//
// Any goroutine may ask. A session adds.
type isolation struct {
	until atomic.Pointer[map[string]time.Time]
	last  time.Time // of them
}

func (x *isolation) has(namespace string, now time.Time) bool {
	until := x.until.Load()
	return until != nil && now.Before((*until)[namespace])
}

func (x *isolation) add(namespace string, now time.Time) {
	until := map[string]time.Time{}
	if old := x.until.Load(); old != nil {
		until = maps.Clone(*old)
		maps.DeleteFunc(until, func(_ string, t time.Time) bool { return !now.Before(t) })
	}
	x.last = now.Add(isolationTime)
	until[namespace] = x.last
	x.until.Store(&until)
}

// users are the namespaces that an instance has worked for.
type users struct {
	first   string
	several bool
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
	if s.isolation.add(namespace, now); !known {
		s.Log(namespace, abi.LogWarning, "pods of namespace "+namespace+" restarted the policy: they use a separate instance for an hour")
	}
}

// of is the session for a policy's part in a cycle. A pod on its way to a node follows its
// namespace into isolation, unless it still has a state here.
func (s *session) of(x Part, p abi.Point) *session {
	turn := s.turn(x.Cp)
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
	if x := &s.isolated; x != s && x.inst != nil && *x.kept == 0 && !s.World.Clock().Before(s.isolation.last) {
		x.vacate()
	}
}
