// SPDX-License-Identifier: Apache-2.0

package host

import (
	"reflect"
	"slices"

	v1 "k8s.io/api/core/v1"
	storagehelpers "k8s.io/component-helpers/storage/volume"
	"k8s.io/kubernetes/pkg/scheduler/framework/plugins/volumebinding"
)

// For each node and each unbound claim, VolumeBinding checks the node affinity of all free volumes of the class. With local
// volumes, that grows with the square of the cluster. [measured] 127 claims on 400 nodes stopped all scheduling for 113 seconds.
// So the volumes are sorted by host once, and the plugin sees only those that a node may have.

// volumeLists is the plugin's private map of volumes by class. Once it is split, a class keeps the volumes for any host.
type volumeLists map[string][]*v1.PersistentVolume

// splitKey is in a map that is split. The name of a class has no space.
const splitKey = " "

func hostKey(class, host string) string { return class + splitKey + host }

func listsField(claims *volumebinding.PodVolumeClaims) reflect.Value {
	return fieldOf(reflect.ValueOf(claims), "unboundVolumesDelayBinding")
}

func listsIn(claims *volumebinding.PodVolumeClaims) volumeLists {
	return valueOf[map[string][]*v1.PersistentVolume](listsField(claims))
}

// split also leaves out the volumes of other namespaces. One that names a claim decides about it on any node.
func (l volumeLists) split(namespace string) {
	if len(l) == 0 {
		return
	}
	whole := make(volumeLists, len(l))
	for class, volumes := range l {
		whole[class], l[class] = volumes, nil
	}
	l[splitKey] = nil
	for class, volumes := range whole {
		for _, v := range volumes {
			switch hosts, claim := hostsOf(v), v.Spec.ClaimRef; {
			case claim == nil && hosts != nil:
				for _, host := range hosts {
					l[hostKey(class, host)] = append(l[hostKey(class, host)], v)
				}
			case claim == nil || claim.Namespace == namespace:
				l[class] = append(l[class], v)
			}
		}
	}
}

// hostsOf are all hosts that may use a volume, or nil if it doesn't name them.
func hostsOf(v *v1.PersistentVolume) []string {
	a := v.Spec.NodeAffinity
	if a == nil || a.Required == nil || len(a.Required.NodeSelectorTerms) != 1 {
		return nil
	}
	for _, e := range a.Required.NodeSelectorTerms[0].MatchExpressions {
		if e.Key == v1.LabelHostname && e.Operator == v1.NodeSelectorOpIn {
			return e.Values
		}
	}
	return nil
}

// forNode has only the volumes that a node may use.
func forNode(claims *volumebinding.PodVolumeClaims, node *v1.Node) *volumebinding.PodVolumeClaims {
	all := listsIn(claims)
	if _, split := all[splitKey]; !split {
		return claims
	}
	own := map[string][]*v1.PersistentVolume{}
	for _, claim := range valueOf[[]*v1.PersistentVolumeClaim](fieldOf(reflect.ValueOf(claims), "unboundClaimsDelayBinding")) {
		if class := storagehelpers.GetPersistentVolumeClaimClass(claim); own[class] == nil {
			own[class] = append(slices.Clip(all[class]), all[hostKey(class, node.Labels[v1.LabelHostname])]...)
		}
	}
	claims = new(*claims)
	listsField(claims).Set(reflect.ValueOf(own))
	return claims
}
