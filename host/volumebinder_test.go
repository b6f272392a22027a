// SPDX-License-Identifier: Apache-2.0

package host

import (
	"reflect"
	"testing"

	v1 "k8s.io/api/core/v1"
	"k8s.io/kubernetes/pkg/scheduler/framework/plugins/volumebinding"
)

// A volume changes while a pod holds it, so a second pod takes it. The first ends, and the second is bound.
func TestHeldVolumeChanges(t *testing.T) {
	b := volumeBinder{SchedulerVolumeBinder: volumebinding.NewFakeVolumeBinder(&volumebinding.FakeVolumeBinderConfig{}), held: newHeldVolumes()}
	hold := func(version, claim string) *volumebinding.PodVolumes {
		chosen := &volumebinding.PodVolumes{StaticBindings: []*volumebinding.BindingInfo{{}}}
		v := &v1.PersistentVolume{ResourceVersion: version, Spec: v1.PersistentVolumeSpec{ClaimRef: &v1.ObjectReference{Name: claim}}}
		fieldOf(reflect.ValueOf(chosen.StaticBindings[0]), "pv").Set(reflect.ValueOf(v))
		b.held.add(chosen)
		return chosen
	}
	want := func(claim string) {
		t.Helper()
		listed := []*v1.PersistentVolume{{ResourceVersion: "2", Spec: v1.PersistentVolumeSpec{ClaimRef: &v1.ObjectReference{}}}}
		if b.held.showIn(listed); listed[0].Spec.ClaimRef.Name != claim {
			t.Errorf("want claim %q, got %q", claim, listed[0].Spec.ClaimRef.Name)
		}
	}
	first := hold("1", "first")
	want("")
	second := hold("2", "second")
	b.RevertAssumedPodVolumes(first)
	want("second")
	if err := b.BindPodVolumes(t.Context(), nil, second); err != nil {
		t.Fatal(err)
	}
	want("")
}
