// SPDX-License-Identifier: Apache-2.0

package host

import (
	"reflect"
	"slices"
	"testing"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/klog/v2"
	"k8s.io/kubernetes/pkg/scheduler/framework/plugins/volumebinding"

	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/run"
)

// offering is a binder that has some volumes, and notes those among which it may choose.
type offering struct {
	volumebinding.SchedulerVolumeBinder
	volumes []*v1.PersistentVolume
	offered []string
}

func (l *offering) GetPodVolumeClaims(klog.Logger, *v1.Pod) (*volumebinding.PodVolumeClaims, error) {
	claims, claim := &volumebinding.PodVolumeClaims{}, &v1.PersistentVolumeClaim{Spec: v1.PersistentVolumeClaimSpec{StorageClassName: new("disk")}}
	listsField(claims).Set(reflect.ValueOf(map[string][]*v1.PersistentVolume{"disk": slices.Clone(l.volumes)}))
	fieldOf(reflect.ValueOf(claims), "unboundClaimsDelayBinding").Set(reflect.ValueOf([]*v1.PersistentVolumeClaim{claim, claim}))
	return claims, nil
}

func (l *offering) FindPodVolumes(_ klog.Logger, _ *v1.Pod, claims *volumebinding.PodVolumeClaims, _ *v1.Node) (*volumebinding.PodVolumes, volumebinding.ConflictReasons, error) {
	l.offered = nil
	for _, v := range listsIn(claims)["disk"] {
		l.offered = append(l.offered, v.Name)
	}
	slices.Sort(l.offered)
	return &volumebinding.PodVolumes{}, nil, nil
}

// A node is offered no local volumes of other hosts, unless one names a claim that may be the pod's.
func TestLocalVolumes(t *testing.T) {
	pod, plugin := hosttest.Pod("p"), &offering{}
	term := func(key string, op v1.NodeSelectorOperator, values ...string) v1.NodeSelectorTerm {
		return v1.NodeSelectorTerm{MatchExpressions: []v1.NodeSelectorRequirement{{Key: key, Operator: op, Values: values}}}
	}
	on := func(hosts ...string) v1.NodeSelectorTerm {
		return term(v1.LabelHostname, v1.NodeSelectorOpIn, hosts...)
	}
	add := func(name, claimIn string, terms ...v1.NodeSelectorTerm) {
		v := &v1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: name}}
		if terms != nil {
			v.Spec.NodeAffinity = &v1.VolumeNodeAffinity{Required: &v1.NodeSelector{NodeSelectorTerms: terms}}
		}
		if claimIn != "" {
			v.Spec.ClaimRef = &v1.ObjectReference{Namespace: claimIn}
		}
		plugin.volumes = append(plugin.volumes, v)
	}
	add("a", "", on("a"))
	add("a and b", "", on("a", "b"))
	add("a or c", "", on("a"), on("c"))
	add("anywhere", "")
	add("foreign", "other")
	add("not a", "", term(v1.LabelHostname, v1.NodeSelectorOpNotIn, "a"))
	add("own", pod.Namespace, on("a"))
	add("zone", "", term(v1.LabelTopologyZone, v1.NodeSelectorOpIn, "a"))
	always := []string{"a or c", "anywhere", "not a", "own", "zone"}
	for _, policies := range [][]*run.Entry{nil, {{Name: "any"}}} {
		h, _, _ := testHost(policies...)
		b := volumeBinder{plugin, &h.cycles, newHeldVolumes()}
		claims, _ := b.GetPodVolumeClaims(klog.Background(), pod)
		for host, local := range map[string][]string{"a": {"a", "a and b"}, "b": {"a and b"}, "c": nil} {
			if policies == nil {
				local = []string{"a", "a and b", "foreign"}
			}
			node := &v1.Node{ObjectMeta: metav1.ObjectMeta{Labels: map[string]string{v1.LabelHostname: host}}}
			if _, _, err := b.FindPodVolumes(klog.Background(), pod, claims, node); err != nil {
				t.Fatal(err)
			}
			if want := slices.Sorted(slices.Values(slices.Concat(always, local))); !slices.Equal(plugin.offered, want) {
				t.Errorf("host %s with %d policies: want %q, got %q", host, len(policies), want, plugin.offered)
			}
		}
	}
}
