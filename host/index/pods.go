// SPDX-License-Identifier: Apache-2.0

package index

import (
	v1 "k8s.io/api/core/v1"
	"k8s.io/client-go/informers"
	listers "k8s.io/client-go/listers/core/v1"
	"k8s.io/client-go/tools/cache"
)

// Pods has the pods of a namespace, or with "" of all. kube-scheduler has no index for
// that. The first call for a namespace adds one, so a scheduler without policies doesn't pay for it.
func Pods(f informers.SharedInformerFactory, namespace string) listers.PodNamespaceLister {
	pods := f.Core().V1().Pods()
	if namespace != "" {
		_ = pods.Informer().AddIndexers(cache.Indexers{cache.NamespaceIndex: cache.MetaNamespaceIndexFunc}) // the error says that it is there already
	}
	return pods.Lister().Pods(namespace)
}

// Current is the newest version of a pod, nil if it is gone.
func Current(pods listers.PodLister, pod *v1.Pod) *v1.Pod {
	if now, err := pods.Pods(pod.Namespace).Get(pod.Name); err == nil && now.UID == pod.UID {
		return now
	}
	return nil
}
