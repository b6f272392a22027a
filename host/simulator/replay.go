// SPDX-License-Identifier: Apache-2.0

package simulator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/klog/v2"

	"github.com/berth-scheduler/berth/host/record"
	"github.com/berth-scheduler/berth/host/view"
)

// Outcome is what became of a pod in a replay.
type Outcome struct {
	Pod string
	// Node is the one that was chosen, empty if the pod fitted none.
	Node string
	// Message is the scheduler's last one for a pod without a node.
	Message string
	// Unfinished is that of the last decision.
	Unfinished bool
	// Blocker is that of the simulator for the pod.
	Blocker string
	// Why is for who watches the replay.
	Why string
}

// GCPercent is for debug.SetGCPercent in a program that has many pods decided about: each decision
// leaves garbage behind, and little else is in memory.
const GCPercent = 400

// Replay has the simulator decide once more about the pods of a record, in the order in which the
// scheduler tried them, and lets the cluster change as it did. A pod takes room on the node that is
// chosen here, whatever node it was given then. One that fits no node is tried again when the
// scheduler tried it again, and in the end.
//
// The simulator must have neither pods nor nodes of its own, and keeps those of the replay.
//
// watch is called after each attempt, with nil in place of a verdict if the pod had a node. Two
// replays of one record have the same attempts in the same order.
func (s *Simulator) Replay(ctx context.Context, r *record.Record, watch func(*Outcome, *Verdict)) ([]Outcome, error) {
	events, err := eventsOf(r)
	if err != nil {
		return nil, err
	}
	p := &replay{Simulator: s, watch: watch, nodes: map[string]*v1.Node{}, placed: map[types.UID]*v1.Pod{}, gone: map[types.UID]bool{}, outcomes: map[types.UID]*Outcome{}}
	for _, e := range events {
		if !e.at.IsZero() {
			s.now.Store(&e.at)
		}
		if err := e.do(ctx, p); err != nil {
			return nil, err
		}
	}
	for _, pod := range p.tried {
		if !p.gone[pod.UID] {
			if err := p.try(ctx, pod); err != nil {
				return nil, err
			}
		}
	}
	list := make([]Outcome, len(p.tried))
	for i, pod := range p.tried {
		list[i] = *p.outcomes[pod.UID]
	}
	return list, nil
}

// ErrNoCluster is for a record that was written without the cluster's objects.
var ErrNoCluster = errors.New("want a record with the cluster's objects, as berth record writes it without --hash-names")

// event is something that happened to the cluster, or an attempt.
type event struct {
	at time.Time
	do func(context.Context, *replay) error
}

// eventsOf are the events of a record, from when on it is complete.
func eventsOf(r *record.Record) (events []event, _ error) {
	if len(r.Objects) == 0 {
		return nil, ErrNoCluster
	}
	add := func(at time.Time, do func(context.Context, *replay) error) { events = append(events, event{at, do}) }
	since := r.Cluster.Since
	nodes := map[string]time.Time{} // until when the last version was there
	placedAt := map[types.UID]time.Time{}
	tried := map[types.UID]bool{} // the attempt that found the node may have come after the record's last one
	for _, a := range r.Attempts {
		if a.Time.Before(since) {
			continue
		}
		if tried[a.UID] = true; a.Node != "" {
			placedAt[a.UID] = a.Time
		}
	}
	var ends, attempts []event // of one time, nodes change first, and attempts come last
	byPod := map[types.UID]*v1.Pod{}
	for _, o := range r.Objects {
		switch {
		case o.Node != nil:
			from := nodes[o.Node.Name]
			if created := o.Node.CreationTimestamp.Time; created.After(since) && created.After(from) {
				from = created
			}
			add(from, func(_ context.Context, p *replay) error { p.setNode(o.Node); return nil })
			if nodes[o.Node.Name] = o.Until; !o.Until.IsZero() {
				ends = append(ends, event{o.Until, func(_ context.Context, p *replay) error { return p.removeNode(o.Node) }})
			}
		case o.Pod != nil:
			if !o.Cut {
				byPod[o.Pod.UID] = o.Pod
			}
			if (!tried[o.Pod.UID] || o.Cut) && o.Pod.Spec.NodeName != "" {
				add(cmp.Or(placedAt[o.Pod.UID], bound(o.Pod, since)), func(_ context.Context, p *replay) error { return p.place(o.Pod, o.Pod.Spec.NodeName) })
			}
			if !o.Until.IsZero() {
				add(o.Until, func(_ context.Context, p *replay) error { return p.remove(o.Pod) })
			}
		}
	}
	for _, a := range r.Attempts {
		if pod := byPod[a.UID]; pod != nil && !a.Time.Before(since) {
			attempts = append(attempts, event{a.Time, func(ctx context.Context, p *replay) error { return p.try(ctx, pod) }})
		}
	}
	events = slices.Concat(events, ends, attempts)
	slices.SortStableFunc(events, func(a, b event) int { return a.at.Compare(b.at) })
	return events, nil
}

