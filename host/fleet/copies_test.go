// SPDX-License-Identifier: Apache-2.0

package fleet

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/berth-scheduler/berth/host/data"
	"github.com/berth-scheduler/berth/host/engine"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/locked"
	"github.com/berth-scheduler/berth/host/policy"
	"github.com/berth-scheduler/berth/host/source"
	"github.com/berth-scheduler/berth/host/store"
)

const head = "apiVersion: berth.dev/v1alpha1\nkind: SchedulerPolicy\n"

var evict = []policy.Permission{{Action: "evict"}}

// No version is active and no loader runs, as after a restart while a registry hangs.
func TestRevocationStoredBeforeLoading(t *testing.T) {
	module := []byte("module")
	stored := store.Copy{
		Key: "p", UID: "1", Name: "p", PolicyYAML: []byte(head + "spec: {permissions: [{action: evict}, {action: bind}]}"),
		Module: module, ModuleDigest: source.Digest(module), Needs: evict,
	}
	for name, c := range map[string]struct {
		spec      string
		uid       types.UID
		recreated bool   // this process also learns late that an earlier object is gone
		why       string // the copy is retired
	}{
		"an unused permission ends": {spec: evicts, uid: "1"},
		"a needed permission ends":  {spec: "permissions: [{action: bind}]", uid: "1", why: "want [{action: evict}]"},
		"another digest":            {spec: evicts + "\nmodule: {digest: " + source.Digest(nil) + "}", uid: "1", why: "spec.module.digest"},
		"another object":            {spec: "weight: 2", uid: "2"},
		"a deletion comes late":     {spec: "weight: 2", uid: "1", recreated: true, why: "want [{action: evict}]"},
	} {
		synctest.Test(t, func(t *testing.T) {
			m, leader := standby(t, 0, func(s *store.Store) { s.Save(stored) })
			d := source.Document{Key: "p", UID: c.uid, Name: "p", Ref: &v1.ObjectReference{}, Policy: hosttest.Policy(t, "p", c.spec)}
			if m.Set(d); c.recreated {
				m.store.Delete("p", "0")
			}
			m.SetLeading(true)
			synctest.Wait()
			if stays, err := leader.Has(t.Context(), "p"); err != nil || stays != (c.why == "") {
				t.Fatalf("%s: want the copy to stay: %t, got %t, %v", name, c.why == "", stays, err)
			}
			if c.why == "" {
				return
			}
			s, broken := m.peek().add(&d), errors.New("broken")
			for try := range 2 {
				if v, err := m.lastGood(&d, false, broken); v != nil || !strings.Contains(err.Error(), c.why) {
					t.Errorf("%s, try %d: want no version because of %q, got %v", name, try, c.why, err)
				}
			}
			if listed, _ := m.storedCopy(&d); !listed.Retired {
				t.Errorf("%s: want no retry to read the copy", name)
			}
			s.rules, m.copies = nil, locked.Value[[]store.Copy]{} // a restart with a policy.yaml that can't be read
			m.Mods.Check = func(*policy.Policy, string) error { t.Errorf("%s: want the copy not loaded", name); return broken }
			if _, err := m.lastGood(&source.Document{Key: "p", UID: c.uid}, false, broken); err.Error() != "broken" {
				t.Errorf("%s: want only the document's error, got %v", name, err)
			}
		})
	}
}

// The newest document is broken, and the code of the active version is gone. Its copy is newer than this process's list.
func TestLostCodeFindsNewerCopy(t *testing.T) {
	module := []byte("module")
	stored := store.Copy{Key: "p", UID: "1", Name: "p", PolicyYAML: []byte(head + "spec: {}"), Module: module, ModuleDigest: source.Digest(module)}
	retired := stored
	retired.Retired, retired.Needs, retired.Policy = true, evict, hosttest.Policy(t, "p", evicts)
	for name, c := range map[string]struct {
		listed  []store.Copy
		uid     types.UID
		retired bool // which isn't written yet
		want    bool
	}{
		"none listed":          {uid: "1", want: true},
		"a retired one listed": {listed: []store.Copy{retired}, uid: "1", want: true},
		"another object":       {uid: "2"},
		"about to be retired":  {uid: "1", retired: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			m, _ := standby(t, 0, func(s *store.Store) { s.Save(stored) })
			*m.copies.Lock() = append([]store.Copy{}, c.listed...)
			m.copies.Unlock()
			v, broken, loaded := testVersion(t, "p", ""), errors.New("broken"), false
			d := source.Document{Key: "p", UID: c.uid, Name: "p", Ref: &v1.ObjectReference{}, Err: broken}
			s := m.peek().add(&d)
			s.current, s.rules, s.lost, s.retired = v, v.Policy, true, c.retired
			m.Mods.Check = func(*policy.Policy, string) error { loaded = true; return broken }
			if m.apply(&d); loaded != c.want {
				t.Errorf("%s: want the copy loaded: %t, got %t", name, c.want, loaded)
			}
		})
	}
}

// A policy whose newest or last working version finds the disk full, or waits for a list, is tried again by itself.
func TestShortagePasses(t *testing.T) {
	module := []byte("module")
	stored := store.Copy{Key: "p", UID: "1", Name: "p", PolicyYAML: []byte(head + "spec: {}"), Module: module, ModuleDigest: source.Digest(module)}
	broken := errors.New("broken")
	for _, c := range []struct{ newest, last error }{{engine.ErrShortage, broken}, {broken, engine.ErrShortage}, {broken, &data.Unready{}}, {broken, broken}} {
		synctest.Test(t, func(t *testing.T) {
			m, _ := standby(t, 0, func(s *store.Store) { s.Save(stored) })
			d := source.Document{Key: "p", UID: "1", Name: "p", Ref: &v1.ObjectReference{}}
			s := m.peek().add(&d)
			m.Mods.Check = func(*policy.Policy, string) error { return c.last }
			if _, err := m.lastGood(&d, true, c.newest); (s.retryIn(err) > 0) != (c.newest != c.last) {
				t.Errorf("%v, and %v: want another try only after a shortage, got %v", c.newest, c.last, err)
			}
		})
	}
}

// One failed request doesn't lose the last working version, also if the newest policy.yaml can be read.
func TestCopyUnanswered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, _ := standby(t, time.Second, func(s *store.Store) { s.Save(store.Copy{Key: "p", UID: "1", PolicyYAML: []byte(head + "spec: {}")}) })
		d := source.Document{Key: "p", UID: "1", Name: "p", Ref: &v1.ObjectReference{}, Policy: hosttest.Policy(t, "p", "")}
		m.peek().add(&d)
		if _, err := m.lastGood(&d, true, errors.New("broken")); !mayPass(err) {
			t.Errorf("want another try, got %v", err)
		}
	})
}

func TestLostCodeWithoutCopy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, _ := standby(t, 0, func(*store.Store) {})
		d := source.Document{Key: "p", UID: "1", Name: "p", Ref: &v1.ObjectReference{}}
		m.peek().add(&d)
		if _, err := m.lastGood(&d, true, errors.New("broken")); err.Error() != "broken" {
			t.Errorf("want only the document's error, got %v", err)
		}
	})
}
