// SPDX-License-Identifier: Apache-2.0

package conformance

import (
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// testNamespaceLabels has a policy that goes by the labels of namespaces: those that a
// namespace has now, and none before they are known.
func testNamespaceLabels(t *testing.T, e Engine) {
	namespace := func(name, tier, version string) *v1.Namespace {
		return &v1.Namespace{Name: name, Labels: map[string]string{"tier": tier}, ResourceVersion: version}
	}
	w := e.NewWorld(t, Setting{Run: true, Objects: append(objects(node("n1", "a", 64)), namespace("prod", "prod", "1"), namespace("test", "test", "1"))})
	name := w.Load(Policy{Name: "tier", Module: goGuest(t, chameleon), Config: "{filter: reject}", Fields: "match: {namespaceSelector: {matchLabels: {tier: prod}}}"})
	create := func(ns, name string) *v1.Pod {
		p := pod(name).Namespace(ns).Obj()
		w.Create(p)
		return p
	}
	t.Run("as they are", func(t *testing.T) {
		w.Bound(create("test", "free"))
		w.Pending(create("prod", "held"), name+": told to reject")
	})
	t.Run("new ones", func(t *testing.T) {
		p := create("prod", "freed")
		w.Pending(p, name+": told to reject")
		if _, err := w.Client.CoreV1().Namespaces().Update(w.ctx, namespace("prod", "test", "2"), metav1.UpdateOptions{}); err != nil {
			t.Fatal(err)
		}
		w.Bound(p)
	})
	for tier, free := range map[string]bool{"prod": false, "test": true} {
		t.Run("not known yet, "+tier, func(t *testing.T) {
			ns := "late-" + tier
			p := create(ns, ns)
			if got := describe(w.plugin().PreEnqueue(w.ctx, p)); !strings.Contains(got, name+": waiting for the labels of namespace "+ns) {
				t.Errorf("want the pod held back, got %q", got)
			}
			if _, err := w.Client.CoreV1().Namespaces().Create(w.ctx, namespace(ns, tier, "1"), metav1.CreateOptions{}); err != nil {
				t.Fatal(err)
			}
			if free {
				w.Bound(p)
			} else {
				w.Pending(p, name+": told to reject")
			}
		})
	}
}
