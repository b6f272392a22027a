// SPDX-License-Identifier: Apache-2.0

package hosttest

import (
	"context"
	"fmt"
	"runtime"
	"runtime/debug"
	"sync"
	"testing"

	v1 "k8s.io/api/core/v1"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"
	st "k8s.io/kubernetes/pkg/scheduler/testing"

	"github.com/berth-scheduler/berth/host/buildtags"
)

// BuildGuest compiles a package main to a reactor, as berth build does.
func BuildGuest(pkg, flags string) ([]byte, error) {
	return buildtags.Build(context.Background(), ".", pkg, flags)
}

// ClusterNodes are nodes as a cloud makes them: labels, of ten nodes one with a
// taint that the pods of ClusterPod tolerate and one with one that they don't, two
// pods on each. One in ten is in another pool, one in ten is full. With fit all of
// them pass.
func ClusterNodes(tb testing.TB, n int, fit bool) []fwk.NodeInfo {
	nodes := make([]fwk.NodeInfo, n)
	for i := range nodes {
		name := fmt.Sprintf("ip-10-0-%d-%d.eu-central-1.compute.internal", i/250, i%250)
		node := st.MakeNode().Name(name).Capacity(map[v1.ResourceName]string{"cpu": "16", "memory": "64Gi", "ephemeral-storage": "100Gi", "pods": "110"}).
			Label("kubernetes.io/hostname", name).Label("kubernetes.io/os", "linux").Label("kubernetes.io/arch", "amd64").
			Label("topology.kubernetes.io/zone", "eu-central-1"+string("abc"[i%3])).
			Label("example.com/pool", "batch")
		for j := range 12 {
			node.Label(fmt.Sprint("example.com/label-", j), fmt.Sprint("value-", i%(j+1)))
		}
		taints := []v1.Taint{{Key: "example.com/slow", Effect: v1.TaintEffectPreferNoSchedule}}
		cpu := []string{"1", "2", "3"}[i%3]
		switch trouble := i % 10; {
		case trouble == 1:
			taints = append(taints, v1.Taint{Key: "example.com/batch", Value: "yes", Effect: v1.TaintEffectNoSchedule})
		case fit:
		case trouble == 2:
			taints = append(taints, v1.Taint{Key: "example.com/drained", Effect: v1.TaintEffectNoExecute})
		case trouble == 7:
			cpu = "8"
		case trouble == 9:
			node.Label("example.com/pool", "web")
		}
		ni := framework.NewNodeInfo()
		ni.SetNode(node.Taints(taints).Obj())
		nodes[i] = ni
		for j := range 2 {
			AddPod(tb, ni, fmt.Sprint("there-", i, "-", j), cpu)
		}
	}
	return nodes
}

// AddPod puts a pod on a node, which changes it.
func AddPod(tb testing.TB, ni fwk.NodeInfo, name, cpu string) {
	tb.Helper()
	info, err := framework.NewPodInfo(st.MakePod().Name(name).UID(name).Req(map[v1.ResourceName]string{"cpu": cpu, "memory": "1Gi"}).Obj())
	if err != nil {
		tb.Fatal(err)
	}
	ni.AddPodInfo(info)
}

// ClusterPod is a pod as the API server stores it; those of one kind look alike to the
// policy, although the volume with the token has another name in each.
func ClusterPod(kind, name string) *v1.Pod {
	pod := st.MakePod().Name(name).Namespace("default").UID(name).
		Label("example.com/pool", "batch").Label("app", kind).
		Req(map[v1.ResourceName]string{"cpu": "500m", "memory": "1Gi"}).Obj()
	pod.Spec.Tolerations = []v1.Toleration{{Key: "example.com/batch", Operator: v1.TolerationOpEqual, Value: "yes", Effect: v1.TaintEffectNoSchedule}}
	pod.Spec.Volumes = []v1.Volume{{Name: "kube-api-access-" + name, Projected: &v1.ProjectedVolumeSource{}}}
	pod.Status.QOSClass = v1.PodQOSBurstable
	return pod
}

// InParallel calls f with 0 to n-1, each goroutine with a piece in one go, as the
// framework does.
func InParallel(n, goroutines int, f func(i int)) {
	if goroutines <= 1 {
		for i := range n {
			f(i)
		}
		return
	}
	var wg sync.WaitGroup
	for g := range goroutines {
		wg.Go(func() {
			for i := n * g / goroutines; i < n*(g+1)/goroutines; i++ {
				f(i)
			}
		})
	}
	wg.Wait()
}

// TouchHeap has the heap grown: a page that is touched for the first time may cost a
// virtual machine 18 µs, which says nothing about the host. [measured]
func TouchHeap(tb testing.TB) {
	before := debug.SetGCPercent(400)
	tb.Cleanup(func() { debug.SetGCPercent(before) })
	ballast := make([]byte, 400<<20)
	for i := 0; i < len(ballast); i += 4096 {
		ballast[i] = 1
	}
	runtime.KeepAlive(ballast)
	runtime.GC()
}

// LiveHeap is how many bytes the heap holds without garbage.
func LiveHeap() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC() // for pools
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}
