// SPDX-License-Identifier: Apache-2.0

package run

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	v1 "k8s.io/api/core/v1"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/intern"
	"github.com/berth-scheduler/berth/host/metrics"
	"github.com/berth-scheduler/berth/host/module"
	"github.com/berth-scheduler/berth/host/policy"
	"github.com/berth-scheduler/berth/host/world"
)

// gcEvery is after how many cycles a guest that doesn't litter may collect its garbage, and after how
// many calls of a simulation one that does.
const gcEvery = 256

// ErrNotAskedYet is why a pod stays out of the queue until a policy has been asked about it, which
// takes a moment. It is the error of a Status, because a policy can imitate a reason.
var ErrNotAskedYet = errors.New("waiting for the policy's answer")

// NoPodYet is what the status says of a policy that has had nothing to decide.
const NoPodYet = "no pod has come yet that it matches"

// keeper is who loaded the versions, and looks after them. It is called with locks held.
type keeper interface {
	// Report has the status of a version's policy written again, if the version decides: there
	// is something else to say.
	Report(v *Version)
	// LogFault logs what went wrong in a call.
	LogFault(v *Version, f *guest.Fault, pod *v1.Pod)
	// Quarantine reports one, and has its pods tried again afterwards.
	Quarantine(v *Version, q Quarantine, reason string)
}

// Version is one policy as it was swapped in: module, policy.yaml, and the
// instance for the points of serial cycles. Cycles hold it until they end.
type Version struct {
	world.Client

	World    *world.World
	Keeper   keeper
	Key      string // of the source
	Module   *module.Module
	config   []byte
	Points   [64]bool
	chunked  [64]bool        // points that want every node, in chunks
	Reads    map[string]bool // names of sections
	byKind   bool            // its answers are kept, and its record of a pod follows from the pod alone
	Health   Health
	trouble  trouble
	stamp    uint64      // never reused in a process
	asked    atomic.Bool // since the last round of awake
	use      atomic.Int32
	Resting  atomic.Bool // it gave back what it held
	Recalled atomic.Bool // pods that wait with it are tried again

	out, outAlone *fwk.Status // of pods while it is in quarantine: it may be thousands at once

	Refs    atomic.Int64 // the active set's one, and one a cycle
	onClose func()
	lost    func() // told that the module's code is gone
	Aside   aside  // the instance for the points beside the cycles

	meters *meters
	views  views
	memo   memo
	audit  audit
	pool   pool

	appetite appetite

	bindings      bindingLine
	mu            sync.Mutex
	own, isolated session          // of who has mu; reached by lock only
	off           time.Duration    // what it has taken of OffTime; under mu
	isolation     expiring[string] // namespaces; see isolationTime
	avoided       expiring[neighbour]
	singly        expiring[string] // namespaces whose cycles ask about each node alone: see blameChunk
	isolatedViews views
}

// Loaded is what a version is made of.
type Loaded struct {
	Key    string // of the source
	Policy *policy.Policy
	Module *module.Module
	Desc   *abi.Description
	Config []byte
	Stamp  uint64 // never reused in a process

	Memo      int // bytes that answers may take which are kept over cycles, if the policy is pure
	Instances int // how many there may be for the cycles of a pure policy

	Log   func(namespace string, level uint32, line string)
	Lost  func() // told that the module's code is gone
	Close func() // told that nobody holds the version any more
}

// NewVersion makes a version without an instance, held once.
func NewVersion(w *world.World, k keeper, x Loaded) *Version {
	v := &Version{
		Client: world.Client{Name: x.Policy.Name, Policy: x.Policy, Desc: x.Desc, Log: x.Log, Counts: abi.ParseReads(x.Desc.Reads).Counts},
		World:  w, Keeper: k, Key: x.Key, Module: x.Module, config: x.Config, stamp: x.Stamp,
		Reads: map[string]bool{}, lost: x.Lost, onClose: x.Close,
	}
	for _, name := range x.Desc.Points {
		point, _ := abi.PointByName(name)
		v.Points[point] = true
	}
	for _, name := range x.Desc.Chunked {
		point, _ := abi.PointByName(name)
		v.chunked[point] = true
	}
	for _, name := range x.Desc.Reads {
		v.Reads[abi.SectionOf(name)] = true
	}
	if !v.memoises() {
		x.Memo = 0
	}
	v.byKind = x.Memo > 0 && len(v.Counts) == 0
	v.pool.size = x.Instances - 1
	v.out = fwk.NewStatus(fwk.Unschedulable, v.Name+": "+QuarantineReason)
	v.outAlone = fwk.NewStatus(fwk.Unschedulable, v.Name+": "+QuarantineReason+" with pods of this namespace")
	v.Aside.v = v
	for _, s := range v.Aside.both() {
		s.v, s.Restarts = v, newRestarts()
	}
	v.Aside.Wait = fwk.NewStatus(fwk.UnschedulableAndUnresolvable).WithError(fmt.Errorf("%s: %w", v.Name, ErrNotAskedYet))
	v.meters = newMeters(v.Name)
	v.own, v.isolated = newSession(v, &v.views, x.Memo > 0, 0), newSession(v, &v.isolatedViews, false, 1<<63)
	v.memo.init(v.Name, x.Memo)
	v.appetite.bytes.Store(new(atomic.Int64))
	v.Refs.Store(1)
	return v
}

