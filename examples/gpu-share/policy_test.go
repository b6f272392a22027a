// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/berth-scheduler/berth/guest-sdk/berth"
	"github.com/berth-scheduler/berth/guest-sdk/berthtest"
)

const resource = "example.com/gpu-milli"

func pod(name string, cpu, gpu int64) *berthtest.PodBuilder {
	p := berthtest.Pod("default", name).Request("cpu", cpu)
	if gpu != 0 {
		p.Request(resource, gpu)
	}
	return p
}

// node has 16 cores and some GPUs.
func node(name string, gpus int64, pods ...*berthtest.PodBuilder) *berthtest.NodeBuilder {
	return berthtest.Node(name).Allocatable("cpu", 16_000).Allocatable(resource, 1000*gpus).Pod(pods...)
}

// on is a pod without CPU that has some GPUs.
func on(gpus string, gpu int64) *berthtest.PodBuilder {
	return pod("on-"+gpus+fmt.Sprint("-", gpu), 0, gpu).Annotation(indexKey, gpus).Started(time.Unix(1, 0))
}

// usual is a workload of pods with half a GPU and some with two.
var usual = map[string]any{"packing": fragmentation, "workload": []any{
	map[string]any{"cpu": "4", "gpu": 500, "pods": 9}, map[string]any{"cpu": "8000m", "gpu": 2000}, map[string]any{"cpu": "1"},
}}

func TestFilter(t *testing.T) {
	const noRoom = "unschedulable: no GPU of the node has room for the pod"
	tests := []struct {
		name string
		gpu  int64
		node *berthtest.NodeBuilder
		want string
	}{
		{"no GPU wanted", 0, node("n", 0), "success"},
		{"no GPU there", 500, node("n", 0), noRoom},
		{"a sum that overflows", -1 << 63, node("n", 1), noRoom},
		{"a part", 500, node("n", 1, on("0", 500)), "success"},
		{"more than is left", 501, node("n", 1, on("0", 500)), noRoom},
		{"more than one has, though all have it", 600, node("n", 2, on("0", 500), on("1", 500)), noRoom},
		{"a whole one", 1000, node("n", 2, on("0", 1)), "success"},
		{"two whole ones", 2000, node("n", 3, on("1", 1)), "success"},
		{"one too many", 2000, node("n", 2, on("1", 1)), noRoom},
		{"one and a half", 1500, node("n", 4), "unschedulable_and_unresolvable: a pod can have a part of one GPU or whole GPUs"},
		{"taken as a whole", 1, node("n", 3, on("0,2", 2000), on("1", 1000)), noRoom},
		{"a nominated pod waits for its victim", 1, node("n", 4, on("0", 700), on("1", 600), on("2", 600), on("3", 600), pod("p", 0, 1000)), noRoom},
		{"it needs the GPU that Reserve would choose", 100, node("n", 2, on("0", 500), pod("p", 0, 500), pod("q", 0, 900)), noRoom},
		{"a nominated pod has the annotation of an earlier try", 1000, node("n", 2, on("0", 500), pod("p", 0, 600).Annotation(indexKey, "0").NominatedNode("n")), noRoom},
		{"a pod without the annotation", 600, node("n", 1, pod("p", 0, 500)), noRoom},
		{"it is where there is little room", 1000, node("n", 2, on("1", 100), pod("p", 0, 500)), "success"},
		{"numbers that no GPU has", 1000, node("n", 1, on("7,x,-,99999999999999999999", 1000)), noRoom},
		{"a GPU that the node lacks", 1000, node("n", 1, on("1", 1)), noRoom},
		{"too many numbers", 7000, node("n", 8, on("0,1,2,3,4,5,6,7", 1)), "success"},
		{"too few numbers", 1, node("n", 2, on("0,0", 2000)), noRoom},
		{"no number", 600, node("n", 1, on("", 500)), noRoom},
		{"no number and no room", 400, node("n", 2, on("0", 700), on("1", 500), on("", 600)), noRoom},
		{"more is taken than there is", 1, node("n", 2, on("0", 900), on("0", 800), on("0", 700)), noRoom},
		{"a pod has one and a half", 1000, node("n", 2, on("0", 1500)), noRoom},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			h := berthtest.New(t, &policy, &gpuShare{}, nil)
			if got := h.Filter(pod("p", 1000, test.gpu), test.node)[0].String(); got != test.want {
				t.Errorf("want %q, got %q", test.want, got)
			}
			if got := h.Cycle(pod("p", 1000, test.gpu)).Reserve(test.node).String(); test.want == "success" && got != test.want {
				t.Errorf("want Reserve to agree, got %q", got)
			}
		})
	}
}

