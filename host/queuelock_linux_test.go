// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"fmt"
	"math/rand/v2"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/component-base/metrics/testutil"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"
	upstream "k8s.io/kubernetes/pkg/scheduler/backend/queue"
	"k8s.io/kubernetes/pkg/scheduler/framework/plugins/queuesort"
	schedulermetrics "k8s.io/kubernetes/pkg/scheduler/metrics"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/metrics"
	"github.com/berth-scheduler/berth/host/queue"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/run/runtest"
)

const waitingPods = 5000

// holding is what there is while the queue is locked for one event, about a pod or node with as many
// labels as the API server takes. All of it may be changed at random.
type holding struct {
	Event      int // of heldEvents
	How        int // of hows
	Policies   int // that turned each pod down
	Hint, Gate bool
	Key, Sign  bool // one more policy has sign_pod
	Ignore     bool // failurePolicy
	Field      int  // of podFields
	Entries    int  // that each pod that waits has there
	Tenants    int  // whose pods these are
	Small      bool // nine more tenants have as many pods as the queue doesn't pass over: none among a hundred
	Updates    bool // podUpdateEvents
	Others     int  // more policies, which only filter and have turned no pod down
	Match      int  // of matches, for these
	Resting    bool // the first policies have to start again
	Theirs     int  // of theirHints
	Mixed      bool // the plugin with that hint has also rejected the pods
}

// theirHints are those of kube-scheduler's plugins. The last takes as long as the slowest that slowhints.go allows.
var theirHints = []struct {
	says  fwk.QueueingHint
	takes time.Duration
}{{says: fwk.Queue}, {says: fwk.QueueSkip}, {fwk.QueueSkip, 180 * time.Microsecond}}

func (h holding) theirHint(klog.Logger, *v1.Pod, any, any) (fwk.QueueingHint, error) {
	for begun := time.Now(); ; {
		if hint := theirHints[h.Theirs]; time.Since(begun) >= hint.takes {
			return hint.says, nil
		}
	}
}

// heldEvents are one of each kind that concerns all pods.
var heldEvents = []string{"assigned_pod/label", "assigned_pod/add", "assigned_pod/delete", "node/add", "node/label"}

// objectsOf are new ones for an event, before and after it.
func objectsOf(row eventRow, own *v1.Pod) (before, after any) {
	before, after = new(*own), new(*own)
	if row.resource == fwk.Node {
		before, after = &v1.Node{ObjectMeta: own.ObjectMeta}, &v1.Node{ObjectMeta: own.ObjectMeta}
	}
	switch row.action {
	case fwk.Add:
		before = nil
	case fwk.Delete:
		after = nil
	}
	return before, after
}

// hows are what a policy does when it is asked.
var hows = []string{"", "gate panic", "gate loop", "gate memory", "gate error", "hint panic", "hint loop", "key panic", "key loop"}

// matches give each of many policies a number. The index finds only those of the first kind by one look-up.
var matches = []string{
	"namespaces: [tenant-%d]",
	"podSelector: {matchLabels: {l%05x: ''}}",
	"podSelector: {matchExpressions: [{key: l%05x, operator: DoesNotExist}]}",
}

// podFields give a pod so many entries, with a megabyte of text where the API server takes it.
var podFields = []func(p *v1.Pod, n int){
	func(p *v1.Pod, n int) { p.Labels = manyLabels(n) },
	func(p *v1.Pod, n int) {
		p.Annotations = manyLabels(n)
		for key := range p.Annotations {
			p.Annotations[key] = key + strings.Repeat("<", 250_000/n)
		}
	},
	func(p *v1.Pod, n int) {
		for key := range manyLabels(n) {
			p.Spec.Tolerations = append(p.Spec.Tolerations, v1.Toleration{Key: strings.Repeat("k", 250) + key, Value: key})
		}
	},
	func(p *v1.Pod, n int) {
		for key := range manyLabels(n / 4) {
			p.Spec.Containers = append(p.Spec.Containers, v1.Container{Name: key, Image: key, Resources: v1.ResourceRequirements{
				Requests: v1.ResourceList{v1.ResourceName("example.com/" + key): resource.MustParse("1")},
			}})
		}
	},
	func(p *v1.Pod, n int) {
		for key := range manyLabels(min(n, 1)) {
			p.Spec.Containers = append(p.Spec.Containers, v1.Container{Name: key, Env: make([]v1.EnvVar, 50*n)})
		}
	},
	func(p *v1.Pod, n int) {
		in := v1.NodeSelectorRequirement{Key: "k", Operator: v1.NodeSelectorOpIn}
		for key := range manyLabels(n) {
			in.Values = append(in.Values, strings.Repeat("v", 1<<20/n)+key)
		}
		p.Spec.Affinity = &v1.Affinity{NodeAffinity: &v1.NodeAffinity{PreferredDuringSchedulingIgnoredDuringExecution: []v1.PreferredSchedulingTerm{
			{Weight: 1, Preference: v1.NodeSelectorTerm{MatchExpressions: []v1.NodeSelectorRequirement{in}}},
		}}}
	},
	func(p *v1.Pod, n int) {
		for key := range manyLabels(n) {
			p.Spec.Volumes = append(p.Spec.Volumes, v1.Volume{Name: key,
				PersistentVolumeClaim: &v1.PersistentVolumeClaimVolumeSource{ClaimName: strings.Repeat("c", 1<<20/n) + key}})
		}
	},
}

