// SPDX-License-Identifier: Apache-2.0

package host

import (
	"strings"
	"testing"
	"time"

	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/run/runtest"
	"github.com/berth-scheduler/berth/host/world"
)

// Who decides for a policy after a swap: the new version everywhere, the old one
// in the serial cycle that it began.
func TestDecidingVersion(t *testing.T) {
	for _, c := range []struct {
		point   abi.Point
		current bool
		want    int
	}{
		{abi.Permit, true, 1}, {abi.PostBind, true, 1}, {abi.QueueingHint, true, 1},
		{abi.Permit, false, 1}, {abi.PreBind, false, 0}, {abi.Unreserve, false, 0}, {abi.PostBind, false, 0},
	} {
		old, next := runtest.Version(t, "a", "", abi.Permit), runtest.Version(t, "a", "", abi.Permit)
		h, b, handle := testHost(runtest.Entry(old))
		pod := hosttest.Pod("p")
		listed := handle.List(pod)
		cs := h.cycles.Begin(framework.NewCycleState(), "berth", pod, hosttest.Nodes("n0"))
		w := h.holds.Begin(cs.Cycle, b.handle, "n0")
		h.holds.Add(w, cs.Policies[0].Entry, time.Minute, "", "")
		h.holds.Wait(w)
		h.cycles.Active.Store(run.NewActiveSet(2, []*run.Entry{runtest.Entry(next)}))
		h.holds.Review("")
		v := old
		if c.current {
			v = next
		}
		a := &world.Asking{World: &h.world, Client: &v.Client, Point: c.point, Outside: run.Rules[c.point].Outside}
		intent := guest.Intent{Kind: abi.IntentAllow, Value: hosttest.Value(t, map[string]any{"pod": string(pod.UID)})}
		v.Desc.Intents = []string{abi.IntentAllow}
		if err := a.CarryOut(&guest.Result{Intents: []guest.Intent{intent}}); err != nil {
			t.Fatal(err)
		}
		if len(listed.Heard()) != c.want {
			t.Errorf("%s, current %t: want %d decisions, got %v", c.point, c.current, c.want, listed.Heard())
		}
		h.holds.Close()
	}
}

// What a policy may say of a hold, and of those to end.
func TestHoldRefused(t *testing.T) {
	for want, tree := range map[string]map[string]any{
		"":                                      {"timeout_ns": 5, "hold": strings.Repeat("x", abi.MaxHoldBytes)},
		"timeout_ns: want 0 or more, got -1":    {"timeout_ns": -1},
		"hold: want at most 512 bytes, got 513": {"hold": strings.Repeat("x", abi.MaxHoldBytes+1)},
	} {
		if _, _, err := readHold(hosttest.Value(t, tree)); err == nil && want != "" || err != nil && err.Error() != want {
			t.Errorf("want %q, got %v", want, err)
		}
	}
}
