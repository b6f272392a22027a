// SPDX-License-Identifier: Apache-2.0

package main

import "github.com/berth-scheduler/berth/guest-sdk/berth"

// The default labels of the example gang.
var (
	gangName = berth.NewSymbol("example.com/gang")
	gangSize = berth.NewSymbol("example.com/gang-size")
)

// gang is the group that a pod starts with. The zero value is none.
type gang struct {
	name, namespace berth.ID
	missing         int64 // pods without a node
}

func gangOf(pod berth.Pod) gang {
	name, named := pod.Label(gangName)
	if !named {
		return gang{}
	}
	text, sized := pod.Label(gangSize)
	size, _, ok := berth.ParseAmount(text.String()) // strconv would add 10 kB to the packed module
	if sized && !ok {
		size = unlimited // the example gang accepts any number of leading zeros
	}
	return gang{name, pod.Namespace(), size}
}

// count notes a pod that has a node.
func (g *gang) count(other berth.NodePod) {
	if g.missing > 1 && other.Namespace() == g.namespace && other.LabelIs(gangName, g.name) {
		g.missing--
	}
}

// within says whether the minimum has room for all missing pods, if they are like this pod.
// A larger gang would evict borrowers in each try, and never start.
func (g *gang) within(own quota, pod berth.Pod) bool {
	for _, a := range own.amounts {
		if g.missing > 1 && a.wantedBy(pod) > (a.min-a.used)/g.missing {
			return false
		}
	}
	return true
}
