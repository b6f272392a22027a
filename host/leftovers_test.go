// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"runtime"
	"strings"
	"testing"
	"time"
	"weak"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/backend/cache"
	"k8s.io/kubernetes/pkg/scheduler/framework"
)

func (permitting) RunPostBindPlugins(context.Context, fwk.CycleState, *v1.Pod, string) {}

// freeing is a scheduler's cache that counts the pods whose nodes are freed.
type freeing struct {
	cache.Cache
	freed int
}

func (c *freeing) RemoveAssumedPod(klog.Logger, *v1.Pod) error {
	c.freed++
	return nil
}

// Pods of "a" pass Permit, and their policy is slow to hear of their ends. One more pod of "a" is ahead of one of "b".
func TestLeftovers(t *testing.T) {
	for name, c := range map[string]struct {
		deleted, early int // of these pods; early ones during their attempts
		bound          bool
		first          string
	}{
		"pods that exist":     {first: "a"},
		"below the limit":     {deleted: maxLeftovers - 1, first: "a"},
		"deleted":             {deleted: maxLeftovers, first: "b"},
		"deleted in attempts": {deleted: maxLeftovers, early: maxLeftovers, first: "b"},
		"bound and deleted":   {deleted: maxLeftovers, bound: true, first: "b"},
	} {
		inBubble(t, name, func(t *testing.T) {
			l := newStreet(t, strings.Repeat("a", maxLeftovers+1)+"b")
			f, h := l.wrap(permitting{}), l.gates[Name].(*Berth).host
			for i := range maxLeftovers {
				pod, state := l.next().Pod, framework.NewCycleState()
				if h.cycles.Begin(state, "berth", pod, nil); i < c.early {
					l.must(l.store.Delete(pod))
				}
				if f.RunPermitPlugins(t.Context(), state, pod, "n"); c.early <= i && i < c.deleted {
					h.podGone(pod)
				}
			}
			if got := f.cache.(*freeing).freed; got != c.early {
				t.Errorf("want the nodes of %d pods freed, got %d", c.early, got)
			}
			if got := l.next().Pod.Namespace; got != c.first {
				t.Errorf("want a pod of %s, got one of %s", c.first, got)
			}
			if events := strings.Join(l.handle.Events(), "\n"); strings.Contains(events, "still being cleaned up") != (c.first == "b") {
				t.Errorf("want an event only if the pod waits, got %q", events)
			}
			end := f.RunReservePluginsUnreserve
			if c.bound {
				end = f.RunPostBindPlugins
			}
			for _, pod := range l.pods[:maxLeftovers] {
				end(t.Context(), framework.NewCycleState(), pod, "n")
			}
			if b := h.leftovers.book.RLock(); len(b.pods)+len(b.deleted) > 0 {
				t.Fatalf("want nothing kept, got %v", b)
			}
			h.leftovers.book.RUnlock()
			if got := l.next().Pod.Namespace; got == c.first {
				t.Errorf("want the other namespace next, got %s again", got)
			}
		})
	}
}

// waitingRoom is a framework that notes whether its pod waits.
type waitingRoom struct {
	framework.Framework
	waits bool
}

func (r *waitingRoom) AddWaitingPod(*v1.Pod, map[string]time.Duration) { r.waits = true }

func (r *waitingRoom) RejectWaitingPod(types.UID) bool {
	r.waits = false
	return true
}

func TestDeletedDuringAttempt(t *testing.T) {
	for name, c := range map[string]struct {
		ofPolicy bool
		change   func(*v1.Pod)
		waits    bool
	}{
		"it exists":            {true, func(*v1.Pod) {}, true},
		"it is replaced":       {true, func(p *v1.Pod) { p.UID = "another" }, false},
		"it has a finalizer":   {true, func(p *v1.Pod) { p.DeletionTimestamp = &metav1.Time{} }, false},
		"no policy matches it": {false, func(p *v1.Pod) { p.UID = "another" }, true},
	} {
		inBubble(t, name, func(t *testing.T) {
			l, room := newStreet(t, "a"), &waitingRoom{}
			if c.ofPolicy {
				l.way.leftovers.begin(l.pods[0].UID, "a")
			}
			now := l.pods[0].DeepCopy()
			c.change(now)
			l.must(l.store.Update(now))
			if (&wrapped{Framework: room, way: l.way}).AddWaitingPod(l.pods[0], map[string]time.Duration{"GangScheduling": time.Minute}); room.waits != c.waits {
				t.Errorf("want waiting %t, got %t", c.waits, room.waits)
			}
		})
	}
}

// The scheduler frees the node itself if it is told that the pod wasn't waiting.
func TestDeletedWhileWaiting(t *testing.T) {
	for name, ofPolicy := range map[string]bool{"a policy's pod": true, "another pod": false} {
		inBubble(t, name, func(t *testing.T) {
			l, room := newStreet(t, "a"), &waitingRoom{waits: true}
			f := &wrapped{Framework: room, way: l.way}
			if ofPolicy {
				f.passPermit(l.pods[0])
			}
			if freed := !f.RejectWaitingPod(l.pods[0].UID); freed != ofPolicy || room.waits {
				t.Errorf("want the wait ended and the node freed at once: %t, got %t and %t", ofPolicy, !room.waits, freed)
			}
		})
	}
}

// The policy matches the pod, but has no permit.
func TestRecallFromAnotherWait(t *testing.T) {
	for letter, want := range map[string]string{"a": "called back: " + errResized.Error(), "u": ""} {
		inBubble(t, letter, func(t *testing.T) {
			l := newStreet(t, letter)
			pod, state, h := l.next().Pod, framework.NewCycleState(), l.gates[Name].(*Berth).host
			h.cycles.Begin(state, "berth", pod, nil)
			l.wrap(permitting{}).RunPermitPlugins(t.Context(), state, pod, "n")
			waiting, now := l.handle.List(pod), pod.DeepCopy()
			now.Generation, now.Spec.ActiveDeadlineSeconds = 1, new(int64(60))
			h.podChanged(pod, now)
			if got := strings.Join(waiting.Heard(), ", "); got != want {
				t.Errorf("want %q, got %q", want, got)
			}
		})
	}
}

// Members of groups are noted even if no policy matches them. No policy makes these pile up.
func TestLeftoversOfNoPolicy(t *testing.T) {
	inBubble(t, "", func(t *testing.T) {
		l := newStreet(t, strings.Repeat("u", maxLeftovers+1))
		for _, pod := range l.pods[1:] {
			l.wrap(permitting{}).passPermit(pod)
			l.way.leftovers.gone(pod.UID)
		}
		if l.way.piledUp(l.pods[:1]) {
			t.Error("want the pod tried, got it held back")
		}
	})
}

func TestBoundPodIsForgotten(t *testing.T) {
	inBubble(t, "", func(t *testing.T) {
		l := newStreet(t, "a")
		f, pod := l.wrap(permitting{}), l.pods[0].DeepCopy()
		kept := weak.Make(pod)
		l.way.world.Aggregates.Assume(pod, "n", false)
		f.RunPostBindPlugins(t.Context(), nil, pod, "n")
		if runtime.GC(); kept.Value() != nil {
			t.Error("want the pod freed, got it kept")
		}
		runtime.KeepAlive(f)
	})
}
