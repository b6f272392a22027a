// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	featuretesting "k8s.io/component-base/featuregate/testing"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/features"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/host/evictor"
	"github.com/berth-scheduler/berth/host/run"
)

// lockedOut gates pods with the label gated until a time.
type lockedOut time.Time

func (lockedOut) Name() string { return "LockedOut" }

func (until lockedOut) PreEnqueue(_ context.Context, pod *v1.Pod) *fwk.Status {
	if pod.Labels["gated"] != "" && time.Now().Before(time.Time(until)) {
		return fwk.NewStatus(fwk.UnschedulableAndUnresolvable)
	}
	return nil
}

// reject ends the next attempt as the scheduler does, with a change of the nomination.
func (l *street) reject(change *fwk.NominatingInfo) {
	p := l.next()
	p.Pod, p.UnschedulablePlugins = l.way.current(p.Pod), sets.New("NodeResourcesFit")
	l.must(l.AddUnschedulablePodIfNotPresent(klog.Background(), p, l.SchedulingCycle()))
	l.AddNominatedPod(klog.Background(), p.PodInfo, change)
}

func nominate(node string) *fwk.NominatingInfo {
	return &fwk.NominatingInfo{NominatingMode: fwk.ModeOverride, NominatedNodeName: node}
}

// edit changes the first pod.
func (l *street) edit(change func(*v1.Pod)) {
	before, after := l.pods[0], l.pods[0].DeepCopy()
	change(after)
	l.must(l.store.Update(after))
	l.pods[0] = after
	l.Update(l.t.Context(), before, after)
}

func (l *street) nominated() bool { return len(l.NominatedPodsForNode("n")) > 0 }

func TestNominationLapses(t *testing.T) {
	const long = 3 * nominationLease
	gate := func(pod *v1.Pod) { pod.Labels["gated"] = "true" }
	for name, c := range map[string]struct {
		edit     func(*v1.Pod)
		set      func(*street)
		gatedFor time.Duration
		after    time.Duration
		lapses   bool
	}{
		"deleted":               {edit: func(pod *v1.Pod) { pod.DeletionTimestamp = new(metav1.Now()) }, after: 2 * sweepEvery, lapses: true},
		"gated":                 {edit: gate, gatedFor: time.Hour, after: nominationLease + 2*sweepEvery, lapses: true},
		"gated for less":        {edit: gate, gatedFor: nominationLease / 2, after: long},
		"not yet":               {edit: gate, gatedFor: time.Hour, after: nominationLease - 2*sweepEvery},
		"nobody takes its turn": {edit: func(*v1.Pod) {}, after: long},
		"a policy evicts for it": {edit: gate, gatedFor: time.Hour, after: long, set: func(l *street) {
			l.evictor.Close() // so that the evictions never end
			l.evictor.Start(&evictor.Preemption{Handle: l.handle, Pods: l.pods[:1]})
		}},
		"it evicts": {edit: gate, gatedFor: time.Hour, after: long, set: func(l *street) {
			l.preemptions = append(l.preemptions, l.gates["LockedOut"])
		}},
		"a standby":            {edit: gate, gatedFor: time.Hour, after: long, set: func(l *street) { l.gates[Name].(*Berth).host.SetLeading(false) }},
		"policies are loading": {edit: gate, gatedFor: time.Hour, after: long, set: func(l *street) { l.gates[Name].(*Berth).host.gate.open.Store(false) }},
		"the last policy is gone": {edit: gate, gatedFor: time.Hour, after: nominationLease + 2*sweepEvery, lapses: true, set: func(l *street) {
			l.way.cycles.Swap(run.NewActiveSet(2, nil))
		}},
		"no policy": {edit: gate, gatedFor: time.Hour, after: long, set: func(l *street) { l.way.cycles.Active.Store(&run.ActiveSet{}) }},
	} {
		inBubble(t, name, func(t *testing.T) {
			l := newStreet(t, "ab")
			if l.gates["LockedOut"] = lockedOut(time.Now().Add(c.gatedFor)); c.set != nil {
				c.set(l)
			}
			l.reject(nominate("n"))
			l.reject(nil)
			l.edit(func(pod *v1.Pod) { pod.Status.NominatedNodeName = "n"; c.edit(pod) })
			for end := time.Now().Add(c.after); time.Now().Before(end); time.Sleep(sweepEvery / 3) {
				l.edit(func(*v1.Pod) {}) // which neither renews the nomination nor brings it back
			}
			if l.nominated() == c.lapses {
				t.Fatalf("want it to lapse: %t, got the opposite", c.lapses)
			}
			if l.inLine().Has(l.pods[1].UID) != c.lapses {
				t.Errorf("want the other pod tried again: %t, got the opposite", c.lapses)
			}
			if events, want := strings.Join(l.handle.Events(), "\n"), c.lapses && c.gatedFor > 0; strings.Contains(events, lapsedReason) != want {
				t.Errorf("want an event: %t, got %q", want, events)
			}
			l.Delete(klog.Background(), l.pods[0])
			defer l.nominations.Unlock()
			if n := l.nominations.Lock(); len(n.held)+len(n.ended) > 0 {
				t.Error("want nothing kept of a pod that is gone")
			}
		})
	}
}