// readsAll is a guest that is shown all of a pod that leaves it signable.
func readsAll(load func() (*guestModule, error)) func() (*guestModule, error) {
	return func() (*guestModule, error) {
		g, err := load()
		if err != nil {
			return nil, err
		}
		desc := *g.desc
		desc.Reads, desc.Pure = slices.Clone(desc.Reads), true
		for i, s := range abi.PodSections {
			if i != int(abi.PodIdentity) && i != int(abi.PodCounts) && !slices.Contains(desc.Reads, s.Name) {
				desc.Reads = append(desc.Reads, s.Name)
			}
		}
		return &guestModule{g.module, &desc}, nil
	}
}

var signerGuest = sync.OnceValues(func() (*guestModule, error) { return loadGuest("../test/conformance/guests/signer", "") })

func randomHolding(r *rand.Rand) holding {
	return holding{
		How: r.IntN(len(hows)), Policies: 1 << r.IntN(4), Hint: r.IntN(2) == 0, Gate: r.IntN(4) > 0,
		Ignore: r.IntN(2) == 0, Entries: []int{0, 10, run.HeavyEntries / 2, 2 * run.HeavyEntries}[r.IntN(4)],
		Tenants: []int{1, 100}[r.IntN(2)], Key: r.IntN(2) == 0, Sign: r.IntN(2) == 0, Field: r.IntN(len(podFields)),
		Updates: r.IntN(2) == 0, Small: r.IntN(2) == 0, Event: r.IntN(len(heldEvents)),
		Others: []int{0, 8, 200}[r.IntN(3)], Match: r.IntN(len(matches)), Resting: r.IntN(4) == 0, Theirs: r.IntN(len(theirHints)),
	}
}

// alike changes one thing.
func (h holding) alike(r *rand.Rand) holding {
	other := randomHolding(r)
	i := r.IntN(reflect.TypeFor[holding]().NumField())
	reflect.ValueOf(&h).Elem().Field(i).Set(reflect.ValueOf(other).Field(i))
	return h
}

// BenchmarkQueueLock searches for what holds the lock of kube-scheduler's queue for longest, for one event while 5,000
// pods wait that policies turned down. It is processor time plus the waits for answers, or the clock's where that
// says less, so that other load counts as little as possible.
//
// The machine decides much of it, so nativeLock is measured in turns with the worst case.
//
// A second search is for pods that also wait for another plugin, whose hint may move all. An event then takes many turns
// at the lock, and its longest counts. BenchmarkSieve has the time of whole events.
func BenchmarkQueueLock(b *testing.B) {
	metrics.Register() // or no wait would count
	hosttest.TouchHeap(b)
	own := hosttest.Pod("own")
	own.Labels = manyLabels(118_000)
	for b.Loop() {
		const events = 1000 // or two hiccups of the machine would be the 99th percentile
		worst, native, all := worstHolding(b, own, false), nativeLock(b), map[string][]time.Duration{}
		all["alone-"], all["alone-clock-"] = worst.lock(b, own, events, func() { all["native-"] = append(all["native-"], native()) })
		all["mixed-"], all["mixed-clock-"] = worstHolding(b, own, true).lock(b, own, events, func() {})
		for prefix, took := range all {
			slices.Sort(took)
			for name, i := range map[string]int{"p50-ms": len(took) / 2, "p99-ms": len(took) * 99 / 100, "max-ms": len(took) - 1} {
				b.ReportMetric(took[i].Seconds()*1000, prefix+name)
			}
		}
		b.ReportMetric(max(all["alone-"][events*99/100], all["mixed-"][events*99/100]).Seconds()*1000, "p99-ms")
	}
}

