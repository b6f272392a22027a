// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"errors"
	"strings"
	"testing"

	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/host/run"
)

func TestLongErrorsCut(t *testing.T) {
	long, policy := strings.Repeat("x", maxErrorBytes+1), []*run.Entry{{Name: "any"}}
	for name, c := range map[string]struct {
		err      error
		policies []*run.Entry
		cut      bool
	}{
		"none":                  {nil, policy, false},
		"at the limit":          {errors.New(long[1:]), policy, false},
		"long":                  {errors.New(long), policy, true},
		"of another namespace":  {run.AsForeign(long).AsError(), policy, true},
		"no node fits":          {&framework.FitError{Diagnosis: framework.Diagnosis{PreFilterMsg: long}}, policy, false},
		"long without policies": {errors.New(long), nil, false},
	} {
		h, _, _ := testHost(c.policies...)
		s := &scheduler.Scheduler{SchedulePod: func(context.Context, framework.Framework, fwk.CycleState, *framework.QueuedPodInfo) (scheduler.ScheduleResult, error) {
			return scheduler.ScheduleResult{}, c.err
		}}
		Wrap(h, s)
		_, got := s.SchedulePod(t.Context(), nil, nil, nil)
		if !c.cut && got != c.err || c.cut && got.Error() != long[1:]+"..." || run.Foreign(fwk.AsStatus(got)) != run.Foreign(fwk.AsStatus(c.err)) {
			t.Errorf("%s: want it cut %t and of the same kind, got %T of %d bytes", name, c.cut, got, len(fwk.AsStatus(got).Message()))
		}
	}
}
