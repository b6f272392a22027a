// SPDX-License-Identifier: Apache-2.0

package host

import (
	"testing"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	extenderv1 "k8s.io/kube-scheduler/extender/v1"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"
	schedulermetrics "k8s.io/kubernetes/pkg/scheduler/metrics"

	"github.com/berth-scheduler/berth/host/hosttest"
)

// choosy is an extender that rejects the first nodes that it is asked about.
type choosy struct {
	fwk.Extender
	rejects int
	asked   []string
}

func (*choosy) SupportsPreemption() bool  { return true }
func (*choosy) IsInterested(*v1.Pod) bool { return true }

func (x *choosy) ProcessPreemption(_ *v1.Pod, victims map[string]*extenderv1.Victims, _ fwk.NodeInfoLister) (map[string]*extenderv1.Victims, error) {
	for node := range victims {
		x.asked = append(x.asked, node)
	}
	if len(x.asked) <= x.rejects {
		return nil, nil
	}
	return victims, nil
}

type withExtender struct {
	onePod
	extender fwk.Extender
}

func (h withExtender) Extenders() []fwk.Extender { return []fwk.Extender{h.extender} }

// A pod's attempts go through all nodes that an extender rejects, and then begin anew.
func TestNextAttemptSkipsRejectedNodes(t *testing.T) {
	schedulermetrics.Register()
	const nodes = 2 * (maxAvoided + 1) // the third attempt has only skipped nodes
	for name, c := range map[string]struct{ rejects, attempts int }{
		"it accepts the last node":     {nodes - 1, 2},
		"it accepts all nodes, later":  {nodes, 4},
		"it rejects as many as it can": {maxAvoided, 1},
		"it rejects one more":          {maxAvoided + 1, 2},
	} {
		t.Run(name, func(t *testing.T) {
			x := newCluster(t, settings{
				wasm:   func() (*guestModule, error) { return loadGuest("../test/conformance/guests/preemptor", "") },
				fields: "permissions: [{action: evict}]\n",
			})
			handle, statuses := fullNodes(nodes, 1)
			list, _ := handle.Snapshot.List()
			extender, pod := &choosy{rejects: c.rejects}, hosttest.Pod("x")
			x.host.options.Evict, x.plugin.handle, pod.Spec.Priority = func([]*v1.Pod) {}, withExtender{onePod{handle}, extender}, new(int32(100))
			for attempt := 1; attempt <= c.attempts; attempt++ {
				state := framework.NewCycleState()
				cs := x.host.cycles.Begin(state, "berth", pod, list)
				_, s := x.plugin.PostFilter(t.Context(), state, pod, statuses)
				if last := attempt == c.attempts; s.IsSuccess() != last || !last && cs.Unsettled() == "" {
					t.Fatalf("attempt %d: want a node in attempt %d, and the pod tried again until then, got %v", attempt, c.attempts, s)
				}
				cs.End()
			}
			if known, ok := x.host.searches.Load(pod.UID); ok && len(known.(unfinished).skipped) > 0 {
				t.Errorf("want the next search on all nodes, got %+v", known)
			}
			if got, want := sets.New(extender.asked...).Len(), min(c.rejects+1, nodes); got != want {
				t.Errorf("want the extender asked about %d nodes, got %v", want, extender.asked)
			}
		})
	}
}
