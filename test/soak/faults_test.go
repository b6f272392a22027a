// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/berth-scheduler/berth/test/lab"
)

// rig is a soak in which one thing fails at a time.
type rig struct {
	*testing.T
	*soak
	dice *rand.Rand
}

// patience is how long something may take that takes seconds.
const patience = 4 * time.Minute

func (x *rig) until(what string, cond func() bool) {
	x.Helper()
	for end := time.Now().Add(patience); !cond(); {
		if time.Now().After(end) {
			x.Fatalf("waited %v for %s", patience, what)
		}
		if !pauseFor(x.ctx, 20*time.Millisecond) {
			x.Fatal(x.ctx.Err())
		}
	}
}

// burst creates plain pods, if need be by asking again.
func (x *rig) burst(n int) (uids []types.UID) {
	x.Helper()
	for range n {
		p := x.pod(kindPlain)
		x.until("pod "+p.Name+" to be created", func() bool {
			made, err := x.cluster.Client.CoreV1().Pods(namespace).Create(x.ctx, p, metav1.CreateOptions{})
			if err != nil { // it may be there
				made, err = x.cluster.Client.CoreV1().Pods(namespace).Get(x.ctx, p.Name, metav1.GetOptions{})
			}
			if err != nil {
				return false
			}
			x.history.made(made)
			uids = append(uids, made.UID)
			return true
		})
	}
	return uids
}

// amid creates pods and does something in the middle of that, while some of those
// created are being bound.
func (x *rig) amid(n int, do func()) (uids []types.UID) {
	x.Helper()
	uids = x.burst(n / 2)
	do()
	return append(uids, x.burst(n-n/2)...)
}

// tags are the versions that decided about pods that have a node, each with its
// number of pods.
func (x *rig) tags(uids []types.UID) (tags map[int64]int, bound int) {
	x.history.mu.Lock()
	defer x.history.mu.Unlock()
	tags = map[int64]int{}
	for _, uid := range uids {
		r := x.history.pods[uid]
		if r == nil || r.node == "" {
			continue
		}
		bound++
		if tag, err := judge(r.stamps, r.node); err == nil { // else count says so
			tags[tag]++
		}
	}
	return tags, bound
}

// all waits until each pod has a node and returns the versions that decided.
func (x *rig) all(uids []types.UID) []int64 {
	x.Helper()
	x.until("all pods to be bound", func() bool { _, bound := x.tags(uids); return bound == len(uids) })
	tags, _ := x.tags(uids)
	return slices.Sorted(maps.Keys(tags))
}

// next puts a new version.
func (x *rig) next() {
	x.Helper()
	if err := x.stamp(x.ctx, x.dice); err != nil {
		x.Fatal(err)
	}
}

// settled waits until the last version decides, and says how many pods it took to
// see that. From then on it decides about each.
func (x *rig) settled() {
	x.Helper()
	x.until(fmt.Sprint("version ", x.tag, " to decide"), func() bool {
		return slices.Equal(x.all(x.burst(1)), []int64{x.tag})
	})
	if tags := x.all(x.burst(20)); !slices.Equal(tags, []int64{x.tag}) {
		x.Errorf("want version %d to decide about each pod, got %v", x.tag, tags)
	}
}

// leader is the scheduler that holds the lease.
func (x *rig) leader() (leader *scheduler) {
	x.Helper()
	x.until("a leader", func() bool {
		for _, sc := range x.schedulers {
			sc.mu.Lock()
			proc := sc.proc
			sc.mu.Unlock()
			if proc == nil {
				continue
			}
			if metrics, err := proc.Get(x.ctx, "/metrics"); err == nil && sum(metrics, "leader_election_master_status") == 1 {
				leader = sc
				return true
			}
		}
		return false
	})
	return leader
}

func (x *rig) other(sc *scheduler) *scheduler {
	return x.schedulers[1-slices.Index(x.schedulers, sc)]
}

// killLeader kills the leader, which stays away until back is called. back checks
// that the standby took over.
func (x *rig) killLeader(leader *scheduler) (back func()) {
	x.Helper()
	leader.away.Store(true)
	if !leader.kill() {
		x.Fatal("the leader isn't there")
	}
	return func() {
		x.Helper()
		if x.leader() == leader {
			x.Error("want the standby to lead")
		}
		leader.away.Store(false)
		x.until("the killed scheduler to be back", func() bool {
			leader.mu.Lock()
			defer leader.mu.Unlock()
			return leader.proc != nil
		})
	}
}

