// SPDX-License-Identifier: Apache-2.0

package world

import (
	"fmt"
	"slices"

	v1 "k8s.io/api/core/v1"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/policy"
)

// action is what the host makes of an intent.
type action struct {
	// check says what is wrong with the values: the table of the ABI knows their types alone.
	check func(a *Asking, v abi.Value) error
	// do carries it out. It is called under the lock of the instance and maybe under the
	// queue's: it doesn't block, takes neither, and leaves what may fail to others. Where it is
	// nil, the intent is the answer of a point, which does it.
	do func(a *Asking, v abi.Value)
}

// actions are those of each kind of intent but evict and reclaim, which concern the
// scheduler's snapshot and are checked at their points.
var actions = map[string]action{
	abi.IntentState:    {checkState, keepState},
	abi.IntentActivate: {do: activate},
	abi.IntentEvent:    {checkEvent, writeEvent},
	abi.IntentMetric:   {checkMetric, countMetric},
	abi.IntentAllow:    {checkHeld, allow},
	abi.IntentReject:   {checkHeld, reject},
	abi.IntentPatch:    {check: func(_ *Asking, v abi.Value) error { return (&Patch{}).add(v) }},
	abi.IntentBind:     {check: checkBind},
}

// Asking is a call whose intents are carried out.
type Asking struct {
	World  *World
	Client *Client
	Point  abi.Point
	Pod    *v1.Pod // of the call; nil where there is none
	// Namespace is that of the pod, or of the pod group.
	Namespace string
	// Outside says that the call may come outside of the scheduling cycle, long after a swap.
	Outside bool
}

// Check finds a fault of the guest: an intent that it didn't declare, or with values that can't be.
// What it declared was granted, or it wouldn't run, but that may have been taken back.
func (a *Asking) Check(r *guest.Result) error {
	for _, in := range r.Intents {
		if !slices.Contains(a.Client.Desc.Intents, in.Kind) {
			return &guest.Fault{Cause: guest.BadResult, Point: a.Point, Err: fmt.Errorf("action %s: want it declared by the module", in.Kind)}
		}
		if err := a.Client.MayDo(in.Kind); err != nil {
			return &guest.Fault{Cause: guest.BadResult, Point: a.Point, Err: err}
		}
		if check := actions[in.Kind].check; check != nil {
			if err := check(a, in.Value); err != nil {
				return &guest.Fault{Cause: guest.BadResult, Point: a.Point, Err: fmt.Errorf("action %s: %w", in.Kind, err)}
			}
		}
	}
	return nil
}

// CarryOut does what a guest asked for in its result, unless Check fails. The intents of a call that ended
// with an error are dropped.
func (a *Asking) CarryOut(r *guest.Result) error {
	if err := a.Check(r); err != nil {
		return err
	}
	if r.Code == abi.Error || a.World.Shadow {
		return nil
	}
	for _, in := range r.Intents {
		if do := actions[in.Kind].do; do != nil && !a.Client.Orphaned() { // the name may be another policy's by now
			do(a, in.Value)
		}
	}
	return nil
}

// MayDo fails if the permission for any of some declared actions was taken back.
func (c *Client) MayDo(actions ...string) error {
	for _, action := range actions {
		if grantedIntents[action] && !c.granted(policy.Permission{Action: action}) {
			return fmt.Errorf("action %s: policy.yaml doesn't permit it any more", action)
		}
	}
	return nil
}

// grantedIntents are the kinds of intents that take a grant.
var grantedIntents = func() map[string]bool {
	kinds := map[string]bool{}
	for _, i := range abi.Intents() {
		kinds[i.Kind] = i.Grant
	}
	return kinds
}()

// IntentsOf are the intents of a kind.
func IntentsOf(r *guest.Result, kind string) []abi.Value {
	var list []abi.Value
	for _, in := range r.Intents {
		if in.Kind == kind {
			list = append(list, in.Value)
		}
	}
	return list
}
