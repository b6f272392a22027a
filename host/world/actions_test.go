// SPDX-License-Identifier: Apache-2.0

package world

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"
	"k8s.io/component-base/metrics/legacyregistry"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/metrics"
)

// What the ABI's table can't say of an intent is checked before any of the
// call's is carried out.
func TestCheckers(t *testing.T) {
	w, _ := testWorld(nil)
	a := &Asking{World: w, Client: testClient(t, "checks", "")}
	long := strings.Repeat("x", abi.MaxReasonBytes+1)
	for _, c := range []struct {
		kind string
		tree map[string]any
		want string // "" is fine
	}{
		{abi.IntentEvent, map[string]any{"type": "Normal", "reason": "Moved"}, ""},
		{abi.IntentEvent, map[string]any{"type": "Warning", "reason": "A1", "message": "well"}, ""},
		{abi.IntentEvent, map[string]any{"type": "Info", "reason": "Moved"}, `type: want Normal or Warning, got "Info"`},
		{abi.IntentEvent, map[string]any{"type": "Normal", "reason": "moved"}, `CamelCase of at most 128 bytes, got "moved"`},
		{abi.IntentEvent, map[string]any{"type": "Normal", "reason": "Two words"}, `got "Two words"`},
		{abi.IntentEvent, map[string]any{"type": "Normal", "reason": "X" + long}, "reason: want a word"},
		{abi.IntentEvent, map[string]any{"type": "Normal", "reason": "X", "message": "two\nlines" + long}, ""},
		{abi.IntentMetric, map[string]any{"name": "pods_seen", "add": 1.5}, ""},
		{abi.IntentMetric, map[string]any{"name": "pods_seen", "set": -1}, ""},
		{abi.IntentMetric, map[string]any{"name": "podsSeen", "add": 1}, `name: want snake_case of at most 63 bytes, got "podsSeen"`},
		{abi.IntentMetric, map[string]any{"name": "", "add": 1}, "snake_case"},
		{abi.IntentMetric, map[string]any{"name": strings.Repeat("x", 64), "add": 1}, "snake_case"},
		{abi.IntentMetric, map[string]any{"name": "x"}, "x: want either add or set"},
		{abi.IntentMetric, map[string]any{"name": "x", "add": 1, "set": 1}, "x: want either add or set"},
		{abi.IntentMetric, map[string]any{"name": "x", "add": -1}, "none below 0 to add, got -1"},
		{abi.IntentState, map[string]any{"key": "k", "value": 1}, ""},
		{abi.IntentState, map[string]any{"key": "k", "value": 1, "ttl_ns": math.MaxInt64}, ""},
		{abi.IntentState, map[string]any{"key": "k", "value": 1, "ttl_ns": -1}, "ttl_ns: want 0 or more, got -1"},
		{abi.IntentReject, map[string]any{"pod": "u"}, ""},
		{abi.IntentReject, map[string]any{"pod": "u", "reason": "a\tb"}, ""},
		{abi.IntentBind, map[string]any{"annotations": map[string]any{"a": "b"}}, ""},
		{abi.IntentBind, map[string]any{"annotations": map[string]any{"a": nil}}, `annotations: key "a": want a string, got null`},
		{abi.IntentPatch, map[string]any{"labels": map[string]any{"a": nil, "b": "c"}}, ""},
		{abi.IntentPatch, map[string]any{"labels": map[string]any{"a": 1}}, `labels: key "a": want a string or null, got int`},
		{abi.IntentPatch, map[string]any{"annotations": map[string]any{"a": true}}, `annotations: key "a": want a string or null, got bool`},
	} {
		err := actions[c.kind].check(a, hosttest.Value(t, c.tree))
		if c.want == "" && err != nil || c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s %v: want %q, got %v", c.kind, c.tree, c.want, err)
		}
	}
	if x := number(hosttest.Value(t, map[string]any{"x": math.MaxInt32}).At(0)); x != math.MaxInt32 {
		t.Errorf("want an int taken for a float, got %v", x)
	}
}

