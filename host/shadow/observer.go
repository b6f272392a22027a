// SPDX-License-Identifier: Apache-2.0

// Package shadow observes policies in mode Shadow: what they would have changed.
//
// The scheduler hands over each pod that it has bound, with the node as it was when the pod got
// it. One goroutine asks the policies about both, when everything is decided. They run in a world
// of their own, in which nothing is done that they ask for.
package shadow

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/host/policy"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/world"
)

const (
	// maxWaiting is how many pods wait for the policies. Those on top aren't compared.
	maxWaiting = 256
	// For one namespace, a policy may take burst of one core's time at once, and in the long run
	// share of it. pace.Shares says how much for all.
	burst = 200 * time.Millisecond
	share = 0.025
	// reportAfter is how long a change may take to get into the status.
	reportAfter = 5 * time.Second
)

// Observer asks the policies in mode Shadow.
type Observer struct {
	World  world.World          // of these policies
	Report func(v *run.Version) // has the status of a version's policy written again
	cycles run.Cycles           // that nothing comes of
	bound  chan *placement      // pods to be asked about

	mu      sync.Mutex
	tallies map[*run.Version]*tally
}

// placement is a pod with the node that it got, as it was before. It is in the CycleState until
// the pod is bound.
type placement struct {
	profile string
	pod     *v1.Pod
	node    *world.Given
	nodes   int // in the cluster
}

const stateKey fwk.StateKey = "berth-shadow"

// Clone is the same: nothing in it changes before the pod is bound.
func (p *placement) Clone() fwk.StateData { return p }

// New makes an observer without policies.
func New() *Observer {
	o := &Observer{bound: make(chan *placement, maxWaiting), tallies: map[*run.Version]*tally{}}
	o.World.Open(nobody{})
	o.World.Shadow = true
	o.cycles.Init(&o.World, func(*run.Cycle, *run.CyclePolicy) {}, func(*run.Cycle) {})
	return o
}

// Join has the policies see the same cluster as those of another world. It is called before there
// are any.
func (o *Observer) Join(w *world.World) {
	o.World.Clock, o.World.Handle, o.World.Logger, o.World.Sampling, o.World.Offline = w.Clock, w.Handle, w.Logger, w.Sampling, w.Offline
}

// Swap has another set of policies observed from now on.
func (o *Observer) Swap(set *run.ActiveSet) {
	o.cycles.Swap(set)
	o.mu.Lock()
	defer o.mu.Unlock()
	maps.DeleteFunc(o.tallies, func(v *run.Version, _ *tally) bool {
		return !slices.ContainsFunc(set.Entries, func(e *run.Entry) bool { return e.Version == v })
	})
}

// Watching are the policies that match a pod.
func (o *Observer) Watching(profile string, pod *v1.Pod) (names []string) {
	for _, e := range o.cycles.Active.Load().Matching(nil, profile, pod) {
		names = append(names, e.Name)
	}
	return names
}

// Reserved notes the node that a pod got, if one of the policies matches the pod.
func (o *Observer) Reserved(state fwk.CycleState, profile string, pod *v1.Pod, node func() (fwk.NodeInfo, error)) {
	set := o.cycles.Active.Load()
	if len(set.Entries) == 0 || len(set.Matching(nil, profile, pod)) == 0 {
		return
	}
	ni, err := node()
	if err != nil {
		return // the pod's own plugins say so
	}
	all, _ := o.World.Handle.SnapshotSharedLister().NodeInfos().List() // the snapshot never fails
	before := *pod
	before.Spec.NodeName = "" // the framework assumes it already
	state.Write(stateKey, &placement{profile, &before, o.World.Give(ni), len(all)})
}

// Bound has the policies asked about a pod that is bound. It doesn't wait for them.
func (o *Observer) Bound(state fwk.CycleState) {
	if !o.cycles.HasPolicies() {
		return
	}
	d, err := state.Read(stateKey)
	if err != nil {
		return
	}
	p := d.(*placement)
	select {
	case o.bound <- p:
	default:
		for _, e := range o.cycles.Active.Load().Matching(nil, p.profile, p.pod) {
			o.note(e.Version, p.pod, run.Blind, "")
		}
	}
}

// Run asks until ctx ends.
func (o *Observer) Run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case p := <-o.bound:
			if o.ask(p); len(o.bound) == 0 {
				o.cycles.Clear()
			}
		}
	}
}

func (o *Observer) ask(p *placement) {
	node := p.node.Info()
	state := framework.NewCycleState()
	cs := o.cycles.Begin(state, p.profile, p.pod, []fwk.NodeInfo{node})
	if cs == nil {
		return
	}
	defer cs.End()
	cs.Nodes = p.nodes
	for i, cp := range cs.Policies {
		t, begun := o.tallyOf(cp.Entry.Version), time.Now()
		if t.time.Wait(p.pod.Namespace, begun) > 0 {
			o.note(cp.Entry.Version, p.pod, run.Blind, "")
			continue
		}
		said, reason := cs.Judge(i, node)
		t.time.TookSince(p.pod.Namespace, begun)
		if reason != "" {
			reason = p.pod.Namespace + "/" + p.pod.Name + " on " + node.Node().Name + ": " + reason
		}
		o.note(cp.Entry.Version, p.pod, said, reason)
	}
}

// tallyOf is that of a version. Only its time may be used without the lock, by ask.
func (o *Observer) tallyOf(v *run.Version) *tally {
	o.mu.Lock()
	defer o.mu.Unlock()
	t := o.tallies[v]
	if t == nil {
		t = newTally()
		o.tallies[v] = t
	}
	return t
}

// note counts what a version said, and has its status report it soon.
func (o *Observer) note(v *run.Version, pod *v1.Pod, said run.Judgement, example string) {
	t := o.tallyOf(v)
	o.mu.Lock()
	defer o.mu.Unlock()
	t.add(pod.Namespace, said, example)
	count(v.Name, said)
	if t.due || o.Report == nil {
		return
	}
	t.due = true
	time.AfterFunc(reportAfter, func() {
		o.mu.Lock()
		t.due = false
		o.mu.Unlock()
		o.Report(v)
	})
}

// Of is what a version would have changed.
func (o *Observer) Of(v *run.Version) *policy.ShadowReport {
	o.mu.Lock()
	defer o.mu.Unlock()
	if t := o.tallies[v]; t != nil {
		return t.report()
	}
	return &policy.ShadowReport{}
}

// nobody is scheduled for by policies that decide nothing.
type nobody struct{}

var _ world.Scheduler = nobody{}

func (nobody) Leads() bool                              { return false }
func (nobody) Decides(*world.Client) bool               { return false }
func (nobody) Changed(string, any, any)                 {}
func (nobody) Wake(string, string, []string)            {}
func (nobody) Held(string, string, int) []world.HeldPod { return nil }
func (nobody) CountHeld(string, string) int             { return 0 }
func (nobody) End(string, types.UID, bool, string)      {}
func (nobody) EndAll(string, string, bool, string)      {}
