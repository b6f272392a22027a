// SPDX-License-Identifier: Apache-2.0

package host

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	schedulingv1beta1 "k8s.io/api/scheduling/v1beta1"
	"k8s.io/apimachinery/pkg/types"
	utilcache "k8s.io/apimachinery/pkg/util/cache"
	"k8s.io/apimachinery/pkg/util/sets"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/util/flowcontrol"
	featuretesting "k8s.io/component-base/featuregate/testing"
	"k8s.io/component-base/metrics/testutil"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/features"
	upstream "k8s.io/kubernetes/pkg/scheduler/backend/queue"
	"k8s.io/kubernetes/pkg/scheduler/framework"
	schedulermetrics "k8s.io/kubernetes/pkg/scheduler/metrics"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/metrics"
	"github.com/berth-scheduler/berth/host/queue"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/run/runtest"
)

// street is a running queue, with a policy for the pods of all namespaces but "u".
type street struct {
	*boundedQueue
	t      *testing.T
	handle *hosttest.Handle
	store  cache.Store
	pods   []*v1.Pod
	gates  map[string]fwk.PreEnqueuePlugin
}

// waking is a handle that reaches the queue.
type waking struct {
	fwk.Handle
	queue upstream.SchedulingQueue
}

func (w waking) Activate(logger klog.Logger, pods map[string]*v1.Pod) { w.queue.Activate(logger, pods) }

// newStreet queues a pod for each letter, which is its namespace. Those of "h" have a high priority.
// "H" is such a pod in the namespace "a", with a second policy. No policy matches "U", which is in "a", too. With GenericWorkload, each pod is a group.
func newStreet(t *testing.T, letters string) *street {
	schedulermetrics.Register()
	h, b, handle := testHost(runtest.Entry(runtest.Version(t, "p", "match: {podSelector: {matchLabels: {matched: 'true'}}}", abi.Filter)),
		runtest.Entry(runtest.Version(t, "q", "match: {podSelector: {matchLabels: {letter: H}}}", abi.Filter)))
	handle.Client = fake.NewSimpleClientset()
	handle.Factory = informers.NewSharedInformerFactory(handle.Client, 0)
	gates := map[string]fwk.PreEnqueuePlugin{Name: b}
	helps := func(klog.Logger, *v1.Pod, any, any) (fwk.QueueingHint, error) { return fwk.Queue, nil }
	q := upstream.NewPriorityQueue((&QueueSort{host: h}).Less, handle.Factory,
		upstream.WithPreEnqueuePluginMap(map[string]map[string]fwk.PreEnqueuePlugin{"": gates}),
		upstream.WithQueueingHintMapPerProfile(upstream.QueueingHintMapPerProfile{"": {framework.EventAssignedPodDelete: {{PluginName: "NodeResourcesFit", QueueingHintFn: helps}}}}),
		upstream.WithMetricsRecorder(schedulermetrics.NewMetricsAsyncRecorder(1000, time.Second, t.Context().Done())))
	q.Run(klog.Background())
	t.Cleanup(q.Close)
	h.world.Handle = waking{handle, q}
	h.gate.release()
	h.SetLeading(true)
	l := &street{boundedQueue: boundQueue(h, q), t: t, handle: handle, gates: gates, store: handle.Factory.Core().V1().Pods().Informer().GetStore()}
	for i, letter := range letters {
		pod := hosttest.Pod(fmt.Sprint("p", i))
		pod.Labels = map[string]string{"matched": fmt.Sprint(letter != 'u' && letter != 'U'), "letter": string(letter)}
		if pod.Namespace = strings.NewReplacer("H", "a", "U", "a").Replace(string(letter)); letter == 'h' || letter == 'H' {
			pod.Spec.Priority = new(int32(1))
		}
		if utilfeature.DefaultFeatureGate.Enabled(features.GenericWorkload) {
			pod.Spec.SchedulingGroup = &v1.PodSchedulingGroup{PodGroupName: &pod.Name}
			q.AddPodGroup(klog.Background(), &schedulingv1beta1.PodGroup{ObjectMeta: pod.ObjectMeta})
		}
		l.must(l.store.Add(pod))
		l.pods = append(l.pods, pod)
		l.Add(t.Context(), pod)
		time.Sleep(time.Millisecond)
	}
	return l
}

func (l *street) must(err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatal(err)
	}
}

func (l *street) next() *framework.QueuedPodInfo {
	entity, err := l.way.next(klog.Background())
	l.must(err)
	return entity.(*framework.QueuedPodInfo)
}

