// SPDX-License-Identifier: Apache-2.0

package simulator

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	resourcehelper "k8s.io/component-helpers/resource"
	corev1helper "k8s.io/component-helpers/scheduling/corev1"
	"k8s.io/klog/v2"
	v1helper "k8s.io/kubernetes/pkg/apis/core/v1/helper"

	"github.com/berth-scheduler/berth/host/clip"
	"github.com/berth-scheduler/berth/host/view"
)

// Change is something that would let a pod run. It was tried.
type Change struct {
	// What is to be changed, in words that follow "it would fit".
	What []string `json:"what"`
	// Node is where the pod would go then, one of so many.
	Node  string `json:"node"`
	Nodes int    `json:"nodes"`

	edits []edit
}

// edit is a change that is tried.
type edit struct {
	what  string
	apply func(pod *v1.Pod)
}

// most edits of a kind, where there is one for each of many things in the cluster.
const maxEdits = 8

// Changes are the smallest changes of a pod that would let it run: single ones, or, if none
// is enough, two together. Each is tried by a decision of its own. The error is ErrUnfinished if one takes too long.
func (s *Simulator) Changes(ctx context.Context, pod *v1.Pod, d *Decision) (list []Change, _ error) {
	edits := s.edits(pod, d)
	try := func(edits ...edit) error {
		c := Change{edits: edits}
		for _, e := range edits {
			c.What = append(c.What, clip.Printable(e.what)) // a topologyKey can be any text
		}
		got, err := s.finish(ctx, c.of(pod))
		if err != nil || got.Node == "" {
			return err
		}
		c.Node, c.Nodes = got.Node, max(len(got.Scores), 1)
		list = append(list, c)
		return nil
	}
	less, err := s.smaller(ctx, pod)
	if err != nil {
		return nil, err
	}
	for _, e := range slices.Concat(edits, less) {
		if err := try(e); err != nil {
			return nil, err
		}
	}
	for i := 0; i < len(edits) && len(list) == 0; i++ {
		changed := pod.DeepCopy()
		edits[i].apply(changed)
		if less, err = s.smaller(ctx, changed); err != nil {
			return nil, err
		}
		for _, e := range slices.Concat(edits[i+1:], less) {
			if err := try(edits[i], e); err != nil {
				return nil, err
			}
		}
	}
	slices.SortStableFunc(list, func(a, b Change) int { return cmp.Compare(b.Nodes, a.Nodes) })
	return list, nil
}

// finish is Decide where an unfinished decision must not be taken for a refusal.
func (s *Simulator) finish(ctx context.Context, pod *v1.Pod) (*Decision, error) {
	d, err := s.Decide(ctx, pod)
	if err == nil && d.Unfinished {
		return nil, ErrUnfinished
	}
	return d, err
}

// of is the pod with the change.
func (c *Change) of(pod *v1.Pod) *v1.Pod {
	pod = pod.DeepCopy()
	for _, e := range c.edits {
		e.apply(pod)
	}
	return pod
}

// edits are what might help.
func (s *Simulator) edits(pod *v1.Pod, d *Decision) (list []edit) {
	for _, key := range slices.Sorted(maps.Keys(pod.Spec.NodeSelector)) {
		list = append(list, edit{fmt.Sprintf("without nodeSelector %s=%s", key, pod.Spec.NodeSelector[key]), func(p *v1.Pod) { delete(p.Spec.NodeSelector, key) }})
	}
	for i, c := range pod.Spec.TopologySpreadConstraints {
		if c.WhenUnsatisfiable == v1.DoNotSchedule {
			list = append(list, edit{fmt.Sprintf("with whenUnsatisfiable: ScheduleAnyway in the topologySpreadConstraint for %s", c.TopologyKey),
				func(p *v1.Pod) { p.Spec.TopologySpreadConstraints[i].WhenUnsatisfiable = v1.ScheduleAnyway }})
		}
	}
	if a := pod.Spec.Affinity; a != nil {
		if a.NodeAffinity != nil && a.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution != nil {
			list = append(list, edit{"without the required nodeAffinity", func(p *v1.Pod) { p.Spec.Affinity.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution = nil }})
		}
		if a.PodAffinity != nil && len(a.PodAffinity.RequiredDuringSchedulingIgnoredDuringExecution) > 0 {
			list = append(list, edit{"without the required podAffinity", func(p *v1.Pod) { p.Spec.Affinity.PodAffinity.RequiredDuringSchedulingIgnoredDuringExecution = nil }})
		}
		if a.PodAntiAffinity != nil && len(a.PodAntiAffinity.RequiredDuringSchedulingIgnoredDuringExecution) > 0 {
			list = append(list, edit{"without the required podAntiAffinity", func(p *v1.Pod) { p.Spec.Affinity.PodAntiAffinity.RequiredDuringSchedulingIgnoredDuringExecution = nil }})
		}
	}
	for i := range pod.Spec.Containers {
		for j, port := range pod.Spec.Containers[i].Ports {
			if port.HostPort != 0 {
				list = append(list, edit{fmt.Sprintf("without hostPort %d", port.HostPort), func(p *v1.Pod) { p.Spec.Containers[i].Ports[j].HostPort = 0 }})
			}
		}
	}
	return append(list, s.tolerations(pod, d)...)
}

