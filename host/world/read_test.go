// SPDX-License-Identifier: Apache-2.0

package world

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	resourceapi "k8s.io/api/resource/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/sets"
	dynamicfake "k8s.io/client-go/dynamic/fake"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes/fake"
	internalcache "k8s.io/kubernetes/pkg/scheduler/backend/cache"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/data"
	"github.com/berth-scheduler/berth/host/fuel"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/policy"
)

// readWorld is a version that declared what the scheduler has itself.
func readWorld(t testing.TB, resources ...abi.Resource) *Reading {
	t.Helper()
	return readClaims(t, []*resourceapi.ResourceClaim{{Namespace: "a", Name: "claim", UID: "c"}}, resources...)
}

func readClaims(t testing.TB, claims []*resourceapi.ResourceClaim, resources ...abi.Resource) *Reading {
	t.Helper()
	c := testClient(t, "p", "")
	c.Desc.Resources = resources
	nodes := []*v1.Node{
		{Name: "n1", Labels: map[string]string{"zone": "a"}, Status: v1.NodeStatus{Capacity: v1.ResourceList{"cpu": resource.MustParse("4")}}},
		{Name: "n2", UID: "n2"},
	}
	handle := &hosttest.Handle{
		Snapshot: internalcache.NewSnapshot([]*v1.Pod{
			hosttest.PodOn("n2", "b", "late", map[string]string{"app": "x"}), hosttest.PodOn("n1", "a", "early", map[string]string{"app": "y"}), hosttest.PodOn("n1", "b", "early", map[string]string{"app": "x"}),
		}, nodes),
		DRA: hosttest.Claims{All: claims},
		CSI: hosttest.CSINodes{{Name: "n1", UID: "csi"}},
	}
	handle.Watch(t)
	w, _ := testWorld(handle)
	w.Connect(t.Context(), nil, "")
	if err := w.Provide(t.Context(), c, func() {}); err != nil {
		t.Fatal(err)
	}
	pod := hosttest.PodOn("", "b", "new", nil)
	return &Reading{World: w, Client: c, Point: abi.PreFilter, Pod: pod, Scene: &Scene{World: w, Pod: pod, Now: time.Unix(0, 5)}}
}

// treeOf reads and opens the record.
func (r *Reading) treeOf(t *testing.T, what abi.Read, key ...string) (any, int64) {
	t.Helper()
	record, code, work := r.Read(what, strings.Join(key, "\x00"))
	if record == nil {
		if code >= 0 {
			t.Errorf("%s %q: want a negative answer without a record, got %d", readTable[what].Name, key, code)
		}
		return nil, code
	}
	if code != 0 || work < int64(len(record))*fuel.Byte && what != abi.ReadState {
		t.Errorf("%s %q: want 0 and the record paid for, got %d, %d units", readTable[what].Name, key, code, work)
	}
	v, err := abi.OpenValue(record)
	if err != nil {
		t.Fatal(err)
	}
	return v.Tree(), 0
}

// at walks a tree by keys.
func at(tree any, path ...string) any {
	for _, k := range path {
		m, _ := tree.(map[string]any)
		tree = m[k]
	}
	return tree
}

// objectNames are the namespace/name of a list's objects.
func objectNames(tree any) []string {
	list, _ := tree.([]any)
	out := []string{}
	for _, o := range list {
		ns, _ := at(o, "metadata", "namespace").(string)
		out = append(out, fmt.Sprint(ns, "/", at(o, "metadata", "name")))
	}
	return out
}

