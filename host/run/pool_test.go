// SPDX-License-Identifier: Apache-2.0

package run

import (
	"errors"
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/hosttest"
)

// However many instances there are, and goroutines that ask, the answers are
// those of one instance.
func TestPoolAnswers(t *testing.T) {
	one := newCluster(t, settings{nodes: 400, wasm: purePools})
	for _, most := range []int{1, 2, 4} {
		t.Run(fmt.Sprint(most), func(t *testing.T) {
			x := newCluster(t, settings{nodes: 0, wasm: purePools, memo: 8, most: most})
			x.nodes = one.nodes
			one.start = 0
			for round := range 12 {
				hosttest.AddPod(t, x.nodes[round*30], fmt.Sprint("more-", most, "-", round), "5")
				pod := hosttest.ClusterPod(fmt.Sprint("kind-", round%4), "p")
				want, got := one.mustSchedule(pod, 300, 1), x.mustSchedule(pod, 300, 16)
				if diff := cmp.Diff(want, got); diff != "" {
					t.Fatalf("round %d: -one instance +%d\n%s", round, most, diff)
				}
			}
			x.host.world.Closing.Wait()
			if made := x.versions[0].pool.made; made >= most {
				t.Errorf("want at most %d instances beside the first, got %d", most-1, made)
			}
		})
	}
}

// Who finds the version's own instance busy is answered by another one, if there
// may be one.
func TestPoolBusy(t *testing.T) {
	for name, c := range map[string]struct {
		wasm   func() (*guestModule, error)
		most   int
		beside bool
	}{
		"pure":         {purePools, 2, true},
		"one instance": {purePools, 1, false},
		"not pure":     {impurePools, 2, false},
	} {
		t.Run(name, func(t *testing.T) {
			x := newCluster(t, settings{nodes: 300, wasm: c.wasm, memo: 8, most: c.most})
			v, pod, state := x.versions[0], hosttest.ClusterPod("a", "a"), framework.NewCycleState()
			x.plugin.PreFilter(t.Context(), state, pod, x.nodes)
			ask := func(from, to int) map[string]string {
				got := map[string]string{}
				for _, ni := range x.nodes[from:to] {
					got[ni.Node().Name] = x.plugin.Filter(t.Context(), state, pod, ni).Message()
				}
				return got
			}
			// score adds the raw scores of those that passed.
			score := func(got map[string]string) map[string]string {
				var feasible []fwk.NodeInfo
				for _, ni := range x.nodes {
					if message, ok := got[ni.Node().Name]; ok && message == "" {
						feasible = append(feasible, ni)
					}
				}
				x.plugin.PreScore(t.Context(), state, pod, feasible)
				for _, ni := range feasible {
					token, s := x.plugin.Score(t.Context(), state, pod, ni)
					got[ni.Node().Name] = fmt.Sprint(x.plugin.RawScores(token), s.Message())
				}
				return got
			}
			v.mu.Lock() // the own instance is busy
			answered := make(chan map[string]string)
			go func() { answered <- ask(0, 1) }() // finds no other, which is started, and waits
			for waiting := c.beside; waiting; {
				v.pool.mu.Lock()
				waiting = len(v.pool.idle) == 0
				v.pool.mu.Unlock()
			}
			if !c.beside {
				v.mu.Unlock()
				<-answered
				if v.pool.made != 0 {
					t.Errorf("want no other instance, got %d", v.pool.made)
				}
				return
			}
			got := score(ask(1, 300)) // without the own instance
			v.mu.Unlock()
			<-answered
			alone := newCluster(t, settings{nodes: 0, wasm: c.wasm})
			alone.nodes = x.nodes
			x, state = alone, framework.NewCycleState()
			x.plugin.PreFilter(t.Context(), state, pod, x.nodes)
			if want := score(ask(1, 300)); !cmp.Equal(want, got) {
				t.Errorf("-own +beside\n%s", cmp.Diff(want, got))
			}
		})
	}
}

