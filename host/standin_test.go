// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	schedulingv1beta1 "k8s.io/api/scheduling/v1beta1"
	"k8s.io/apimachinery/pkg/api/resource"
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
	"k8s.io/kubernetes/pkg/scheduler/framework/plugins/queuesort"
	schedulermetrics "k8s.io/kubernetes/pkg/scheduler/metrics"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/run/runtest"
	"github.com/berth-scheduler/berth/host/view"
)

// witness is a queue that notes all that its plugins see of pods.
type witness struct {
	upstream.SchedulingQueue
	next     func(klog.Logger) (framework.QueuedEntityInfo, error)
	saw      map[string][]*v1.Pod
	underWay []*v1.Pod // as the queue got them
	locked   int       // signatures that were made under its lock
}

func newWitness(t *testing.T, berth bool, pod *v1.Pod) *witness {
	schedulermetrics.Register()
	w, handle := &witness{saw: map[string][]*v1.Pod{}}, knowing(pod)
	hints := upstream.QueueingHintMap{}
	for _, action := range []fwk.ActionType{fwk.UpdatePodLabel, fwk.UpdatePodScaleDown, fwk.UpdatePodToleration, fwk.Update} {
		event := fwk.ClusterEvent{Resource: fwk.TargetPod, ActionType: action}
		hints[event] = []*upstream.QueueingHintFunction{{PluginName: "A", QueueingHintFn: func(_ klog.Logger, pod *v1.Pod, before, after any) (fwk.QueueingHint, error) {
			w.saw[event.Label()] = []*v1.Pod{pod.DeepCopy(), before.(*v1.Pod).DeepCopy(), after.(*v1.Pod).DeepCopy()}
			return fwk.QueueSkip, nil
		}}}
	}
	var lock *sync.RWMutex
	q := upstream.NewPriorityQueue((&queuesort.PrioritySort{}).Less, handle.Factory,
		upstream.WithMetricsRecorder(schedulermetrics.NewMetricsAsyncRecorder(1000, time.Second, t.Context().Done())),
		upstream.WithQueueingHintMapPerProfile(upstream.QueueingHintMapPerProfile{"": hints}),
		upstream.WithPreEnqueuePluginMap(map[string]map[string]fwk.PreEnqueuePlugin{"": {"A": gateFunc{"A", func(pod *v1.Pod) bool {
			w.saw["gate"] = append(w.saw["gate"], pod.DeepCopy())
			return false
		}}}}),
		upstream.WithPodSigners(map[string]upstream.PodSigner{"": func(_ context.Context, pod *v1.Pod) fwk.PodSignature {
			if lock.TryLock() {
				lock.Unlock()
			} else {
				w.locked++
			}
			return fmt.Append(nil, pod.Labels, pod.Spec.Containers[0].Resources.Requests.Cpu())
		}}))
	lock = valueOf[*sync.RWMutex](fieldOf(reflect.ValueOf(q), "lock").Addr())
	if w.SchedulingQueue, w.next = q, q.Pop; berth {
		h, _, _ := testHost(runtest.Entry(runtest.Version(t, "p", "match: {namespaces: [none]}", abi.Filter)))
		h.world.Handle = handle
		bounded := boundQueue(h, q)
		bounded.SchedulingQueue = beforeCalls{q, func(pod *v1.Pod) { w.underWay = append(w.underWay, pod.DeepCopy()) }}
		w.SchedulingQueue, w.next = bounded, bounded.way.next
	}
	return w
}

// beforeCalls is a queue that shows the pods that it gets.
type beforeCalls struct {
	upstream.SchedulingQueue
	show func(*v1.Pod)
}

func (q beforeCalls) Add(ctx context.Context, pod *v1.Pod) {
	q.show(pod)
	q.SchedulingQueue.Add(ctx, pod)
}

func (q beforeCalls) Update(ctx context.Context, before, after *v1.Pod) {
	q.show(before)
	q.show(after)
	q.SchedulingQueue.Update(ctx, before, after)
}