func TestReadObjectsOfTheSnapshot(t *testing.T) {
	r := readWorld(t)
	cpu := func(text string, milli int64) any {
		return abi.Quantity{Text: text, Value: (milli + 999) / 1000, Milli: milli}
	}
	if tree, _ := r.treeOf(t, abi.ReadPod); at(tree, "metadata", "name") != "new" || at(tree, "kind") != "Pod" {
		t.Errorf("pod: got %v", tree)
	}
	tree, _ := r.treeOf(t, abi.ReadNode, "n1")
	if diff := cmp.Diff(cpu("4", 4000), at(tree, "status", "capacity", "cpu")); diff != "" || at(tree, "metadata", "labels", "zone") != "a" {
		t.Errorf("node: %s\n%v", diff, tree)
	}
	tree, _ = r.treeOf(t, abi.ReadPodOnNode, "n1", "uid-early")
	containers, _ := at(tree, "spec", "containers").([]any)
	if len(containers) != 1 {
		t.Fatalf("pod on a node: got %v", tree)
	}
	if diff := cmp.Diff(cpu("250m", 250), at(containers[0], "resources", "requests", "cpu")); diff != "" {
		t.Errorf("pod on a node: %s", diff)
	}
	for _, test := range []struct {
		what abi.Read
		key  []string
		want int64
	}{
		{abi.ReadNode, []string{"n3"}, abi.ReadAbsent},
		{abi.ReadNode, []string{""}, abi.ReadAbsent},
		{abi.ReadPodOnNode, []string{"n2", "uid-early"}, abi.ReadAbsent},
		{abi.ReadPodOnNode, []string{"n1"}, abi.ReadAbsent},
		{abi.ReadObject, []string{"v1/pods", "a", "early"}, abi.ReadRefused}, // not declared
		{abi.ReadObjects, []string{"v1/namespaces"}, abi.ReadRefused},
		{abi.ReadDataSet, []string{"load"}, abi.ReadRefused},
		{abi.Read(99), nil, abi.ReadRefused},
	} {
		if _, code := r.treeOf(t, test.what, test.key...); code != test.want {
			t.Errorf("%d %q: want %d, got %d", test.what, test.key, test.want, code)
		}
	}
}

func TestReadDeclaredOfTheScheduler(t *testing.T) {
	r := readWorld(t,
		abi.Resource{Name: "v1/pods", Selector: "app", Fields: []string{"spec.nodeName"}}, abi.Resource{Name: "v1/nodes"},
		abi.Resource{Name: "resource.k8s.io/v1/resourceclaims"}, abi.Resource{Name: "storage.k8s.io/v1/csinodes"})
	tree, _ := r.treeOf(t, abi.ReadObject, "v1/pods", "b", "early")
	want := map[string]any{
		"apiVersion": "v1", "kind": "Pod", "spec": map[string]any{"nodeName": "n1"},
		"metadata": map[string]any{"namespace": "b", "name": "early", "uid": "uid-early", "labels": map[string]any{"app": "x"}},
	}
	if diff := cmp.Diff(any(want), tree); diff != "" {
		t.Errorf("a pod's declared fields (-want +got):\n%s", diff)
	}
	for _, test := range []struct {
		key  []string
		want []string
	}{
		{[]string{"v1/pods", "", ""}, []string{"a/early", "b/early", "b/late"}},
		{[]string{"v1/pods", "b", ""}, []string{"b/early", "b/late"}},
		{[]string{"v1/pods", "", "app=y"}, []string{"a/early"}},
		{[]string{"v1/pods", "none"}, []string{}},
		{[]string{"v1/nodes"}, []string{"/n1", "/n2"}},
		{[]string{"v1/nodes", "", "zone"}, []string{"/n1"}},
		{[]string{"resource.k8s.io/v1/resourceclaims"}, []string{"a/claim"}},
		{[]string{"storage.k8s.io/v1/csinodes"}, []string{"/n1"}},
	} {
		tree, _ := r.treeOf(t, abi.ReadObjects, test.key...)
		if diff := cmp.Diff(test.want, objectNames(tree)); diff != "" {
			t.Errorf("list %q (-want +got):\n%s", test.key, diff)
		}
	}
	for key, want := range map[string]string{
		"v1/nodes\x00\x00n2": "n2", "resource.k8s.io/v1/resourceclaims\x00a\x00claim": "claim", "storage.k8s.io/v1/csinodes\x00\x00n1": "n1",
	} {
		if tree, _ := r.treeOf(t, abi.ReadObject, strings.Split(key, "\x00")...); at(tree, "metadata", "name") != want {
			t.Errorf("%q: want %s, got %v", key, want, tree)
		}
	}
	for _, key := range []string{"v1/nodes\x00\x00n3", "v1/pods\x00a\x00late", "resource.k8s.io/v1/resourceclaims\x00b\x00claim", "storage.k8s.io/v1/csinodes\x00\x00n2"} {
		if _, code := r.treeOf(t, abi.ReadObject, strings.Split(key, "\x00")...); code != abi.ReadAbsent {
			t.Errorf("%q: want it absent, got %d", key, code)
		}
	}

	// The snapshot belongs to the scheduling cycle; claims and CSI nodes don't.
	outside := *r
	outside.Scene = nil
	for _, resource := range []string{"v1/pods", "v1/nodes"} {
		if _, code := outside.treeOf(t, abi.ReadObjects, resource); code != abi.ReadRefused {
			t.Errorf("%s outside of the cycle: want it refused, got %d", resource, code)
		}
		if _, code := outside.treeOf(t, abi.ReadObject, resource, "a", "early"); code != abi.ReadRefused {
			t.Errorf("one of %s outside of the cycle: want it refused, got %d", resource, code)
		}
	}
	if _, code := outside.treeOf(t, abi.ReadNode, "n1"); code != abi.ReadRefused {
		t.Errorf("node outside of the cycle: want it refused, got %d", code)
	}
	if tree, _ := outside.treeOf(t, abi.ReadObjects, "resource.k8s.io/v1/resourceclaims"); len(objectNames(tree)) != 1 {
		t.Errorf("claims outside of the cycle: got %v", tree)
	}
}

