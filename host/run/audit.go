// SPDX-License-Identifier: Apache-2.0

package run

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/intern"
	"github.com/berth-scheduler/berth/host/metrics"
	"github.com/berth-scheduler/berth/host/world"
)

// One look-up of 2^SamplingBits is a sample. At most maxSamples are kept until the
// next audit. One costs some 20 ms of one core, most of them to start a Go guest, so
// each comes after twice the time of the one before, up to auditAtMost. It begins no comparison after AuditTime.
const (
	SamplingBits = 10
	maxSamples   = 16
	auditAfter   = 30 * time.Second
	auditAtMost  = 8 * time.Minute
	AuditTime    = 5 * time.Second
)

// audit compares samples of what a memo answered with what a fresh instance says.
// Purity is the author's word: this is how a wrong one is noticed. It is safe for
// concurrent use.
type audit struct {
	mu      sync.Mutex // guards what follows
	samples []sample
	strings *intern.Table // of the samples' records
	next    time.Time     // no audit begins before
	pause   time.Duration // before the one after that
	busy    bool          // one is under way, with an instance of its own
}

// sample is an answer of the memo with what it follows from.
type sample struct {
	pod, node []byte
	verdict   *guest.Verdict // nil: none was known
	score     *int64
}

// sample takes an answer for the next audit, if it is the memo's, and begins one
// if it is time.
func (cp *CyclePolicy) sample(c *world.Scene, slot uint32, ni fwk.NodeInfo) {
	row := cp.known.row
	if row == nil || c.World.Closed.Load() || !cp.audit.wants(c.World.Clock()) {
		return
	}
	s := sample{pod: []byte(row.key)}
	if n, ok := row.Verdict(slot, ni.GetGeneration()); ok && cp.filters {
		v := cp.known.verdicts.At(n)
		s.verdict = &v
	}
	if score, ok := row.Score(slot, ni.GetGeneration()); ok {
		s.score = &score
	}
	var strings *intern.Table
	if s.node, strings = cp.views.cloneRecord(slot, ni); s.node == nil || strings != row.strings || s.verdict == nil && s.score == nil {
		return
	}
	if batch := cp.audit.add(s, strings, c.World.Clock()); batch != nil && cp.Retain() {
		v := cp.Version
		c.World.Closing.Go(func() {
			defer v.Release()
			defer v.audit.done()
			v.auditSamples(batch, strings, time.Now().Add(AuditTime))
		})
	}
}

// cloneRecord is a copy of a node's record, if it is up to date.
func (x *views) cloneRecord(slot uint32, ni fwk.NodeInfo) ([]byte, *intern.Table) {
	r := x.lock()
	defer x.mu.Unlock()
	if int(slot) >= len(r.nodes) || r.nodes[slot].packed == nil || r.versions.Of(slot, ni.GetGeneration()) == 0 {
		return nil, nil
	}
	return slices.Clone(r.record(&r.nodes[slot])), r.strings
}

// wants says whether a sample would be kept, or an audit begin with it.
func (a *audit) wants(now time.Time) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return len(a.samples) < maxSamples || !now.Before(a.next) && !a.busy
}

// add keeps a sample. It returns the samples for an audit when it is time for one.
func (a *audit) add(s sample, strings *intern.Table, now time.Time) []sample {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.strings != strings {
		a.strings, a.samples = strings, nil
	}
	if len(a.samples) < maxSamples {
		a.samples = append(a.samples, s)
	}
	if now.Before(a.next) || a.busy {
		return nil
	}
	a.busy = true
	a.pause = min(max(2*a.pause, auditAfter), auditAtMost)
	a.next = now.Add(a.pause)
	batch := a.samples
	a.samples = nil
	return batch
}

// close drops the samples and their table of strings.
func (a *audit) close() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.samples, a.strings = nil, nil
}

func (a *audit) done() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.busy = false
}

