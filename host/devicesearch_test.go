// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"errors"
	"testing"
	"time"

	"k8s.io/kubernetes/pkg/scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework/plugins/dynamicresources"

	"github.com/berth-scheduler/berth/host/hosttest"
)

// Nodes that are searched at once count once, and the time between searches doesn't count.
func TestDeviceSearchTime(t *testing.T) {
	inBubble(t, "", func(t *testing.T) {
		var s deviceSearch
		for _, nodes := range []int{1, 1, -1, -1, 1, -1} {
			s.add(nodes)
			time.Sleep(time.Second)
		}
		if got := s.add(1); got != 4*time.Second {
			t.Errorf("want 4s, got %s", got)
		}
	})
}

func TestDeviceSearchInGroup(t *testing.T) {
	in := func(group *framework.CycleState, pod string) any {
		state := framework.NewCycleState()
		state.SetPodGroupSchedulingCycle(group)
		return searchOf(state, hosttest.Pod(pod))
	}
	group := framework.NewCycleState()
	if first := in(group, "a"); in(group, "a") != first || in(group, "b") == first || in(framework.NewCycleState(), "a") == first {
		t.Error("want one search per pod and state of its group, got another number")
	}
}

// When the time has run out, no victim can be removed from a copy of the state, and a policy's search ends.
func TestSlowSearchMakesNoVictims(t *testing.T) {
	if new(dynamicresources.DynamicResources).PreFilterExtensions() != nil {
		t.Error("want DynamicResources without AddPod and RemovePod, got them; call them in those of devices")
	}
	inBubble(t, "", func(t *testing.T) {
		p, state := &devices{timeout: time.Second}, framework.NewCycleState()
		state.Write(deviceSearchKey, &deviceSearch{})
		p.searching(state.Clone(), 1)
		for _, late := range []bool{false, true} {
			time.Sleep(time.Second)
			ctx, stop := context.WithCancelCause(t.Context())
			status := (&room{stop: stop}).trust(p.PreFilterExtensions().RemovePod(ctx, state.Clone(), nil, nil, nil))
			if status.IsError() != late || errors.Is(context.Cause(ctx), errSlowSearch) != late {
				t.Errorf("want both ended: %t, got %v and %v", late, status, context.Cause(ctx))
			}
		}
	})
}
