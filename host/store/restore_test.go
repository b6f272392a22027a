// SPDX-License-Identifier: Apache-2.0

package store

import (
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
	f.Delete("deleted")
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