// spent is what a read takes of a purse.
func (r *Reading) spent(most int64, what abi.Read, key string) (spent, answer int64) {
	r.purse = fuel.NewPurse(most)
	_, answer = r.answer(what, key)
	return r.purse.Spent(), answer
}

// Reading costs fuel by what it makes the host do, the same each time, and no more
// than there is: what would cost more is too large.
func TestReadWork(t *testing.T) {
	const plenty = 1 << 40
	r := readWorld(t, abi.Resource{Name: "v1/pods"})
	long := "v1/pods\x00\x00" + strings.Repeat("!a,", 1000) + "!a"
	for _, c := range []struct {
		what  abi.Read
		key   string
		least int64
	}{
		{abi.ReadPod, "", 50 * fuel.Value},
		{abi.ReadObjects, "v1/pods", 3*fuel.Look + 150*fuel.Value},
		{abi.ReadObjects, "v1/pods\x00\x00app=none", fuel.Selector + 3*fuel.Compare},
		{abi.ReadObjects, long, 1000 * (fuel.Selector + 3*fuel.Compare)},
	} {
		first, answer := r.spent(plenty, c.what, c.key)
		if again, _ := r.spent(plenty, c.what, c.key); first < c.least || again != first || answer != 0 {
			t.Errorf("%.40q: want at least %d units each time, got %d and %d, answer %d", c.key, c.least, first, again, answer)
		}
		r.purse = fuel.NewPurse(first - 1)
		record, answer := r.answer(c.what, c.key)
		incomplete := c.what == abi.ReadObjects && bytes.Contains(record, []byte("incomplete"))
		if spent := r.purse.Spent(); spent > first-1 || answer != abi.ReadTooLarge && !incomplete {
			t.Errorf("%.40q, one unit short: want it too large, or less of a list, got %d for %d units", c.key, answer, spent)
		}
	}
	for i := range 2 * maxQueries {
		r.spent(plenty, abi.ReadObjects, fmt.Sprint("v1/pods\x00\x00a=", i))
	}
	if n := len(r.Client.queries.by); n > maxQueries {
		t.Errorf("want at most %d selectors kept, got %d", maxQueries, n)
	}
}

