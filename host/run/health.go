// SPDX-License-Identifier: Apache-2.0

package run

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	v1 "k8s.io/api/core/v1"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/engine"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/pace"
	"github.com/berth-scheduler/berth/host/world"
)

// A policy is quarantined after this many attempts with a fault in a row, first
// for QuarantineBase, then twice as long each time, at most QuarantineMax.
const (
	QuarantineAfter = 5
	QuarantineBase  = 10 * time.Second
	QuarantineMax   = 5 * time.Minute
)

// InCycles stands for the points of a cycle, which count together. Each point
// beside the cycles counts for itself: what works at one point doesn't make up
// for what is broken at another.
const InCycles = abi.Describe

// worksFor is how long a policy that worked for one namespace is taken to work, so that
// what it does wrong for another namespace's pods is a matter of these pods.
const worksFor = time.Minute

// Health counts the faults of a version. It is safe for concurrent use.
//
// Whoever knows a pod on which a policy fails could have it quarantined for everybody. So
// while it works for others it is quarantined for the pods of that namespace alone, and
// else for those of all namespaces in which it failed: others are still tried.
type Health struct {
	troubled atomic.Bool // there may be a quarantine: else nobody needs mu to know

	mu     sync.Mutex
	faults faults
}

// faults are what counts of those of a version, and the quarantines that they led to.
type faults struct {
	served [2]served // the last two namespaces for which it worked
	alone  map[string]spell
	rows   [64]int   // by point: attempts with a fault in a row
	rounds int       // quarantines in a row
	cause  abi.Point // of the last one
	loaded bool      // it is from before a restart: cause isn't known
	until  time.Time
	failed map[string]bool // the namespaces of the faults that count; nil: all

	probation map[string]bool // the namespaces of the last quarantine, whatever has worked for them since; nil: all
}

// served is a namespace for which the policy worked, and when.
type served struct {
	namespace string
	at        time.Time
}

// spell is what a policy does wrong for one namespace.
type spell struct {
	row, rounds int
	cause       abi.Point // of the last fault: only a success there ends the spell
	until       time.Time
}

// maxSpells is for how many namespaces a policy can be quarantined alone; with more it
// isn't a matter of theirs.
const maxSpells = 256

// faultOf is FaultAt for a pod of a namespace. alone says that the quarantine is for that
// namespace only, as it always is for a pod that is very large.
func (h *Health) faultOf(p abi.Point, namespace string, large bool, now time.Time) (d time.Duration, times int, alone bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	d, times, alone = h.faults.add(p, namespace, large, now)
	if d > 0 {
		h.troubled.Store(true)
	}
	return d, times, alone
}

func (f *faults) add(p abi.Point, namespace string, large bool, now time.Time) (d time.Duration, times int, alone bool) {
	others := large
	for _, s := range f.served {
		others = others || s.namespace != "" && s.namespace != namespace && now.Sub(s.at) < worksFor
	}
	if len(f.alone) >= maxSpells {
		maps.DeleteFunc(f.alone, func(_ string, s spell) bool { return now.Sub(s.until) > QuarantineMax })
	}
	s, known := f.alone[namespace]
	if !others || namespace == "" || !known && len(f.alone) >= maxSpells {
		d, times = f.addForAll(p, namespace, now)
		return d, times, false
	}
	if s.row++; s.row >= QuarantineAfter || s.rounds > 0 {
		d = quarantineFor(s.rounds)
		s = spell{rounds: s.rounds + 1, until: now.Add(d)}
	}
	if f.alone == nil {
		f.alone = map[string]spell{}
	}
	s.cause = p
	f.alone[namespace] = s
	return d, s.rounds, true
}

// okOf is OkAt for a pod of a namespace.
func (h *Health) okOf(p abi.Point, namespace string, now time.Time) {
	h.OkAt(p)
	h.mu.Lock()
	defer h.mu.Unlock()
	f := &h.faults
	if f.served[0].namespace != namespace {
		f.served[1] = f.served[0]
	}
	f.served[0] = served{namespace, now}
	if f.alone[namespace].cause == p {
		delete(f.alone, namespace)
	}
	delete(f.failed, namespace)
	h.troubled.Store(len(f.alone) > 0 || now.Before(f.until))
}