func TestGiveWay(t *testing.T) {
	const slow = slowAttempts/2 + time.Second
	metrics.Register()
	limited := metrics.Limits.WithLabelValues("p", metrics.LimitAttempts)
	for name, c := range map[string]struct {
		queued, slow string
		takes        time.Duration
		want         string
	}{
		"to another namespace":     {"aaaabb", "a", slow, "aabbaa"},
		"to an unmatched pod":      {"aaaau", "a", slow, "aauaa"},
		"to a lower priority":      {"bhhhh", "h", slow, "hhbhh"},
		"to other policies":        {"HHHHaa", "H", slow, "HHaaHH"},
		"whatever the policies":    {"Haaab", "Ha", slow, "Habaa"},
		"one turn for all cohorts": {"hhhhHaaa", "hHa", slow, "hhHahhaa"},
		"to nobody":                {"aaaaaa", "a", slow, "aaaaaa"},
		"unmatched pods stall":     {"uuuub", "u", slow, "uubuu"},
		"but not for less":         {strings.Repeat("u", 100) + "b", "u", stallingAttempt, strings.Repeat("u", 100) + "b"},
		"not for others' policies": {"aaaaUU", "a", slow, "aaUUaa"},
		"not for ordinary times":   {strings.Repeat("a", 1000) + "b", "a", ordinaryAttempt, strings.Repeat("a", 1000) + "b"},
		"both are slow":            {"hhhhhhaaaa", "ha", slow, "hhaahhaahh"},
		"others don't repay":       {"hhhhaabbccd", "habc", slow, "hhaabbccdhh"},
		"for as long as it took":   {"hhhhuuuu", "hu", slow, "hhuuhhuu"},
		"one attempt can do that":  {"aab", "a", time.Minute, "aba"},
	} {
		inBubble(t, name, func(t *testing.T) {
			l, got := newStreet(t, c.queued), ""
			before, _ := testutil.GetCounterMetricValue(limited)
			for range c.queued {
				p := l.next()
				if got += p.Pod.Labels["letter"]; strings.Contains(c.slow, p.Pod.Labels["letter"]) {
					time.Sleep(c.takes)
				}
				if l.Done(p.Pod.UID); p.Attempts != 1 {
					t.Errorf("pod %s: want one attempt counted, got %d", p.Pod.Name, p.Attempts)
				}
			}
			if got != c.want {
				t.Errorf("want the order %s, got %s", c.want, got)
			}
			if after, _ := testutil.GetCounterMetricValue(limited); c.want != c.queued && c.slow != "u" && after == before {
				t.Error("want it counted that others go first")
			}
			if events := strings.Join(l.handle.Events(), "\n"); strings.Contains(events, "other pods go first") != (c.want != c.queued) {
				t.Errorf("want events only about pods that gave way, got %q", events)
			}
		})
	}
}

// Each pod gets its attempt, although those before it use up the namespace's time in each round.
func TestGiveWayKeepsPlace(t *testing.T) {
	for name, c := range map[string]struct {
		grouped, ungated bool
		want             string
	}{
		"pods":                  {want: "012"},
		"groups":                {grouped: true, want: "012"},
		"pods without a gate":   {ungated: true, want: "000"},
		"groups without a gate": {grouped: true, ungated: true, want: "000"},
	} {
		inBubble(t, name, func(t *testing.T) {
			featuretesting.SetFeatureGateDuringTest(t, utilfeature.DefaultFeatureGate, features.GenericWorkload, c.grouped)
			l, got := newStreet(t, "aaa"+strings.Repeat("u", 120)), ""
			if c.ungated {
				clear(l.gates)
			}
			for len(got) < len(c.want) {
				entity, err := l.way.next(klog.Background())
				l.must(err)
				if time.Sleep(stallingAttempt); entity.GetNamespace() == "a" {
					got += strings.TrimPrefix(entity.GetName(), "p")
					time.Sleep(slowAttempts)
				}
				l.fail(entity)
				time.Sleep(7 * time.Millisecond) // groups that rested together may return a millisecond apart
			}
			if got != c.want {
				t.Errorf("want attempts for the pods %s, got %s", c.want, got)
			}
		})
	}
}

// Without a policy, a new key is 0.
func TestGiveWayKeepsKey(t *testing.T) {
	inBubble(t, "until the attempt", func(t *testing.T) {
		l := newStreet(t, "a")
		l.gates[SortName] = &QueueSort{host: l.gates[Name].(*Berth).host}
		p := l.next()
		l.way.keys.set(p.Pod, 7, time.Now())
		l.way.handBack(klog.Background(), p, 0)
		before, _ := l.way.keys.of(l.next(), p)
		l.fail(p)
		if after, _ := l.way.keys.of(p, p); before != 7 || after != 0 {
			t.Errorf("want the keys 7 and 0, got %d and %d", before, after)
		}
	})
}

// A tenant can't save a good key for later, by keeping its pod outside the queue.
func TestKeptKeyEnds(t *testing.T) {
	for outside, want := range map[time.Duration]int64{keyLinger / 2: -7, keyLinger: 0} {
		inBubble(t, outside.String(), func(t *testing.T) {
			l, missing := newStreet(t, "a"), &claims{gates: true}
			p := l.next()
			l.gates[SortName], l.gates[missing.Name()] = &QueueSort{host: l.gates[Name].(*Berth).host}, missing
			l.way.keys.set(p.Pod, -7, time.Now())
			l.way.handBack(klog.Background(), p, 0)
			time.Sleep(outside)
			missing.gates = false
			l.desk.Activate(l.pods)
			if got, _ := l.way.keys.of(l.next(), p); got != want {
				t.Errorf("want the key %d, got %d", want, got)
			}
		})
	}
}

