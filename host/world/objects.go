// SPDX-License-Identifier: Apache-2.0

package world

import (
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/host/data"
	"github.com/berth-scheduler/berth/host/fuel"
)

// everything keeps all of an object.
var everything data.Fields

// readPod is the pod of the call.
func readPod(r *Reading) readAnswer {
	if r.Pod == nil {
		return absent
	}
	return r.object(r.Pod)
}

// readNode is a node of the cycle's snapshot.
func readNode(r *Reading) readAnswer {
	ni := r.snapshotNode(r.part(0))
	if ni == nil {
		return absent
	}
	return r.object(ni.Node())
}

// readPodOnNode is a pod that the snapshot has on a node: bound, or assumed.
func readPodOnNode(r *Reading) readAnswer {
	ni := r.snapshotNode(r.part(0))
	if ni == nil {
		return absent
	}
	whole := r.purse
	if r.searched != ni { // else the pods of a crowded node would be paid for with each one of them
		if !r.enterAny() {
			return tooLarge
		}
		if err := r.pay(len(ni.GetPods()), fuel.Look); err != nil {
			return r.broken(err)
		}
		r.searched = ni
	}
	p := r.placed.among(ni, types.UID(r.part(1)))
	if p == nil {
		return absent
	}
	if p.GetPod().Namespace == r.namespace() { // others decide only what the search costs
		r.leaveAny(whole)
	} else if !r.enter(p.GetPod().Namespace) {
		return tooLarge
	}
	return r.object(p.GetPod())
}

func (r *Reading) object(obj runtime.Object) readAnswer {
	o, err := data.NewObject(obj, everything)
	if err != nil {
		return r.broken(err)
	}
	return readAnswer{tree: o.Object}
}

// snapshotNode finds a node in the scheduler's snapshot.
func (r *Reading) snapshotNode(name string) fwk.NodeInfo {
	if overlong("", name) {
		return nil
	}
	ni, err := r.World.Handle.SnapshotSharedLister().NodeInfos().Get(name)
	if err != nil || ni.Node() == nil {
		r.purse.Pay(fuel.Missing + int64(len(name))*fuel.Clean)
		return nil
	}
	return ni
}
