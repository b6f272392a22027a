// SPDX-License-Identifier: Apache-2.0

package evictor

import (
	"testing"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/tools/events"
)

// relating is a handle that notes the related object of the last event.
type relating struct {
	*stage
	events.EventRecorderLogger
	related runtime.Object
}

func (r *relating) EventRecorder() events.EventRecorderLogger { return r }

func (r *relating) Eventf(_, related runtime.Object, _, _, _, _ string, _ ...any) {
	r.related = related
}

// The API server shows the name and the namespace of an event's related object to all who read the event.
func TestVictimLearnsNoNames(t *testing.T) {
	for namespace, named := range map[string]bool{"default": true, "other": false} {
		h, high := &relating{}, testPod("high", "", 10)
		high.Namespace = namespace
		(&Evictor{}).say(&Preemption{Handle: h, Pods: []*v1.Pod{high}, Object: high}, Victim{Pod: testPod("low", "n1", 1)}, "")
		if got := h.related != nil; got != named {
			t.Errorf("preemptor of namespace %s: want it named %t, got %t", namespace, named, got)
		}
	}
}
