// SPDX-License-Identifier: Apache-2.0

package fleet

import (
	"errors"
	"strings"
	"testing"

	"k8s.io/klog/v2/ktesting"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/guest"
)

// What a policy says and the faults that it has are logged at a bounded rate,
// each for itself.
func TestLogStorm(t *testing.T) {
	logger := ktesting.NewLogger(t, ktesting.NewConfig(ktesting.BufferLogs(true), ktesting.Verbosity(1)))
	m, _ := testManager(t, logger)
	v := testVersion(t, "chatty", "")
	v.Keeper = m
	say := m.saysTo("chatty")
	fault := &guest.Fault{Cause: guest.Trap, Point: abi.Filter, Err: errors.New("boom")}
	for range 5000 {
		say("loud", abi.LogError, "word")
		say("loud", abi.LogDebug, "detail")
		v.FaultedAt(abi.PreEnqueue, fault, nil)
		v.Health.OkAt(abi.PreEnqueue) // never quarantined: every second call fails
	}
	say("quiet", abi.LogError, "of another tenant")
	text := logger.GetSink().(ktesting.Underlier).GetBuffer().String()
	for _, line := range []string{"Policy says", "Policy fault"} {
		if n := strings.Count(text, line); n < LogBurst || n > 2*LogBurst {
			t.Errorf("%s: want about %d lines, got %d", line, LogBurst, n)
		}
	}
	if !strings.Contains(text, "of another tenant") {
		t.Error("want the line about another namespace's pod")
	}
	if strings.Contains(text, "detail") {
		t.Error("want nothing of what isn't logged at this level")
	}
}
