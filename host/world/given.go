// SPDX-License-Identifier: Apache-2.0

package world

import (
	"weak"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/host/view"
)

// Given is the node that a pod was given, for the time in which the pod waits and is bound. It keeps none
// of the node's pods alive: each waiting pod could else hold another version of 100 large ones.
// It isn't safe for concurrent use.
type Given struct {
	world  *World
	node   *v1.Node
	images map[string]*fwk.ImageStateSummary
	pods   []givenPod
	last   weak.Pointer[framework.NodeInfo] // that Info made
}

type givenPod struct {
	info weak.Pointer[framework.PodInfo]
	pod  weak.Pointer[v1.Pod] // which may have a view.Promise
	name types.NamespacedName
	uid  types.UID
}

// Give notes a node of the snapshot.
func (w *World) Give(ni fwk.NodeInfo) *Given {
	g := &Given{world: w, node: ni.Node(), images: ni.GetImageStates(), pods: make([]givenPod, len(ni.GetPods()))}
	for i, p := range ni.GetPods() {
		info, _ := p.(*framework.PodInfo)
		pod := p.GetPod()
		g.pods[i] = givenPod{weak.Make(info), weak.Make(pod), types.NamespacedName{Namespace: pod.Namespace, Name: pod.Name}, pod.UID}
	}
	return g
}

// Info is a view.Sketch of the node with the pods that it had. One that has changed since may be as it is now, and one that
// is deleted or has lost the node may be missing.
func (g *Given) Info() *framework.NodeInfo {
	if ni := g.last.Value(); ni != nil {
		return ni
	}
	pods := make([]fwk.PodInfo, 0, len(g.pods))
	for _, p := range g.pods {
		if info := p.info.Value(); info != nil {
			pods = append(pods, info)
		} else if pod := p.pod.Value(); pod != nil {
			pods = append(pods, view.Placed(pod))
		} else if f := g.world.factory(); f != nil {
			if pod, err := f.Core().V1().Pods().Lister().Pods(p.name.Namespace).Get(p.name.Name); err == nil && pod.UID == p.uid && pod.Spec.NodeName == g.node.Name {
				pods = append(pods, view.Placed(pod))
			}
		}
	}
	ni := view.Sketch(g.node, g.images, pods)
	g.last = weak.Make(ni)
	return ni
}
