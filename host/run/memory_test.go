// SPDX-License-Identifier: Apache-2.0

package run

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/component-base/metrics/testutil"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/metrics"
	"github.com/berth-scheduler/berth/host/pace"
)

// squeeze lowers the limit to less than the policies take, and waits until they have yielded.
func (x *cluster) squeeze() {
	m := &x.host.awake.Memory
	m.Limit = m.Taken() - 1
	m.balance()
	x.host.world.Closing.Wait()
	m.Limit = 0
}

func TestWhoYields(t *testing.T) {
	type version struct {
		policy, spec string
		bytes        int64
	}
	const shadow = "mode: Shadow"
	for name, c := range map[string]struct {
		versions []version // the last one has grown
		want     []int
	}{
		"at the limit":             {[]version{{"a", "", 70}, {"b", "", 30}}, nil},
		"the largest":              {[]version{{"a", "", 70}, {"b", "", 31}}, []int{0}},
		"no more than needed":      {[]version{{"a", "", 40}, {"b", "", 41}, {"c", "", 39}}, []int{1}},
		"a policy's versions":      {[]version{{"a", "", 20}, {"a", "", 30}, {"a", "", 10}, {"b", "", 45}}, []int{1}},
		"in mode Shadow first":     {[]version{{"a", shadow, 5}, {"b", "", 96}}, []int{0}},
		"if that isn't enough":     {[]version{{"a", shadow, 5}, {"b", shadow, 0}, {"c", "", 10}, {"d", "", 91}}, []int{0, 3}},
		"more than there ever was": {[]version{{"a", "", 101}}, []int{0}},
	} {
		t.Run(name, func(t *testing.T) {
			m, versions := &Memory{Limit: 100}, []*Version(nil)
			for _, x := range c.versions {
				v := testVersion(t, x.policy, x.spec)
				m.add(v)
				v.countMemory()(x.bytes)
				versions = append(versions, v)
			}
			var got []int
			for i, v := range versions {
				if v.World.Closing.Wait(); v.trouble.said() != "" {
					got = append(got, i)
				}
			}
			if !slices.Equal(got, c.want) || m.Taken() > m.Limit {
				t.Errorf("want the versions %v restarted, got %v and %d bytes taken", c.want, got, m.Taken())
			}
		})
	}
}

func TestModestPoliciesStay(t *testing.T) {
	m := &Memory{Limit: 10 * modestParts}
	add := func(name string, bytes int64) (restarted bool) {
		v := testVersion(t, name, "")
		m.add(v)
		v.countMemory()(bytes)
		v.World.Closing.Wait()
		return v.trouble.said() != ""
	}
	for i := range 2 * modestParts {
		add(fmt.Sprint("modest-", i), 10)
	}
	if !add("larger", 11) || m.Taken() != 2*m.Limit {
		t.Errorf("want only the larger policy restarted, got %d bytes taken", m.Taken())
	}
}

// No other policy pays while the largest one finishes a call.
func TestYieldWaitsForCall(t *testing.T) {
	m, large, small := &Memory{Limit: 100}, testVersion(t, "large", ""), testVersion(t, "small", "")
	m.add(large)
	m.add(small)
	s, grow := large.lock(), large.countMemory()
	grow(101)
	grow(50)
	small.countMemory()(60)
	s.unlock()
	large.World.Closing.Wait()
	grow(-151)
	if small.World.Closing.Wait(); small.trouble.said() != "" || m.Taken() != 60 {
		t.Errorf("want the small policy left alone with 60 bytes, got %q and %d", small.trouble.said(), m.Taken())
	}
}

