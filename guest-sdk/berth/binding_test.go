// SPDX-License-Identifier: Apache-2.0

package berth_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/guest-sdk/berth"
	"github.com/berth-scheduler/berth/guest-sdk/berthtest"
)

// gang lets pods of a node wait until two are there.
type gang struct{ calls []string }

var gangPolicy = berth.Policy{
	Name: "gang", Version: "1", Reads: []berth.Section{berth.PodIdentity},
	Actions: []berth.Action{
		berth.ActionAllow, berth.ActionReject, berth.ActionStore, berth.ActionPatch, berth.ActionBind, berth.ActionEvent, berth.ActionMetric,
	},
}

func (g *gang) note(call, node string) { g.calls = append(g.calls, call+" "+node) }

func (g *gang) Reserve(c *berth.Cycle, pod berth.Pod, node berth.Node) *berth.Status {
	g.note("reserve", node.Name())
	if node.Unschedulable() {
		return berth.Pending("the node is cordoned")
	}
	c.Store("last", map[string]any{"pod": pod.Name(), "nodes": []string{node.Name()}}, 10*berth.Second)
	return nil
}

func (g *gang) Unreserve(c *berth.Cycle, _ berth.Pod, node berth.Node) {
	g.note("unreserve", node.Name())
	c.Forget("last")
}

func (g *gang) Permit(c *berth.Cycle, _ berth.Pod, node berth.Node) (*berth.Status, berth.Duration) {
	others, s := c.Held(node.Name())
	if s != nil {
		return s, 0
	}
	if waiting, s := c.Waiting(node.Name()); s != nil || int64(waiting.Len()) != others {
		return berth.Error("want as many listed as counted"), 0
	}
	if others == 0 {
		c.HoldAs(node.Name())
		return berth.Wait("alone"), 30 * berth.Second
	}
	c.AllowAll(node.Name())
	c.Count("gangs", 1)
	c.Gauge("size", float64(others+1))
	return nil, 0
}

func (g *gang) PreBindPreFlight(_ *berth.Cycle, pod berth.Pod, node berth.Node) *berth.Status {
	g.note("flight", node.Name())
	if pod.Name() == "plain" {
		return berth.Skip()
	}
	return nil
}

func (g *gang) PreBind(c *berth.Cycle, _ berth.Pod, node berth.Node) *berth.Status {
	c.PatchLabels("b", "2", "a", node.Name())
	c.RemoveAnnotations("old")
	return nil
}

func (g *gang) Bind(c *berth.Cycle, pod berth.Pod, _ berth.Node) *berth.Status {
	switch pod.Name() {
	case "plain":
		return berth.Skip()
	case "forgetful":
		return nil
	}
	c.BindPod("bound-by", "gang")
	return nil
}

func (g *gang) PostBind(c *berth.Cycle, _ berth.Pod, node berth.Node) {
	c.RecordEvent(berth.EventNormal, "Bound", "to "+node.Name())
}

func TestBinding(t *testing.T) {
	g := &gang{}
	h := berthtest.New(t, &gangPolicy, g, nil)
	node := berthtest.Node("n")
	a, b := h.Cycle(berthtest.Pod("ns", "a")), h.Cycle(berthtest.Pod("ns", "b"))
	if v := a.Reserve(berthtest.Node("bad").Unschedulable()); v.Code != berthtest.Pending {
		t.Errorf("reserve: want pending, got %v", v)
	}
	if v := a.Reserve(node); v.Code != berthtest.Success {
		t.Errorf("reserve: want success, got %v", v)
	}
	if diff := cmp.Diff(map[string]any{"pod": "a", "nodes": []any{"n"}}, h.Stored("last")); diff != "" {
		t.Errorf("kept: want (-), got (+):\n%s", diff)
	}
	v, timeout := a.Permit(node)
	if v.Code != berthtest.Wait || v.Reason != "alone" || timeout != 30*time.Second || !slices.Equal(h.Waiting(), []string{"uid-ns-a"}) {
		t.Errorf("the first: want it to wait 30 s, got %v, %v, waiting %v", v, timeout, h.Waiting())
	}
	if v, _ := b.Permit(node); v.Code != berthtest.Success || len(h.Waiting()) != 0 {
		t.Errorf("the second: want both free, got %v, waiting %v", v, h.Waiting())
	}
	want := []berthtest.Action{
		{Kind: "metric", Pod: "uid-ns-b", Keys: map[string]any{"name": "gangs", "add": 1.0}},
		{Kind: "metric", Pod: "uid-ns-b", Keys: map[string]any{"name": "size", "set": 2.0}},
	}
	if diff := cmp.Diff(want, h.Actions("metric")); diff != "" {
		t.Errorf("metrics: want (-), got (+):\n%s", diff)
	}
	plain := h.Cycle(berthtest.Pod("ns", "plain"))
	if got := []berthtest.Code{a.PreBindPreFlight(node).Code, plain.PreBindPreFlight(node).Code, a.PreBind(node).Code, a.Bind(node).Code, plain.Bind(node).Code}; !slices.Equal(got, []berthtest.Code{0, berthtest.Skip, 0, 0, berthtest.Skip}) {
		t.Errorf("binding: got %v", got)
	}
	wantPatch := []berthtest.Action{
		{Kind: "patch", Pod: "uid-ns-a", Keys: map[string]any{"labels": map[string]any{"a": "n", "b": "2"}}},
		{Kind: "patch", Pod: "uid-ns-a", Keys: map[string]any{"annotations": map[string]any{"old": nil}}},
	}
	if diff := cmp.Diff(wantPatch, h.Actions("patch")); diff != "" {
		t.Errorf("patches: want (-), got (+):\n%s", diff)
	}
	if asked := h.Actions("bind"); len(asked) != 1 || !cmp.Equal(asked[0].Keys["annotations"], map[string]any{"bound-by": "gang"}) {
		t.Errorf("want one binding, got %v", asked)
	}
	a.PostBind(node)
	if asked := h.Actions("event"); len(asked) != 1 || !cmp.Equal(asked[0].Keys, map[string]any{"type": "Normal", "reason": "Bound", "message": "to n"}) {
		t.Errorf("want one event, got %v", asked)
	}
	h.SetNow(time.Now().Add(time.Minute))
	if got := h.Stored("last"); got != nil {
		t.Errorf("after its time: want nothing stored, got %v", got)
	}
	b.Unreserve(node)
	if want := []string{"reserve bad", "reserve n", "flight n", "flight n", "unreserve n"}; !slices.Equal(g.calls, want) {
		t.Errorf("calls: want %v, got %v", want, g.calls)
	}
}