// A group that gives way keeps its own key, but not that of an urgent member which exists for a moment.
func TestKeptKeyOfGroup(t *testing.T) {
	featuretesting.SetFeatureGateDuringTest(t, utilfeature.DefaultFeatureGate, features.GenericWorkload, true)
	for visited, want := range map[bool]int64{false: 7, true: 0} {
		inBubble(t, fmt.Sprint(visited), func(t *testing.T) {
			l := newStreet(t, "a")
			l.gates[SortName] = &QueueSort{host: l.gates[Name].(*Berth).host}
			group, err := l.Pop(klog.Background())
			l.must(err)
			l.way.keys.set(l.pods[0], 7, time.Now())
			if l.way.handBack(klog.Background(), group, 0); visited {
				urgent := l.pods[0].DeepCopy()
				urgent.UID, urgent.Spec.Priority = "urgent", new(int32(1000))
				l.way.keys.set(urgent, -1000, time.Now())
				l.way.keys.forget(urgent.UID)
			}
			group, err = l.way.next(klog.Background())
			l.must(err)
			if got, _ := l.way.keys.of(group, group); got != want {
				t.Errorf("want the key %d, got %d", want, got)
			}
		})
	}
}

// A backlog is tried again and again, between the pods of others. Its last pod gets its turn, too.
func TestLongBacklogGivesWay(t *testing.T) {
	inBubble(t, "each pod is tried", func(t *testing.T) {
		const backlog = 3 * samePace
		l, tried := newStreet(t, strings.Repeat("a", backlog)+strings.Repeat("u", 600)), sets.New[string]()
		for attempts := 0; len(tried) < backlog; {
			p := l.next()
			if time.Sleep(2 * ordinaryAttempt); p.Pod.Namespace == "a" {
				tried.Insert(p.Pod.Name)
				attempts++
			}
			if l.fail(p); attempts > 2*backlog {
				t.Fatalf("want all %d pods tried, got %d in %d attempts", backlog, len(tried), attempts)
			}
		}
	})
}

func TestKeptPlacesBounded(t *testing.T) {
	inBubble(t, "for each namespace", func(t *testing.T) {
		l := newStreet(t, "ab"+strings.Repeat("a", keptPlaces+10)+"buu")
		for range 3 { // a, b and u
			l.Done(l.next().Pod.UID)
			time.Sleep(2 * slowAttempts)
		}
		before := map[string]int{}
		for p := l.next(); p.Pod.Namespace != "u"; p = l.next() {
			before[p.Pod.Namespace]++
		}
		if before["a"] != keptPlaces || before["b"] != 1 {
			t.Errorf("want %d pods of a and one of b in their places, got %v", keptPlaces, before)
		}
	})
}

// searchedQueue counts how often it is searched.
type searchedQueue struct {
	upstream.SchedulingQueue
	searches int
}

func (q *searchedQueue) PodsInActiveQ() []*v1.Pod {
	q.searches++
	return q.SchedulingQueue.PodsInActiveQ()
}

// Pods of two namespaces alternate, and give way to those with other policies in their own namespace.
func TestFewSearchesOfQueue(t *testing.T) {
	inBubble(t, "for each namespace", func(t *testing.T) {
		l := newStreet(t, strings.Repeat("ab", 100))
		for _, namespace := range []string{"a", "b"} {
			other := hosttest.Pod("other-" + namespace)
			other.Namespace = namespace
			l.Add(t.Context(), other)
			l.way.times.Lock().cohorts.Owes(cohortOf(namespace, []string{"p"}), slowAttempts)
			l.way.times.Unlock()
		}
		q := &searchedQueue{SchedulingQueue: l.way.queue}
		l.way.queue = q
		if p := l.next().Pod; !strings.HasPrefix(p.Name, "other") || q.searches != 2 {
			t.Errorf("want another pod after 2 searches, got %s after %d", p.Name, q.searches)
		}
	})
}

// slowQueue takes a pod back after a wait for its lock.
type slowQueue struct{ upstream.SchedulingQueue }

func (q slowQueue) AddUnschedulablePodIfNotPresent(logger klog.Logger, p *framework.QueuedPodInfo, cycle int64) error {
	time.Sleep(10 * time.Millisecond)
	return q.SchedulingQueue.AddUnschedulablePodIfNotPresent(logger, p, cycle)
}

// Another tenant may hold the queue's lock while pods are handed back.
func TestWaitsForLockArentCharged(t *testing.T) {
	inBubble(t, "the turn ends", func(t *testing.T) {
		l := newStreet(t, strings.Repeat("a", 1000)+"b")
		l.way.queue = slowQueue{l.way.queue}
		l.Done(l.next().Pod.UID)
		time.Sleep(slowAttempts + time.Second)
		if p := l.next().Pod; p.Namespace != "a" {
			t.Errorf("want the backlog to go on, got a pod of %s", p.Namespace)
		}
	})
}

