// SPDX-License-Identifier: Apache-2.0

package record

import (
	"testing"

	v1 "k8s.io/api/core/v1"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/backend/queue"
)

// Only a pod's attempt or deletion forgets a cause: that of a pod group would stay for ever.
func TestGroupsLeaveNoCause(t *testing.T) {
	var c causes
	for _, kind := range []fwk.EntityKeyType{fwk.PodKeyType, fwk.PodGroupKeyType} {
		c.heard(klog.Logger{}, "").V(moveLevel).Info(moved, "type", kind, "entity", klog.KRef("tenant", string(kind)), "event", "NodeAdd")
	}
	if len(c.of) != 1 || c.of["tenant/"+string(fwk.PodKeyType)] == "" {
		t.Errorf("want only the pod's cause, got %v", c.of)
	}
}

// busyQueue moves a pod while its deletion waits for the queue's lock.
type busyQueue struct {
	queue.SchedulingQueue
	mover klog.Logger
}

func (q busyQueue) Delete(_ klog.Logger, pod *v1.Pod) {
	q.mover.V(moveLevel).Info(moved, "type", fwk.PodKeyType, "entity", klog.KObj(pod), "event", "NodeAdd")
}

func TestDeletedPodLeavesNoCause(t *testing.T) {
	var c causes
	q := heardQueue{busyQueue{mover: c.heard(klog.Logger{}, "")}, &c}
	q.Delete(klog.Logger{}, &v1.Pod{Namespace: "tenant", Name: "p"})
	if len(c.of) != 0 {
		t.Errorf("want no cause, got %v", c.of)
	}
}
