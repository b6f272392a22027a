// SPDX-License-Identifier: Apache-2.0

package run

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/metrics"
	"github.com/berth-scheduler/berth/host/policy"
)

// Memory keeps the instances of all policies together within a limit. Beyond it, the policy that has the most
// loses instances, whichever has grown last. So a policy with no more than an equal part never does, unless it is in mode Shadow.
// It is safe for concurrent use, also under a version's locks.
type Memory struct {
	Limit int64 // in bytes; 0 is none. It is set before the first version is added.

	taken    atomic.Int64
	mu       sync.Mutex
	versions map[*Version]struct{} // those of Awake, whose own lock comes before a version's
}

// appetite is a version's part of a Memory.
type appetite struct {
	memory atomic.Pointer[Memory] // nil while the version is loaded: its instance is then used without the lock
	// An instance counts where it began to. Those that are to be ended leave their count behind, so that no
	// other policy pays while they finish a call.
	bytes atomic.Pointer[atomic.Int64]
}

// countMemory returns guest.Options.Grown for a new instance.
func (v *Version) countMemory() func(bytes int64) {
	sum := v.appetite.bytes.Load()
	return func(bytes int64) {
		sum.Add(bytes)
		v.meters.memory.Add(float64(bytes))
		if m := v.appetite.memory.Load(); m != nil {
			m.balance()
		}
	}
}

// roomy says whether there is room for instances that only save time.
func (a *appetite) roomy() bool {
	m := a.memory.Load()
	return m == nil || m.Limit == 0 || m.Taken() <= m.Limit/2
}

// Taken is what all instances take, in bytes, except for those that are to be ended.
func (m *Memory) Taken() int64 { return m.taken.Load() }

func (m *Memory) add(v *Version) {
	m.mu.Lock()
	if m.versions == nil {
		m.versions = map[*Version]struct{}{}
	}
	m.versions[v] = struct{}{}
	v.appetite.memory.Store(m)
	m.mu.Unlock()
	m.balance()
}

// remove forgets a version whose instances are closed.
func (m *Memory) remove(v *Version) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.versions, v)
}

// balance has versions yield until the rest is within the limit.
func (m *Memory) balance() {
	m.mu.Lock()
	defer m.mu.Unlock()
	taken := m.sum()
	for ; m.Limit > 0 && taken > m.Limit; taken = m.sum() {
		v, has := m.largest()
		if v == nil {
			break
		}
		v.appetite.bytes.Store(new(atomic.Int64))
		if v.World.Closed.Load() || !v.Retain() {
			continue
		}
		why := fmt.Sprintf("memory: want at most %d MiB for all policies (--berth-policy-memory), got %d MiB; this policy had %d MiB and was restarted", m.Limit>>20, mebibytes(taken), mebibytes(has))
		v.World.Closing.Go(func() {
			defer v.Release()
			v.yield(why, has)
		})
	}
	m.taken.Store(taken)
	metrics.PolicyMemory.Set(float64(taken))
}

func mebibytes(bytes int64) int64 { return (bytes + 1<<20 - 1) >> 20 }

func (m *Memory) sum() (bytes int64) {
	for v := range m.versions {
		bytes += v.appetite.bytes.Load().Load()
	}
	return bytes
}

// modestParts: a policy with no more than one part in so many of the limit is modest. It would be as large again
// after its restart, so hundreds of them would restart in each attempt.
const modestParts = 64

// largest is the largest version of the largest policy, and what that policy has; nil if all are modest.
// Versions in mode Shadow come first, since they must have no effect.
func (m *Memory) largest() (*Version, int64) {
	own, ofPolicy := map[*Version]int64{}, map[string]int64{}
	for v := range m.versions {
		own[v] = v.appetite.bytes.Load().Load()
		ofPolicy[v.Name] += own[v]
	}
	if slices.Max(slices.Collect(maps.Values(ofPolicy))) <= m.Limit/modestParts {
		return nil, 0
	}
	observed := func(v *Version) int64 {
		if v.Policy.Mode == policy.Shadow {
			return own[v]
		}
		return 0
	}
	v := slices.MaxFunc(slices.Collect(maps.Keys(own)), func(x, y *Version) int {
		return cmp.Or(cmp.Compare(observed(x), observed(y)), cmp.Compare(ofPolicy[x.Name], ofPolicy[y.Name]), cmp.Compare(own[x], own[y]), cmp.Compare(y.stamp, x.stamp))
	})
	return v, ofPolicy[v.Name]
}

// yieldShown is how long the status tells of a restart for memory.
const yieldShown = time.Minute

// yield ends the instances of a version, as a crash would. No namespace is blamed, and it doesn't count for the health.
// has is the size of all instances of its policy.
func (v *Version) yield(why string, has int64) {
	v.Over(metrics.LimitMemory)
	v.Log("", abi.LogError, why)
	v.trouble.keep(v.World.Clock().Add(yieldShown))
	v.NoteFault(InCycles, why)
	v.worked(InCycles) // the status needn't wait for a pod to forget it
	v.pool.pause()
	v.yieldCycles(has)
	v.Aside.yield()
}

// yieldCycles has the pods that lose states tried again, or whoever makes a policy grow could have it ignored for others.
// The exception is an attempt that would end alike the next time.
func (v *Version) yieldCycles(has int64) {
	s := v.lock()
	defer s.unlock()
	for _, s := range s.both() {
		s.dismiss(true)
		s.culprit = anyNamespace
		if s.inst == nil {
			continue
		}
		if !s.inst.Dead() {
			s.restarts.excused = true
			for turn := range s.users.states {
				turn.neverFits = s.outgrown(has)
			}
		}
		_ = s.inst.Close()
	}
}

// outgrown says whether the instance is too large by itself, in the attempt that started it. It isn't if the policy's other
// instances, which other namespaces can fill, take more than a new one for the queue plus half of this one. The half
// allows for what the same pod adds to the queue's instance, or the pod would be tried without end.
func (s *session) outgrown(has int64) bool {
	own := s.inst.Bytes()
	return s.age == 0 && uint64(has) <= own+own/2+s.inst.StartBytes()
}

func (a *aside) yield() {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, s := range a.both() {
		if s.Inst != nil && !s.Inst.Dead() {
			s.Restarts.excused = true
		}
		s.drop()
	}
}
