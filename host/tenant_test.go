// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	schedulingv1alpha3 "k8s.io/api/scheduling/v1alpha3"
	schedulingv1beta1 "k8s.io/api/scheduling/v1beta1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes/fake"
	featuretesting "k8s.io/component-base/featuregate/testing"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/features"
	internalcache "k8s.io/kubernetes/pkg/scheduler/backend/cache"
	kq "k8s.io/kubernetes/pkg/scheduler/backend/queue"
	"k8s.io/kubernetes/pkg/scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework/plugins/queuesort"
	kmetrics "k8s.io/kubernetes/pkg/scheduler/metrics"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/run/runtest"
	"github.com/berth-scheduler/berth/host/view"
)

// reading is a policy that reads more sections.
func reading(wasm func() (*guestModule, error), more ...string) func() (*guestModule, error) {
	return func() (*guestModule, error) {
		g, err := wasm()
		if err != nil {
			return nil, err
		}
		d := *g.desc
		d.Reads = slices.Concat(d.Reads, more)
		return &guestModule{g.module, &d}, nil
	}
}

// However large a tenant's pods make the data of nodes, the policy decides about them for others.
func TestLargeNodes(t *testing.T) {
	owned := func(bytes int) func(*v1.Pod) {
		name := strings.Repeat("x", bytes)
		return func(p *v1.Pod) {
			p.OwnerReferences = []metav1.OwnerReference{{Kind: "X", UID: types.UID(name), Name: name, Controller: new(true)}}
		}
	}
	stateful := sync.OnceValues(func() (*guestModule, error) { return loadGuest("../test/conformance/guests/stateful", "") })
	for name, c := range map[string]struct {
		nodes, pods int
		change      func(*v1.Pod)
	}{
		"a long owner":                  {2, 1, owned(1 << 20)},
		"more than the policy's memory": {128, 1200, owned(abi.MaxNameBytes)},
		"sizes that leave gaps":         {500, 130, owned(abi.MaxNameBytes)},
		"ports that fill the record": {2, 1, func(p *v1.Pod) {
			for i := range (view.MaxRecordBytes - 1200) / abi.PortSize {
				p.Spec.Containers[0].Ports = append(p.Spec.Containers[0].Ports, v1.ContainerPort{HostPort: int32(1 + i/2), Protocol: []v1.Protocol{"TCP", "UDP"}[i%2]})
			}
		}},
	} {
		pod := hosttest.PodOn("n", "evil", "p", nil)
		pod.Spec.Containers[0].Resources = v1.ResourceRequirements{}
		c.change(pod)
		nodes := hosttest.ClusterNodes(t, c.nodes, true)
		for _, ni := range nodes {
			for range c.pods {
				ni.AddPodInfo(&framework.PodInfo{Pod: pod})
			}
		}
		for _, wasm := range []func() (*guestModule, error){impurePools, stateful} {
			x := newCluster(t, settings{wasm: reading(wasm, "node.pods", "node.ports", "node.pvcs")})
			state, victim := framework.NewCycleState(), hosttest.ClusterPod("x", "victim")
			_, status := x.plugin.PreFilter(t.Context(), state, victim, nodes)
			for i := 0; i < len(nodes) && status.IsSuccess(); i++ {
				status = x.plugin.Filter(t.Context(), state, victim, nodes[i])
			}
			if !status.IsSuccess() {
				t.Errorf("%s: want all nodes accepted, got %.200s", name, status.Message())
			}
			x.close()
		}
	}
}

// realQueue is Kubernetes' own queue with Berth's gate, whose calls it counts.
type realQueue struct {
	fwk.Handle
	queue *kq.PriorityQueue
	cache internalcache.Cache
	berth *Berth
	calls atomic.Int64
}

func (q *realQueue) PodGroupManager() fwk.PodGroupManager { return q.cache }

func (q *realQueue) Name() string { return Name }

func (q *realQueue) PreEnqueue(ctx context.Context, pod *v1.Pod) *fwk.Status {
	q.calls.Add(1)
	return q.berth.PreEnqueue(ctx, pod)
}

