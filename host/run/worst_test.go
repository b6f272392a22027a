// SPDX-License-Identifier: Apache-2.0

package run

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	resourceapi "k8s.io/api/resource/v1"
	schedulingv1beta1 "k8s.io/api/scheduling/v1beta1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	apiruntime "k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/uuid"
	"k8s.io/apimachinery/pkg/watch"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	dynamicfake "k8s.io/client-go/dynamic/fake"
	clienttesting "k8s.io/client-go/testing"
	"k8s.io/client-go/tools/events"
	featuretesting "k8s.io/component-base/featuregate/testing"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/features"
	internalcache "k8s.io/kubernetes/pkg/scheduler/backend/cache"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/data"
	"github.com/berth-scheduler/berth/host/engine"
	"github.com/berth-scheduler/berth/host/engine/wasi"
	"github.com/berth-scheduler/berth/host/evictor"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/pace"
	"github.com/berth-scheduler/berth/host/view"
	"github.com/berth-scheduler/berth/host/weave"
	"github.com/berth-scheduler/berth/host/world"
)

// deed is what a guest makes the host do, in each call as often as its fuel allows,
// or once where it is the answer. All of it may be changed at random.
type deed struct {
	What  int    // of deeds
	Size  uint32 // of a text, a buffer, a list
	Other uint32 // of a second one
	Text  int    // of texts
	Key   int    // of the keys of a read
	Fresh bool   // nothing is the same twice
}

// texts are what memory is filled with, by repetition.
var texts = []string{
	"a", "\u0085", "世", "\U000e0001", "\xff", "\xffa", "é", ", 2 a: ", "\n", "\x00", " ", "a,", "!a,", "a in (b,c),", "a/b=c,", "x=1,", "a>1,", "𝔸", "\u2028",
}

// arena is what a hostile guest finds.
type arena struct {
	testing.TB
	cycle   *Cycle
	reading *world.Reading
	cp      *CyclePolicy
	keys    [][]string // by abi.Read
	loop    func(units int64)
	serial  int
	last    types.UID // of the pods on n1
	memory  []byte    // of one guest after the other
	ready   func()    // if set, is called before each call
}

// eventless is a handle that has nominated pods, and forgets Events.
type eventless struct {
	hosttest.Handle
	nominated []fwk.PodInfo
}

func (h *eventless) EventRecorder() events.EventRecorderLogger { return h }
func (h *eventless) WithLogger(klog.Logger) events.EventRecorderLogger {
	return h
}
func (h *eventless) Eventf(_, _ apiruntime.Object, _, _, _, note string, args ...any) {
	_ = fmt.Sprintf(note, args...)
}

func (h *eventless) NominatedPodsForNode(string) []fwk.PodInfo {
	list := make([]fwk.PodInfo, len(h.nominated)) // as the queue does
	for i, p := range h.nominated {
		list[i] = p.(*framework.PodInfo).DeepCopy()
	}
	return list
}

// holding is a scheduler in which pods wait: under the name "long" with the longest names, which
// differ at their ends.
type holding struct {
	quiet
	held map[string][]world.HeldPod
}

func newHolding(n int) holding {
	h := holding{held: map[string][]world.HeldPod{}}
	for _, i := range rand.New(rand.NewPCG(1, 2)).Perm(n) {
		for name, width := range map[string]int{"": 1, "long": 253} {
			pod := hosttest.PodOn("", strings.Repeat("n", min(width, 63)), fmt.Sprintf("%0*d", width, i), nil)
			pod.UID = usualUID(i)
			h.held[name] = append(h.held[name], world.HeldPod{Pod: pod, Node: pod.Name, Since: hosttest.Now})
		}
	}
	return h
}

// Wake keeps the names, as the queue's waker does.
func (holding) Wake(_, namespace string, pods []string) {
	names, named := map[string]struct{}{}, map[string]int{}
	for _, name := range pods {
		if _, known := names[name]; !known {
			names[name] = struct{}{}
			named[namespace]++
		}
	}
}

func (h holding) CountHeld(_, name string) int { return len(h.held[name]) }

func (h holding) Held(_, name string, most int) []world.HeldPod {
	return slices.Clone(h.held[name][:min(most, len(h.held[name]))])
}

