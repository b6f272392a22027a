// SPDX-License-Identifier: Apache-2.0

package store

import (
	"crypto/rand"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"

	"github.com/berth-scheduler/berth/host/source"
)

// Parts of large modules that are too young for one pruning go with a later one.
func TestYoungRestPruned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client := fake.NewSimpleClientset()
		client.PrependReactor("create", "configmaps", func(a clienttesting.Action) (bool, runtime.Object, error) {
			a.(clienttesting.CreateAction).GetObject().(*v1.ConfigMap).CreationTimestamp = metav1.Now()
			return false, nil, nil
		})
		f := start(t, client)
		f.SetLeading(true)
		f.Prune(map[string]types.UID{"k": "u"})
		for range 7 { // within the delay of the first pruning
			wasm := make([]byte, 3<<19)
			_, _ = rand.Read(wasm)
			f.Save(Copy{Key: "k", UID: "u", Name: "k", PolicyYAML: []byte("apiVersion: berth.dev/v1alpha1\nkind: SchedulerPolicy\n"), Module: wasm, ModuleDigest: source.Digest(wasm)})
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
