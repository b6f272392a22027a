// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"fmt"
	"regexp"
	"strconv"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/berth-scheduler/berth/test/lab"
)

// The pod is within the limits of limit-pods.yaml. The scheduler needs several times as long for a patch of it as the API server.
func TestPatchesDelayNoNewPod(t *testing.T) {
	w := newWorld(t)
	w.put("team-pools", poolsYAML(ruleOne), modules[v1])
	s := w.start(lab.SchedulerOptions{})
	w.active("team-pools", v1)

	pod, requests := w.pod("slow", "team-a"), corev1.ResourceList{}
	for i := range 255 {
		requests[corev1.ResourceName(fmt.Sprint("kubernetes.io/r", i))] = resource.MustParse("99999999999999.999999999")
	}
	for i := range 63 {
		pod.Spec.InitContainers = append(pod.Spec.InitContainers, corev1.Container{Name: fmt.Sprint("c", i), Image: "x"})
	}
	pod.Spec.InitContainers[0].RestartPolicy, pod.Spec.InitContainers[0].Resources.Requests = new(corev1.ContainerRestartPolicyAlways), requests
	pod.Spec.SchedulingGates = []corev1.PodSchedulingGate{{Name: "never"}}
	pods := cluster.Client.CoreV1().Pods(w.name)
	_, err := pods.Create(w.ctx, pod, metav1.CreateOptions{})
	w.check(err)
	const patches = 200
	for i := range patches { // which are quicker without managedFields
		_, err := pods.Patch(w.ctx, pod.Name, types.MergePatchType, fmt.Appendf(nil, `{"metadata": {"managedFields": [{}], "annotations": {"n": "%d"}}}`, i), metav1.PatchOptions{})
		w.check(err)
	}
	w.createPods("new", 1, "team-a")
	w.running("new", 1)

	metrics, err := s.Get(w.ctx, "/metrics")
	w.check(err)
	found := regexp.MustCompile(`event_handling_duration_seconds_count\{event="Un\w+PodUpdate"\} (\d+)`).FindSubmatch(metrics)
	if found == nil {
		t.Fatal("want a metric of the handled updates, got none")
	}
	if handled, _ := strconv.Atoi(string(found[1])); handled >= patches {
		t.Errorf("want the new pod to wait for fewer than all %d patches, got %d", patches, handled)
	}
}