// A fault beside the own instance costs that instance and nothing else: the own
// one is asked, and charged for what it does.
func TestPoolFaults(t *testing.T) {
	x := newCluster(t, settings{nodes: 300, wasm: purePools, fields: "config: {remembers: trap}\n", memo: 8, most: 2})
	v, pod, state := x.versions[0], hosttest.ClusterPod("a", "a"), framework.NewCycleState()
	x.plugin.PreFilter(t.Context(), state, pod, x.nodes)
	cs := StateOf(state)
	cp := cs.Policies[0]
	v.pool.start(v)
	x.host.world.Closing.Wait()
	lost := -1
	cp.alone.Store(true)
	for i := 0; lost < 0 && i < len(x.nodes); i++ {
		slot, _ := x.host.world.Index.SlotOf(x.nodes[i])
		ask := func(t *Talk) error {
			_, err := t.filterChunk(slot, x.nodes[i])
			return err
		}
		if !cs.Part(0).onWorker(abi.Filter, ask) {
			lost = i
		}
	}
	if lost != 100 || v.pool.made != 0 || cp.inSession.faults != 0 || v.Health.counted() != 0 {
		t.Fatalf("want the worker lost at its 101st node and no fault charged, got node %d, %d workers, %d faults", lost, v.pool.made, cp.inSession.faults)
	}
	if s := x.plugin.Filter(t.Context(), state, pod, x.nodes[lost]); s.Code() == fwk.Error {
		t.Errorf("want the own instance asked, which isn't tired yet, got %v", s)
	}
}

// A policy that has failed for the rest of a cycle says nothing more in it, also
// where another instance is free. After a fault in a chunk that one is asked about
// each node alone, too.
func TestPoolFailed(t *testing.T) {
	x := newCluster(t, settings{nodes: 300, wasm: purePools, memo: 8, most: 2})
	v, pod, state := x.versions[0], hosttest.ClusterPod("a", "a"), framework.NewCycleState()
	x.plugin.PreFilter(t.Context(), state, pod, x.nodes)
	x.plugin.PreScore(t.Context(), state, pod, x.nodes)
	cp := StateOf(state).Policies[0]
	v.pool.start(v)
	x.host.world.Closing.Wait()

	v.mu.Lock() // busy, as while another goroutine asks
	defer v.mu.Unlock()
	cp.alone.Store(true)
	for i := range 3 {
		if s := x.plugin.Filter(t.Context(), state, pod, x.nodes[i]); s.Code() == fwk.Error {
			t.Fatal(s)
		}
	}
	if n := cp.askedAt(abi.Filter).Load(); n != 3 {
		t.Errorf("want each of 3 nodes asked for itself, got %d calls", n)
	}
	cp.giveUp(&guest.Fault{Cause: guest.Trap, Point: abi.Filter, Err: errors.New("the third fault")})
	if s := x.plugin.Filter(t.Context(), state, pod, x.nodes[10]); s.Code() != fwk.Error {
		t.Errorf("filter: want the fault, got %v", s)
	}
	if _, s := x.plugin.Score(t.Context(), state, pod, x.nodes[10]); s.Code() != fwk.Error {
		t.Errorf("score: want the fault, got %v", s)
	}
}

// A worker isn't shown views whose strings have the numbers of a newer table than its own.
func TestPoolOldStrings(t *testing.T) {
	x := newCluster(t, settings{nodes: 1, wasm: purePools, memo: 8, most: 2})
	v, state := x.versions[0], framework.NewCycleState()
	x.plugin.PreFilter(t.Context(), state, hosttest.ClusterPod("a", "a"), x.nodes)
	v.pool.start(v)
	x.host.world.Closing.Wait()
	answered := StateOf(state).Part(0).onWorker(abi.Filter, func(t *Talk) error {
		v.views.begin(v.Desc.Reads) // as after a fault of the version's own instance
		_, err := t.filterChunk(0, x.nodes[0])
		return err
	})
	if answered || v.pool.made != 0 || !v.pool.failed.IsZero() {
		t.Errorf("want no answer and the worker gone without a pause, got %t, %d workers and a pause from %v", answered, v.pool.made, v.pool.failed)
	}
}

func TestPoolPausesAfterFailure(t *testing.T) {
	x := newCluster(t, settings{wasm: purePools, most: 2})
	v := x.versions[0]
	want := func(made int) {
		t.Helper()
		v.pool.take(v, nil)
		if x.host.world.Closing.Wait(); v.pool.made != made {
			t.Fatalf("want %d workers, got %d", made, v.pool.made)
		}
	}
	config := v.config
	v.config = []byte("refused")
	want(0)
	v.config = config
	want(0)
	v.pool.failed = v.pool.failed.Add(-poolRetry)
	want(1)
	state := framework.NewCycleState()
	x.plugin.PreFilter(t.Context(), state, hosttest.ClusterPod("a", "a"), x.nodes)
	if StateOf(state).Part(0).onWorker(abi.Filter, func(*Talk) error { return errStarved }) || len(v.pool.idle) != 1 {
		t.Errorf("want no answer from a starved worker, which stays; got %d workers", len(v.pool.idle))
	}
	StateOf(state).Part(0).onWorker(abi.Filter, func(*Talk) error { return errors.New("a wrong answer") })
	want(0)
}
