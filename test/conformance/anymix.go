// SPDX-License-Identifier: Apache-2.0

package conformance

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	resourceapi "k8s.io/api/resource/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	clienttesting "k8s.io/client-go/testing"
	featuregatetesting "k8s.io/component-base/featuregate/testing"
	"k8s.io/component-base/metrics/legacyregistry"
	"k8s.io/kubernetes/pkg/features"
	"k8s.io/kubernetes/pkg/scheduler/apis/config"
	"k8s.io/kubernetes/pkg/scheduler/framework/plugins/names"
	st "k8s.io/kubernetes/pkg/scheduler/testing"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host"
	"github.com/berth-scheduler/berth/host/record"
)

// testAnyMix combines what other cases try alone: feature gates, profiles, policies in all their states, and objects
// that change. The scheduler must not crash, must go on for a pod that no policy matches, and must keep no deleted pod.
// `make mix` plays more than the first seeds. A seed fixes the choices, but not their timing.
func testAnyMix(t *testing.T, e Engine) {
	first, last := seeds(t, 2)
	for seed := first; seed <= last; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			m := newMix(t, e, seed)
			for range mixRounds {
				m.round()
			}
			if !m.decided || !m.Events.has("x", ": Scheduled: ") {
				t.Error("want a policy active and pods of tenants bound, got a run without them")
			}
			if !m.empties { // without policies, kube-scheduler can keep a deleted pod waiting for its gang
				m.leave(mixNodeNames)
			}
		})
	}
}

const (
	mixRounds    = 25
	mixNodes     = 6
	mixNodeNames = mixNodes + 2 // pods also name nodes that don't exist
	mixModules   = 5            // in Go, of one run
	mixNames     = 5            // of the policies that change
)

// Some extension points of partial are disabled, and plain has no Berth.
const partial, plain = "partial", "plain"

var mixNamespaces = []string{"a", "b", "c"}

// mix is one such run.
type mix struct {
	*World
	dice
	groups, topology bool // their feature gates are on
	empties          bool // now and then there is no policy
	decided          bool // one of the policies that change was active after a round
	kinds            []func() Policy
	record           *record.Recorder
	pods             []*v1.Pod // the oldest first
}

func newMix(t *testing.T, e Engine, seed uint64) *mix {
	m := &mix{dice: newDice(seed), groups: seed%5 != 0, empties: seed%4 == 0}
	m.topology = m.groups && !m.oneIn(4)
	on := featuregatetesting.FeatureOverrides{
		features.GenericWorkload: m.groups, features.TopologyAwareWorkloadScheduling: m.topology, features.PodGroupPreemptionPolicy: m.groups && m.oneIn(2),
		features.SchedulerAsyncAPICalls: m.oneIn(5), features.SchedulerPreQueueingHints: m.oneIn(5), features.SchedulerAsyncPreemption: !m.oneIn(4),
		features.OpportunisticBatching: !m.oneIn(4), features.SchedulerPopFromBackoffQ: !m.oneIn(4),
	}
	t.Log("feature gates:", on)
	featuregatetesting.SetFeatureGatesDuringTest(t, utilfeature.DefaultFeatureGate, on)
	gates(t) // only for its check that the scheduler has stopped
	s := Setting{
		Watch: true, Exact: !m.oneIn(4), Sort: m.oneIn(2), Fit: true, Gang: m.groups, Claims: true, Affinities: true, Parallelism: 1 + m.random.Int32N(4),
		Profiles: []string{profile, partial, plain}, Plugins: m.plugins, Args: "maxPermitWaitSeconds: 2", Objects: m.cluster(),
	}
	s.Options.Dynamic = withQuotas("cpu", map[string]string{"a": "4", "b": "4", "c": "0"})
	if m.topology {
		s.Generator = m.oneOf(host.PlacementName, host.PlacementName, names.TopologyPlacementGenerator)
	}
	if seed%3 == 2 {
		s.Extenders = []config.Extender{filteringExtender(t, "n3"), preemptingExtender(t, func(v victimsByNode) victimsByNode { delete(v, "n3"); return v })}
	}
	m.World = e.NewWorld(t, s)
	m.serve()
	m.record = record.New(m.ctx, record.DefaultBytes)
	m.record.Watch(m.Scheduler)
	m.choosePolicies()
	if m.oneIn(3) { // another replica leads at first
		m.Host.SetLeading(false)
		m.Host.StandBy()
		m.steps(200)
		m.Host.SetLeading(true)
		m.Host.CatchUp(m.ctx)
	}
	var running sync.WaitGroup
	running.Go(func() { m.Scheduler.Run(m.ctx) })
	t.Cleanup(func() {
		m.stop()
		running.Wait()
	})
	return m
}

