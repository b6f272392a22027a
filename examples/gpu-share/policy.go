// SPDX-License-Identifier: Apache-2.0

// Gpu-share lets pods share GPUs, and packs them so that later pods can use what is left.
package main

import (
	"errors"
	"slices"
	"strconv"

	"github.com/berth-scheduler/berth/guest-sdk/berth"
)

// indexKey is the annotation with the numbers of a pod's GPUs: "0", or "0,1" for whole ones.
const indexKey = "example.com/gpu-index"

var index = berth.NewSymbol(indexKey)

var policy = berth.Policy{
	Name:    "gpu-share",
	Version: "1.0.0",
	Reads:   []berth.Section{berth.PodResources, berth.NodeResources, berth.NodePodAnnotation(indexKey)},
	Pure:    true,
	Actions: []berth.Action{berth.ActionPatch},
}

func init() { berth.Register(&policy, &gpuShare{}) }

// gpuShare is the plugin; its first fields are its config.
type gpuShare struct {
	resource berth.Symbol
	perGPU   int64
	packing  string
	workload []shape

	pods int64 // of the workload, in all

	// of the node that is looked at
	free    gpus
	unknown []int64 // shares of running pods without a valid annotation, whose GPUs are guessed
	coming  []int64 // shares of nominated pods, and of pods without a valid annotation that haven't started

	nominatedCPU int64 // of all nominated pods
}

var (
	_ berth.FilterPlugin         = &gpuShare{}
	_ berth.ScorePlugin          = &gpuShare{}
	_ berth.NormalizeScorePlugin = &gpuShare{}
	_ berth.ReservePlugin        = &gpuShare{}
)

// Ways to pack.
const (
	bestFit       = "BestFit"
	fragmentation = "LeastFragmentation"
)

// Reasons.
var (
	full   = berth.Unschedulable("no GPU of the node has room for the pod")
	uneven = berth.UnschedulableAndUnresolvable("a pod can have a part of one GPU or whole GPUs")
)

// Config is the policy's config.
func (p *gpuShare) Config() berth.Properties {
	return berth.Properties{
		berth.Property("resource", &p.resource, berth.Name()).Default(berth.NewSymbol("example.com/gpu-milli")).
			Doc("extended resource that pods request parts of GPUs with"),
		berth.Property("perGPU", &p.perGPU, berth.IntBetween(1, 1<<40)).Default(1000).
			Doc("how much of the resource a whole GPU is"),
		berth.Property("packing", &p.packing, berth.Enum(bestFit, fragmentation)).Default(bestFit).
			Doc("what makes a node good: little left over, or little that the pods in workload can't use"),
		berth.Property("workload", &p.workload, berth.ListOf(berth.ObjectOf(shapeProperties))).
			Doc("the pods that the cluster usually runs, for LeastFragmentation"),
	}
}

// shape are pods of the workload with equal requests.
type shape struct {
	cpu  string
	gpu  int64
	pods int64

	milliCPU int64

	// of the last tally
	each  int64 // how much of a GPU such a pod needs
	spare int64 // how many more GPUs have room than it needs; below 0 it doesn't fit
	small int64 // how much is free of the other GPUs
}

func shapeProperties(s *shape) berth.Properties {
	return berth.Properties{
		berth.Property("cpu", &s.cpu, berth.String()).Required().Doc("CPU that such a pod requests, as \"4\" or \"500m\""),
		berth.Property("gpu", &s.gpu, berth.IntBetween(0, 1<<46)).Doc("how much of the resource it requests"),
		berth.Property("pods", &s.pods, berth.IntBetween(1, 1_000_000)).Default(1).Doc("how many such pods there are"),
	}
}

// Configured checks what the schema can't say.
func (p *gpuShare) Configured() error {
	if p.packing == fragmentation && len(p.workload) == 0 {
		return errors.New("config.workload: want the usual pods for LeastFragmentation, got none")
	}
	p.pods = 0
	for i := range p.workload {
		s, ok := &p.workload[i], false
		if _, s.milliCPU, ok = berth.ParseAmount(s.cpu); !ok {
			return errors.New("config.workload[" + strconv.Itoa(i) + "].cpu: want an amount like 4 or 500m, got \"" + s.cpu + "\"")
		}
		p.pods += s.pods
	}
	return nil
}

// Filter lets a pod onto nodes whose GPUs have room for it. That the node as a whole has, the
// built-in plugin NodeResourcesFit sees to.
func (p *gpuShare) Filter(_ *berth.Cycle, pod berth.Pod, node berth.Node) *berth.Status {
	want := pod.Resource(p.resource).Request()
	switch {
	case want == 0:
		return nil
	case want < 0: // an overflow
		return full
	case want > p.perGPU && want%p.perGPU != 0:
		return uneven
	}
	p.look(node)
	if p.free.fitting(p.each(want)) < p.count(want) || !p.leavesRoom(want, cpuLeft(pod, node)) {
		return full
	}
	return nil
}

func cpuLeft(pod berth.Pod, node berth.Node) int64 {
	return node.Resource(berth.CPU).Free() - pod.Resource(berth.CPU).Request()
}

// fine is how many steps of a raw score are a point: they settle which of nearly equal nodes is
// the best, so that it isn't left to chance.
const fine = 1_000_000

// Score is how well the pod fits what is left of the node. CPU and GPUs are looked at together,
// as GPUs without CPU are of no use.
func (p *gpuShare) Score(_ *berth.Cycle, pod berth.Pod, node berth.Node) (int64, *berth.Status) {
	p.look(node)
	before, idle := p.waste(node.Resource(berth.CPU).Free()), p.free.sum()
	_, after := p.choose(pod.Resource(p.resource).Request(), cpuLeft(pod, node))
	if p.packing == bestFit {
		return max(0, 100*fine-after), nil
	}
	// Differences of less than a twelfth of a GPU are noise. The node with less idle GPUs wins then.
	return berth.Scale(before-after, -4*p.perGPU, 4*p.perGPU)*fine + max(0, fine-1-idle*1000/p.perGPU), nil
}

// NormalizeScore makes the best node stand out: it gets 100, and the others their points.
func (p *gpuShare) NormalizeScore(_ *berth.Cycle, _ berth.Pod, scores []int64) *berth.Status {
	best := slices.Max(scores)
	for i, s := range scores {
		scores[i] = min(s/fine, 99)
		if s == best {
			scores[i] = 100
		}
	}
	return nil
}

// Reserve chooses the pod's GPUs, and writes their numbers to the pod for the device plugin. Later pods see
// them at once, however long this one waits to be bound. So the policy remembers nothing itself.
func (p *gpuShare) Reserve(c *berth.Cycle, pod berth.Pod, node berth.Node) *berth.Status {
	want := pod.Resource(p.resource).Request()
	if want == 0 {
		return nil
	}
	p.look(node)
	chosen, _ := p.choose(want, cpuLeft(pod, node))
	if chosen == 0 {
		return full
	}
	c.PatchAnnotations(indexKey, chosen.String())
	return nil
}

// Unreserve has nothing to undo: the GPUs are free when the pod has left the node.
func (*gpuShare) Unreserve(*berth.Cycle, berth.Pod, berth.Node) {}

func main() {}
