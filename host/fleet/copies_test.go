// SPDX-License-Identifier: Apache-2.0

package fleet

import (
	"errors"
	"testing"

	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/klog/v2"

	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/locked"
	"github.com/berth-scheduler/berth/host/policy"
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

// A copy whose module can't be loaded now may work at the next start, when policy.yaml can't be read.
func TestUnloadableCopyRetired(t *testing.T) {
	for _, module := range [][]byte{[]byte("module"), nil} { // without one, reading the copy fails
		m, _ := testManager(t, klog.Logger{})
		m.Mods.Check = func(*policy.Policy, string) error { return errors.New("no signature") }
		stored := store.Copy{Key: "p", Policy: hosttest.Policy(t, "p", evicts), Module: module}
		m.store, m.copies = store.New(store.Options{Client: fake.NewClientset()}), locked.New([]store.Copy{stored})
		d := &source.Document{Key: "p", Policy: hosttest.Policy(t, "p", "weight: 2")}
		m.peek().add(d)
		if v, _ := m.lastGood(d, errors.New("broken")); v != nil {
			t.Fatal("want no version, got one")
		}
		if got, err := m.storedCopy(d); err != nil || got != nil {
			t.Errorf("want the copy retired, got %v, %v", got, err)
		}
	}
}
