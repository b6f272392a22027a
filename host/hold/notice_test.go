// SPDX-License-Identifier: Apache-2.0

package hold

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/pace"
	"github.com/berth-scheduler/berth/host/run/runtest"
	"github.com/berth-scheduler/berth/host/world"
)

// A pod that waits in Permit has an Event that says for what and how long at most. One
// that is let go soon has none, nor has each pod of a large gang.
func TestWaitingSaid(t *testing.T) {
	const soon = 2 * noticeAfter
	const burst = world.EventBurst + world.EventBurst/pace.OwnPart // of the namespace, and of the reason
	minute := map[string]time.Duration{"gang": time.Minute, "quota": 90 * time.Second}
	for name, c := range map[string]struct {
		pods  int
		play  func(h *host, pod *v1.Pod)
		after time.Duration
		want  []string // of one pod
		least int
		most  int
	}{
		"two policies": {1, nil, soon, []string{"p0 Normal WaitingForApproval Scheduling gang: waits; quota: waits, at most 60s"}, 1, 1},
		"one is left":  {1, func(h *host, p *v1.Pod) { h.allow(p, "gang") }, soon, []string{"p0 Normal WaitingForApproval Scheduling quota: waits, at most 90s"}, 1, 1},
		"let go":       {1, func(h *host, p *v1.Pod) { h.allow(p, "gang"); h.allow(p, "quota") }, soon, nil, 0, 0},
		"many pods":    {1000, nil, soon, nil, burst, burst + world.EventsSecond},
		"all in time":  {burst + 20, nil, soon + noticeAgain, nil, burst + 20, burst + 20},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := testHost(runtest.Entry(runtest.Version(t, "gang", "", abi.Permit)), runtest.Entry(runtest.Version(t, "quota", "", abi.Permit)))
				h.world.Clock, h.leading = time.Now, true
				for i := range c.pods {
					pod := hosttest.Pod(fmt.Sprint("p", i))
					h.handle.List(pod)
					permitted(h, pod, nil, minute)
					if c.play != nil {
						c.play(h, pod)
					}
				}
				synctest.Sleep(c.after)
				events := h.handle.Events()
				if c.want != nil {
					if diff := cmp.Diff(c.want, events); diff != "" {
						t.Errorf("events (-want +got)\n%s", diff)
					}
				}
				if n := len(events); n < c.least || n > c.most {
					t.Errorf("want %d to %d events, got %d", c.least, c.most, n)
				}
				h.holds.Close()
			})
		})
	}
}

// A policy's reason neither imitates nor hides that of another.
func TestWaitingReasonsApart(t *testing.T) {
	const end = "...; quota: waits, at most 60s"
	for says, want := range map[string]string{
		"; other: waits":                   "gang: waits, other - waits; quota: waits, at most 60s",
		strings.Repeat("x", world.MaxNote): "gang: waits" + strings.Repeat("x", world.MaxNote-len("gang: waits"+end)) + end,
	} {
		synctest.Test(t, func(t *testing.T) {
			h := testHost(runtest.Entry(runtest.Version(t, "gang", "", abi.Permit)), runtest.Entry(runtest.Version(t, "quota", "", abi.Permit)))
			defer h.holds.Close()
			pod := hosttest.Pod("p")
			h.world.Clock, h.leading, pod.Labels = time.Now, true, map[string]string{"gang-says": says}
			h.handle.List(pod)
			permitted(h, pod, nil, map[string]time.Duration{"gang": time.Minute, "quota": time.Minute})
			time.Sleep(2 * noticeAfter)
			if diff := cmp.Diff([]string{"p Normal WaitingForApproval Scheduling " + want}, h.handle.Events()); diff != "" {
				t.Errorf("events (-want +got)\n%s", diff)
			}
		})
	}
}