func newArena(tb testing.TB, objects int) *arena {
	x := &arena{TB: tb}
	many := func(n int) map[string]string {
		m := make(map[string]string, n)
		for i := range n {
			m[fmt.Sprint("example.com/some-label-", i)] = "yes"
		}
		return m
	}
	var pods []*v1.Pod
	for i, n := range []int{0, 10, 1000, 20_000, 40_000} {
		pods = append(pods, hosttest.PodOn("n1", "a", fmt.Sprint("labels-", i), many(n)))
	}
	annotated := func(name, text string) {
		p := hosttest.PodOn("n1", "a", name, nil)
		p.Annotations = map[string]string{"text": text}
		pods = append(pods, p)
	}
	annotated("text", strings.Repeat("x", 1<<20-4000))
	annotated("long", strings.Repeat("世", 1<<19))
	annotated("wide", strings.Repeat("é世", 1<<17))
	annotated("some-invalid", strings.Repeat("a\xff", 1<<12))
	annotated("invalid", strings.Repeat("a\xff", 1<<18))
	full := hosttest.PodOn("n1", "a", "containers", nil)
	for i := range 500 {
		full.Spec.Containers = append(full.Spec.Containers, v1.Container{Name: fmt.Sprint("c", i), Resources: v1.ResourceRequirements{Limits: v1.ResourceList{"cpu": resource.MustParse("1.123456789"), "memory": resource.MustParse("1Gi")}}})
		full.Spec.Volumes = append(full.Spec.Volumes, v1.Volume{Name: "v", EmptyDir: &v1.EmptyDirVolumeSource{}})
		full.Status.Conditions = append(full.Status.Conditions, v1.PodCondition{LastProbeTime: metav1.Now(), LastTransitionTime: metav1.Now()})
		full.Spec.Tolerations = append(full.Spec.Tolerations, v1.Toleration{Key: "k"})
	}
	pods = append(pods, full)
	for _, text := range []string{"1", "100Ti", "7Ei", "9e18", "9000000000000000000000001n"} {
		p, q := hosttest.PodOn("n1", "a", "amount-"+text, nil), resource.MustParse(text)
		list := v1.ResourceList{"cpu": q, "memory": q, "ephemeral-storage": q}
		p.Spec.Containers = slices.Repeat([]v1.Container{{Resources: v1.ResourceRequirements{Requests: list, Limits: list}}}, 10)
		pods = append(pods, p)
	}
	for i, spec := range []v1.PodSpec{ // small structs
		{ImagePullSecrets: make([]v1.LocalObjectReference, 2000)},
		{SchedulingGates: slices.Repeat([]v1.PodSchedulingGate{{Name: "g"}}, 1000)},
		{HostAliases: slices.Repeat([]v1.HostAlias{{IP: "a", Hostnames: []string{"b"}}}, 500)},
		{ReadinessGates: slices.Repeat([]v1.PodReadinessGate{{ConditionType: "c"}}, 1000)},
	} {
		p := hosttest.PodOn("n1", "a", fmt.Sprint("small-", i), nil)
		spec.NodeName = "n1"
		p.Spec, pods = spec, append(pods, p)
	}
	kindsOfPods := len(pods) + 1
	for i := range objects {
		pods = append(pods, hosttest.PodOn("n1", fmt.Sprint("ns-", i%10), fmt.Sprint("p-", i), map[string]string{"a": "b", "app": fmt.Sprint(i)}))
	}
	x.last = pods[len(pods)-1].UID
	for i := range usualPods {
		p := hosttest.PodOn("n2", "b", fmt.Sprint("usual-", i), nil)
		p.UID = usualUID(i)
		pods = append(pods, p)
	}
	featuretesting.SetFeatureGateDuringTest(tb, utilfeature.DefaultFeatureGate, features.GenericWorkload, true)
	var groups []*schedulingv1beta1.PodGroup
	for _, n := range []int{objects / 50, objects / 10, objects} {
		groups = append(groups, &schedulingv1beta1.PodGroup{Namespace: "groups", Name: fmt.Sprint("of-", n)})
		for i := range n {
			p := hosttest.PodOn("n3", "groups", fmt.Sprint("member-", n, "-", i), nil)
			p.UID, p.Spec.SchedulingGroup = uuid.NewUUID(), &v1.PodSchedulingGroup{PodGroupName: &groups[len(groups)-1].Name}
			pods = append(pods, p)
		}
	}
	node := &v1.Node{Name: "n1", Labels: many(50), Status: v1.NodeStatus{Capacity: v1.ResourceList{"cpu": resource.MustParse("4")}}}
	usual := &v1.Node{Name: "n2"}
	claim := &resourceapi.ResourceClaim{Namespace: "a", Name: "claim"}
	claim.Spec.Devices.Config = []resourceapi.DeviceClaimConfiguration{{Opaque: &resourceapi.OpaqueDeviceConfiguration{
		Parameters: apiruntime.RawExtension{Raw: []byte(`{"a": [` + strings.Repeat(`{"a": [1, 2.5]}, `, 1000) + `1]}`)},
	}}}

	claims := []*resourceapi.ResourceClaim{claim}
	add := func(name, parameters string) {
		slow := claim.DeepCopy()
		slow.Name, slow.Spec.Devices.Config[0].Opaque.Parameters.Raw = name, []byte(parameters)
		claims = append(claims, slow)
	}
	for i, number := range []string{"5e-324", "0." + strings.Repeat("0", 323) + "5", "2.4703282292062327208e-90", "1.7976931348623158079e308", strings.Repeat("7", 300) + "e-615"} {
		add(fmt.Sprint("numbers-", i), `{"a": [`+strings.Repeat(number+",", 3)+`1]}`)
	}
	add("small-values", `{"a":[`+strings.Repeat("[[[[[[0]]]]]],", 140)+`0]}`)
	add("deep", `{"a":`+strings.Repeat("[", 1000)+strings.Repeat("]", 1000)+`}`)
	add("cbor", "\xd9\xd9\xf7\xa1\x61a\x83"+strings.Repeat("\xfb\x00\x00\x00\x00\x00\x00\x00\x01", 3))

	v := testVersion(tb, "worst", "")
	h, b, _ := testHost(entryOf(v))
	clock := h.world.Clock
	h.world.Open(newHolding(objects))
	h.world.Clock = clock
	lines := pace.Rates{PerSecond: 10, Burst: 100}
	v.Log = func(_ string, _ uint32, line string) { // as the scheduler does
		if ok, _ := lines.Take("worst"); ok {
			klog.Logger{}.Info("Policy says", "line", line)
		}
	}
	handle := &eventless{Snapshot: internalcache.NewTestSnapshotWithPodGroups(pods, []*v1.Node{node, usual, {Name: "n3"}}, groups), DRA: hosttest.Claims{All: claims}, CSI: hosttest.CSINodes{}}
	for _, p := range pods[:20] {
		info, err := framework.NewPodInfo(p)
		if err != nil {
			tb.Fatal(err)
		}
		handle.nominated = append(handle.nominated, info)
	}
	handle.Watch(tb)
	b.handle, h.world.Handle = handle, handle
	v.Desc.Resources = []abi.Resource{{Name: "v1/pods"}, {Name: "v1/nodes"}, {Name: "resource.k8s.io/v1/resourceclaims"}, {Name: odds}, {Name: spreads}}
	v.Desc.Aggregates = []string{"namespace"}
	for _, i := range abi.Intents() {
		v.Desc.Intents = append(v.Desc.Intents, i.Kind)
	}
	things := odd()
	var known []apiruntime.Object
	for _, x := range things {
		known = append(known, x)
	}
	for i := range 10 * objects {
		meta := map[string]any{"namespace": fmt.Sprint("team-", i%objects), "name": fmt.Sprint(i)}
		known = append(known, &unstructured.Unstructured{Object: map[string]any{"apiVersion": "example.com/v1", "kind": "Spread", "metadata": meta}})
	}
	kinds := map[schema.GroupVersionResource]string{
		{Group: "example.com", Version: "v1", Resource: "odds"}:    "OddList",
		{Group: "example.com", Version: "v1", Resource: "spreads"}: "SpreadList",
	}
	client := dynamicfake.NewSimpleDynamicClientWithCustomListKinds(apiruntime.NewScheme(), kinds, known...)
	client.PrependWatchReactor("spreads", clienttesting.DefaultWatchReactor(watch.NewFake(), nil)) // its own has room for 100 objects
	h.world.Connect(tb.Context(), client, "")
	if err := h.world.Provide(tb.Context(), &v.Client, func() {}); err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(v.LetGo)
	feeds := data.NewFeeds(tb.Context(), time.Now)
	for name, n := range map[string]int{"few": 1000, "many": 100_000} {
		feed := feeds.Acquire(data.Query{Source: name, Interval: time.Hour, Timeout: time.Hour, Fetch: func(context.Context) (map[string]float64, error) {
			values := make(map[string]float64, n)
			for i := range n {
				values[fmt.Sprint("node-", i)] = 1.5
			}
			return values, nil
		}}, func(time.Duration, bool) {})
		feed.Tried(tb.Context())
		if v.DataSets == nil {
			v.DataSets = map[string]*data.Feed{}
		}
		v.DataSets[name] = feed
	}
	record, err := abi.EncodeValue(strings.Repeat("x", 500_000))
	if err != nil {
		tb.Fatal(err)
	}
	if _, err := h.world.State.Put(v.Name, "k", record, 0, time.Now(), 1<<20); err != nil {
		tb.Fatal(err)
	}

	pod := hosttest.PodOn("", "b", "new", nil)
	c := &Cycle{World: &h.world, Pod: pod, Now: time.Unix(0, 5), Profile: "berth"}
	x.cycle, x.reading = c, &world.Reading{World: &h.world, Client: &v.Client, Pod: pod, Scene: &c.Scene}
	c.Info = &framework.PodGroupInfo{Namespace: "a", Name: "group"}
	for i := range world.GroupList {
		c.Pods = append(c.Pods, hosttest.LongPod(i, view.MaxPodLabels))
		x.reading.Proposed = append(x.reading.Proposed, placed{pod: c.Pods[i]})
	}
	x.cp = &CyclePolicy{Version: v, Entry: entryOf(v)}
	x.keys = make([][]string, len(abi.ReadTable()))
	x.keys[abi.ReadPod] = []string{""}
	x.keys[abi.ReadNode] = []string{"n1", "none"}
	for _, p := range pods[:kindsOfPods] {
		x.keys[abi.ReadPodOnNode] = append(x.keys[abi.ReadPodOnNode], "n1\x00"+string(p.UID))
		x.keys[abi.ReadObject] = append(x.keys[abi.ReadObject], "v1/pods\x00a\x00"+p.Name)
	}
	x.keys[abi.ReadPodOnNode] = append(x.keys[abi.ReadPodOnNode], "n1\x00none", "n2\x00"+string(usualUID(usualPods)))
	for name := range things {
		x.keys[abi.ReadObject] = append(x.keys[abi.ReadObject], odds+"\x00\x00"+name)
	}
	slices.Sort(x.keys[abi.ReadObject])
	x.keys[abi.ReadObject] = append(x.keys[abi.ReadObject], odds+"\x00\x00none", "v1/pods\x00a\x00none")
	for _, c := range claims {
		x.keys[abi.ReadObject] = append(x.keys[abi.ReadObject], "resource.k8s.io/v1/resourceclaims\x00a\x00"+c.Name)
	}
	x.keys[abi.ReadObjects] = []string{"v1/pods\x00\x00", "v1/pods\x00ns-1\x00", "v1/pods\x00\x00app=1", odds + "\x00\x00", odds + "\x00\x00app=1", "v1/nodes\x00\x00", "resource.k8s.io/v1/resourceclaims\x00\x00", "none\x00\x00"}
	x.keys[abi.ReadObjects] = append(x.keys[abi.ReadObjects], spreads+"\x00\x00", spreads+"\x00none\x00")
	var invalid []string
	for i := range 500 {
		invalid = append(invalid, fmt.Sprint("-", i))
	}
	x.keys[abi.ReadObjects] = append(x.keys[abi.ReadObjects], "v1/nodes\x00\x00"+strings.Repeat("a", 250)+"/k in ("+strings.Join(invalid, ",")+")", "v1/nodes\x00\x00"+strings.Repeat("(", 4000))
	x.keys[abi.ReadState] = []string{"k", "none"}
	x.keys[abi.ReadDataSet] = []string{"few\x00", "many\x00", "many\x00node-1", "few\x00none", "none"}
	x.keys[abi.ReadAggregate] = []string{"namespace\x00a", "none"}
	x.keys[abi.ReadWaiting] = []string{"", "long", "none"}
	x.keys[abi.ReadHeld] = x.keys[abi.ReadWaiting]
	for _, g := range groups {
		x.keys[abi.ReadGroup] = append(x.keys[abi.ReadGroup], "groups\x00"+g.Name)
	}
	x.keys[abi.ReadGroup] = append(x.keys[abi.ReadGroup], "a\x00none")
	x.keys[abi.ReadGroupSize] = x.keys[abi.ReadGroup]
	x.keys[abi.ReadGroupPods] = []string{"0", "24", "31"} // the last ones are cheaper
	x.keys[abi.ReadNominated] = []string{"n1", "n1\x00a", "n1\x00none"}
	x.keys[abi.ReadNodeStatus] = []string{"n1"}
	reasons := slices.Repeat([]string{strings.Repeat("ä", world.ShownReason)}, world.ShownReasons)
	c.Statuses = framework.NewNodeToStatus(nil, fwk.NewStatus(fwk.Unschedulable, reasons...))
	x.reading.Point, x.keys[abi.ReadVictims] = abi.PostFilter, []string{"a", "b", "ns-1", "groups", "none"}
	preemption := &evictor.Preemption{Policy: v.Name, Pods: []*v1.Pod{hosttest.PodOn("", "preemptor", "p", nil)}}
	for _, p := range pods {
		preemption.Victims = append(preemption.Victims, evictor.Victim{Pod: p, Node: p.Spec.NodeName})
	}
	h.world.Leaving.Begin(preemption)
	names := []string{"n1"}
	for i := range 5 * objects / 2 {
		names = append(names, fmt.Sprintf("%04d", i))
	}
	h.world.Index.Update(hosttest.Nodes(names...))
	return x
}

