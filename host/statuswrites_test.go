// SPDX-License-Identifier: Apache-2.0

package host

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/util/flowcontrol"
	featuretesting "k8s.io/component-base/featuregate/testing"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/features"
	"k8s.io/kubernetes/pkg/scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/util"

	"github.com/berth-scheduler/berth/host/run"
)

// slowServer takes its time for each request. Its answer can be read only until the request ends.
type slowServer struct {
	takes time.Duration
	code  int
}

func (s slowServer) RoundTrip(r *http.Request) (*http.Response, error) {
	select {
	case <-time.After(s.takes):
		return &http.Response{StatusCode: s.code, Body: io.NopCloser(endingBody{r})}, nil
	case <-r.Context().Done():
		return nil, r.Context().Err()
	}
}

type endingBody struct{ *http.Request }

func (b endingBody) Read(p []byte) (int, error) {
	time.Sleep(time.Nanosecond)
	n, err := b.Body.Read(p)
	return n, cmp.Or(b.Context().Err(), err)
}

// failOn ends an attempt as the scheduler does.
func (l *street) failOn(server http.RoundTripper, p *framework.QueuedPodInfo) (took time.Duration, err error) {
	j := l.limited()
	j.next, j.way = server, l.way
	cycle, end := context.WithCancel(j.ctx)
	defer end()
	l.way.writing(func(ctx context.Context, _ framework.Framework, _ *framework.QueuedPodInfo, _ *fwk.Status, _ *fwk.NominatingInfo, _ time.Time) {
		l.must(l.AddUnschedulablePodIfNotPresent(klog.Background(), p, l.SchedulingCycle()))
		j.ctx = ctx
		_, took, err = j.send(http.MethodPatch, "/api/v1/namespaces/"+p.Pod.Namespace+"/pods/"+p.Pod.Name+"/status")
	})(cycle, nil, p, nil, nil, time.Now())
	return took.Truncate(time.Millisecond), err
}

// The scheduler doesn't wait for a slow status, but the pod does.
func TestStatusBesideCycle(t *testing.T) {
	for name, c := range map[string]struct{ server, handler, pod time.Duration }{
		"quick":        {writeInCycle / 2, writeInCycle / 2, 0},
		"slow":         {time.Minute, writeInCycle, time.Minute},
		"no answer":    {time.Hour, writeInCycle, longestWrite},
		"no policy":    {time.Minute, time.Minute, time.Minute},
		"after Permit": {time.Minute, time.Minute, time.Minute},
	} {
		inBubble(t, name, func(t *testing.T) {
			l := newStreet(t, "a")
			p, begun := l.next(), time.Now()
			switch name {
			case "no policy":
				l.way.cycles.Swap(run.NewActiveSet(2, nil))
			case "after Permit":
				l.way.writes.expect(p.Pod)
			}
			if took, err := l.failOn(slowServer{c.server, http.StatusOK}, p); took != c.handler || (err == nil) != (took == c.server) {
				t.Errorf("want a wait of %s, got %s and %v", c.handler, took, err)
			}
			if l.next(); time.Since(begun).Truncate(5*time.Second) != c.pod {
				t.Errorf("want the pod's next attempt after %s, got %s", c.pod, time.Since(begun))
			}
		})
	}
}

// A pod that waits for an event is tried again if the API server was too busy for its status.
func TestSlowWriteFails(t *testing.T) {
	for code, soon := range map[int]bool{http.StatusOK: false, http.StatusGatewayTimeout: false, http.StatusTooManyRequests: true} {
		inBubble(t, http.StatusText(code), func(t *testing.T) {
			l := newStreet(t, "a")
			p, begun := l.next(), time.Now()
			go l.desk.Waker.Run(t.Context())
			p.UnschedulablePlugins = sets.New("NodeResourcesFit")
			_, _ = l.failOn(slowServer{2 * writeInCycle, code}, p)
			if l.next(); time.Since(begun) < time.Minute != soon {
				t.Errorf("want the next attempt soon: %t, got it after %s", soon, time.Since(begun))
			}
		})
	}
}

// refusingServer answers with an error, by default an internal one, and counts the requests.
type refusingServer struct {
	takes    time.Duration
	why      string
	code     int
	requests atomic.Int32
}

