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
	"k8s.io/klog/v2"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/clip"
	"github.com/berth-scheduler/berth/host/engine"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/metrics"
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
// Whoever knows a pod on which a policy fails could have it quarantined for everybody. So each
// namespace has its own quarantine, whose length follows from its own faults. If the policy works
// for no other namespace, that quarantine is also the policy's state, which outlives a restart.
type Health struct {
	troubled atomic.Bool // there may be a quarantine: else nobody needs mu to know

	mu     sync.Mutex
	faults faults
}

// faults are what counts of those of a version, and the quarantines that they led to.
type faults struct {
	served [2]served        // the last two namespaces for which it worked
	spells map[string]spell // by namespace; "" is for faults without a pod, and holds for all
	rows   [64]int          // by point: faults in a row of all namespaces, while it works for none
	state  spell            // the last that became the policy's state
	forAll bool             // state is the spell of ""
}

// Quarantine is one that begins.
type Quarantine struct {
	Namespace string // "": all
	For       time.Duration
	Times     int  // in a row
	Alone     bool // it isn't the policy's state
}

// served is a namespace for which the policy worked, and when.
type served struct {
	namespace string
	at        time.Time
}

// spell is faults without a success between them.
type spell struct {
	row, rounds int       // faults and quarantines
	cause       abi.Point // of the last fault
	pod         string    // whose fault began the quarantine
	loaded      bool      // it is from before a restart: cause isn't known
	until       time.Time // the end of the quarantine, or the last fault
}

// endsAt says whether a success at a point ends the spell.
func (s spell) endsAt(p abi.Point) bool { return s.cause == p || s.loaded }

func (s spell) String() string {
	const longest = 63 // of generated names. Longer ones would leave no room for the fault
	said := "until " + s.until.UTC().Format(time.RFC3339)
	if s.pod != "" {
		said += " (pod " + clip.Dotted(s.pod, longest) + ")"
	}
	return said
}

// manySpells is from how many on old spells are forgotten.
const manySpells = 256

// faultOf is FaultAt for a pod of a namespace. One that is very large never sets the policy's state.
func (h *Health) faultOf(p abi.Point, namespace, pod string, large bool, now time.Time) (q Quarantine) {
	h.mu.Lock()
	defer h.mu.Unlock()
	f := &h.faults
	if f.outFor(namespace, now) { // the attempt was under way
		return q
	}
	if len(f.spells) >= manySpells {
		maps.DeleteFunc(f.spells, func(_ string, s spell) bool { return now.Sub(s.until) > QuarantineMax })
	}
	broken := !large && !f.worksBeside(namespace, now)
	if broken {
		f.rows[p]++
	}
	last := f.spells[namespace]
	s := spell{row: last.row + 1, cause: p, until: now}
	failsHere := s.row >= QuarantineAfter || last.rounds > 0 // after a quarantine, one fault is enough
	failsEverywhere := broken && (f.rows[p] >= QuarantineAfter || now.Before(f.state.until))
	if failsHere || failsEverywhere {
		q = Quarantine{Namespace: namespace, For: pace.Backoff(QuarantineBase, QuarantineMax, last.rounds), Times: last.rounds + 1}
		s = spell{rounds: q.Times, cause: p, pod: pod, until: now.Add(q.For)}
		// Many namespaces may fail within moments, and each new state is written down.
		if q.Alone = namespace != "" && (!broken || s.until.Sub(f.state.until) < QuarantineBase); !q.Alone {
			f.state, f.forAll = s, namespace == ""
		}
		f.rows[p] = 0
		h.troubled.Store(true)
	}
	f.set(namespace, s)
	return q
}

func (f *faults) set(namespace string, s spell) {
	if f.spells == nil {
		f.spells = map[string]spell{}
	}
	f.spells[namespace] = s
}

func (f *faults) worksBeside(namespace string, now time.Time) bool {
	return slices.ContainsFunc(f.served[:], func(s served) bool {
		return s.namespace != "" && s.namespace != namespace && now.Sub(s.at) < worksFor
	})
}

func (f *faults) outForAll(now time.Time) bool { return f.forAll && now.Before(f.state.until) }

func (f *faults) outFor(namespace string, now time.Time) bool {
	s := f.spells[namespace]
	return s.rounds > 0 && now.Before(s.until) || f.outForAll(now)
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
	f.end(namespace, p)
	h.troubled.Store(len(f.spells) > 0 || now.Before(f.state.until))
}

// quarantinedFor says whether the policy is out for the pods of a namespace, and whether
// not for all.
func (h *Health) quarantinedFor(namespace string, now time.Time) (out, alone bool) {
	if !h.troubled.Load() {
		return false, false
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	out = h.faults.outFor(namespace, now)
	return out, out && !h.faults.outForAll(now)
}

// FaultAt notes a cycle that had a fault, or a call beside the cycles at one of their
// points. It returns how long the policy is quarantined from now, 0 if no quarantine begins, and for
// which time in a row.
func (h *Health) FaultAt(p abi.Point, now time.Time) (d time.Duration, times int) {
	q := h.faultOf(p, "", "", false, now)
	return q.For, q.Times
}

// Restore sets a quarantine from before a restart. times is as somebody may have
// written it.
func (h *Health) Restore(times int, until time.Time, namespace string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	f := &h.faults
	f.state, f.forAll = spell{rounds: max(times, 1), until: until, loaded: true}, namespace == ""
	f.set(namespace, f.state)
	h.troubled.Store(true)
}

// Scope is what the status says of the namespaces whose pods the policy is in quarantine for, "" if there
// are none. A quarantine for all has no count.
func (h *Health) Scope(now time.Time) (said string, count int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	f := &h.faults
	if f.outForAll(now) {
		return "quarantined for all namespaces", 0
	}
	var out []string
	for namespace, s := range f.spells {
		if f.outFor(namespace, now) {
			out = append(out, namespace+" "+s.String())
		}
	}
	if len(out) == 0 {
		return "", 0
	}
	return "quarantined for namespaces: " + firstFew(out), len(out)
}

// OkAt notes a cycle without a fault, or a call beside the cycles.
func (h *Health) OkAt(p abi.Point) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.faults.rows[p] = 0
	if h.faults.end("", p); h.faults.state.endsAt(p) {
		h.faults.state.rounds = 0
	}
}

func (f *faults) end(namespace string, success abi.Point) {
	if f.spells[namespace].endsAt(success) {
		delete(f.spells, namespace)
	}
}

// onProbation says whether the policy hasn't worked since it was Quarantined.
func (h *Health) onProbation(now time.Time) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.faults.state.rounds > 0 && !now.Before(h.faults.state.until)
}

// Quarantined says whether that is the policy's state at this time.
func (h *Health) Quarantined(now time.Time) bool {
	if !h.troubled.Load() {
		return false
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	return now.Before(h.faults.state.until)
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
	now, about := v.World.Clock(), klog.KObj(pod)
	q := v.Health.faultOf(at, about.Namespace, about.Name, f.Large, now)
	if q.For == 0 {
		return
	}
	metrics.Quarantines.WithLabelValues(v.Name).Inc()
	v.Keeper.Quarantine(v, q, fmt.Sprintf("faults in %d attempts in a row, the last one %v", QuarantineAfter, f))
	v.showQuarantine(now, q.For)
}

// OutFor says whether a version isn't asked about a pod, because it is in quarantine.
func (v *Version) OutFor(pod *v1.Pod, now time.Time) bool {
	out, _ := v.Health.quarantinedFor(world.NamespaceOf(pod), now)
	return out
}
