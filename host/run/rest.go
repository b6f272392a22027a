// SPDX-License-Identifier: Apache-2.0

package run

import (
	"cmp"
	"context"
	"math/bits"
	"slices"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/berth-scheduler/berth/host/module"
)

// A policy is idle when no pod that it matches has come for RestAfter, or ever. Idle
// policies keep their instances, views, answers and code while all of them together
// take no more than restBytes: a cluster with a few policies never waits for one to
// start. Beyond that the largest rest first, and among similar ones those that were asked
// longest ago. They give all of it back, and the next pod brings it back. Only caches of
// pods always go: see Version.tidy.
const (
	RestAfter = time.Minute
	restBytes = 64 << 20
)

// Awake are the versions that may hold something to give back. It is safe for
// concurrent use.
type Awake struct {
	Memory Memory // of their instances

	mu       sync.Mutex
	versions map[*Version]*idleness
}

// idleness is since when nobody has asked a version.
type idleness struct {
	rounds  int
	calls   int    // of its instance beside the cycles, at the last round
	tenants string // as it was said then
}

func (x *idleness) idle(v *Version) bool { return x.rounds > 0 && !v.asked.Load() }

// Add has a version looked after. It is idle, unless it follows a version that isn't: an update of a busy
// policy would else rest at once for the idle policies of others.
func (a *Awake) Add(v *Version) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.versions == nil {
		a.versions = map[*Version]*idleness{}
	}
	_, calls, _ := v.Aside.look()
	added := &idleness{rounds: 1, calls: calls}
	for other, x := range a.versions {
		if other.Key == v.Key && !x.idle(other) {
			added.rounds = 0
		}
	}
	a.versions[v] = added
	a.Memory.add(v)
}

// Remove forgets a version.
func (a *Awake) Remove(v *Version) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.versions, v)
	a.Memory.remove(v)
}

// Run puts idle versions to rest until ctx ends.
func (a *Awake) Run(ctx context.Context, cycles *runningCycles) {
	ticker := time.NewTicker(RestAfter)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			a.Round()
			a.RestIdle(cycles.Needed())
		}
	}
}

// Round notes which versions were asked since the last round. The status of a policy that no
// pod has matched so far says so.
func (a *Awake) Round() {
	for _, v := range a.round() {
		v.Keeper.Report(v)
	}
}

// round returns the versions of which there is something else to say.
func (a *Awake) round() (news []*Version) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for v, x := range a.versions {
		v.tidy()
		_, calls, ok := v.Aside.look()
		now := useless
		if v.asked.Swap(false) || !ok || calls != x.calls {
			x.rounds, now = 0, useful
		} else {
			x.rounds++
		}
		x.calls = calls
		if said := v.tenants(); said != x.tenants {
			x.tenants, news = said, append(news, v)
		}
		if old := v.use.Load(); old < now {
			v.use.Store(now)
			if old != unknown || now != useful {
				news = append(news, v)
			}
		}
	}
	return news
}

// tidy drops the caches that would keep deleted pods in memory for as long as no pod comes.
func (v *Version) tidy() {
	v.Client.Tidy()
	v.views.endTrials()
	v.isolatedViews.endTrials()
}

// What is known of a version's use so far.
const (
	unknown int32 = iota
	useless       // no pod came that it matches
	useful
)

// longest are the idle versions, those that were asked longest ago last.
func (a *Awake) longest() []*Version {
	a.mu.Lock()
	defer a.mu.Unlock()
	var list []*Version
	for v, x := range a.versions {
		if x.idle(v) {
			list = append(list, v)
		}
	}
	slices.SortFunc(list, func(x, y *Version) int {
		return cmp.Or(cmp.Compare(a.versions[x].rounds, a.versions[y].rounds), cmp.Compare(y.stamp, x.stamp))
	})
	return list
}

// RestIdle has idle versions rest until the others are within restBytes. Those that are
// needed stay. One that is twice as large as another rests first, so a small policy doesn't rest for a large one.
func (a *Awake) RestIdle(needed map[*Version][]types.UID) {
	idle, spare, code := a.longest(), map[*Version]uint64{}, map[*module.Module]uint64{}
	for _, v := range idle {
		own, shared := v.spare()
		spare[v], code[v.Module] = own, max(shared, code[v.Module])
	}
	size := func(v *Version) uint64 { return spare[v] + code[v.Module] }
	slices.SortStableFunc(idle, func(x, y *Version) int { return bits.Len64(size(x)) - bits.Len64(size(y)) })
	var sum uint64
	for _, v := range idle {
		if sum += size(v); sum > restBytes && needed[v] == nil {
			v.rest()
		}
		delete(code, v.Module) // policies with the same module share it
	}
}

// spare is what the version could give back, in bytes; 0 while it is being asked.
func (v *Version) spare() (own, code uint64) {
	s := v.tryLock()
	if s == nil {
		return 0, 0
	}
	defer s.unlock()
	sum, _, _ := v.Aside.look()
	return sum + s.memory() + v.views.size() + v.isolatedViews.size() + v.pool.memory() + v.memo.size(), v.Module.CodeBytes()
}

// rest gives back what the version holds, unless it is being asked. The code goes with
// the last instance of the module, whichever version that is of.
func (v *Version) rest() {
	defer v.Module.Rest()
	v.Aside.rest()
	s := v.tryLock()
	if s == nil {
		return
	}
	defer s.unlock()
	if s.inst == nil && s.isolated.inst == nil || v.asked.Load() { // a cycle that began meanwhile may have a state in it
		return
	}
	for _, s := range s.both() {
		s.vacate()
	}
	v.Resting.Store(true)
	v.memo.rest()
	v.pool.rest()
}

// Shed gives back the instances of a replaced version that no pod past Reserve needs, and counts the others.
func (v *Version) Shed() (instances int) {
	v.Aside.rest()
	v.pool.close()
	s := v.lock()
	defer s.unlock()
	if s.isolated.inst != nil {
		instances++
	}
	return instances + 1 + len(s.formers) + len(s.isolated.formers)
}

// look is what the instances take, in bytes, and how often they were called. It is
// false while one is being asked.
func (a *aside) look() (memory uint64, calls int, ok bool) {
	if !a.mu.TryLock() {
		return 0, 0, false
	}
	defer a.mu.Unlock()
	for _, s := range a.both() {
		if s.Inst != nil {
			memory, calls = memory+s.Inst.Bytes(), calls+s.Inst.Calls()
		}
	}
	return memory, calls, true
}

// rest gives the instances back, unless one is being asked. Whoever asks next is answered
// late.
func (a *aside) rest() {
	if a.mu.TryLock() {
		defer a.mu.Unlock()
		for _, s := range a.both() {
			s.drop()
		}
	}
}

// Rouse starts an instance after a rest. If it fails, the pod's cycle will say so.
func (v *Version) Rouse() {
	v.asked.Store(true)
	s := v.lock()
	defer s.unlock()
	if v.Resting.Load() && !s.closed {
		_ = s.live("")
	}
}
