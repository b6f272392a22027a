// SPDX-License-Identifier: Apache-2.0

package host

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"reflect"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework/plugins/feature"
	"k8s.io/kubernetes/pkg/scheduler/framework/plugins/nodevolumelimits"
	frameworkruntime "k8s.io/kubernetes/pkg/scheduler/framework/runtime"
	schedulermetrics "k8s.io/kubernetes/pkg/scheduler/metrics"
	st "k8s.io/kubernetes/pkg/scheduler/testing"

	"github.com/berth-scheduler/berth/host/run"
)

// attachLimits knows a node "n" with a limit, and the bound claims "0", "1" and so on in the namespaces "0" and "1".
func attachLimits(t testing.TB, limit int32, claims int) *tolerantLimits {
	schedulermetrics.Register()
	f := informers.NewSharedInformerFactory(fake.NewClientset(), 0)
	core, nodes := f.Core().V1(), f.Storage().V1().CSINodes()
	err := nodes.Informer().GetStore().Add(st.MakeCSINode().Name("n").Driver(storagev1.CSINodeDriver{Name: "d", Allocatable: &storagev1.VolumeNodeResources{Count: &limit}}).Obj())
	for i := range 2 * claims {
		volume := &v1.PersistentVolume{Name: fmt.Sprint(i)}
		volume.Spec.CSI = &v1.CSIPersistentVolumeSource{Driver: "d", VolumeHandle: volume.Name}
		claim := st.MakePersistentVolumeClaim().Namespace(fmt.Sprint(i % 2)).Name(fmt.Sprint(i / 2)).VolumeName(volume.Name).Obj()
		volume.Spec.ClaimRef = &v1.ObjectReference{Namespace: claim.Namespace, Name: claim.Name}
		err = errors.Join(err, core.PersistentVolumes().Informer().GetStore().Add(volume), core.PersistentVolumeClaims().Informer().GetStore().Add(claim))
	}
	if err != nil {
		t.Fatal(err)
	}
	handle, err := frameworkruntime.NewFramework(t.Context(), nil, nil, frameworkruntime.WithInformerFactory(f), frameworkruntime.WithSharedCSIManager(nodevolumelimits.NewCSIManager(nodes.Lister())))
	if err != nil {
		t.Fatal(err)
	}
	stock, err := nodevolumelimits.NewCSI(t.Context(), nil, handle, feature.Features{})
	if err != nil {
		t.Fatal(err)
	}
	h, _, _ := testHost(&run.Entry{Name: "any"})
	return tolerant(stock.(*nodevolumelimits.CSILimits), &h.cycles, core)
}

func nodeWithPods(pods ...*v1.Pod) fwk.NodeInfo {
	ni := framework.NewNodeInfo(pods...)
	ni.SetNode(st.MakeNode().Name("n").Obj())
	return ni
}

// Pods share and repeat claims, name missing ones, and leave the node one by one as in preemption.
func TestAttachLimitsLikeStock(t *testing.T) {
	const claims = 8
	ours, random, fits := attachLimits(t, 7, claims), rand.New(rand.NewPCG(1, 2)), map[bool]int{}
	randomPod := func(uid int) *v1.Pod {
		p := st.MakePod().Namespace(fmt.Sprint(random.IntN(2))).UID(fmt.Sprint(uid))
		for range random.IntN(2 * fewVolumes) {
			p.PVC(fmt.Sprint(random.IntN(claims + 1)))
		}
		return p.Obj()
	}
	for round := range 500 {
		pod, placed := randomPod(0), []*v1.Pod{randomPod(1), randomPod(2), randomPod(3), randomPod(4)}
		ours.PreFilter(t.Context(), nil, pod, nil)
		for gone := range placed {
			ni := nodeWithPods(placed[gone:]...)
			want, got := ours.CSILimits.Filter(t.Context(), nil, pod, ni), ours.Filter(t.Context(), nil, pod, ni)
			if fits[want.IsSuccess()]++; got.Code() != want.Code() || got.Message() != want.Message() {
				t.Fatalf("round %d: want %v, got %v", round, want, got)
			}
		}
	}
	if fits[true] < 100 || fits[false] < 100 {
		t.Errorf("want both answers often, got %v", fits)
	}
}

// A placed pod's claim names the volume of the claim 1/1. The node has room for one volume.
func TestClaimsOfOthersVolumes(t *testing.T) {
	for key, counts := range map[string]bool{"1/1": true, "0/1": false, "1/other": false} {
		ours := attachLimits(t, 1, 2)
		namespace, name, _ := strings.Cut(key, "/")
		if err := ours.claims.Add(st.MakePersistentVolumeClaim().Namespace(namespace).Name(name).VolumeName("3").Obj()); err != nil {
			t.Fatal(err)
		}
		ni := nodeWithPods(st.MakePod().Namespace(namespace).PVC(name).Obj())
		if status := ours.Filter(t.Context(), nil, st.MakePod().Namespace("0").PVC("0").Obj(), ni); status.IsRejected() != counts {
			t.Errorf("%s: want it to count: %t, got %v", key, counts, status)
		}
	}
}

// Of all types of volumes, Berth and limit-pods take those for inline disks that the plugin counts.
func TestInlineDisks(t *testing.T) {
	rules, err := os.ReadFile("../config/limit-pods.yaml")
	if err != nil {
		t.Fatal(err)
	}
	for field := range reflect.TypeFor[v1.VolumeSource]().Fields() {
		v := v1.Volume{Name: "v"}
		reflect.ValueOf(&v.VolumeSource).Elem().FieldByIndex(field.Index).Set(reflect.New(field.Type.Elem()))
		limits, asked := attachLimits(t, 1, 0), false
		wrapField(limits.CSILimits, "translator", func(t nodevolumelimits.InTreeToCSITranslator) any { return notedDisks{t, &asked} })
		limits.CSILimits.Filter(t.Context(), framework.NewCycleState(), st.MakePod().Volume(v).Obj(), nodeWithPods())

		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		if disk, refused := diskBytes(&v) > 0, bytes.Contains(rules, []byte("has(v."+name+")")); disk != asked || refused != asked {
			t.Errorf("%s: want it a disk: %t, got %t from diskBytes and %t from limit-pods", name, asked, disk, refused)
		}
	}
}

type notedDisks struct {
	nodevolumelimits.InTreeToCSITranslator
	asked *bool
}

func (n notedDisks) TranslateInTreeInlineVolumeToCSI(klog.Logger, *v1.Volume, string) (*v1.PersistentVolume, error) {
	*n.asked = true
	return nil, errors.New("noted")
}

// The node has 30 ordinary pods with one claim each.
func BenchmarkAttachLimits(b *testing.B) {
	ours := attachLimits(b, 39, 31)
	pods := make([]*v1.Pod, 31)
	for i := range pods {
		pods[i] = st.MakePod().Namespace(fmt.Sprint(i % 2)).UID(fmt.Sprint(i)).PVC(fmt.Sprint(i)).Volume(v1.Volume{Projected: &v1.ProjectedVolumeSource{}}).Obj()
	}
	ni := nodeWithPods(pods[1:]...)
	for name, p := range map[string]fwk.FilterPlugin{"stock": ours.CSILimits, "berth": ours} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				if status := p.Filter(b.Context(), nil, pods[0], ni); !status.IsSuccess() {
					b.Fatal(status)
				}
			}
		})
	}
}
