// SPDX-License-Identifier: Apache-2.0

package main

import (
	"math/bits"
	"slices"
	"strconv"

	"github.com/berth-scheduler/berth/guest-sdk/berth"
)

// gpus is how much is free of each GPU of a node.
type gpus []int64

func (g gpus) sum() (all int64) {
	for _, free := range g {
		all += free
	}
	return all
}

// fitting is how many GPUs have so much free.
func (g gpus) fitting(each int64) (n int64) {
	for _, free := range g {
		if free >= each {
			n++
		}
	}
	return n
}

// take changes what is free of some GPUs.
func (g gpus) take(from set, each int64) {
	for i := range g {
		if from>>i&1 == 1 {
			g[i] -= each
		}
	}
}

// first are the first n GPUs that have so much free, or none.
func (g gpus) first(n, each int64) (s set) {
	for i, free := range g {
		if n > 0 && free >= each {
			s |= 1 << i
			n--
		}
	}
	if n > 0 {
		return 0
	}
	return s
}

// emptiest are the n GPUs that have the most free, or all.
func (g gpus) emptiest(n int64) (s set) {
	if n >= int64(len(g)) {
		return 1<<len(g) - 1
	}
	for range n {
		best := -1
		for i, free := range g {
			if s>>i&1 == 0 && (best < 0 || free > g[best]) {
				best = i
			}
		}
		s |= 1 << best
	}
	return s
}

// maxGPUs is how many GPUs of a node are used.
const maxGPUs = 64

// set is a set of a node's GPUs, as bits.
type set uint64

// String is "0,1" for the first two.
func (s set) String() (text string) {
	for left := uint64(s); left != 0; left &= left - 1 {
		if text != "" {
			text += ","
		}
		text += strconv.Itoa(bits.TrailingZeros64(left))
	}
	return text
}

// parseSet reads an annotation. What is no number of a GPU doesn't count.
func parseSet(text string) (s set) {
	n, digits := 0, 0
	for i := 0; i <= len(text); i++ {
		if i < len(text) && text[i] >= '0' && text[i] <= '9' {
			n, digits = min(10*n+int(text[i]-'0'), maxGPUs), digits+1
			continue
		}
		if digits > 0 && n < maxGPUs {
			s |= 1 << n
		}
		n, digits = 0, 0
	}
	return s
}

// each and count are how much of how many GPUs a request is.
func (p *gpuShare) each(want int64) int64  { return min(want, p.perGPU) }
func (p *gpuShare) count(want int64) int64 { return max(0, want-1)/p.perGPU + 1 }

// annotated are the GPUs in a pod's annotation. It may be a user's, so there are none unless it
// names exactly as many of the node's GPUs as the share needs.
func (p *gpuShare) annotated(pod berth.NodePod, share int64) set {
	text, _ := pod.Annotation(index)
	if len(text) > len("63,")*len(p.free) {
		return 0
	}
	s := parseSet(text)
	if s>>len(p.free) != 0 || int64(bits.OnesCount64(uint64(s))) != p.count(share) {
		return 0
	}
	return s
}

// look works out what is free on a node.
func (p *gpuShare) look(node berth.Node) {
	all := node.Resource(p.resource)
	p.free, p.coming, p.unknown, p.nominatedCPU = p.free[:0], p.coming[:0], p.unknown[:0], 0
	if all.Requested() > all.Allocatable() || all.Requested() < 0 { // by pods that name their node: any number, with any sum
		return
	}
	for range min(all.Allocatable()/p.perGPU, maxGPUs) {
		p.free = append(p.free, p.perGPU)
	}
	for pod := range node.Pods().All() {
		share, nominated := pod.Requests().Get(p.resource), pod.Nominated()
		if nominated {
			p.nominatedCPU += pod.Requests().Get(berth.CPU)
		}
		if share <= 0 {
			continue
		}
		if s := p.annotated(pod, share); s != 0 && !nominated {
			p.free.take(s, p.each(share))
		} else if pod.Started() == 0 {
			p.coming = append(p.coming, share)
		} else {
			p.unknown = append(p.unknown, share)
		}
	}
	for _, share := range p.unknown {
		s := p.tightest(share)
		if s == 0 { // it fits nowhere, but it is there
			s = p.free.emptiest(p.count(share))
		}
		p.free.take(s, p.each(share))
	}
}