// quarantinedFor says whether the policy is out for the pods of a namespace, and whether
// for them alone.
func (h *Health) quarantinedFor(namespace string, now time.Time) (out, alone bool) {
	if !h.troubled.Load() {
		return false, false
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if now.Before(h.faults.until) && (h.faults.failed == nil || namespace == "" || h.faults.failed[namespace]) {
		return true, false
	}
	alone = len(h.faults.alone) > 0 && now.Before(h.faults.alone[namespace].until)
	return alone, alone
}

// quarantineFor is how long a quarantine lasts after so many in a row.
func quarantineFor(rounds int) time.Duration {
	return pace.Backoff(QuarantineBase, QuarantineMax, rounds)
}

// FaultAt notes a cycle that had a fault, or a call beside the cycles at one of their
// points. It returns how long the policy is quarantined from now, 0 if it is not, and for
// which time in a row.
func (h *Health) FaultAt(p abi.Point, now time.Time) (d time.Duration, times int) {
	d, times, _ = h.faultOf(p, "", false, now)
	return d, times
}

// addForAll counts a fault that isn't a matter of its pod's namespace alone.
func (f *faults) addForAll(p abi.Point, namespace string, now time.Time) (d time.Duration, times int) {
	out := now.Before(f.until)
	if f.rows[p] == 0 && !out {
		if namespace != "" && f.probation != nil && !f.probation[namespace] {
			f.rounds = 0
		}
		f.failed = map[string]bool{}
	}
	switch {
	case namespace == "" || len(f.failed) >= maxSpells:
		f.failed = nil
	case f.failed != nil:
		f.failed[namespace] = true
		if out {
			if f.probation != nil {
				f.probation[namespace] = true
			}
			return 0, 0 // the first fault of this namespace, whose pods were still tried
		}
	}
	f.rows[p]++
	if f.rows[p] < QuarantineAfter && f.rounds == 0 {
		return 0, 0
	}
	d = quarantineFor(f.rounds)
	f.rounds++
	f.rows[p] = 0
	f.cause, f.loaded, f.probation = p, false, maps.Clone(f.failed)
	f.until = now.Add(d)
	return d, f.rounds
}

// Restore sets a quarantine from before a restart. times is as somebody may have
// written it.
func (h *Health) Restore(times int, until time.Time, namespaces []string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.faults.rounds, h.faults.until, h.faults.loaded, h.faults.failed = max(times, 1), until, true, nil
	if len(namespaces) > 0 {
		h.faults.failed = map[string]bool{}
	}
	for _, n := range namespaces {
		h.faults.failed[n] = true
	}
	h.faults.probation = maps.Clone(h.faults.failed)
	h.troubled.Store(true)
}

// Namespaces are those for whose pods the policy is in quarantine; none: all.
func (h *Health) Namespaces() []string {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.faults.failed != nil && len(h.faults.failed) == 0 {
		return []string{""} // it has worked for each of them since, which mustn't read as all
	}
	return slices.Sorted(maps.Keys(h.faults.failed))
}

// Scope is what the status says of the namespaces whose pods the policy is in quarantine for, "" if there are none.
func (h *Health) Scope(now time.Time) string {
	h.mu.Lock()
	defer h.mu.Unlock()
	var out []string
	if now.Before(h.faults.until) {
		if h.faults.failed == nil {
			return "quarantined for all namespaces"
		}
		out = slices.DeleteFunc(slices.Collect(maps.Keys(h.faults.failed)), func(n string) bool { return n == "" }) // see Namespaces
	}
	for namespace, s := range h.faults.alone {
		if now.Before(s.until) {
			out = append(out, namespace)
		}
	}
	if len(out) == 0 {
		return ""
	}
	return "quarantined for namespaces: " + firstFew(out)
}

// OkAt notes a cycle without a fault, or a call beside the cycles.
func (h *Health) OkAt(p abi.Point) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.faults.rows[p] = 0
	if h.faults.cause == p || h.faults.loaded {
		h.faults.rounds = 0
	}
}

// onProbation says whether one more fault quarantines the policy again.
func (h *Health) onProbation(now time.Time) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.faults.rounds > 0 && !now.Before(h.faults.until)
}

// Quarantined says whether the policy is out at this time. After its time is
// over the policy is on probation: one more fault quarantines it again.
func (h *Health) Quarantined(now time.Time) bool {
	if !h.troubled.Load() {
		return false
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	return now.Before(h.faults.until)
}

// FaultedAt reports a fault that counts at a point and quarantines the policy if it has had
// too many in a row.
func (v *Version) FaultedAt(at abi.Point, f *guest.Fault, pod *v1.Pod) {
	v.Keeper.LogFault(v, f, pod)
	if errors.Is(f, engine.ErrCode) { // no fault of the policy's
		v.lost()
		return
	}
	v.NoteFault(at, "last fault: "+f.Error())
	if at == abi.QueueingHint {
		return // whoever made the event isn't the pod that waits, and it costs a wake-up
	}
	if f.Foreign || f.Unprepared || f.Long {
		return // others can cause these. MakingShare bounds the time of long searches for victims
	}
	d, times, alone := v.Health.faultOf(at, world.NamespaceOf(pod), f.Large, v.World.Clock())
	switch {
	case d == 0:
	case alone:
		v.Keeper.QuarantineFor(v, pod.Namespace, d)
		v.reportLater() // the fault may have been reported before it counted
		time.AfterFunc(d, v.reportLater)
	default:
		v.Keeper.Quarantine(v, d, times, fmt.Sprintf("faults in %d attempts in a row, the last one %v", QuarantineAfter, f))
	}
}

// OutFor says whether a version isn't asked about a pod, because it is in quarantine.
func (v *Version) OutFor(pod *v1.Pod, now time.Time) bool {
	out, _ := v.Health.quarantinedFor(world.NamespaceOf(pod), now)
	return out
}
