// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	schedulingv1beta1 "k8s.io/api/scheduling/v1beta1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	featuregatetesting "k8s.io/component-base/featuregate/testing"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/features"
	upstream "k8s.io/kubernetes/pkg/scheduler/backend/queue"
	"k8s.io/kubernetes/pkg/scheduler/framework"
	schedulermetrics "k8s.io/kubernetes/pkg/scheduler/metrics"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/queue"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/run/runtest"
)

// The queue passes over many pods that wait for policies alone. They lose no event by that, nor do others.
func TestPassedOver(t *testing.T) {
	const many = queue.MaxMoved + 1
	nodeAdded, logger := eventTable[0].event(), klog.Background()
	for name, c := range map[string]struct {
		pods          int
		others        []string // plugins that rejected them, too
		gated         bool     // by another plugin, since
		small         int      // of the pods are in a namespace of their own
		event         fwk.ClusterEvent
		check         upstream.PreEnqueueCheck
		atOnce, later int
	}{
		"few":                {pods: many - 1, event: nodeAdded, atOnce: many - 1, later: many - 1},
		"many":               {pods: many, event: nodeAdded, later: many},
		"a small namespace":  {pods: many, small: queue.MaxWalked / 2, event: nodeAdded, atOnce: queue.MaxWalked / 2, later: many},
		"beyond its part":    {pods: many, small: queue.MaxWalked/2 + 1, event: nodeAdded, later: many},
		"some are left out":  {pods: many, event: nodeAdded, check: func(p *v1.Pod) bool { return p.Name != "p0" }, later: many - 1},
		"not read":           {pods: many, event: fwk.ClusterEvent{Resource: fwk.AssignedPod, ActionType: fwk.Add}},
		"not registered":     {pods: many, event: claimAdded},
		"a wildcard":         {pods: many, event: framework.EventUnschedulableTimeout, atOnce: many, later: many},
		"rejected by others": {pods: many, others: []string{"Claims"}, event: claimAdded, atOnce: many, later: many},
		"gated by others":    {pods: many, gated: true, event: claimAdded, atOnce: many, later: many},
	} {
		test := func(t *testing.T, object any) {
			e, other := runtest.Entry(runtest.Version(t, "p", "", abi.Filter)), &claims{}
			h, b, _ := testHost(e)
			h.gate.release()
			q := boundQueue(h, upstreamQueue(t.Context(), t, b, &QueueSort{host: h}, other))
			pods := map[string]*v1.Pod{}
			for i := range c.pods {
				pod := hosttest.Pod(fmt.Sprint("p", i))
				pod.Spec.SchedulerName, pods[pod.Name] = "berth", pod
				if i < c.small {
					pod.Namespace = "small"
				}
				q.Add(t.Context(), pod)
			}
			handle := lockingHandle{knowing(q.PodsInActiveQ()...), &sync.Mutex{}, q}
			h.world.Handle = handle
			go h.desk.Waker.Run(t.Context())
			rejectQueued(t, q, func(pod *v1.Pod) { h.desk.Rejections.Add(pod, e) }, c.others...)
			for _, pod := range pods { // as after the patch of its condition
				q.Update(t.Context(), pod, pod.DeepCopy())
			}
			if other.gates = c.gated; c.gated {
				q.Activate(logger, pods)
				other.gates = false
			}
			handle.lock.Lock()
			q.MoveAllToActiveOrBackoffQueue(logger, c.event, object, nil, c.check)
			if got := len(q.PodsInActiveQ()); got != c.atOnce {
				t.Errorf("want %d pods moved at once, got %d", c.atOnce, got)
			}
			handle.lock.Unlock()
			time.Sleep(time.Minute)
			if got := len(q.PodsInActiveQ()); got != c.later {
				t.Errorf("want %d pods moved in the end, got %d", c.later, got)
			}
			for _, pod := range pods {
				q.Delete(logger, pod)
			}
			if h.desk.Rejections.Crowd(nil) != nil {
				t.Error("want no pod counted that has left the queue")
			}
		}
		inBubble(t, name, func(t *testing.T) { test(t, &v1.Node{}) })
		inBubble(t, name+", without the shortcut", func(t *testing.T) { test(t, nil) })
	}
}

// gateFunc is a plugin that gates pods.
type gateFunc struct {
	name  string
	gates func(*v1.Pod) bool
}

func (g gateFunc) Name() string { return g.name }

func (g gateFunc) PreEnqueue(ctx context.Context, pod *v1.Pod) *fwk.Status {
	return (&claims{g.gates(pod)}).PreEnqueue(ctx, pod)
}

// looking is a queue that notes at which pods and groups it looks for an event.
type looking struct {
	upstream.SchedulingQueue
	at sets.Set[string]
}

func (q looking) MoveAllToActiveOrBackoffQueue(logger klog.Logger, event fwk.ClusterEvent, before, after any, check upstream.PreEnqueueCheck) {
	q.SchedulingQueue.MoveAllToActiveOrBackoffQueue(logger, event, before, after, func(pod *v1.Pod) bool {
		q.at.Insert(entityName(pod))
		return check == nil || check(pod)
	})
}

