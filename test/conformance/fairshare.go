// SPDX-License-Identifier: Apache-2.0

package conformance

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"

	"github.com/berth-scheduler/berth/host"
)

// testFairShareFlood has a pod with too many labels to be shown to examples/fair-share. With the
// example's failure policies it doesn't get the key 0, which is before all teams.
func testFairShareFlood(t *testing.T, e Engine) {
	example, err := os.ReadFile("../../examples/fair-share/policy.yaml")
	if err != nil {
		t.Fatal(err)
	}
	failure := regexp.MustCompile(`failurePolic(y|ies): .*`).FindAllString(string(example), -1)
	w := e.NewWorld(t, Setting{Sort: true})
	name := w.Load(Policy{Name: "fair-share", Module: goGuest(t, fairShare), Config: `{capacity: {cpu: "4"}}`, Fields: strings.Join(failure, "\n")})
	w.Eventually("the start gate opens", w.gateOpen)
	if got := w.queued(labelled("flood", "tenant", 70_000)); !strings.Contains(got, name) || !strings.Contains(got, `pod "flood" is too large for the policy`) {
		t.Errorf("want the pod kept out of the queue, with the reason, got %q", got)
	}
	for _, namespace := range []string{"tenant", "other"} {
		if got := w.queued(labelled("usual-"+namespace, namespace, 1)); got != "" {
			t.Errorf("%s: want a usual pod queued, got %q", namespace, got)
		}
	}
}

// testFairShareOfFreedRoom has a team that holds the whole cluster end pods that request nothing. The other team's pod is tried
// in vain each time, and backs off. It still gets the room that becomes free, unless an overloaded machine delays its key.
func testFairShareOfFreedRoom(t *testing.T, e Engine) {
	w := e.NewWorld(t, Setting{Run: true, Fit: true, Sort: true, MaxBackoff: 10, Objects: objects(node("n1", "a", 4))})
	w.Load(Policy{Name: "fair-share", Module: goGuest(t, fairShare), Config: `{capacity: {cpu: "4"}}`})
	created := 0
	create := func(team string, cores int) *v1.Pod {
		created++
		p := pod(fmt.Sprint(team, "-", created)).Namespace(team).Req(cpus(cores)).Obj()
		w.Create(p)
		return p
	}
	rejected := func(p *v1.Pod, times int) {
		w.Eventually(p.Name+" is rejected", func() bool {
			return slices.ContainsFunc(w.Scheduler.SchedulingQueue.UnschedulablePods(), func(u *v1.Pod) bool { return u.UID == p.UID }) &&
				strings.Count(w.Events.all(), p.Name+": FailedScheduling: ") >= times
		})
	}
	w.Bound(create("greedy", 3))
	lost := 0
	for range 3 {
		running := create("greedy", 1)
		w.Bound(running)
		modest := create("modest", 1)
		for i := range 3 {
			rejected(modest, i+1)
			decoy := create("greedy", 0)
			w.Bound(decoy)
			w.Delete(decoy)
		}
		rejected(modest, 4)
		next := create("greedy", 1)
		rejected(next, 1)
		w.Delete(running)
		w.Eventually("the room is taken", func() bool { return w.boundTo("greedy", next.Name)+w.boundTo("modest", modest.Name) != "" })
		if w.boundTo("greedy", next.Name) != "" {
			lost, next, modest = lost+1, modest, next
		}
		w.Delete(next)
		w.Delete(modest)
	}
	if lost > 1 {
		t.Errorf("want the room for the team without a share, got it lost in %d of 3 rounds", lost)
	}
}

// queue creates pods one after the other, and waits until the scheduler has each.
func (w *World) queue(pods ...*v1.Pod) {
	for _, p := range pods {
		w.Create(p)
		w.Eventually("the scheduler has "+p.Name, func() bool {
			_, queued := w.Scheduler.SchedulingQueue.GetPod(p.Name, p.Namespace, nil)
			return queued
		})
	}
}

// testKeysAfterTakeover has a standby hear of one team's pods a round before those of another, or before the policy.
// As the leader, it gives each team half of the room.
func testKeysAfterTakeover(t *testing.T, e Engine) {
	for _, loadBefore := range []string{"early", "late"} {
		t.Run("loaded before "+loadBefore, func(t *testing.T) {
			var ahead atomic.Int64
			clock := func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
			w := e.NewWorld(t, Setting{Watch: true, Fit: true, Sort: true, Objects: objects(node("n1", "a", 10)), Options: host.Options{Clock: clock}})
			w.Host.StandBy()
			w.Eventually("the start gate opens", w.gateOpen)
			var pods []*v1.Pod
			for _, team := range []string{"early", "late"} {
				if team == loadBefore {
					w.Load(Policy{Name: "fair-share", Module: goGuest(t, fairShare), Config: `{capacity: {cpu: "10"}}`})
				}
				for i := range 10 {
					pods = append(pods, pod(fmt.Sprint(team, "-", i)).Namespace(team).Req(cpus(1)).Obj())
				}
				w.queue(pods[len(pods)-10:]...)
				ahead.Add(int64(5 * time.Minute))
			}
			w.takeOver()
			placed := map[string]int{}
			w.Eventually("the node is full", func() bool {
				clear(placed)
				for _, p := range pods {
					if w.boundTo(p.Namespace, p.Name) != "" {
						placed[p.Namespace]++
					}
				}
				return placed["early"]+placed["late"] == 10
			})
			if placed["late"] != 5 {
				t.Errorf("want 5 pods of each team placed, got %v", placed)
			}
		})
	}
}

// testUrgentAfterTakeover has a pod come while the new leader asks for the keys of those that have waited.
func testUrgentAfterTakeover(t *testing.T, e Engine) {
	w := e.NewWorld(t, Setting{Watch: true, Fit: true, Sort: true, Objects: objects(node("n1", "a", 1))})
	w.Host.StandBy()
	w.Load(Policy{Name: "fair-share", Module: goGuest(t, fairShare), Config: `{capacity: {cpu: "10"}}`})
	w.Eventually("the start gate opens", w.gateOpen)
	urgent, newcomer := pod("urgent").Priority(2_000_000_000).Req(cpus(1)).Obj(), pod("newcomer").Namespace("other").Req(cpus(1)).Obj()
	w.queue(urgent)
	for i := range 300 {
		w.queue(pod(fmt.Sprint("large-", i)).Req(cpus(2)).Obj())
	}
	w.takeOver()
	w.Create(newcomer)
	if w.Bound(urgent); w.evicted().Len() > 0 {
		t.Errorf("want the urgent pod placed first, got %v evicted", w.evicted().UnsortedList())
	}
}
