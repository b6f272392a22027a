// SPDX-License-Identifier: Apache-2.0

package main

import (
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/types"

	"github.com/berth-scheduler/berth/test/lab"
)

func TestMain(m *testing.M) {
	lab.MainHook()
	os.Exit(m.Run())
}

// A short soak: make soak runs it for as long as one likes.
func TestSoak(t *testing.T) {
	result, err := run(t.Context(), options{Duration: 2 * time.Minute, Seed: uint64(time.Now().UnixNano()), Logs: os.Getenv("SOAK_LOG_DIR"), Progress: t.Logf})
	if err != nil {
		t.Fatal(err)
	}
	t.Log(result.text())
	if err := result.verdict(); err != nil {
		t.Error(err)
	}
}

// What is counted must be able to fail.
func TestJudge(t *testing.T) {
	all := func(tags ...string) string {
		var parts []string
		for i, tag := range tags {
			parts = append(parts, stampedPoints[i]+"="+tag)
		}
		return strings.Join(parts, " ")
	}
	tests := []struct{ what, stamps, node, want string }{
		{"one version", all("7", "7", "7", "7"), "node-p3-s1-7", ""},
		{"two versions", all("7", "7", "8", "8"), "node-p3-s1-7", "same tag"},
		{"a stamp is missing", all("7", "7", "7"), "node-p3-s1-7", "one of each"},
		{"a stamp too many", all("7", "7", "7", "7") + " permit=7", "node-p3-s1-7", "one of each"},
		{"no stamps", "", "node-p3-s1-7", "one of each"},
		{"another order", "reserve=7 pre_filter=7 permit=7 pre_bind=7", "node-p3-s1-7", "same tag"},
		{"filtered by another", all("7", "7", "7", "7"), "node-p2-s1-7", "allows pool 3"},
		{"scored by another", all("7", "7", "7", "7"), "node-p3-s0-7", "prefers shard 1"},
		{"nominated before", "nominated=node-p3-s0-7 " + all("7", "7", "7", "7"), "node-p3-s0-7", ""},
		{"nominated, but filtered by another", "nominated=node-p2-s1-7 " + all("7", "7", "7", "7"), "node-p2-s1-7", "allows pool 3"},
		{"nominated for another node", "nominated=node-p2-s0-7 " + all("7", "7", "7", "7"), "node-p3-s0-7", "prefers shard 1"},
		{"a node of no place", all("7", "7", "7", "7"), "node", "pool -1"},
	}
	for _, test := range tests {
		tag, err := judge(test.stamps, test.node)
		switch {
		case test.want == "" && (err != nil || tag != 7):
			t.Errorf("%s: want tag 7, got %d, %v", test.what, tag, err)
		case test.want != "" && (err == nil || !strings.Contains(err.Error(), test.want)):
			t.Errorf("%s: want an error with %q, got %v", test.what, test.want, err)
		}
	}
}

func TestCount(t *testing.T) {
	good := "pre_filter=7 reserve=7 permit=7 pre_bind=7"
	node := "node-p3-s1-7"
	h := &history{pods: map[types.UID]*record{
		"good":    {node: node, stamps: good, created: true},
		"deleted": {ours: true, gone: true},
		"waits":   {created: true},
		"gone":    {node: node, stamps: good, gone: true},
		"moved":   {node: node, moved: "node-p0-s0-0", stamps: good},
		"unasked": {node: node},
		"unsent":  {node: "node-p0-s2-8", stamps: strings.ReplaceAll(good, "7", "8")},
	}}
	var r Result
	h.count(&r, map[int64]bool{7: true})
	want := Result{Pods: 7, PodsLost: 2, DoubleBinds: 1, MixedVersions: 2, Bound: 5, Swaps: 1, Problems: r.Problems}
	if diff := cmp.Diff(want, r); diff != "" {
		t.Errorf("want (-), got (+):\n%s", diff)
	}
	if len(r.Problems) != 5 {
		t.Errorf("want each problem told, got %q", r.Problems)
	}
	for what, spoil := range map[string]func(*Result){
		"nothing happened":         func(r *Result) { *r = Result{} },
		"a pod lost":               func(r *Result) { r.PodsLost++ },
		"a crash":                  func(r *Result) { r.Crashes++ },
		"a small policy restarted": func(r *Result) { r.SmallRestarted++ },
		"a leak went unnoticed":    func(r *Result) { r.LargeRestarted = 0 },
	} {
		r := Result{Bound: 9, Swaps: 9, Faults: 9, LargeRestarted: 9}
		if err := r.verdict(); err != nil {
			t.Fatal(err)
		}
		if spoil(&r); r.verdict() == nil {
			t.Errorf("%s: want an error", what)
		}
	}
}

// A scheduler binds a pod twice if it was told that the first time was well; not after
// a refusal or a lost answer, nor if another process did it.
func TestBindings(t *testing.T) {
	var b bindings
	b.begin()
	ask := func(method, path string, code int) {
		r := httptest.NewRequest(method, "/api/v1/namespaces/soak/pods/"+path, nil)
		b.answered(r, code)
	}
	twice := func() int {
		var r Result
		b.count(&r)
		return r.DoubleBinds
	}
	ask("POST", "a/binding", 409)
	ask("POST", "a/binding", 201)
	ask("POST", "b/binding", 201)
	ask("GET", "a/binding", 200)
	ask("PATCH", "a/status", 200)
	b.begin()
	ask("POST", "a/binding", 409)
	if n := twice(); n != 0 {
		t.Errorf("want none bound twice, got %d", n)
	}
	ask("POST", "b/binding", 201)
	ask("POST", "b/binding", 409)
	if n := twice(); n != 1 {
		t.Errorf("want one bound twice, got %d", n)
	}
}
