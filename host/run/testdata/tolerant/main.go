// SPDX-License-Identifier: Apache-2.0

// Command tolerant is a pure policy whose state of a cycle is as large as the pod's author likes.
package main

import "github.com/berth-scheduler/berth/guest-sdk/berth"

func main() {}

func init() {
	berth.Register(&berth.Policy{Name: "tolerant", Version: "1", Pure: true, Reads: []berth.Section{berth.PodTolerations}}, &tolerant{})
}

type tolerant struct{ clones bool }

func (p *tolerant) Config() berth.Properties {
	return berth.Properties{berth.Property("clones", &p.clones, berth.Bool()).Doc("the state is three copies of the pod, which take no work to collect")}
}

type clones [3]berth.Pod

func (c clones) Clone() berth.State { return c }

type toleration struct{ key, value string }

type tolerations []toleration

func (t tolerations) Clone() berth.State { return t }

func (p *tolerant) PreFilter(c *berth.Cycle, pod berth.Pod) (*berth.NodeSet, *berth.Status) {
	if p.clones {
		c.SetState(clones{pod.Clone(), pod.Clone(), pod.Clone()})
		return nil, nil
	}
	list := make(tolerations, 0, pod.Tolerations().Len())
	for t := range pod.Tolerations().All() {
		list = append(list, toleration{t.Key().String(), t.Value().String()})
	}
	c.SetState(list)
	return nil, nil
}

func (*tolerant) Filter(*berth.Cycle, berth.Pod, berth.Node) *berth.Status { return nil }

func (*tolerant) PreBind(*berth.Cycle, berth.Pod, berth.Node) *berth.Status { return nil }
