// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/google/cel-go/cel"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/host/run"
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

// The time runs out while victims are put back. That ends the preemption of kube-scheduler and that of a policy.
func TestSlowSearchMakesNoVictims(t *testing.T) {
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

// CEL itself looks for a timeout only in loops.
func TestSelectorInterrupted(t *testing.T) {
	h, _, _ := testHost(&run.Entry{})
	env, _ := cel.NewEnv()
	sum, _ := env.Compile("1 + 1")
	program, err := env.Program(sum, cel.CustomDecoratorV2(selectorGuard{&h.cycles}.decorate), cel.InterruptCheckFrequency(1))
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, _, err := program.ContextEval(ctx, cel.NoVars()); err == nil || !strings.Contains(err.Error(), "operation interrupted") {
		t.Errorf("want the words by which the plugin knows a timeout, got %v", err)
	}
}
