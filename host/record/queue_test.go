// SPDX-License-Identifier: Apache-2.0

package record

import (
	"testing"

	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"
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
