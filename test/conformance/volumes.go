// SPDX-License-Identifier: Apache-2.0

package conformance

import (
	"slices"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/kubernetes/pkg/features"
)

// testVolumes has tenants use the errors of kube-scheduler's plugins that host/corrections.go lists.
func testVolumes(t *testing.T, e Engine) {
	t.Run("a placed pod has faulty volumes", func(t *testing.T) { faultyVolumes(t, e) })
	t.Run("claims are slow to read", func(t *testing.T) { slowClaims(t, e) })
	t.Run("claims have the same name", func(t *testing.T) { namesakeClaims(t, e) })
	t.Run("two claims want one volume", func(t *testing.T) { heldVolume(t, e) })
	t.Run("a claim is replaced in PreBind", func(t *testing.T) { replacedVolumeClaim(t, e) })
}

const diskDriver = "ebs.csi.aws.com"

// boundClaim is a claim for one pod, and its volume.
func boundClaim(namespace, name string) []runtime.Object {
	claim, volume := &v1.PersistentVolumeClaim{ObjectMeta: stored(namespace, name)}, &v1.PersistentVolume{ObjectMeta: stored("", namespace+name)}
	claim.Annotations = map[string]string{"pv.kubernetes.io/bind-completed": "yes"}
	claim.Spec.VolumeName, claim.Spec.AccessModes = volume.Name, []v1.PersistentVolumeAccessMode{v1.ReadWriteOncePod}
	volume.Spec.CSI = &v1.CSIPersistentVolumeSource{Driver: diskDriver, VolumeHandle: volume.Name}
	return []runtime.Object{claim, volume}
}

// faultyVolumes has a node for three disks. The placed pod takes two, although its ephemeral claim has no owner.
func faultyVolumes(t *testing.T, e Engine) {
	limits := &storagev1.CSINode{ObjectMeta: stored("", "n")}
	limits.Spec.Drivers = []storagev1.CSINodeDriver{{Name: diskDriver, Allocatable: &storagev1.VolumeNodeResources{Count: new(int32(3))}}}
	limits.Annotations = map[string]string{v1.MigratedPluginsAnnotationKey: "kubernetes.io/aws-ebs"}
	placed := pod("placed").Namespace("evil").Node("n").Volumes([]v1.Volume{
		{Name: "v", Ephemeral: &v1.EphemeralVolumeSource{}},
		{AWSElasticBlockStore: &v1.AWSElasticBlockStoreVolumeSource{VolumeID: "aws://zone/vol-1"}},
		{AWSElasticBlockStore: &v1.AWSElasticBlockStoreVolumeSource{VolumeID: "aws://zone/invalid"}},
	}).Obj()
	claims := slices.Concat(boundClaim("evil", "placed-v"), boundClaim("default", "a"), boundClaim("default", "b"))
	w := e.NewWorld(t, Setting{Run: true, Claims: true, Objects: append(claims, node("n", "a", 4), limits, placed)})
	third, fourth := pod("third").PVC("a").Obj(), pod("fourth").PVC("b").Obj()
	w.Create(third)
	w.Pending(third, "pod is not owner") // as kube-scheduler does; if not, the correction can go
	w.Load(binding(t, "default", "{}", ""))
	w.Bound(third)
	w.Create(fourth)
	w.Pending(fourth, "exceed max volume count")
}

// slowClaims has pods with eight claims each, so 64 terms per claim are at the limit.
func slowClaims(t *testing.T, e Engine) {
	type spec = v1.PersistentVolumeClaimSpec
	values := func(n int) *metav1.LabelSelector {
		return &metav1.LabelSelector{MatchExpressions: []metav1.LabelSelectorRequirement{{Key: "k", Operator: metav1.LabelSelectorOpIn, Values: make([]string, n)}}}
	}
	for name, c := range map[string]struct {
		spec spec
		want string
	}{
		"at the limit": {spec{Selector: values(63)}, ""},
		"values":       {spec{Selector: values(64)}, "at most 512 access modes, selector keys and values, got at least 520"},
		"labels":       {spec{Selector: &metav1.LabelSelector{MatchLabels: numbered("l", 33)}}, "got at least 528"},
		"long keys":    {spec{Selector: &metav1.LabelSelector{MatchLabels: numbered(strings.Repeat("l", 300), 2)}}, "selectors of at most 4096 bytes"},
		"access modes": {spec{AccessModes: make([]v1.PersistentVolumeAccessMode, 65)}, "got at least 520"},
		"size":         {spec{Resources: v1.VolumeResourceRequirements{Requests: v1.ResourceList{"storage": resource.MustParse("1e31")}}}, "want a size of at most 1e30"},
	} {
		t.Run(name, func(t *testing.T) {
			p := pod("p").Obj()
			all := needVolumes([]*v1.Pod{p})
			c.spec.StorageClassName = new(all[0].(apiObject).GetName())
			for _, claim := range all[1:] {
				claim.(*v1.PersistentVolumeClaim).Spec = c.spec
			}
			w := e.NewWorld(t, Setting{Run: true, Claims: true, Objects: append(all, node("n", "a", 4))})
			if w.Load(binding(t, "default", "{permit: wait}", "")); c.want == "" {
				w.Waiting(p)
				return
			}
			w.Create(p)
			w.Pending(p, c.want)
		})
	}
}

