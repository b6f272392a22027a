// SPDX-License-Identifier: Apache-2.0

package evictor

import (
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/metrics"
)

// Hundreds of pods can each choose the same gang of thousands. Each victim of each takes a goroutine until its
// turn, and 200 bytes until it is gone. Without these limits, one tenant could use up the scheduler's memory.
const (
	// MaxEnding is how many victims a preemption waits for that were terminating when they were chosen. It is more than a usual node has.
	MaxEnding = 128
	// MaxUnderWay is the number of unfinished evictions at which a line is full. Each preemption enters as a whole.
	MaxUnderWay = abi.MaxVictims
	// FewVictims still enter a full line. If their turn doesn't come, Refusing has the pod look for others.
	FewVictims = 16
	// maxDropped is how many dropped victims are known by UID. Unlike failed ones, they cost no request.
	maxDropped = 128
)

// fewEnding are the victims within MaxEnding. Those on the nominated nodes are kept first.
func (p *Preemption) fewEnding() []Victim {
	var running, near, far []Victim
	nominated := sets.New(p.Nodes...)
	for _, v := range p.Victims {
		switch {
		case v.running():
			running = append(running, v)
		case nominated.Has(v.Node):
			near = append(near, v)
		default:
			far = append(far, v)
		}
	}
	ending := append(near, far...)
	return append(running, ending[:min(len(ending), MaxEnding)]...)
}

// lineName has the namespaces of a crew's line.
type lineName struct{ preemptor, victim string }

func (p *Preemption) lineOf(v Victim) lineName { return lineName{p.Pods[0].Namespace, v.Pod.Namespace} }

// admit counts the victims of a preemption in their lines. If too many are for full lines, it takes none: they may be a gang.
func (e *Evictor) admit(p *Preemption) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	excess := 0
	for _, v := range p.Victims {
		if v.running() && e.underWay[p.lineOf(v)] >= MaxUnderWay {
			excess++
		}
	}
	if excess > FewVictims {
		return false
	}
	for _, v := range p.Victims {
		e.count(p, v, 1)
	}
	return true
}

func (e *Evictor) count(p *Preemption, v Victim, by int) {
	if line := p.lineOf(v); v.running() {
		if e.underWay[line] += by; e.underWay[line] == 0 {
			delete(e.underWay, line)
		}
	}
}

// Postponed is why a preemption evicts nobody.
const Postponed = "too many evictions for pods of this namespace are under way, so the pod is tried again later"

// postpone holds the pods of a preemption that wasn't admitted. It isn't a failure, or Refusing would have others evicted.
func (e *Evictor) postpone(r *record) {
	r.withdraw()
	metrics.Evictions.WithLabelValues(r.Policy, metrics.EvictionResults[dropped]).Add(float64(r.staying))
	r.Handle.EventRecorder().Eventf(r.Object, nil, v1.EventTypeWarning, delayedReason, "Preempting", "policy %s: %s", r.Policy, Postponed)
	e.releaseAfter(e.lasts, r)
}
