// SPDX-License-Identifier: Apache-2.0

package run

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/view"
)

// Each policy gets the row and the record that it would find by itself, whatever the others read and
// whichever of them match.
func TestKinds(t *testing.T) {
	x := newCluster(t, settings{nodes: 3, wasm: purePools, memo: 8, policies: 2})
	x.load("a-elsewhere", "match: {namespaces: [other]}")
	annotated := *x.guest.desc
	annotated.Reads = append(slices.Clone(annotated.Reads), "pod.annotations")
	x.guest = &guestModule{x.guest.module, &annotated}
	x.load("annotated", "")

	random, kinds := rand.New(rand.NewPCG(1, 2)), &x.host.cycles.stage.kinds
	for i := range 4 * maxKinds {
		pod := hosttest.ClusterPod(fmt.Sprint("app-", random.IntN(3)), fmt.Sprint("pod-", i))
		pod.Namespace = []string{"default", "other"}[random.IntN(2)]
		pod.Annotations = map[string]string{"note": fmt.Sprint(random.IntN(3) * i % 1000)}
		if i%100 == 0 {
			x.versions[random.IntN(len(x.versions))].memo.rest()
		}
		for _, cp := range x.host.cycles.Begin(framework.NewCycleState(), "berth", pod, x.nodes).Policies {
			want, err := view.NewEncoder(cp.views.table(), cp.Desc.Reads).Pod(nil, pod)
			if err != nil || cp.known.row.key != string(want) || string(cp.views.records.pod) != string(want) || cp.known.row.memo != &cp.memo {
				t.Fatalf("pod %d, %s: want the row of the pod's record, got another (%v)", i, cp.Name, err)
			}
		}
		if len(kinds.known) == 0 || len(kinds.known) > maxKinds {
			t.Fatalf("pod %d: want 1 to %d kinds, got %d", i, maxKinds, len(kinds.known))
		}
	}
}
