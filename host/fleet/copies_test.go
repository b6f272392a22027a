// SPDX-License-Identifier: Apache-2.0

package fleet

import (
	"testing"

	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/klog/v2"

	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/locked"
	"github.com/berth-scheduler/berth/host/source"
	"github.com/berth-scheduler/berth/host/store"
)

// A version that may not start takes its own copy with it, and no other.
func TestRetireCopyOf(t *testing.T) {
	v := testVersion(t, "p", "")
	for name, c := range map[string]struct {
		stored store.Copy
		stays  bool
	}{
		"the same version":    {store.Copy{Key: v.Key, Policy: v.Policy}, false},
		"another module":      {store.Copy{Key: v.Key, Policy: v.Policy, ModuleDigest: source.Digest(nil)}, true},
		"another policy.yaml": {store.Copy{Key: v.Key, Policy: hosttest.Policy(t, "p", "mode: Shadow")}, true},
	} {
		m, _ := testManager(t, klog.Logger{})
		m.store, m.copies = store.New(store.Options{Client: fake.NewClientset()}), locked.New([]store.Copy{c.stored})
		d := &source.Document{Key: v.Key}
		m.retireCopyOf(d, v)
		if got, err := m.storedCopy(d); err != nil || (got != nil) != c.stays {
			t.Errorf("%s: want the copy to stay: %t, got %v, %v", name, c.stays, got, err)
		}
	}
}
