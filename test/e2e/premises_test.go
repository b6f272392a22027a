// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"fmt"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/berth-scheduler/berth/test/lab"
)

// A waiting pod gives back what no quota counts any more. Its gang would wait for longer than the test.
func TestWaitEndsWithPremises(t *testing.T) {
	g := openGallery(t, gallerySetup{Nodes: lab.Nodes("premises", 1, cores("4"))})
	g.load("gang", func(spec map[string]any) { spec["config"].(map[string]any)["timeoutSeconds"] = 600 })
	waits := func(name string, change ...func(*corev1.Pod)) {
		g.create(g.gangOf(name, 2, 1, change...)...)
		g.until(name+" to wait", func() bool {
			if minor < nominatesWaiting {
				return g.waiting() == 1
			}
			pod, err := cluster.Client.CoreV1().Pods(g.name).Get(g.ctx, name+"-0", metav1.GetOptions{})
			return err == nil && pod.Status.NominatedNodeName != ""
		})
	}
	claiming := func(p *corev1.Pod) { g.claimDevice(p, "premises") }
	g.apply(`{apiVersion: resource.k8s.io/v1, kind: DeviceClass, metadata: {name: premises}, spec: {}}`)
	g.apply(`{apiVersion: resource.k8s.io/v1, kind: ResourceSlice, metadata: {name: premises},
  spec: {driver: example.com, nodeName: premises-000, pool: {name: p, resourceSliceCount: 1}, devices: [{name: gpu}]}}`)

	waits("claims", claiming)
	g.create(g.pod("needs-device", "1m", claiming))
	g.says("needs-device", "cannot allocate all claims")
	g.check(cluster.Client.ResourceV1().ResourceClaims(g.name).Delete(g.ctx, "claims-0", metav1.DeleteOptions{}))
	g.bound("needs-device")
	g.delete("claims-0")

	waits("shrinks")
	g.create(g.pod("needs-room", "3500m"))
	g.says("needs-room", "Insufficient cpu")
	smaller := `{"spec": {"containers": [{"name": "main", "resources": {"requests": {"cpu": "1m"}}}]}}`
	_, err := cluster.Client.CoreV1().Pods(g.name).Patch(g.ctx, "shrinks-0", types.StrategicMergePatchType, []byte(smaller), metav1.PatchOptions{}, "resize")
	g.check(err)
	g.bound("needs-room")
}

// A pod that waits for a volume or a device leaves the scheduler when it is replaced. No quota counts it any more.
func TestReplacedPodLeavesPreBind(t *testing.T) {
	g := openGallery(t, gallerySetup{Nodes: lab.Nodes("replaced", 1, cores("4"))})
	g.load("gang", nil)
	g.apply(`{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: replaced}, provisioner: example.com/none, volumeBindingMode: WaitForFirstConsumer}`)
	g.apply(`{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: never, namespace: ` + g.name + `},
  spec: {storageClassName: replaced, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}`)
	replace := func(name string, change func(*corev1.Pod), written func() bool) {
		g.create(g.pod(name, "1m", change))
		g.until("the claim of "+name+" to be written", func() bool { return written() && g.binding() == 1 })
		g.check(cluster.Client.CoreV1().Pods(g.name).Delete(g.ctx, name, metav1.DeleteOptions{}))
		g.create(g.pod(name, "1m"))
		g.bound(name)
		g.until("the first "+name+" to leave", func() bool { return g.binding() == 0 })
	}
	replace("volume", func(p *corev1.Pod) {
		p.Spec.Volumes = []corev1.Volume{{Name: "v", PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: "never"}}}
	}, func() bool {
		c, err := cluster.Client.CoreV1().PersistentVolumeClaims(g.name).Get(g.ctx, "never", metav1.GetOptions{})
		return err == nil && c.Annotations["volume.kubernetes.io/selected-node"] != ""
	})
	if minor < 36 { // older versions have no binding conditions by default
		return
	}
	g.apply(`{apiVersion: resource.k8s.io/v1, kind: DeviceClass, metadata: {name: replaced}, spec: {}}`)
	g.apply(`{apiVersion: resource.k8s.io/v1, kind: ResourceSlice, metadata: {name: replaced}, spec: {driver: example.com, nodeName: replaced-000,
  pool: {name: replaced, resourceSliceCount: 1}, devices: [{name: gpu, bindingConditions: [Ready], bindingFailureConditions: [Broken]}]}}`)
	replace("device", func(p *corev1.Pod) { g.claimDevice(p, "replaced") }, func() bool {
		c, err := cluster.Client.ResourceV1().ResourceClaims(g.name).Get(g.ctx, "device", metav1.GetOptions{})
		return err == nil && c.Status.Allocation != nil
	})
}

// claimDevice gives a pod a new claim of its name, for one device of a class.
func (w *world) claimDevice(p *corev1.Pod, class string, expressions ...string) {
	var selectors string
	for _, e := range expressions {
		selectors += fmt.Sprintf("{cel: {expression: %q}},", e)
	}
	w.apply(fmt.Sprintf(`{apiVersion: resource.k8s.io/v1, kind: ResourceClaim, metadata: {name: %s, namespace: %s},
  spec: {devices: {requests: [{name: r, exactly: {deviceClassName: %s, selectors: [%s]}}]}}}`, p.Name, w.name, class, selectors))
	p.Spec.ResourceClaims = []corev1.PodResourceClaim{{Name: "c", ResourceClaimName: &p.Name}}
}
