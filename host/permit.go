// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"fmt"
	"time"

	v1 "k8s.io/api/core/v1"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/hold"
	"github.com/berth-scheduler/berth/host/metrics"
	"github.com/berth-scheduler/berth/host/run"
)

// graceOfPermit is how much later than the last hold's timeout the framework's
// comes: it would reject the pod without a policy's name.
const graceOfPermit = time.Second

// Permit asks the policies in order whether the pod may be bound now. One that
// says wait holds the pod until it allows or rejects it, or until its time is
// over; the pod goes on when nobody holds it any more.
func (b *Berth) Permit(_ context.Context, state fwk.CycleState, pod *v1.Pod, node string) (*fwk.Status, time.Duration) {
	cs := run.StateOf(state)
	if cs == nil || !cs.Implements(abi.Permit) {
		return nil, 0
	}
	if cs.Done.Load() {
		return fwk.AsStatus(run.ErrClosed), 0
	}
	ni, err := b.nodeOf(abi.Permit, state, pod, node)
	if err != nil {
		return fwk.AsStatus(err), 0
	}
	h := b.host
	w := h.holds.Begin(cs.Cycle, b.handle, node)
	var reasons []string
	var longest time.Duration
	for i, cp := range cs.Policies {
		status, timeout := b.permit(cs, i, ni, w)
		switch {
		case status == nil:
		case status.IsWait():
			reasons = append(reasons, status.Reasons()...)
			longest = max(longest, timeout)
		case status.IsRejected():
			h.holds.Drop(cs.Cycle)
			return cs.Refuse(cp, status), 0
		default:
			h.holds.Drop(cs.Cycle)
			return status, 0
		}
	}
	rejected, wait := h.holds.Wait(w)
	switch {
	case rejected != nil:
		return fwk.NewStatus(fwk.Unschedulable, rejected.Reason), 0
	case wait:
		return fwk.NewStatus(fwk.Wait, reasons...), longest + graceOfPermit
	}
	return nil, 0
}

// permit asks one policy. With Wait it holds the pod, and says for how long at
// most: before the version is free for another call, which may end all holds of a
// name.
func (b *Berth) permit(cs *run.CycleState, i int, ni fwk.NodeInfo, w *hold.Waiting) (_ *fwk.Status, timeout time.Duration) {
	status := cs.Ask(i, abi.Permit, func(t *run.Talk) (*fwk.Status, error) {
		says, err := t.About(ni)
		if err != nil || t.Result.Code != abi.Wait {
			return says, err
		}
		var name string
		if timeout, name, err = readHold(t.Result.Reply); err != nil {
			return nil, guest.Wrong("%w", err)
		}
		most := b.host.args.MaxPermitWait()
		if timeout > most {
			t.Over(metrics.LimitWait)
		}
		if timeout == 0 || timeout > most {
			timeout = most
		}
		b.host.holds.Add(w, t.Cp.Entry, timeout, name, says.Message())
		return says, nil
	})
	return status, timeout
}

// readHold is how long a policy wants a pod held, and under which name.
func readHold(reply abi.Value) (timeout time.Duration, name string, err error) {
	t, _ := reply.Get("timeout_ns")
	n, _ := reply.Get("hold")
	timeout, name = time.Duration(t.Int()), n.Text()
	switch {
	case timeout < 0:
		err = fmt.Errorf("timeout_ns: want 0 or more, got %d", timeout)
	case len(name) > abi.MaxHoldBytes:
		err = fmt.Errorf("hold: want at most %d bytes, got %d", abi.MaxHoldBytes, len(name))
	}
	return timeout, name, err
}