// A rest outlasts the timer that renews it, or an event could move the group in between.
func TestRestHasNoGap(t *testing.T) {
	featuretesting.SetFeatureGateDuringTest(t, utilfeature.DefaultFeatureGate, features.GenericWorkload, true)
	inBubble(t, "at its end", func(t *testing.T) {
		p := &places{resting: utilcache.NewExpiring()}
		pod := &v1.Pod{Spec: v1.PodSpec{SchedulingGroup: &v1.PodSchedulingGroup{PodGroupName: new("group")}}}
		p.rest([]*v1.Pod{pod}, groupRest)
		time.Sleep(groupRest + time.Millisecond)
		if !p.rests(pod) {
			t.Error("want the group to rest, got it free")
		}
	})
}

// Events don't move a resting group. It returns with its back-off, even if all its pods are replaced.
func TestRestingGroup(t *testing.T) {
	featuretesting.SetFeatureGateDuringTest(t, utilfeature.DefaultFeatureGate, features.GenericWorkload, true)
	inBubble(t, "returns", func(t *testing.T) {
		l, begun := newStreet(t, "a"), time.Now()
		b, old, heir := l.gates[Name].(*Berth), l.pods[0], l.pods[0].DeepCopy()
		entity, err := l.way.next(klog.Background())
		l.must(err)
		entity.(*framework.QueuedPodGroupInfo).UnschedulableCount = 3
		l.way.handBack(klog.Background(), entity, 0)
		if got, _ := b.hint(eventTable[0])(klog.Logger{}, old, nil, nil); got != fwk.QueueSkip {
			t.Errorf("want events skipped, got %s", got)
		}
		heir.Name, heir.UID = "heir", "heir"
		l.Add(t.Context(), heir)
		l.Delete(klog.Background(), old)
		b.host.forgetPod(old.UID)
		entity, err = l.way.next(klog.Background())
		l.must(err)
		if n, took := entity.GetUnschedulableCount(), time.Since(begun); n != 3 || took > 2*groupRest {
			t.Errorf("want it back after %s with 3 failures, got %s and %d", groupRest, took, n)
		}
	})
}

// A group's attempt may end before a pod is tried. An answer about that pod doesn't end the group's back-off.
func TestUntriedMemberBacksOff(t *testing.T) {
	featuretesting.SetFeatureGateDuringTest(t, utilfeature.DefaultFeatureGate, features.GenericWorkload, true)
	inBubble(t, "with a queue key", func(t *testing.T) {
		l := newStreet(t, "a")
		l.way.cycles.Swap(run.NewActiveSet(2, []*run.Entry{runtest.Entry(runtest.Version(t, "p", "", abi.QueueKey))}))
		entity, err := l.way.next(klog.Background())
		l.must(err)
		l.fail(entity)
		if l.desk.TryAgain("p", l.pods); len(l.PodsInActiveQ()) > 0 {
			t.Error("want the group to back off, got it back at once")
		}
	})
}

// A pod that is put off or answered late comes back by Activate, which skips the queue's back-off.
func TestBackoffBeforePreFilter(t *testing.T) {
	inBubble(t, "an earlier plugin rejects", func(t *testing.T) {
		l := newStreet(t, strings.Repeat("a", 3*queue.EarlyBurst))
		l.way.cycles.Swap(run.NewActiveSet(2, []*run.Entry{runtest.Entry(runtest.Version(t, "p", "match: {namespaces: [b]}", abi.PreEnqueue))}))
		for range l.pods {
			p := l.next()
			p.UnschedulablePlugins = sets.New("VolumeBinding")
			l.must(l.AddUnschedulablePodIfNotPresent(klog.Background(), p, l.SchedulingCycle()))
		}
		if l.desk.TryAgain("p", l.pods); len(l.PodsInActiveQ()) > len(l.pods)/2 {
			t.Errorf("want most pods to back off, got %d back at once", len(l.PodsInActiveQ()))
		}
	})
}

// fail ends an attempt with an error.
func (l *street) fail(entity framework.QueuedEntityInfo) {
	entity.ForEachPodInfo(func(p *framework.QueuedPodInfo) bool {
		l.must(l.AddUnschedulablePodIfNotPresent(klog.Background(), p, l.SchedulingCycle()))
		return true
	})
	if group, ok := entity.(*framework.QueuedPodGroupInfo); ok {
		l.must(l.AddAttemptedPodGroupIfNeeded(klog.Background(), group, l.SchedulingCycle(), fwk.NewStatus(fwk.Error)))
	}
}

// permitting is a framework that takes some time to let a pod wait.
type permitting struct {
	framework.Framework
	takes  time.Duration
	atOnce bool // else the pod waits
}

func (permitting) RunReservePluginsReserve(context.Context, fwk.CycleState, *v1.Pod, string) *fwk.Status {
	return nil
}

func (permitting) RunReservePluginsUnreserve(context.Context, fwk.CycleState, *v1.Pod, string) {}