// No policy has rejected a pod that it nominates. If the pod doesn't preempt, kube-scheduler never ends its nomination.
func TestNominationEndsWithPolicy(t *testing.T) {
	for name, c := range map[string]struct {
		left func(p, q run.Entry) []*run.Entry
		ends bool
	}{
		"all are deleted":  {func(_, _ run.Entry) []*run.Entry { return nil }, true},
		"one is deleted":   {func(_, q run.Entry) []*run.Entry { return []*run.Entry{&q} }, true},
		"one is suspended": {func(p, q run.Entry) []*run.Entry { p.Suspend = true; return []*run.Entry{&p, &q} }, true},
		"all stay":         {func(p, q run.Entry) []*run.Entry { return []*run.Entry{&p, &q} }, false},
	} {
		inBubble(t, name, func(t *testing.T) {
			l := newStreet(t, "a")
			l.reject(nominate("n"))
			l.edit(func(pod *v1.Pod) { pod.Status.NominatedNodeName, pod.Spec.PreemptionPolicy = "n", new(v1.PreemptNever) })
			before := l.way.cycles.Active.Load().Entries
			l.way.cycles.Swap(run.NewActiveSet(2, c.left(*before[0], *before[1])))
			if time.Sleep(2 * sweepEvery); l.inLine().Has(l.pods[0].UID) != c.ends {
				t.Fatalf("want the pod tried again: %t, got the opposite", c.ends)
			}
			if !c.ends {
				return
			}
			fail := l.tidying(nil, func(_ context.Context, _ framework.Framework, p *framework.QueuedPodInfo, _ *fwk.Status, change *fwk.NominatingInfo, _ time.Time) {
				l.AddNominatedPod(klog.Background(), p.PodInfo, change)
			})
			fail(t.Context(), nil, l.next(), fwk.NewStatus(fwk.Unschedulable), nil, time.Now())
			if l.edit(func(*v1.Pod) {}); l.nominated() {
				t.Error("want the nomination ended")
			}
		})
	}
}

// The status loses its node when the pod has already been nominated to the next one.
func TestLateEndOfEarlierNomination(t *testing.T) {
	for earlier, stays := range map[string]bool{"other": true, "n": false} {
		inBubble(t, earlier, func(t *testing.T) {
			l := newStreet(t, "a")
			l.edit(nominee(earlier))
			l.reject(nominate("n"))
			if l.edit(nominee("")); l.nominated() != stays {
				t.Errorf("want the room on n kept: %t, got the opposite", stays)
			}
		})
	}
}

// An attempt moves a nomination from "old" to "n". Events with the old node come before the one with the new node.
func TestLateEventOfEarlierNomination(t *testing.T) {
	for name, c := range map[string]struct {
		again  bool // a further attempt sees the new node in the status
		events [][2]string
		want   string
	}{
		"it sets the old node":           {false, [][2]string{{"", "old"}}, "n"},
		"it changes something else":      {false, [][2]string{{"", "old"}, {"old", "old"}}, "n"},
		"after a further attempt":        {true, [][2]string{{"", "old"}}, "n"},
		"another component names a node": {false, [][2]string{{"", "other"}}, "other"},
		"it then names the old node":     {false, [][2]string{{"", "n"}, {"other", "old"}}, "old"}, // joined events
	} {
		inBubble(t, name, func(t *testing.T) {
			l := newStreet(t, "a")
			l.must(l.store.Update(nominatedTo("old", l.pods[0])))
			if l.reject(nominate("n")); c.again {
				l.must(l.store.Update(nominatedTo("n", l.pods[0])))
				l.Activate(klog.Background(), map[string]*v1.Pod{"": l.pods[0]})
				l.reject(nil)
			}
			for _, e := range c.events {
				l.Update(t.Context(), nominatedTo(e[0], l.pods[0]), nominatedTo(e[1], l.pods[0]))
			}
			for _, node := range []string{"old", "n", "other"} {
				if kept := len(l.NominatedPodsForNode(node)) > 0; kept != (node == c.want) {
					t.Errorf("want room kept only on %s, got %t for %s", c.want, kept, node)
				}
			}
		})
	}
}