func (s *refusingServer) RoundTrip(*http.Request) (*http.Response, error) {
	s.requests.Add(1)
	time.Sleep(s.takes)
	code := cmp.Or(s.code, http.StatusInternalServerError)
	body := fmt.Sprintf(`{"kind":"Status","apiVersion":"v1","status":"Failure","code":%d,"message":%q}`, code, s.why)
	return &http.Response{StatusCode: code, Header: http.Header{"Content-Type": {"application/json"}}, Body: io.NopCloser(strings.NewReader(body))}, nil
}

// The status of a pod that has no room for it is sent once. The pod then waits for an event.
func TestStatusWithoutRoom(t *testing.T) {
	const etcd, grpc = "etcdserver: request is too large", "rpc error: code = ResourceExhausted desc = trying to send message larger than max (3 vs. 2)"
	for name, c := range map[string]struct {
		takes    time.Duration
		why      string
		requests int32
		soon     bool
	}{
		"quick":               {ordinaryWrite, etcd, 1, false},
		"larger limit":        {ordinaryWrite, grpc, 1, false},
		"slow":                {2 * writeInCycle, etcd, 1, false},
		"another error":       {ordinaryWrite, "etcdserver: leader changed", 4, false},
		"another error, slow": {2 * writeInCycle, "etcdserver: leader changed", 1, true},
	} {
		inBubble(t, name, func(t *testing.T) {
			l, server := newStreet(t, "u"), &refusingServer{takes: c.takes, why: c.why}
			j := l.limited()
			j.next, j.way, j.lanes.Rate = server, l.way, flowcontrol.NewFakeAlwaysRateLimiter()
			client := kubernetes.NewForConfigOrDie(&rest.Config{Host: "http://server" + proxied, Transport: j.requests, QPS: -1})
			p, begun := l.next(), time.Now()
			go l.desk.Waker.Run(t.Context())
			p.UnschedulablePlugins = sets.New("NodeResourcesFit")
			l.way.writing(func(ctx context.Context, _ framework.Framework, _ *framework.QueuedPodInfo, _ *fwk.Status, _ *fwk.NominatingInfo, _ time.Time) {
				l.must(l.AddUnschedulablePodIfNotPresent(klog.Background(), p, l.SchedulingCycle()))
				_ = util.PatchPodStatus(ctx, client, p.Pod.Name, p.Pod.Namespace, nil, &v1.PodStatus{Message: "no node"})
			})(t.Context(), nil, p, nil, nil, time.Now())
			if got := server.requests.Load(); got != c.requests {
				t.Errorf("want %d requests, got %d in %s", c.requests, got, time.Since(begun))
			}
			if l.next(); time.Since(begun) < time.Minute != c.soon {
				t.Errorf("want the next attempt soon: %t, got it after %s", c.soon, time.Since(begun))
			}
		})
	}
}

// A tenant can choose labels that no policy matches. Its slow writes still count if its objects are large.
func TestBulkyStatus(t *testing.T) {
	for name, c := range map[string]struct {
		takes  time.Duration
		answer string
		behind bool
	}{
		"slow API server": {writeInCycle / 2, "small", false},
		"large and quick": {stallingAttempt, strings.Repeat("x", bulkyObject), false},
		"large":           {writeInCycle / 2, strings.Repeat("x", bulkyObject), true},
		"large and late":  {2 * writeInCycle, strings.Repeat("x", bulkyObject), true},
		"no room":         {writeInCycle / 2, "request is too large", true},
		"invalid":         {writeInCycle / 2, "small", true},
	} {
		inBubble(t, name, func(t *testing.T) {
			const pods = 50
			l, before := newStreet(t, strings.Repeat("u", pods)+"b"), 0
			for p := l.next(); p.Pod.Namespace == "u"; p = l.next() {
				p.UnschedulablePlugins = sets.New("NodeResourcesFit")
				_, _ = l.failOn(&refusingServer{takes: c.takes, why: c.answer, code: map[string]int{"invalid": http.StatusUnprocessableEntity}[name]}, p)
				before++
			}
			if before < pods != c.behind {
				t.Errorf("want the other namespace early %t, got it after %d pods", c.behind, before)
			}
			time.Sleep(time.Minute)
		})
	}
}