// What doesn't fit a record is told, not cut.
func TestReadTooLarge(t *testing.T) {
	r := readWorld(t, abi.Resource{Name: "v1/pods"}, abi.Resource{Name: "v1/nodes", Fields: []string{"spec.podCIDR"}})
	var pods []*v1.Pod
	for i := range 20 {
		p := hosttest.PodOn("n1", "a", fmt.Sprint("p", i), nil)
		p.Annotations = map[string]string{"text": strings.Repeat("x", 100_000)}
		pods = append(pods, p)
	}
	node := &v1.Node{Name: "n1", Annotations: map[string]string{"text": strings.Repeat("x", abi.MaxValueBytes)}}
	r.World.Handle.(*hosttest.Handle).Snapshot = internalcache.NewSnapshot(pods, []*v1.Node{node})
	if _, code := r.treeOf(t, abi.ReadObjects, "v1/pods", "a"); code != abi.ReadTooLarge {
		t.Errorf("a list: want %d, got %d", abi.ReadTooLarge, code)
	}
	if _, code := r.treeOf(t, abi.ReadNode, "n1"); code != abi.ReadTooLarge {
		t.Errorf("an object: want %d, got %d", abi.ReadTooLarge, code)
	}
	if tree, _ := r.treeOf(t, abi.ReadObjects, "v1/nodes"); len(objectNames(tree)) != 1 {
		t.Errorf("with fields: want the node, got %v", tree)
	}
	r.Client.Policy.Limits.Read = 100
	if _, code := r.treeOf(t, abi.ReadObjects, "v1/nodes"); code != abi.ReadTooLarge {
		t.Errorf("a limit of its policy.yaml: want %d, got %d", abi.ReadTooLarge, code)
	}
}

// Who makes many large objects takes no room from others in a list.
func TestReadShares(t *testing.T) {
	r := readWorld(t, abi.Resource{Name: "v1/pods"})
	pods := []*v1.Pod{hosttest.PodOn("n1", "b", "one", nil), hosttest.PodOn("n1", "c", "two", nil)}
	for i := range 20 {
		p := hosttest.PodOn("n1", "a", fmt.Sprintf("p%02d", i), nil)
		p.Annotations = map[string]string{"text": strings.Repeat("x", 100_000)}
		pods = append(pods, p)
	}
	r.World.Handle.(*hosttest.Handle).Snapshot = internalcache.NewSnapshot(pods, []*v1.Node{{Name: "n1"}})
	tree, _ := r.treeOf(t, abi.ReadObjects, "v1/pods")
	names := objectNames(tree)
	n := len(names)
	if n < 8 || n > 14 || names[0] != "a/p00" || names[n-2] != "b/one" || names[n-1] != "c/two" {
		t.Fatalf("want some pods of a, and those of b and c, got %v", names)
	}
	for i, o := range tree.([]any) {
		if want := i == n-3; (at(o, "incomplete") == true) != want || want && at(o, "metadata", "namespace") != "a" {
			t.Errorf("want one entry for the other pods of a, got %v", names)
		}
	}
}

func TestWatchResourcesRefuses(t *testing.T) {
	for _, test := range []struct {
		resource abi.Resource
		want     string
	}{
		{abi.Resource{Name: "resource.k8s.io/v1/resourceclaims"}, "DynamicResourceAllocation"},
		{abi.Resource{Name: "resource.k8s.io/v1beta1/resourceclaims"}, "want resource.k8s.io/v1/resourceclaims"},
		{abi.Resource{Name: "storage.k8s.io/v1/csinodes"}, "CSI"},
		{abi.Resource{Name: "v1/pods", Selector: "a in"}, "selector"},
		{abi.Resource{Name: "v1/pods", Selector: strings.Repeat("!a,", MaxSelector) + "!a"}, "selector: want at most 512 bytes"},
		{abi.Resource{Name: "v1/pods", Fields: []string{""}}, "fields"},
		{abi.Resource{Name: "example.com/v1/quotas"}, "connection to the API server"},
	} {
		c := testClient(t, "p", "")
		c.Desc.Resources = []abi.Resource{test.resource}
		w, _ := testWorld(&hosttest.Handle{})
		w.Connect(t.Context(), nil, "")
		if err := w.Provide(t.Context(), c, func() {}); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%v: want an error with %q, got %v", test.resource, test.want, err)
		}
	}
}