// A policy that says success and binds nothing would leave the pod hanging.
func TestBindForgotten(t *testing.T) {
	f := &fakeT{TB: t}
	h := berthtest.New(f, &gangPolicy, &gang{}, nil)
	if got := panics(t, func() { h.Cycle(berthtest.Pod("ns", "forgetful")).Bind(berthtest.Node("n")) }); got != f.failure {
		t.Errorf("want the test to fail, got %q", got)
	}
}

// permitFunc asks in permit for what it likes.
type permitFunc func(c *berth.Cycle)

func (f permitFunc) Permit(c *berth.Cycle, _ berth.Pod, _ berth.Node) (*berth.Status, berth.Duration) {
	f(c)
	return nil, 0
}

// A test sees which keys the scheduler refuses.
func TestStoredKeyLength(t *testing.T) {
	for length, want := range map[int]bool{0: false, abi.MaxStateKeyBytes: true, abi.MaxStateKeyBytes + 1: false} {
		key := strings.Repeat("k", length)
		h := berthtest.New(t, &berth.Policy{Name: "p", Version: "1", Actions: []berth.Action{berth.ActionStore}}, permitFunc(func(c *berth.Cycle) { c.Store(key, 1, 0) }), nil)
		h.Cycle(berthtest.Pod("ns", "p")).Permit(berthtest.Node("n"))
		if stored, logged := h.Stored(key) != nil, len(h.Logs()) > 0; stored != want || logged == want {
			t.Errorf("%d bytes: want it stored: %t, and else logged; got %t and %q", length, want, stored, h.Logs())
		}
	}
}

// The host's price is for the whole text, which may quote a tenant's object.
func TestLongEventCut(t *testing.T) {
	ask := permitFunc(func(c *berth.Cycle) { c.RecordEvent(berth.EventNormal, "Long", strings.Repeat("x", 50_000)) })
	h := berthtest.New(t, &berth.Policy{Name: "p", Version: "1", Actions: []berth.Action{berth.ActionEvent}}, ask, nil)
	h.Cycle(berthtest.Pod("ns", "p")).Permit(berthtest.Node("n"))
	if got := h.Actions("event")[0].Keys["message"].(string); len(got) != 1024 {
		t.Errorf("want 1,024 bytes, got %d", len(got))
	}
}

func TestActionPanics(t *testing.T) {
	all := []berth.Action{berth.ActionActivate, berth.ActionStore, berth.ActionMetric}
	for name, c := range map[string]struct {
		ask  permitFunc
		want string
	}{
		"undeclared":   {func(c *berth.Cycle) { c.RecordEvent(berth.EventWarning, "Odd", "") }, "the action event without declaring it"},
		"patch":        {func(c *berth.Cycle) { c.PatchLabels("a", "b") }, "a patch in permit"},
		"bind":         {func(c *berth.Cycle) { c.BindPod() }, "BindPod in permit"},
		"value's type": {func(c *berth.Cycle) { c.Store("k", []any{make(chan int)}, 0) }, "want a tree of JSON-like values"},
		"too many": {func(c *berth.Cycle) {
			for range 257 {
				c.Count("n", 1)
			}
		}, "too many actions"},
		"undeclared data": {func(c *berth.Cycle) { _, _ = c.DataSet("watts", "n") }, `the host refuses to read data_set "watts" "n": add it to Policy.DataSets`},
	} {
		t.Run(name, func(t *testing.T) {
			h := berthtest.New(t, &berth.Policy{Name: "p", Version: "1", Actions: all}, c.ask, nil)
			got := panics(t, func() { h.Cycle(berthtest.Pod("ns", "p")).Permit(berthtest.Node("n")) })
			if !strings.Contains(got, c.want) {
				t.Errorf("want a panic about %q, got %q", c.want, got)
			}
		})
	}
	asker := filterFunc(func(c *berth.Cycle, _ berth.Pod, _ berth.Node) *berth.Status { c.Count("n", 1); return nil })
	both := struct {
		filterFunc
		permitFunc
	}{asker, func(*berth.Cycle) {}}
	h := berthtest.New(t, &berth.Policy{Name: "p", Version: "1", Actions: all}, both, nil)
	if got := panics(t, func() { h.Filter(berthtest.Pod("ns", "p"), berthtest.Node("n")) }); !strings.Contains(got, "can't be asked for in filter") {
		t.Errorf("want a panic about filter, got %q", got)
	}
}
