// SPDX-License-Identifier: Apache-2.0

package conformance

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clienttesting "k8s.io/client-go/testing"
)

// testRevoked takes rights back from a policy whose new version can't be used: the
// version before doesn't keep them.
func testRevoked(t *testing.T, e Engine) {
	w := e.NewWorld(t, Setting{Run: true, Objects: objects(node("n1", "a", 64))})
	const all, fewer = "permissions: [{action: event}, {action: patch}, {action: bind}]", "permissions: [{action: event}, {action: bind}]"
	create := func(ns string, i int) *v1.Pod {
		p := pod(fmt.Sprint(ns, "-", i)).Namespace(ns).Obj()
		w.Create(p)
		return p
	}
	for _, failure := range []string{"Fail", "Ignore"} {
		t.Run("a grant/"+failure, func(t *testing.T) {
			ns := "grant-" + strings.ToLower(failure)
			policy := binding(t, ns, "{preBind: patch}", "failurePolicy: "+failure)
			name := w.Load(policy)
			p := create(ns, 1)
			w.Bound(p)
			if got := w.live(p).Labels["pre-bind"]; got != "1" {
				t.Fatalf("want the pod patched, got %q", got)
			}
			less := policy
			less.Fields = strings.Replace(policy.Fields, all, fewer, 1)
			w.Refuse(less)
			w.failure(ns, "permissions: want [{action: patch}]", "doesn't run any more", "allow it there")
			p = create(ns, 2)
			if failure == "Fail" {
				w.Pending(p, name+": no version can run: policy.yaml: spec.permissions: want [{action: patch}]")
			} else {
				w.Ignored(p, name, "no version can run")
			}
			w.Refuse(Policy{Name: ns, Module: policy.Module, Fields: "wieght: 1"})
			w.failure(ns, "wieght")
			if failure == "Fail" { // the last policy.yaml that could be read still says so
				w.Pending(create(ns, 3), name+": no version can run: policy.yaml: line 4: spec: unknown field")
			}
			w.Eventually("nothing of it is left", func() bool { return liveInstances(w, name) == 0 })
			w.Load(policy)
			w.Bound(p)
			if got := w.live(p).Labels["pre-bind"]; (got == "1") != (failure == "Fail") {
				t.Errorf("want only a pod patched that waited for the grant, got %q", got)
			}
		})
	}
	t.Run("a config that can't be read", func(t *testing.T) {
		const ns = "unreadable-config"
		w.Load(binding(t, ns, "{preBind: patch}", "failurePolicy: Ignore"))
		less := binding(t, ns, "{preBind: patch, tag: yes}", "failurePolicy: Ignore")
		less.Fields = strings.Replace(less.Fields, all, fewer, 1)
		w.Refuse(less)
		w.failure(ns, "may mean a boolean", "doesn't run any more")
		p := create(ns, 1)
		if w.Bound(p); len(w.live(p).Labels) != 0 {
			t.Errorf("want the pod not patched, got %v", w.live(p).Labels)
		}
	})
	t.Run("a version that only a waiting pod has", func(t *testing.T) {
		for ns, take := range map[string]func(fields string) string{
			"earlier-grant": func(fields string) string { return strings.Replace(fields, all, fewer, 1) },
			"earlier-digest": func(fields string) string {
				return fields + "\nmodule: {digest: sha256:" + strings.Repeat("0", 64) + "}"
			},
		} {
			version := func(tag string) Policy {
				return binding(t, ns, "{permit: wait, preBind: patch, tag: "+tag+"}", "failurePolicy: Ignore")
			}
			w.Load(version("a"))
			p := pod(ns).Namespace(ns).Obj()
			w.Waiting(p)
			next := version("b")
			w.Load(next)
			next.Fields = take(next.Fields)
			w.Refuse(next)
			w.Bound(p)
			if got := w.live(p).Labels; len(got) != 0 {
				t.Errorf("%s: want the pod not patched, got %v", ns, got)
			}
		}
	})
	t.Run("the digest", func(t *testing.T) {
		policy := Policy{Name: "pinned", Module: goGuest(t, chameleon), Config: "{filter: reject}", Fields: inNamespace("pinned")}
		name := w.Load(policy)
		p := create("pinned", 1)
		w.Pending(p, name+": told to reject")
		other := policy
		other.Fields += "\nmodule: {digest: sha256:" + strings.Repeat("0", 64) + "}"
		w.Refuse(other)
		w.failure("pinned", "policy.wasm: want digest sha256:000", "doesn't run any more", "policy.yaml: spec.module.digest: want sha256:000")
		w.Pending(p, name+": no version can run: policy.wasm: want digest")
		other.Fields += "\nfailurePolicy: Ignore"
		w.write(other)
		w.Bound(p)
	})
	t.Run("pods", func(t *testing.T) {
		policy := Policy{Name: "pods", Module: goGuest(t, chameleon), Config: "{filter: reject}", Fields: "match: {namespaces: [pods, more]}"}
		name := w.Load(policy)
		kept, freed := create("pods", 1), create("more", 1)
		w.Pending(kept, name+": told to reject")
		w.Pending(freed, name+": told to reject")
		w.Refuse(Policy{Name: "pods", Module: policy.Module, Config: "{start: refuse}", Fields: "match: {namespaces: [pods, others]}"})
		w.failure("pods", "told to refuse", "stays active")
		w.Bound(freed)
		w.Bound(create("others", 1))
		p := create("pods", 2)
		w.Pending(p, name+": told to reject")
		w.Refuse(Policy{Name: "pods", Module: policy.Module, Config: "{start: refuse}", Fields: inNamespace("pods") + "\nsuspend: true"})
		w.Bound(p)
		w.Bound(kept)
	})
}