// A world that is offline has no data of a server.
func TestHoldOffline(t *testing.T) {
	c := testClient(t, "p", `dataSets: [{name: load, prometheus: {url: "http://127.0.0.1:1", query: up, label: node}}]`)
	w, _ := testWorld(&hosttest.Handle{})
	w.Offline = true
	w.Connect(t.Context(), nil, "")
	if err := w.Provide(t.Context(), c, func() {}); err == nil || err.Error() != "data set load: this run asks no server for data" {
		t.Errorf("want the data set refused, got %v", err)
	}
}

func TestReadDataSet(t *testing.T) {
	r := readWorld(t)
	sets := data.NewFeeds(t.Context(), func() time.Time { return time.Unix(0, 2) })
	ready := make(chan struct{})
	q := data.Query{Source: "test", Interval: time.Hour, Timeout: time.Hour, Fetch: fetchAfter(ready)}
	d := sets.Acquire(q, func(time.Duration, bool) {})
	defer d.Release()
	r.Client.DataSets = map[string]*data.Feed{"load": d}
	if _, code := r.treeOf(t, abi.ReadDataSet, "load", "n1"); code != abi.ReadNotReady {
		t.Errorf("before the first values: want %d, got %d", abi.ReadNotReady, code)
	}
	close(ready)
	d.Tried(t.Context())
	for _, test := range []struct {
		key  string
		want any
	}{
		{"n1", map[string]any{"value": 0.5, "age_ns": int64(3)}}, // by the cycle's clock
		{"", map[string]any{"values": map[string]any{"n1": 0.5, "n2": 2.0}, "age_ns": int64(3)}},
	} {
		tree, _ := r.treeOf(t, abi.ReadDataSet, "load", test.key)
		if diff := cmp.Diff(test.want, tree); diff != "" {
			t.Errorf("%q (-want +got):\n%s", test.key, diff)
		}
	}
	if _, code := r.treeOf(t, abi.ReadDataSet, "load", "n3"); code != abi.ReadAbsent {
		t.Errorf("no such key: want %d, got %d", abi.ReadAbsent, code)
	}
}

// A waiting pod keeps its version, which mustn't keep sending requests.
func TestDataSetEndsWithPermission(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api := dynamicfake.NewSimpleDynamicClientWithCustomListKinds(runtime.NewScheme(), map[schema.GroupVersionResource]string{data.NodeMetricsResource: "NodeMetricsList"})
		w, _ := testWorld(&hosttest.Handle{})
		w.Connect(t.Context(), api, "")
		c := testClient(t, "p", "dataSets: [{name: load, intervalSeconds: 10, nodeMetrics: {}}]")
		if err := w.Provide(t.Context(), c, func() {}); err != nil {
			t.Fatal(err)
		}
		for i, rules := range []*policy.Policy{hosttest.Policy(t, "p", ""), c.Policy} {
			c.Rules.Store(rules)
			api.ClearActions()
			if time.Sleep(time.Minute); (len(api.Actions()) > 0) != (rules == c.Policy) {
				t.Errorf("policy.yaml %d: want requests only if it has the data set, got %d", i, len(api.Actions()))
			}
		}
	})
}

func fetchAfter(ready chan struct{}) data.Fetch {
	return func(context.Context) (map[string]float64, error) {
		<-ready
		return map[string]float64{"n1": 0.5, "n2": 2}, nil
	}
}

