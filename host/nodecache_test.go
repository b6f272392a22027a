// SPDX-License-Identifier: Apache-2.0

package host

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"testing"

	v1 "k8s.io/api/core/v1"
	"k8s.io/klog/v2"
	"k8s.io/kubernetes/pkg/scheduler/backend/cache"
	schedulermetrics "k8s.io/kubernetes/pkg/scheduler/metrics"
	st "k8s.io/kubernetes/pkg/scheduler/testing"

	"github.com/berth-scheduler/berth/host/hosttest"
)

func twoCaches(t *testing.T) (stock cache.Cache, ours *nodeCache) {
	schedulermetrics.Register()
	h, _, _ := testHost()
	return cache.New(t.Context(), nil, false, false), correctCache(cache.New(t.Context(), nil, false, false), &h.cycles).(*nodeCache)
}

func placedPod(name, node string) *st.PodWrapper {
	return st.MakePod().Namespace("a").Name(name).UID(name).Node(node)
}

func TestClaimsLikeCache(t *testing.T) {
	var l klog.Logger
	stock, ours := twoCaches(t)
	random, snapshots := rand.New(rand.NewPCG(1, 2)), []*cache.Snapshot{cache.NewEmptySnapshot(), cache.NewEmptySnapshot()}
	oneOf := func(n int) string { return fmt.Sprint(random.IntN(n)) }
	for step := range 20_000 {
		p := placedPod(oneOf(6), oneOf(3))
		for range random.IntN(3) {
			p.PVC(oneOf(5))
		}
		pod, node := p.Obj(), st.MakeNode().Name(oneOf(3)).Obj()
		known, _ := stock.GetPod(pod)
		changes := []func(cache.Cache){
			func(c cache.Cache) { _ = c.AssumePod(l, pod) },
			func(c cache.Cache) { _ = c.AddPod(l, pod) },
			func(c cache.Cache) { _ = c.RemoveNode(l, node) },
			func(c cache.Cache) { c.AddNode(l, node) },
		}
		if known != nil {
			changes = append(changes,
				func(c cache.Cache) { _ = c.UpdatePod(l, known, known.DeepCopy()) },
				func(c cache.Cache) { _ = c.ForgetPod(l, known) },
				func(c cache.Cache) { _ = c.RemovePod(l, known) })
		}
		change, snapshot := changes[random.IntN(len(changes))], random.IntN(3) == 0
		var got [2]string
		for i, c := range []cache.Cache{stock, ours} {
			if change(c); snapshot {
				got[i] = fmt.Sprint(c.UpdateSnapshot(l, snapshots[i]), valueOf[map[string]int](fieldOf(reflect.ValueOf(snapshots[i]), "usedPVCRefCounts")))
			}
			counts := map[string]map[string]int{}
			for name, n := range c.Dump().Nodes {
				counts[name] = n.PVCRefCounts
			}
			got[i] += fmt.Sprint(counts)
		}
		if got[0] != got[1] {
			t.Fatalf("step %d: want %s, got %s", step, got[0], got[1])
		}
	}
}

// The cache notes each claim that it looks at, until the next snapshot.
func TestClaimsOfOthersUntouched(t *testing.T) {
	var l klog.Logger
	_, c := twoCaches(t)
	other, pod := placedPod("other", "n").PVC("other").Obj(), placedPod("p", "n").PVC("own").Obj()
	c.AddNode(l, st.MakeNode().Name("n").Obj())
	want := func(delta map[string]int, errs ...error) {
		t.Helper()
		if got, err := valueOf[map[string]int](c.nodes.delta), errors.Join(errs...); !maps.Equal(got, delta) || err != nil {
			t.Errorf("want %v, got %v, %v", delta, got, err)
		}
	}
	want(nil, c.AddPod(l, other), c.UpdateSnapshot(l, cache.NewEmptySnapshot()))
	want(map[string]int{"a/own": 1}, c.AddPod(l, pod), c.UpdatePod(l, pod, pod.DeepCopy()))
	want(nil, c.RemovePod(l, pod))
}

// Nodes keep nothing of pods that are gone, also in a standby, and no resource of which pods request nothing.
func TestNodesShrink(t *testing.T) {
	const nodes, most = 10, 64 << 10
	var l klog.Logger
	_, c := twoCaches(t)
	before := hosttest.LiveHeap()
	for n := range nodes {
		node, pods := fmt.Sprint(n), make([]*v1.Pod, 100)
		c.AddNode(l, st.MakeNode().Name(node).Obj())
		for i := range pods {
			p, requests := placedPod(fmt.Sprint(i), node), map[v1.ResourceName]string{}
			var ports []v1.ContainerPort
			for j := range 50 {
				name := fmt.Sprint(i, "-", j)
				p.PVC(name)
				requests[v1.ResourceName("a.io/"+name)] = fmt.Sprint(j % 2)
				ports = append(ports, v1.ContainerPort{HostIP: name, HostPort: 1})
			}
			pods[i] = p.ContainerPort(ports).Req(requests).Obj()
			if err := errors.Join(c.AddPod(l, pods[i]), c.UpdatePod(l, pods[i], pods[i])); err != nil {
				t.Fatal(err)
			}
		}
		if sums := c.Dump().Nodes[node].Requested.ScalarResources; len(sums) != 25*len(pods) {
			t.Errorf("want %d resources, got %d", 25*len(pods), len(sums))
		}
		for _, pod := range pods {
			if err := c.RemovePod(l, pod); err != nil {
				t.Fatal(err)
			}
		}
	}
	c.ports = nil // one map for all nodes, like delta
	delta := len(valueOf[map[string]int](c.nodes.delta))
	c.nodes.delta.SetZero()
	if each := (hosttest.LiveHeap() - before) / nodes; each > most || delta > 0 || c.NodeCount() != nodes {
		t.Errorf("want at most %d bytes per node and no claims, got %d and %d", most, each, delta)
	}
}

// An address at which a small pod stays keeps no room for the ports of a large pod that has left.
func TestPortsShrink(t *testing.T) {
	const addresses, most = 50, 32 << 10 // by chance, one in 5,000 addresses keeps its 300 KiB
	var l klog.Logger
	_, c := twoCaches(t)
	withPorts := func(name, ip string, from, n int32) *v1.Pod {
		var ports []v1.ContainerPort
		for i := range n {
			ports = append(ports, v1.ContainerPort{HostIP: ip, HostPort: from + i})
		}
		return placedPod(name, "n").ContainerPort(ports).Obj()
	}
	before := hosttest.LiveHeap()
	for i := range addresses {
		ip := fmt.Sprint("10.0.0.", i)
		large := withPorts("large", ip, 2, 5000)
		if err := errors.Join(c.AddPod(l, withPorts(ip, ip, 1, 1)), c.AddPod(l, large), c.RemovePod(l, large)); err != nil {
			t.Fatal(err)
		}
	}
	c.ports = nil // one map for all nodes
	if each, ports := (hosttest.LiveHeap()-before)/addresses, c.Dump().Nodes["n"].UsedPorts.Len(); each > most || ports != addresses {
		t.Errorf("want at most %d bytes per address and %d ports, got %d and %d", most, addresses, each, ports)
	}
}