func (p permitting) RunPermitPlugins(context.Context, fwk.CycleState, *v1.Pod, string) (map[string]time.Duration, *fwk.Status) {
	if time.Sleep(p.takes); p.atOnce {
		return nil, nil
	}
	return nil, fwk.NewStatus(fwk.Wait)
}

// TestAttemptTime has a group of 1,000 pods, of which one fails first.
func TestAttemptTime(t *testing.T) {
	for name, c := range map[string]struct {
		simulation, permit, request time.Duration
		unbound, slow               bool
	}{
		"ordinary pods":          {permit: ordinaryPlacing},
		"requests wait":          {permit: ordinaryPlacing, request: time.Minute},
		"slow after the failure": {permit: 2 * ordinaryPlacing, slow: true},
		"never bound":            {permit: ordinaryPlacing, unbound: true, slow: true},
		"no pod gets a node":     {simulation: 2 * slowAttempts, slow: true},
	} {
		inBubble(t, name, func(t *testing.T) {
			l := newStreet(t, "a")
			f, group := l.wrap(permitting{takes: c.permit}), slices.Repeat(l.pods, 1000)
			l.way.begin(group)
			time.Sleep(c.simulation)
			l.way.failed(group[0].UID, false)
			for i := 1; c.permit > 0 && i < len(group); i++ {
				time.Sleep(c.request)
				state := framework.NewCycleState()
				f.RunReservePluginsReserve(t.Context(), state, group[i], "n")
				if f.RunPermitPlugins(t.Context(), state, group[i], "n"); c.unbound {
					f.RunReservePluginsUnreserve(t.Context(), state, group[i], "n")
				}
			}
			time.Sleep(c.request)
			times := l.way.times.Lock()
			defer l.way.times.Unlock()
			if l.way.end(times); times.namespaces.Behind("a") != c.slow {
				t.Errorf("want slow %t, got a delay of %s", c.slow, times.delay)
			}
		})
	}
}

// A pod that fails on its way to its node does so after its attempt has ended, however quick that was.
func TestLateFailures(t *testing.T) {
	for name, fails := range map[string]bool{"bound": false, "unreserved": true} {
		inBubble(t, name, func(t *testing.T) {
			const backlog = 1000
			l, before := newStreet(t, strings.Repeat("a", backlog)+"b"), 0
			f := l.wrap(permitting{takes: ordinaryAttempt / 2})
			for p := l.next(); p.Pod.Namespace == "a"; before++ {
				state, placed := framework.NewCycleState(), p.Pod
				f.RunPermitPlugins(t.Context(), state, placed, "n")
				if p = l.next(); fails {
					f.RunReservePluginsUnreserve(t.Context(), state, placed, "n")
				}
			}
			if before < backlog != fails {
				t.Errorf("want the other namespace early %t, got it after %d pods", fails, before)
			}
		})
	}
}

// rejectTogether lets so many pods wait, and rejects them when nobody else is pending. It counts those that come before another pod.
func (l *street) rejectTogether(backlog int) (before int) {
	f, other := l.wrap(permitting{takes: ordinaryPlacing}), hosttest.Pod(fmt.Sprint("other-", time.Now().Unix()))
	l.Add(l.t.Context(), other)
	held, before := map[*framework.QueuedPodInfo]fwk.CycleState{}, -1
	for len(held) < backlog || before < 0 {
		if p := l.next(); p.Pod != other {
			held[p] = framework.NewCycleState()
			f.RunPermitPlugins(l.t.Context(), held[p], p.Pod, "n")
		} else {
			before = len(held)
			l.Done(p.Pod.UID)
		}
	}
	l.way.end(l.way.times.Lock())
	l.way.times.Unlock()
	for p, state := range held {
		f.RunReservePluginsUnreserve(l.t.Context(), state, p.Pod, "n")
		l.fail(p)
		l.way.writes.pods.Delete(p.Pod.UID)
	}
	return before
}

// A policy lets all its pods wait, and rejects them together. A gang that times out does the same.
func TestRejectedTogether(t *testing.T) {
	const soon, short, long = int(slowAttempts / ordinaryPlacing), 40 * time.Second, 10 * time.Minute
	type round struct {
		pause  time.Duration // after which the namespaces aren't behind any more
		before int
	}
	for name, c := range map[string]struct {
		queued string
		rounds []round
	}{
		"in each round":      {strings.Repeat("h", 1000), []round{{0, 1000}, {short, 1000}, {short, soon}, {short, soon}, {short + long, 1000}}},
		"in many namespaces": {strings.Repeat("abcdefgijklm", 400), []round{{0, 4800}, {long / 2, 12 * soon}, {2 * long, 4800}, {long, 12 * soon}}},
	} {
		inBubble(t, name, func(t *testing.T) {
			l := newStreet(t, c.queued)
			for i, r := range c.rounds {
				time.Sleep(r.pause)
				if got := l.rejectTogether(len(c.queued)); got > r.before*6/5 || got < r.before*4/5 {
					t.Errorf("round %d: want the other pod after about %d, got it after %d", i, r.before, got)
				}
			}
		})
	}
}

