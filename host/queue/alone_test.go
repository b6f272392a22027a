// SPDX-License-Identifier: Apache-2.0

package queue

import (
	"fmt"
	"testing"

	v1 "k8s.io/api/core/v1"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/run"
)

// A crowd misses no change of its pods.
func TestCrowdFollows(t *testing.T) {
	h, _ := testHost()
	r, many, one := &h.desk.Rejections, &run.Entry{Name: "many"}, &run.Entry{Name: "one", Version: &run.Version{}}
	gate := func(pod *v1.Pod, by *run.Entry) {
		r.Parked(&framework.QueuedPodInfo{PodInfo: &framework.PodInfo{Pod: pod}}, false)
		r.Gate(pod, by)
		r.WaitsAlone(pod.UID)
	}
	for i := range MaxMoved + 1 {
		gate(hosttest.Pod(fmt.Sprint("p", i)), many)
	}
	pod := hosttest.Pod("changing")
	for _, step := range []struct {
		name string
		do   func()
		in   bool
	}{
		{"unknown", func() {}, false},
		{"gated", func() { gate(pod, one) }, true},
		{"gated again", func() { r.Gate(pod, one) }, true},
		{"updated", func() { pod = pod.DeepCopy(); r.Updated(pod) }, true},
		{"tried", func() { r.Clear(pod) }, false},
		{"rejected late", func() { gate(pod, many); r.Add(pod, one) }, true},
	} {
		step.do()
		crowd := r.Crowd(nil)
		if passed, heard := !crowd.Walks(pod), crowd.Audiences(func(*run.Version) bool { return true })[one] != nil; passed != step.in || heard != step.in {
			t.Errorf("%s: want the pod and its policy in the crowd: %t, got %t and %t", step.name, step.in, passed, heard)
		}
	}
}
