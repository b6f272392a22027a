// SPDX-License-Identifier: Apache-2.0

package main

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/berth-scheduler/berth/test/lab"
)

// The API server takes the tenant's large pods. The soak goes on without a pod that it can't
// create, since it stops the API server itself.
func TestLargePodsAreCreated(t *testing.T) {
	ctx := t.Context()
	cluster, err := lab.Start(ctx, lab.Options{LogDir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	defer cluster.Stop()
	ns := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: tenant}}
	if _, err := cluster.Client.CoreV1().Namespaces().Create(ctx, ns, metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	s := &soak{cluster: cluster}
	for i, enlarge := range enlargements {
		p := s.tenantPod(0)
		enlarge(p)
		if _, err := cluster.Client.CoreV1().Pods(tenant).Create(ctx, p, metav1.CreateOptions{}); err != nil {
			t.Errorf("enlargement %d: want the pod created, got %.300v", i, err)
		}
	}
	if err := s.putHeavy(ctx, "node", labelsMost); err != nil {
		t.Errorf("%d labels: want the pod created, got %.300v", labelsMost, err)
	}
}
