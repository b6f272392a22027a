// SPDX-License-Identifier: Apache-2.0

package run

import (
	"encoding/binary"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"
	"weak"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	fwk "k8s.io/kube-scheduler/framework"
	internalcache "k8s.io/kubernetes/pkg/scheduler/backend/cache"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/world"
)

// However many large objects of one namespace a call reads, it has fuel left for those of others.
func TestReadsOfOthers(t *testing.T) {
	const most = 5_000_000
	x := newArena(t, 40)
	v := x.cp.Version
	v.Policy.Limits.Fuel.Base, v.Policy.Limits.Fuel.PerNode = most, 0
	informers := v.World.Handle.SharedInformerFactory()
	informers.Core().V1().Pods().Informer()
	nodes := informers.Core().V1().Nodes().Informer()
	informers.Start(t.Context().Done())
	informers.WaitForCacheSync(t.Context().Done())
	offered := v1.ResourceList{}
	for i := range 60 {
		offered[v1.ResourceName(fmt.Sprint("example.com/", i))] = resource.MustParse("1")
	}
	if err := nodes.GetStore().Add(&v1.Node{Name: "n1", Status: v1.NodeStatus{Allocatable: offered}}); err != nil {
		t.Fatal(err)
	}
	v.World.Count(t.Context(), &v.Client)
	greedy := hosttest.PodOn("n1", "a", "greedy", nil)
	greedy.Spec.Containers = []v1.Container{{Resources: v1.ResourceRequirements{Requests: offered}}}
	v.World.Aggregates.Assume(greedy, "n1", false)
	memory := make([]byte, own+ownBytes)
	for name, c := range map[string]struct {
		what abi.Read
		key  string
	}{
		"too large":   {abi.ReadObject, "v1/pods\x00a\x00labels-3"},
		"just fits":   {abi.ReadObject, "v1/pods\x00a\x00labels-2"},
		"a long text": {abi.ReadObject, "v1/pods\x00a\x00text"},
		"on a node":   {abi.ReadPodOnNode, x.keys[abi.ReadPodOnNode][3]},
		"a list":      {abi.ReadObjects, "v1/pods\x00a\x00"},
		"a sum":       {abi.ReadAggregate, "namespace\x00a"},
		"a group":     {abi.ReadGroup, "groups\x00of-40"},
	} {
		err := x.inPermit(memory, func(g *goGuest, read readFunc) error {
			for range 20 {
				if _, err := read(c.what, c.key); err != nil {
					return err
				}
			}
			if n, err := read(abi.ReadObject, "v1/pods\x00ns-1\x00p-1"); err != nil || n <= 0 || g.left() < most/10 {
				t.Errorf("%s: want another object read and fuel left, got %d, %d units, %v", name, n, g.left(), err)
			}
			return nil
		})
		if err != nil {
			t.Errorf("%s: want no fault, got %v", name, err)
		}
	}
}

// onOneNode makes the cluster a node "n1" with these pods.
func (x *arena) onOneNode(pods []*v1.Pod) {
	snapshot := internalcache.NewSnapshot(pods, []*v1.Node{{Name: "n1"}})
	x.cp.World.Handle.(*eventless).Snapshot = snapshot
	nodes, _ := snapshot.NodeInfos().List()
	x.cp.World.Index.Update(nodes)
}

// However much fuel a call has, the objects of others fill only a part of the policy's memory.
func TestBytesOfOthers(t *testing.T) {
	x := newArena(t, 40)
	v := x.cp.Version
	v.Policy.Limits.Fuel.Base = 500_000_000
	var pods []*v1.Pod
	for _, namespace := range []string{"one", "two", "three", x.cycle.Pod.Namespace} {
		pod := hosttest.PodOn("n1", namespace, namespace, nil)
		pod.Annotations = map[string]string{"text": strings.Repeat("x", 200_000)}
		pods = append(pods, pod)
	}
	x.onOneNode(pods)
	var got []int
	memory := make([]byte, own+ownBytes)
	reads := func(_ *goGuest, read readFunc) error {
		got = nil
		for _, p := range pods {
			shown := 0
			for range 50 {
				if n, err := read(abi.ReadObject, "v1/pods\x00"+p.Namespace+"\x00"+p.Name); err != nil {
					return err
				} else if n > 0 {
					shown++
				}
			}
			got = append(got, shown)
		}
		return nil
	}
	first := []int{20, 20, 1, 50} // 4 MiB for one, 8 MiB for all
	q := Conversation{Part: x.reader(memory, reads), Point: abi.Permit}
	for step, want := range [][]int{first, {0, 0, 0, 50}} { // the policy still has what it read before
		if _, err := q.step(&guest.Call{}, nil, new(uint64)); err != nil || !slices.Equal(got, want) {
			t.Errorf("step %d: want %v reads answered, got %v, %v", step, want, got, err)
		}
	}
	if err := x.inPermit(memory, reads); err != nil || !slices.Equal(got, first) {
		t.Errorf("another call: want %v reads answered, got %v, %v", first, got, err)
	}
}

