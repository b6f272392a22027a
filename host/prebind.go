// SPDX-License-Identifier: Apache-2.0

package host

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	v1 "k8s.io/api/core/v1"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/world"
)

// PreBindPreFlight asks the policies whether they have work in PreBind. Without
// any it says that Berth has none, and doesn't stand in the way of plugins that
// run in parallel. The framework may leave the call out.
func (b *Berth) PreBindPreFlight(_ context.Context, state fwk.CycleState, _ *v1.Pod, _ string) (*fwk.PreBindPreFlightResult, *fwk.Status) {
	cs := run.StateOf(state)
	if !preBinds(cs) {
		return &fwk.PreBindPreFlightResult{AllowParallel: true}, fwk.NewStatus(fwk.Skip)
	}
	if cs.Done.Load() {
		return nil, fwk.AsStatus(run.ErrClosed)
	}
	work := cs.Promises()
	for i := range cs.Policies {
		some, status := askPreFlight(cs, i)
		if status != nil {
			return nil, status
		}
		work = work || some
	}
	if !work {
		return &fwk.PreBindPreFlightResult{AllowParallel: true}, fwk.NewStatus(fwk.Skip)
	}
	return nil, nil
}

func preBinds(cs *run.CycleState) bool {
	return cs != nil && (cs.Implements(abi.PreBind) || cs.Promises())
}

// askPreFlight says whether the policy has work in PreBind: it has, if it doesn't
// say otherwise.
func askPreFlight(cs *run.CycleState, i int) (work bool, _ *fwk.Status) {
	cp := cs.Policies[i]
	if !cp.Asked(abi.PreBind) {
		return false, nil
	}
	if !cp.Points[abi.PreBindPreFlight] {
		return true, nil
	}
	status := cs.Ask(i, abi.PreBindPreFlight, func(t *run.Talk) (*fwk.Status, error) {
		status, err := t.About(nil)
		work = err == nil && t.Result.Code == abi.Success
		if t.Result.Code == abi.Skip {
			status = nil
		}
		return status, err
	})
	cp.Idle = !work
	return work, status
}

// PreBind asks the policies in order for their work on the pod. When all agree
// the host carries it out: one patch of the pod's metadata, with what they asked for at Reserve.
func (b *Berth) PreBind(ctx context.Context, state fwk.CycleState, pod *v1.Pod, _ string) *fwk.Status {
	cs := run.StateOf(state)
	if !preBinds(cs) {
		return nil
	}
	if cs.Done.Load() {
		return fwk.AsStatus(run.ErrClosed)
	}
	wanted, patches := cs.Promised(), make([]bool, len(cs.Policies))
	for i := range cs.Policies {
		if err := ctx.Err(); err != nil {
			return fwk.AsStatus(err)
		}
		var status *fwk.Status
		if patches[i], status = askPreBind(cs, i, &wanted[i]); status != nil {
			return status
		}
	}
	for i, cp := range cs.Policies { // the pod may have waited since Reserve, and for each policy
		if !patches[i] && cp.Promised == nil {
			continue
		}
		if cs.Excludes(cp) {
			cp.Promised, wanted[i] = nil, world.Patch{}
			continue
		}
		if err := cmp.Or(cp.MayDo(abi.IntentPatch), wanted[i].Invalid()); err != nil {
			return fwk.AsStatus(fmt.Errorf("%s: %w", cp.Name, err))
		}
		ctx = whilePermitted(ctx, &cp.Client, abi.IntentPatch)
	}
	changes, err := cs.Join(wanted)
	if err != nil {
		return fwk.AsStatus(err)
	}
	cs.Patched = changes
	err = changes.Send(ctx, b.handle.ClientSet(), pod)
	if errors.Is(err, world.ErrBound) {
		return placedFirst(pod, err)
	}
	return fwk.AsStatus(err)
}

func askPreBind(cs *run.CycleState, i int, changes *world.Patch) (patches bool, _ *fwk.Status) {
	if cs.Policies[i].Idle {
		return false, nil
	}
	status := cs.Ask(i, abi.PreBind, func(t *run.Talk) (*fwk.Status, error) {
		status, err := t.About(nil)
		if err != nil || t.Result.Code != abi.Success {
			return status, err
		}
		patch, err := world.Written(&t.Result, abi.IntentPatch)
		if patches = patch != nil; patches {
			changes.Merge(patch)
		}
		return nil, err
	})
	return patches, status
}