// The patch for the new node has failed, so the status still has the old one when the nomination lapses.
func TestReplacedNominationStaysAway(t *testing.T) {
	inBubble(t, "", func(t *testing.T) {
		l := newStreet(t, "a")
		l.gates["LockedOut"] = lockedOut(time.Now().Add(time.Hour))
		l.edit(nominee("old"))
		l.reject(nominate("n"))
		l.edit(func(pod *v1.Pod) { pod.Labels["gated"] = "true" })
		time.Sleep(nominationLease + 2*sweepEvery)
		if l.edit(func(*v1.Pod) {}); l.nominated() || len(l.NominatedPodsForNode("old")) > 0 {
			t.Error("want no room kept on either node")
		}
	})
}

func TestAttemptSeesNominationBeforeItsEvent(t *testing.T) {
	for name, c := range map[string]struct {
		before        func(*street)
		written, want string
	}{
		"its own":        {func(l *street) { l.reject(nominate("n")) }, "n", "n"},
		"not written":    {func(l *street) { l.reject(nominate("n")) }, "", ""},
		"another's":      {func(*street) {}, "n", "n"},
		"cleared":        {func(l *street) { l.edit(nominee("n")) }, "", ""},
		"of a lost node": {func(l *street) { l.lostNode(l.pods[0], "n") }, "n", ""},
	} {
		inBubble(t, name, func(t *testing.T) {
			l := newStreet(t, "a")
			c.before(l)
			queued := l.pods[0].Status.NominatedNodeName
			l.must(l.store.Update(nominatedTo(c.written, l.pods[0])))
			l.Activate(klog.Background(), map[string]*v1.Pod{"": l.pods[0]})
			if got := l.next().Pod.Status.NominatedNodeName; got != c.want || l.pods[0].Status.NominatedNodeName != queued {
				t.Errorf("want %q in a copy of the pod, got %q", c.want, got)
			}
		})
	}
}

// A scheduler whose profiles have none of our plugins is wrapped, too.
func TestNominationWithoutPlugins(t *testing.T) {
	inBubble(t, "", func(t *testing.T) {
		l := newStreet(t, "a")
		l.way.world.Handle = nil
		l.edit(nominee("n"))
		if time.Sleep(2 * nominationLease); !l.nominated() {
			t.Error("want the nomination kept")
		}
	})
}

// The scheduler ends a nomination, but the patch of the status fails. Only the scheduler can nominate the pod again.
func TestClearedNominationStays(t *testing.T) {
	inBubble(t, "", func(t *testing.T) {
		l := newStreet(t, "a")
		l.edit(nominee("n"))
		for i, c := range []struct {
			change *fwk.NominatingInfo
			want   bool
		}{{nil, true}, {nominate(""), false}, {nil, false}, {nominate("n"), true}} {
			l.Activate(klog.Background(), map[string]*v1.Pod{"": l.pods[0]})
			l.reject(c.change)
			if l.edit(func(*v1.Pod) {}); l.nominated() != c.want {
				t.Errorf("attempt %d: want it nominated: %t, got the opposite", i, c.want)
			}
		}
	})
}

// The status shows the node of a wait only after the pod has lost it.
func TestLostNodeIsNoNomination(t *testing.T) {
	inBubble(t, "", func(t *testing.T) {
		l, state := newStreet(t, "a"), framework.NewCycleState()
		l.edit(nominee("earlier"))
		f, pod := l.wrap(permitting{}), l.pods[0]
		l.gates[Name].(*Berth).host.cycles.Begin(state, "berth", pod, nil)
		f.RunPermitPlugins(t.Context(), state, pod, "n")
		f.RunReservePluginsUnreserve(t.Context(), state, pod, "n")
		l.way.writes.pods.Clear()
		l.reject(nominate(""))
		if l.edit(nominee("n")); l.nominated() {
			t.Error("want no nomination, got one")
		}
	})
}