// bound is when a pod got its node from somebody else, or before the record begins.
func bound(pod *v1.Pod, since time.Time) time.Time {
	at := pod.CreationTimestamp.Time
	for _, c := range pod.Status.Conditions {
		if c.Type == v1.PodScheduled && c.Status == v1.ConditionTrue {
			at = c.LastTransitionTime.Time
		}
	}
	if at.Before(since) {
		return time.Time{}
	}
	return at
}

// replay is the cluster as it becomes.
type replay struct {
	*Simulator
	nodes    map[string]*v1.Node
	placed   map[types.UID]*v1.Pod
	gone     map[types.UID]bool
	tried    []*v1.Pod // each once
	outcomes map[types.UID]*Outcome
	watch    func(*Outcome, *Verdict)
}

func (p *replay) setNode(n *v1.Node) {
	if before := p.nodes[n.Name]; before != nil {
		p.scheduler.Cache.UpdateNode(klog.Logger{}, before, n)
	} else {
		p.scheduler.Cache.AddNode(klog.Logger{}, n)
	}
	p.nodes[n.Name] = n
	p.known.forget()
}

// removeNode removes a node, unless a newer version has replaced it.
func (p *replay) removeNode(n *v1.Node) error {
	if p.nodes[n.Name] != n {
		return nil
	}
	delete(p.nodes, n.Name)
	p.known.forget()
	return p.scheduler.Cache.RemoveNode(klog.Logger{}, n)
}

func (p *replay) place(pod *v1.Pod, node string) error {
	pod = view.Addable(pod).DeepCopy()
	pod.Spec.NodeName = node
	p.placed[pod.UID] = pod
	return p.scheduler.Cache.AddPod(klog.Logger{}, pod)
}

func (p *replay) remove(pod *v1.Pod) error {
	p.gone[pod.UID] = true
	placed := p.placed[pod.UID]
	if placed == nil {
		return nil
	}
	delete(p.placed, pod.UID)
	return p.scheduler.Cache.RemovePod(klog.Logger{}, placed)
}

// try decides about a pod, unless it has a node.
func (p *replay) try(ctx context.Context, pod *v1.Pod) error {
	o := p.outcomes[pod.UID]
	switch {
	case o == nil:
		o = &Outcome{Pod: pod.Namespace + "/" + pod.Name, Blocker: p.Blocker(pod)}
		p.outcomes[pod.UID] = o
		p.tried = append(p.tried, pod)
	case o.Node != "":
		p.watch(o, nil)
		return nil
	}
	d, err := p.Simulator.try(klog.NewContext(ctx, klog.Logger{}), pod, &p.known)
	if err != nil {
		return fmt.Errorf("pod %s: %w", o.Pod, err)
	}
	if o.Node, o.Message, o.Unfinished = d.Node, d.Message, d.Unfinished; len(d.Gates) > 0 {
		o.Message = d.Gates[0].Plugin + ": " + d.Gates[0].Reason
	}
	if p.watch(o, d); o.Node == "" {
		return nil
	}
	return p.place(pod, o.Node)
}

// Use is how full a cluster is, in numbers that tell good placements from bad ones.
type Use struct {
	What string `json:"what"`
	// Value is a number of nodes, of devices, or a percentage.
	Value int64 `json:"value"`
}

// Uses are how the replayed pods leave the cluster.
func (s *Simulator) Uses() ([]Use, error) {
	if err := s.scheduler.Cache.UpdateSnapshot(klog.Logger{}, s.snapshot); err != nil {
		return nil, err
	}
	nodes, err := s.snapshot.NodeInfos().List()
	if err != nil {
		return nil, err
	}
	var empty, fullest int64
	free, whole, most := map[v1.ResourceName]int64{}, map[v1.ResourceName]int64{}, map[v1.ResourceName]int64{}
	for _, n := range nodes {
		if len(n.GetPods()) == 0 {
			empty++
		}
		if all := n.GetAllocatable().GetMilliCPU(); all > 0 {
			fullest = max(fullest, 100*n.GetRequested().GetMilliCPU()/all)
		}
		for device, all := range n.GetAllocatable().GetScalarResources() {
			left := all - n.GetRequested().GetScalarResources()[device]
			free[device] += left
			most[device] = max(most[device], left)
			if left == all && all > 0 {
				whole[device]++
			}
		}
	}
	uses := []Use{{"nodes without pods", empty}, {"% of the CPUs requested on the fullest node", fullest}}
	for _, device := range slices.SortedFunc(maps.Keys(free), func(a, b v1.ResourceName) int { return cmp.Compare(a, b) }) {
		uses = append(uses,
			Use{"free " + string(device), free[device]},
			Use{"nodes with all " + string(device) + " free", whole[device]},
			Use{"most free " + string(device) + " on one node", most[device]})
	}
	return uses, nil
}
