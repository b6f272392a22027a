// SPDX-License-Identifier: Apache-2.0

package record

import (
	"context"
	"slices"
	"sync/atomic"

	"k8s.io/apimachinery/pkg/types"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/host/locked"
	"github.com/berth-scheduler/berth/host/nodes"
)

// DefaultBytes is how much memory a record takes at most.
const DefaultBytes = 64 << 20

// waiting is how many attempts may wait to be put together. Each holds the answers for all nodes.
const waiting = 32

// Recorder keeps the scheduler's recent attempts. It is safe for concurrent use.
type Recorder struct {
	events  chan any // *watched, *failure
	lost    atomic.Int64
	causes  causes
	index   nodes.Index // for the scheduling goroutine, as is names
	names   []string    // of the nodes by slot; never changed
	list    []fwk.NodeInfo
	ring    locked.Value[ring]
	history *history // nil if nobody follows the cluster
}

// New returns a recorder that takes so much memory at most. It works until the context ends.
func New(ctx context.Context, bytes int) *Recorder { return newRecorder(ctx, bytes, waiting) }

func newRecorder(ctx context.Context, bytes, backlog int) *Recorder {
	r := &Recorder{events: make(chan any, backlog), ring: locked.New(ring{most: bytes, latest: map[types.UID]int{}})}
	go r.run(ctx)
	return r
}

// send hands over what has happened. The scheduler never waits for the recorder.
func (r *Recorder) send(event any) {
	select {
	case r.events <- event:
	default:
		r.lost.Add(1)
	}
}

func (r *Recorder) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case event := <-r.events:
			switch e := event.(type) {
			case *watched:
				r.add(e)
			case *failure:
				r.fail(e)
			case chan struct{}:
				close(e)
			}
		}
	}
}

// add puts an attempt together.
func (r *Recorder) add(w *watched) {
	best := make(packedScores, 0, 2048) // on the stack
	for _, p := range w.best {
		best = best.add(&p.scores, w.policies.At(p.place))
	}
	a := &stored{Attempt: w.attempt, best: slices.Clone(best)}
	for _, s := range w.refusals.all {
		a.Rejected = append(a.Rejected, Rejection{Reasons: ReasonsOf(s.Plugin(), s), Final: final(s)})
	}
	if s := w.others; s != nil && len(s.Reasons()) > 0 {
		a.Rejected = append(a.Rejected, Rejection{Reasons: ReasonsOf(s.Plugin(), s), Final: final(s), Others: true})
	}
	ring := r.ring.Lock()
	defer r.ring.Unlock()
	a.nodes = make([]bitmap, len(a.Rejected))
	if len(w.refusals.all) > 0 {
		places := ring.placesOf(w.names)
		for slot, n := range slices.Backward(w.refusals.of) { // so that each bitmap is made once
			if n > 0 {
				a.nodes[n-1].add(places[slot])
			}
		}
		a.roll = ring.roll
	}
	ring.add(a)
}

// fail adds to a pod's latest attempt what became of it.
func (r *Recorder) fail(f *failure) {
	ring := r.ring.Lock()
	defer r.ring.Unlock()
	i, ok := ring.latest[f.pod]
	if !ok || ring.attempts[i].Failure != "" {
		return
	}
	changed := *ring.attempts[i] // readers may have the old one
	changed.Failure = f.words(changed.Node != "")
	ring.size += changed.size() - ring.attempts[i].size()
	if ring.attempts[i] = &changed; ring.size > ring.most { // all pods of a group fail after its last attempt
		ring.trim()
	}
}

func final(s *fwk.Status) bool { return s.Code() == fwk.UnschedulableAndUnresolvable }
