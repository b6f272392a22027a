// SPDX-License-Identifier: Apache-2.0

package view

import (
	"slices"

	v1 "k8s.io/api/core/v1"
	fwk "k8s.io/kube-scheduler/framework"
)

// A stray is a resource that pods request although their node doesn't have it. Devices may provide it.
// Tenants can also make up any number of them, and bind their pods themselves.

// maxLooks is among how many requests of a namespace on a node strays are looked for.
const maxLooks = 1024

// strays are sorted, and good until the next call.
func (e *Encoder) strays(used, have fwk.Resource) []string {
	e.names = e.names[:0]
	for name, v := range used.GetScalarResources() {
		if _, ok := have.GetScalarResources()[name]; !ok && v != 0 {
			e.names = append(e.names, string(name))
		}
	}
	slices.Sort(e.names)
	return e.names
}

// addStrays adds those of a sum if they are few, and says whether it has added all. A node's sum
// keeps the name of each resource that a pod there has ever requested.
func (e *Encoder) addStrays(column int, used, have fwk.Resource) bool {
	if len(used.GetScalarResources()) > len(have.GetScalarResources())+MaxPodResources {
		return false
	}
	names, all := e.strays(used, have), true
	if len(names) > MaxPodResources {
		return false
	}
	for _, name := range names {
		all = e.addStray(column, ofResources, name, used) && all
	}
	return all
}

// addStraysByNamespace adds a few for each namespace on a node, so that none hides those of another.
func (e *Encoder) addStraysByNamespace(column int, ni fwk.NodeInfo) {
	type share struct{ looks, names int }
	shares, added := map[string]share{}, map[string]bool{}
	for _, pi := range ni.GetPods() {
		pod := pi.GetPod()
		s := shares[pod.Namespace]
		if s.looks >= maxLooks || s.names >= MaxPodResources {
			continue
		}
		needs := fewNeeds(pod, pi.CalculateResource().Resource)
		if needs == nil {
			continue
		}
		s.looks += len(needs.GetScalarResources())
		for _, name := range e.strays(needs, ni.GetAllocatable()) {
			if !added[name] && s.names < MaxPodResources {
				s.names++
				added[name] = e.addStray(column, pod.Namespace, name, ni.GetRequested())
			}
		}
		shares[pod.Namespace] = s
	}
}

func (e *Encoder) addStray(column int, owner, name string, used fwk.Resource) bool {
	_, ok := e.strings.IDOf(owner, name)
	if ok {
		e.add(column, v1.ResourceName(name), used.GetScalarResources()[v1.ResourceName(name)], false)
	}
	return ok
}