// leavesRoom says whether nominated pods still fit if a pod gets the GPUs that Reserve would choose. Reserve sees neither them nor their CPU.
func (p *gpuShare) leavesRoom(want, cpu int64) bool {
	if len(p.coming) == 0 {
		return true
	}
	chosen, _ := p.choose(want, cpu+p.nominatedCPU)
	p.free.take(chosen, p.each(want))
	for _, share := range p.coming {
		if chosen = p.tightest(share); chosen == 0 {
			return false
		}
		p.free.take(chosen, p.each(share))
	}
	return true
}

// tightest are the GPUs with the least room that is enough, or none.
func (p *gpuShare) tightest(want int64) (s set) {
	if want >= p.perGPU {
		return p.free.first(p.count(want), p.perGPU)
	}
	least := p.perGPU + 1
	for i, free := range p.free {
		if free >= want && free < least {
			s, least = 1<<i, free
		}
	}
	return s
}

// choose are the GPUs that a pod gets, none if it doesn't fit, and the node's waste then. cpu is
// what the pod leaves.
func (p *gpuShare) choose(want, cpu int64) (chosen set, waste int64) {
	if want == 0 || want >= p.perGPU || p.packing == bestFit {
		if want > 0 {
			chosen = p.tightest(want)
		}
		return chosen, p.wasteWithout(chosen, p.each(want), cpu)
	}
	idle := p.free.sum() - want
	p.tally(cpu)
	for i, free := range p.free {
		if free < want || slices.Contains(p.free[:i], free) {
			continue
		}
		if w := p.useless(free, free-want, idle); chosen == 0 || w < waste || w == waste && free < p.free[bits.TrailingZeros64(uint64(chosen))] {
			chosen, waste = 1<<i, w
		}
	}
	return chosen, waste
}

// wasteWithout is the waste if some GPUs had less free.
func (p *gpuShare) wasteWithout(taken set, each, cpu int64) int64 {
	p.free.take(taken, each)
	w := p.waste(cpu)
	p.free.take(taken, -each)
	return w
}

// A node with so much free has a score of 0 with BestFit.
const (
	largeCPU  = 128_000
	largeGPUs = 8
)

// waste is how bad it is to leave so much CPU and the free GPUs. For BestFit it is all that is left,
// 100 points being a large node. For LeastFragmentation it is how much of the free GPUs a pod of
// the workload can't use, on average.
func (p *gpuShare) waste(cpu int64) int64 {
	idle := p.free.sum()
	if p.packing == bestFit {
		return int64(50 * fine * (float64(cpu)/largeCPU + float64(idle)/float64(largeGPUs*p.perGPU)))
	}
	p.tally(cpu)
	return p.useless(0, 0, idle)
}

// tally notes for each shape how the free GPUs suit it. It is done once for all choices: users
// can make each GPU a choice of its own.
func (p *gpuShare) tally(cpu int64) {
	for i := range p.workload {
		s := &p.workload[i]
		each, spare, small := p.each(s.gpu), -p.count(s.gpu), int64(0)
		if each > 0 && cpu >= s.milliCPU {
			for _, free := range p.free {
				if free < each {
					small += free
				} else {
					spare++
				}
			}
		}
		s.each, s.spare, s.small = each, spare, small
	}
}

// useless is how much of the idle GPUs a pod of the workload can't use on average, if one GPU has
// changed since the tally. That is all of it if the pod doesn't fit the node, or needs no GPU.
func (p *gpuShare) useless(before, after, idle int64) (sum int64) {
	for i := range p.workload {
		s := &p.workload[i]
		spare, small := s.spare, s.small
		if before < s.each {
			small += after - before
		} else if after < s.each {
			spare, small = spare-1, small+after
		}
		if spare < 0 {
			small = idle
		}
		sum += s.pods * small
	}
	return sum / p.pods
}