// longPod has more labels, and a longer affinity term, than hints read.
func longPod() *v1.Pod {
	pod := hosttest.Pod("p")
	pod.Labels = manyLabels(view.MaxHintLists + 1)
	pod.Spec.Containers = []v1.Container{{Resources: v1.ResourceRequirements{Requests: v1.ResourceList{"cpu": resource.MustParse("2")}}}}
	pod.Spec.InitContainers, pod.Spec.Resources = []v1.Container{{Resources: v1.ResourceRequirements{Requests: v1.ResourceList{"a/b": resource.MustParse("1")}}}}, &v1.ResourceRequirements{Requests: v1.ResourceList{"memory": resource.MustParse("1")}}
	pod.Spec.Affinity = &v1.Affinity{PodAntiAffinity: &v1.PodAntiAffinity{RequiredDuringSchedulingIgnoredDuringExecution: []v1.PodAffinityTerm{
		{TopologyKey: "zone", LabelSelector: &metav1.LabelSelector{MatchLabels: manyLabels(view.MaxHintEntries + 1)}},
	}}}
	return pod
}

func manyLabels(n int) map[string]string {
	labels := make(map[string]string, n)
	for i := range n {
		labels[fmt.Sprintf("l%05x", i)] = ""
	}
	return labels
}

// Wherever a pod with long lists is at its update, plugins and attempts see the same as in kube-scheduler.
func TestStandInsLikeQueue(t *testing.T) {
	type outcome struct {
		Saw       map[string][]*v1.Pod
		Tried     []*v1.Pod
		Terms     int
		Signature string
	}
	play := func(t *testing.T, berth bool, place string, change func(*v1.Pod)) (o outcome) {
		before, after := longPod(), longPod()
		change(after)
		w := newWitness(t, berth, before)
		at := func(now string) {
			if now == place {
				w.Update(t.Context(), before, after)
			}
		}
		try := func() *framework.QueuedPodInfo {
			e, _ := w.next(klog.Logger{})
			p := e.(*framework.QueuedPodInfo)
			o.Tried, o.Terms, o.Signature = append(o.Tried, p.Pod.DeepCopy()), o.Terms+len(p.RequiredAntiAffinityTerms), string(p.PodSignature)
			return p
		}
		if place != "unknown" {
			w.Add(t.Context(), before)
		}
		at("unknown")
		at("active")
		p := try()
		if at("in flight"); place != "back-off" {
			p.UnschedulablePlugins = sets.New("A")
		}
		if err := w.AddUnschedulablePodIfNotPresent(klog.Logger{}, p, w.SchedulingCycle()); err != nil {
			t.Fatal(err)
		}
		at("back-off")
		at("unschedulable")
		w.Activate(klog.Logger{}, map[string]*v1.Pod{"p": after})
		try()
		if berth && (w.locked > 0 || slices.ContainsFunc(w.underWay, func(p *v1.Pod) bool {
			return len(p.Labels) > 1 || p.Spec.Containers != nil || p.Spec.InitContainers != nil || p.Spec.Resources != nil || p.Spec.Affinity != nil
		})) {
			t.Error("want nothing parsed, compared or signed under the queue's lock")
		}
		o.Saw = w.saw
		return o
	}
	for _, batching := range []bool{true, false} {
		featuregatetesting.SetFeatureGateDuringTest(t, utilfeature.DefaultFeatureGate, features.OpportunisticBatching, batching)
		for _, place := range []string{"unknown", "active", "in flight", "back-off", "unschedulable"} {
			for name, change := range map[string]func(*v1.Pod){
				"annotation":         func(p *v1.Pod) { p.Annotations = map[string]string{"a": "b"} },
				"label":              func(p *v1.Pod) { p.Labels["l00000"] = "x" },
				"fewer labels":       func(p *v1.Pod) { p.Labels = nil },
				"toleration":         func(p *v1.Pod) { p.Spec.Tolerations = make([]v1.Toleration, 1) },
				"requests":           func(p *v1.Pod) { p.Spec.Containers[0].Resources.Requests["cpu"] = resource.MustParse("1") },
				"of init containers": func(p *v1.Pod) { p.Spec.InitContainers[0].Resources.Requests = nil },
				"of the whole pod":   func(p *v1.Pod) { p.Spec.Resources = nil },
			} {
				if diff := cmp.Diff(play(t, false, place, change), play(t, true, place, change)); diff != "" {
					t.Errorf("%s, %s, batching %t (-kube-scheduler +Berth):\n%s", place, name, batching, diff)
				}
			}
		}
	}
}

