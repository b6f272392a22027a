// SPDX-License-Identifier: Apache-2.0

package host

import (
	"slices"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/klog/v2"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/run/runtest"
)

// The letters are the keys. Only "x" is in the active queue, and the others are in their back-off.
func TestPrecedence(t *testing.T) {
	for name, c := range map[string]struct {
		queued, want   string
		placed, errors bool
	}{
		"lower keys go first": {queued: "zbax", want: "abxz"},
		"only some in vain":   {queued: "fedcbax", want: "abcdef"[:mostAhead] + "x" + "abcdef"[mostAhead:]},
		"all that get a node": {queued: "fedcbax", want: "abcdefx", placed: true},
		"not after an error":  {queued: "ax", want: "xa", errors: true},
	} {
		inBubble(t, name, func(t *testing.T) {
			l, got := newStreet(t, c.queued), ""
			v := runtest.Version(t, "keys", "", abi.QueueKey)
			l.way.cycles.Active.Store(run.NewActiveSet(2, []*run.Entry{runtest.Entry(v)}))
			for range len(c.queued) - 1 {
				p := l.next()
				if !c.errors {
					p.UnschedulablePlugins = sets.New("NodeResourcesFit")
				}
				l.must(l.AddUnschedulablePodIfNotPresent(klog.Background(), p, l.SchedulingCycle()))
			}
			for _, pod := range l.pods {
				key := int64(pod.Namespace[0])
				if slices.Contains(l.PodsInActiveQ(), pod) == (pod.Namespace != "x") {
					t.Fatalf("want only x in the active queue, got %v", l.PodsInActiveQ())
				}
				l.way.keys.set(pod, key, time.Now())
				l.desk.Keyed(pod, key)
			}
			l.MoveAllToActiveOrBackoffQueue(klog.Background(), framework.EventAssignedPodDelete, l.pods[0], nil, nil)
			for range c.queued {
				p := l.next()
				got += p.Pod.Namespace
				l.Done(p.Pod.UID)
				l.wrap(permitting{atOnce: c.placed}).RunPermitPlugins(t.Context(), framework.NewCycleState(), p.Pod, "n")
			}
			if got != c.want {
				t.Errorf("want the order %s, got %s", c.want, got)
			}
		})
	}
}
