// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	apiruntime "k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/client-go/tools/events"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler"
	"k8s.io/kubernetes/pkg/scheduler/apis/config"
	"k8s.io/kubernetes/pkg/scheduler/apis/config/latest"
	upstream "k8s.io/kubernetes/pkg/scheduler/backend/queue"
	"k8s.io/kubernetes/pkg/scheduler/framework"
	frameworkruntime "k8s.io/kubernetes/pkg/scheduler/framework/runtime"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/metrics"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/run/runtest"
	"github.com/berth-scheduler/berth/host/view"
)

// largestPod is about what etcd takes, in bytes.
const largestPod = 1400_000

// podEntries each add one entry to a list of a pod.
var podEntries = map[string]func(p *v1.Pod, name string){
	"labels":   func(p *v1.Pod, name string) { p.Labels[name] = "" },
	"selector": func(p *v1.Pod, name string) { p.Spec.NodeSelector[name] = "" },
	"tolerations": func(p *v1.Pod, name string) {
		p.Spec.Tolerations = append(p.Spec.Tolerations, v1.Toleration{Key: name})
	},
	"gates": func(p *v1.Pod, name string) {
		p.Spec.SchedulingGates = append(p.Spec.SchedulingGates, v1.PodSchedulingGate{Name: name})
	},
	"resources": func(p *v1.Pod, name string) {
		p.Spec.Containers[0].Resources.Requests[v1.ResourceName("a/"+name)] = resource.MustParse("1")
	},
	"containers": func(p *v1.Pod, name string) {
		p.Spec.Containers = append(p.Spec.Containers, v1.Container{Name: name, Image: name, Resources: v1.ResourceRequirements{Requests: v1.ResourceList{"cpu": resource.MustParse("1")}}})
	},
	"images": func(p *v1.Pod, name string) {
		p.Spec.Containers = append(p.Spec.Containers, v1.Container{Name: name, Image: strings.Repeat("<", 50_000)})
	},
	"ports": func(p *v1.Pod, _ string) {
		c := &p.Spec.Containers[0]
		c.Ports = append(c.Ports, v1.ContainerPort{HostPort: int32(1 + len(c.Ports))})
	},
	"volumes": func(p *v1.Pod, name string) {
		p.Spec.Volumes = append(p.Spec.Volumes, v1.Volume{Name: name, PersistentVolumeClaim: &v1.PersistentVolumeClaimVolumeSource{ClaimName: name}})
	},
	"attributes": func(p *v1.Pod, name string) {
		if p.Spec.Volumes == nil {
			p.Spec.Volumes = []v1.Volume{{CSI: &v1.CSIVolumeSource{VolumeAttributes: map[string]string{}}}}
		}
		p.Spec.Volumes[0].CSI.VolumeAttributes[name] = ""
	},
	"claims": func(p *v1.Pod, name string) {
		p.Spec.ResourceClaims = append(p.Spec.ResourceClaims, v1.PodResourceClaim{Name: name, ResourceClaimTemplateName: &name})
		p.Status.ResourceClaimStatuses = append(p.Status.ResourceClaimStatuses, v1.PodResourceClaimStatus{Name: name})
	},
	"terms": func(p *v1.Pod, name string) {
		terms := &p.Spec.Affinity.PodAffinity.RequiredDuringSchedulingIgnoredDuringExecution
		*terms = append(*terms, v1.PodAffinityTerm{TopologyKey: "k", LabelSelector: &metav1.LabelSelector{MatchLabels: map[string]string{name: name}}})
	},
	"node terms": func(p *v1.Pod, name string) {
		terms := &p.Spec.Affinity.NodeAffinity.PreferredDuringSchedulingIgnoredDuringExecution
		*terms = append(*terms, v1.PreferredSchedulingTerm{Weight: 1, Preference: v1.NodeSelectorTerm{MatchExpressions: []v1.NodeSelectorRequirement{{Key: name, Operator: v1.NodeSelectorOpExists}}}})
	},
	"constraints": func(p *v1.Pod, name string) {
		p.Spec.TopologySpreadConstraints = append(p.Spec.TopologySpreadConstraints, v1.TopologySpreadConstraint{TopologyKey: name, WhenUnsatisfiable: v1.DoNotSchedule})
	},
}

// podWith has so many entries in a list, or as many as the API server takes.
func podWith(list string, entries int) *v1.Pod {
	p := hosttest.ClusterPod("x", "own")
	p.Labels, p.Spec.NodeSelector, p.Spec.SchedulerName = map[string]string{}, map[string]string{}, "berth"
	p.Spec.Volumes, p.Spec.Affinity = nil, &v1.Affinity{PodAffinity: &v1.PodAffinity{}, NodeAffinity: &v1.NodeAffinity{}}
	for i, look := 0, 0; i < entries; i++ {
		if i >= look {
			if look = i + i/16; p.Size() > largestPod {
				break
			}
		}
		podEntries[list](p, fmt.Sprintf("%x", i*7919%1_000_003))
	}
	return view.Addable(p)
}

// timedOwn is a queue that has the events of a pending pod timed.
type timedOwn struct {
	upstream.SchedulingQueue
	b        *testing.B
	versions []*run.Version
	longest  time.Duration
}

func (q *timedOwn) timed() (end func()) {
	took := holdTime(q.b, q.versions)
	return func() { q.longest = max(q.longest, took()) }
}