// placed is where a pod of a group would go.
type placed struct {
	fwk.ProposedAssignment
	pod *v1.Pod
}

func (p placed) GetPod() *v1.Pod     { return p.pod }
func (p placed) GetNodeName() string { return "n1" }

// usualPods is how many pods a kubelet runs, and usualUID the UID of one of them on n2.
const usualPods = 110

func usualUID(i int) types.UID { return types.UID(fmt.Sprintf("%036d", i)) }

// Custom resources.
const (
	odds    = "example.com/v1/odds"
	spreads = "example.com/v1/spreads" // a few in each of many namespaces
)

// odd are objects as the API server takes them, of a kind that nobody knows.
func odd() map[string]*unstructured.Unstructured {
	deep := map[string]any{"a": "b"}
	for range 60 {
		deep = map[string]any{"a": deep, "b": []any{int64(1)}}
	}
	tooDeep := map[string]any{"a": "b"}
	for range 1000 {
		tooDeep = map[string]any{"a": tooDeep}
	}
	wide, long, empty := map[string]any{}, make([]any, 60_000), make([]any, 60_000)
	labels := map[string]any{}
	for i := range 30_000 {
		wide[fmt.Sprint("key-", i)], labels[fmt.Sprint("key-", i)] = int64(i), ""
	}
	for i := range long {
		long[i], empty[i] = "ab", map[string]any{}
	}
	out := map[string]*unstructured.Unstructured{}
	for name, spec := range map[string]any{"deep": deep, "too-deep": tooDeep, "wide": wide, "long": long, "empty": empty, "small": int64(1)} {
		out[name] = &unstructured.Unstructured{Object: map[string]any{"metadata": map[string]any{"name": name}, "spec": spec}}
		out[name].SetGroupVersionKind(schema.GroupVersionKind{Group: "example.com", Version: "v1", Kind: "Odd"})
	}
	out["labels"] = out["small"].DeepCopy()
	out["labels"].Object["metadata"] = map[string]any{"name": "labels", "labels": labels}
	return out
}