// Time that another namespace has wasted counts only for one whose waiting pod has lost its node, too.
func TestWastedByOthers(t *testing.T) {
	const gang, soon = 300, int(slowAttempts / ordinaryPlacing)
	for name, c := range map[string]struct {
		lostAgo        time.Duration
		matched, waits bool // the other's pod
		want           int
	}{
		"recently":            {wasterKept / 2, true, true, soon},
		"long ago":            {wasterKept, true, true, gang},
		"without a policy":    {0, false, true, gang},
		"by a failed binding": {0, true, false, gang},
	} {
		inBubble(t, name, func(t *testing.T) {
			l := newStreet(t, strings.Repeat("h", gang))
			l.way.takeBack(l.pods[0], placing{waits: true})
			time.Sleep(c.lostAgo + time.Second)
			l.way.takeBack(hosttest.PodOn("", "other", "p", map[string]string{"matched": fmt.Sprint(c.matched)}), placing{time.Hour, c.waits})
			if got := l.rejectTogether(gang); got > c.want*6/5 || got < c.want*4/5 {
				t.Errorf("want the other pod after about %d, got it after %d", c.want, got)
			}
		})
	}
}

// The attempts of "b" wait for a policy that is busy with a pod of "a".
func TestDelaysCount(t *testing.T) {
	inBubble(t, "for the pod past Permit", func(t *testing.T) {
		l, got := newStreet(t, "abab"), ""
		for i := range l.pods {
			if got += l.next().Pod.Namespace; i == 1 {
				time.Sleep(2 * slowAttempts)
				l.way.world.Delays.Add(l.pods[0], 2*slowAttempts, 0)
			}
		}
		if got != "abba" || l.way.times.Lock().namespaces.Behind("b") {
			t.Errorf("want the order abba and no blame for b, got %s", got)
		}
	})
}

// The pods of a group can be rejected in Permit before its attempt has ended. They are past Permit all the same.
func TestDelaysSincePermit(t *testing.T) {
	x := newCluster(t, settings{wasm: queueingGuest})
	q, pod, state := boundQueue(x.host, nil), hosttest.ClusterPod("a", "p"), framework.NewCycleState()
	x.host.world.Handle = knowing()
	cs := x.host.cycles.Begin(state, "berth", pod, hosttest.Nodes("n"))
	cs.Reserved.Store(true)
	(&wrapped{Framework: permitting{}, cycles: q.way.cycles, cache: &freeing{}, queue: q, way: q.way}).RunPermitPlugins(t.Context(), state, pod, "n")
	next := x.host.cycles.Begin(framework.NewCycleState(), "berth", hosttest.ClusterPod("a", "next"), hosttest.Nodes("n"))
	for range 100 { // until an attempt has had to wait
		var wg sync.WaitGroup
		cs.Ask(0, abi.Filter, func(*run.Talk) (*fwk.Status, error) {
			wg.Go(func() { next.Ask(0, abi.Filter, func(*run.Talk) (*fwk.Status, error) { return nil, nil }) })
			time.Sleep(20 * time.Millisecond) // as a call takes
			return nil, nil
		})
		if wg.Wait(); x.host.world.Delays.Take()[pod.Namespace].Pod == pod {
			return
		}
	}
	t.Error("want a delay by the pod past Permit, got none")
}

// A policy frees its states after an attempt. That time doesn't count for the next pod.
func TestEndOfCycleCounts(t *testing.T) {
	inBubble(t, "for its own attempt", func(t *testing.T) {
		l := newStreet(t, "abab")
		cycles := l.way.cycles
		set := cycles.Active.Load()
		cycles.Init(l.way.world, cycles.Refused, func(c *run.Cycle) {
			if c.Pod.Namespace == "a" {
				time.Sleep(2 * slowAttempts)
			}
		})
		cycles.Swap(set)
		got := ""
		for range l.pods {
			p := l.next()
			cycles.Begin(framework.NewCycleState(), "berth", p.Pod, nil)
			p.UnschedulablePlugins, got = sets.New(Name), got+p.Pod.Namespace
			l.must(l.AddUnschedulablePodIfNotPresent(klog.Background(), p, l.SchedulingCycle()))
		}
		if got != "abba" {
			t.Errorf("want the order abba, got %s", got)
		}
	})
}

