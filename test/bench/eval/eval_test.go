// SPDX-License-Identifier: Apache-2.0

package eval

import (
	"context"
	"fmt"
	"os"
	"testing"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"
	st "k8s.io/kubernetes/pkg/scheduler/testing"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/engine"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/intern"
	"github.com/berth-scheduler/berth/host/module"
	"github.com/berth-scheduler/berth/host/view"
)

// nodeCount is how many nodes the benchmarks go round, as in a large cluster. They fit
// a cache of 32 MiB that nobody else uses. chunk is how many the host asks a guest for at once.
const nodeCount, chunk = 5000, 64

// testNodes are nodes as a cloud makes them: twenty labels, of ten nodes one
// with a taint that pods tolerate and one with one that they don't, two pods on
// each. One in ten is in another pool, one in twenty is full.
func testNodes(tb testing.TB, n int) []fwk.NodeInfo {
	nodes := make([]fwk.NodeInfo, n)
	for i := range nodes {
		name := fmt.Sprintf("ip-10-0-%d-%d.eu-central-1.compute.internal", i/250, i%250)
		node := st.MakeNode().Name(name).Capacity(map[v1.ResourceName]string{
			"cpu": "16", "memory": "64Gi", "ephemeral-storage": "100Gi", "pods": "110",
		}).
			Label("kubernetes.io/hostname", name).Label("kubernetes.io/os", "linux").Label("kubernetes.io/arch", "amd64").
			Label("node.kubernetes.io/instance-type", []string{"m5.4xlarge", "m6i.4xlarge", "c5.4xlarge"}[i%3]).
			Label("topology.kubernetes.io/region", "eu-central-1").Label("topology.kubernetes.io/zone", "eu-central-1"+string("abc"[i%3])).
			Label("example.com/price", fmt.Sprintf("0.%02d", 10+i%90)).
			Label(poolLabel, []string{"batch", "batch", "batch", "batch", "web", "batch", "batch", "batch", "batch", "batch"}[i%10])
		for j := range 12 {
			node.Label(fmt.Sprint("example.com/label-", j), fmt.Sprint("value-", i%(j+1)))
		}
		taints := []v1.Taint{{Key: "example.com/slow", Effect: v1.TaintEffectPreferNoSchedule}}
		switch i % 10 {
		case 1:
			taints = append(taints, v1.Taint{Key: "example.com/batch", Value: "yes", Effect: v1.TaintEffectNoSchedule})
		case 2:
			taints = append(taints, v1.Taint{Key: "example.com/drained", Effect: v1.TaintEffectNoExecute})
		}
		request := map[v1.ResourceName]string{"cpu": "2", "memory": "8Gi"}
		switch i % 20 {
		case 7:
			request["cpu"] = "8"
		case 17:
			request["memory"] = "32Gi"
		}
		ni := framework.NewNodeInfo()
		ni.SetNode(node.Taints(taints).Obj())
		for j := range 2 {
			name := fmt.Sprint("there-", i, "-", j)
			info, err := framework.NewPodInfo(st.MakePod().Name(name).UID(name).Req(request).Obj())
			if err != nil {
				tb.Fatal(err)
			}
			ni.AddPodInfo(info)
		}
		nodes[i] = ni
	}
	return nodes
}

// testPod is the pod that the benchmarks schedule.
func testPod() *v1.Pod {
	pod := st.MakePod().Name("new").Namespace("default").UID(string(types.UID("new"))).
		Label(poolLabel, "batch").Label("app", "report").Label("team", "data").
		Req(map[v1.ResourceName]string{"cpu": "500m", "memory": "1Gi"}).
		Toleration("example.com/other").Obj()
	pod.Spec.Tolerations = append(pod.Spec.Tolerations,
		v1.Toleration{Key: "example.com/batch", Operator: v1.TolerationOpEqual, Value: "yes", Effect: v1.TaintEffectNoSchedule})
	return pod
}

// subject is a policy that is measured: where its module comes from and what it
// is asked.
type subject struct {
	name   string
	wasm   func(testing.TB) []byte
	point  abi.Point
	config map[string]any
}

var subjects = []subject{
	{"go", func(tb testing.TB) []byte { return goGuest(tb, "./guests/node") }, abi.Filter, nil},
	{"c", func(tb testing.TB) []byte { return readFile(tb, "guests/node-c/node.wasm") }, abi.Filter, nil},
	{"team-pools", example("team-pools"), abi.Filter, map[string]any{
		"teamLabel": "team", "poolLabel": poolLabel,
		"pools": map[string]any{"data": []any{"batch"}, "shop": []any{"web"}},
	}},
	{"cost-aware", example("cost-aware"), abi.Score, map[string]any{"priceLabel": "example.com/price", "capacityLabel": "example.com/label-1"}},
	{"binpack", example("binpack"), abi.Score, nil},
}

func example(name string) func(testing.TB) []byte {
	return func(tb testing.TB) []byte { return goGuest(tb, "../../../examples/"+name) }
}

// asked is an instance of a guest with views of nodes.
type asked struct {
	in   *guest.Instance
	refs []guest.NodeRef
	call guest.Call
	out  guest.Result
}

const plenty = 1 << 30

// ask starts a subject's guest and gives it views of the nodes and the pod. The
// description comes from the woven module, whichever is measured.
func (x *subject) ask(tb testing.TB, wasm []byte, metered bool, pod *v1.Pod, nodes []fwk.NodeInfo) *asked {
	return x.askOn(tb, newEngine(tb), wasm, metered, pod, nodes)
}