func entityName(pod *v1.Pod) string {
	if queue.InGroup(pod) {
		return *pod.Spec.SchedulingGroup.PodGroupName
	}
	return pod.Name
}

// Beside a crowd, pods come, go and get gates at random. The queue looks at exactly those that don't wait for policies alone.
func TestShortcut(t *testing.T) {
	featuregatetesting.SetFeatureGateDuringTest(t, utilfeature.DefaultFeatureGate, features.GenericWorkload, true)
	schedulermetrics.Register()
	h, _, _ := testHost()
	r, e, logger, records := rand.New(rand.NewPCG(1, 2)), &run.Entry{Name: "p"}, klog.Background(), &h.desk.Rejections
	h.world.Handle = knowing()
	factory := h.world.Handle.SharedInformerFactory()
	store := factory.Core().V1().Pods().Informer().GetStore()
	byPolicy := func(pod *v1.Pod) bool {
		if pod.Name[0] != 'c' && r.IntN(3) > 0 {
			records.Ungate(pod.UID)
			return false
		}
		records.Gate(pod, e)
		records.WaitsAlone(pod.UID)
		return true
	}
	hint := &upstream.QueueingHintFunction{
		PluginName: "Claims",
		QueueingHintFn: func(klog.Logger, *v1.Pod, any, any) (fwk.QueueingHint, error) {
			return fwk.QueueingHint(r.IntN(5) / 4), nil
		},
		PreQueueingHintFn: func(klog.Logger, any, any) (fwk.PreQueueingHintResult, error) {
			return fwk.PreQueueingHintResult{AllPods: true}, nil // its feature gate is off
		},
	}
	inner := looking{upstream.NewPriorityQueue((&QueueSort{host: h}).Less, factory,
		upstream.WithPodLister(factory.Core().V1().Pods().Lister()),
		upstream.WithMetricsRecorder(schedulermetrics.NewMetricsAsyncRecorder(1000, time.Second, t.Context().Done())),
		upstream.WithPodInitialBackoffDuration(0), upstream.WithPodMaxBackoffDuration(0),
		upstream.WithQueueingHintMapPerProfile(upstream.QueueingHintMapPerProfile{"": {claimAdded: {hint, {PluginName: Name, QueueingHintFn: hint.QueueingHintFn}}}}),
		upstream.WithPreEnqueuePluginMap(map[string]map[string]fwk.PreEnqueuePlugin{"": {
			Name: gateFunc{Name, byPolicy}, "Claims": gateFunc{"Claims", func(pod *v1.Pod) bool { return pod.Name[0] != 'c' && r.IntN(4) == 0 }},
		}})), sets.New[string]()}
	q := boundQueue(h, inner.SchedulingQueue)
	q.SchedulingQueue = inner
	for i := range queue.MaxMoved + 1 {
		inner.Add(t.Context(), hosttest.Pod(fmt.Sprint("c", i)))
	}
	inner.AddPodGroup(logger, &schedulingv1beta1.PodGroup{ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: "group"}})
	var pods [8]*v1.Pod
	remove := func(pod *v1.Pod) {
		if inner.Delete(logger, pod); queue.InGroup(pod) || r.IntN(2) == 0 { // the desk may hear of it after a namesake
			records.Drop(pod.UID)
		}
	}
	for step := range 1000 {
		switch i, what := r.IntN(len(pods)), r.IntN(8); {
		case pods[i] == nil:
			pods[i] = hosttest.Pod(fmt.Sprint("p", i))
			if pods[i].UID = types.UID(fmt.Sprint(step)); i < 2 {
				pods[i].Spec.SchedulingGroup = &v1.PodSchedulingGroup{PodGroupName: new("group")}
			}
			_ = store.Add(pods[i])
			inner.Add(t.Context(), pods[i])
		case what == 0:
			remove(pods[i])
			pods[i] = nil
		case what == 1:
			q.Update(t.Context(), pods[i], pods[i].DeepCopy())
		default:
			q.Activate(logger, map[string]*v1.Pod{"": pods[i]})
		}
		for _, pod := range q.PodsInActiveQ() {
			for i := range pods {
				if queue.InGroup(pod) && pods[i] != nil && pods[i].UID == pod.UID {
					remove(pod)
					pods[i] = nil
				}
			}
		}
		rejectQueued(t, inner, func(pod *v1.Pod) { records.Clear(pod); records.Add(pod, e) }, []string{"Claims"}[:r.IntN(2)]...)
		want, ours := sets.New[string](), sets.New[string]()
		for _, pod := range q.UnschedulablePods() {
			info, _ := q.GetPod(pod.Name, pod.Namespace, pod.Spec.SchedulingGroup)
			if want.Insert(entityName(pod)); info.GatingPlugin == Name || !queue.InGroup(pod) && !info.UnschedulablePlugins.Has("Claims") {
				ours.Insert(entityName(pod))
			}
		}
		clear(inner.at)
		if q.move(logger, claimAdded, nil, &v1.Node{}, nil); !inner.at.Equal(want.Difference(ours)) {
			t.Fatalf("step %d: want a look at %v, got %v", step, sets.List(want.Difference(ours)), sets.List(inner.at))
		}
	}
}
