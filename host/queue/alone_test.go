// SPDX-License-Identifier: Apache-2.0

package queue

import (
	"fmt"
	"testing"

	v1 "k8s.io/api/core/v1"

	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/run"
)

// A crowd serves many events, and misses no change between them.
func TestCrowdFollows(t *testing.T) {
	var r rejections
	crowd, many, one := NewCrowd(), &run.Entry{Name: "many"}, &run.Entry{Name: "one"}
	gate := func(pod *v1.Pod, by *run.Entry) {
		r.Gate(pod, by)
		r.WaitsAlone(pod, nil)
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
		{"unchanged", func() {}, true},
		{"updated", func() { pod = pod.DeepCopy(); r.Updated(pod) }, true},
		{"tried", func() { r.Clear(pod) }, false},
		{"rejected late", func() { gate(pod, many); r.Gather(crowd); r.Add(pod, one) }, true},
	} {
		if step.do(); !r.Gather(crowd) || len(crowd.passed) > 0 {
			t.Fatalf("%s: want a crowd without the pods of the last event", step.name)
		}
		if passed, heard := crowd.PassOver(pod), crowd.by.Has(one); passed != step.in || heard != step.in {
			t.Errorf("%s: want the pod and its policy in the crowd: %t, got %t and %t", step.name, step.in, passed, heard)
		}
	}
}
