// SPDX-License-Identifier: Apache-2.0

package world

import (
	"testing"

	resourcev1 "k8s.io/api/resource/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	fwk "k8s.io/kube-scheduler/framework"
)

// The watch has version 10 of a claim, and has woken pods for it.
func TestNewest(t *testing.T) {
	claim := func(version string) runtime.Object {
		return &resourcev1.ResourceClaim{Name: "c", ResourceVersion: version}
	}
	for name, c := range map[string]struct {
		scheduler runtime.Object
		watched   bool
	}{
		"the scheduler is ahead":     {claim("11"), false},
		"the scheduler assumes more": {claim("10"), false},
		"the scheduler is behind":    {claim("9"), true},
		"the scheduler has none":     {nil, true},
	} {
		own := &ownResource{selector: labels.Everything()}
		own.get = func(fwk.Handle, string, string) runtime.Object { return c.scheduler }
		if watched := own.shown(claim("10")); (own.newest(nil, watched) == watched) != c.watched {
			t.Errorf("%s: want the watch's claim: %t, got the other one", name, c.watched)
		}
	}
}
