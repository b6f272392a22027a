// SPDX-License-Identifier: Apache-2.0

package queue

import (
	"slices"
	"testing"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
)

// Nobody waits for hints while a quantity of 100,000 digits is printed.
func TestEventManyDigits(t *testing.T) {
	for text, large := range map[string]bool{"1.5Ei": false, "1234567890123456789012e99999": true} {
		claim := &v1.PersistentVolumeClaim{}
		claim.Spec.Resources.Requests = v1.ResourceList{v1.ResourceStorage: resource.MustParse(text)}
		if _, left, err := eventTree(claim); err != nil || slices.Contains(left, "spec") != large {
			t.Errorf("%s: want the spec left out: %t, got %v, %v", text, large, left, err)
		}
	}
}

// Other goroutines read the informer's pod meanwhile.
func TestSlimLeavesPodAlone(t *testing.T) {
	limit := resource.MustParse("8Gi")
	dir := &v1.EmptyDirVolumeSource{SizeLimit: new(limit)}
	slim(&v1.Pod{Spec: v1.PodSpec{Volumes: []v1.Volume{{EmptyDir: dir}}}})
	if *dir.SizeLimit != limit {
		t.Errorf("want %#v, got %#v", limit, *dir.SizeLimit)
	}
}
