// SPDX-License-Identifier: Apache-2.0

package main

import (
	"errors"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"

	"github.com/berth-scheduler/berth/test/lab"
)

// A soak fails if a kind of large pod is never accepted, but not if only some attempts fail.
func TestLargePodsRejected(t *testing.T) {
	client, slow := fake.NewSimpleClientset(), true
	client.PrependReactor("create", "pods", func(a clienttesting.Action) (bool, runtime.Object, error) {
		switch p := a.(clienttesting.CreateAction).GetObject().(*corev1.Pod); {
		case len(p.Spec.Containers) > 1:
			return true, nil, errors.New("too large")
		case len(p.Annotations) > 0 && slow:
			slow = false
			return true, nil, errors.New("timeout")
		}
		return false, nil, nil
	})
	s := &soak{Progress: t.Logf, cluster: &lab.Cluster{Client: client}, result: Result{Bound: 9, Swaps: 9, Faults: 9, LargeRestarted: 9}}
	s.putEachLarge(t.Context())
	accepted := largePods{Tried: 1, Accepted: 1}
	want := map[string]largePods{
		"a long argument": accepted, "many tolerations": accepted, "100000 labels": accepted, "25000 labels": accepted,
		"a long annotation": {Tried: 2, Accepted: 1, Error: "timeout"}, "many containers": {Tried: firstTries, Error: "too large"},
	}
	if diff := cmp.Diff(want, s.result.LargePods); diff != "" {
		t.Errorf("want (-), got (+):\n%s", diff)
	}
	if err := s.result.verdict(); err == nil || !strings.Contains(err.Error(), "many containers") {
		t.Errorf("want an error about many containers, got %v", err)
	}
	delete(s.result.LargePods, "many containers")
	if err := s.result.verdict(); err != nil {
		t.Errorf("want no error about the other kinds, got %v", err)
	}
}