// hostFuncs are all that a guest may import, by name.
var hostFuncs = func() map[string]engine.HostFunc {
	all := map[string]engine.HostFunc{}
	for _, f := range append(guest.HostFuncs(), wasi.HostFuncs()...) {
		all[f.Name] = f
	}
	return all
}()

// deeds are the names of what there is to do: each import, each read, each part of an
// answer.
var deeds = func() []string {
	names := []string{"answer reasons", "answer list", "answer payload", "answer dry_run"}
	for _, i := range abi.Intents() {
		names = append(names, "answer "+i.Kind)
	}
	for _, r := range abi.ReadTable() {
		names = append(names, "read "+r.Name)
	}
	for name := range hostFuncs {
		// Of the functions for files one stands for all: none does anything.
		if name != "read" && !strings.HasPrefix(name, "proc_") && !strings.HasPrefix(name, "path_") && !strings.HasPrefix(name, "sock_") && (!strings.HasPrefix(name, "fd_") || name == "fd_write" || name == "fd_read") {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}()

// fill repeats a text.
func (x *arena) fill(b []byte, d deed) {
	text := texts[d.Text%len(texts)]
	for n := copy(b, text); n < len(b); n *= 2 {
		copy(b[n:], b[:n])
	}
	x.freshen(b, d)
}

// freshen makes a text another than all before.
func (x *arena) freshen(b []byte, d deed) {
	if d.Fresh {
		x.serial++
		for i, n := 0, x.serial; i < min(len(b), 4); i++ {
			b[i], n = 'a'+byte(n%26), n/26
		}
	}
}

// cost is how long a call takes in which a guest does a deed, and the fuel that it
// used, of so much. The rest it would spend on its own.
func (x *arena) cost(d deed, most uint64) (took time.Duration, spent uint64, failed error) {
	v := x.cp.Version
	v.Policy.Limits.Fuel.Base, v.Policy.Limits.Fuel.PerNode = int64(most), 0
	name := deeds[d.What%len(deeds)]
	x.cycle.Pod.Namespace = []string{"a", "b", "groups"}[d.Text%3] // its own objects may take all fuel
	call := &guest.Call{Point: abi.Permit}
	if name == "read group_pods" || name == "read assignments" {
		call.Point = abi.ScorePlacement
	}
	if name == "read node_status" || name == "read victims" {
		call.Point = abi.PostFilter
	}
	if x.memory == nil {
		x.memory = make([]byte, own+ownBytes)
	}
	g := newGoGuest(x, v, x.memory)
	what, answers := strings.CutPrefix(name, "answer ")
	if answers {
		g.answer = x.answers(g, d, what, call)
	} else {
		g.answer = x.calls(g, d, name)
	}
	t := Part{Cp: x.cp, scene: &x.cycle.Scene, state: new(uint32)}.talk(call.Point)
	defer t.end()
	t.proposed = x.reading.Proposed
	if x.ready != nil {
		x.ready()
	}
	begun := cpuTime()
	if failed = t.call(call); failed == nil {
		failed = x.findPods(&t.Result)
		if t.Result.ListSet {
			x.cycle.World.Index.Places(listed(t))
		}
	}
	took = cpuTime() - begun
	spent = min(v.own.inst.SpentFuel(), most)
	return took, spent, failed
}

// findPods is what a point does with an answer that names pods.
func (x *arena) findPods(r *guest.Result) error {
	pods := world.PodFinder{Nodes: x.cycle.World.Handle.SnapshotSharedLister().NodeInfos()}
	var lists []abi.Value
	for _, in := range r.Intents {
		if in.Kind == abi.IntentEvict || in.Kind == abi.IntentReclaim {
			list, _ := in.Value.Get("pods")
			lists = append(lists, list)
		}
	}
	questions, _ := r.Reply.Get("dry_run")
	for i := range questions.Len() {
		list, _ := questions.At(i).Get("remove")
		lists = append(lists, list)
	}
	for _, list := range lists {
		for i := range list.Len() {
			if _, err := pods.Find(list.At(i)); err != nil {
				return err
			}
		}
	}
	return nil
}

// calls is a guest that calls a host function until there is no fuel.
func (x *arena) calls(g *goGuest, d deed, name string) func(*goGuest, []byte) error {
	const text, buffer = own, own + 8<<20
	stack := make([]uint64, 5)
	read, isRead := strings.CutPrefix(name, "read ")
	var args []uint64
	size := uint64(d.Size)
	b := g.memory[text : text+min(size, 1<<20)]
	x.fill(b, d)
	switch {
	case isRead:
		name = "read"
		what := slices.IndexFunc(abi.ReadTable(), func(i abi.ReadInfo) bool { return i.Name == read })
		keys := x.keys[what]
		if len(keys) == 0 {
			keys = []string{"0"}
		}
		n := copy(g.memory[text:], keys[d.Key/2%len(keys)])
		b = g.memory[text+n:][:min(size, abi.MaxReadKeyBytes-uint64(n))]
		if d.Key%2 == 0 { // a key as it should be
			b = nil
		}
		x.fill(b, d)
		args = []uint64{uint64(what), text, uint64(n + len(b)), buffer, uint64(d.Other)}
		if d.Key%3 == 0 {
			args[4] = 2 << 20
		}
	case name == "log":
		args = []uint64{uint64(d.Other % 4), text, size}
	case name == "intern":
		args = []uint64{text, min(size, abi.MaxInternBytes)}
	case name == "fd_write":
		n := d.Other%1024 + 1
		for i := range n {
			binary.LittleEndian.PutUint32(g.memory[buffer+8*i:], text)
			binary.LittleEndian.PutUint32(g.memory[buffer+8*i+4:], d.Size%(1<<20))
		}
		args = []uint64{1 + uint64(d.Key%2), buffer, uint64(n), buffer + 1<<20}
	default:
		args = []uint64{text, size, buffer, buffer + 64, 0}
	}
	f := hostFuncs[name]
	return func(*goGuest, []byte) error {
		for {
			before := g.left()
			copy(stack, args)
			x.freshen(b, d)
			if err := f.Call(g, stack); err != nil {
				return err
			}
			if g.left() >= before {
				return fmt.Errorf("%s is free", name)
			}
		}
	}
}

// answers is a guest that answers.
func (x *arena) answers(g *goGuest, d deed, part string, call *guest.Call) func(*goGuest, []byte) error {
	put := func(b []byte, fields ...uint32) {
		for i := 0; i < len(fields); i += 2 {
			binary.LittleEndian.PutUint32(b[fields[i]:], fields[i+1])
		}
	}
	const text = own + 8<<20
	switch part {
	case "reasons":
		call.Point, call.Nodes = abi.Filter, make([]guest.NodeRef, 64)
		n, size := min(d.Other%9, abi.MaxReasons), d.Size%(abi.MaxReasonBytes+1)
		for i := range uint32(64 * abi.MaxReasons) {
			x.fill(g.memory[text+i*1024:][:size], d)
			put(g.memory[own+8*i:], 0, text+i*1024, 4, size)
		}
		return func(_ *goGuest, r []byte) error {
			put(r, abi.ResultCode, uint32(abi.Success), abi.ResultItemsLen, 64)
			for i := range uint32(64) {
				put(r[abi.ResultSize+i*abi.VerdictSize:], abi.VerdictCode, uint32(abi.Unschedulable), abi.VerdictReasonsLen, n, abi.VerdictReasonsPtr, own+8*8*i)
			}
			return nil
		}
	case "list":
		call.Point = abi.PreFilter
		n, size := d.Other%(abi.MaxListLen+1), d.Size%abi.MaxNameBytes+1
		x.fill(g.memory[text:text+size+n], d)
		for i := range n {
			put(g.memory[own+8*i:], 0, text+i, 4, size)
			if d.Key%2 == 0 { // nodes of the cluster
				copy(g.memory[text+4*i:], fmt.Sprintf("%04d", i*7919%5000))
				put(g.memory[own+8*i:], 0, text+4*i, 4, 4)
			}
		}
		return func(_ *goGuest, r []byte) error {
			put(r, abi.ResultCode, uint32(abi.Success), abi.ResultListSet, 1, abi.ResultListLen, n, abi.ResultListPtr, own)
			return nil
		}
	}
	next := uint32(0)
	if part == "dry_run" {
		call.Point, next = abi.PostFilter, 1
	}
	for _, i := range abi.Intents() {
		if i.Kind == part && i.Points != nil {
			call.Point = i.Points[0]
		}
	}
	if call.Point == abi.PostFilter {
		call.Phase = abi.Begin
	}
	record := x.payload(d, part)
	copy(g.memory[own:], record)
	return func(_ *goGuest, r []byte) error {
		put(r, abi.ResultCode, uint32(abi.Success), abi.ResultNext, next, abi.ResultPayloadLen, uint32(len(record)), abi.ResultPayloadPtr, own)
		return nil
	}
}

// payload is a record with intents of a kind, at most as large as it may be.
func (x *arena) payload(d deed, kind string) []byte {
	n := int(d.Other%abi.MaxIntents) + 1
	for size := int(d.Size) % abi.MaxPayloadBytes; ; size /= 2 {
		each := make([]byte, min(size/n, 4000))
		x.fill(each, d)
		word := strings.ToValidUTF8(string(each), "?")
		list := make([]any, n)
		for i := range list {
			id := fmt.Sprint("x", i)
			m := map[string]any{"kind": kind}
			switch kind {
			case abi.IntentActivate:
				names := make([]any, size/n/16)
				for j := range names {
					names[j] = "/" + strconv.FormatInt(int64(j*n+i), 36)
				}
				m["pods"] = names
			case abi.IntentAllow:
				m["pod"] = id + word
			case abi.IntentReject:
				m["pod"], m["reason"] = id, word[:min(len(word), 900)]
			case abi.IntentEvent:
				m["type"], m["reason"], m["message"] = "Normal", "Good", word[:min(len(word), 900)]
			case abi.IntentMetric:
				m["name"], m["add"] = fmt.Sprint("m", i), 1.0
			case abi.IntentState:
				value := make([]any, size/n/20)
				for j := range value {
					value[j] = map[string]any{}
				}
				m["key"], m["value"], m["ttl_ns"] = id, []any{word, value}, int64(d.Key%2)*int64(time.Hour)
			case abi.IntentPatch, abi.IntentBind:
				changes := map[string]any{}
				for j := range size / n / 20 {
					changes[fmt.Sprint("k", j)] = word[:min(len(word), d.Key)]
				}
				m["annotations"] = changes
			case abi.IntentEvict, abi.IntentReclaim, "dry_run":
				pods := make([]any, size/n/60)
				for j := range pods {
					pods[j] = map[string]any{"node": "n2", "uid": string(usualUID(usualPods - 1 - j%(d.Key+1)))}
					if d.Key%3 == 0 { // on a node with many more
						pods[j] = map[string]any{"node": "n1", "uid": string(x.last)}
					}
				}
				m["pods"] = pods
				if kind == "dry_run" {
					m = map[string]any{"node": "n2", "remove": pods}
				}
			default: // no intent at all
				m = map[string]any{word: []any{word}}
			}
			list[i] = m
		}
		key := abi.IntentsKey
		if kind == "dry_run" {
			key = kind
		}
		record, err := abi.EncodeValue(map[string]any{key: list})
		if err == nil && len(record) <= abi.MaxPayloadBytes {
			return record
		}
		if err != nil && !errors.As(err, new(abi.ValueError)) { // else it is too large
			x.Fatal(err)
		}
		if size < n {
			n /= 2
		}
	}
}

// newLoop returns a guest that does nothing but count, for as long as so many units
// last.
func newLoop(tb testing.TB) func(units int64) {
	wasm, err := os.ReadFile("../weave/testdata/fuel.wasm")
	if err != nil {
		tb.Fatal(err)
	}
	woven, err := weave.Weave(wasm, weave.DefaultLimits())
	if err != nil {
		tb.Fatal(err)
	}
	e := engine.NewWazero()
	m, err := e.Compile(tb.Context(), woven.Wasm, engine.CompileOptions{MemoryPages: 1024, Host: []engine.HostFunc{{
		Module: "env", Name: "work", Params: []engine.ValueType{engine.I32}, Call: func(engine.Instance, []uint64) error { return nil },
	}}})
	if err != nil {
		tb.Fatal(err)
	}
	return func(units int64) {
		in, err := m.Instantiate(tb.Context(), engine.InstanceOptions{}) // the last one trapped
		if err != nil {
			tb.Fatal(err)
		}
		defer func() { _ = in.Close() }()
		meter := weave.Meter{}
		meter.Fuel, _ = in.Global(weave.FuelExport)
		meter.Budget, _ = in.Global(weave.BudgetExport)
		count, _ := in.Func("count")
		meter.Grant(units)
		_ = count.Call([]uint64{1<<32 - 1})
	}
}

// random is any deed.
func random(r *rand.Rand) deed {
	size := func() uint32 { return uint32(1)<<r.IntN(22) + uint32(r.IntN(3)) - 1 }
	return deed{What: r.IntN(len(deeds)), Size: size(), Other: size(), Text: r.IntN(len(texts)), Key: r.IntN(80), Fresh: r.IntN(2) == 0}
}

// alike is a deed that differs in one thing.
func alike(r *rand.Rand, d deed) deed {
	other := random(r)
	switch r.IntN(6) {
	case 0:
		d.Size = other.Size
	case 1:
		d.Other = other.Other
	case 2:
		d.Text = other.Text
	case 3:
		d.Key = other.Key
	case 4:
		d.Fresh = !d.Fresh
	case 5:
		d.Size = uint32(float64(d.Size) * (0.5 + r.Float64()))
	}
	return d
}

// times is how much longer than a plain loop a call takes in which a guest does a deed
// and then loops for what is left of its fuel. Both are measured together, since the
// processor's speed changes: the least of three tries each.
func (x *arena) times(d deed, most uint64) float64 {
	runtime.LockOSThread() // it is the thread's time
	defer runtime.UnlockOSThread()
	loop, deed := math.Inf(1), math.Inf(1)
	var rest float64
	for range 3 {
		begun := cpuTime()
		x.loop(int64(most))
		loop = min(loop, float64(cpuTime()-begun))
		took, spent, _ := x.cost(d, most)
		deed, rest = min(deed, float64(took)), float64(most-spent)/float64(most)
	}
	return deed/loop + rest
}

// What a deed costs depends on nothing but the deed, and what the host takes of memory
// for it is paid for, whatever it is: a measure of work that no clock is needed for.
func TestDeedsPay(t *testing.T) {
	const most, tries = 2_000_000, 400
	x := newArena(t, 200)
	r := rand.New(rand.NewPCG(3, 4))
	var before, after runtime.MemStats
	for i := range tries {
		d := random(r)
		d.What, d.Fresh = i, false
		_, first, _ := x.cost(d, most) // may make what is kept
		x.ready = func() { runtime.ReadMemStats(&before) }
		_, again, _ := x.cost(d, most)
		runtime.ReadMemStats(&after)
		name := deeds[d.What%len(deeds)]
		if first != again {
			t.Errorf("%s: %+v: want the same price each time, got %d and %d", name, d, first, again)
		}
		const once = 8 << 20 // such as a record of a megabyte
		if took := after.TotalAlloc - before.TotalAlloc; took > once+again {
			t.Errorf("%s: %+v: want at most a byte a unit, got %d bytes for %d units", name, d, took, again)
		}
	}
}

// BenchmarkWorst searches for the call that takes the longest for its fuel, for each
// import, each read and each part of an answer: from random ones it goes on to what
// is near the worst so far. The figures are times of a plain loop with the same fuel,
// by the processor's time of the thread; the target is 2.
//
//	go test ./host/run -run '^$' -bench Worst -benchtime 500x
func BenchmarkWorst(b *testing.B) {
	hosttest.TouchHeap(b)
	x := newArena(b, 2000)
	x.loop = newLoop(b)
	const most = 5_000_000
	all := 0.0
	for what, name := range deeds {
		b.Run(strings.ReplaceAll(name, " ", "-"), func(b *testing.B) {
			r := rand.New(rand.NewPCG(1, 2))
			worst, at := 0.0, deed{}
			for i := range b.N {
				d := random(r)
				if i > b.N/3 {
					d = alike(r, at)
				}
				d.What = what
				if t := x.times(d, most); t > worst {
					if t = min(t, x.times(d, most)); t > worst { // else the thread's clock has jumped
						worst, at = t, d
					}
				}
			}
			all = max(all, worst)
			b.ReportMetric(worst, "loops")
			b.ReportMetric(0, "ns/op")
			b.Logf("%-18s %6.2f  %+v text %q", name, worst, at, texts[at.Text])
		})
	}
	b.Logf("worst of all: %.2f", all)
}
