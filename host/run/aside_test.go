// SPDX-License-Identifier: Apache-2.0

package run

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/engine"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/hosttest"
)

// Each policy has an equal part of LockBurst and LockShare, which is paid back with
// time.
func TestLockShare(t *testing.T) {
	for _, policies := range []int{0, 1, 4} {
		n := time.Duration(max(policies, 1))
		x := newCluster(t, settings{wasm: impurePools})
		a := &x.versions[0].Aside.session
		if err := x.versions[0].Aside.Warm(); err != nil {
			t.Fatal(err)
		}
		if !a.ready(hosttest.Now, policies) {
			t.Fatal("want a policy asked that has used nothing")
		}
		a.pay(hosttest.Now, LockBurst/n-1, false)
		if !a.ready(hosttest.Now, policies) {
			t.Errorf("%d policies: want time left", policies)
		}
		a.pay(hosttest.Now, 1+LockBurst/2, false)
		back := time.Duration(float64(LockBurst/2)/LockShare) * n
		if a.ready(hosttest.Now, policies) || a.ready(hosttest.Now.Add(back-time.Microsecond), policies) || !a.ready(hosttest.Now.Add(back+time.Microsecond), policies) {
			t.Errorf("%d policies: want it asked again after %s", policies, back)
		}
	}
}

// A policy that once held up the queue isn't waited for any more, for a while.
func TestSlowAnswer(t *testing.T) {
	x := newCluster(t, settings{wasm: impurePools})
	a := &x.versions[0].Aside.session
	if err := x.versions[0].Aside.Warm(); err != nil {
		t.Fatal(err)
	}
	a.pay(hosttest.Now, SlowAnswer, false)
	if a.ready(hosttest.Now.Add(slowPause-1), 1) || !a.ready(hosttest.Now.Add(slowPause), 1) {
		t.Errorf("want it asked again after %s", slowPause)
	}
	if a.pay(hosttest.Now.Add(slowPause), 0, true); a.ready(hosttest.Now.Add(2*slowPause-1), 1) || !a.ready(hosttest.Now.Add(2*slowPause), 1) {
		t.Errorf("want a policy that failed asked again after %s", slowPause)
	}
}

// Nobody waits under the queue's lock for an instance that is busy, or isn't there,
// nor for a pod with very much in it. It is no fault.
func TestNotAtOnce(t *testing.T) {
	x := newCluster(t, settings{wasm: impurePools})
	v, large := x.versions[0], hosttest.Pod("large")
	large.Labels = map[string]string{}
	for i := range HeavyEntries + 1 {
		large.Labels[fmt.Sprint("l", i)] = ""
	}
	asked := func() bool {
		ask := v.AtOnce(1, abi.PreEnqueue, hosttest.Pod("p"))
		if ask != nil {
			_ = ask(ignoreResult)
		}
		return ask != nil
	}
	if asked() {
		t.Error("want a policy without an instance not asked")
	}
	if err := v.Aside.Warm(); err != nil {
		t.Fatal(err)
	}
	if v.AtOnce(1, abi.PreEnqueue, large) != nil {
		t.Error("want no policy asked about a pod with very many labels")
	}
	v.Aside.mu.Lock()
	if asked() {
		t.Error("want a busy policy not asked")
	}
	v.Aside.mu.Unlock()
	if v.Health.counted() != 0 {
		t.Error("want nothing of that counted as a fault")
	}
	if !asked() { // it has no such point, which is a fault
		t.Error("want it asked")
	}
	if asked() || v.Health.faults.rows[abi.PreEnqueue] != 1 {
		t.Error("want one fault counted, and no instance started")
	}
}

