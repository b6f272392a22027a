// SPDX-License-Identifier: Apache-2.0

package run

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"

	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/pace"
)

// Large pods that are slow to look at use up the time of their own namespace's large pods, and nothing else.
func TestLargePodsShare(t *testing.T) {
	x := newCluster(t, settings{nodes: 200, wasm: purePools, fit: true})
	v := x.versions[0]
	try := func(namespace string, tolerations int) error {
		pod := hosttest.ClusterPod("a", "p")
		pod.Namespace = namespace
		pod.Spec.Tolerations = append(slices.Repeat([]v1.Toleration{{Key: "a", Operator: v1.TolerationOpExists}}, tolerations), pod.Spec.Tolerations...)
		out, err := x.schedule(pod, len(x.nodes), 4)
		if said := fmt.Sprint(out, err); strings.Contains(said, "too much time") {
			return errLarge
		}
		return err
	}
	refused := func(err error) bool { return errors.Is(err, errLarge) }
	for _, ni := range x.nodes {
		ni.Node().Spec.Taints = []v1.Taint{{Key: "example.com/batch", Value: "yes", Effect: v1.TaintEffectNoSchedule}}
	}
	v.own.large = pace.Shares{Most: time.Minute, Share: LargeShare}
	v.own.large.Wait("evil", time.Now())
	v.own.large.Took("evil", time.Minute+time.Hour)
	for range 2 * QuarantineAfter {
		if err := try("evil", 1000); !refused(err) {
			t.Fatalf("want a large pod put off, got %v", err)
		}
	}
	for namespace, tolerations := range map[string]int{"evil": 0, "other": 1000} {
		if err := try(namespace, tolerations); err != nil {
			t.Errorf("%s, %d tolerations: want it scheduled, got %v", namespace, tolerations, err)
		}
	}
	if v.own.large.Most = time.Nanosecond; !refused(try("third", 10_000)) {
		t.Error("want a long attempt ended")
	}
}
