// SPDX-License-Identifier: Apache-2.0

package host

import (
	"errors"

	appsv1 "k8s.io/api/apps/v1"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/informers"

	"github.com/berth-scheduler/berth/host/view"
)

// maxOwnerSelector is how many entries the selector of a Service or a pod's owner may have for default spreading.
// PodTopologySpread sorts those of all Services of a namespace for each of its pods.
const maxOwnerSelector = 256

// trimWorkloads has the scheduler keep only the selectors of Services and of the owners of pods, because PodTopologySpread
// reads nothing else. [measured] One ReplicaSet without pods took 33 MiB. Policies read these kinds from other informers.
func trimWorkloads(f informers.SharedInformerFactory) error {
	core, apps := f.Core().V1(), f.Apps().V1()
	return errors.Join(
		core.Services().Informer().SetTransform(onlySelector),
		core.ReplicationControllers().Informer().SetTransform(onlySelector),
		apps.ReplicaSets().Informer().SetTransform(onlySelector),
		apps.StatefulSets().Informer().SetTransform(onlySelector),
	)
}

func onlySelector(object any) (any, error) {
	switch o := object.(type) {
	case *v1.Service:
		return &v1.Service{ObjectMeta: identity(o), Spec: v1.ServiceSpec{Selector: fewLabels(o.Spec.Selector)}}, nil
	case *v1.ReplicationController:
		return &v1.ReplicationController{ObjectMeta: identity(o), Spec: v1.ReplicationControllerSpec{Selector: fewLabels(o.Spec.Selector)}}, nil
	case *appsv1.ReplicaSet:
		return &appsv1.ReplicaSet{ObjectMeta: identity(o), Spec: appsv1.ReplicaSetSpec{Selector: fewEntries(o.Spec.Selector)}}, nil
	case *appsv1.StatefulSet:
		return &appsv1.StatefulSet{ObjectMeta: identity(o), Spec: appsv1.StatefulSetSpec{Selector: fewEntries(o.Spec.Selector)}}, nil
	}
	return object, nil
}

func identity(o metav1.Object) metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: o.GetNamespace(), Name: o.GetName(), UID: o.GetUID(), ResourceVersion: o.GetResourceVersion()}
}

func fewLabels(selector map[string]string) map[string]string {
	if len(selector) > maxOwnerSelector {
		return nil
	}
	return selector
}

func fewEntries(selector *metav1.LabelSelector) *metav1.LabelSelector {
	if view.SelectorEntries(selector, maxOwnerSelector) > maxOwnerSelector {
		return nil
	}
	return selector
}