// A file of credentials is one of credentialsDir, and without that there is none.
func TestCredentialsDir(t *testing.T) {
	for name, c := range map[string]struct {
		dir, token, ca string
		want           string // part of the error
	}{
		"none needed":       {"", "", "", ""},
		"a token, no place": {"", "t", "", "prometheus.bearerTokenFile: want credentialsDir in the plugin's arguments, got none"},
		"a ca, no place":    {"", "", "c", "prometheus.caFile: want credentialsDir in the plugin's arguments, got none"},
		"both, and a place": {"/etc/credentials", "t", "c", ""},
	} {
		t.Run(name, func(t *testing.T) {
			s := &sources{credentials: c.dir}
			d := policy.DataSet{Name: "d", IntervalSeconds: 30, Prometheus: &policy.Prometheus{URL: "https://p", Query: "q", BearerTokenFile: c.token, CAFile: c.ca}}
			q, err := s.query(d)
			if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
				t.Errorf("want the error %q, got %v", c.want, err)
			}
			if err == nil && c.dir != "" {
				if _, err := q.Fetch(t.Context()); err == nil || !strings.Contains(err.Error(), c.dir) {
					t.Errorf("want the file looked for in %s, got %v", c.dir, err)
				}
			}
		})
	}
}

// What is kept for a time, and how old a value is, doesn't change when the wall clock is set.
func TestReadClockJump(t *testing.T) {
	for _, by := range []time.Duration{-8760 * time.Hour, -time.Hour, 0, time.Hour, 8760 * time.Hour} {
		now := time.Now()
		after := func(d time.Duration) time.Time { return hosttest.Jumped(t, now.Add(d), by) }

		r := readWorld(t)
		if _, err := r.World.State.Put("p", "k", []byte{1}, time.Minute, now, 100); err != nil {
			t.Fatal(err)
		}
		r.key = []string{"k"}
		for wait, want := range map[time.Duration]bool{time.Minute - 1: true, time.Minute: false} {
			if r.Scene.Now = after(wait); (readState(r).record != nil) != want {
				t.Errorf("%v: a state of one minute after %v: want it there %t", by, wait, want)
			}
		}

		sets := data.NewFeeds(t.Context(), func() time.Time { return now })
		ready := make(chan struct{})
		close(ready)
		d := sets.Acquire(data.Query{Source: "test", Interval: time.Hour, Timeout: time.Hour, Fetch: fetchAfter(ready)}, func(time.Duration, bool) {})
		t.Cleanup(d.Release)
		d.Tried(t.Context())
		r.Client.DataSets = map[string]*data.Feed{"load": d}
		r.Scene.Now = after(3 * time.Second)
		tree, _ := r.treeOf(t, abi.ReadDataSet, "load", "n1")
		if age := tree.(map[string]any)["age_ns"]; age != int64(3*time.Second) {
			t.Errorf("%v: a value's age: want 3s, got %v ns", by, age)
		}
	}
}