// nativeLock times an event without Berth: as many pods wait for a compiled-in plugin, whose hint does nothing.
func nativeLock(b *testing.B) func() time.Duration {
	skip := func(klog.Logger, *v1.Pod, any, any) (fwk.QueueingHint, error) { return fwk.QueueSkip, nil }
	q := upstream.NewPriorityQueue((&queuesort.PrioritySort{}).Less, informers.NewSharedInformerFactory(fake.NewSimpleClientset(), 0),
		upstream.WithMetricsRecorder(schedulermetrics.NewMetricsAsyncRecorder(1000, time.Second, b.Context().Done())),
		upstream.WithQueueingHintMapPerProfile(upstream.QueueingHintMapPerProfile{"native": {claimAdded: {{PluginName: Name, QueueingHintFn: skip}}}}))
	for i := range waitingPods {
		pod := hosttest.ClusterPod("x", fmt.Sprint("p-", i))
		pod.Spec.SchedulerName = "native"
		q.Add(b.Context(), pod)
	}
	rejectQueued(b, q, func(*v1.Pod) {})
	return func() time.Duration {
		wakeUp()
		took := holdTime(b, nil)
		q.MoveAllToActiveOrBackoffQueue(klog.Background(), claimAdded, nil, nil, nil)
		return took()
	}
}

func worstHolding(b *testing.B, own *v1.Pod, mixed bool) (at holding) {
	const tries = 60
	r := rand.New(rand.NewPCG(1, 2))
	var worst time.Duration
	for i := range tries {
		h := randomHolding(r)
		if i > tries/3 {
			h = at.alike(r)
		}
		h.Mixed = mixed
		took, _ := h.lock(b, own, 10, func() {})
		if t := took[len(took)-2]; t > worst { // the longest may be a hiccup, which would end the search
			worst, at = t, h
			b.Logf("%.1f ms: %+v", t.Seconds()*1000, h)
		}
	}
	return at
}

// lock is for how long the queue is locked for each of some events, in order of size: as holdTime counts, and by the clock.
func (h holding) lock(b *testing.B, own *v1.Pod, events int, afterEach func()) (took, passed []time.Duration) {
	fields := "config: {how: '" + hows[h.How] + "'}\n"
	if h.Ignore {
		fields += "failurePolicy: Ignore\n"
	}
	x := newCluster(b, settings{wasm: readsAll(queueingGuest), fields: fields, policies: h.Policies})
	defer x.close()
	lock := &sync.Mutex{}
	entries := make([]*run.Entry, len(x.versions))
	for i, v := range x.versions {
		v.Points = [64]bool{abi.Filter: true, abi.QueueingHint: h.Hint, abi.PreEnqueue: h.Gate, abi.QueueKey: h.Key}
		v.Desc.Events = nil
		v.Reads["node.pods"] = true
		entries[i] = runtest.Entry(v)
	}
	x.host.gate.release()
	active := slices.Clone(entries)
	for i := range h.Others {
		active = append(active, runtest.Entry(runtest.Version(b, fmt.Sprint("other-", i), fmt.Sprintf("match: {"+matches[h.Match]+"}", i), abi.Filter)))
	}
	if h.Sign {
		g, err := signerGuest()
		if err != nil {
			b.Fatal(err)
		}
		v := x.load(b, g, hosttest.Policy(b, "a-signer", "config: {how: '"+strings.TrimPrefix(hows[h.How], "key ")+"'}"))
		x.versions, active = append(x.versions, v), append(active, runtest.Entry(v))
	}
	x.host.cycles.Active.Store(run.NewActiveSet(2, nil)) // until the pods are queued
	x.host.args.PodUpdateEvents = h.Updates
	order, template := &QueueSort{host: x.host, profile: "berth"}, hosttest.ClusterPod("x", "p")
	podFields[h.Field](template, h.Entries)
	pods, byName := make([]*v1.Pod, waitingPods), map[string]*v1.Pod{}
	row := eventTable[slices.IndexFunc(eventTable, func(r eventRow) bool { return r.name == heldEvents[h.Event] })]
	other, rejectors := &hinting{event: row.event(), hint: h.theirHint}, []string(nil)
	if h.Mixed {
		rejectors = []string{other.Name()}
	}
	ctx, stop := context.WithCancel(b.Context())
	defer stop()
	timed, logger := &timedQueue{SchedulingQueue: upstreamQueue(ctx, b, x.plugin, order, other)}, klog.Background()
	boundHints(timed.SchedulingQueue, &x.host.cycles)
	bounded := eventsHave(boundQueue(x.host, timed.SchedulingQueue), time.Hour)
	bounded.SchedulingQueue = timed
	turnDown := func(pod *v1.Pod) {
		x.host.desk.BeginAttempt(pod)
		for _, e := range entries {
			x.host.desk.Rejections.Add(pod, e)
		}
	}
	for i := range pods {
		pods[i] = hosttest.ClusterPod("x", fmt.Sprint("p-", i))
		pods[i].Namespace = fmt.Sprint("tenant-", i%h.Tenants)
		if h.Small && i < 9*(queue.MaxWalked/(9+h.Tenants)) {
			pods[i].Namespace = fmt.Sprint("small-", i%9)
		}
		pods[i].Labels, pods[i].Annotations, pods[i].Spec = template.Labels, template.Annotations, template.Spec
		pods[i].Spec.SchedulerName, byName[pods[i].Name] = "berth", pods[i]
		timed.Add(ctx, pods[i])
	}
	x.host.world.Handle = lockingHandle{knowing(pods...), lock, timed}
	x.host.cycles.Active.Store(run.NewActiveSet(3, active))
	var longest, byClock time.Duration
	rest := func(rests bool) {
		for _, e := range entries {
			e.Version.Resting.Store(rests)
		}
	}
	timed.begin = func() (end func()) {
		lock.Lock()
		rest(h.Resting)
		took, began := holdTime(b, x.versions), time.Now()
		return func() {
			byClock = max(byClock, time.Since(began))
			longest = max(longest, took())
			rest(false)
			lock.Unlock()
		}
	}
	bounded.sieve.lock = &timedLock{Locker: bounded.sieve.lock, begin: timed.begin}
	for i := range events {
		before, after := objectsOf(row, own)
		for i%5 == 0 && x.host.desk.PutOff(pods[0]) != nil { // some events find the queue at rest
			time.Sleep(20 * time.Millisecond)
		}
		if longest, byClock = 0, 0; h.Sign { // the queue signs a pending pod that is updated, which is another event
			end := timed.begin()
			x.plugin.SignPod(b.Context(), pods[i])
			end()
		}
		if h.Mixed { // all were tried since the last event, whatever gates they got
			lock.Lock()
			set := x.host.cycles.Active.Swap(run.NewActiveSet(2, nil))
			timed.Activate(logger, byName)
			x.host.cycles.Active.Store(set)
			lock.Unlock()
		}
		rejectQueued(b, bounded, turnDown, rejectors...)
		wakeUp()
		bounded.MoveAllToActiveOrBackoffQueue(logger, row.event(), before, after, nil)
		took, passed = append(took, longest), append(passed, byClock)
		afterEach()
	}
	slices.Sort(took)
	slices.Sort(passed)
	return took, passed
}