// tolerations are those for the taints that keep the pod from most nodes.
func (s *Simulator) tolerations(pod *v1.Pod, d *Decision) (list []edit) {
	nodes := map[v1.Taint]int{}
	for _, r := range d.Rejected {
		ni, err := s.snapshot.Get(r.Node)
		if err != nil {
			continue
		}
		for _, t := range ni.Node().Spec.Taints {
			t.TimeAdded = nil
			if t.Effect != v1.TaintEffectPreferNoSchedule && !corev1helper.TolerationsTolerateTaint(klog.Logger{}, pod.Spec.Tolerations, &t, true) {
				nodes[t]++
			}
		}
	}
	taints := slices.SortedFunc(maps.Keys(nodes), func(a, b v1.Taint) int {
		return cmp.Or(cmp.Compare(nodes[b], nodes[a]), cmp.Compare(a.ToString(), b.ToString()))
	})
	for _, t := range taints[:min(len(taints), maxEdits)] {
		list = append(list, edit{"with a toleration for the taint " + t.ToString(), func(p *v1.Pod) {
			p.Spec.Tolerations = append(p.Spec.Tolerations, v1.Toleration{Key: t.Key, Operator: v1.TolerationOpEqual, Value: t.Value, Effect: t.Effect})
		}})
	}
	return list
}

// smaller are the largest requests, resource by resource, with which the pod would fit. The limit
// may be a policy's, such as a quota, so what is free on the nodes doesn't tell.
func (s *Simulator) smaller(ctx context.Context, pod *v1.Pod) (list []edit, _ error) {
	requests := resourcehelper.PodRequests(pod, resourcehelper.PodResourcesOptions{})
	for _, name := range slices.Sorted(maps.Keys(requests)) {
		want, best := requests[name], (*v1.Pod)(nil)
		fits, fails := int64(-1), (view.Unit(name, &want)-1)/stepOf(name)+1
		for fails-1 > fits { // less seldom fits fewer nodes
			steps, changed := fits+1+(fails-1-fits)/2, pod.DeepCopy()
			shrink(changed, name, sizeOf(name, steps))
			switch got, err := s.finish(ctx, changed); {
			case err != nil:
				return nil, err
			case got.Node != "":
				fits, best = steps, changed
			default:
				fails = steps
			}
		}
		if best == nil {
			continue
		}
		size := sizeOf(name, fits)
		total := resourcehelper.PodRequests(best, resourcehelper.PodResourcesOptions{})[name] // with sidecars and overhead
		total.Format = size.Format
		what := fmt.Sprintf("with %s of %s requested instead of %s", &total, name, &want)
		if total.IsZero() {
			what = fmt.Sprintf("without the request for %s", name)
		}
		list = append(list, edit{what, func(p *v1.Pod) { shrink(p, name, size) }})
	}
	return list, nil
}

// stepOf is how exact a proposed request is, in the units of view.Unit.
func stepOf(name v1.ResourceName) int64 {
	if name == v1.ResourceMemory || name == v1.ResourceEphemeralStorage || v1helper.IsHugePageResourceName(name) {
		return 1 << 20
	}
	return 1
}

func sizeOf(name v1.ResourceName, steps int64) resource.Quantity {
	switch step := stepOf(name); {
	case step > 1:
		return *resource.NewQuantity(steps*step, resource.BinarySI)
	case name == v1.ResourceCPU:
		return *resource.NewMilliQuantity(steps, resource.DecimalSI)
	}
	return *resource.NewQuantity(steps, resource.DecimalSI)
}

// shrink lowers a pod's requests for a resource to a size in all: the largest first.
func shrink(pod *v1.Pod, name v1.ResourceName, size resource.Quantity) {
	if r := pod.Spec.Resources; r != nil && r.Requests != nil {
		if _, ok := r.Requests[name]; ok {
			r.Requests[name] = size
		}
	}
	for _, c := range pod.Spec.InitContainers {
		if size.Cmp(c.Resources.Requests[name]) < 0 {
			c.Resources.Requests[name] = size
		}
	}
	for range pod.Spec.Containers {
		over := resourcehelper.PodRequests(pod, resourcehelper.PodResourcesOptions{})[name]
		if over.Sub(size); over.Sign() <= 0 {
			return
		}
		largest := slices.MaxFunc(pod.Spec.Containers, func(a, b v1.Container) int {
			x, y := a.Resources.Requests[name], b.Resources.Requests[name]
			return x.Cmp(y)
		})
		left, ok := largest.Resources.Requests[name]
		if !ok { // the rest is for sidecars, or overhead
			return
		}
		if left.Sub(over); left.Sign() < 0 {
			left = resource.Quantity{}
		}
		largest.Resources.Requests[name] = left // a map, which the copy shares
	}
}