// testRevokedRestart takes a right back, or the module's digest, while no scheduler runs,
// together with an update that can't be used: the last good copy doesn't bring it back, and
// is gone.
func testRevokedRestart(t *testing.T, e Engine) {
	module := goGuest(t, binder)
	const all = "{action: event}, {action: patch}, {action: bind}"
	text := func(grants, more string, module []byte) *v1.ConfigMap {
		return configMap("taken", "1", "{preBind: patch}\npermissions: ["+grants+"]"+more, module)
	}
	client := NewClient(append(objects(node("n1", "a", 64)), text(all, "", module))...)
	var away atomic.Bool
	client.PrependReactor("list", "configmaps", func(a clienttesting.Action) (bool, runtime.Object, error) {
		return away.Load() && a.GetNamespace() == stateNamespace, nil, errors.New("told to fail")
	})
	start := func(t *testing.T) *World {
		w := e.NewWorld(t, Setting{Run: true, Client: client, Args: "policyNamespace: " + policyNamespace})
		w.Eventually("the gate opens", w.gateOpen)
		return w
	}
	update := func(t *testing.T, cm *v1.ConfigMap) {
		if _, err := client.CoreV1().ConfigMaps(policyNamespace).Update(t.Context(), cm, metav1.UpdateOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	copies := func(w *World) int {
		l, err := client.CoreV1().ConfigMaps(stateNamespace).List(w.ctx, metav1.ListOptions{LabelSelector: "berth.dev/state=last-good"})
		if err != nil {
			t.Fatal(err)
		}
		return len(l.Items)
	}
	for _, c := range []struct{ name, grants, more, why string }{
		{"permission", "{action: event}, {action: bind}", "", "permissions: want [{action: patch}]"},
		{"config", "{action: event}, {action: bind}", "\n# the config can't be read", "permissions: want [{action: patch}]"},
		{"digest", all, "\nmodule: {digest: sha256:" + strings.Repeat("0", 64) + "}", "spec.module.digest: want sha256:000"},
	} {
		update(t, text(all, "", module))
		t.Run("good before its "+c.name+" is taken back", func(t *testing.T) {
			w := start(t)
			p := pod("good-" + c.name).Obj()
			w.Create(p)
			w.Bound(p)
			if w.live(p).Labels["pre-bind"] != "1" {
				t.Errorf("want the pod patched, got %v", w.live(p).Labels)
			}
			w.Eventually("a copy is kept", func() bool { return copies(w) == 1 })
		})
		if c.more == "" {
			update(t, text(all, "\nwieght: 1", module))
			t.Run("the copy can be read only later", func(t *testing.T) {
				away.Store(true)
				w := start(t)
				away.Store(false)
				w.Eventually("the copy runs", func() bool { return liveInstances(w, "taken") > 0 })
			})
		}
		less := text(c.grants, c.more, module[:1000])
		if c.name == "config" {
			less.Data["policy.yaml"] = strings.Replace(less.Data["policy.yaml"], "preBind: patch", "tag: yes", 1)
		}
		update(t, less)
		t.Run(c.name, func(t *testing.T) {
			w := start(t)
			p := pod("back-" + c.name).Obj()
			w.Create(p)
			w.Pending(p, "taken: no version can run: ", "doesn't run any more", c.why)
			w.Eventually("the copy is gone", func() bool { return copies(w) == 0 })
			w.Delete(p)
		})
	}
	update(t, text("{action: event}, {action: bind}", "\nwieght: 1", module[:1000]))
	t.Run("unreadable", func(t *testing.T) {
		w := start(t)
		p := pod("unreadable").Obj()
		w.Create(p)
		w.Bound(p)
		if got := w.live(p).Labels; len(got) != 0 {
			t.Errorf("want nothing done by the version before, got %v", got)
		}
	})
}