// After a restart, a nominated pod keeps others off its node before its own attempt. A large pod has no signature.
func TestStandInOfNominated(t *testing.T) {
	pod := longPod()
	pod.Labels, pod.Status.NominatedNodeName = manyLabels(run.HeavyEntries+1), "n"
	w := newWitness(t, true, pod)
	w.Add(t.Context(), pod)
	if got := w.NominatedPodsForNode("n"); len(got) != 1 || len(got[0].GetRequiredAntiAffinityTerms()) != 1 {
		t.Errorf("want the pod with its term, got %v", got)
	}
	if p, _ := w.GetPod(pod.Name, pod.Namespace, nil); p.PodSignature != nil {
		t.Error("want no signature")
	}
}

// A pod that isn't large can have a long signature all the same, of its volumes.
func TestLongSignatureNotKept(t *testing.T) {
	for size, want := range map[int]int{maxSignature: maxSignature, maxSignature + 1: 0} {
		pod := hosttest.Pod("p")
		w := newWitness(t, true, pod)
		w.SchedulingQueue.(*boundedQueue).standIns.signers[""] = func(context.Context, *v1.Pod) fwk.PodSignature { return make([]byte, size) }
		w.Add(t.Context(), pod)
		if p, _ := w.GetPod(pod.Name, pod.Namespace, nil); len(p.PodSignature) != want {
			t.Errorf("want %d of %d bytes, got %d", want, size, len(p.PodSignature))
		}
	}
}

// Other pods are signed without the lock, too, and nothing of them is kept. Without a policy, the queue gets all pods as they are.
func TestWithoutStandIns(t *testing.T) {
	small := longPod()
	small.Labels, small.Spec.Affinity = nil, nil
	w := newWitness(t, true, small)
	q := w.SchedulingQueue.(*boundedQueue)
	w.Add(t.Context(), small)
	e, _ := w.next(klog.Logger{})
	if p := e.(*framework.QueuedPodInfo); p.Pod != small || p.PodSignature == nil || w.locked > 0 {
		t.Errorf("want the pod itself, signed without the lock; got signature %q, %d made under the lock", p.PodSignature, w.locked)
	}
	w.Update(t.Context(), small, small.DeepCopy()) // in flight, so the queue asks for no signature
	for range q.standIns.waiting.Range {
		t.Error("want no pod kept")
	}
	q.way.cycles.Active.Store(run.NewActiveSet(2, nil))
	long := longPod()
	long.Name, long.UID = "long", "long"
	if w.Add(t.Context(), long); w.PodsInActiveQ()[0] != long || w.locked != 1 {
		t.Error("want the pod handled as in kube-scheduler")
	}
}

// An attempt has the terms of all members of a group, and no pod returns while a stand-in is incomplete.
func TestStandInsOfGroup(t *testing.T) {
	featuregatetesting.SetFeatureGateDuringTest(t, utilfeature.DefaultFeatureGate, features.GenericWorkload, true)
	w := newWitness(t, true, longPod())
	q := w.SchedulingQueue.(*boundedQueue)
	q.SchedulingQueue = beforeCalls{q.SchedulingQueue, func(*v1.Pod) {
		if q.way.putBacks.TryRLock() {
			t.Fatal("want returning pods to wait")
		}
	}}
	w.AddPodGroup(klog.Logger{}, &schedulingv1beta1.PodGroup{Namespace: "default", Name: "g"})
	for _, name := range []string{"a", "b"} {
		pod := longPod()
		pod.Name, pod.UID, pod.Spec.SchedulingGroup = name, types.UID(name), &v1.PodSchedulingGroup{PodGroupName: new("g")}
		pod.Spec.Affinity = &v1.Affinity{PodAffinity: (*v1.PodAffinity)(pod.Spec.Affinity.PodAntiAffinity)}
		w.Add(t.Context(), pod)
	}
	e, _ := w.next(klog.Logger{})
	terms := 0
	e.ForEachPodInfo(func(p *framework.QueuedPodInfo) bool {
		terms += len(p.RequiredAffinityTerms)
		return true
	})
	if terms != 2 {
		t.Errorf("want 2 terms, got %d", terms)
	}
}