// timedQueue is a queue that has each event timed.
type timedQueue struct {
	upstream.SchedulingQueue
	begin func() (end func())
}

func (q *timedQueue) MoveAllToActiveOrBackoffQueue(logger klog.Logger, event fwk.ClusterEvent, before, after any, check upstream.PreEnqueueCheck) {
	end := q.begin()
	defer end()
	q.SchedulingQueue.MoveAllToActiveOrBackoffQueue(logger, event, before, after, check)
}

// wakeUp begins a new time slice, as for a goroutine that an event or a timer has woken. Else the set-up would have used it up.
func wakeUp() { runtime.Gosched() }

// holdTime begins to time a turn at the queue's lock. If the goroutine moves to another thread, only the clock counts.
//
// The goroutine isn't locked to its thread. Each wait for an answer would then need two switches of threads, and the scheduler needs none.
// [measured] With another busy goroutine on two processors, 20 calls took 3.6 ms instead of 0.5.
func holdTime(b *testing.B, versions []*run.Version) (end func() time.Duration) {
	waitedBefore := waited(b, versions)
	thread, begun, began := unix.Gettid(), threadTime(b), time.Now()
	return func() time.Duration {
		worked, passed := threadTime(b)-begun, time.Since(began)
		if unix.Gettid() != thread {
			return passed
		}
		return min(worked+waited(b, versions)-waitedBefore, passed)
	}
}

// waited is for how long the queue has waited for answers.
func waited(b *testing.B, versions []*run.Version) (sum time.Duration) {
	for _, v := range versions {
		seconds, err := testutil.GetCounterMetricValue(metrics.QueueWait.WithLabelValues(v.Name))
		if err != nil {
			b.Fatal(err)
		}
		sum += time.Duration(seconds * float64(time.Second))
	}
	return sum
}

// threadTime is the processor time that the thread has had. Other load doesn't count,
// but on a virtual machine it may have jumps.
func threadTime(b *testing.B) time.Duration {
	var t unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &t); err != nil {
		b.Fatal(err)
	}
	return time.Duration(t.Nano())
}