// A namespace has no more room in lists of all namespaces than in other reads.
func TestRepeatedLists(t *testing.T) {
	if all, large := repeatLists(t, "other", 100); large != abi.ReadTooLarge || all < 4<<20-20_000 || all > 4<<20+200_000 {
		t.Errorf("want about 4 MiB read and then too_large for a large pod, got %d bytes and %d", all, large)
	}
	if all, _ := repeatLists(t, "greedy", 15); all < 5<<20 {
		t.Errorf("want more read of the pod's own namespace, got %d bytes", all)
	}
}

// repeatLists reads a list, a small and a large pod in each step of a conversation about a pod of a namespace.
func repeatLists(t *testing.T, namespace string, steps int) (all, large int64) {
	x := newArena(t, 40)
	v := x.cp.Version
	x.cycle.Pod.Namespace = namespace
	v.Policy.Limits.Fuel.Base, v.Policy.Limits.Fuel.PerNode = 5_000_000, 0
	pods := []*v1.Pod{hosttest.PodOn("n1", "honest", "small", nil)}
	for i := range 60 {
		pod := hosttest.PodOn("n1", "greedy", fmt.Sprint("p", i), nil)
		pod.Annotations = map[string]string{"text": strings.Repeat("x", 20_000)}
		pods = append(pods, pod)
	}
	x.onOneNode(pods)
	var list, small int64
	q := Conversation{Point: abi.Permit, Part: x.reader(make([]byte, own+ownBytes), func(_ *goGuest, read readFunc) error {
		var errs [3]error
		list, errs[0] = read(abi.ReadObjects, "v1/pods\x00\x00")
		small, errs[1] = read(abi.ReadObject, "v1/pods\x00honest\x00small")
		large, errs[2] = read(abi.ReadObject, "v1/pods\x00greedy\x00p0")
		return errors.Join(errs[:]...)
	})}
	for step := range steps {
		if _, err := q.step(&guest.Call{}, nil, new(uint64)); err != nil || list < small || small <= 0 {
			t.Fatalf("step %d: want the list and the small pod read, got %d and %d, %v", step, list, small, err)
		}
		all += list + max(large, 0)
	}
	return all, large
}

// An incomplete list counts as cut short, as a refused read does: the policy may take it for whole.
func TestCutShort(t *testing.T) {
	x := newArena(t, 40)
	long := hosttest.PodOn("n1", "tenant", "long", nil)
	long.Annotations = map[string]string{"text": strings.Repeat("x", 2<<20)}
	x.onOneNode([]*v1.Pod{long, hosttest.PodOn("n1", "honest", "small", nil)})
	for key, want := range map[string]bool{"v1/pods\x00\x00": true, "v1/pods\x00honest\x00": false} {
		var n int64
		talk := x.reader(make([]byte, own+ownBytes), func(_ *goGuest, read readFunc) (err error) {
			n, err = read(abi.ReadObjects, key)
			return err
		}).talk(abi.Permit)
		if err := talk.call(&guest.Call{}); err != nil || n <= 0 || talk.reading.CutShort() != want {
			t.Errorf("%q: want a list, and cut short %t, got %d, %t, %v", key, want, n, talk.reading.CutShort(), err)
		}
		talk.end()
	}
}

// A policy that isn't asked any more doesn't keep deleted pods in memory, however it has read them.
func TestDeletedPodsNotKept(t *testing.T) {
	for what, key := range map[abi.Read]string{abi.ReadPodOnNode: "n1\x00none", abi.ReadObject: "v1/pods\x00tenant\x00none"} {
		x, awake := newArena(t, 40), &Awake{}
		awake.Add(x.cp.Version)
		pods := make([]*v1.Pod, 200)
		for i := range pods {
			pods[i] = hosttest.PodOn("n1", "tenant", fmt.Sprint("p", i), nil)
		}
		x.onOneNode(pods)
		deleted := weak.Make(pods[0])
		err := x.inPermit(make([]byte, own+ownBytes), func(_ *goGuest, read readFunc) error {
			_, err := read(what, key)
			return err
		})
		x.onOneNode(nil)
		awake.round()
		awake.round()
		if runtime.GC(); err != nil || deleted.Value() != nil {
			t.Errorf("%q: want the pod freed, got the error %v, and kept: %t", key, err, deleted.Value() != nil)
		}
		runtime.KeepAlive(x)
	}
}