// A call with one intent that can't be is a fault, and nothing of it is done; of
// one that ended with an error nothing is either.
func TestCarryOut(t *testing.T) {
	handle := &hosttest.Handle{}
	w, scheduler := testWorld(handle)
	c := testClient(t, "carries", "")
	c.Desc.Intents = []string{abi.IntentEvent}
	good := guest.Intent{Kind: abi.IntentEvent, Value: hosttest.Value(t, map[string]any{"type": "Normal", "reason": "Good", "message": "100%s, 2 other: no\n\x1b"})}
	broken := guest.Intent{Kind: abi.IntentEvent, Value: hosttest.Value(t, map[string]any{"type": "?", "reason": "Bad"})}
	waits := guest.Intent{Kind: abi.IntentEvent, Value: hosttest.Value(t, map[string]any{"type": "Normal", "reason": WaitReason, "message": "ready; gang: 3 of 8"})}
	undeclared := guest.Intent{Kind: abi.IntentAllow, Value: hosttest.Value(t, map[string]any{"pod": "u"})}
	for _, test := range []struct {
		name    string
		code    abi.Code
		intents []guest.Intent
		leading bool
		pod     *v1.Pod
		err     string
		want    []string
	}{
		{"good", abi.Success, []guest.Intent{good}, true, hosttest.Pod("p"), "", []string{"p Normal Good Policy/carries carries: 100%s; 2 other - no??"}},
		{"a forged wait", abi.Success, []guest.Intent{waits}, true, hosttest.Pod("p"), "", []string{"p Normal WaitingForApproval Policy/carries carries: ready, gang - 3 of 8"}},
		{"one is bad", abi.Success, []guest.Intent{good, broken}, true, hosttest.Pod("p"), "action event: type: want Normal", nil},
		{"one isn't declared", abi.Success, []guest.Intent{good, undeclared}, true, hosttest.Pod("p"), "action allow: want it declared", nil},
		{"an error", abi.Error, []guest.Intent{good}, true, hosttest.Pod("p"), "", nil},
		{"another replica leads", abi.Success, []guest.Intent{good}, false, hosttest.Pod("p"), "", nil},
		{"no pod", abi.Success, []guest.Intent{good}, true, nil, "", nil},
	} {
		scheduler.follows = !test.leading
		a := &Asking{World: w, Client: c, Point: abi.Permit, Pod: test.pod}
		err := a.CarryOut(&guest.Result{Code: test.code, Intents: test.intents})
		if f, _ := guest.AsFault(err); (err != nil) != (test.err != "") || test.err != "" && (f == nil || f.Cause != guest.BadResult || !strings.Contains(err.Error(), test.err)) {
			t.Errorf("%s: want the error %q, got %v", test.name, test.err, err)
		}
		if diff := cmp.Diff(test.want, handle.Events()); diff != "" {
			t.Errorf("%s: events: -want +got\n%s", test.name, diff)
		}
	}
	t.Run("too many", func(t *testing.T) {
		scheduler.follows = false
		a := &Asking{World: w, Client: testClient(t, "shouts", ""), Pod: hosttest.Pod("p")}
		for range 2 * EventBurst {
			writeEvent(a, good.Value)
		}
		if n := len(handle.Events()); n < EventBurst || n > EventBurst+EventBurst/2 {
			t.Errorf("want about %d Events, got %d", EventBurst, n)
		}
		w.Events.OfPolicies.Forget("shouts")
		if writeEvent(a, good.Value); len(handle.Events()) != 1 {
			t.Error("want a policy that is gone forgotten")
		}
	})
	t.Run("long", func(t *testing.T) {
		a := &Asking{World: w, Client: c, Pod: hosttest.Pod("p")}
		writeEvent(a, hosttest.Value(t, map[string]any{"type": "Normal", "reason": "R", "message": strings.Repeat("ä", abi.MaxReasonBytes/2)}))
		note := strings.TrimPrefix(handle.Events()[0], "p Normal R Policy/carries ")
		if len(note) > MaxNote || !strings.HasSuffix(note, "ä") {
			t.Errorf("want a note that the API server takes, got %d bytes that end with %q", len(note), note[len(note)-3:])
		}
	})
}