// The owner can make a pod too large for the patch of its status. Its room is for others as soon as the nomination ends.
func TestUnshownNominationEnds(t *testing.T) {
	again := func(change *fwk.NominatingInfo) func(*street) {
		return func(l *street) {
			l.Activate(klog.Background(), map[string]*v1.Pod{"": l.pods[0]})
			l.reject(change)
		}
	}
	cleared := func(status string) func(*street) {
		return func(l *street) {
			l.edit(nominee("n"))
			again(nominate(""))(l)
			l.edit(nominee(status))
		}
	}
	for name, c := range map[string]struct {
		end   func(*street)
		wakes bool
	}{
		"deleted":       {func(l *street) { l.Delete(klog.Background(), l.pods[0]) }, true},
		"gone first":    {func(l *street) { l.must(l.store.Delete(l.pods[0])) }, true}, // from the informer, before the queue hears of it
		"cleared":       {again(nominate("")), true},
		"still shown":   {cleared("n"), true},
		"patched":       {cleared(""), false}, // the scheduler's handler wakes it
		"another node":  {again(nominate("m")), true},
		"the same node": {again(nominate("n")), false},
		"no policy":     {func(l *street) { l.way.cycles.Active.Store(run.NewActiveSet(1, nil)); again(nominate(""))(l) }, false},
	} {
		inBubble(t, name, func(t *testing.T) {
			l := newStreet(t, "ab")
			l.reject(nominate("n"))
			l.reject(nil)
			c.end(l)
			if time.Sleep(2 * sweepEvery); l.inLine().Has(l.pods[1].UID) != c.wakes {
				t.Errorf("want the other pod tried again: %t, got the opposite", c.wakes)
			}
		})
	}
}

// A pod of a higher priority ends the nomination while the pod is handed back.
func TestNominationClearedInFlight(t *testing.T) {
	inBubble(t, "", func(t *testing.T) {
		l := newStreet(t, "a")
		l.edit(nominee("n"))
		p, err := l.Pop(klog.Background())
		l.must(err)
		l.edit(func(pod *v1.Pod) { pod.Status.NominatedNodeName, pod.ResourceVersion = "", "7" })
		if l.way.handBack(klog.Background(), p, 0); l.nominated() {
			t.Error("want the nomination ended")
		}
	})
}

// A preemptor that waits for slow victims leaves its nomination as it is, and no policy is asked.
func TestLapsedNominationStaysAway(t *testing.T) {
	inBubble(t, "", func(t *testing.T) {
		l := newStreet(t, "a")
		l.gates["LockedOut"] = lockedOut(time.Now().Add(2 * nominationLease))
		l.reject(nominate("n"))
		l.edit(func(pod *v1.Pod) { pod.Status.NominatedNodeName, pod.Labels["gated"] = "n", "true" })
		stored := l.handle.Client.CoreV1().Pods("a")
		_, err := stored.Create(t.Context(), l.pods[0], metav1.CreateOptions{})
		l.must(err)
		time.Sleep(2 * nominationLease)
		if now, err := stored.Get(t.Context(), l.pods[0].Name, metav1.GetOptions{}); err != nil || now.Status.NominatedNodeName != "" {
			t.Errorf("want no nomination for the next scheduler, got %q and %v", now.Status.NominatedNodeName, err)
		}
		lapsed := !l.nominated() // the informer doesn't show that patch, as if it had failed
		l.Activate(klog.Background(), map[string]*v1.Pod{"": l.pods[0]})
		if l.reject(nil); !lapsed || l.nominated() {
			t.Errorf("want it lapsed and not back, got %t and %t", lapsed, !l.nominated())
		}
		if !l.nominatedInVain(l.way.current(l.pods[0]), nil) {
			t.Error("want the node taken out of the pod's status")
		}
	})
}

func TestNominationsOfGroups(t *testing.T) {
	featuretesting.SetFeatureGateDuringTest(t, utilfeature.DefaultFeatureGate, features.GenericWorkload, true)
	inBubble(t, "it gives way", func(t *testing.T) {
		l := newStreet(t, "a")
		l.edit(nominee("n"))
		time.Sleep(sweepEvery / 3)
		for end := time.Now().Add(2 * nominationLease); time.Now().Before(end); {
			group, err := l.Pop(klog.Background())
			l.must(err)
			l.way.handBack(klog.Background(), group, 0)
		}
		if !l.nominated() {
			t.Error("want the nomination kept")
		}
	})
	inBubble(t, "a member is replaced during its attempt", func(t *testing.T) {
		l := newStreet(t, "a")
		old, _ := framework.NewPodInfo(l.pods[0].DeepCopy())
		old.Pod.UID = "old"
		l.AddNominatedPod(klog.Background(), old, nominate("n"))
		before := l.nominated()
		if time.Sleep(2 * sweepEvery); !before || l.nominated() {
			t.Errorf("want the nomination only at first, got %t and %t", before, l.nominated())
		}
	})
}
