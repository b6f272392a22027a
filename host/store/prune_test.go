// SPDX-License-Identifier: Apache-2.0

package store

import (
	"crypto/rand"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/berth-scheduler/berth/host/source"
)

func twoParts() Copy {
	wasm := make([]byte, 3<<19)
	_, _ = rand.Read(wasm)
	return Copy{Key: "k", UID: "u", Name: "k", PolicyYAML: []byte("apiVersion: berth.dev/v1alpha1\nkind: SchedulerPolicy\n"), Module: wasm, ModuleDigest: source.Digest(wasm)}
}

// Parts of large modules that are too young for one pruning go with a later one.
func TestYoungRestPruned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client := fake.NewSimpleClientset()
		f := start(t, client)
		f.SetLeading(true)
		f.Prune(map[string]types.UID{"k": "u"})
		for range 7 { // within the delay of the first pruning
			f.Save(twoParts())
			f.saved()
			time.Sleep(restAge * 3 / 10)
		}
		time.Sleep(time.Hour)
		rest, err := client.CoreV1().ConfigMaps(DefaultNamespace).List(t.Context(), metav1.ListOptions{LabelSelector: labelState + "=" + stateRest})
		if err != nil || len(rest.Items) != 2 {
			t.Errorf("want the parts of the last two versions, got %d and %v", len(rest.Items), err)
		}
	})
}

// An old part that a rollback uses again stays, also if a pruning has read the copies before the rollback's was written.
func TestReusedRestStays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client := fake.NewSimpleClientset()
		f, c := start(t, client), twoParts()
		first, rest := c.encode(DefaultNamespace, "test", time.Now().Add(-time.Hour))
		maps := client.CoreV1().ConfigMaps(DefaultNamespace)
		if _, err := maps.Create(t.Context(), rest[0], metav1.CreateOptions{}); err != nil {
			t.Fatal(err)
		}
		f.SetLeading(true)
		f.Save(c)
		if err := errors.Join(f.saved(), maps.Delete(t.Context(), first.Name, metav1.DeleteOptions{}), f.pruneCopies(t.Context())); err != nil {
			t.Fatal(err)
		}
		if _, err := maps.Get(t.Context(), rest[0].Name, metav1.GetOptions{}); err != nil {
			t.Errorf("want the part kept, got %v", err)
		}
	})
}