func TestRepeatedFailures(t *testing.T) {
	const unsorted = "no plugin asks for keys"
	for name, c := range map[string]struct {
		by            string
		point         abi.Point
		write         time.Duration
		again, behind bool
	}{
		"a policy orders the queue": {"NodePorts", abi.QueueKey, ordinaryAttempt, true, true},
		unsorted:                    {"NodePorts", abi.QueueKey, ordinaryAttempt, true, false},
		"first failures":            {Name, abi.Filter, ordinaryAttempt, false, false},
		"new pods may come first":   {"NodePorts", abi.QueueKey, ordinaryAttempt, false, true},
		"the status stays":          {"NodePorts", abi.QueueKey, 0, true, false},
		"the queue's own order":     {"NodePorts", abi.Filter, ordinaryAttempt, true, false},
		"no plugin is named":        {"", abi.Filter, ordinaryAttempt, true, true},
		"a policy makes no room":    {"NodePorts", abi.PostFilter, ordinaryAttempt, true, true},
		"a policy activates":        {"NodePorts", abi.PreFilter, ordinaryAttempt, true, true},
		"a policy lets pods wait":   {"NodePorts", abi.Permit, ordinaryAttempt, true, true},
		"a policy rejects":          {Name, abi.Filter, ordinaryAttempt, true, true},
	} {
		inBubble(t, name, func(t *testing.T) {
			l := newStreet(t, strings.Repeat("a", 300)+"b")
			e := runtest.Entry(runtest.Version(t, "p", "", c.point))
			if c.point == abi.PreFilter {
				e.Version.Desc.Intents = []string{abi.IntentActivate}
			}
			l.way.keys.enabled.Store(name != unsorted)
			l.way.cycles.Swap(run.NewActiveSet(2, []*run.Entry{e}))
			before := 0
			for p := l.next(); p.Pod.Namespace == "a"; p = l.next() {
				p.UnschedulablePlugins = sets.New(strings.Fields(c.by)...)
				if before++; c.again {
					p.Pod.Status.Conditions = []v1.PodCondition{{Type: v1.PodScheduled}}
				}
				l.must(l.AddUnschedulablePodIfNotPresent(klog.Background(), p, l.SchedulingCycle()))
				time.Sleep(c.write)
			}
			if before < 300 != c.behind {
				t.Errorf("want the other namespace early %t, got it after %d pods", c.behind, before)
			}
		})
	}
}

// preempting is a framework whose preemption is a function.
type preempting struct {
	framework.Framework
	preempt func(*v1.Pod) *fwk.Status
}

func (f preempting) RunPostFilterPlugins(_ context.Context, _ fwk.CycleState, pod *v1.Pod, _ fwk.NodeToStatusReader) (*fwk.PostFilterResult, *fwk.Status) {
	return nil, f.preempt(pod)
}

// The queue doesn't learn what a policy answers in the dry runs of preemption, but the pod's status has it.
func TestFailuresInPreemption(t *testing.T) {
	for _, code := range []fwk.Code{fwk.Unschedulable, fwk.Error} {
		inBubble(t, code.String(), func(t *testing.T) {
			l, begun := newStreet(t, strings.Repeat("a", 1000)+"b"), time.Now()
			f := &wrapped{way: l.way, Framework: preempting{preempt: func(pod *v1.Pod) *fwk.Status {
				if code == fwk.Unschedulable {
					l.desk.Rejections.Add(pod, l.way.cycles.Active.Load().Entries[0])
				}
				return fwk.NewStatus(code)
			}}}
			for p := l.next(); p.Pod.Namespace == "a"; p = l.next() {
				f.RunPostFilterPlugins(t.Context(), framework.NewCycleState(), p.Pod, nil)
				p.Attempts, p.UnschedulablePlugins = 2, sets.New("NodePorts")
				l.must(l.AddUnschedulablePodIfNotPresent(klog.Background(), p, l.SchedulingCycle()))
				time.Sleep(ordinaryAttempt)
			}
			if took := time.Since(begun); took > slowAttempts+time.Second {
				t.Errorf("want the other namespace after about %s, got %s", slowAttempts, took)
			}
		})
	}
}

// A pod at the API server's size limit never gets a condition, and each write takes long to fail.
// A pod whose status stays needs no write.
func TestFailuresCountInFull(t *testing.T) {
	for name, c := range map[string]struct{ attempt, write time.Duration }{
		"slow writes":    {write: 400 * time.Millisecond},
		"quick attempts": {attempt: ordinaryAttempt / 2},
	} {
		inBubble(t, name, func(t *testing.T) {
			l, begun := newStreet(t, strings.Repeat("a", 1000)+"b"), time.Now()
			for p := l.next(); p.Pod.Namespace == "a"; p = l.next() {
				time.Sleep(c.attempt)
				p.Attempts, p.UnschedulablePlugins = 2, sets.New(Name)
				l.must(l.AddUnschedulablePodIfNotPresent(klog.Background(), p, l.SchedulingCycle()))
				time.Sleep(c.write)
			}
			if took := time.Since(begun); took > slowAttempts+time.Second {
				t.Errorf("want the other namespace after about %s, got %s", slowAttempts, took)
			}
		})
	}
}

