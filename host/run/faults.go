// SPDX-License-Identifier: Apache-2.0

package run

import (
	"errors"
	"fmt"
	"strings"

	v1 "k8s.io/api/core/v1"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/clip"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/metrics"
	"github.com/berth-scheduler/berth/host/policy"
	"github.com/berth-scheduler/berth/host/world"
)

// MaxFaults is after how many faults a policy has failed for the rest of a
// cycle.
const MaxFaults = 3

// fault makes a fault of an error, and counts it. What can't be shown to the policy is the matter of
// who made it: it counts as a limit, and isn't the policy's own.
func (v *Version) fault(p abi.Point, pod *v1.Pod, err error) (_ *guest.Fault, own bool) {
	f, ok := guest.AsFault(err)
	if !ok {
		f = &guest.Fault{Cause: guest.Trap, Err: err}
	}
	f.Point = p                                                    // what failed may be the alloc before the call
	if text := fmt.Sprint(f.Err); len(text) > abi.MaxReasonBytes { // it may quote megabytes, and stays as long as its pod waits
		f.Err = errors.New(clip.Dotted(text, abi.MaxReasonBytes))
	}
	if guest.IsUnfit(f) {
		v.hidden(pod, f.Err.Error())
		return f, false
	}
	metrics.Faults.WithLabelValues(v.Name, metrics.ExtensionPoint(p), string(f.Cause)).Inc()
	return f, true
}

// Failure says why the policy failed at a point, by a fault or else by its verdict, and whether its
// failure policy lets the pod go on. why doesn't name the policy.
func (v *Version) Failure(p abi.Point, said guest.Verdict, f *guest.Fault) (why string, ignored bool) {
	switch {
	case f != nil:
		why = p.String() + ": " + f.Why()
	case len(said.Reasons) > 0:
		why = strings.TrimPrefix(said.Reasons[0], v.Name+": ")
	default:
		why = p.String() + ": error"
	}
	return why, v.Ignores(p, f)
}

// Ignores says whether the failure policy lets a pod go on after a fault, or with nil after an error.
func (v *Version) Ignores(p abi.Point, f *guest.Fault) bool {
	return v.Policy.OnFailure(p) == policy.Ignore && (f == nil || !f.Foreign && !f.Strict)
}

// Judge is what the answer means for the pod: an error is left out where the policy is to
// be ignored.
func (t *Talk) Judge() *fwk.Status {
	if t.Cp.ForgivesError(t.point, t.Result.Verdict) {
		return nil
	}
	said := t.Cp.brief(t.Result.Verdict)
	if t.point == abi.PreBind || t.point == abi.GeneratePlacements { // the scheduler logs their rejections as errors
		said = asLogged(said)
	}
	return Status(said)
}

// note counts a fault of the cycle, and returns it.
func (t *Talk) note(err error) *guest.Fault {
	f, own := t.fault(t.point, t.scene.About(), err)
	if own {
		t.turn.faults++
	}
	f.Unprepared = t.point == abi.PostFilter && t.Points[abi.PreFilter] && !t.Cp.prepared
	namespace := world.NamespaceOf(t.scene.About())
	if own && !errors.Is(f.Err, errStateDied) && (t.blameFiller(f, namespace) || t.turn.faults == 1 && t.blameNeighbour()) {
		f.Foreign, t.turn.charged = true, true
		t.FaultedAt(InCycles, f, t.scene.Pod)
		return t.Cp.giveUp(f)
	}
	if own && t.inst != nil && t.inst.Dead() && t.restarts.served == namespace {
		t.endedBy(namespace)
	}
	return f
}

// charge is note for a fault that is the answer to what the framework asked. The first in
// a cycle is reported and counts for the policy's health; after MaxFaults the policy has
// failed for the rest of the cycle.
func (t *Talk) charge(err error) *guest.Fault {
	f := t.note(err)
	if !t.turn.charged && !guest.IsUnfit(f) {
		t.turn.charged = true
		t.FaultedAt(InCycles, f, t.scene.About())
	}
	if t.turn.faults >= MaxFaults {
		t.Cp.giveUp(f)
	}
	return f
}