// askOn is ask on an engine of the caller's choice.
func (x *subject) askOn(tb testing.TB, e engine.Engine, wasm []byte, metered bool, pod *v1.Pod, nodes []fwk.NodeInfo) *asked {
	m := load(tb, e, wasm)
	description, _, err := m.Describe(tb.Context())
	if err != nil {
		tb.Fatal(err)
	}
	strings := intern.New(intern.MaxBytes, intern.MaxCount)
	opts := guest.Options{Strings: strings, Budgets: guest.Budgets{Life: plenty, GC: plenty, Call: plenty}}
	var in *guest.Instance
	if metered {
		in, err = m.NewInstance(tb.Context(), opts)
	} else {
		in, err = guest.New(tb.Context(), compileUnmetered(tb, e, wasm), opts)
	}
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = in.Close() })
	config, err := module.EncodeConfig(description, x.config)
	if err != nil {
		tb.Fatal(err)
	}
	if err := in.Configure(config); err != nil {
		tb.Fatal(err)
	}
	a := &asked{in: in, call: guest.Call{Point: x.point, Cycle: 1}}
	encoder := view.NewEncoder(strings, description.Reads)
	record, err := encoder.Pod(nil, pod)
	if err != nil {
		tb.Fatal(err)
	}
	if err := in.SetPod(record); err != nil {
		tb.Fatal(err)
	}
	for i, ni := range nodes {
		if record, err = encoder.Node(record[:0], ni); err != nil {
			tb.Fatal(err)
		}
		ref, err := in.SetNode(uint32(i), uint64(i+1), record)
		if err != nil {
			tb.Fatal(err)
		}
		a.refs = append(a.refs, ref)
	}
	return a
}

// about is one call of the guest: its answers for nodes from..to, valid until
// the next call.
func (a *asked) about(from, to int) (*guest.Result, error) {
	a.call.Nodes = a.refs[from:to]
	err := a.in.Call(&a.call, &a.out)
	return &a.out, err
}

// goGuest builds a policy as berth build does.
func goGuest(tb testing.TB, pkg string) []byte {
	return once(made.modules, pkg, func() []byte { return buildGuest(tb, pkg) })
}

func buildGuest(tb testing.TB, pkg string) []byte {
	wasm, err := hosttest.BuildGuest(pkg, "")
	if err != nil {
		tb.Fatal(err)
	}
	return wasm
}

func readFile(tb testing.TB, name string) []byte {
	data, err := os.ReadFile(name)
	if err != nil {
		tb.Fatal(err)
	}
	return data
}

// decision is an answer in a form that both sides have.
type decision struct {
	Code   int
	Reason string
}

// The guests and native decide the same about every node of the benchmarks, and
// about those of pods that differ.
func TestSameDecisions(t *testing.T) {
	nodes := testNodes(t, 500)
	pods := map[string]func(*v1.Pod){
		"as benchmarked": func(*v1.Pod) {},
		"no pool":        func(p *v1.Pod) { delete(p.Labels, poolLabel) },
		"no tolerations": func(p *v1.Pod) { p.Spec.Tolerations = nil },
		"all tolerated":  func(p *v1.Pod) { p.Spec.Tolerations = []v1.Toleration{{Operator: v1.TolerationOpExists}} },
		"no requests":    func(p *v1.Pod) { p.Spec.Containers[0].Resources = v1.ResourceRequirements{} },
		"exactly what is free": func(p *v1.Pod) {
			p.Spec.Containers[0].Resources.Requests = v1.ResourceList{"cpu": quantity("12"), "memory": quantity("48Gi")}
		},
		"a little more": func(p *v1.Pod) {
			p.Spec.Containers[0].Resources.Requests = v1.ResourceList{"cpu": quantity("12"), "memory": quantity("49153Mi")}
		},
	}
	for _, x := range subjects[:2] {
		wasm := x.wasm(t)
		for name, change := range pods {
			t.Run(x.name+"/"+name, func(t *testing.T) {
				pod := testPod()
				change(pod)
				a, state := x.ask(t, wasm, true, pod, nodes), framework.NewCycleState()
				if err := (native{}).preFilter(state, pod); err != nil {
					t.Fatal(err)
				}
				var got, want []decision
				for i := 0; i < len(nodes); i += chunk {
					out, err := a.about(i, min(i+chunk, len(nodes)))
					if err != nil {
						t.Fatal(err)
					}
					for _, v := range out.Verdicts {
						got = append(got, decision{int(v.Code), fmt.Sprint(v.Reasons)})
					}
				}
				codes := map[int]int{}
				for _, ni := range nodes {
					s := (native{}).Filter(context.Background(), state, pod, ni)
					d := decision{int(s.Code()), "[]"}
					if s != nil {
						d.Reason = fmt.Sprint(s.Reasons())
					}
					want = append(want, d)
					codes[int(s.Code())]++
				}
				if diff := cmp.Diff(want, got); diff != "" {
					t.Errorf("(-native +guest)\n%s", diff)
				}
				if name == "as benchmarked" && (codes[0] < len(nodes)*7/10 || codes[0] == len(nodes)) {
					t.Errorf("want most nodes accepted and some not, got %v", codes)
				}
			})
		}
	}
}

// The measured policies answer the same with and without the fuel counter.
func TestUnmetered(t *testing.T) {
	pod, nodes := testPod(), testNodes(t, chunk)
	for _, x := range subjects {
		wasm := x.wasm(t)
		var got [2]string
		for i, metered := range []bool{true, false} {
			out, err := x.ask(t, wasm, metered, pod, nodes).about(0, chunk)
			if err != nil {
				t.Fatal(err)
			}
			got[i] = fmt.Sprint(out.Verdicts, out.Scores)
		}
		if got[0] != got[1] {
			t.Errorf("%s: metered %s, unmetered %s", x.name, got[0], got[1])
		}
	}
}