// auditSamples asks a new instance, which has seen nothing yet, for all of them in
// another order, and then once more in yet another: an answer that goes by what
// was asked before differs in one of the rounds. The first that does ends the
// memo.
func (v *Version) auditSamples(batch []sample, strings *intern.Table, until time.Time) {
	over := func() bool { return v.ending() || v.memo.whyOff() != "" || time.Now().After(until) }
	if over() {
		return
	}
	in, err := v.startInstance(context.Background(), guest.Options{Strings: strings})
	if err != nil {
		v.World.Logger.Error(err, "Check the answer cache", "policy", v.Name)
		return
	}
	defer func() { _ = in.Close() }()
	shuffle := func(list []sample) {
		rand.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	}
	once := len(batch)
	batch = append(batch, batch...)
	shuffle(batch[:once])
	shuffle(batch[once:])
	for i := range batch {
		if over() {
			return
		}
		cycle := uint64(i + 1)
		difference := v.compare(in, cycle, &batch[i])
		if difference == nil {
			difference = in.EndCycle(cycle)
		}
		if _, failed := guest.AsFault(difference); failed {
			// The memo's answer may have had the fuel of a whole chunk, or more free memory. A tenant's pod can be made to need that.
			pod := batch[i].pod
			if rest := slices.DeleteFunc(batch[:once], func(s sample) bool { return slices.Equal(s.pod, pod) }); len(rest) > 0 {
				_ = in.Close()
				v.auditSamples(rest, strings, until)
			}
			return
		}
		if difference == nil {
			if i >= once {
				metrics.MemoAudits.WithLabelValues(v.Name, "same").Inc()
			}
			continue
		}
		metrics.MemoAudits.WithLabelValues(v.Name, "different").Inc()
		why := "the policy is declared pure, but gives different answers: " + difference.Error() + "; they aren't cached any more"
		v.memo.turnOff(why)
		v.World.Logger.Error(nil, "Answer cache is off", "policy", v.Name, "digest", v.Module.Digest, "reason", why)
		v.Keeper.Report(v)
		return
	}
}

// compare asks an instance for an answer of the memo. The error says how it differs, or is
// the instance's fault.
func (v *Version) compare(in *guest.Instance, cycle uint64, s *sample) error {
	if err := in.GC(); err != nil { // some pods take much memory
		return err
	}
	if err := in.SetPod(s.pod); err != nil {
		return err
	}
	ref, err := in.ScratchNode(0, s.node)
	if err != nil {
		return err
	}
	call := guest.Call{Cycle: cycle}
	var r guest.Result
	ask := func(p abi.Point, nodes ...guest.NodeRef) error {
		call.Point, call.Nodes = p, nodes
		if err := in.Call(&call, &r); err != nil || r.Code == abi.Success {
			return err
		}
		return fmt.Errorf("%s said %s", p, r.Code)
	}
	if v.Points[abi.PreFilter] {
		if err := in.Call(&guest.Call{Point: abi.PreFilter, Cycle: cycle}, &r); err != nil {
			return err
		}
		call.State = r.State
	}
	if s.verdict != nil {
		if err := ask(abi.Filter, ref); err != nil {
			return err
		}
		if got := r.Verdicts[0]; got.Code != s.verdict.Code || !slices.Equal(got.Reasons, s.verdict.Reasons) {
			return fmt.Errorf("filter said %s %q instead of %s %q", got.Code, got.Reasons, s.verdict.Code, s.verdict.Reasons)
		}
	}
	if s.score == nil {
		return nil
	}
	if v.Points[abi.PreScore] {
		if err := ask(abi.PreScore); err != nil {
			return err
		}
		call.State = cmp.Or(r.State, call.State)
	}
	if err := ask(abi.Score, ref); err != nil {
		return err
	}
	if r.Verdicts[0].Code != abi.Success || r.Scores[0] != *s.score {
		return fmt.Errorf("score said %s %d instead of %d", r.Verdicts[0].Code, r.Scores[0], *s.score)
	}
	return nil
}

// sampling picks the look-ups of a cycle by which memos are audited: those of each number that ends
// in certain bits, which differ from cycle to cycle.
type sampling struct{ mask, bits uint64 }

func samplingOf(c *world.Scene) sampling {
	const golden = 0x9e3779b97f4a7c15
	return sampling{math.MaxUint64 >> c.World.Sampling, c.ID * golden >> c.World.Sampling}
}

func (s sampling) has(n uint32) bool { return uint64(n)&s.mask == s.bits }
