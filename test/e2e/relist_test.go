// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"net/http"
	"sync/atomic"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/test/lab"
)

const waitsYAML = `apiVersion: berth.dev/v1alpha1
kind: SchedulerPolicy
metadata: {name: waits}
spec:
  config: {permit: wait, timeout: 600000000000}
  permissions: [{action: event}, {action: patch}, {action: bind}]
  match: {podSelector: {matchLabels: {team: waits}}}
`

// Pods are deleted or replaced while the scheduler can't watch them. It learns of that from a new list, in which
// a replaced pod looks like an update. It goes on, and those that waited for approval give up their devices.
func TestRelist(t *testing.T) {
	w := newWorld(t)
	proxy, err := cluster.StartProxy("scheduler", "system:masters")
	w.check(err)
	s := w.start(lab.SchedulerOptions{Kubeconfig: proxy.Kubeconfig})
	module, err := hosttest.BuildGuest("../conformance/guests/binder", "")
	w.check(err)
	w.put("waits", waitsYAML, module)
	w.active("waits", "1")
	w.apply(`{apiVersion: resource.k8s.io/v1, kind: DeviceClass, metadata: {name: relist}, spec: {selectors: [{cel: {expression: 'device.driver == "relist"'}}]}}`)
	w.apply(`{apiVersion: resource.k8s.io/v1, kind: ResourceSlice, metadata: {name: relist},
  spec: {driver: relist, nodeName: node-001, pool: {name: p, resourceSliceCount: 1}, devices: [{name: a}, {name: b}]}}`)
	defer func() { // the nodes are shared
		w.check(cluster.Client.ResourceV1().ResourceSlices().Delete(w.ctx, "relist", metav1.DeleteOptions{}))
	}()

	pods := cluster.Client.CoreV1().Pods(w.name)
	create := func(list ...*corev1.Pod) { w.check(cluster.CreatePods(w.ctx, list)) }
	bound := func(names ...string) {
		for _, name := range names {
			w.until(name+" is bound", func() bool {
				if !s.Alive() {
					t.Fatal("the scheduler has ended")
				}
				pod, err := pods.Get(w.ctx, name, metav1.GetOptions{})
				return err == nil && lab.Bound(pod)
			})
		}
	}
	create(w.pod("bound", ""))
	bound("bound")
	create(w.withDevice("deleted", "waits"), w.withDevice("replaced", "waits"))
	w.until("two pods wait", func() bool {
		events, err := cluster.Client.CoreV1().Events(w.name).List(w.ctx, metav1.ListOptions{FieldSelector: "reason=WaitingForApproval"})
		return err == nil && len(events.Items) >= 2
	})

	w.unwatched(proxy, func() {
		w.check(pods.DeleteCollection(w.ctx, *metav1.NewDeleteOptions(0), metav1.ListOptions{}))
		create(w.pod("bound", ""), w.pod("replaced", ""), w.withDevice("first", ""), w.withDevice("second", ""))
	})
	bound("bound", "replaced", "first", "second")
}

// withDevice is a pod with a new claim for a device of the world's class.
func (w *world) withDevice(name, team string) *corev1.Pod {
	pod := w.pod(name, team)
	w.claimDevice(pod, w.name)
	return pod
}

// unwatched makes changes to pods that the proxy's client sees only in a new list.
func (w *world) unwatched(proxy *lab.Proxy, change func()) {
	var refused atomic.Bool
	proxy.Fault(func(r *http.Request) (a lab.Answer) {
		if r.URL.Path == "/api/v1/pods" {
			refused.Store(true)
			a.Code = http.StatusServiceUnavailable
		}
		return a
	})
	defer proxy.Fault(nil)
	proxy.CutWatches()
	w.until("the watch of pods is refused", refused.Load)
	change()
}