func (q *timedOwn) Add(ctx context.Context, pod *v1.Pod) {
	end := q.timed()
	defer end()
	q.SchedulingQueue.Add(ctx, pod)
}

func (q *timedOwn) Update(ctx context.Context, before, after *v1.Pod) {
	end := q.timed()
	defer end()
	q.SchedulingQueue.Update(ctx, before, after)
}

func (q *timedOwn) Delete(logger klog.Logger, pod *v1.Pod) {
	end := q.timed()
	defer end()
	q.SchedulingQueue.Delete(logger, pod)
}

// life has a pod come, change, be rejected by all plugins, change again and go. It returns the longest time under the queue's lock.
func (q *timedOwn) life(front upstream.SchedulingQueue, before, after *v1.Pod) time.Duration {
	q.longest = 0
	front.Add(q.b.Context(), before)
	front.Update(q.b.Context(), before, after)
	if len(q.PodsInActiveQ()) > 0 {
		e, _ := q.Pop(klog.Logger{})
		p := e.(*framework.QueuedPodInfo)
		p.UnschedulablePlugins = sets.KeySet(readByHints).Insert(Name)
		_ = q.AddUnschedulablePodIfNotPresent(klog.Logger{}, p, q.SchedulingCycle())
	}
	front.Update(q.b.Context(), after, before)
	front.Delete(klog.Logger{}, before)
	return q.longest
}

// defaultScheduler has kube-scheduler's default plugins, and Berth if there is a host.
func defaultScheduler(b *testing.B, h *Host) (*scheduler.Scheduler, *timedOwn) {
	c, err := latest.Default()
	if err != nil {
		b.Fatal(err)
	}
	profile, client := c.Profiles[0], fake.NewSimpleClientset()
	if profile.SchedulerName = "berth"; h != nil {
		profile.Plugins.MultiPoint.Enabled = append(profile.Plugins.MultiPoint.Enabled, config.Plugin{Name: Name, Weight: 1})
	}
	for _, p := range profile.PluginConfig {
		if args, ok := p.Args.(*config.PodTopologySpreadArgs); ok { // its default constraints would keep pods from being signed
			args.DefaultingType = config.ListDefaulting
		}
	}
	s, err := scheduler.New(b.Context(), client, scheduler.NewInformerFactory(client, 0, nil), nil, func(string) events.EventRecorderLogger { return &events.FakeRecorder{} },
		scheduler.WithProfiles(profile), scheduler.WithFrameworkOutOfTreeRegistry(frameworkruntime.Registry{
			Name: func(context.Context, apiruntime.Object, fwk.Handle) (fwk.Plugin, error) { return h.first, nil },
		}))
	if err != nil {
		b.Fatal(err)
	}
	timed := &timedOwn{SchedulingQueue: s.SchedulingQueue, b: b}
	if h == nil {
		s.SchedulingQueue = timed
		return s, timed
	}
	Wrap(h, s)
	s.SchedulingQueue.(*boundedQueue).SchedulingQueue = timed
	return s, timed
}

// BenchmarkOwnLock searches for the pending pod whose own events hold the queue's lock for longest. It tries each list at its
// largest, and at the sizes where Berth changes its way. kube-scheduler's time is for the most labels. It takes seconds for other lists.
func BenchmarkOwnLock(b *testing.B) {
	metrics.Register()
	hosttest.TouchHeap(b)
	x := newCluster(b, settings{wasm: readsAll(queueingGuest), policies: 1})
	x.host.gate.release()
	x.host.world.Handle = wakingNobody{knowing()}
	berth, ours := defaultScheduler(b, x.host)
	ours.versions = x.versions
	stock, theirs := defaultScheduler(b, nil)
	actives := []*run.ActiveSet{ // the first gates large pods, so that other plugins may not see them
		x.host.cycles.Active.Load(), run.NewActiveSet(2, []*run.Entry{runtest.Entry(runtest.Version(b, "other", "match: {namespaces: [none]}", abi.Filter))}),
	}
	for b.Loop() {
		var worst, native time.Duration
		var again func() time.Duration
		for _, list := range slices.Sorted(maps.Keys(podEntries)) {
			for _, entries := range []int{view.MaxHintEntries / 2, maxGated, view.MaxHintLists - 16, run.HeavyEntries / 2, largestPod} {
				before := podWith(list, entries)
				after := before.DeepCopy()
				before.Labels["flap"], after.Labels["flap"] = "a", "b"
				for _, set := range actives {
					life := func() time.Duration {
						x.host.cycles.Active.Store(set)
						return ours.life(berth.SchedulingQueue, before, after)
					}
					if took := min(life(), life(), life()); took > worst {
						worst, again = took, life
						b.Logf("%.1f ms: %d %s, policy %s", took.Seconds()*1000, entries, list, set.Entries[0].Name)
					}
				}
				if entries == largestPod && list == "labels" {
					native = theirs.life(stock.SchedulingQueue, before, after)
				}
			}
		}
		took := make([]time.Duration, 300)
		for i := range took {
			took[i] = again()
		}
		slices.Sort(took)
		for name, d := range map[string]time.Duration{"p50-ms": took[len(took)/2], "p99-ms": took[len(took)*99/100], "native-ms": native} {
			b.ReportMetric(d.Seconds()*1000, name)
		}
	}
}

// wakingNobody is a handle for pods that are gone before their late answers come.
type wakingNobody struct{ *hosttest.Handle }

func (wakingNobody) Activate(klog.Logger, map[string]*v1.Pod) {}
