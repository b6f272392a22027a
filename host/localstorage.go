// SPDX-License-Identifier: Apache-2.0

package host

import (
	"reflect"
	"slices"

	v1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	storagelisters "k8s.io/client-go/listers/storage/v1"
	"k8s.io/kubernetes/pkg/scheduler/framework/plugins/volumebinding"
)

// For each node and each unbound claim, VolumeBinding checks all free volumes and all CSIStorageCapacities. With local
// storage, that grows with the square of the cluster. [measured] 8 claims on 5,000 nodes stopped all scheduling for 109 seconds.
// So they are indexed once per pod, and the plugin sees only those that a node may use. It still checks these itself.

// fewStorageObjects aren't worth an index.
const fewStorageObjects = 64

// label is one of a node. The zero value stands for any node.
type label struct{ key, value string }

// byLabel has objects under labels, of which a node needs one.
type byLabel[T any] map[label][]T

// add files an object under the need with the fewest objects so far. A host name thereby wins against a zone.
func (x byLabel[T]) add(object T, needs []v1.NodeSelectorRequirement) {
	best, fewest := v1.NodeSelectorRequirement{Values: []string{""}}, -1
	for _, need := range needs {
		if need.Operator != v1.NodeSelectorOpIn || len(need.Values) == 0 {
			continue
		}
		if n := len(x[label{need.Key, need.Values[0]}]); fewest < 0 || n < fewest {
			best, fewest = need, n
		}
	}
	for _, value := range best.Values {
		x[label{best.Key, value}] = append(x[label{best.Key, value}], object)
	}
}

func (x byLabel[T]) on(node *v1.Node) []T {
	objects := slices.Clip(x[label{}])
	for key, value := range node.Labels {
		objects = append(objects, x[label{key, value}]...)
	}
	return objects
}

// localStorage is what the unbound claims of one pod may get.
type localStorage struct {
	of         *volumebinding.PodVolumeClaims
	volumes    map[string]byLabel[*v1.PersistentVolume] // by class
	capacities byLabel[*storagev1.CSIStorageCapacity]
}

func volumesField(claims *volumebinding.PodVolumeClaims) reflect.Value {
	return fieldOf(reflect.ValueOf(claims), "unboundVolumesDelayBinding")
}

// volumesOf are the volumes for a pod's unbound claims. Each of their classes has an entry.
func volumesOf(claims *volumebinding.PodVolumeClaims) map[string][]*v1.PersistentVolume {
	return valueOf[map[string][]*v1.PersistentVolume](volumesField(claims))
}

func capacitiesField(binder any) reflect.Value {
	return fieldOf(reflect.ValueOf(binder), "csiStorageCapacityLister")
}

// index is called after PreFilter. Only the last pod's index is kept: those of a large group would take too much memory.
func (b *volumeBinder) index(claims *volumebinding.PodVolumeClaims) {
	lister := valueOf[storagelisters.CSIStorageCapacityLister](capacitiesField(b.SchedulerVolumeBinder))
	if b.local.Store(nil); len(volumesOf(claims)) == 0 || lister == nil {
		return
	}
	capacities, _ := lister.List(labels.Everything()) // a lister has no errors
	objects := len(capacities)
	for _, volumes := range volumesOf(claims) {
		objects += len(volumes)
	}
	if objects <= fewStorageObjects {
		return
	}
	s := &localStorage{claims, map[string]byLabel[*v1.PersistentVolume]{}, byLabel[*storagev1.CSIStorageCapacity]{}}
	unbound := sets.New[types.NamespacedName]()
	for _, claim := range unboundOf(claims) {
		unbound.Insert(types.NamespacedName{Namespace: claim.Namespace, Name: claim.Name})
	}
	for class, volumes := range volumesOf(claims) {
		s.volumes[class] = byLabel[*v1.PersistentVolume]{}
		for _, v := range volumes {
			if claim := v.Spec.ClaimRef; claim == nil {
				s.volumes[class].add(v, needsOfVolume(v))
			} else if unbound.Has(types.NamespacedName{Namespace: claim.Namespace, Name: claim.Name}) { // it decides about its claim on any node
				s.volumes[class].add(v, nil)
			}
		}
	}
	for _, c := range capacities {
		if s.volumes[c.StorageClassName] != nil && c.NodeTopology != nil {
			s.capacities.add(c, needsOfCapacity(c))
		}
	}
	b.local.Store(s)
}

func needsOfVolume(v *v1.PersistentVolume) []v1.NodeSelectorRequirement {
	if a := v.Spec.NodeAffinity; a != nil && a.Required != nil && len(a.Required.NodeSelectorTerms) == 1 {
		return a.Required.NodeSelectorTerms[0].MatchExpressions
	}
	return nil
}

func needsOfCapacity(c *storagev1.CSIStorageCapacity) (needs []v1.NodeSelectorRequirement) {
	for key, value := range c.NodeTopology.MatchLabels {
		needs = append(needs, v1.NodeSelectorRequirement{Key: key, Operator: v1.NodeSelectorOpIn, Values: []string{value}})
	}
	return needs
}

// on returns copies of the plugin's binder and of the claims, with only what a node may use.
func (b *volumeBinder) on(node *v1.Node, claims *volumebinding.PodVolumeClaims) (volumebinding.SchedulerVolumeBinder, *volumebinding.PodVolumeClaims) {
	s := b.local.Load()
	if s == nil || s.of != claims {
		return b.SchedulerVolumeBinder, claims
	}
	volumes := map[string][]*v1.PersistentVolume{}
	for class, all := range s.volumes {
		volumes[class] = all.on(node)
	}
	claims = new(*claims)
	volumesField(claims).Set(reflect.ValueOf(volumes))
	original := reflect.ValueOf(b.SchedulerVolumeBinder).Elem()
	binder := reflect.New(original.Type())
	binder.Elem().Set(original)
	capacitiesField(binder.Interface()).Set(reflect.ValueOf(someCapacities{list: s.capacities.on(node)}))
	return valueOf[volumebinding.SchedulerVolumeBinder](binder), claims
}

// someCapacities is a lister of which the binder calls only List.
type someCapacities struct {
	storagelisters.CSIStorageCapacityLister
	list []*storagev1.CSIStorageCapacity
}

func (s someCapacities) List(labels.Selector) ([]*storagev1.CSIStorageCapacity, error) {
	return s.list, nil
}