func TestRanking(t *testing.T) {
	busy := func(name string, gpus, cpu int64) *berthtest.NodeBuilder {
		return node(name, gpus).Pod(pod("busy", cpu, 0))
	}
	tests := []struct {
		name   string
		config map[string]any
		pod    *berthtest.PodBuilder
		nodes  []*berthtest.NodeBuilder
		want   []string
	}{
		{"best fit: the least is left", nil, pod("p", 1000, 500), []*berthtest.NodeBuilder{node("empty", 2), node("used", 2, on("0", 500)), node("small", 1)}, []string{"small", "used", "empty"}},
		{"best fit: CPU counts", nil, pod("p", 1000, 500), []*berthtest.NodeBuilder{node("idle", 2), busy("busy", 2, 8000)}, []string{"busy", "idle"}},
		{"a half goes to a half", usual, pod("p", 1000, 500), []*berthtest.NodeBuilder{node("empty", 2), node("used", 2, on("0", 500))}, []string{"used", "empty"}},
		{"a third doesn't spoil a half", usual, pod("p", 1000, 300), []*berthtest.NodeBuilder{node("half", 1, on("0", 500)), node("rest", 1, on("0", 700))}, []string{"rest", "half"}},
		{"CPU stays where GPUs are idle", usual, pod("p", 14_000, 0), []*berthtest.NodeBuilder{node("idle", 4), node("full", 1, on("0", 1000))}, []string{"full", "idle"}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			h := berthtest.New(t, &policy, &gpuShare{}, test.config)
			if diff := cmp.Diff(test.want, h.Ranking(test.pod, test.nodes...)); diff != "" {
				t.Errorf("want (-), got (+):\n%s", diff)
			}
		})
	}
}

// The best node gets all points, so that chance doesn't choose among nodes that are nearly as good.
func TestBestStandsOut(t *testing.T) {
	h := berthtest.New(t, &policy, &gpuShare{}, usual)
	got := h.NormalizeScore(pod("p", 1000, 1000), node("a", 4), node("b", 3), node("c", 3))
	if got[0] > 99 || got[1] != 100 || got[2] != 100 {
		t.Errorf("want 100 for b and c only, got %v", got)
	}
}

// given reserves a node for a pod, and returns the numbers of its GPUs.
func given(t *testing.T, h *berthtest.Host, p *berthtest.PodBuilder, n *berthtest.NodeBuilder) string {
	t.Helper()
	c := h.Cycle(p)
	defer c.End()
	before := len(h.Actions(berth.ActionPatch))
	if v := c.Reserve(n); v.Code != berthtest.Success {
		return v.String()
	}
	for _, a := range h.Actions(berth.ActionPatch)[before:] {
		return a.Keys["annotations"].(map[string]any)[indexKey].(string)
	}
	return ""
}

func TestGPUs(t *testing.T) {
	tests := []struct {
		name   string
		config map[string]any
		gpu    int64
		node   *berthtest.NodeBuilder
		want   string
	}{
		{"none", nil, 0, node("n", 2), ""},
		{"the tightest", nil, 300, node("n", 3, on("0", 500), on("2", 600)), "2"},
		{"whole ones", nil, 2000, node("n", 4, on("1", 1)), "0,2"},
		{"what the usual pods can't use", usual, 300, node("n", 3, on("0", 500), on("2", 600)), "2"},
		{"a half of a whole one rather than two thirds", usual, 100, node("n", 2, on("0", 500), on("1", 300)), "1"},
		{"taken meanwhile", nil, 600, node("n", 1, on("0", 500)), "unschedulable: no GPU of the node has room for the pod"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			h := berthtest.New(t, &policy, &gpuShare{}, test.config)
			if got := given(t, h, pod("p", 1000, test.gpu), test.node); got != test.want {
				t.Errorf("want %q, got %q", test.want, got)
			}
		})
	}
}

// plainWaste is the waste of LeastFragmentation by its definition.
func plainWaste(p *gpuShare, free gpus, cpu int64) (sum int64) {
	for _, s := range p.workload {
		fits := s.gpu > 0 && cpu >= s.milliCPU && free.fitting(p.each(s.gpu)) >= p.count(s.gpu)
		for _, f := range free {
			if !fits || f < p.each(s.gpu) {
				sum += s.pods * f
			}
		}
	}
	return sum / p.pods
}