// Remarks are what there is to say of a version that runs, beside its state. failing says that
// it had a fault a moment ago. What a quarantine says already is left out.
func (v *Version) Remarks(quarantined bool) (failing bool, list []string) {
	if !quarantined {
		if v.Health.onProbation(v.World.Clock()) {
			list = append(list, "on probation after a quarantine")
		}
		if fault := v.trouble.said(); fault != "" {
			failing, list = true, append(list, fault)
		}
	}
	if v.use.Load() == useless && !v.asked.Load() && v.Policy.Mode != policy.Shadow {
		list = append(list, NoPodYet)
	}
	for _, said := range []string{v.tenants(), v.memo.whyOff(), v.Lease.Trouble()} {
		if said != "" {
			list = append(list, said)
		}
	}
	return failing, list
}

// startInstance starts an instance of the module and configures it.
func (v *Version) startInstance(ctx context.Context, opts guest.Options) (*guest.Instance, error) {
	opts.Grown = v.countMemory()
	return v.Module.Start(ctx, v.Policy, v.config, opts)
}

// logFor is the log of an instance, whose lines count for the namespace that it serves at the time.
func (v *Version) logFor(namespace *string) func(level uint32, line string) {
	return func(level uint32, line string) { v.Log(*namespace, level, line) }
}

// dropped counts a call whose output was cut.
func (v *Version) dropped() { v.Over(metrics.LimitLog) }

// hidden notes something that the policy can't be shown: of a pod, or with nil of a node.
func (v *Version) hidden(pod *v1.Pod, what string) {
	v.Over(metrics.LimitView)
	v.Log(world.NamespaceOf(pod), abi.LogWarning, "not shown to the policy: "+what)
}

// dropViews forgets the views of nodes that are gone, and optionally those that a sweep finds. Any pod's attempt
// calls it, so it doesn't wait for the instance, which forgets them in its next cycle.
func (v *Version) dropViews(gone []uint32, sweep bool) {
	for _, x := range [...]*views{&v.views, &v.isolatedViews} {
		x.drop(gone)
		if sweep {
			x.drop(x.sweep(&v.World.Index))
		}
	}
}

// Retain holds the version for a cycle. It is false if the version is closed:
// a swap may give back the last reference between a look at the active set and
// this call.
func (v *Version) Retain() bool {
	for {
		n := v.Refs.Load()
		if n == 0 {
			return false
		}
		if v.Refs.CompareAndSwap(n, n+1) {
			return true
		}
	}
}

// Release gives it back; the last one closes it.
func (v *Version) Release() {
	if v.Refs.Add(-1) > 0 {
		return
	}
	v.end()
}

// end closes the version: nobody holds it any more.
func (v *Version) end() {
	v.Close()
	v.Aside.close()
	v.LetGo()
	v.onClose()
}

// Close ends the instance and drops what may be large: records of rejected pods
// keep the version itself reachable.
func (v *Version) Close() {
	s := v.lock()
	defer s.unlock()
	for _, s := range s.both() {
		s.closed = true
		s.vacate()
		s.dismiss(true)
		s.shown.close()
	}
	v.memo.close()
	v.pool.close()
	v.audit.close()
}

// First makes the first instance, for module.Admit. Nobody else knows the version yet.
func (v *Version) First(ctx context.Context) (*guest.Instance, *intern.Table, error) {
	s := v.lock()
	defer s.unlock()
	if err := s.newInstance(ctx); err != nil {
		return nil, nil, err
	}
	s.chores = 0 // no attempt has waited for it
	return s.inst, s.shown.table(), nil
}

// keepsState says whether Filter and Score may go by a state of the cycle.
func (v *Version) keepsState() bool { return v.Points[abi.PreFilter] || v.Points[abi.PreScore] }

// Unsignable says why equal pods can't be scheduled in a batch; "" if they can. Each
// pod of a batch changes what pods are counted for the next.
func (v *Version) Unsignable() string {
	if len(v.Counts) > 0 {
		return "the policy counts pods"
	}
	return v.unshared()
}

// unshared says why a version's answers don't follow from the records of pod and node;
// "" if they do.
func (v *Version) unshared() string {
	for _, p := range []abi.Point{abi.PreFilter, abi.AddPod, abi.RemovePod, abi.PreScore} {
		// In one call for all nodes, these two see the pod only.
		if v.Points[p] && (v.chunked[p] || p != abi.PreFilter && p != abi.PreScore) {
			return "a policy with " + p.String() + " isn't node-local"
		}
	}
	switch {
	case !v.Desc.Pure:
		return "the policy isn't declared pure"
	case len(v.Desc.Resources)+len(v.Desc.DataSets)+len(v.Desc.Aggregates) > 0:
		return "the policy reads what changes between equal pods"
	case v.Reads[abi.PodSections[abi.PodIdentity].Name]:
		return "the policy reads what tells equal pods apart"
	}
	return ""
}
