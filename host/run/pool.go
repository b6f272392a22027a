// SPDX-License-Identifier: Apache-2.0

package run

import (
	"context"
	"sync"
	"time"

	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/intern"
	"github.com/berth-scheduler/berth/host/metrics"
	"github.com/berth-scheduler/berth/host/world"
)

// pool holds further instances of a pure policy: who finds the version's own one
// busy takes another, so that Filter's and Score's goroutines needn't wait for
// each other where there are cores for all of them. It grows, one instance at a
// time and off the scheduling path, when somebody had to wait.
//
// All of them share the version's views and its table of strings. What one of
// them can't answer plainly, by a fault, an intent or a refusal, is asked of the
// version's own instance: faults are charged as if there were no other. It is safe
// for concurrent use.
type pool struct {
	mu       sync.Mutex
	size     int // most instances, besides the version's own
	made     int
	starting bool
	idle     []*worker
	closed   bool
}

// worker is one of them. Who took it from the pool may use it.
type worker struct {
	inst    *guest.Instance
	strings *intern.Table
	cycle   uint64 // whose pod it knows
	served  string // that pod's namespace
	chunk   int    // of the next call in this cycle
	calls   int
	result  guest.Result
	refs    []guest.NodeRef
	pending []pendingNode
}

// take gives an idle worker that knows the cycle's pod; nil if there is none.
// Having none, it starts one for the next time.
func (p *pool) take(v *Version, c *world.Scene) *worker {
	strings := v.views.table()
	p.mu.Lock()
	var w *worker
	for w == nil && len(p.idle) > 0 {
		w = p.idle[len(p.idle)-1]
		p.idle = p.idle[:len(p.idle)-1]
		if w.strings != strings { // of an epoch that is over
			p.discard(w)
			w = nil
		}
	}
	start := w == nil && !p.starting && !p.closed && p.made < p.size
	p.starting = p.starting || start
	p.mu.Unlock()
	if start {
		p.start(v)
	}
	if w == nil || w.cycle == c.ID {
		return w
	}
	w.cycle, w.served, w.chunk = c.ID, c.Pod.Namespace, 1
	if w.calls++; w.calls%gcEvery == 0 && w.inst.GC() != nil || v.views.setPod(w.inst, c) != nil {
		p.lose(w)
		return nil
	}
	return w
}

// start makes a worker in the background.
func (p *pool) start(v *Version) {
	if v.World.Closed.Load() || !v.Retain() {
		p.mu.Lock()
		p.starting = false
		p.mu.Unlock()
		return
	}
	v.World.Closing.Go(func() {
		defer v.Release()
		w := &worker{strings: v.views.table()}
		inst, err := v.startInstance(context.Background(), guest.Options{Strings: w.strings, Log: v.logFor(&w.served)})
		p.mu.Lock()
		defer p.mu.Unlock()
		p.starting = false
		if err != nil {
			p.size = 0 // it will not do better the next time
			v.Log("", abi.LogError, "another instance: "+err.Error())
			return
		}
		metrics.Instances.WithLabelValues(v.Name).Inc()
		p.made++
		w.inst = inst
		p.put(w)
	})
}

// give returns a worker.
func (p *pool) give(w *worker) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.put(w)
}

// lose returns a worker that can't be used any more.
func (p *pool) lose(w *worker) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.discard(w)
}

func (p *pool) put(w *worker) {
	if p.closed || w.inst.Dead() {
		p.discard(w)
		return
	}
	p.idle = append(p.idle, w)
}

func (p *pool) discard(w *worker) {
	_ = w.inst.Close()
	p.made--
}

// rest ends the workers that nobody uses.
func (p *pool) rest() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, w := range p.idle {
		p.discard(w)
	}
	p.idle = nil
}

// close is rest for good.
func (p *pool) close() {
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
	p.rest()
}

// memory is what the workers' guests take that nobody uses, in bytes.
func (p *pool) memory() (sum uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, w := range p.idle {
		sum += w.inst.MemoryBytes()
	}
	return sum
}

// table is the table of strings of this epoch.
func (x *views) table() *intern.Table {
	r := x.lock()
	defer x.mu.Unlock()
	return r.strings
}