// Each fault of what the scheduler stands on, one at a time and in the middle of
// work: all pods are bound, each once and by one version, as the API server's
// history has it, and no scheduler ends that wasn't killed.
func TestFaults(t *testing.T) {
	s, err := open(t.Context(), options{Seed: uint64(time.Now().UnixNano()), Logs: os.Getenv("SOAK_LOG_DIR"), Progress: t.Logf})
	if err != nil {
		t.Fatal(err)
	}
	defer s.close()
	dice := rand.New(rand.NewPCG(s.Seed, 0))
	for _, c := range faultCases() {
		before := s.history.size()
		ok := t.Run(c.name, func(t *testing.T) {
			x := &rig{t, s, dice}
			c.play(x)
			for _, sc := range s.schedulers {
				sc.proxy.Fault(nil)
			}
			var r Result
			s.mu.Lock()
			defer s.mu.Unlock()
			s.history.count(&r, s.sent)
			for _, sc := range s.schedulers {
				sc.binds.count(&r)
			}
			r.Crashes = s.result.Crashes
			if r.PodsLost+r.DoubleBinds+r.MixedVersions+r.Crashes > 0 {
				t.Error(r.text(), s.result.Problems)
			}
			t.Logf("%d pods, all bound, each once and by one version", s.history.size()-before)
		})
		if !ok {
			break // what follows would report the same pods
		}
	}
	t.Logf("%d pods in all; faults injected: %v", s.history.size(), s.faults)
	for _, sc := range s.schedulers {
		if panics := readLog(sc.log, &Result{}); len(panics) > 0 {
			t.Errorf("%s: %q", sc.name, panics)
		}
	}
}

// readsRefused has nothing heard of what has one of these in its path.
func readsRefused(parts ...string) networkFault {
	return networkFault{what: "reads refused", cut: true, oneIn: 1, answer: lab.Answer{Code: http.StatusServiceUnavailable}, of: func(r *http.Request) bool {
		return r.Method == http.MethodGet && slices.ContainsFunc(parts, func(part string) bool { return strings.Contains(r.URL.Path, part) })
	}}
}

type faultCase struct {
	name string
	play func(x *rig)
}

func faultCases() []faultCase {
	cases := []faultCase{
		{"leader killed in a burst", func(x *rig) {
			leader, back := x.leader(), func() {}
			x.all(x.amid(200, func() { back = x.killLeader(leader) }))
			back()
		}},
		{"leader killed in a swap", func(x *rig) {
			old, leader, back := x.tag, x.leader(), func() {}
			pods := x.amid(100, func() {
				x.next()
				back = x.killLeader(leader)
			})
			for _, tag := range x.all(pods) {
				if tag != old && tag != x.tag {
					x.Errorf("want version %d or %d, got %d", old, x.tag, tag)
				}
			}
			x.settled()
			back()
		}},
		{"API server restarted", func(x *rig) {
			x.all(x.amid(100, func() {
				if err := x.cluster.RestartAPIServer(x.ctx); err != nil {
					x.Fatal(err)
				}
			}))
			x.next()
			x.settled()
		}},
		{"pods and policies change while no watch works", func(x *rig) {
			away := readsRefused("/pods", "/configmaps")
			for _, sc := range x.schedulers {
				x.inject(sc.proxy, away)
			}
			x.next()
			pods := x.burst(20)
			pauseFor(x.ctx, 2*time.Second)
			if _, bound := x.tags(pods); bound > 0 {
				x.Errorf("want no pod seen, got %d bound", bound)
			}
			for _, sc := range x.schedulers {
				sc.proxy.Fault(nil)
			}
			x.all(pods)
			x.settled()
		}},
		{"a standby that hears of policies late", func(x *rig) {
			old, leader := x.tag, x.leader()
			x.until("the standby to know the version", func() bool { return x.other(leader).knows(old) })
			x.inject(x.other(leader).proxy, readsRefused("/namespaces/"+policyNamespace+"/configmaps"))
			x.next()
			x.settled() // a standby has no say
			back := x.killLeader(leader)
			for _, tag := range x.all(x.burst(20)) {
				if tag != old && tag != x.tag {
					x.Errorf("want version %d or %d, got %d", old, x.tag, tag)
				}
			}
			x.other(leader).proxy.Fault(nil)
			x.settled()
			back()
		}},
	}
	for _, f := range networkFaults {
		cases = append(cases, faultCase{f.what, func(x *rig) {
			before := x.faultsOf(f.what)
			x.all(x.amid(80, func() {
				for _, sc := range x.schedulers {
					x.inject(sc.proxy, f)
				}
				x.next()
			}))
			for _, sc := range x.schedulers {
				sc.proxy.Fault(nil)
			}
			x.settled()
			if n := x.faultsOf(f.what) - before; n == 0 {
				x.Error("want the fault injected")
			}
		}})
	}
	return cases
}

func (x *rig) faultsOf(what string) int {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.soak.faults[what]
}
