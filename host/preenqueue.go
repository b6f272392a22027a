// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"

	v1 "k8s.io/api/core/v1"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/queue"
	"github.com/berth-scheduler/berth/host/run"
)

// PreEnqueue holds pods until the policies are known, and then as long as a
// policy gates them: the first that does is recorded, so that what concerns it
// and its swap bring the pod here again. It runs under the queue's lock.
func (b *Berth) PreEnqueue(_ context.Context, pod *v1.Pod) *fwk.Status {
	h := b.host
	if rests := h.places.preEnqueue(pod); rests != nil {
		return rests
	}
	if h.gate.stops(pod) {
		return fwk.NewStatus(fwk.UnschedulableAndUnresolvable, gateReason)
	}
	if later := h.desk.PutOff(pod); later != nil {
		return later
	}
	if why, held := h.evictor.Gates(pod.UID); held { // its victims haven't ended
		return fwk.NewStatus(fwk.UnschedulableAndUnresolvable, why)
	}
	for {
		h.ungated.take(pod.UID)
		set := h.cycles.Active.Load()
		g, ok := b.gateOf(set, pod)
		switch {
		case !ok: // the set is no longer the active one
		case g.by == nil:
			h.desk.Rejections.Ungate(pod.UID)
			h.desk.Passed(&h.desk.Retries, pod.UID)
			return nil
		default:
			h.noteGate(set, g, pod)
			h.desk.Rejections.WaitsAlone(pod.UID)
			return g.status
		}
	}
}

// gating is why a pod isn't queued.
type gating struct {
	by          *run.Entry
	quarantined bool // by isn't asked
	status      *fwk.Status
}

// gateOf asks the policies in their order. It returns the gate of the first that
// has one, an empty one if none does, and false if a version is closed already.
func (b *Berth) gateOf(set *run.ActiveSet, pod *v1.Pod) (gating, bool) {
	h := b.host
	var buf [8]*run.Entry
	gates := set.Gates(buf[:0], b.profile, pod)
	if len(gates) > 0 {
		h.desk.Served(pod, len(gates))
	}
	if e, why := set.UnknownNamespace(b.profile, pod); e != nil {
		return gating{by: e, status: fwk.NewStatus(fwk.UnschedulableAndUnresolvable, why)}, true
	}
	if e := h.rouseInTime(set, b.profile, pod); e != nil {
		return gating{by: e, status: e.Version.Aside.Wait}, true
	}
	for _, e := range gates {
		v, blocked := e.AvailableAt(abi.PreEnqueue, pod.Namespace, h.world.Clock())
		switch {
		case blocked != nil:
			return gating{e, true, blocked}, true
		case v == nil:
			h.ungated.note(pod.UID, run.LeftOut{Policy: e.Name, Why: e.WhyOut()})
			continue
		case !v.Retain():
			return gating{}, false
		}
		status := b.askPreEnqueue(v, pod)
		v.GiveBack()
		if status != nil {
			return gating{by: e, status: status}, true
		}
	}
	return gating{}, true
}

// askPreEnqueue asks one policy: nil if the pod passes.
func (b *Berth) askPreEnqueue(v *run.Version, pod *v1.Pod) *fwk.Status {
	a, asked := b.host.desk.AskQueued(v, abi.PreEnqueue, pod)
	switch {
	case !asked:
		return v.Aside.Wait
	case a.Fault == nil && a.Said.Code != abi.Error:
		return run.Status(a.Said)
	}
	why, ignored := v.Failure(abi.PreEnqueue, a.Said, a.Fault)
	if !ignored {
		return b.host.gateForFault(&b.host.desk.Retries, v, pod, why)
	}
	b.host.ungated.note(pod.UID, run.LeftOut{Policy: v.Name, Why: why})
	return nil
}

// gateForFault gates a pod because a policy failed, or answered error, and has
// it tried again with growing back-off: nothing else might.
func (h *Host) gateForFault(r *queue.Retries, v *run.Version, pod *v1.Pod, why string) *fwk.Status {
	h.desk.WakeAfter(r.Next(pod.UID), pod)
	return fwk.NewStatus(fwk.UnschedulableAndUnresolvable, v.Name+": "+why)
}

// noteGate records who gates a pod. If the policy is another one by now, or no
// longer in quarantine, whoever changed it has looked for its pods before this
// one was recorded.
func (h *Host) noteGate(set *run.ActiveSet, g gating, pod *v1.Pod) {
	h.desk.Rejections.Gate(pod, g.by)
	h.desk.WakeIfGone(pod)
	current := h.cycles.Active.Load()
	if current != set && !current.Has(g.by) || g.quarantined && !g.by.Version.OutFor(pod, h.world.Clock()) {
		h.desk.Wake(pod)
	}
}