// Who creates many objects doesn't keep policies from reading those of others, and doesn't make it
// dearer: docs/failures.md, "many or large objects in a list that the policy reads".
func TestObjectsOfOthers(t *testing.T) {
	const half = 2_500_000 // of a call's fuel, which a read may use
	for _, name := range []string{"resource.k8s.io/v1/resourceclaims", "v1/pods"} {
		with := func(objects map[string]int) *Reading {
			var claims []*resourceapi.ResourceClaim
			var pods []*v1.Pod
			for namespace, n := range objects {
				for i := range n {
					pod := hosttest.PodOn("n1", namespace, fmt.Sprint(namespace, i), nil)
					pods, claims = append(pods, pod), append(claims, &resourceapi.ResourceClaim{ObjectMeta: pod.ObjectMeta})
				}
			}
			r := readClaims(t, claims, abi.Resource{Name: name, Fields: []string{"spec"}})
			r.World.Handle.(*hosttest.Handle).Snapshot = internalcache.NewSnapshot(pods, []*v1.Node{{Name: "n1"}})
			return r
		}
		alone, crowded := with(map[string]int{"victim": 1}), with(map[string]int{"victim": 1, "evil": 20_000})
		for what, key := range map[abi.Read]string{abi.ReadObjects: "\x00victim", abi.ReadObject: "\x00victim\x00victim0"} {
			want, _ := alone.spent(half, what, name+key)
			if got, code := crowded.spent(half, what, name+key); code != 0 || got != want {
				t.Errorf("%q: want it read for %d units, got answer %d for %d", name+key, want, code, got)
			}
		}
		crowded.purse = fuel.NewPurse(half)
		if record, code := crowded.answer(abi.ReadObjects, name); !bytes.Contains(record, []byte("victim0")) || !bytes.Contains(record, []byte("incomplete")) {
			t.Errorf("%s of all namespaces: want the victim's object, and a mark for the others, got answer %d", name, code)
		}
		if _, code := with(map[string]int{"evil": 3000}).spent(half, abi.ReadObjects, name); code != 0 {
			t.Errorf("%s of all namespaces, of which one has any: want a list, got answer %d", name, code)
		}
	}
}

// A list has claims as the scheduler assumes them, which the API server doesn't know yet.
func TestAssumedClaims(t *testing.T) {
	const name = "resource.k8s.io/v1/resourceclaims"
	r := readWorld(t, abi.Resource{Name: name})
	claims := r.World.Handle.(*hosttest.Handle).DRA.(hosttest.Claims).All
	claims[0] = claims[0].DeepCopy()
	claims[0].Status.ReservedFor = []resourceapi.ResourceClaimConsumerReference{{Name: "pod"}}
	if tree, _ := r.treeOf(t, abi.ReadObjects, name); at(tree.([]any)[0], "status", "reservedFor") == nil {
		t.Errorf("want the claim reserved, got %v", tree)
	}
}

// listening is a scheduler that keeps the kinds of the objects that it hears of.
type listening struct {
	quiet
	kinds chan string
}

func (l *listening) Changed(_ string, _, after any) { l.kinds <- after.(*data.Object).Kind }

// Events show whole objects, so they end with the permission to read them.
func TestEventsEndWithPermission(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const claims, nodes = "resource.k8s.io/v1/resourceclaims", "storage.k8s.io/v1/csinodes"
		client, s := fake.NewSimpleClientset(), &listening{kinds: make(chan string, 2)}
		handle := &hosttest.Handle{Factory: informers.NewSharedInformerFactory(client, 0), DRA: hosttest.Claims{}, CSI: hosttest.CSINodes{}}
		handle.Factory.Resource().V1().ResourceClaims().Informer()
		handle.Factory.Storage().V1().CSINodes().Informer()
		handle.Factory.Start(t.Context().Done())
		w, c := &World{Handle: handle}, testClient(t, "p", "")
		w.Open(s)
		w.Connect(t.Context(), nil, "")
		c.Desc.Resources = []abi.Resource{{Name: claims}, {Name: nodes}}
		if err := w.Provide(t.Context(), c, func() {}); err != nil {
			t.Fatal(err)
		}
		c.Rules.Store(hosttest.Policy(t, "p", "permissions: [{resource: "+nodes+"}]"))
		meta := metav1.ObjectMeta{Name: "x"}
		if err := errors.Join(client.Tracker().Add(&resourceapi.ResourceClaim{ObjectMeta: meta}), client.Tracker().Add(&storagev1.CSINode{ObjectMeta: meta})); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if n := len(s.kinds); n != 1 || <-s.kinds != "CSINode" {
			t.Errorf("want the event of the permitted resource only, got %d events", n)
		}
	})
}

