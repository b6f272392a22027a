// SPDX-License-Identifier: Apache-2.0

package run

import (
	"context"
	"sync"
	"time"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/metrics"
	"github.com/berth-scheduler/berth/host/world"
)

// pool holds further instances of a pure policy: who finds the version's own one
// busy takes another, so that Filter's and Score's goroutines needn't wait for
// each other where there are cores for all of them. It grows, one instance at a
// time and off the scheduling path, when somebody had to wait.
//
// All of them share the version's views and its table of strings, and are asked as the version's
// own instance is: see Part.byNode. It is safe for concurrent use.
type pool struct {
	mu       sync.Mutex
	size     int // most instances, besides the version's own
	made     int
	starting bool
	failed   time.Time // when a start or a worker did
	paused   time.Time // when memory was short
	idle     []*worker
	closed   bool
}

// poolRetry is how long a pool doesn't grow after a start or a worker has failed. Neither counts for the
// policy's restarts, so a module could else fail on hundreds of workers in one attempt.
const poolRetry = time.Minute

// worker is an instance of a pool. Who took it from the pool may use it.
type worker struct {
	session
	started time.Time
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
		if !w.inst.Shares(strings) { // of an epoch that is over
			p.discard(w)
			w = nil
		}
	}
	start := w == nil && !p.starting && !p.closed && p.made < p.size && time.Since(later(p.failed, p.paused)) > poolRetry && v.appetite.roomy()
	p.starting = p.starting || start
	p.mu.Unlock()
	if start {
		p.start(v)
	}
	if w == nil || w.podCycle == c.ID {
		return w
	}
	w.restarts.served = c.Pod.Namespace
	if w.cycles++; (w.cycles%gcEvery == 0 || w.inst.Litters()) && w.inst.GC() != nil || w.setPod(c) != nil {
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
		w := &worker{session{Version: v, shown: &v.views}, time.Now()}
		inst, err := v.startInstance(context.Background(), guest.Options{Strings: v.views.table(), Log: v.logFor(&w.restarts.served), Dropped: v.dropped})
		p.mu.Lock()
		defer p.mu.Unlock()
		p.starting = false
		if err != nil {
			p.failed = time.Now()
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
	outdated := !w.inst.Shares(w.views.table()) // which isn't its failure
	p.mu.Lock()
	defer p.mu.Unlock()
	if !outdated {
		p.failed = time.Now()
	}
	p.discard(w)
}

func (p *pool) put(w *worker) {
	if p.closed || w.inst.Dead() || w.started.Before(p.paused) {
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

// pause is rest, also for the workers that are in use, once they are given back.
func (p *pool) pause() {
	p.mu.Lock()
	p.paused = time.Now()
	p.mu.Unlock()
	p.rest()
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
		sum += w.inst.Bytes()
	}
	return sum
}
