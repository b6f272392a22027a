// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler"
	"k8s.io/kubernetes/pkg/scheduler/apis/config"
	"k8s.io/kubernetes/pkg/scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework/plugins/defaultbinder"
	pluginnames "k8s.io/kubernetes/pkg/scheduler/framework/plugins/names"
	"k8s.io/kubernetes/pkg/scheduler/framework/plugins/queuesort"
	frameworkruntime "k8s.io/kubernetes/pkg/scheduler/framework/runtime"
	"k8s.io/kubernetes/pkg/scheduler/metrics"
	"k8s.io/kubernetes/pkg/scheduler/profile"
	tf "k8s.io/kubernetes/pkg/scheduler/testing/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/run/runtest"
)

// newFramework makes Kubernetes' own framework with some plugins.
func newFramework(t testing.TB, plugins ...tf.RegisterPluginFunc) framework.Framework {
	t.Helper()
	metrics.Register()
	client := fake.NewClientset()
	f, err := tf.NewFramework(t.Context(), append(plugins,
		tf.RegisterQueueSortPlugin(pluginnames.PrioritySort, queuesort.New),
		tf.RegisterBindPlugin(pluginnames.DefaultBinder, defaultbinder.New),
	), "berth",
		frameworkruntime.WithClientSet(client),
		frameworkruntime.WithInformerFactory(informers.NewSharedInformerFactory(client, 0)),
		frameworkruntime.WithLogger(klog.FromContext(t.Context())))
	if err != nil {
		t.Fatal(err)
	}
	return f
}

// made registers a plugin that a test has already; b, if given, has its handle then.
func made(p fwk.Plugin) frameworkruntime.PluginFactory {
	return func(_ context.Context, _ runtime.Object, handle fwk.Handle) (fwk.Plugin, error) {
		if b, ok := p.(*Berth); ok {
			b.handle, b.host.world.Handle = handle, handle
		}
		return p, nil
	}
}

// scoringFramework is one in which a host's plugins score nodes with these weights; a
// weight of 0 leaves a plugin out.
func scoringFramework(t testing.TB, h *Host, weight, remainder int32, others ...tf.RegisterPluginFunc) framework.Framework {
	t.Helper()
	if weight > 0 {
		others = append(others, tf.RegisterPluginAsExtensionsWithWeight(Name, weight, made(h.first), "PreScore", "Score"))
	}
	if remainder > 0 {
		others = append(others, tf.RegisterPluginAsExtensionsWithWeight(RemainderName, remainder, h.newRemainder, "PreScore", "Score"))
	}
	f := newFramework(t, others...)
	h.plugins = []*Berth{h.first}
	h.SetProfiles([]config.KubeSchedulerProfile{{SchedulerName: "berth"}})
	return f
}

// scorer is a policy that gave these raw scores.
type scorer struct {
	fields string
	how    string
	raw    []int64
}

func versionsOf(t testing.TB, scorers []scorer) []*run.Entry {
	entries := make([]*run.Entry, len(scorers))
	for i, s := range scorers {
		v := runtest.Version(t, fmt.Sprint("s", i), s.fields, abi.Score)
		v.Desc.Normalize = s.how
		entries[i] = runtest.Entry(v)
	}
	return entries
}

// scoredState begins a cycle up to PreScore. scorers are what the host's policies say.
func scoredState(t testing.TB, f framework.Framework, h *Host, nodes []fwk.NodeInfo, scorers []scorer) (fwk.CycleState, *v1.Pod) {
	t.Helper()
	state, pod := framework.NewCycleState(), hosttest.Pod("p")
	if h != nil {
		h.cycles.Begin(state, "berth", pod, nodes)
	}
	if s := f.RunPreScorePlugins(t.Context(), state, pod, nodes); !s.IsSuccess() {
		t.Fatal(s)
	}
	if h != nil {
		for i, said := range scorers {
			run.StateOf(state).SetRaw(i, said.raw)
		}
	}
	return state, pod
}

// finalScores has a framework score nodes for a pod.
func finalScores(t testing.TB, ctx context.Context, f framework.Framework, h *Host, nodes []fwk.NodeInfo, scorers []scorer) map[string]int64 {
	t.Helper()
	state, pod := scoredState(t, f, h, nodes, scorers)
	scores, s := f.RunScorePlugins(ctx, state, pod, nodes)
	if !s.IsSuccess() {
		t.Fatal(s)
	}
	totals := map[string]int64{}
	for _, n := range scores {
		totals[n.Name] = n.TotalScore
	}
	return totals
}

// A nomination from before is taken back where nobody else does: without PostFilter
// plugins the scheduler would, and with DefaultPreemption that one.
func TestNominationTakenBack(t *testing.T) {
	for name, c := range map[string]struct {
		others []string // PostFilter plugins behind Berth
		asked  bool
		want   bool
	}{
		"alone":                             {nil, false, true},
		"DefaultPreemption":                 {[]string{pluginnames.DefaultPreemption}, true, false},
		"another that nominates nobody":     {[]string{pluginnames.DynamicResources}, false, false},
		"somebody else's preemption":        {[]string{"Other"}, true, false},
		"a policy in place of preemption's": {[]string{pluginnames.DynamicResources}, true, true},
	} {
		t.Run(name, func(t *testing.T) {
			_, b, _ := testHost()
			plugins := []tf.RegisterPluginFunc{tf.RegisterPostFilterPlugin(Name, made(b))}
			for _, other := range c.others {
				plugins = append(plugins, tf.RegisterPostFilterPlugin(other, made(&noHelp{name: other})))
			}
			f := newFramework(t, plugins...)
			var result *fwk.PostFilterResult
			if c.asked {
				result, _ = b.noRoom(true)
			} else {
				state := framework.NewCycleState()
				state.Write(run.StateKey, run.Idle{})
				result, _ = f.RunPostFilterPlugins(t.Context(), state, hosttest.Pod("p"), framework.NewDefaultNodeToStatus())
			}
			if got := result != nil && result.Mode() == fwk.ModeOverride && result.NominatedNodeName == ""; got != c.want {
				t.Errorf("want it taken back: %t, got %+v", c.want, result)
			}
		})
	}
}

