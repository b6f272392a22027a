// SPDX-License-Identifier: Apache-2.0

package conformance

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/validation"
	clienttesting "k8s.io/client-go/testing"
)

// testNames gives a policy another name, and changes policies faster than they
// are reported.
func testNames(t *testing.T, e Engine) {
	w := e.NewWorld(t, Setting{Run: true, Objects: objects(node("n1", "a", 4))})
	policy := func(name, config, fields string) Policy {
		return Policy{Name: name, Module: goGuest(t, chameleon), Config: config, Fields: fields + "\n" + inNamespace(name)}
	}
	t.Run("renamed", func(t *testing.T) {
		w.Load(policy("old", "{filter: reject}", ""))
		p := pod("renamed").Namespace("old").Obj()
		w.Create(p)
		w.Pending(p, w.Named("old")+": told to reject")
		renamed := policy("old", "{filter: accept}", "")
		renamed.Metadata = "{name: " + w.Named("new") + "}"
		w.write(renamed)
		w.Bound(p)
		w.Eventually("the old name is gone", func() bool {
			return w.Status(w.Named("old")) == "" && w.state(w.Named("new"), "Active") && liveInstances(w, w.Named("new")) == 1
		})
		w.Evaluate(pod("last").Namespace("none").Obj()) // ends the last cycle of the old version
		w.Eventually("nothing lives under the old name", func() bool { return liveInstances(w, w.Named("old")) == 0 })
	})
	t.Run("taken from a policy that can't be read", func(t *testing.T) {
		name := w.Named("guarded")
		try := Policy{Name: "try", Metadata: "{name: " + name + "}", Fields: "order: 1\n" + inNamespace("elsewhere")} // without a module
		w.write(try)
		w.failure("guarded")
		try.Fields += "\nwieght: 1"
		w.write(try)
		w.failure("guarded", "wieght")
		w.Load(binding(t, "guarded", "{permit: wait, timeout: 600000000000}", ""))
		w.Waiting(pod("approved").Namespace("guarded").Obj())
		w.Eventually("the other one is reported", func() bool { return holds(w.Status(w.Named("try")+"_"+w.Named("try")), "wieght") == nil })
	})
	t.Run("taken without the stored values", func(t *testing.T) {
		owner := Policy{Name: "kept", Module: goGuest(t, keeper), Fields: inNamespace("kept")}
		name, first, second := w.Load(owner), pod("first").Namespace("kept").Obj(), pod("second").Namespace("kept").Obj()
		w.Create(first)
		w.Bound(first)
		w.Create(second)
		w.Pending(second, "the first was first")
		w.write(Policy{Name: "rival", Metadata: "{name: " + name + "}", Module: owner.Module, Fields: inNamespace("rival")})
		w.Eventually("the rival is refused", func() bool { return w.Status(name+"_"+w.Named("rival")) != "" })
		owner.Fields += "\nmodule: {digest: sha256:" + strings.Repeat("0", 64) + "}"
		w.write(owner)
		w.Eventually("the rival has the name", func() bool { return holds(w.Status(name), `"Active"`, w.Named("rival")) == nil })
		third := pod("third").Namespace("rival").Obj()
		w.Create(third)
		w.Bound(third)
	})
	t.Run("a misspelt profile", func(t *testing.T) {
		name := w.Load(Policy{Name: "typo", Module: goGuest(t, chameleon), Fields: "match: {schedulerNames: [berht]}"})
		w.Eventually("the status says that nobody asks the policy", func() bool {
			return holds(w.Status(name), `"reason":"NotAsked"`, "match.schedulerNames fits none of this scheduler's ("+profile+")") == nil
		})
	})
	t.Run("broken at once after a good version", func(t *testing.T) {
		w.Load(policy("quick", "{filter: reject}", ""), policy("marker", "{filter: accept}", ""))
		w.Load(policy("quick", "{filter: accept}", "")) // reported when no batch can use the version before
		w.Refuse(policy("quick", "{filter: accept}", "wieght: 1"))
		w.Load(policy("marker", "{filter: accept}", "weight: 3")) // reported later than the good version would be
		w.Eventually("the marker is reported", func() bool { return holds(w.Status(w.Named("marker")), `"weight":3`, `"state":"Active"`) == nil })
		w.failure("quick", "wieght", "stays active")
		if !w.state(w.Named("quick"), "Outdated") {
			t.Errorf("want the broken version reported, got %s", w.Status(w.Named("quick")))
		}
	})
	t.Run("a folder that no policy can be called after", func(t *testing.T) {
		check := func(a clienttesting.Action) (bool, runtime.Object, error) {
			cm, ok := a.(interface{ GetObject() runtime.Object }).GetObject().(*v1.ConfigMap)
			for key := range cm.Data {
				if problems := validation.IsConfigMapKey(key); ok && len(problems) > 0 {
					return true, nil, errors.New(strings.Join(problems, "; ")) // as the API server does
				}
			}
			return false, nil, nil
		}
		w.react("create", "configmaps", check)
		w.react("update", "configmaps", check)
		if err := os.CopyFS(filepath.Join(w.dir, "My policy"), os.DirFS(filepath.Join(w.dir, w.Named("quick")))); err != nil {
			t.Fatal(err)
		}
		w.Eventually("it is reported", func() bool {
			return holds(w.Status("My_policy"), `"state":"Failed"`, "My policy") == nil
		})
		w.Load(policy("later", "{filter: accept}", ""))
		w.Eventually("so are others", func() bool { return w.Status(w.Named("later")) != "" })
	})
	t.Run("suspended while it can't be read", func(t *testing.T) {
		w.Load(policy("off", "{filter: reject}", "suspend: true"))
		w.Refuse(policy("off", "{filter: reject}", "suspend: true\nwieght: 1"))
		w.Eventually("it is reported with the reason", func() bool {
			return holds(w.Status(w.Named("off")), `"state":"Suspended"`, "wieght") == nil
		})
	})
}
