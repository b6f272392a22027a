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

func TestRetireIfForbidden(t *testing.T) {
	stored := store.Copy{Key: "p", Policy: hosttest.Policy(t, "p", evicts)}
	for rules, stays := range map[string]bool{
		evicts + "\nweight: 2": true,
		"weight: 2":            false,
		evicts + "\nmodule: {digest: " + source.Digest(nil) + "}": false,
	} {
		m, _ := testManager(t, klog.Logger{})
		m.store, m.copies = store.New(store.Options{Client: fake.NewClientset()}), locked.New([]store.Copy{stored})
		d := &source.Document{Key: "p", Policy: hosttest.Policy(t, "p", rules)}
		m.peek().add(d)
		m.retireIfForbidden(d)
		if got, err := m.storedCopy(d); err != nil || (got != nil) != stays {
			t.Errorf("%q: want the copy to stay: %t, got %v, %v", rules, stays, got, err)
		}
	}
}
