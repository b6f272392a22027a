// SPDX-License-Identifier: Apache-2.0

package conformance

import (
	"fmt"
	"slices"
	"testing"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/klog/v2"
	"k8s.io/kubernetes/pkg/features"
	st "k8s.io/kubernetes/pkg/scheduler/testing"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host"
)

// testAnyTenant has tenants do random things to a running scheduler whose policy fails wherever they like.
// The policy's rules must hold for an honest namespace all the time, and its pods get their nodes as soon as the
// rules allow. `make tenants` plays more than the first seeds. A seed fixes the steps, but not their timing.
func testAnyTenant(t *testing.T, e Engine) {
	first, last := seeds(t, 4)
	gates(t, features.SchedulerAsyncPreemption)
	for seed := first; seed <= last; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			b := newBrawl(t, e, seed)
			defer func() {
				if b.Failed() {
					pending, _ := b.Scheduler.SchedulingQueue.PendingPods()
					b.Log("in the queue:", klog.KObjSlice(pending))
					b.Log("events:\n" + b.Events.all())
				}
			}()
			for range brawlRounds {
				b.round()
			}
			if !b.poisons {
				b.checkHonest()
			}
			b.leave(brawlNodes)
			if b.end(); !b.crashed {
				t.Error("want crashes of the policy, got none")
			}
		})
	}
}

const (
	brawlRounds = 30
	brawlNodes  = 6
)

var (
	failingPoints = slices.Concat(attemptPoints, otherPoints, []abi.Point{abi.QueueingHint, abi.NormalizeScore})
	vetoingPoints = []abi.Point{abi.PreEnqueue, abi.PreFilter, abi.Filter, abi.Reserve, abi.Permit, abi.PreBind}
)

// brawl is one such run.
type brawl struct {
	*World
	dice
	engine  Engine
	setting Setting // its first policy is the one that fails
	crashed bool    // that policy did
	groups  bool    // some pods belong to pod groups
	updates int
	tenants int
	// Placed pods make the policy fail, too. That can cost the honest namespace its rules or its nodes
	// (docs/security.md), so only pods that no policy matches are checked.
	poisons bool
	honest  []*v1.Pod
}

func (b *brawl) anyNode() string { return fmt.Sprint("n", b.random.IntN(brawlNodes)) }

func newBrawl(t *testing.T, e Engine, seed uint64) *brawl {
	var nodes []*v1.Node
	for i := range brawlNodes {
		nodes = append(nodes, node(fmt.Sprint("n", i), "a", 4))
	}
	nodes[0].Labels["pool"] = "first"
	b := &brawl{dice: newDice(seed), engine: e, poisons: seed%4 == 0, groups: seed%3 == 0}
	s := Setting{Run: true, Fit: true, Sort: b.oneIn(2), Gang: b.groups, Claims: seed%2 == 0, Objects: objects(nodes...)}
	if b.groups {
		gates(t, features.GenericWorkload)
	}
	if b.groups && seed%2 == 1 {
		gates(t, features.TopologyAwareWorkloadScheduling)
		s.Generator = host.PlacementName
	}
	b.tenants = 1 + b.random.IntN(3)
	match := inNamespace("honest, tenant-0, tenant-1, tenant-2")
	fields := match + "\npermissions: [{action: bind}]\nfailurePolicy: " + b.oneOf("Ignore", "Ignore", "Fail")
	fields += b.oneOf("", "\nlimits: {fuel: {base: 50000000}}") // enough to fill the memory
	s.First = []Policy{{Name: "brittle", Module: goGuest(t, b.oneOf(brittle, brittlePure)), Fields: fields}}
	if b.oneIn(3) {
		s.First = append(s.First, Policy{Name: "second", Module: goGuest(t, brittle), Fields: fields + b.oneOf("", "\nmode: Shadow")})
	}
	if b.oneIn(3) {
		s.First = append(s.First, Policy{Name: "evicts", Module: goGuest(t, crossNode), Fields: match + "\npermissions: [{action: evict}]"})
	}
	b.setting = s
	b.begin(t)
	return b
}

// begin starts a scheduler, and wants all its policies loaded.
func (b *brawl) begin(t testing.TB) {
	b.World = b.engine.NewWorld(t, b.setting)
	if failed, err := b.Host.Decided(b.ctx); err != nil || len(failed) > 0 {
		t.Fatalf("want all policies loaded, got %v and %v", failed, err)
	}
}

// update loads another version of the policy, with the same rules.
func (b *brawl) update() {
	p := b.setting.First[0]
	b.updates++
	p.Fields += fmt.Sprint("\nweight: ", 1+b.updates)
	b.Load(p)
}