// fail is charge where the policy can't go on in this cycle: everywhere but at a point
// that can't fail anything.
func (t *Talk) fail(err error) *guest.Fault {
	if f := t.Cp.failed.Load(); f != nil && err == error(f) {
		return f // it was charged
	}
	f := t.charge(err)
	if !Rules[t.point].told {
		t.Cp.giveUp(f)
	}
	return f
}

// errStateDied is a fault in which no call has failed, so there is no cause to look for.
var errStateDied = errors.New("the cycle state died with its instance")

// lose is fail for a state that died with its instance. If that was in another cycle, it
// was charged there: many cycles may be under way past Reserve, and one fault mustn't count
// as often.
func (t *Talk) lose() *guest.Fault {
	f := &guest.Fault{Cause: guest.LostState, Err: errStateDied}
	if t.turn.faults > 0 {
		return t.fail(f)
	}
	neverFits := t.turn.neverFits || t.Cp.group != nil && t.Cp.group.cp.turn(t.session).neverFits
	f.Foreign = !neverFits && t.culprit != "" && t.culprit != world.NamespaceOf(t.scene.About())
	return t.Cp.giveUp(t.note(f))
}

// giveUp says that the policy has failed for the rest of the cycle, and returns the
// fault.
func (cp *CyclePolicy) giveUp(f *guest.Fault) *guest.Fault {
	cp.failed.Store(f)
	return f
}

// OnFault is what a fault means for the pod at a point: nil if the policy is
// to be ignored, else an error status.
func (cp *CyclePolicy) OnFault(p abi.Point, f *guest.Fault) *fwk.Status {
	ignored := cp.Ignores(p, f)
	if cp.noteFailure(p, f, ignored); ignored && cp.left.Load() != nil { // as for each pod that preemption might evict
		return nil
	}
	why, _ := cp.Failure(p, guest.Verdict{}, f)
	switch {
	case f.Foreign:
		if cp.inGroup != nil {
			cp.inGroup.disturbed.Store(true)
		}
		return AsForeign(cp.Name + ": " + why)
	case !ignored:
		return fwk.NewStatus(fwk.Error, cp.Name+": "+why)
	}
	cp.leave(why)
	return nil
}

type foreignError string

func (e foreignError) Error() string { return string(e) }

// AsForeign is an error that another namespace may have caused.
func AsForeign(why string) *fwk.Status { return fwk.AsStatus(foreignError(why)) }

// Foreign says whether a status stems from a fault that another namespace caused. That may cost a pod one attempt, and nothing else.
func Foreign(status *fwk.Status) bool {
	if !status.IsError() {
		return false
	}
	_, is := errors.AsType[foreignError](status.AsError())
	return is
}

// Traced is the error of a group's search for victims, Foreign if there was such a fault. The framework keeps only its text.
func (c *Cycle) Traced(status *fwk.Status) *fwk.Status {
	c.Cycles.mu.Lock()
	defer c.Cycles.mu.Unlock()
	for _, policy := range c.group.time.took {
		if policy.disturbed.Load() {
			return AsForeign(status.Message()).WithPlugin(status.Plugin())
		}
	}
	return status
}

// ForgivesError says whether a verdict is an error for which the policy is ignored.
func (cp *CyclePolicy) ForgivesError(p abi.Point, said guest.Verdict) bool {
	if said.Code != abi.Error {
		return false
	}
	why, ignored := cp.Failure(p, said, nil)
	if cp.noteFailure(p, nil, ignored); ignored {
		cp.leave(why)
	}
	return ignored
}

// Asked says whether the policy is asked at a point. One that is left out after an error in PreFilter
// is only told how the attempt ends.
func (cp *CyclePolicy) Asked(p abi.Point) bool {
	return cp.Version != nil && cp.Points[p] && (!cp.out || Rules[p].told)
}

// leave notes why the policy is ignored: the first reason in a cycle is told.
func (cp *CyclePolicy) leave(why string) { cp.left.CompareAndSwap(nil, &why) }