// namesakeClaims has a pod preempt the user of its claim. Cheaper victims of another namespace have a claim of that name.
func namesakeClaims(t *testing.T, e Engine) {
	w := e.NewWorld(t, Setting{Run: true, Claims: true, Objects: append(boundClaim("default", "data"), node("n1", "a", 4), node("n2", "a", 4),
		pod("user").Node("n1").Priority(1).PVC("data").Obj(),
		pod("near").Namespace("a").Node("n1").PVC("data").Obj(), pod("far").Namespace("b").Node("n2").PVC("data").Obj(),
	)})
	w.Load(binding(t, "default", "{}", ""))
	p := pod("p").Priority(2).PVC("data").Obj()
	w.Create(p)
	if w.Bound(p); w.boundTo("a", "near") == "" || w.boundTo("b", "far") == "" {
		t.Errorf("want only the claim's user evicted, got %s", w.Events.all())
	}
}

// heldVolume has a rival for the only volume, who gets it when the last waiting pod ends.
func heldVolume(t *testing.T, e Engine) {
	for name, pods := range map[string][]*v1.Pod{
		"a shared claim":  {pod("last").Obj(), pod("first").Obj()},
		"a pod group":     members("g", 1),
		"another profile": {pod("last").SchedulerName("other").Obj()},
	} {
		t.Run(name, func(t *testing.T) {
			gates(t, features.GenericWorkload)
			w := e.NewWorld(t, Setting{Run: true, Claims: true, Gang: true, Profiles: []string{profile, "other"}, Objects: append(localVolumes(1), gang("g", 1))})
			w.Load(binding(t, "default", "{permit: wait}", ""))
			for _, p := range pods {
				p.Spec.Volumes = pod("").PVC("v0").Spec.Volumes
				w.Waiting(p)
			}
			for _, p := range pods[1:] {
				w.remove(p)
				w.Eventually("it has lost its node", func() bool { return w.calls(w.Named("default"), "unreserve") > 0 })
			}
			rival := pod("rival").PVC("v1").Obj()
			w.Create(rival)
			w.Pending(rival, "persistent volumes to bind")
			w.remove(pods[0])
			w.Eventually("the rival waits", func() bool { return w.waits(rival) })
		})
	}
}

// replacedVolumeClaim has a pod wait for the volume of one claim, until its user has replaced another.
func replacedVolumeClaim(t *testing.T, e Engine) {
	for name, c := range map[string]struct {
		pod     *v1.Pod
		retried bool
	}{
		"a pod":            {pod("p").Obj(), true},
		"a pod group":      {members("g", 1)[0], true},
		"without policies": {pod("p").Obj(), false}, // as kube-scheduler does; if not, the correction can go
	} {
		t.Run(name, func(t *testing.T) {
			gates(t, features.GenericWorkload)
			all := slices.Concat(localVolumes(1), boundClaim("default", "data"))
			w := e.NewWorld(t, Setting{Run: true, Claims: true, VolumeWaitSeconds: 600, Gang: true, Objects: append(all, gang("g", 1))})
			if c.retried {
				w.Load(binding(t, "default", "{}", ""))
			}
			c.pod.Spec.Volumes = pod("").PVC("data").PVC("v0").Spec.Volumes
			w.Create(c.pod)
			w.Eventually("PreBind has taken the volume", func() bool {
				v, err := w.Client.CoreV1().PersistentVolumes().Get(w.ctx, "v0", metav1.GetOptions{})
				return err == nil && v.Spec.ClaimRef != nil
			})
			w.put(boundClaim("default", "data")[0].(apiObject))
			slow := boundClaim("default", "v0")[0].(*v1.PersistentVolumeClaim)
			slow.UID, slow.Spec.VolumeName = all[2].(apiObject).GetUID(), "v0"
			if w.put(slow); c.retried {
				w.Pending(c.pod, "was replaced, so the pod is tried again")
			}
			if w.Bound(c.pod); !c.retried && w.Events.has(c.pod.Name+": FailedScheduling") {
				t.Errorf("want the pod bound in its first attempt, got %s", w.Events.all())
			}
		})
	}
}