// Pods fail for the first time.
func TestSlowStatus(t *testing.T) {
	for name, c := range map[string]struct {
		takes  time.Duration
		of     types.UID
		qps    float32
		behind bool
		letter string
	}{
		"large pods":            {takes: time.Second, qps: 50, behind: true},
		"ordinary pods":         {takes: ordinaryWrite, qps: 50},
		"a long wait for turns": {qps: 1},
		"unmatched pods":        {takes: time.Second, qps: 50, letter: "U"},
		"an earlier attempt's":  {takes: time.Second, qps: 50, of: "other"},
	} {
		inBubble(t, name, func(t *testing.T) {
			l, before := newStreet(t, strings.Repeat(cmp.Or(c.letter, "a"), 300)+"b"), 0
			q := &l.gates[Name].(*Berth).host.requests
			q.next, q.lanes.Rate = slowServer{takes: c.takes}, flowcontrol.NewTokenBucketRateLimiter(c.qps, 1)
			for p := l.next(); p.Pod.Namespace == "a"; p = l.next() {
				l.fail(p)
				ctx := context.WithValue(t.Context(), failedPod{}, cmp.Or(c.of, p.Pod.UID))
				_, err := q.RoundTrip(httptest.NewRequestWithContext(ctx, http.MethodPatch, "/", nil))
				l.must(err)
				before++
			}
			if before < 300 != c.behind {
				t.Errorf("want the other namespace early %t, got it after %d pods", c.behind, before)
			}
		})
	}
}

func TestHigherPriorityKeepsWay(t *testing.T) {
	inBubble(t, "until it is slow itself", func(t *testing.T) {
		l := newStreet(t, "aab")
		l.Done(l.next().Pod.UID)
		time.Sleep(2 * slowAttempts)
		for _, name := range []string{"high-1", "high-2", "high-3"} {
			pod := hosttest.Pod(name)
			pod.Namespace, pod.Labels, pod.Spec.Priority = "a", l.pods[0].Labels, new(int32(1))
			l.must(l.store.Add(pod))
			l.Add(t.Context(), pod)
			time.Sleep(time.Millisecond)
		}
		for _, want := range []string{"high-1", "high-2", l.pods[2].Name} {
			if got := l.next().Pod.Name; got != want {
				t.Fatalf("want %s, got %s", want, got)
			}
			time.Sleep(slowPriority * 2 / 3)
		}
	})
}

func TestOneWritePerPod(t *testing.T) {
	for _, namespace := range []string{"a", "u"} {
		inBubble(t, namespace, func(t *testing.T) {
			l, begun := newStreet(t, namespace), time.Now()
			f, state, p := l.wrap(permitting{}), framework.NewCycleState(), l.next()
			f.RunPermitPlugins(t.Context(), state, p.Pod, "n")
			f.RunReservePluginsUnreserve(t.Context(), state, p.Pod, "n")
			fail := l.way.writing(func(context.Context, framework.Framework, *framework.QueuedPodInfo, *fwk.Status, *fwk.NominatingInfo, time.Time) {
				_ = l.AddUnschedulablePodIfNotPresent(klog.Background(), p, l.SchedulingCycle())
				time.Sleep(time.Minute)
			})
			go fail(t.Context(), nil, p, nil, nil, begun)
			time.AfterFunc(30*time.Second, func() { l.Add(t.Context(), hosttest.Pod("other")) })
			for _, want := range []time.Duration{30 * time.Second, time.Minute} {
				if p := l.next(); time.Since(begun).Truncate(5*time.Second) != want {
					t.Errorf("pod %s: want an attempt after %s, got %s", p.Pod.Name, want, time.Since(begun))
				}
			}
		})
	}
}

func TestGiveWayToChanges(t *testing.T) {
	inBubble(t, "the queue has missed them", func(t *testing.T) {
		l := newStreet(t, "aaaaab")
		l.Done(l.next().Pod.UID)
		time.Sleep(time.Minute)
		bound, replaced, changed := l.pods[2].DeepCopy(), l.pods[3].DeepCopy(), l.pods[4].DeepCopy()
		bound.Spec.NodeName, replaced.UID, changed.ResourceVersion = "n", "another", "2"
		l.must(l.store.Replace([]any{bound, replaced, changed, l.pods[5]}, ""))
		l.Done(l.next().Pod.UID)
		if got, _ := l.PendingPods(); len(got) != 1 || got[0] != changed || len(l.InFlightPods()) > 0 {
			t.Errorf("want only the changed pod left, got %d pods and %d in flight", len(got), len(l.InFlightPods()))
		}
	})
	inBubble(t, "a nomination stays", func(t *testing.T) {
		l := newStreet(t, "aab")
		l.Done(l.next().Pod.UID)
		l.AddNominatedPod(klog.Background(), &framework.PodInfo{Pod: l.pods[1]}, &fwk.NominatingInfo{NominatingMode: fwk.ModeOverride, NominatedNodeName: "n"})
		time.Sleep(time.Minute)
		if got := l.next().Pod; got != l.pods[2] || len(l.NominatedPodsForNode("n")) != 1 {
			t.Errorf("want the other pod first and one nominated, got %s and %d", got.Name, len(l.NominatedPodsForNode("n")))
		}
	})
	inBubble(t, "a slow API server is nobody's fault", func(t *testing.T) {
		l := newStreet(t, "aab")
		l.must(l.AddUnschedulablePodIfNotPresent(klog.Background(), l.next(), l.SchedulingCycle()))
		time.Sleep(time.Minute)
		if got := l.next().Pod; got != l.pods[1] {
			t.Errorf("want the next pod in line, got %s", got.Name)
		}
	})
}
