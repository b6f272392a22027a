// SPDX-License-Identifier: Apache-2.0

package store

import (
	"cmp"
	"context"
	"errors"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/berth-scheduler/berth/host/source"
)

// When a deleted namespace is back, so are the status and the copies, without a change of any policy.
func TestNamespaceDeleted(t *testing.T) {
	client := fake.NewClientset()
	create := fail(client, "create")
	f := start(t, client)
	f.SetLeading(true)
	f.SetStatus(Status{Name: "p", Source: "kept", State: Active})
	f.eventually("status", func() bool { return len(f.document()) == 1 })
	for _, key := range []string{"kept", "quarantined", "updated", "deleted", "retired", "changed"} {
		c := version(key, "u", "a")
		module := c.Module
		c.Read = func(context.Context) ([]byte, error) {
			if key == "changed" { // its source has another module, which doesn't work
				return nil, source.ErrChanged
			}
			return module, nil
		}
		f.Save(c)
		if err := f.saved(); err != nil {
			t.Fatal(err)
		}
	}
	written := func() bool {
		f.mu.Lock()
		defer f.mu.Unlock()
		return len(f.pending) == 0
	}
	old := f.load()["quarantined"]
	f.SetQuarantine("quarantined", &Quarantine{ModuleDigest: old.ModuleDigest, PolicyHash: old.Policy.Hash(), Times: 2})
	f.Delete("deleted", "u")
	f.Retire("retired")
	f.eventually("all is written", written)

	create.err.Store(apierrors.NewForbidden(configMaps, "", errors.New("the namespace is being terminated")))
	api := client.CoreV1().ConfigMaps(DefaultNamespace)
	all, err := api.List(f.ctx, metav1.ListOptions{})
	for i := 0; err == nil && i < len(all.Items); i++ {
		err = api.Delete(f.ctx, all.Items[i].Name, metav1.DeleteOptions{})
	}
	if err != nil {
		t.Fatal(err)
	}
	updated := version("updated", "u", "b")
	f.Save(updated)
	f.resync()
	f.eventually("both failures are logged", func() bool { return f.failures(writeStatus) > 0 && f.failures(writeCopy) > 0 })

	create.err.Store(nil)
	f.eventually("the state is back", func() bool { return len(f.document()) == 1 && len(f.load()) >= 3 && written() })
	got := f.load()
	if q := got["quarantined"].Quarantine; len(got) != 3 || got["kept"].UID != "u" || got["updated"].ModuleDigest != updated.ModuleDigest || q == nil || q.Times != 2 {
		t.Errorf("want the kept, the updated and the quarantined copy, got %v", got)
	}
	for reported := false; !reported; { // a copy that is lost is reported
		reported = errors.Is(f.saved(), source.ErrChanged)
	}
}

// A restored copy has the quarantine that was noted on it. A copy that is there stays as it is.
func TestRestoredQuarantine(t *testing.T) {
	const key = "k"
	c := version(key, "u", "a")
	written := func(f *fixture) {
		f.eventually("all is written", func() bool {
			f.mu.Lock()
			defer f.mu.Unlock()
			return len(f.pending) == 0
		})
	}
	save := func(f *fixture, c Copy) { f.Save(c); written(f) }
	quarantine := func(f *fixture, times int) {
		f.SetQuarantine(key, &Quarantine{ModuleDigest: c.ModuleDigest, PolicyHash: f.load()[key].Policy.Hash(), Times: times})
		written(f)
	}
	lose := func(f *fixture) {
		if err := f.Store.client.Delete(f.ctx, copyName(stateLastGood, "test", key), metav1.DeleteOptions{}); err != nil {
			f.t.Fatal(err)
		}
	}
	for name, test := range map[string]struct {
		before func(f, other *fixture)
		want   int // Times; 0 is no quarantine
	}{
		"saved again":            {func(f, _ *fixture) { quarantine(f, 1); save(f, c); lose(f) }, 1},
		"saved again while gone": {func(f, _ *fixture) { quarantine(f, 1); lose(f); save(f, c) }, 1},
		"noted before a restart": {func(f, other *fixture) { quarantine(other, 1); save(f, c); lose(f) }, 1},
		"lifted":                 {func(f, _ *fixture) { quarantine(f, 1); f.SetQuarantine(key, nil); written(f); lose(f) }, 0},
		"another version between": {func(f, _ *fixture) {
			quarantine(f, 1)
			save(f, version(key, "u", "b"))
			save(f, c)
			lose(f)
		}, 0},
		"a newer one of another replica": {func(f, other *fixture) { quarantine(f, 1); lose(f); save(other, c); quarantine(other, 2) }, 2},
	} {
		t.Run(name, func(t *testing.T) {
			client := fake.NewClientset()
			f, other := start(t, client), start(t, client)
			f.SetLeading(true)
			other.SetLeading(true)
			save(f, c)
			test.before(f, other)
			f.restore(f.ctx)
			written(f)
			got, ok := f.load()[key]
			if q := cmp.Or(got.Quarantine, &Quarantine{}); !ok || q.Times != test.want {
				t.Errorf("want the copy with quarantine %d, got it: %t, with %d", test.want, ok, q.Times)
			}
		})
	}
}