// endless is after how many calls the queue stops.
const endless = 1_000_000

func (q *realQueue) Activate(l klog.Logger, pods map[string]*v1.Pod) {
	if q.calls.Load() < endless {
		q.queue.Activate(l, pods)
	}
}

// Each late answer has all pods of a group pass the gate. That comes to an end, and a wake-up has the
// policy asked anew.
func TestGatedGroupRests(t *testing.T) {
	t.Run("no groups", func(t *testing.T) { testGatedGroup(t, false, false) })
	t.Run("a group", func(t *testing.T) { testGatedGroup(t, true, false) })
	t.Run("a composite group", func(t *testing.T) { testGatedGroup(t, true, true) })
}

func testGatedGroup(t *testing.T, enabled, composite bool) {
	featuretesting.SetFeatureGatesDuringTest(t, utilfeature.DefaultFeatureGate, featuretesting.FeatureOverrides{
		features.GenericWorkload: enabled, features.CompositePodGroup: composite, features.TopologyAwareWorkloadScheduling: composite,
	})
	kmetrics.Register()
	x := newCluster(t, settings{wasm: queueingGuest, fields: "config: {gate: true}\n"})
	// After a slow answer, the next ones come late.
	ask := x.versions[0].AtOnce(1, abi.PreEnqueue, hosttest.Pod("slow"))
	if ask == nil {
		t.Fatal("want the first answer at once")
	}
	_ = ask(func(*guest.Result) { time.Sleep(run.SlowAnswer) })
	q := &realQueue{berth: x.plugin, cache: internalcache.New(t.Context(), nil, enabled, composite)}
	q.queue = kq.NewPriorityQueue((&queuesort.PrioritySort{}).Less, informers.NewSharedInformerFactory(fake.NewSimpleClientset(), 0),
		kq.WithMetricsRecorder(kmetrics.NewMetricsAsyncRecorder(10, time.Second, t.Context().Done())),
		kq.WithPreEnqueuePluginMap(map[string]map[string]fwk.PreEnqueuePlugin{"": {Name: q}}))
	x.host.world.Handle = q
	x.host.gate.release()
	group := &schedulingv1beta1.PodGroup{Namespace: "default", Name: "g"}
	if composite {
		root := &schedulingv1alpha3.CompositePodGroup{ObjectMeta: group.ObjectMeta}
		group.Spec.ParentCompositePodGroupName = &root.Name
		q.cache.AddCompositePodGroup(klog.Logger{}, root)
		q.queue.AddCompositePodGroup(klog.Logger{}, root)
	} else {
		q.queue.AddPodGroup(klog.Logger{}, group)
	}
	const pods = 200
	labels := map[string]string{"gated": ""}
	for i := range pods {
		p := hosttest.Pod(fmt.Sprint("p", i))
		if composite {
			group = group.DeepCopy()
			group.Name = p.Name
			q.cache.AddPodGroup(group)
			q.queue.AddPodGroup(klog.Logger{}, group)
		}
		p.Labels, p.Spec.SchedulingGroup = labels, &v1.PodSchedulingGroup{PodGroupName: &group.Name}
		q.queue.Add(t.Context(), p)
	}
	for _, want := range []int{0, pods} {
		x.host.world.Closing.Wait()
		if want > 0 {
			clear(labels) // as if the policy had changed its mind
		}
		q.calls.Store(0)
		around{x.host}.TryAgain("pools-0", "")
		x.host.world.Closing.Wait()
		if got := len(q.queue.PodsInActiveQ()); got != want || q.calls.Load() > pods*pods/4 {
			t.Fatalf("want %d pods queued, got %d after %d calls", want, got, q.calls.Load())
		}
	}
}