func TestManySlowWrites(t *testing.T) {
	inBubble(t, "pods that no policy matches", func(t *testing.T) {
		l, begun := newStreet(t, strings.Repeat("u", maxSlowWrites+2)+"b"), time.Now()
		member := l.next() // as one of a group, whose attempt has begun
		for range maxSlowWrites {
			_, _ = l.failOn(slowServer{time.Minute, http.StatusOK}, l.next())
		}
		if took, err := l.failOn(slowServer{time.Minute, http.StatusOK}, member); took > 0 || err == nil {
			t.Errorf("want no further request, got %v after %s", err, took)
		}
		for _, want := range []string{"b 0s", "u 1m0s"} {
			if got := fmt.Sprint(l.next().Pod.Namespace, " ", time.Since(begun).Truncate(20*time.Second)); got != want {
				t.Errorf("want the attempt %s, got %s", want, got)
			}
		}
		time.Sleep(time.Minute)
	})
}

// The status of a PodGroup is written at the end of its attempt, also if all its pods got nodes.
func TestSlowGroupStatus(t *testing.T) {
	featuretesting.SetFeatureGateDuringTest(t, utilfeature.DefaultFeatureGate, features.GenericWorkload, true)
	for name, c := range map[string]struct {
		takes        time.Duration
		fits, behind bool
	}{
		"ordinary groups":       {takes: ordinaryWrite, fits: true},
		"large groups":          {takes: writeInCycle / 2, behind: true},
		"large groups that fit": {takes: writeInCycle / 2, fits: true, behind: true},
		"very large groups":     {takes: time.Minute, fits: true, behind: true},
	} {
		inBubble(t, name, func(t *testing.T) {
			const groups = 30
			l, before := newStreet(t, strings.Repeat("a", groups)+"b"), 0
			j := l.limited()
			j.next, j.way, j.lanes.Rate = slowServer{c.takes, http.StatusOK}, l.way, flowcontrol.NewFakeAlwaysRateLimiter()
			for ; ; before++ {
				group, err := l.way.next(klog.Background())
				if l.must(err); group.GetNamespace() != "a" {
					break
				}
				if c.fits {
					l.wrap(permitting{}).RunPermitPlugins(t.Context(), framework.NewCycleState(), l.pods[before], "n")
				} else {
					l.fail(group)
				}
				if _, took, _ := j.send(http.MethodPatch, "/apis/g/v/namespaces/a/podgroups/"+group.GetName()+"/status"); took > writeInCycle {
					t.Fatalf("want a wait of at most %s, got %s", writeInCycle, took)
				}
			}
			if before < groups != c.behind {
				t.Errorf("want the other namespace early %t, got it after %d groups", c.behind, before)
			}
			time.Sleep(time.Minute)
		})
	}
}

// The scheduler's handler parses each member of a group before it hands it back, also those that weren't tried.
// Only what follows is the write of a status.
func TestMembersCountUntilHandedBack(t *testing.T) {
	featuretesting.SetFeatureGateDuringTest(t, utilfeature.DefaultFeatureGate, features.GenericWorkload, true)
	const groups, members = 10, 10
	for name, c := range map[string]struct {
		parses, writes time.Duration
		behind         bool
	}{
		"large members":   {parses: stallingAttempt, behind: true},
		"slow API server": {writes: stallingAttempt},
	} {
		inBubble(t, name, func(t *testing.T) {
			l, before := newStreet(t, strings.Repeat("u", groups)+"b"), 0
			for i := range groups * (members - 1) {
				pod := l.pods[i%groups].DeepCopy()
				pod.Name, pod.UID = fmt.Sprint("member-", i), types.UID(fmt.Sprint("member-", i))
				l.must(l.store.Add(pod))
				l.Add(t.Context(), pod)
			}
			handle := l.way.writing(l.tidying(nil, func(_ context.Context, _ framework.Framework, p *framework.QueuedPodInfo, _ *fwk.Status, _ *fwk.NominatingInfo, _ time.Time) {
				time.Sleep(c.parses)
				l.must(l.AddUnschedulablePodIfNotPresent(klog.Background(), p, l.SchedulingCycle()))
				time.Sleep(c.writes)
			}))
			for ; ; before++ {
				group, err := l.way.next(klog.Background())
				if l.must(err); group.GetNamespace() != "u" {
					break
				}
				group.ForEachPodInfo(func(p *framework.QueuedPodInfo) bool {
					p.UnschedulablePlugins = sets.New("NodeResourcesFit")
					handle(t.Context(), nil, p, fwk.NewStatus(fwk.Unschedulable), &fwk.NominatingInfo{NominatingMode: fwk.ModeOverride}, time.Now())
					return true
				})
				l.must(l.AddAttemptedPodGroupIfNeeded(klog.Background(), group.(*framework.QueuedPodGroupInfo), l.SchedulingCycle(), fwk.NewStatus(fwk.Unschedulable)))
			}
			if before < groups != c.behind {
				t.Errorf("want the other namespace early %t, got it after %d groups", c.behind, before)
			}
			time.Sleep(time.Minute)
		})
	}
}