// In lists of all namespaces, one namespace has no more fuel than it has in reads of its own objects.
func TestListsOfOneOther(t *testing.T) {
	x := newArena(t, 40)
	v := x.cp.Version
	v.Policy.Limits.Fuel.Base, v.Policy.Limits.Fuel.PerNode = 5_000_000, 0
	labels := map[string]string{}
	for i := range 5000 {
		labels[fmt.Sprint("label-", i)] = ""
	}
	x.onOneNode([]*v1.Pod{hosttest.PodOn("n1", "tenant", "large", labels), hosttest.PodOn("n1", "honest", "small", nil)})
	err := x.inPermit(make([]byte, own+ownBytes), func(_ *goGuest, read readFunc) error {
		for _, key := range append(slices.Repeat([]string{"v1/pods\x00\x00"}, 6), "v1/pods\x00honest\x00") {
			if n, err := read(abi.ReadObjects, key); err != nil || n <= 0 {
				return fmt.Errorf("%q: want a list, got %d, %v", key, n, err)
			}
		}
		return nil
	})
	if err != nil {
		t.Error(err)
	}
}

// However many namespaces share the work, their objects leave a call fuel for its own.
func TestReadsOfManyOthers(t *testing.T) {
	const most, namespaces = 5_000_000, 30
	x := newArena(t, 40)
	v := x.cp.Version
	v.Policy.Limits.Fuel.Base, v.Policy.Limits.Fuel.PerNode = most, 0
	pods := []*v1.Pod{hosttest.PodOn("n1", x.cycle.Pod.Namespace, "own", nil)}
	labels := map[string]string{}
	for i := range 5000 {
		labels[fmt.Sprint("label-", i)] = ""
	}
	for i := range namespaces {
		name := fmt.Sprint("tenant-", i)
		pods = append(pods, hosttest.PodOn("n1", name, name, labels))
	}
	for i := range 200 {
		pods = append(pods, hosttest.PodOn("n1", "crowd", fmt.Sprint("small-", i), nil))
	}
	x.onOneNode(pods)
	memory := make([]byte, own+ownBytes)
	for name, c := range map[string]struct {
		what abi.Read
		key  func(p *v1.Pod) string
	}{
		"objects":        {abi.ReadObject, func(p *v1.Pod) string { return "v1/pods\x00" + p.Namespace + "\x00" + p.Name }},
		"on a node":      {abi.ReadPodOnNode, func(p *v1.Pod) string { return "n1\x00" + string(p.UID) }},
		"lists":          {abi.ReadObjects, func(p *v1.Pod) string { return "v1/pods\x00" + p.Namespace + "\x00" }},
		"all namespaces": {abi.ReadObjects, func(*v1.Pod) string { return "v1/pods\x00\x00" }},
	} {
		err := x.inPermit(memory, func(g *goGuest, read readFunc) (err error) {
			var last int64
			for _, p := range pods[1 : 1+namespaces] {
				if last, err = read(c.what, c.key(p)); err != nil {
					return err
				}
			}
			if last != abi.ReadTooLarge {
				t.Errorf("%s: want too_large in the end, got %d", name, last)
			}
			if n, err := read(abi.ReadObject, "v1/pods\x00"+pods[0].Namespace+"\x00own"); err != nil || n <= 0 || g.left() < most/10 {
				t.Errorf("%s: want the own object read and fuel left, got %d, %d units, %v", name, n, g.left(), err)
			}
			return nil
		})
		if err != nil {
			t.Errorf("%s: want no fault, got %v", name, err)
		}
	}
}

// Placed pods of the call's own namespace don't use up the share of others, also as the first on their nodes.
func TestReadsOfOwnPods(t *testing.T) {
	const most = 5_000_000
	x := newArena(t, 40)
	v := x.cp.Version
	v.Policy.Limits.Fuel.Base, v.Policy.Limits.Fuel.PerNode = most, 0
	labels := map[string]string{}
	for i := range 100 {
		labels[fmt.Sprint("label-", i)] = ""
	}
	namespace := x.cycle.Pod.Namespace
	v.World.Handle.(*eventless).Snapshot = internalcache.NewSnapshot(
		[]*v1.Pod{hosttest.PodOn("n0", namespace, "own0", labels), hosttest.PodOn("n1", namespace, "own1", labels), hosttest.PodOn("n1", "tenant", "other", nil)},
		[]*v1.Node{{Name: "n0"}, {Name: "n1"}})
	err := x.inPermit(make([]byte, own+ownBytes), func(g *goGuest, read readFunc) error {
		for i := 0; g.left() > most/7; i ^= 1 {
			if n, err := read(abi.ReadPodOnNode, fmt.Sprintf("n%d\x00uid-own%d", i, i)); n <= 0 || err != nil {
				t.Errorf("want the own pod read, got %d with %d units left", n, g.left())
				return err
			}
		}
		n, err := read(abi.ReadPodOnNode, "n1\x00uid-other")
		if n <= 0 {
			t.Errorf("want the pod of another namespace read, got %d", n)
		}
		return err
	})
	if err != nil {
		t.Errorf("want no fault, got %v", err)
	}
}

