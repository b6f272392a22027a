// SPDX-License-Identifier: Apache-2.0

package world

import (
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/fuel"
)

// readVictims answers the read victims.
func readVictims(r *Reading) readAnswer {
	if r.Point != abi.PostFilter {
		return refused
	}
	if !r.enter(r.part(0)) {
		return tooLarge
	}
	chosen, ok := r.World.Leaving.Of(r.Client.Name, r.part(0), int(r.purse.Left()/fuel.Look))
	if !ok || r.pay(len(chosen), fuel.Look) != nil {
		return r.broken(errWork)
	}
	nodes := sets.New[string]()
	for _, x := range chosen {
		nodes.Insert(x.Node)
	}
	pods, sum := map[string]any{}, map[string]total{}
	for name := range nodes {
		node, err := r.World.Handle.SnapshotSharedLister().NodeInfos().Get(name)
		if err != nil {
			continue
		}
		if err := r.pay(len(node.GetPods()), fuel.Value); err != nil {
			return r.broken(err)
		}
		for _, info := range node.GetPods() {
			pod := info.GetPod()
			x := chosen[pod.UID]
			leaves, sure := x.Leaves(pod)
			if !leaves || pod.DeletionTimestamp != nil {
				continue
			}
			if err := r.pay(1, fuel.Look+fuel.Entries(len(node.GetAllocatable().GetScalarResources()))); err != nil {
				return r.broken(err)
			}
			if sure {
				pods[string(pod.UID)] = name
			}
			addFreed(sum, info.CalculateResource().Resource, node.GetAllocatable())
		}
	}
	if len(pods)+len(sum) == 0 {
		return absent
	}
	requests := map[string]any{}
	for name, n := range sum {
		requests[name] = n.value()
	}
	return readAnswer{tree: map[string]any{"pods": pods, "requests": requests}}
}

// addFreed adds a pod's requests, as far as its node offers them. A pod that names its node can request anything.
func addFreed(sum map[string]total, requested, offered fwk.Resource) {
	add := func(name v1.ResourceName, requested, offered int64) {
		if n := min(requested, offered); n > 0 {
			sum[string(name)] = sum[string(name)].add(n)
		}
	}
	add(v1.ResourcePods, 1, 1)
	add(v1.ResourceCPU, requested.GetMilliCPU(), offered.GetMilliCPU())
	add(v1.ResourceMemory, requested.GetMemory(), offered.GetMemory())
	add(v1.ResourceEphemeralStorage, requested.GetEphemeralStorage(), offered.GetEphemeralStorage())
	for name, n := range offered.GetScalarResources() {
		add(name, requested.GetScalarResources()[name], n)
	}
}
