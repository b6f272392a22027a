// SPDX-License-Identifier: Apache-2.0

package conformance

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"testing"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/kubernetes/pkg/features"
	st "k8s.io/kubernetes/pkg/scheduler/testing"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host"
)

// testAnyTenant has tenants do random things to a running scheduler whose policy fails wherever they like.
// The policy's rules must hold for an honest namespace all the time, and its pods get their nodes as soon as the
// rules allow. `make tenants` plays more than the first seeds. A seed fixes the steps, but not their timing.
func testAnyTenant(t *testing.T, e Engine) {
	first, last := uint64(1), uint64(4)
	if seeds := os.Getenv("BERTH_SEEDS"); seeds != "" {
		if _, err := fmt.Sscanf(seeds, "%d-%d", &first, &last); err != nil || first > last {
			t.Fatalf("BERTH_SEEDS: want a range such as 1-200, got %q", seeds)
		}
	}
	gates(t, features.SchedulerAsyncPreemption)
	for seed := first; seed <= last; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			b := newBrawl(t, e, seed)
			defer func() {
				if b.Failed() {
					b.Log("events:\n" + b.Events.all())
				}
			}()
			for range brawlRounds {
				b.round()
			}
			if !b.poisons {
				b.checkHonest()
			}
			if b.leave(); !b.poisons && b.Events.has("honest-", ": PolicyIgnored: ") {
				t.Error("want all policies asked about honest pods, got one ignored")
			}
			if !slices.ContainsFunc(failingPoints, func(p abi.Point) bool { return b.faults(b.Named("brittle"), p.String(), "trap") > 0 }) {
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
	random  *rand.Rand
	guest   string
	fields  string // of the policy
	groups  bool   // some pods belong to pod groups
	updates int
	tenants int
	// Placed pods make the policy fail, too. That can cost the honest namespace its rules or its nodes
	// (docs/security.md), so only pods that no policy matches are checked.
	poisons bool
	honest  []*v1.Pod
}

func oneOf[T any](b *brawl, of ...T) T { return of[b.random.IntN(len(of))] }

func (b *brawl) oneIn(n int) bool { return b.random.IntN(n) == 0 }

func (b *brawl) anyNode() string { return fmt.Sprint("n", b.random.IntN(brawlNodes)) }

func newBrawl(t *testing.T, e Engine, seed uint64) *brawl {
	var nodes []*v1.Node
	for i := range brawlNodes {
		nodes = append(nodes, node(fmt.Sprint("n", i), "a", 4))
	}
	b := &brawl{random: rand.New(rand.NewPCG(seed, 0)), poisons: seed%4 == 0, groups: seed%3 == 0}
	b.guest = oneOf(b, brittle, brittlePure)
	setting := Setting{Run: true, Fit: true, Sort: b.oneIn(2), Gang: b.groups, Objects: objects(nodes...)}
	if b.groups {
		gates(t, features.GenericWorkload)
	}
	if b.groups && seed%2 == 1 {
		gates(t, features.TopologyAwareWorkloadScheduling)
		setting.Generator = host.PlacementName
	}
	b.World = e.NewWorld(t, setting)
	b.tenants = 1 + b.random.IntN(3)
	match := inNamespace("honest, tenant-0, tenant-1, tenant-2")
	b.fields = match + "\npermissions: [{action: bind}]\nfailurePolicy: " + oneOf(b, "Ignore", "Ignore", "Fail")
	b.fields += oneOf(b, "", "\nlimits: {fuel: {base: 50000000}}") // enough to fill the memory
	b.update()
	if b.oneIn(3) {
		b.Load(Policy{Name: "second", Module: goGuest(t, brittle), Fields: b.fields + oneOf(b, "", "\nmode: Shadow")})
	}
	if b.oneIn(3) {
		b.Load(Policy{Name: "evicts", Module: goGuest(t, crossNode), Fields: match + "\npermissions: [{action: evict}]"})
	}
	return b
}

// update loads another version of the policy, with the same rules.
func (b *brawl) update() {
	b.updates++
	b.Load(Policy{Name: "brittle", Module: goGuest(b, b.guest), Fields: fmt.Sprint(b.fields, "\nweight: ", b.updates)})
}

// round ends when a pod that no policy matches has its node.
func (b *brawl) round() {
	for range 1 + b.random.IntN(6) {
		if b.oneIn(4) {
			b.behave()
		} else {
			b.misbehave()
		}
	}
	if b.oneIn(brawlRounds) {
		b.update()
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
		p.Label("veto", oneOf(b, vetoingPoints...).String())
	case 2:
		p.Label(oneOf(b, "pool", "wait"), "late")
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

// misbehave changes, deletes or replaces one of a tenant's few pods.
func (b *brawl) misbehave() {
	p := b.newPod(fmt.Sprint("tenant-", b.random.IntN(b.tenants)), fmt.Sprint("t", b.random.IntN(12)))
	p.Priority(b.random.Int32N(6))
	if *p.Spec.Priority < 5 {
		p.Req(map[v1.ResourceName]string{"cpu": oneOf(b, "0", "2", "4", "5")})
	}
	if b.oneIn(40) {
		oneOf(b, excesses...).of(p.Obj())
	}
	how := oneOf(b, "panic", "panic", "loop", "memory", "error")
	p.Label("fail", oneOf(b, failingPoints...).String()).Label("how", how)
	if b.groups && b.oneIn(2) {
		name := fmt.Sprint("g", *p.Spec.Priority)
		if p.PodGroupName(name); b.oneIn(2) {
			b.newGroup(p, name, 1+b.random.Int32N(2), map[string]string{"fail": oneOf(b, groupFailings...).point.String(), "how": how})
		}
	}
	if b.poisons && b.oneIn(4) {
		p.Label("poison", oneOf(b, failingPoints...).String())
	}
	switch b.random.IntN(6) {
	case 0:
		p.Label("veto", oneOf(b, vetoingPoints...).String())
	case 1:
		p.Label("wait", "")
	case 2:
		p.Node(b.anyNode())
	}
	if b.oneIn(4) {
		b.setLabels(p.Obj(), p.GetLabels())
		return
	}
	if b.drop(p.Obj()); !b.oneIn(6) {
		b.Create(p.Obj())
	}
}

// drop deletes the pod of a name, if it exists.
func (b *brawl) drop(p *v1.Pod) {
	_ = b.Client.CoreV1().Pods(p.Namespace).Delete(b.ctx, p.Name, metav1.DeleteOptions{})
}

// setLabels replaces the labels of a pod, if it exists.
func (b *brawl) setLabels(p *v1.Pod, labels map[string]string) {
	patch, _ := json.Marshal([]any{map[string]any{"op": "add", "path": "/metadata/labels", "value": labels}})
	if _, err := b.Client.CoreV1().Pods(p.Namespace).Patch(b.ctx, p.Name, types.JSONPatchType, patch, metav1.PatchOptions{}); err != nil && !apierrors.IsNotFound(err) {
		b.Fatal(err)
	}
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

// leave deletes all pods, of which the scheduler must keep none.
func (b *brawl) leave() {
	all, err := b.Client.CoreV1().Pods("").List(b.ctx, metav1.ListOptions{})
	if err != nil {
		b.Fatal(err)
	}
	for _, p := range all.Items {
		b.drop(&p)
	}
	b.Eventually("the queue and the cache are empty", func() bool {
		pending, _ := b.Scheduler.SchedulingQueue.PendingPods()
		placed, _ := b.Scheduler.Cache.PodCount()
		return len(pending)+len(b.Scheduler.SchedulingQueue.InFlightPods())+placed == 0
	})
}
