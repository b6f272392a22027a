// SPDX-License-Identifier: Apache-2.0

package data

import (
	"testing"

	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
)

func testSet() *set {
	return &set{selector: labels.Everything(), room: newRoom(MaxBytes), objects: map[types.NamespacedName]*Object{}}
}

// probe is called when it is encoded.
type probe func()

func (p probe) MarshalJSON() ([]byte, error) {
	p()
	return []byte("1"), nil
}

// An object's owner decides how long it takes to compare it. Readers don't wait for that.
func TestReadWhileComparing(t *testing.T) {
	s, o, free := testSet(), quota("tenant", "a", 1, nil), false
	o.Object["spec"] = probe(func() {
		if free = s.mu.TryLock(); free {
			s.mu.Unlock()
		}
	})
	s.put(o, false)
	s.put(o, false)
	if !free {
		t.Error("want objects compared without the lock")
	}
}
