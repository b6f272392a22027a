// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"net/http"
	"strings"
	"sync"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/berth-scheduler/berth/test/lab"
)

// rejectAnnotation has the lab's kubelet reject a pod, with this reason.
const rejectAnnotation = "e2e.example.com/reject"

// What another scheduler takes away is counted and explained: a pod that it bound first,
// and the room on a node, for which the kubelet rejects the pod.
func TestLostPlacements(t *testing.T) {
	g := &gallery{world: newWorld(t)}
	proxy, err := cluster.StartProxy("scheduler", "system:masters")
	g.check(err)
	var once sync.Once
	proxy.Fault(func(r *http.Request) (a lab.Answer) {
		if strings.HasSuffix(r.URL.Path, "/pods/taken/binding") {
			once.Do(func() { // the other scheduler is faster
				err := cluster.Client.CoreV1().Pods(g.name).Bind(g.ctx, &corev1.Binding{
					Name: "taken", Target: corev1.ObjectReference{Kind: "Node", Name: "node-029"},
				}, metav1.CreateOptions{})
				if err != nil {
					t.Error(err)
				}
			})
		}
		return a
	})
	g.scheduler = g.start(lab.SchedulerOptions{Kubeconfig: proxy.Kubeconfig})

	full := g.world.pod("full", "")
	full.Annotations = map[string]string{rejectAnnotation: "OutOfcpu"}
	g.create(g.world.pod("taken", ""), full)
	for reason, event := range map[string]struct{ pod, reason, text string }{
		"AlreadyBound": {"taken", "FailedScheduling", "another scheduler placed the pod first"},
		"OutOfcpu":     {"full", "LostPlacement", "rejected the pod (OutOfcpu)"},
	} {
		g.until(reason+" to be counted", func() bool { return g.metric("berth_lost_placements_total", `reason="`+reason+`"`) == 1 })
		g.until("an Event about it", func() bool {
			list, err := cluster.Client.CoreV1().Events(g.name).List(g.ctx, metav1.ListOptions{FieldSelector: "reason=" + event.reason + ",involvedObject.name=" + event.pod})
			return err == nil && len(list.Items) > 0 && strings.Contains(list.Items[0].Message, event.text)
		})
	}
}

// A pod that a queue holds back by a scheduling gate, as Kueue does, isn't scheduled until
// the gate is gone, and then where the queue wants it.
func TestGatedPodWaits(t *testing.T) {
	w := newWorld(t)
	w.start(lab.SchedulerOptions{})
	gated := w.pod("gated", "")
	gated.Spec.SchedulingGates = []corev1.PodSchedulingGate{{Name: "kueue.x-k8s.io/admission"}}
	w.check(cluster.CreatePods(w.ctx, []*corev1.Pod{gated}))
	w.createPods("after", 1, "")
	w.running("after", 1)

	pods := cluster.Client.CoreV1().Pods(w.name)
	pod, err := pods.Get(w.ctx, "gated", metav1.GetOptions{})
	w.check(err)
	if pod.Spec.NodeName != "" {
		t.Fatalf("want the gated pod without a node, got %s", pod.Spec.NodeName)
	}
	pod.Spec.SchedulingGates = nil
	pod.Spec.NodeSelector = map[string]string{corev1.LabelHostname: "node-007"}
	_, err = pods.Update(w.ctx, pod, metav1.UpdateOptions{})
	w.check(err)
	w.until("the pod to run", func() bool {
		pod, err = pods.Get(w.ctx, "gated", metav1.GetOptions{})
		return err == nil && lab.Running(pod)
	})
	if pod.Spec.NodeName != "node-007" {
		t.Errorf("want the pod on the node that the queue chose, got %s", pod.Spec.NodeName)
	}
}

// Pods of other schedulers are left alone: no node, no condition, no Event.
func TestOtherSchedulersPods(t *testing.T) {
	w := newWorld(t)
	w.start(lab.SchedulerOptions{})
	names := []string{"volcano", "yunikorn"}
	for _, name := range names {
		p := w.pod(name, "")
		p.Spec.SchedulerName = name
		w.check(cluster.CreatePods(w.ctx, []*corev1.Pod{p}))
	}
	w.createPods("after", 1, "")
	w.running("after", 1)
	for _, name := range names {
		pod, err := cluster.Client.CoreV1().Pods(w.name).Get(w.ctx, name, metav1.GetOptions{})
		w.check(err)
		events, err := cluster.Client.CoreV1().Events(w.name).List(w.ctx, metav1.ListOptions{FieldSelector: "involvedObject.name=" + name})
		w.check(err)
		if pod.Spec.NodeName != "" || len(pod.Status.Conditions) > 0 || len(events.Items) > 0 {
			t.Errorf("%s: want the pod untouched, got node %q, %v, %v", name, pod.Spec.NodeName, pod.Status.Conditions, events.Items)
		}
	}
}