// readFunc is the import read.
type readFunc func(what abi.Read, key string) (int64, error)

// inPermit has a new guest make reads in a call that it answers with success. The error is the call's.
func (x *arena) inPermit(memory []byte, reads func(g *goGuest, read readFunc) error) error {
	talk := x.reader(memory, reads).talk(abi.Permit)
	defer talk.end()
	return talk.call(&guest.Call{})
}

// reader is a policy that makes these reads in each call.
func (x *arena) reader(memory []byte, reads func(g *goGuest, read readFunc) error) Part {
	g := newGoGuest(x.TB, x.cp.Version, memory)
	g.answer = func(_ *goGuest, result []byte) error {
		binary.LittleEndian.PutUint32(result[abi.ResultCode:], uint32(abi.Success))
		return reads(g, func(what abi.Read, key string) (int64, error) {
			stack := []uint64{uint64(what), own, uint64(copy(memory[own:], key)), own + 1<<20, 2 << 20}
			err := hostFuncs["read"].Call(g, stack)
			return int64(stack[0]), err
		})
	}
	return Part{Cp: x.cp, scene: &x.cycle.Scene, state: new(uint32)}
}

// Nor does it keep the pods of a simulation, or the last pod that it was asked about in the queue.
func TestTriedPodsNotKept(t *testing.T) {
	x := newCluster(t, settings{nodes: 1, wasm: brittle})
	gate := newCluster(t, settings{nodes: 1, wasm: gateGuest}).versions[0]
	victim, gated := hosttest.PodOn("n0", "tenant", "victim", nil), hosttest.Pod("gated")
	deleted := map[string]weak.Pointer[v1.Pod]{victim.Name: weak.Make(victim), gated.Name: weak.Make(gated)}

	state, pod, simulated := framework.NewCycleState(), hosttest.Pod("preemptor"), framework.NewNodeInfo(victim)
	simulated.SetNode(x.nodes[0].Node())
	if _, s := x.plugin.PreFilter(t.Context(), state, pod, x.nodes); !s.IsSuccess() {
		t.Fatal(s)
	}
	if s := x.plugin.Filter(t.Context(), state.Clone(), pod, simulated); !s.IsSuccess() {
		t.Fatal(s)
	}
	if f := gate.AskAside(abi.PreEnqueue, gated, nil, func(*guest.Result) {}); f != nil {
		t.Fatal(f)
	}
	x.host.cycles.EndAttempt()
	x.host.awake.Round()
	runtime.GC()
	for name, pod := range deleted {
		if pod.Value() != nil {
			t.Errorf("want %s freed, got it kept", name)
		}
	}
	runtime.KeepAlive(x)
	runtime.KeepAlive(gate)
}

// A group's search for victims reserves each member again and again. The pods on their nodes are encoded once.
func TestNeighboursOfGroupEncodedOnce(t *testing.T) {
	x := newCluster(t, settings{nodes: 1, wasm: brittle})
	neighbour := hosttest.PodOn("n0", "tenant", "neighbour", nil)
	ni := framework.NewNodeInfo(neighbour)
	ni.SetNode(x.nodes[0].Node())
	for i, c := range []struct {
		group   uint64
		encoded bool
	}{{1, true}, {1, false}, {2, true}} {
		cs := x.host.cycles.Begin(framework.NewCycleState(), "berth", hosttest.Pod("member"), x.nodes)
		cs.Group, cs.Absent = c.group, &world.Absent{}
		label := fmt.Sprint("label-", i)
		neighbour.Labels = map[string]string{label: ""} // no real pod changes in place
		if s := cs.Ask(0, abi.Reserve, func(t *Talk) (*fwk.Status, error) { return t.About(ni) }); !s.IsSuccess() {
			t.Fatal(s)
		}
		if encoded := slices.Contains(x.versions[0].views.table().Since(0), label); encoded != c.encoded {
			t.Errorf("member %d, of group %d: want the neighbour encoded: %t", i, c.group, c.encoded)
		}
	}
}