// All instances count, and all of them end. The policy then answers as before.
func TestYield(t *testing.T) {
	const nodes = 20
	x := newCluster(t, settings{nodes: nodes, wasm: purePools, memo: 8, most: 3, policies: 2})
	large, small, m, pod := x.versions[0], x.versions[1], &x.host.awake.Memory, hosttest.ClusterPod("a", "a")
	want := x.mustSchedule(pod, nodes, 1)
	for range 2 {
		large.pool.start(large)
		x.host.world.Closing.Wait()
	}
	if err := large.Aside.Warm(); err != nil {
		t.Fatal(err)
	}
	aside, _, _ := large.Aside.look()
	kept := small.own.inst
	if least := int64(large.own.memory() + large.pool.memory() + aside + kept.MemoryBytes()); m.Taken() < least {
		t.Errorf("want at least %d bytes counted, got %d", least, m.Taken())
	}
	busy := large.pool.idle[0]
	large.pool.idle = large.pool.idle[1:]

	x.squeeze()
	large.pool.give(busy)
	if aside, _, _ := large.Aside.look(); large.own.memory()+aside > 0 || large.pool.made > 0 || kept.Dead() {
		t.Errorf("want only the small policy's instance left, got %d and %d bytes, and %d workers", large.own.memory(), aside, large.pool.made)
	}
	if failing, said := large.Remarks(false); !failing || !strings.Contains(fmt.Sprint(said), "--berth-policy-memory") {
		t.Errorf("want the limit named in the status, got %q", said)
	}
	pod.Labels["new"] = "so that no answer is known"
	if diff := cmp.Diff(want, x.mustSchedule(pod, nodes, 4)); diff != "" {
		t.Errorf("-before +after\n%s", diff)
	}
	if x.host.world.Closing.Wait(); large.pool.made > 0 || large.tenants() != "" || small.own.inst != kept {
		t.Errorf("want no new worker, nobody blamed and the small policy undisturbed, got %d and %q", large.pool.made, large.tenants())
	}
	for _, v := range x.versions {
		v.Close()
	}
	if m.Taken() != 0 {
		t.Errorf("want nothing counted without instances, got %d bytes", m.Taken())
	}
}

// The metric adds up all instances of a policy, also while a replaced version ends.
func TestMemoryOfPolicy(t *testing.T) {
	metrics.Register()
	const name = "measured"
	defer metrics.Forget(name)
	replaced, active := testVersion(t, name, ""), testVersion(t, name, "")
	want := func(bytes float64) {
		t.Helper()
		if got, err := testutil.GetGaugeMetricValue(metrics.GuestMemory.WithLabelValues(name)); err != nil || got != bytes {
			t.Errorf("want %v bytes, got %v and the error %v", bytes, got, err)
		}
	}
	grow := replaced.countMemory()
	grow(50)
	active.countMemory()(20)
	active.countMemory()(10)
	want(80)
	replaced.yield("why", 0)
	grow(-50)
	want(30)
}

// The status forgets a restart by itself: no pod may come, or none at a point of the cycles.
func TestYieldForgotten(t *testing.T) {
	v := testVersion(t, "p", "", abi.PreEnqueue)
	v.yield("why", 0)
	if v.trouble.settle(hosttest.Now.Add(yieldShown - 1)); v.trouble.said() == "" {
		t.Error("want the restart in the status, got nothing")
	}
	if v.trouble.settle(hosttest.Now.Add(yieldShown)); v.trouble.said() != "" {
		t.Errorf("want nothing in the status, got %q", v.trouble.said())
	}
}

// Restarts for memory don't use up a namespace's time for restarts, which would end in a quarantine. Crashes still do.
func TestYieldCostsNoNamespace(t *testing.T) {
	x := newCluster(t, settings{nodes: 1, wasm: purePools, fields: "config: {remembers: crash}"})
	v, pod := x.versions[0], hosttest.ClusterPod("a", "a")
	if err := v.Aside.Warm(); err != nil {
		t.Fatal(err)
	}
	for _, r := range []*restarts{&v.own.restarts, &v.Aside.session.Restarts} {
		r.Shares, r.served = pace.Shares{Most: time.Microsecond, Share: 1e-9}, pod.Namespace
	}
	for range 3 {
		x.squeeze()
		if _, err := x.schedule(pod, 1, 1); err != nil || v.own.restarts.Spent(pod.Namespace) {
			t.Fatalf("want a restart that costs nothing, got %v", err)
		}
		if err := v.Aside.Warm(); err != nil || v.Aside.session.Restarts.Spent(pod.Namespace) {
			t.Fatalf("for the queue: want a restart that costs nothing, got %v", err)
		}
	}
	bad := pod.DeepCopy()
	bad.Spec.Priority = new(int32(-1))
	_, _ = x.schedule(bad, 1, 1)
	x.squeeze()
	if _, _ = x.schedule(pod, 1, 1); !v.own.restarts.Spent(pod.Namespace) {
		t.Error("want the restart after a crash counted")
	}
}

