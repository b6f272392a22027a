// SPDX-License-Identifier: Apache-2.0

package host

import (
	"reflect"

	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"
	pluginnames "k8s.io/kubernetes/pkg/scheduler/framework/plugins/names"
)

// kube-scheduler's plugins keep what they needed to find a node until the pod is bound, which is usually a moment later.
// It grows with the cluster: results for each node, and copies of all allocated devices. With policies, thousands of pods
// wait, and 40 with many claims took over 2 GiB.

// searchKeys are the states that no plugin reads after Score. Their types are private. Not each plugin has both.
var searchKeys = func() (keys []fwk.StateKey) {
	for _, name := range []fwk.StateKey{
		pluginnames.InterPodAffinity, pluginnames.NodeAffinity, pluginnames.NodePorts,
		pluginnames.NodeResourcesBalancedAllocation, pluginnames.NodeResourcesFit, pluginnames.PodTopologySpread,
		pluginnames.TaintToleration, pluginnames.VolumeRestrictions, pluginnames.VolumeZone,
	} {
		keys = append(keys, "PreFilter"+name, "PreScore"+name)
	}
	return keys
}()

// searchFields are in the states that PreBind and Unreserve still need. They are private: see RATIONALE.md.
// A field that Kubernetes renames is left alone, and testWaitingMemory fails.
var searchFields = []struct {
	key    fwk.StateKey
	byNode string // a map, of which only the chosen node is read after Score
	unused string // after Reserve
}{
	{pluginnames.DynamicResources, "nodeAllocations", "allocator"},
	{pluginnames.VolumeBinding, "podVolumesByNode", "podVolumeClaims"},
}

// dropSearchData is for a pod that is past its last Reserve, before its binding begins.
func dropSearchData(state fwk.CycleState, node string) {
	if s, ok := state.(*framework.CycleState); ok {
		s.SetPlacementCycleState(nil) // it leads to the data of all pods of a group, also of those without a node
	}
	for _, key := range searchKeys {
		state.Delete(key)
	}
	for _, f := range searchFields {
		if unused := privateField(state, f.key, f.unused); unused.IsValid() {
			unused.SetZero()
		}
		if all := privateField(state, f.key, f.byNode); all.Kind() == reflect.Map && all.Len() > 1 {
			one, key := reflect.MakeMap(all.Type()), reflect.ValueOf(node) // a map keeps the room of deleted entries
			one.SetMapIndex(key, all.MapIndex(key))
			all.Set(one)
		}
	}
}

// privateField is fieldOf a plugin's state.
func privateField(state fwk.CycleState, key fwk.StateKey, path ...string) reflect.Value {
	data, _ := state.Read(key)
	return fieldOf(reflect.ValueOf(data), path...)
}

// valueOf is the zero value if a field is missing or has another type.
func valueOf[T any](field reflect.Value) (value T) {
	if field.IsValid() {
		value, _ = reflect.TypeAssert[T](field)
	}
	return value
}

// fieldOf follows a path of fields, also private ones. The result can be set. It isn't valid if there is no such field.
func fieldOf(field reflect.Value, path ...string) reflect.Value {
	for _, name := range path {
		if field = reflect.Indirect(field); field.Kind() != reflect.Struct {
			return reflect.Value{}
		}
		field = field.FieldByName(name)
	}
	if !field.CanAddr() {
		return reflect.Value{}
	}
	return reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Elem()
}