// One tally for all choices gives the same waste and the same GPU as the definition.
func TestWasteAsDefined(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 20_000 {
		p := &gpuShare{perGPU: 10, packing: fragmentation}
		for i := range 1 + r.IntN(5) {
			p.workload = append(p.workload, shape{milliCPU: r.Int64N(4), gpu: r.Int64N(11) * (1 + r.Int64N(3)), pods: 1 + r.Int64N(3)})
			p.pods += p.workload[i].pods
		}
		for range r.IntN(6) {
			p.free = append(p.free, min(r.Int64N(18)-2, p.perGPU)) // overbooked ones too
		}
		want, cpu := 1+r.Int64N(9), r.Int64N(5)
		if plain, got := plainWaste(p, p.free, cpu), p.waste(cpu); got != plain {
			t.Fatalf("%+v, cpu %d: want waste %d, got %d", p, cpu, plain, got)
		}
		var best set
		var least, tightest int64
		for i, free := range p.free {
			left := slices.Clone(p.free)
			left[i] -= want
			if w := plainWaste(p, left, cpu); free >= want && (best == 0 || w < least || w == least && free < tightest) {
				best, least, tightest = 1<<i, w, free
			}
		}
		if chosen, waste := p.choose(want, cpu); chosen != best || waste != least {
			t.Fatalf("%+v, share %d, cpu %d: want GPU %s and waste %d, got %s and %d", p, want, cpu, best, least, chosen, waste)
		}
	}
}

func TestConfigErrors(t *testing.T) {
	shapes := func(cpu any) map[string]any { return map[string]any{"workload": []any{map[string]any{"cpu": cpu}}} }
	for want, config := range map[string]map[string]any{
		"config.workload: want the usual pods for LeastFragmentation, got none": {"packing": fragmentation},
		`config.workload[0].cpu: want an amount like 4 or 500m, got "much"`:     shapes("much"),
		"config.workload[0].cpu: want a string":                                 shapes(4),
		"config.perGPU: want 1 to ":                                             {"perGPU": 0},
	} {
		err := berthtest.TryConfig(t, &policy, &gpuShare{}, config)
		if err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("want %q, got %v", want, err)
		}
	}
}

func TestNoAllocations(t *testing.T) {
	h := berthtest.New(t, &policy, &gpuShare{}, usual)
	nodes := []*berthtest.NodeBuilder{node("a", 8, on("0", 500)), node("b", 2)}
	c := h.Cycle(pod("p", 1000, 500))
	if n := c.FilterAllocs(nodes...) + c.ScoreAllocs(nodes...); n != 0 {
		t.Errorf("want none, got %v", n)
	}
}

// The README has a row for each property.
func TestREADME(t *testing.T) {
	text, err := os.ReadFile("README.md")
	if err != nil {
		t.Fatal(err)
	}
	schema := berthtest.New(t, &policy, &gpuShare{}, nil).Schema().(map[string]any)
	for name := range schema["properties"].(map[string]any) {
		if !strings.Contains(string(text), "| `"+name) {
			t.Errorf("property %q: want a row in README.md, got none", name)
		}
	}
}

// A pod whose binding has failed gets GPUs that are free now.
func TestStaleAnnotation(t *testing.T) {
	h := berthtest.New(t, &policy, &gpuShare{}, nil)
	if got := given(t, h, on("0", 1000), node("n", 2, on("0", 600))); got != "1" {
		t.Errorf("want GPU 1, got %q", got)
	}
}

// Pods that name their node can request so much that the sum wraps around.
func TestWrappedSum(t *testing.T) {
	h := berthtest.New(t, &policy, &gpuShare{}, nil)
	n := node("n", 2, pod("a", 0, 1<<62), pod("b", 0, 1<<62))
	if got := h.Filter(pod("p", 0, 1), n)[0].Code; got != berthtest.Unschedulable {
		t.Errorf("want no room, got %v", got)
	}
}

// With LeastFragmentation, the choice of a GPU depends on the free CPU. A nominated pod's CPU is taken only in Filter.
func TestNominatedPodKeepsItsGPU(t *testing.T) {
	h := berthtest.New(t, &policy, &gpuShare{}, usual)
	passed := 0
	for used := int64(100); used < 1000; used += 100 {
		for want := int64(100); want < 1000; want += 100 {
			placed, thief := []*berthtest.PodBuilder{on("0", used), pod("victim", 8000, 0)}, pod("thief", 0, want)
			nominated := pod("nominated", 12_000, 1000).NominatedNode("n")
			accepted := h.Filter(thief, node("n", 2, placed...).Pod(nominated))[0].String() == "success"
			if got := given(t, h, thief, node("n", 2, placed...)); accepted != (got == "0") {
				t.Errorf("%d beside %d: want Filter to accept exactly if Reserve leaves GPU 1 free, got %t and GPU %s", want, used, accepted, got)
			} else if accepted {
				passed++
			}
		}
	}
	if passed == 0 {
		t.Error("want some pods accepted, got none")
	}
}