// A few entries with a megabyte of new text held the lock for up to 23 ms, and had the policy
// answer late for everybody.
func TestHeavyText(t *testing.T) {
	long := strings.Repeat("x", 200_000)
	for name, change := range map[string]func(*v1.Pod){
		"selector": func(p *v1.Pod) { p.Spec.NodeSelector = map[string]string{"a": long} },
		"claim": func(p *v1.Pod) {
			p.Spec.Volumes = []v1.Volume{{PersistentVolumeClaim: &v1.PersistentVolumeClaimVolumeSource{ClaimName: long}}}
		},
		"gates": func(p *v1.Pod) {
			p.Spec.SchedulingGates = slices.Repeat([]v1.PodSchedulingGate{{Name: long[:317]}}, 900)
		},
		"address":   func(p *v1.Pod) { p.Spec.Containers[0].Ports = []v1.ContainerPort{{HostIP: long}} },
		"resources": func(p *v1.Pod) { p.Spec.Containers[0].Resources.Limits = resourcesNamed(long[:250]+"/r", 900) },
		"resources of the pod": func(p *v1.Pod) {
			p.Spec.Resources = &v1.ResourceRequirements{Limits: resourcesNamed(v1.ResourceHugePagesPrefix, 2000)}
		},
		"affinity": func(p *v1.Pod) {
			p.Spec.Affinity = &v1.Affinity{PodAffinity: &v1.PodAffinity{RequiredDuringSchedulingIgnoredDuringExecution: []v1.PodAffinityTerm{{TopologyKey: long}}}}
		},
	} {
		pod := hosttest.ClusterPod("a", "a")
		if Heavy(pod) {
			t.Fatal("want an ordinary pod asked about at once")
		}
		if change(pod); !Heavy(pod) {
			t.Errorf("%s: want the pod asked about without the lock", name)
		}
	}
}

func resourcesNamed(prefix string, n int) v1.ResourceList {
	list := v1.ResourceList{}
	for i := range n {
		list[v1.ResourceName(fmt.Sprint(prefix, i+1))] = resource.Quantity{}
	}
	return list
}

// A namespace that floods the table of strings has its own pods refused for a while. The instance
// stays, with what it remembers about the pods of others.
func TestFloodOfLabels(t *testing.T) {
	for name, value := range map[string]string{"many": "", "long": strings.Repeat("x", 60)} {
		t.Run(name, func(t *testing.T) {
			x := newCluster(t, settings{wasm: impurePools, fields: "limits: {memory: 32Mi}"})
			v, now, labels := x.versions[0], hosttest.Now, 0
			x.host.world.Clock = func() time.Time { return now }
			ask := func(namespace string, n int) *guest.Fault {
				pod := hosttest.PodOn("", namespace, "p", map[string]string{})
				for range n {
					labels++
					pod.Labels[fmt.Sprint("l", labels)] = fmt.Sprint(value, labels)
				}
				return v.AskAside(abi.Filter, pod, nil, func(*guest.Result) {}) // the policy has no point of the queue
			}
			flood := func() (refused, replaced bool) {
				table := v.Aside.session.strings
				for i := 0; i < 100 && !refused && !replaced; i++ {
					f := ask("evil", 2000)
					if refused, replaced = f != nil, v.Aside.session.strings != table; refused && !guest.IsUnfit(f) {
						t.Fatal(f)
					}
				}
				return refused, replaced
			}
			if err := v.Aside.Warm(); err != nil {
				t.Fatal(err)
			}
			if _, replaced := flood(); !replaced {
				t.Fatal("want a new instance for a namespace that is alone")
			}
			if f := ask("victim", 1); f != nil {
				t.Fatal(f)
			}
			if refused, replaced := flood(); !refused || replaced {
				t.Fatalf("want the flood refused and the instance kept, got refused %t, replaced %t", refused, replaced)
			}
			if f := ask("victim", 2000); f != nil || v.Aside.session.strings.Crowded() {
				t.Errorf("want room for others, got %v", f)
			}
			now = now.Add(floodPause)
			if _, replaced := flood(); !replaced {
				t.Error("want a new instance later: honest namespaces fill tables, too")
			}
		})
	}
}

var gateGuest = sync.OnceValues(func() (*guestModule, error) { return loadGuest("gate", "", engine.NewWazero()) })

func ignoreResult(*guest.Result) {}

