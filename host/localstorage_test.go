// SPDX-License-Identifier: Apache-2.0

package host

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes/fake"
	storagelisters "k8s.io/client-go/listers/storage/v1"
	"k8s.io/kubernetes/pkg/scheduler/apis/config"
	"k8s.io/kubernetes/pkg/scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework/plugins/feature"
	"k8s.io/kubernetes/pkg/scheduler/framework/plugins/volumebinding"
	frameworkruntime "k8s.io/kubernetes/pkg/scheduler/framework/runtime"
	st "k8s.io/kubernetes/pkg/scheduler/testing"

	"github.com/berth-scheduler/berth/host/run"
)

const storageNodes = 100

// randomStorage has two claims, and for each node a volume and a capacity. A few of these are for other nodes, too.
func randomStorage(r *rand.Rand) []runtime.Object {
	size := func(n int) v1.ResourceList {
		return v1.ResourceList{v1.ResourceStorage: *resource.NewQuantity(int64(n), resource.DecimalSI)}
	}
	in := func(key string, values ...string) v1.NodeSelectorRequirement {
		return v1.NodeSelectorRequirement{Key: key, Operator: v1.NodeSelectorOpIn, Values: values}
	}
	term := func(needs ...v1.NodeSelectorRequirement) v1.NodeSelectorTerm {
		return v1.NodeSelectorTerm{MatchExpressions: needs}
	}
	objects := []runtime.Object{
		&storagev1.CSIDriver{Name: "lvm", Spec: storagev1.CSIDriverSpec{StorageCapacity: new(true)}},
		&storagev1.StorageClass{Name: "disk", Provisioner: "lvm", VolumeBindingMode: new(storagev1.VolumeBindingWaitForFirstConsumer)},
	}
	for i, name := range []string{"a", "b"} {
		objects = append(objects, st.MakePersistentVolumeClaim().Namespace("team").Name(name).StorageClassName(new("disk")).Resources(v1.VolumeResourceRequirements{Requests: size(20 + 40*i)}).Obj())
	}
	for i, bytes := range r.Perm(storageNodes) { // all differ, so the choice among volumes is clear
		host, other, zone := fmt.Sprint(i), fmt.Sprint(r.IntN(storageNodes)), fmt.Sprint(i%3)
		v := &v1.PersistentVolume{Name: host, ResourceVersion: "1", Status: v1.PersistentVolumeStatus{Phase: v1.VolumeAvailable}}
		v.Spec = v1.PersistentVolumeSpec{StorageClassName: "disk", Capacity: size(bytes), NodeAffinity: &v1.VolumeNodeAffinity{Required: &v1.NodeSelector{}}}
		terms, topology := []v1.NodeSelectorTerm{term(in("zone", zone), in("host", host))}, &metav1.LabelSelector{MatchLabels: map[string]string{"zone": zone, "host": host}}
		switch r.IntN(400) {
		case 0:
			terms, topology = []v1.NodeSelectorTerm{term(in("host", host, other))}, nil
		case 1:
			terms, topology = append(terms, term(in("host", other))), &metav1.LabelSelector{}
		case 2:
			terms = []v1.NodeSelectorTerm{term(v1.NodeSelectorRequirement{Key: "zone", Operator: v1.NodeSelectorOpNotIn, Values: []string{zone}})}
		case 3:
			terms, topology = []v1.NodeSelectorTerm{term(in("zone", zone))}, &metav1.LabelSelector{MatchLabels: map[string]string{"zone": zone}}
		case 4:
			v.Spec.ClaimRef = &v1.ObjectReference{Namespace: "other", Name: "a"}
		}
		if v.Spec.NodeAffinity.Required.NodeSelectorTerms = terms; i == 0 && r.IntN(4) == 0 {
			v.Spec.ClaimRef = &v1.ObjectReference{Namespace: "team", Name: "a"}
		} else if i%3 == 1 {
			v.Spec.ClaimRef = &v1.ObjectReference{Namespace: "team", Name: host}
		}
		objects = append(objects, v, &storagev1.CSIStorageCapacity{
			Name: host, StorageClassName: "disk", NodeTopology: topology, Capacity: resource.NewQuantity(r.Int64N(storageNodes), resource.DecimalSI),
		})
	}
	return objects
}

// The plugin gives the same answers, and checks only a few volumes and capacities for each node.
func TestLocalStorage(t *testing.T) {
	pod := st.MakePod().Namespace("team").Name("p").PVC("a").PVC("b").Obj()
	for seed := range uint64(20) {
		client := fake.NewSimpleClientset(randomStorage(rand.New(rand.NewPCG(seed, 0)))...)
		factory := informers.NewSharedInformerFactory(client, 0)
		f, err := frameworkruntime.NewFramework(t.Context(), nil, nil, frameworkruntime.WithClientSet(client), frameworkruntime.WithInformerFactory(factory))
		if err != nil {
			t.Fatal(err)
		}
		plugin, err := volumebinding.New(t.Context(), &config.VolumeBindingArgs{}, f, feature.Features{})
		if err != nil {
			t.Fatal(err)
		}
		factory.Start(t.Context().Done())
		factory.WaitForCacheSync(t.Context().Done())
		p := plugin.(*volumebinding.VolumeBinding)
		original := p.Binder
		ask := func(policies ...*run.Entry) (answers []string, checked int) {
			h, _, _ := testHost(policies...)
			b := &volumeBinder{SchedulerVolumeBinder: original, cycles: &h.cycles, held: newHeldVolumes()}
			p.Binder = b
			state := framework.NewCycleState()
			if _, status := (&quickClaims{p, &h.cycles}).PreFilter(t.Context(), state, pod, nil); !status.IsSuccess() {
				t.Fatal(status)
			}
			for i := range storageNodes {
				node := st.MakeNode().Name(fmt.Sprint(i)).Label("host", fmt.Sprint(i)).Label("zone", fmt.Sprint(i%3)).Obj()
				chosen, reasons, err := b.FindPodVolumes(h.world.Logger, pod, volumeClaimsIn(state), node)
				answer := fmt.Sprint(reasons, err, len(chosen.DynamicProvisions))
				for _, v := range volumesIn(chosen) {
					answer += " " + v.Name
				}
				binder, claims := b.on(node, volumeClaimsIn(state))
				capacities, _ := valueOf[storagelisters.CSIStorageCapacityLister](capacitiesField(binder)).List(labels.Everything())
				answers, checked = append(answers, answer), max(checked, len(volumesOf(claims)["disk"])+len(capacities))
			}
			return answers, checked
		}
		want, all := ask()
		got, few := ask(&run.Entry{Name: "any"})
		if diff := cmp.Diff(want, got); diff != "" || all != 2*storageNodes || few > all/10 {
			t.Errorf("seed %d: want the same answers from a tenth of the objects, got %d of %d (-kube-scheduler +Berth):\n%s", seed, few, all, diff)
		}
	}
}
