// SPDX-License-Identifier: Apache-2.0

package run

import (
	"context"
	"errors"
	"fmt"
	"time"

	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/world"
)

// What all calls of one conversation may use together: StepFuel times the fuel of one call,
// and this much time, what the host finds out for it included. The fuel that large views and answers bring
// doesn't count: tenants and other policies decide about their size.
const (
	StepFuel = 100
	StepTime = 10 * time.Second
)

// MakingShare bounds how long nobody is scheduled because policies make room for a pod or a
// pod group. For the pods of one namespace they may take StepTime for that at once, and in the
// long run this share of the time.
const MakingShare = 0.25

// ErrSlow is what a policy hears that needs more than StepTime.
var ErrSlow = fmt.Errorf("want all steps and dry runs within %s, got no end", StepTime)

// Conversation is how a policy is asked that may ask back: the host looks for what it wants
// to know, and calls it again with that. The policy's instance is free meanwhile, since a dry
// run asks the filters of the same policy.
type Conversation struct {
	Part
	Point abi.Point
	Fuel  int64 // of one call
	Arg   []byte
	Begun time.Time // StepTime counts from then
	// Answer looks for what a question wants: nodes to be shown, or an argument. An error is
	// a fault of the policy.
	Answer func(ctx context.Context, question abi.Value, until time.Time) (nodes []fwk.NodeInfo, arg []byte, err error)

	kept world.Intake
}

// Run asks until there is an answer. When ctx ends there is none.
func (q *Conversation) Run(ctx context.Context) (said guest.Verdict, reply abi.Value, intents []guest.Intent, _ *guest.Fault) {
	call, nodes := &guest.Call{Phase: abi.Begin, Arg: q.Arg}, []fwk.NodeInfo(nil)
	until := q.Begun.Add(StepTime)
	most, used := StepFuel*uint64(q.Fuel), uint64(0)
	fault := func(err error) (guest.Verdict, abi.Value, []guest.Intent, *guest.Fault) {
		return guest.Verdict{}, abi.Value{}, nil, q.Blame(q.Point, err)
	}
	for range abi.MaxSteps {
		r, f := q.step(call, nodes, &used)
		switch {
		case f != nil:
			return guest.Verdict{}, abi.Value{}, nil, f
		case !r.Next:
			return r.Verdict, r.Reply, r.Intents, nil
		case used > most:
			return fault(&guest.Fault{Cause: guest.Fuel, Long: true, Err: fmt.Errorf("want at most %d units in all steps, got %d", most, used)})
		}
		var err error
		call = &guest.Call{Phase: abi.Step}
		if nodes, call.Arg, err = q.Answer(ctx, r.Reply, until); err == nil && !time.Now().Before(until) {
			err = ErrSlow
		}
		switch {
		case ctx.Err() != nil:
			return guest.Verdict{}, abi.Value{}, nil, nil
		case errors.Is(err, ErrSlow) && !guest.IsUnfit(err): // others may be the cause, and want the next plugin to evict. A group that is too large is unfit.
			return fault(&guest.Fault{Cause: guest.Fuel, Long: true, Strict: true, Err: err})
		case err != nil:
			return fault(err)
		}
	}
	return fault(guest.Wrong("want an answer within %d steps, got none", abi.MaxSteps))
}

// step makes one call. Of its result the verdict, the reply and the intents stay.
//
// A fault is charged before the instance is given back. The next in line would else replace a dead instance
// that nobody is to blame for, and go on without the policy if that is to be ignored.
func (q *Conversation) step(call *guest.Call, nodes []fwk.NodeInfo, used *uint64) (r guest.Result, _ *guest.Fault) {
	t := q.talk(q.Point)
	defer t.end()
	if f := t.enter(); f != nil {
		return r, f
	}
	refs, err := t.refs(nodes)
	if err != nil {
		return r, t.fail(err)
	}
	call.Nodes, t.intake = refs, &q.kept
	reading := t.inst.ReadingFuel(&guest.Call{Point: q.Point, Nodes: refs, Arg: call.Arg})
	if err := t.call(call); err != nil {
		return r, t.fail(err)
	}
	*used += t.inst.LastFuel() - min(t.inst.LastFuel(), reading)
	return guest.Result{Verdict: t.Result.Verdict, Next: t.Result.Next, Reply: t.Result.Reply, Intents: t.Result.Intents}, nil
}