// The queue may hear of deleted pods long after the host. Their group doesn't go round meanwhile, and returns afterwards.
func TestDeletedMembersRest(t *testing.T) {
	featuretesting.SetFeatureGateDuringTest(t, utilfeature.DefaultFeatureGate, features.GenericWorkload, true)
	kmetrics.Register()
	x := newCluster(t, settings{wasm: queueingGuest})
	q := &realQueue{berth: x.plugin}
	q.queue = kq.NewTestQueue(t.Context(), (&queuesort.PrioritySort{}).Less, kq.WithPreEnqueuePluginMap(map[string]map[string]fwk.PreEnqueuePlugin{"": {Name: q}}))
	x.host.world.Handle = q
	x.host.gate.release()
	group, pods := &schedulingv1beta1.PodGroup{Namespace: "default", Name: "g"}, make([]*v1.Pod, 1000)
	q.queue.AddPodGroup(klog.Logger{}, group)
	for i := range pods {
		pods[i] = hosttest.Pod(fmt.Sprint("p", i))
		if pods[i].Spec.SchedulingGroup = (&v1.PodSchedulingGroup{PodGroupName: &group.Name}); i > 0 {
			x.host.desk.Gone(pods[i])
		}
		q.queue.Add(t.Context(), pods[i])
	}
	x.host.desk.Activate(pods)
	if x.host.world.Closing.Wait(); q.calls.Load() > int64(10*len(pods)) {
		t.Fatalf("want a few calls for each pod, got %d", q.calls.Load())
	}
	for _, pod := range pods[1:] {
		q.queue.Delete(klog.Logger{}, pod)
	}
	go x.host.desk.Waker.Run(t.Context())
	defer time.AfterFunc(time.Minute, q.queue.Close).Stop()
	if entity, _ := q.queue.Pop(klog.Logger{}); entity == nil {
		t.Error("want the remaining pod tried")
	}
}

// A pod that has passed the gate doesn't move its group with each event while another one is gated.
func TestHintOfGroupMember(t *testing.T) {
	featuretesting.SetFeatureGateDuringTest(t, utilfeature.DefaultFeatureGate, features.GenericWorkload, true)
	e := runtest.Entry(runtest.Version(t, "p", "", abi.PreEnqueue))
	h, b, _ := testHost(e)
	gated, passed := hosttest.Pod("gated"), hosttest.Pod("passed")
	gated.Spec.SchedulingGroup = &v1.PodSchedulingGroup{PodGroupName: new("g")}
	passed.Spec.SchedulingGroup = gated.Spec.SchedulingGroup
	r, hint := &h.desk.Rejections, b.hint(eventTable[0])
	for i, end := range []func(types.UID){r.Ungate, func(types.UID) { r.Clear(gated) }, r.Forget, r.Drop} {
		r.Gate(gated, e)
		r.Gate(gated, e)
		for _, want := range []fwk.QueueingHint{fwk.QueueSkip, fwk.Queue} {
			if got, _ := hint(klog.Logger{}, passed, nil, nil); got != want {
				t.Errorf("end %d: want %s, got %s", i, want, got)
			}
			end(gated.UID)
		}
	}
}

// A pod that can't be shown at two extension points is queued, and doesn't go round between their late answers.
func TestIgnoredLateAnswers(t *testing.T) {
	kmetrics.Register()
	x := newCluster(t, settings{wasm: queueingGuest, fields: "failurePolicy: Ignore\n"})
	q, order := &realQueue{berth: x.plugin}, &QueueSort{host: x.host, profile: "berth"}
	q.queue = kq.NewTestQueue(t.Context(), order.Less,
		kq.WithPreEnqueuePluginMap(map[string]map[string]fwk.PreEnqueuePlugin{"": {Name: q, SortName: order}}))
	x.host.world.Handle = q
	x.host.gate.release()
	pod := hosttest.Pod("large")
	pod.Labels = manyLabels(66_000)
	q.queue.Add(t.Context(), pod)
	x.host.world.Closing.Wait()
	if got := len(q.queue.PodsInActiveQ()); got != 1 || q.calls.Load() > 10 {
		t.Errorf("want the pod queued after a few calls, got %d after %d", got, q.calls.Load())
	}
}
