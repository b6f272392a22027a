// SPDX-License-Identifier: Apache-2.0

package evictor

import (
	"maps"
	"sync"

	v1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/informers"
	listers "k8s.io/client-go/listers/core/v1"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"

	"github.com/berth-scheduler/berth/host/index"
)

// census counts the healthy pods of a namespace. A budget's status can be newer than an
// eviction and still not count it. The next status can take long: one controller serves the budgets of all tenants.
type census struct {
	pods    listers.PodNamespaceLister
	deleted map[string]types.UID // victims by name, until pods shows their deletion
}

func newCensus(f informers.SharedInformerFactory, namespace string) *census {
	return &census{index.Pods(f, namespace), map[string]types.UID{}}
}

func (c *census) prune() {
	maps.DeleteFunc(c.deleted, func(name string, uid types.UID) bool {
		pod, err := c.pods.Get(name)
		return err != nil || pod.UID != uid || pod.DeletionTimestamp != nil
	})
}

// counter returns a function that says how many pods a budget wrongly counts as healthy. It believes
// the budgets without a census, and once it has used up its comparisons.
func (c *census) counter(left int) func(*policyv1.PodDisruptionBudget) int32 {
	pods := sync.OnceValue(func() []*v1.Pod {
		pods, _ := c.pods.List(labels.Everything()) // an informer's lister has no errors
		return pods
	})
	return func(b *policyv1.PodDisruptionBudget) int32 {
		if c == nil {
			return 0
		}
		missing, each := b.Status.CurrentHealthy, comparisons(b)
		for _, pod := range pods() {
			if left -= each; left < 0 {
				return 0
			}
			if pod.DeletionTimestamp != nil || !covers(b, pod) || c.deleted[pod.Name] == pod.UID {
				continue
			}
			if left -= len(pod.Status.Conditions); podutil.IsPodReady(pod) {
				missing--
			}
		}
		return missing
	}
}