func TestWorkersLeaveRoom(t *testing.T) {
	x := newCluster(t, settings{nodes: 1, wasm: purePools, most: 2})
	v, m := x.versions[0], &x.host.awake.Memory
	for workers, limit := range []int64{2*m.Taken() - 2, 4 * m.Taken()} {
		m.Limit = limit
		v.pool.take(v, nil)
		if x.host.world.Closing.Wait(); v.pool.made != workers {
			t.Errorf("with a limit of %d: want %d workers, got %d", limit, workers, v.pool.made)
		}
	}
}

// A restart for memory is no way around a policy that is to be ignored, unless the policy doesn't fit for one attempt.
func TestYieldLosesStates(t *testing.T) {
	x := newCluster(t, settings{nodes: 1, wasm: tolerantGuest, fields: "failurePolicy: Ignore"})
	v, pod := x.versions[0], hosttest.ClusterPod("a", "a")
	check := func(when string, waiting *CycleState, want bool) {
		t.Helper()
		defer waiting.End()
		s := waiting.Ask(0, abi.PreBind, func(t *Talk) (*fwk.Status, error) { return t.About(nil) })
		if ignored := len(waiting.leftOut()) > 0; ignored != want || Foreign(s) == want {
			t.Errorf("%s: want the policy ignored: %t, or else the pod tried again; got %t and %v", when, want, ignored, s)
		}
	}
	var victims []*CycleState
	for range 3 {
		victims = append(victims, x.reserve(pod))
		large := x.reserve(tolerantPod(1000))
		x.squeeze()
		large.End()
	}
	alone := x.reserve(pod)
	if err := v.Aside.Warm(); err != nil {
		t.Fatal(err)
	}
	x.squeeze()
	check("the only attempt of its instance", alone, true)
	for i, waiting := range victims {
		check(fmt.Sprint("after another namespace's pod ", i), waiting, false)
	}
	if v.Health.counted() > 0 {
		t.Errorf("want nothing counted for a quarantine, got %v", v.Health.faults.spells)
	}
}

// Nor is it for a namespace that fills another instance of the policy, and has it restart twice in a row.
func TestYieldForOtherInstance(t *testing.T) {
	x := newCluster(t, settings{nodes: 1, wasm: tolerantGuest, fields: "failurePolicy: Ignore"})
	v := x.versions[0]
	x.squeeze()
	waiting := x.reserve(hosttest.ClusterPod("a", "a"))
	defer waiting.End()
	v.countMemory()(2 * int64(v.own.memory()))
	x.squeeze()
	if s := waiting.Ask(0, abi.PreBind, func(t *Talk) (*fwk.Status, error) { return t.About(nil) }); !Foreign(s) {
		t.Errorf("want the pod tried again, got %v and these policies ignored: %v", s, waiting.leftOut())
	}
}

// No call has failed, so no instance is started to look for a cause. Its time would count for the pod's namespace.
func TestLostStateHasNoInquest(t *testing.T) {
	x := newCluster(t, settings{nodes: 1, wasm: tolerantGuest, fields: "failurePolicy: Ignore"})
	v, pod, state := x.versions[0], hosttest.ClusterPod("a", "a"), framework.NewCycleState()
	v.own.restarts.Shares = pace.Shares{Most: time.Nanosecond, Share: 1e-12}
	x.plugin.PreFilter(t.Context(), state, pod, x.nodes)
	x.squeeze()
	if s := x.plugin.Filter(t.Context(), state, pod, x.nodes[0]); !Foreign(s) || v.own.restarts.Spent(pod.Namespace) {
		t.Errorf("want the pod tried again at no cost for its namespace, got %v", s)
	}
}
