// SPDX-License-Identifier: Apache-2.0

package host

import (
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/klog/v2"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/queue"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/run/runtest"
)

// The letters are the keys. Only "x" and "y" are in the active queue, and the others are in their back-off.
func TestPrecedence(t *testing.T) {
	for name, c := range map[string]struct {
		queued, want                     string
		placed, errors, drained, crowded bool
	}{
		"lower keys go first":  {queued: "zbax", want: "abxz"},
		"only some in vain":    {queued: "9876543210x", want: "0123456789"[:mostAhead] + "x" + "0123456789"[mostAhead:]},
		"one without the rate": {queued: "cbax", want: "axbc", drained: true},
		"all that get a node":  {queued: "cbax", want: "abcx", drained: true, placed: true},
		"not after an error":   {queued: "ax", want: "xa", errors: true},
		"after a large event":  {queued: "axy", want: "axy", crowded: true},
	} {
		inBubble(t, name, func(t *testing.T) {
			l, got := newStreet(t, c.queued), ""
			v := runtest.Version(t, "keys", "", abi.QueueKey)
			l.way.cycles.Active.Store(run.NewActiveSet(2, []*run.Entry{runtest.Entry(v)}))
			for range strings.Index(c.queued, "x") {
				p := l.next()
				if !c.errors {
					p.UnschedulablePlugins = sets.New("NodeResourcesFit")
				}
				l.must(l.AddUnschedulablePodIfNotPresent(klog.Background(), p, l.SchedulingCycle()))
			}
			for _, pod := range l.pods {
				key := int64(pod.Namespace[0])
				l.way.keys.set(pod, key, time.Now())
				l.desk.Keyed(pod, key)
			}
			l.MoveAllToActiveOrBackoffQueue(klog.Background(), framework.EventAssignedPodDelete, l.pods[0], nil, nil)
			if c.drained {
				l.desk.Early.PerSecond, l.desk.Early.Burst = 1, 0
			}
			if c.crowded {
				l.desk.Served(l.pods[0], 2*queue.ServedAtOnce)
			}
			begun := time.Now()
			for range c.queued {
				p := l.next()
				got += p.Pod.Namespace
				l.Done(p.Pod.UID)
				l.wrap(permitting{atOnce: c.placed}).RunPermitPlugins(t.Context(), framework.NewCycleState(), p.Pod, "n")
			}
			if waited := time.Since(begun) > queue.KeysWait; got != c.want || waited != c.errors {
				t.Errorf("want the order %s, and a back-off only after an error, got %s after %s", c.want, got, time.Since(begun))
			}
		})
	}
}
