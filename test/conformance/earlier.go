// SPDX-License-Identifier: Apache-2.0

package conformance

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"testing"

	"github.com/berth-scheduler/berth/host/fleet"
)

// testEarlierVersions has pods wait with versions that were replaced.
func testEarlierVersions(t *testing.T, e Engine) {
	w := e.NewWorld(t, Setting{Run: true, Objects: objects(node("n1", "a", 64))})
	version := func(name, permit string, tag int) Policy {
		return binding(t, name, fmt.Sprintf("{permit: %s, preBind: patch, tag: v%d}", permit, tag), "failurePolicy: Ignore")
	}
	t.Run("too many", func(t *testing.T) {
		for i := range fleet.MaxEarlier + 1 {
			w.Load(version("many", "wait", i))
			w.Waiting(pod(fmt.Sprint("many-", i)).Namespace("many").Obj())
		}
		name := w.Load(version("many", "allow", 100))
		first := pod("many-0").Namespace("many").Obj()
		w.Bound(first)
		w.Eventually("the oldest version ends", func() bool { return liveInstances(w, name) == fleet.MaxEarlier+1 })
		if !w.Events.has("many-0", name+": the policy was updated too often") || w.Events.has("many-1", "FailedScheduling") {
			t.Errorf("want only the first pod tried again, got %s", w.Events.all())
		}
	})
	t.Run("match excludes the pod", func(t *testing.T) {
		narrowed := binding(t, "narrow", "{reserve: patch, preBind: patch, bind: bind, tag: narrow}", "")
		gate := binding(t, "gate", "{permit: wait}", "")
		gate.Fields = narrowed.Fields
		w.Load(narrowed, gate)
		p := pod("narrow").Namespace("narrow").Obj()
		w.Waiting(p)
		narrowed.Fields = binding(t, "elsewhere", "", "").Fields
		w.Load(narrowed)
		w.Create(pod("opener").Namespace("narrow").Label("opens", "").Obj())
		w.Bound(p)
		if got := w.live(p); len(got.Labels)+len(got.Annotations) > 0 {
			t.Errorf("want the pod untouched, got labels %v and annotations %v", got.Labels, got.Annotations)
		}
	})
	t.Run("another module is pinned", func(t *testing.T) {
		w.Load(version("pin", "wait", 1))
		p := pod("pin").Namespace("pin").Obj()
		w.Waiting(p)
		next := version("pin", "allow", 2)
		next.Module = append(slices.Clip(next.Module), "\x00\x02\x01x"...) // an empty custom section
		next.Fields += fmt.Sprintf("\nmodule: {digest: sha256:%x}", sha256.Sum256(next.Module))
		w.Load(next)
		w.Bound(p)
		if got := w.live(p).Labels["pre-bind"]; got != "v2" || !w.Events.has("pin", "pinned another module") {
			t.Errorf("want the pod patched by the pinned module, got %q after %s", got, w.Events.all())
		}
	})
}