// The queue keeps nominations to a deleted node. A policy that saw them would keep their room.
func TestNominatedToDeletedNode(t *testing.T) {
	if _, code := readWorld(t).treeOf(t, abi.ReadNominated, "deleted"); code != abi.ReadAbsent {
		t.Errorf("want no list, got the answer %d", code)
	}
}

// The objects of a withheld namespace read as too large. Those of others are all there.
func TestWithheld(t *testing.T) {
	r := readWorld(t, abi.Resource{Name: "v1/pods"})
	r.Withheld = []string{"a"}
	if _, code := r.treeOf(t, abi.ReadObject, "v1/pods", "a", "early"); code != abi.ReadTooLarge {
		t.Errorf("an object: want %d, got %d", abi.ReadTooLarge, code)
	}
	if _, code := r.treeOf(t, abi.ReadObjects, "v1/pods", "a"); code != abi.ReadTooLarge {
		t.Errorf("its list: want %d, got %d", abi.ReadTooLarge, code)
	}
	tree, _ := r.treeOf(t, abi.ReadObjects, "v1/pods")
	if diff := cmp.Diff([]string{"a/<nil>", "b/early", "b/late"}, objectNames(tree)); diff != "" || at(tree.([]any)[0], "incomplete") != true {
		t.Errorf("want an entry in place of its objects, got %v", tree)
	}
	if r.CutShort() {
		t.Error("want no reason to ask about fewer nodes")
	}
}

// Behind a screen, objects stay as they were first read, and those that are left out leave no trace.
func TestScreen(t *testing.T) {
	r := readWorld(t, abi.Resource{Name: "v1/pods"})
	r.Screen = NewScreen()
	want := func(found bool, names ...string) {
		t.Helper()
		r.treeOf(t, abi.ReadObject, "v1/pods") // as for a missing label, which isn't the list
		tree, _ := r.treeOf(t, abi.ReadObjects, "v1/pods")
		_, code := r.treeOf(t, abi.ReadObject, "v1/pods", "a", "early")
		if diff := cmp.Diff(names, objectNames(tree)); diff != "" || (code != abi.ReadAbsent) != found {
			t.Errorf("want %v, and a/early found %t, got %v and %d", names, found, objectNames(tree), code)
		}
	}
	want(true, "a/early", "b/early", "b/late")
	r.World.Handle.(*hosttest.Handle).Snapshot = internalcache.NewSnapshot([]*v1.Pod{hosttest.PodOn("n1", "c", "new", nil)}, []*v1.Node{{Name: "n1"}})
	r.Scene = &Scene{World: r.World, Pod: r.Pod}
	r.Screen.Without(sets.New("a"))
	want(false, "b/early", "b/late")
	r.Screen.Without(sets.New("b"))
	want(true, "a/early")
	if diff := cmp.Diff([]string{"a", "b"}, r.Screen.Owners()); diff != "" {
		t.Error(diff)
	}
}

// An object that is kept by its name only may have any labels. A list mustn't look complete without it.
func TestSelectIncomplete(t *testing.T) {
	const name = "a.io/v1/things"
	thing := &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": "a.io/v1", "kind": "Thing", "spec": strings.Repeat("x", data.MaxBytes),
		"metadata": map[string]any{"namespace": "a", "name": "large", "labels": map[string]any{"app": "db"}},
	}}
	w, _ := testWorld(&hosttest.Handle{})
	w.Connect(t.Context(), dynamicfake.NewSimpleDynamicClient(runtime.NewScheme(), thing), "")
	c := testClient(t, "p", "")
	c.Desc.Resources = []abi.Resource{{Name: name}}
	if err := w.Provide(t.Context(), c, func() {}); err != nil {
		t.Fatal(err)
	}
	tree, _ := (&Reading{World: w, Client: c}).treeOf(t, abi.ReadObjects, name, "a", "app=db")
	if list, _ := tree.([]any); len(list) != 1 || list[0].(map[string]any)["incomplete"] != true {
		t.Errorf("want one incomplete object, got %v", tree)
	}
}