// end stops the scheduler, and checks what it has reported.
func (b *brawl) end() {
	b.crashed = b.crashed || slices.ContainsFunc(failingPoints, func(p abi.Point) bool { return b.faults(b.Named("brittle"), p.String(), "trap") > 0 })
	if b.stop(); !b.poisons && b.Events.has("honest-", ": PolicyIgnored: ") {
		b.Fatal("want all policies asked about honest pods, got one ignored")
	}
}

// restart gives the next scheduler a copy of the cluster. Goroutines of the last one may still write to the old one.
func (b *brawl) restart() {
	b.end()
	var all []runtime.Object
	add := func(list runtime.Object, err error) {
		if err != nil {
			b.Fatal(err)
		}
		items, _ := meta.ExtractList(list)
		all = append(all, items...)
	}
	add(b.Client.CoreV1().Nodes().List(b.Context(), metav1.ListOptions{}))
	add(b.Client.CoreV1().Pods("").List(b.Context(), metav1.ListOptions{}))
	add(b.Client.SchedulingV1beta1().PodGroups("").List(b.Context(), metav1.ListOptions{}))
	b.setting.Objects = all
	b.begin(b.TB)
}

// round ends when a pod that no policy matches has its node.
func (b *brawl) round() {
	for range 1 + b.random.IntN(8) {
		b.oneOf(b.behave, b.misbehave, b.misbehave, b.misbehave, b.meddle)()
	}
	switch b.random.IntN(brawlRounds) {
	case 0:
		b.update()
	case 1:
		b.restart()
	}
	bystander := b.newPod("bystander", "b"+nextVersion()).Priority(5).Obj()
	b.Create(bystander)
	b.Bound(bystander)
}

func (b *brawl) newPod(namespace, name string) *st.PodWrapper {
	return pod(name).Namespace(namespace).UID(nextVersion())
}

// behave creates an honest pod, or a group of two. Nobody can preempt them.
func (b *brawl) behave() {
	p := b.newPod("honest", fmt.Sprint("honest-", len(b.honest))).Priority(5)
	switch b.random.IntN(5) {
	case 0, 1:
		p.Label("veto", b.oneOf(vetoingPoints...).String())
	case 2:
		p.Label(b.oneOf("pool", "wait"), "late")
	case 3:
		p.Req(map[v1.ResourceName]string{"cpu": "500m"}) // for which it may have to preempt
	}
	pods := []*v1.Pod{p.Obj()}
	if b.groups && b.oneIn(2) {
		b.newGroup(p, fmt.Sprint("g", len(b.honest)), 2, nil) // tenants have groups of the same names
		twin := st.PodWrapper{Pod: *p.DeepCopy()}
		pods = append(pods, twin.Name(p.GetName()+"-twin").UID(nextVersion()).Obj())
	}
	b.honest = append(b.honest, pods...)
	b.Create(pods...)
}

// newGroup puts a pod into a new group, which replaces one of the same name.
func (b *brawl) newGroup(p *st.PodWrapper, name string, size int32, labels map[string]string) {
	group := st.MakePodGroup().Namespace(p.GetNamespace()).Name(name).UID(types.UID(nextVersion())).MinCount(size).Priority(*p.Spec.Priority).Obj()
	group.Labels = labels
	groups := b.Client.SchedulingV1beta1().PodGroups(group.Namespace)
	_ = groups.Delete(b.ctx, name, metav1.DeleteOptions{})
	if _, err := groups.Create(b.ctx, group, metav1.CreateOptions{}); err != nil {
		b.Fatal(err)
	}
	p.PodGroupName(name)
}

// checkHonest wants the honest pods with labels kept from all nodes so far, and bound once they are allowed.
func (b *brawl) checkHonest() {
	for _, p := range b.honest {
		if len(p.Labels) == 0 {
			b.Bound(p)
		}
	}
	for _, p := range b.honest {
		if node := b.boundTo(p.Namespace, p.Name); len(p.Labels) > 0 && node != "" {
			b.Errorf("pod %s with %v: want it pending, got it on %s", p.Name, p.Labels, node)
		}
		if len(p.Labels) > 0 && p.Labels["pool"] == "" {
			b.setLabels(p, map[string]string{})
		}
	}
	late := b.anyNode()
	b.relabel(late, "pool", "late")
	for _, p := range b.honest {
		if node := b.Bound(p); p.Labels["pool"] != "" && node != late {
			b.Errorf("pod %s: want it in its pool on %s, got %s", p.Name, late, node)
		}
	}
}
