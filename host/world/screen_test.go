// SPDX-License-Identifier: Apache-2.0

package world

import (
	"fmt"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/labels"

	"github.com/berth-scheduler/berth/host/hosttest"
)

// Invented keys don't fill a screen, and real objects stay as they were first read.
func TestScreenBounded(t *testing.T) {
	s, long := NewScreen(), strings.Repeat("x", 4000)
	before := hosttest.LiveHeap()
	for i := range 10 * maxMisses {
		s.objects(screenKey{name: fmt.Sprint(i, long)}, nil)
	}
	if kept := hosttest.LiveHeap() - before; kept > 4<<20 {
		t.Errorf("want at most 4 MiB kept, got %d bytes", kept)
	}
	found := (&ownResource{schedulerResource: schedulerResources["v1/pods"], selector: labels.Everything()}).shown(hosttest.Pod("p"))
	if s.object(screenKey{name: "p"}, found); s.object(screenKey{name: "p"}, nil) != found {
		t.Error("want the object of the first read, got none")
	}
}
