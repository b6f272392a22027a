// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"testing"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	"k8s.io/client-go/informers"
	corelisters "k8s.io/client-go/listers/core/v1"
	"k8s.io/client-go/tools/cache"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/run/runtest"
)

// Pods that no policy matches share a signature, also across namespaces, unless that may
// change with the labels of one of these: the pods aren't signed again.
func TestSignByNamespace(t *testing.T) {
	for name, c := range map[string]struct {
		match string
		same  bool
	}{
		"by the namespace's labels": {"match: {namespaceSelector: {matchLabels: {tier: prod}}}", false},
		"by the pod's labels":       {"match: {podSelector: {matchLabels: {tier: prod}}}", true},
	} {
		t.Run(name, func(t *testing.T) {
			h, b, _ := testHost(runtest.Entry(runtest.Version(t, "p", c.match, abi.Filter)))
			known := cache.NewIndexer(cache.MetaNamespaceKeyFunc, cache.Indexers{})
			h.cycles.Active.Load().Namespaces = corelisters.NewNamespaceLister(known)
			sign := func(namespace string) any {
				if err := known.Add(&v1.Namespace{Name: namespace}); err != nil {
					t.Fatal(err)
				}
				pod := hosttest.Pod("p")
				pod.Namespace = namespace
				fragments, status := b.SignPod(context.Background(), pod)
				if status != nil {
					t.Fatal(status)
				}
				return fragments
			}
			if got := cmp.Equal(sign("a"), sign("b")); got != c.same {
				t.Errorf("want equal signatures %t, got %t", c.same, got)
			}
		})
	}
}

// listCounter is a handle that counts how often its informers are asked.
type listCounter struct {
	*hosttest.Handle
	lists int
}

func (c *listCounter) SharedInformerFactory() informers.SharedInformerFactory {
	c.lists++
	return c.Factory
}

// A namespace's new labels have its pods listed once at most, however many policies select namespaces.
func TestRelabelListsOnce(t *testing.T) {
	const match = "match: {namespaceSelector: {matchLabels: {tier: prod}}}"
	h, _, _ := testHost(runtest.Entry(runtest.Version(t, "a", match, abi.Filter)), runtest.Entry(runtest.Version(t, "b", match, abi.Filter)))
	for key, want := range map[string]int{"tier": 1, "unread": 0} {
		handle := &listCounter{Handle: knowing()}
		h.world.Handle = handle
		h.namespaceChanged(&v1.Namespace{}, &v1.Namespace{Labels: map[string]string{key: "prod"}})
		if handle.lists != want {
			t.Errorf("label %s: want %d lists, got %d", key, want, handle.lists)
		}
	}
}

// Only pending pods that a policy matches are tried again for it, and only those of the namespace.
func TestTryPending(t *testing.T) {
	pod := func(node, namespace, name, app string) *v1.Pod {
		return hosttest.PodOn(node, namespace, name, map[string]string{"app": app})
	}
	for namespace, want := range map[string][]string{"a": {"a/own"}, "": {"a/own", "b/foreign"}} {
		h, _, _ := testHost()
		handle := knowing(pod("", "a", "own", "x"), pod("", "b", "foreign", "x"), pod("n", "a", "bound", "x"), pod("", "a", "unmatched", "y"))
		h.world.Handle = handle
		around{h}.TryPending(hosttest.Policy(t, "p", "match: {podSelector: {matchLabels: {app: x}}}"), namespace)
		if diff := cmp.Diff(want, handle.Activated()); diff != "" {
			t.Errorf("namespace %q: -want +got\n%s", namespace, diff)
		}
	}
}

// The labels of a namespace count, unless it isn't known yet.
func TestTryPendingBySelector(t *testing.T) {
	h, _, _ := testHost()
	handle, namespaces := knowing(hosttest.PodOn("", "own", "p", nil), hosttest.PodOn("", "other", "p", nil), hosttest.PodOn("", "unknown", "p", nil)), cache.NewIndexer(cache.MetaNamespaceKeyFunc, nil)
	for _, name := range []string{"own", "other"} {
		if err := namespaces.Add(&v1.Namespace{Name: name, Labels: map[string]string{"team": name}}); err != nil {
			t.Fatal(err)
		}
	}
	h.world.Handle, h.namespaces = handle, corelisters.NewNamespaceLister(namespaces)
	around{h}.TryPending(hosttest.Policy(t, "p", "match: {namespaceSelector: {matchLabels: {team: own}}}"), "")
	if diff := cmp.Diff([]string{"own/p", "unknown/p"}, handle.Activated()); diff != "" {
		t.Errorf("-want +got\n%s", diff)
	}
}