// noHelp is a PostFilter plugin that has nothing to say.
type noHelp struct{ name string }

func (p *noHelp) Name() string { return p.name }

func (p *noHelp) PostFilter(context.Context, fwk.CycleState, *v1.Pod, fwk.NodeToStatusReader) (*fwk.PostFilterResult, *fwk.Status) {
	return nil, fwk.NewStatus(fwk.Unschedulable)
}

// filtering is a framework in which another plugin filters before Berth does.
type filtering struct {
	framework.Framework
	berth     *Berth
	extenders []fwk.Extender
	full      bool // all nodes are, says the other plugin
	asked     int  // how often it was
}

func (f *filtering) EnqueueExtensions() []fwk.EnqueueExtensions { return nil }

func (*filtering) SharedInformerFactory() informers.SharedInformerFactory {
	return informers.NewSharedInformerFactory(fake.NewSimpleClientset(), 0)
}

func (*filtering) SetPodActivator(fwk.PodActivator) {}

func (*filtering) SetPodNominator(fwk.PodNominator) {}

func (f *filtering) Extenders() []fwk.Extender { return f.extenders }

func (f *filtering) ListPlugins() *config.Plugins {
	return &config.Plugins{Filter: config.PluginSet{Enabled: []config.Plugin{{Name: Name}}}}
}

func (f *filtering) RunFilterPluginsWithNominatedPods(ctx context.Context, state fwk.CycleState, pod *v1.Pod, ni fwk.NodeInfo) *fwk.Status {
	if f.asked++; f.full {
		return fwk.NewStatus(fwk.Unschedulable, "full").WithPlugin("Other")
	}
	if s := f.berth.Filter(ctx, state, pod, ni); s != nil {
		return s.WithPlugin(Name)
	}
	return nil
}

// Other plugins aren't run on nodes that a pure policy is known to reject. That changes neither
// which nodes a pod fits, nor the reasons of a pod that fits none.
func TestKnownRejectionsComeFirst(t *testing.T) {
	const all, accepted = 100, 70
	for name, c := range map[string]struct {
		settings
		filtering
		want int
	}{
		"pure":        {settings{wasm: purePools}, filtering{}, accepted + 1},
		"several":     {settings{wasm: purePools, policies: 3}, filtering{}, accepted + 1},
		"not pure":    {settings{wasm: impurePools}, filtering{}, all},
		"fits none":   {settings{wasm: purePools}, filtering{full: true}, all},
		"an extender": {settings{wasm: purePools}, filtering{extenders: make([]fwk.Extender, 1)}, all},
	} {
		x, nodes := newCluster(t, c.settings), hosttest.ClusterNodes(t, all, false)
		attempt := func(f framework.Framework) (said []*fwk.Status) {
			state, pod := framework.NewCycleState(), hosttest.ClusterPod("a", "p")
			x.plugin.PreFilter(t.Context(), state, pod, nodes)
			for _, ni := range nodes {
				said = append(said, f.RunFilterPluginsWithNominatedPods(t.Context(), state, pod, ni))
			}
			return said
		}
		attempt(&filtering{berth: x.plugin})
		moved := nodes[9].Node().DeepCopy() // into the pod's pool
		moved.Labels["example.com/pool"] = "batch"
		nodes[9].SetNode(moved)
		c.berth = x.plugin
		profiles := profile.Map{"berth": &c.filtering}
		Wrap(x.host, &scheduler.Scheduler{Profiles: profiles})
		got := attempt(profiles["berth"])
		if c.asked != c.want {
			t.Errorf("%s: want the other plugin asked about %d nodes, got %d", name, c.want, c.asked)
		}
		if diff := cmp.Diff(attempt(&c.filtering), got); diff != "" {
			t.Errorf("%s: -all asked +got\n%s", name, diff)
		}
	}
}

// allNominated is a framework in which each node has a nominated pod.
type allNominated struct{ filtering }

func (f *allNominated) RunFilterPluginsWithNominatedPods(ctx context.Context, state fwk.CycleState, pod *v1.Pod, ni fwk.NodeInfo) *fwk.Status {
	return f.berth.AddPod(ctx, state.Clone(), pod, &framework.PodInfo{Pod: hosttest.Pod("nominated")}, ni.Snapshot())
}

// Each node with a nominated pod has a policy's state copied. Together the copies are larger than its memory.
func TestCopiesForNominated(t *testing.T) {
	x := newCluster(t, settings{fields: "failurePolicy: Fail", wasm: func() (*guestModule, error) { return loadGuest("./simulator/testdata/asker", "") }})
	profiles, nodes := profile.Map{"berth": &allNominated{filtering{berth: x.plugin}}}, hosttest.Numbered(3000)
	Wrap(x.host, &scheduler.Scheduler{Profiles: profiles})
	state, pod := framework.NewCycleState(), hosttest.Pod("p")
	if _, s := x.plugin.PreFilter(t.Context(), state, pod, nodes); s != nil {
		t.Fatal(s)
	}
	for i, ni := range nodes {
		if i == 100 { // any policy changes during the attempt
			x.host.cycles.Swap(x.host.cycles.Active.Load())
		}
		if s := profiles["berth"].RunFilterPluginsWithNominatedPods(t.Context(), state, pod, ni); s != nil {
			t.Fatalf("node %d: %v", i, s)
		}
	}
}
