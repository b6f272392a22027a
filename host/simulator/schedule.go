// SPDX-License-Identifier: Apache-2.0

package simulator

import (
	"context"
	"errors"
	"time"

	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/host"
	"github.com/berth-scheduler/berth/host/run"
)

// maxAttempts is for one decision. A policy can blame three other namespaces, and needs an attempt for each.
const maxAttempts = 32

// The time for large pods. Each decision about one has largePodTime, and all of a namespace share namespaceTime beyond that.
const (
	largePodTime  = time.Second
	namespaceTime = 30 * time.Second
)

// ErrUnfinished is the failure of a decision that is Unfinished.
var ErrUnfinished = errors.New("the pod is large, and its simulation takes too long")

// patience keeps one namespace's large pods from holding up the decisions about all others.
type patience struct {
	each, extra time.Duration
	used        map[string]time.Duration // of extra, by namespace
}

// schedule runs the scheduler's algorithm, each time with a new framework. As in the scheduler, an
// attempt is repeated if another namespace has made it fail. The state is that of the last attempt.
func (s *Simulator) schedule(ctx context.Context, info *framework.PodInfo, fresh func() framework.Framework) (state fwk.CycleState, result scheduler.ScheduleResult, err error) {
	if p, namespace := &s.patience, info.Pod.Namespace; host.IsLarge(info.Pod) {
		free := time.Now().Add(p.each)
		limited, stop := context.WithDeadlineCause(ctx, free.Add(max(p.extra-p.used[namespace], 0)), ErrUnfinished)
		defer stop()
		defer func() { p.used[namespace] += max(time.Since(free), 0) }()
		ctx = limited
	}
	for range maxAttempts {
		state = framework.NewCycleState()
		result, err = s.scheduler.SchedulePod(ctx, fresh(), state, &framework.QueuedPodInfo{PodInfo: info})
		if ctx.Err() != nil { // plugins report success for what they have found until then
			s.known.forget()
			return state, scheduler.ScheduleResult{}, context.Cause(ctx)
		}
		if !run.FailedInChunk(state) && !run.Foreign(fwk.AsStatus(err)) {
			break
		}
	}
	return state, result, err
}
