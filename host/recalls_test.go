// SPDX-License-Identifier: Apache-2.0

package host

import (
	"testing"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/berth-scheduler/berth/host/hosttest"
)

// A deleted claim recalls each pod that waits with it now, and no other.
func TestRecallByClaim(t *testing.T) {
	var r recalls
	wait := func(name string, claims ...types.UID) *recallable {
		w := &recallable{claims: sets.New(claims...), pod: hosttest.Pod(name), handle: &hosttest.Handle{}}
		r.book.Lock().put(w)
		r.book.Unlock()
		return w
	}
	earlier := wait("again", "shared")
	pods := map[*recallable]bool{wait("a", "shared"): true, wait("b", "shared", "own"): true, wait("again", "own"): false, earlier: false}
	r.claimDeleted("shared")
	for w, want := range pods {
		if r.end(w.pod.UID); (w.recalled() != nil) != want {
			t.Errorf("pod %s with %q: want it recalled: %t, got %v", w.pod.Name, sets.List(w.claims), want, w.recalled())
		}
	}
	defer r.book.RUnlock()
	if b := r.book.RLock(); len(b.pods)+len(b.byClaim) > 0 {
		t.Errorf("want nothing kept, got %+v", b)
	}
}