// A pod's images are strings, too, each of them twice.
func TestFloodOfImages(t *testing.T) {
	v := newCluster(t, settings{wasm: gateGuest}).versions[0]
	if f := v.AskAside(abi.PreEnqueue, hosttest.Pod("victim"), nil, ignoreResult); f != nil {
		t.Fatal(f)
	}
	name, tag := strings.Repeat("n", 230), strings.Repeat("t", 120)
	for i, images := range []int{3300, 3300, 800, 3300} { // 1.2 MB at most
		pod := hosttest.PodOn("", "evil", "p", nil)
		for j := range images {
			pod.Spec.Containers = append(pod.Spec.Containers, v1.Container{Image: fmt.Sprint(name, i, "-", j, ":", tag)})
		}
		if f := v.AskAside(abi.PreEnqueue, pod, nil, ignoreResult); f != nil && !guest.IsUnfit(f) {
			t.Fatal(f)
		}
	}
	if v.Aside.session.strings.Crowded() {
		t.Error("want the flood refused before it ends the instance of others")
	}
}

// What a hint interns may be of anybody's event. It doesn't count against the namespace of the pod that waits.
func TestFloodOfEvents(t *testing.T) {
	v := newCluster(t, settings{wasm: gateGuest, fields: "limits: {memory: 32Mi}"}).versions[0]
	victim := hosttest.PodOn("", "victim", "p", map[string]string{"after": "build"})
	if f := v.AskAside(abi.PreEnqueue, hosttest.Pod("p"), nil, ignoreResult); f != nil {
		t.Fatal(f)
	}
	table := v.Aside.session.strings
	for i := range 1000 {
		job := fmt.Sprint(i, strings.Repeat("x", 4000))
		event, err := abi.EncodeValue(map[string]any{"event": "assigned_pod/delete", "old": map[string]any{
			"metadata": map[string]any{"namespace": "evil", "annotations": map[string]any{"job": job}},
		}})
		if err != nil {
			t.Fatal(err)
		}
		if f := v.AskAside(abi.QueueingHint, victim, event, ignoreResult); f != nil && !guest.IsUnfit(f) {
			t.Fatal(f)
		}
	}
	victim.Labels["after"] = strings.Repeat("b", 63)
	if f := v.AskAside(abi.PreEnqueue, victim, nil, ignoreResult); f != nil || v.Aside.session.strings != table {
		t.Errorf("want the policy asked about the victim's pod, on the same instance, got %v", f)
	}
}

// A namespace that avoids quarantine with good pods between its bad ones ends the instance of others once.
func TestIsolationInQueue(t *testing.T) {
	x := newCluster(t, settings{wasm: gateGuest})
	v, now := x.versions[0], hosttest.Now
	x.host.world.Clock = func() time.Time { return now }
	good, bad := hosttest.PodOn("", "evil", "good", nil), hosttest.PodOn("", "evil", "bad", map[string]string{"fails": ""})
	ask := func(pod *v1.Pod) {
		t.Helper()
		if f := v.AskAside(abi.PreEnqueue, pod, nil, ignoreResult); (f != nil) != (pod == bad) {
			t.Fatalf("pod %s: want a fault for the bad pod only, got %v", pod.Name, f)
		}
	}
	instances := map[*guest.Instance]bool{}
	for range 5 {
		ask(hosttest.Pod("victim"))
		instances[v.Aside.session.Inst] = true
		ask(good)
		ask(bad)
	}
	if len(instances) != 2 || !strings.Contains(v.tenants(), "isolated namespaces: evil") {
		t.Errorf("want two instances for others and the namespace isolated, got %d and %q", len(instances), v.tenants())
	}
	if v.AtOnce(1, abi.PreEnqueue, bad) != nil {
		t.Error("want no call under the queue's lock for an isolated namespace")
	}
	now = now.Add(isolationTime)
	if ask(good); v.Aside.isolated.Inst != nil {
		t.Error("want the second instance given back after the isolation")
	}
}