// either gives the policy's own instance, or, if somebody has that and the policy's answers
// come from pod and node alone, a worker. only says that no worker may be asked. A policy
// that has failed for the rest of the cycle is asked on none: then that is the answer.
func (cp *CyclePolicy) either(c *world.Scene, only bool) (*session, *worker, *guest.Fault) {
	if s := cp.tryLock(); s != nil {
		return s, nil, nil
	}
	failed, alone := cp.trouble()
	if failed != nil {
		return nil, nil, failed
	}
	if !only && cp.known.row != nil && !cp.Points[abi.PreFilter] && !cp.Points[abi.PreScore] {
		if w := cp.pool.take(cp.Version, c); w != nil {
			if alone {
				w.chunk = 1
			}
			return nil, w, nil
		}
	}
	return cp.lock(), nil, nil
}

// filterBeside evaluates a node and those behind it on a worker, which it gives
// back. It is false if the version's own instance is to be asked.
func (cp *CyclePolicy) filterBeside(w *worker, c *world.Scene, slot uint32, ni fwk.NodeInfo) (guest.Verdict, bool) {
	x := &c.World.Index
	w.pending = append(w.pending[:0], pendingNode{slot, ni})
	if c.Order == nil { // else those behind it may not be wanted
		for i := 1; len(w.pending) < w.chunk && i <= w.chunk*goAlong && i < x.Nodes(); i++ {
			s, other := x.At(x.After(slot, i))
			if _, ok := cp.known.verdict(s, other.GetGeneration()); !ok {
				w.pending = append(w.pending, pendingNode{s, other})
			}
		}
	}
	if !cp.askBeside(w, c, abi.Filter) {
		return guest.Verdict{}, false
	}
	var verdict guest.Verdict
	for j, n := range w.pending {
		said := cp.keepVerdict(n.slot, w.refs[j].Version(), &w.result, j)
		if j == 0 {
			verdict = said
		}
	}
	cp.pool.give(w)
	return verdict, true
}

// scoreBeside is filterBeside for scores.
func (ps *policyScores) scoreBeside(w *worker, set *scoreSet, pos int) bool {
	w.pending = w.pending[:0]
	var places [MaxChunk]int
	for i := pos; i < len(set.nodes) && i <= pos+w.chunk*goAlong && len(w.pending) < w.chunk; i++ {
		if set.slots[i] == noSlot || i > pos && ps.raw.Has(i) {
			continue
		}
		places[len(w.pending)] = i
		w.pending = append(w.pending, pendingNode{set.slots[i], set.nodes[i]})
	}
	if !ps.cp.askBeside(w, set.scene, abi.Score) {
		return false
	}
	for j := range w.pending {
		if w.result.Verdicts[j].Code == abi.Success {
			ps.keep(set, places[j], w.refs[j].Version(), &w.result, j)
		}
	}
	ps.cp.pool.give(w)
	return ps.raw.Has(pos)
}

// askBeside makes one call on a worker. If the answer isn't a plain one, it is
// false and the worker is lost.
func (cp *CyclePolicy) askBeside(w *worker, c *world.Scene, p abi.Point) bool {
	w.refs = w.refs[:0]
	for _, n := range w.pending {
		ref, misleads, err := cp.views.resident(w.inst, n.slot, n.node, false, false)
		if err != nil {
			cp.pool.lose(w)
			return false
		}
		if misleads && len(w.refs) == 0 {
			cp.pool.give(w)
			return false
		}
		if misleads {
			break
		}
		if w.refs = append(w.refs, ref); w.inst.Enough() {
			break
		}
	}
	w.pending = w.pending[:len(w.refs)]
	start := time.Now()
	err := w.inst.Call(&guest.Call{Point: p, Cycle: c.ID, Nodes: w.refs}, &w.result)
	if err != nil || w.result.Code != abi.Success || len(w.result.Intents) > 0 {
		cp.pool.lose(w)
		return false
	}
	cp.meters.called(p, start, w.inst.LastFuel())
	cp.meters.answered(p, w.result.Verdicts, true)
	w.chunk = min(2*w.chunk, MaxChunk)
	return true
}
