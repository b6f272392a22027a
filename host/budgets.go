// SPDX-License-Identifier: Apache-2.0

package host

import (
	v1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/informers"
	policylisters "k8s.io/client-go/listers/policy/v1"

	"github.com/berth-scheduler/berth/host/evictor"
	"github.com/berth-scheduler/berth/host/index"
	"github.com/berth-scheduler/berth/host/run"
)

// quickBudgets are the PodDisruptionBudgets for kube-scheduler's own preemption: see evictor.Quick.
type quickBudgets struct {
	policylisters.PodDisruptionBudgetLister
	objects informers.SharedInformerFactory
	cycles  *run.Cycles
}

func (l quickBudgets) List(selector labels.Selector) ([]*policyv1.PodDisruptionBudget, error) {
	budgets, err := l.PodDisruptionBudgetLister.List(selector)
	if err != nil || !l.cycles.HasPolicies() {
		return budgets, err
	}
	return evictor.Quick(budgets, func(namespace string) []*v1.Pod {
		pods, _ := index.Pods(l.objects, namespace).List(labels.Everything()) // an informer's lister has no errors
		return pods
	}), nil
}
