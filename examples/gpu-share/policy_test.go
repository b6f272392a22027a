// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"os"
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
	if gpu > 0 {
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
	return pod("on-"+gpus+fmt.Sprint("-", gpu), 0, gpu).Annotation(indexKey, gpus)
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
		{"a part", 500, node("n", 1, on("0", 500)), "success"},
		{"more than is left", 501, node("n", 1, on("0", 500)), noRoom},
		{"more than one has, though all have it", 600, node("n", 2, on("0", 500), on("1", 500)), noRoom},
		{"a whole one", 1000, node("n", 2, on("0", 1)), "success"},
		{"two whole ones", 2000, node("n", 3, on("1", 1)), "success"},
		{"one too many", 2000, node("n", 2, on("1", 1)), noRoom},
		{"one and a half", 1500, node("n", 4), "unschedulable_and_unresolvable: a pod can have a part of one GPU or whole GPUs"},
		{"taken as a whole", 1, node("n", 3, on("0,2", 2000), on("1", 1000)), noRoom},
		{"a pod that is being bound", 600, node("n", 1, pod("p", 0, 500)), noRoom},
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

// given runs a pod from Reserve to PreBind and returns the numbers of its GPUs.
func given(t *testing.T, h *berthtest.Host, p *berthtest.PodBuilder, n *berthtest.NodeBuilder) string {
	t.Helper()
	c := h.Cycle(p)
	defer c.End()
	if v := c.Reserve(n); v.Code != berthtest.Success {
		return v.String()
	}
	before := len(h.Actions(berth.ActionPatch))
	c.PreBind(n)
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

// Pods that come faster than the numbers are written get GPUs of their own, in whatever order they
// are written.
func TestBurst(t *testing.T) {
	h := berthtest.New(t, &policy, &gpuShare{}, nil)
	old := on("0", 400)
	a, b, c := pod("a", 0, 500), pod("b", 0, 500), pod("c", 0, 600)
	if got := given(t, h, a, node("n", 3, old)); got != "0" {
		t.Fatalf("a: want GPU 0, got %q", got)
	}
	if got := given(t, h, b, node("n", 3, old, a)); got != "1" {
		t.Fatalf("b: want GPU 1, got %q", got)
	}
	// b's number is there first: alone it would look as if a were on GPU 1, too.
	b.Annotation(indexKey, "1")
	if got := given(t, h, c, node("n", 3, old, b, a)); got != "2" {
		t.Errorf("c: want GPU 2, got %q", got)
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

// A pod whose binding has failed is counted on the GPUs of its annotation, so it gets no others.
func TestStaleAnnotation(t *testing.T) {
	const noRoom = "unschedulable: no GPU of the node has room for the pod"
	h, stale := berthtest.New(t, &policy, &gpuShare{}, nil), pod("stale", 0, 1000).Annotation(indexKey, "2")
	taken := node("n", 3, on("2", 600))
	if filtered, reserved := h.Filter(stale, taken)[0].String(), given(t, h, stale, taken); filtered != noRoom || reserved != noRoom {
		t.Errorf("want no other GPU, got %q and %q", filtered, reserved)
	}
	if got := given(t, h, stale, node("n", 3)); got != "2" {
		t.Errorf("want GPU 2, got %q", got)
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

// A pod that drops its annotation isn't mistaken for the pod that is being bound.
func TestDroppedAnnotation(t *testing.T) {
	h := berthtest.New(t, &policy, &gpuShare{}, nil)
	a := pod("a", 0, 2000)
	given(t, h, a, node("n", 4, on("0", 1)))
	dropped := berthtest.Pod("other", "dropped").Request(resource, 1).Started(time.Unix(1, 0))
	if got := given(t, h, pod("b", 0, 1000), node("n", 4, dropped, a)); got != "3" {
		t.Errorf("want GPU 3, got %q", got)
	}
}

// Nor is a pod of the same namespace that has had no annotation before.
func TestOldPodWithoutAnnotation(t *testing.T) {
	h := berthtest.New(t, &policy, &gpuShare{}, nil)
	old, a := pod("old", 0, 1).Started(time.Unix(1, 0)), pod("a", 0, 2000)
	given(t, h, pod("first", 0, 1), node("n", 4))
	given(t, h, a, node("n", 4, pod("first", 0, 1), old))
	if got := given(t, h, pod("b", 0, 1000), node("n", 4, pod("first", 0, 1), old, a)); got != "3" {
		t.Errorf("want GPU 3, got %q", got)
	}
}

// A pod that another instance has reserved for may be on any GPU.
func TestReservedElsewhere(t *testing.T) {
	for gpu, want := range map[int64]string{500: "1", 700: "error: the GPUs of a new pod on the node aren't known yet"} {
		h := berthtest.New(t, &policy, &gpuShare{}, nil)
		if got := given(t, h, pod("p", 0, gpu), node("n", 2, on("0", 400), on("1", 200), pod("binding", 0, 300))); got != want {
			t.Errorf("%d: want %q, got %q", gpu, want, got)
		}
	}
}

// Of two new pods, either may be the one that this instance reserved for.
func TestTwoNewPods(t *testing.T) {
	h := berthtest.New(t, &policy, &gpuShare{}, nil)
	a, b := pod("a", 0, 100), pod("b", 0, 950)
	given(t, h, a, node("n", 2))
	if got := given(t, h, pod("p", 0, 500), node("n", 2, b, a)); got == "1" {
		t.Error("want a GPU with room or none, got the GPU of b")
	}
}

// If one of them goes, the other is. Else its part would be missing on every GPU as long as it waits.
func TestOneOfTwoLeft(t *testing.T) {
	h := berthtest.New(t, &policy, &gpuShare{}, nil)
	waits := pod("waits", 0, 1)
	given(t, h, waits, node("n", 2))
	given(t, h, pod("next", 0, 1), node("n", 2, waits, pod("decoy", 0, 1)))
	if got := given(t, h, pod("whole", 0, 1000), node("n", 2, waits)); got != "1" {
		t.Errorf("want GPU 1, got %q", got)
	}
}

// A namespace's pods can move to another instance. None of them is taken for the last pod of this one.
func TestNamespaceMoves(t *testing.T) {
	a, b, n := pod("a", 0, 1000), pod("b", 0, 1000), node("n", 4)
	for name, then := range map[string]func(*berthtest.Host, *berthtest.Cycle) *berthtest.NodeBuilder{
		"bound": func(_ *berthtest.Host, c *berthtest.Cycle) *berthtest.NodeBuilder {
			c.PostBind(n)
			return node("n", 4, on("0", 1000), b)
		},
		"unreserved": func(_ *berthtest.Host, c *berthtest.Cycle) *berthtest.NodeBuilder {
			c.Unreserve(n)
			return node("n", 4, b)
		},
		"reserved again": func(h *berthtest.Host, c *berthtest.Cycle) *berthtest.NodeBuilder {
			h.Cycle(b).Reserve(node("n", 4, a))
			c.Unreserve(n)
			return node("n", 4, a, b)
		},
	} {
		h := berthtest.New(t, &policy, &gpuShare{}, nil)
		c := h.Cycle(a)
		c.Reserve(n)
		if got := given(t, h, pod("p", 0, 1000), then(h, c)); !strings.HasSuffix(got, "aren't known yet") {
			t.Errorf("%s: want no GPU, got %q", name, got)
		}
	}
}