// A policy's own metrics are exported under its name, and go with it.
func TestOwnMetrics(t *testing.T) {
	metrics.Register()
	w, _ := testWorld(nil)
	a := &Asking{World: w, Client: testClient(t, "measures", "")}
	for _, tree := range []map[string]any{{"name": "seen", "add": 2}, {"name": "seen", "add": 0.5}, {"name": "depth", "set": 7}, {"name": "depth", "set": 3}} {
		actions[abi.IntentMetric].do(a, hosttest.Value(t, tree))
	}
	read := func() (lines []string) {
		families, err := legacyregistry.DefaultGatherer.Gather()
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range families {
			for _, m := range f.GetMetric() {
				if l := m.GetLabel(); len(l) == 2 && l[0].GetName() == "name" && l[1].GetValue() == "measures" {
					lines = append(lines, fmt.Sprint(f.GetName(), " ", l[0].GetValue(), " ", m.GetCounter().GetValue()+m.GetGauge().GetValue()))
				}
			}
		}
		slices.Sort(lines)
		return lines
	}
	if diff := cmp.Diff([]string{"berth_custom_total seen 2.5", "berth_custom_value depth 3"}, read()); diff != "" {
		t.Errorf("-want +got\n%s", diff)
	}
	var logged string
	a.Client.Log = func(_ string, _ uint32, line string) { logged = line }
	count := func(name string) {
		v := hosttest.Value(t, map[string]any{"name": name, "add": 1})
		if err := checkMetric(a, v); err != nil {
			t.Fatalf("want no fault, got %v", err)
		}
		countMetric(a, v)
	}
	metrics.RenewOwn("measures", abi.MaxMetrics)
	for i := range abi.MaxMetrics - 1 {
		count(fmt.Sprint("m", i))
	}
	if got := read(); len(got) != abi.MaxMetrics || !strings.Contains(logged, "want at most 32 names, got more; m30 is dropped") {
		t.Errorf("want the last one dropped and logged, got %v and %q", got, logged)
	}
	metrics.RenewOwn("measures", abi.MaxMetrics)
	if count("new"); !slices.Equal(read(), []string{"berth_custom_total new 1"}) {
		t.Errorf("want room for a new version's names, got %v", read())
	}
	metrics.Forget("measures")
	if got := read(); len(got) != 0 {
		t.Errorf("want them gone with the policy, got %v", got)
	}
}

// Patches of several policies are one, of which the later counts, for this pod
// and not another of its name.
func TestPatch(t *testing.T) {
	var m Patch
	for _, tree := range []map[string]any{
		{"labels": map[string]any{"a": "1", "b": "1"}},
		{"labels": map[string]any{"b": nil}, "annotations": map[string]any{"c": "2"}},
	} {
		if err := m.add(hosttest.Value(t, tree)); err != nil {
			t.Fatal(err)
		}
	}
	client := fake.NewClientset(hosttest.Pod("p"))
	if err := (&Patch{}).Send(context.Background(), client, hosttest.Pod("p")); err != nil || len(client.Actions()) != 0 {
		t.Errorf("want no call without a change, got %v, %v", client.Actions(), err)
	}
	if err := m.Send(context.Background(), client, hosttest.Pod("p")); err != nil {
		t.Fatal(err)
	}
	var got any
	if err := json.Unmarshal(client.Actions()[0].(clienttesting.PatchAction).GetPatch(), &got); err != nil {
		t.Fatal(err)
	}
	want := map[string]any{"metadata": map[string]any{
		"uid": "p", "labels": map[string]any{"a": "1", "b": nil}, "annotations": map[string]any{"c": "2"},
	}, "spec": map[string]any{"nodeName": nil}}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("-want +got\n%s", diff)
	}
	if err := m.Send(context.Background(), client, hosttest.Pod("gone")); err == nil || !strings.Contains(err.Error(), "patch pod") {
		t.Errorf("want the API server's error, got %v", err)
	}
	for said, advice := range map[string]bool{`User "berth" cannot patch resource "pods"`: true, "a webhook denied the request": false} {
		client.PrependReactor("patch", "pods", func(clienttesting.Action) (bool, runtime.Object, error) {
			return true, nil, apierrors.NewForbidden(schema.GroupResource{Resource: "pods"}, "p", errors.New(said))
		})
		if err := m.Send(t.Context(), client, hosttest.Pod("p")); strings.Contains(err.Error(), "patch-pods.yaml") != advice {
			t.Errorf("want advice %t, got %v", advice, err)
		}
	}
}

