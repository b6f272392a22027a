// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"errors"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/util/cache"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework/plugins/defaultpreemption"
	"k8s.io/kubernetes/pkg/scheduler/framework/preemption"

	"github.com/berth-scheduler/berth/host/run"
)

// A pod's owner can make each patch of its status fail: by filling the pod up to etcd's limit, or with a time in its managed fields
// that JSON can't express. kube-scheduler's preemption then chooses this victim again at once and without end, and no other.
// It isn't deleted without the patch, because an admin's admission rule may refuse the patch on purpose.

// stuckFor is how long such a pod is no victim.
const stuckFor = 5 * time.Minute

func passOverStuck(p *defaultpreemption.DefaultPreemption, cycles *run.Cycles) {
	preempt, eligible, stuck := p.Executor.PreemptPod, p.IsEligiblePod, cache.NewExpiring()
	p.Executor.PreemptPod = func(ctx context.Context, c preemption.Candidate, by preemption.ExecutorPreemptor, victim *v1.Pod, plugin string) (bool, error) {
		wake, err := preempt(ctx, c, by, victim, plugin)
		if err != nil && cycles.HasPolicies() && (apierrors.IsInvalid(err) || errors.Is(err, errNoRoom) || saysNoRoom(err.Error())) {
			stuck.Set(victim.UID, nil, stuckFor)
		}
		return wake, err
	}
	p.IsEligiblePod = func(ni fwk.NodeInfo, victim preemption.Victim, preemptor *v1.Pod) bool {
		return eligible(ni, victim, preemptor) && (stuck.Len() == 0 || !slices.ContainsFunc(victim.Pods(), func(pod fwk.PodInfo) bool {
			_, is := stuck.Get(pod.GetPod().UID)
			return is
		}))
	}
}
