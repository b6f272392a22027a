// SPDX-License-Identifier: Apache-2.0

package host

import (
	"reflect"

	v1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/util/validation"
	corelisters "k8s.io/client-go/listers/core/v1"
	storagelisters "k8s.io/client-go/listers/storage/v1"
	"k8s.io/kubernetes/pkg/scheduler/framework/plugins/nodevolumelimits"
)

// cutNames is for NodeVolumeLimits, which looks up the claims, volumes and classes of all placed pods in the attempts of
// others. A reference can have a megabyte, and each error quotes it. [measured] Three such pods took 33 seconds per attempt.
func cutNames(p *nodevolumelimits.CSILimits) {
	wrapField(p, "pvcLister", func(l corelisters.PersistentVolumeClaimLister) any { return claimLister{l} })
	wrapField(p, "pvLister", func(l corelisters.PersistentVolumeLister) any { return volumeLister{l} })
	wrapField(p, "scLister", func(l storagelisters.StorageClassLister) any { return classLister{l} })
}

func wrapField[T any](object any, name string, wrap func(T) any) {
	if field := fieldOf(reflect.ValueOf(object), name); field.IsValid() {
		field.Set(reflect.ValueOf(wrap(valueOf[T](field))))
	}
}

// cutName is still longer than that of any object.
func cutName(name string) string {
	return name[:min(len(name), validation.DNS1123SubdomainMaxLength+1)]
}

type (
	claimLister struct {
		corelisters.PersistentVolumeClaimLister
	}
	namespaceClaims struct {
		corelisters.PersistentVolumeClaimNamespaceLister
	}
	volumeLister struct {
		corelisters.PersistentVolumeLister
	}
	classLister struct {
		storagelisters.StorageClassLister
	}
)

func (l claimLister) PersistentVolumeClaims(namespace string) corelisters.PersistentVolumeClaimNamespaceLister {
	return namespaceClaims{l.PersistentVolumeClaimLister.PersistentVolumeClaims(namespace)}
}

func (l namespaceClaims) Get(name string) (*v1.PersistentVolumeClaim, error) {
	return l.PersistentVolumeClaimNamespaceLister.Get(cutName(name))
}

func (l volumeLister) Get(name string) (*v1.PersistentVolume, error) {
	return l.PersistentVolumeLister.Get(cutName(name))
}

func (l classLister) Get(name string) (*storagev1.StorageClass, error) {
	return l.StorageClassLister.Get(cutName(name))
}