func TestPromised(t *testing.T) {
	for name, c := range map[string]struct {
		keys, bytes int // of each key with its value
		code        abi.Code
		kept        int
		want        string
	}{
		"none":     {},
		"the most": {keys: abi.MaxReservedKeys, bytes: abi.MaxReservedBytes / abi.MaxReservedKeys, kept: abi.MaxReservedKeys},
		"an error": {keys: 1, bytes: 1, code: abi.Error},
		"too many": {keys: abi.MaxReservedKeys + 1, bytes: 1, want: "want at most 16 keys and 2048 bytes, got 17 and 17"},
		"too long": {keys: 1, bytes: abi.MaxReservedBytes + 1, want: "got 1 and 2049"},
	} {
		r := &guest.Result{Code: c.code}
		for i := range c.keys {
			changes := map[string]any{string(rune('a' + i)): strings.Repeat("x", c.bytes-1)}
			r.Intents = append(r.Intents, guest.Intent{Kind: abi.IntentPatch, Value: hosttest.Value(t, map[string]any{"annotations": changes})})
		}
		patch, err := Promised(r)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: want the error %q, got %v", name, c.want, err)
		}
		if (patch == nil) != (c.kept == 0) || patch != nil && len(patch.Annotations) != c.kept {
			t.Errorf("%s: want %d annotations, got %v", name, c.kept, patch)
		}
	}
}

// A name that no pod can have may come from a tenant's annotation. It is dropped.
func TestActivateLongName(t *testing.T) {
	w, scheduler := testWorld(nil)
	longest := strings.Repeat("x", maxPodName)
	activate(&Asking{World: w, Client: testClient(t, "wakes", "")}, hosttest.Value(t, map[string]any{"pods": []string{longest + "x", longest}}))
	if diff := cmp.Diff([]string{longest}, scheduler.woken); diff != "" {
		t.Errorf("-want +got\n%s", diff)
	}
}

func TestWritten(t *testing.T) {
	for _, intent := range []string{abi.IntentPatch, abi.IntentBind} {
		for _, c := range []struct {
			keys, bytes int // of each key with its value
			want        string
		}{
			{abi.MaxPatchKeys, abi.MaxPatchBytes / abi.MaxPatchKeys, "<nil>"},
			{abi.MaxPatchKeys + 1, 2, "want at most 64 keys and 16384 bytes, got 65"},
			{1, abi.MaxPatchBytes + 1, "got 1 and 16385"},
		} {
			changes := map[string]any{}
			for i := range c.keys {
				changes[fmt.Sprintf("%02d", i)] = strings.Repeat("<", c.bytes-2)
			}
			r := &guest.Result{Intents: []guest.Intent{{Kind: intent, Value: hosttest.Value(t, map[string]any{"annotations": changes})}}}
			if _, err := Written(r, intent); !strings.Contains(fmt.Sprint(err), c.want) {
				t.Errorf("%s: want %s, got %v", intent, c.want, err)
			}
		}
	}
}

func TestInvalidPatch(t *testing.T) {
	key, value := map[string]*string{"!": new("a")}, map[string]*string{"a": new("!")}
	for _, m := range []Patch{{Labels: key}, {Labels: value}, {Annotations: key}} {
		if err := m.Invalid(); !strings.Contains(fmt.Sprint(err), `"!"`) {
			t.Errorf("want the text named, got %v", err)
		}
	}
}

func TestUnbindable(t *testing.T) {
	pod := hosttest.Pod("p")
	pod.Annotations = map[string]string{"a": strings.Repeat("x", 256<<10-3-20), "gone": ""}
	for key, want := range map[string]string{
		"container.apparmor.security.beta.kubernetes.io/main": "set it with a patch",

		"K8s.io/x":              "set it with a patch",
		"x-k8s.io/x":            "<nil>",
		"!":                     "want a valid annotation key",
		strings.Repeat("k", 20): "<nil>",
		strings.Repeat("k", 21): "shorten the pod's annotations",
	} {
		if err := (&Patch{Annotations: map[string]*string{key: new("")}}).Unbindable(pod, Patch{Annotations: map[string]*string{"b": new("c"), "gone": nil}}); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: want %s, got %v", key, want, err)
		}
	}
}

func TestManyTolerationsNotPatched(t *testing.T) {
	for tolerations, requests := range map[int]int{MaxTolerations: 1, MaxTolerations + 1: 0} {
		pod := hosttest.Pod("p")
		pod.Spec.Tolerations = make([]v1.Toleration, tolerations)
		client := fake.NewClientset(pod)
		err := (&Patch{Labels: map[string]*string{"a": nil}}).Send(t.Context(), client, pod)
		if got := len(client.Actions()); got != requests || (err == nil) != (requests == 1) {
			t.Errorf("%d tolerations: want %d requests, got %d and %v", tolerations, requests, got, err)
		}
	}
}