// plugins adds kube-scheduler's other filters. It disables Berth at some extension points in partial, and at all in plain.
func (m *mix) plugins(name string, p *config.Plugins) {
	for _, plugin := range []string{names.NodePorts, names.SchedulingGates, names.TaintToleration, names.NodeUnschedulable, names.NodeResourcesFit, names.DefaultPreemption} {
		p.MultiPoint.Enabled = append(p.MultiPoint.Enabled, config.Plugin{Name: plugin, Weight: 1})
	}
	disable := func(set *config.PluginSet) {
		set.Enabled = slices.DeleteFunc(set.Enabled, func(p config.Plugin) bool { return p.Name == host.Name || p.Name == host.RemainderName })
		set.Disabled = []config.Plugin{{Name: host.Name}}
	}
	optional := []*config.PluginSet{&p.PreEnqueue, &p.PreFilter, &p.Filter, &p.PostFilter, &p.PreScore, &p.Score, &p.Permit, &p.PreBind, &p.Bind, &p.PostBind, &p.PodGroupPostFilter, &p.PlacementScore}
	switch name {
	case partial:
		for range m.random.IntN(6) {
			disable(m.oneOf(optional...))
		}
	case plain:
		for _, set := range append(optional, &p.MultiPoint) {
			disable(set)
		}
		if m.topology {
			p.PlacementGenerate.Enabled = []config.Plugin{{Name: names.TopologyPlacementGenerator}}
		}
	}
}

// cluster has one more node for bystanders.
func (m *mix) cluster() []runtime.Object {
	home := node("home", "z", 0)
	home.Spec.Taints = []v1.Taint{{Key: "bystanders", Effect: v1.TaintEffectNoSchedule}}
	all := append(localVolumes(mixNodes)[1:], home, &resourceapi.DeviceClass{ObjectMeta: stored("", "gpu")})
	for i := range mixNodes {
		name := fmt.Sprint("n", i)
		all = append(all, m.newNode(name), st.MakeResourceSlice(name, "example.com").Device("gpu-0").Device("gpu-1").Obj())
	}
	for _, namespace := range mixNamespaces {
		budget := &policyv1.PodDisruptionBudget{ObjectMeta: stored(namespace, "half")}
		budget.Spec.Selector, budget.Status.DisruptionsAllowed = &metav1.LabelSelector{MatchLabels: map[string]string{"half": "x"}}, m.random.Int32N(3)
		all = append(append(all, boundClaim(namespace, "bound")...), &v1.Namespace{ObjectMeta: stored("", namespace)}, budget)
	}
	return all
}

// serve gives claims what a real API server does, and fails some bindings, evictions and statuses.
func (m *mix) serve() {
	m.react("update", "resourceclaims", func(a clienttesting.Action) (bool, runtime.Object, error) {
		a.(clienttesting.UpdateAction).GetObject().(apiObject).SetResourceVersion(nextVersion())
		return false, nil, nil
	})
	m.react("create", "resourceclaims", func(a clienttesting.Action) (bool, runtime.Object, error) {
		claim := a.(clienttesting.CreateAction).GetObject().(*resourceapi.ResourceClaim)
		claim.Name, claim.UID, claim.ResourceVersion = "made"+nextVersion(), types.UID(nextVersion()), nextVersion()
		return false, nil, nil
	})
	var requests atomic.Int64
	m.react("*", "*", func(a clienttesting.Action) (bool, runtime.Object, error) {
		if a.GetSubresource() != "" && slices.Contains(mixNamespaces, a.GetNamespace()) && requests.Add(1)%17 == 0 {
			return true, nil, errors.New("a random error")
		}
		return false, nil, nil
	})
}

