// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"errors"

	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/host/clip"
	"github.com/berth-scheduler/berth/host/run"
)

// maxErrorBytes is how much of a plugin's error the scheduler logs, twice in each attempt. Errors quote the texts
// of pods. [measured] One pod filled 57 MiB of the log in 31 seconds.
const maxErrorBytes = 2 << 10

func cutErrors(s *scheduler.Scheduler, cycles *run.Cycles) {
	schedule := s.SchedulePod
	s.SchedulePod = func(ctx context.Context, f framework.Framework, state fwk.CycleState, pod *framework.QueuedPodInfo) (scheduler.ScheduleResult, error) {
		result, err := schedule(ctx, f, state, pod)
		if _, unfit := err.(*framework.FitError); err != nil && !unfit && cycles.HasPolicies() { // as the scheduler tells them apart
			if text := err.Error(); len(text) > maxErrorBytes {
				err = cutError(text, err)
			}
		}
		return result, err
	}
}

// cutError keeps nothing of the long one: the record of attempts would keep it in memory.
func cutError(text string, long error) error {
	text = clip.Dotted(text, maxErrorBytes)
	if run.Foreign(fwk.AsStatus(long)) {
		return run.AsForeign(text).AsError()
	}
	return errors.New(text)
}
