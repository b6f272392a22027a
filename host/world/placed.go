// SPDX-License-Identifier: Apache-2.0

package world

import (
	"fmt"

	"k8s.io/apimachinery/pkg/types"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
)

// PlacedPod is a pod on a node of the snapshot.
type PlacedPod struct {
	Pod  fwk.PodInfo
	Node fwk.NodeInfo
}

// PodFinder finds the pods that one answer names.
type PodFinder struct {
	Nodes   fwk.NodeInfoLister
	crowded map[fwk.NodeInfo]map[types.UID]fwk.PodInfo
}

// usualPods is the most pods of a node that are gone through for each one that is named, which fuel.Victim pays for.
// The first look at a node's pods takes longer. It counts for the time of preemption, since tenants decide their number.
const usualPods = 128

// Find finds the pod that a map of node and uid means.
func (f *PodFinder) Find(v abi.Value) (PlacedPod, error) {
	err := abi.CheckKeys(v, []abi.KeyInfo{{Key: "node", Type: "string", Required: true}, {Key: "uid", Type: "string", Required: true}})
	if err != nil {
		return PlacedPod{}, err
	}
	node, _ := v.Get("node")
	uid, _ := v.Get("uid")
	if p := f.On(node.Text(), types.UID(uid.Text())); p.Pod != nil {
		return p, nil
	}
	return PlacedPod{}, fmt.Errorf("want a pod that is on node %q, got UID %q", node.Text(), uid.Text())
}

// On finds a pod on a node. Its Pod is nil if there is none.
func (f *PodFinder) On(node string, uid types.UID) PlacedPod {
	ni, err := f.Nodes.Get(node)
	if err != nil {
		return PlacedPod{}
	}
	return PlacedPod{f.among(ni, uid), ni}
}

func (f *PodFinder) among(ni fwk.NodeInfo, uid types.UID) fwk.PodInfo {
	if len(ni.GetPods()) <= usualPods {
		return podOn(ni, uid)
	}
	if f.crowded == nil {
		f.crowded = map[fwk.NodeInfo]map[types.UID]fwk.PodInfo{}
	}
	pods := f.crowded[ni]
	if pods == nil {
		pods = make(map[types.UID]fwk.PodInfo, len(ni.GetPods()))
		for _, p := range ni.GetPods() {
			pods[p.GetPod().UID] = p
		}
		f.crowded[ni] = pods
	}
	return pods[uid]
}

// podOn finds a pod on a node, nil if there is none.
func podOn(ni fwk.NodeInfo, uid types.UID) fwk.PodInfo {
	last := len(uid) - 1
	for _, p := range ni.GetPods() {
		// [measured] UIDs are equally long, and comparing all of each is half of the time in BenchmarkWorst.
		if other := p.GetPod().UID; len(other) == len(uid) && (last < 0 || other[last] == uid[last]) && other == uid {
			return p
		}
	}
	return nil
}
