// SPDX-License-Identifier: Apache-2.0

package host

import (
	"fmt"
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	extenderv1 "k8s.io/kube-scheduler/extender/v1"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/host/evictor"
)

// snapshotNodes are the snapshot's nodes for those that have passed the extenders. One without nodeCacheCapable returns copies without pods.
func snapshotNodes(handle fwk.Handle, passed []fwk.NodeInfo) []fwk.NodeInfo {
	if len(handle.Extenders()) == 0 {
		return passed
	}
	nodes, snapshot := slices.Clone(passed), handle.SnapshotSharedLister().NodeInfos()
	for i, ni := range nodes {
		if original, err := snapshot.Get(ni.Node().Name); err == nil {
			nodes[i] = original
		}
	}
	return nodes
}

// askExtenders shows a pod's victims to the extenders that have a preemptVerb, as kube-scheduler's preemption does. Dry runs
// ask no extender, so a pod that one rejects would otherwise empty one node after the other.
//
// An extender may answer with other victims. That is a refusal, too: nobody has checked them against the policy's rules.
func askExtenders(handle fwk.Handle, pod *v1.Pod, victims []evictor.Victim) refusal {
	for _, x := range handle.Extenders() {
		if len(victims) == 0 || !x.SupportsPreemption() || !x.IsInterested(pod) {
			continue
		}
		allowed, err := x.ProcessPreemption(pod, byNode(victims), handle.SnapshotSharedLister().NodeInfos())
		switch {
		case err != nil && x.IsIgnorable():
			continue
		case err != nil:
			return refusal{why: fmt.Sprintf("evict: ask extender %s about the victims: %v", x.Name(), err), temporary: true}
		}
		var protected []string
		for node, wanted := range byNode(victims) {
			protected = append(protected, disputed(wanted, allowed[node])...)
		}
		if len(protected) > 0 {
			return refusal{why: fmt.Sprintf("evict: extender %s doesn't agree with the victims", x.Name()), protected: protected}
		}
	}
	return refusal{}
}

func byNode(victims []evictor.Victim) map[string]*extenderv1.Victims {
	nodes := map[string]*extenderv1.Victims{}
	for _, v := range victims {
		if nodes[v.Node] == nil {
			nodes[v.Node] = &extenderv1.Victims{}
		}
		on := nodes[v.Node]
		if on.Pods = append(on.Pods, v.Pod); v.Violates != "" {
			on.NumPDBViolations++
		}
	}
	return nodes
}

// disputed are the namespaces of the victims on a node that an extender leaves out, or of all if it adds some. allowed may be nil.
func disputed(wanted, allowed *extenderv1.Victims) (namespaces []string) {
	uids := sets.New[types.UID]()
	if allowed != nil {
		for _, pod := range allowed.Pods {
			uids.Insert(pod.UID)
		}
	}
	pods := slices.DeleteFunc(slices.Clone(wanted.Pods), func(pod *v1.Pod) bool { return uids.Has(pod.UID) })
	if len(pods) == 0 && len(uids) > len(wanted.Pods) {
		pods = wanted.Pods
	}
	for _, pod := range pods {
		namespaces = append(namespaces, pod.Namespace)
	}
	return namespaces
}