// choosePolicies loads a policy that matches nothing for each module, so that later ones start without compiling.
func (m *mix) choosePolicies() {
	built := func(name, permissions string, configs ...string) func() Policy {
		return func() Policy {
			return Policy{Module: goGuest(m, name), Config: m.oneOf(append(configs, "{}")...), Fields: "permissions: [" + permissions + "]"}
		}
	}
	const evict, budgets = "{action: evict}", "{resource: policy/v1/poddisruptionbudgets}, {action: evict}"
	all := []func() Policy{
		built(brittle, ""), built(brittlePure, ""), built(signer, ""), built(racks, ""), built(crossNode, evict), built(strictBudgets, budgets),
		built(gangs, evict, "{timeoutSeconds: 1, pauseSeconds: 1}"),
		built(placer, evict, "{nodes: [n0, n1]}", "{most: true, nodes: [n2, n3, n4]}", "{zones: 3}"),
		built(preemptor, evict, "{how: together}", "{how: all, node: n1}", "{how: nominate, node: n2}", "{how: report, node: n1}", "{how: panic later}", "{violate: true}"),
		built(binder, "{action: event}, {action: patch}, {action: bind}",
			"{permit: wait, timeout: 300000000}", "{permit: gang, size: 2, timeout: 500000000, keeps: true}", "{preBind: patch, reserve: patch, bind: bind}",
			"{preBind: error, keeps: true}", "{at: Unreserve, permit: reject}", "{reserve: pending}", "{at: PostBind, keeps: true}"),
		built(queueing, "", "{gate: true}", "{how: hint panic}", "{how: key panic}", "{how: gate error}"),
		built(stateful, "", "{most: 3}"),
		built(nodesets, "", "{nodes: [n1, n2, n9]}", "{all: true}"),
		built(quotas, "{resource: example.com/v1alpha1/quotas}, {action: evict}, {action: reclaim}"),
		built(fairShare, "", `{capacity: {cpu: "16"}}`, `{capacity: {cpu: "4"}}`),
		built(toleration, "{resource: scheduling.k8s.io/v1/priorityclasses}, {resource: v1/pods}, "+budgets),
	}
	for i, n := range m.random.Perm(len(all))[:mixModules] {
		m.kinds = append(m.kinds, all[n], all[n])
		p := all[n]()
		p.Name, p.Fields = fmt.Sprint("idle", i), p.Fields+"\n"+inNamespace("none")
		m.write(p)
	}
	for name := range m.loaded { // some configs are refused
		m.Eventually("policy "+name+" is loaded", func() bool { return swaps(m, name, "active")+swaps(m, name, "failed") > 0 })
	}
	faulty := func(name string) func() Policy {
		return func() Policy {
			return Policy{Module: handmadeGuest(m, name), Config: fmt.Sprintf("{at: %d, cause: %d}", m.anyPoint(), 1+m.random.IntN(5))}
		}
	}
	m.kinds = append(m.kinds, faulty("faulty"), faulty("faulty-group"),
		func() Policy {
			return Policy{Module: handmadeGuest(m, "queue"), Config: fmt.Sprintf("{mode: %d}", m.random.IntN(4))}
		},
		func() Policy { return Policy{Module: []byte("no module")} })
}

func (m *mix) anyPoint() abi.Point { return m.oneOf(abi.Points[:]...).Point }

// changePolicy replaces or deletes a policy, or deletes all.
func (m *mix) changePolicy() {
	p := m.oneOf(m.kinds...)()
	p.Name = fmt.Sprint("p", m.random.IntN(mixNames))
	p.Fields = strings.Join([]string{
		p.Fields,
		"match: {namespaces: [" + m.oneOf("a", "a, b, c", "c", "a, b", "b, c") + "]" +
			m.oneOf("", "", ", podSelector: {matchLabels: {half: x}}", ", schedulerNames: [berth]", ", namespaceSelector: {matchLabels: {tier: x}}") + "}",
		"mode: " + m.oneOf("Shadow", "Enforce", "Enforce", "Enforce"),
		"failurePolicy: " + m.oneOf("Ignore", "Ignore", "Fail"),
		fmt.Sprint("suspend: ", m.oneIn(6)),
		fmt.Sprint("order: ", m.random.IntN(200)),
	}, "\n")
	if m.oneIn(10) {
		p.Fields, p.Config = m.oneOf(p.Fields, "[garbled"), "{x: yes}"
	}
	remove := func(name string) { _ = os.RemoveAll(filepath.Join(m.dir, name)) }
	switch {
	case m.empties && m.oneIn(15):
		for name := range m.loaded {
			remove(name)
		}
	case m.oneIn(5):
		remove(m.Named(p.Name))
	default:
		m.write(p)
	}
}

// round ends when a pod that no policy matches has its node.
func (m *mix) round() {
	if m.steps(40); m.oneIn(10) {
		time.Sleep(1200 * time.Millisecond) // so that back-offs and waits end, too
	}
	bystander := pod("b" + nextVersion()).Namespace("bystander").Priority(9).Toleration("bystanders").NodeSelector(map[string]string{v1.LabelHostname: "home"}).Obj()
	m.Create(bystander)
	m.Bound(bystander)
	m.drop(bystander)
	for i := range mixNames {
		m.decided = m.decided || swaps(m, m.Named(fmt.Sprint("p", i)), "active") > 0
	}
	m.Client.ClearActions()
	if _, err := legacyregistry.DefaultGatherer.Gather(); err != nil {
		m.Error(err)
	}
}