// oneByOne is a slowServer that wants one request at a time.
type oneByOne struct {
	t          *testing.T
	open, done atomic.Int32
}

func (s *oneByOne) RoundTrip(r *http.Request) (*http.Response, error) {
	if s.open.Add(1) > 1 {
		s.t.Error("want one request at a time")
	}
	defer s.open.Add(-1)
	defer s.done.Add(1)
	return slowServer{writeInCycle / 2, http.StatusOK}.RoundTrip(r)
}

// groupStreet is a street whose first groups have so many members. Their statuses take half of writeInCycle each.
type groupStreet struct {
	*street
	server    *oneByOne
	unchanged bool // the statuses, so the handler sends nothing
	jammed    jammed
}

func newGroupStreet(t *testing.T, letters string, members ...int) *groupStreet {
	l := &groupStreet{street: newStreet(t, letters), server: &oneByOne{t: t}}
	for group, n := range members {
		l.grow(l.pods[group], n)
	}
	l.jammed = l.limited()
	l.jammed.next, l.jammed.way, l.jammed.lanes.Rate = l.server, l.way, flowcontrol.NewFakeAlwaysRateLimiter()
	return l
}

func (l *groupStreet) next() *framework.QueuedPodGroupInfo {
	group, err := l.way.next(klog.Background())
	l.must(err)
	return group.(*framework.QueuedPodGroupInfo)
}

// reject ends the attempt of a group as the scheduler does.
func (l *groupStreet) reject(group *framework.QueuedPodGroupInfo) {
	handle := l.way.writing(func(ctx context.Context, _ framework.Framework, p *framework.QueuedPodInfo, _ *fwk.Status, _ *fwk.NominatingInfo, _ time.Time) {
		p.UnschedulablePlugins = sets.New("NodeResourcesFit")
		l.must(l.AddUnschedulablePodIfNotPresent(klog.Background(), p, l.SchedulingCycle()))
		if !l.unchanged {
			_, _, _ = jammed{l.jammed.requests, ctx, l.jammed.body}.send(http.MethodPatch, "/api/v1/namespaces/"+p.Pod.Namespace+"/pods/"+p.Pod.Name+"/status")
		}
	})
	group.ForEachPodInfo(func(p *framework.QueuedPodInfo) bool {
		handle(l.t.Context(), nil, p, fwk.NewStatus(fwk.Unschedulable), nil, time.Now())
		return true
	})
	l.end(group)
}

func (l *groupStreet) end(group *framework.QueuedPodGroupInfo) {
	l.must(l.AddAttemptedPodGroupIfNeeded(klog.Background(), group, l.SchedulingCycle(), fwk.NewStatus(fwk.Unschedulable)))
}

// Nobody waits for the statuses of a large group, except that group.
func TestStatusesOfLargeGroup(t *testing.T) {
	featuretesting.SetFeatureGateDuringTest(t, utilfeature.DefaultFeatureGate, features.GenericWorkload, true)
	const large, all = largeGroup + 1, (largeGroup + 1) * writeInCycle / 2
	for name, c := range map[string]struct {
		members     int
		unchanged   bool
		others, own time.Duration // when the attempts of others begin, and the group's next one
	}{
		"large":     {members: large, own: all},
		"small":     {members: largeGroup, others: all - writeInCycle/2, own: all - writeInCycle/2},
		"unchanged": {members: large, unchanged: true},
	} {
		inBubble(t, name, func(t *testing.T) {
			l := newGroupStreet(t, "uuub", c.members, large)
			l.unchanged = c.unchanged
			first, begun := l.next(), time.Now()
			l.reject(first)
			for range l.pods {
				group := l.next()
				want, rest := c.others, time.Millisecond
				if group.GetName() == "p0" {
					want, rest = c.own, 2*groupRest // it also has a back-off
					if done := int(l.server.done.Load()); group.Size() != c.members || !c.unchanged && done != c.members {
						t.Errorf("want %d members with their statuses, got %d with %d", c.members, group.Size(), done)
					}
				}
				if got := time.Since(begun); got < want || got > want+rest {
					t.Errorf("group %s: want its attempt after %s, got %s", group.GetName(), want, got)
				}
				l.end(group)
			}
		})
	}
}

// A group doesn't wait for all statuses of a larger one. Meanwhile, the queue doesn't check their pods again and again.
func TestStatusesOfGroupsTakeTurns(t *testing.T) {
	featuretesting.SetFeatureGateDuringTest(t, utilfeature.DefaultFeatureGate, features.GenericWorkload, true)
	inBubble(t, "two groups", func(t *testing.T) {
		const first, second = 200, largeGroup + 1
		l, begun := newGroupStreet(t, "uu", first, second), time.Now()
		l.reject(l.next())
		l.reject(l.next())
		cycles := l.SchedulingCycle()
		time.AfterFunc(21*groupRest/2, func() { l.Activate(klog.Background(), map[string]*v1.Pod{"p0": l.pods[0]}) })
		got, want := l.next().GetName(), second*writeInCycle+2*groupRest
		if took := time.Since(begun); got != "p1" || took > want {
			t.Errorf("want the second group again within %s, got %s after %s", want, got, took)
		}
		if left := l.SchedulingCycle() - cycles; left > 3 {
			t.Errorf("want each group handed back once, and one attempt, got %d groups from the queue", left)
		}
		time.Sleep(longestWrite)
	})
}

// Deleted pods don't stay in memory until it is their turn.
func TestStatusesOfDeletedGroup(t *testing.T) {
	featuretesting.SetFeatureGateDuringTest(t, utilfeature.DefaultFeatureGate, features.GenericWorkload, true)
	inBubble(t, "behind another group", func(t *testing.T) {
		l := newGroupStreet(t, "uu", 100, 100)
		l.reject(l.next())
		second := l.next()
		l.reject(second)
		pods := second.GetUnscheduledPods()
		for _, pod := range pods {
			l.must(l.store.Delete(pod))
		}
		if !slices.ContainsFunc(pods, l.way.writes.has) {
			t.Fatal("want statuses that wait, got none")
		}
		if time.Sleep(2 * reviewEvery); slices.ContainsFunc(pods, l.way.writes.has) {
			t.Error("want no status of a deleted pod to wait any more")
		}
		time.Sleep(longestWrite)
	})
}

// grow gives the group of a pod so many members.
func (l *street) grow(first *v1.Pod, members int) {
	for i := range members - 1 {
		pod := first.DeepCopy()
		pod.Name, pod.UID = fmt.Sprint(pod.Name, "-", i), types.UID(fmt.Sprint(pod.Name, "-", i))
		l.must(l.store.Add(pod))
		l.Add(l.t.Context(), pod)
	}
}

// A status without room is sent once, and slow ones don't keep a group from its next attempt for ever.
func TestStatusesOfLargeGroupEnd(t *testing.T) {
	featuretesting.SetFeatureGateDuringTest(t, utilfeature.DefaultFeatureGate, features.GenericWorkload, true)
	const members = 100
	for takes, want := range map[time.Duration]int32{ordinaryWrite: members, 7 * time.Second: int32(longestWrite/(7*time.Second)) + 1} {
		inBubble(t, takes.String(), func(t *testing.T) {
			l, server := newStreet(t, "u"), &refusingServer{takes: takes, why: "etcdserver: request is too large"}
			l.grow(l.pods[0], members)
			j := l.limited()
			j.next, j.way, j.lanes.Rate = server, l.way, flowcontrol.NewFakeAlwaysRateLimiter()
			client := kubernetes.NewForConfigOrDie(&rest.Config{Host: "http://server" + proxied, Transport: j.requests, QPS: -1})
			handle := l.way.writing(func(ctx context.Context, _ framework.Framework, p *framework.QueuedPodInfo, _ *fwk.Status, _ *fwk.NominatingInfo, _ time.Time) {
				_ = util.PatchPodStatus(ctx, client, p.Pod.Name, p.Pod.Namespace, nil, &v1.PodStatus{Message: "no node"})
			})
			group, err := l.way.next(klog.Background())
			l.must(err)
			group.ForEachPodInfo(func(p *framework.QueuedPodInfo) bool {
				handle(t.Context(), nil, p, nil, nil, time.Now())
				return true
			})
			time.Sleep(longestWrite + takes)
			defer l.way.writes.groups.Unlock()
			if busy := len(*l.way.writes.groups.Lock()) > 0; busy || server.requests.Load() != want {
				t.Errorf("want %d requests and no more to come, got %d and %t", want, server.requests.Load(), busy)
			}
		})
	}
}
