// SPDX-License-Identifier: Apache-2.0

package conformance

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync/atomic"
	"testing"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	dynamicfake "k8s.io/client-go/dynamic/fake"
	extenderv1 "k8s.io/kube-scheduler/extender/v1"
	"k8s.io/kubernetes/pkg/scheduler/apis/config"

	"github.com/berth-scheduler/berth/host"
)

// serveExtender returns the URL of an extender with one verb. A nil answer is an error.
func serveExtender[Args, Result any](t *testing.T, answer func(Args) *Result) string {
	server := httptest.NewServer(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		var args Args
		if err := json.NewDecoder(r.Body).Decode(&args); err != nil {
			out.WriteHeader(http.StatusBadRequest)
		} else if result := answer(args); result == nil {
			out.WriteHeader(http.StatusInternalServerError)
		} else {
			_ = json.NewEncoder(out).Encode(result)
		}
	}))
	t.Cleanup(server.Close)
	return server.URL
}

// filteringExtender rejects one node, and isn't nodeCacheCapable.
func filteringExtender(t *testing.T, rejected string) string {
	return serveExtender(t, func(args extenderv1.ExtenderArgs) *extenderv1.ExtenderFilterResult {
		args.Nodes.Items = slices.DeleteFunc(args.Nodes.Items, func(n v1.Node) bool { return n.Name == rejected })
		return &extenderv1.ExtenderFilterResult{Nodes: args.Nodes, FailedNodes: map[string]string{rejected: "the extender rejects it"}}
	})
}

// testExtenderScores has an extender that returns whole nodes. The policy looks at each in pre_score, and prefers few pods.
func testExtenderScores(t *testing.T, e Engine) {
	const nodes = 20
	url := filteringExtender(t, "n0")
	var all []runtime.Object
	for i := range nodes {
		name := fmt.Sprint("n", i)
		if all = append(all, node(name, "a", 4)); i > 1 {
			all = append(all, pod("a-"+name).Node(name).Obj(), pod("b-"+name).Node(name).Obj())
		}
	}
	declared := dynamicfake.NewSimpleDynamicClientWithCustomListKinds(runtime.NewScheme(), map[schema.GroupVersionResource]string{odds: "OddList"}, odd("default", "own", ""))
	w := e.NewWorld(t, Setting{Run: true, Exact: true, Objects: all, Options: host.Options{Dynamic: declared}, Extenders: []config.Extender{{URLPrefix: url, FilterVerb: "filter"}}})
	w.Load(Policy{Name: "witness", Module: goGuest(t, witness), Fields: "permissions: [{resource: example.com/v1/odds}, {action: bind}]\nfailurePolicy: Ignore"})
	for _, p := range []*v1.Pod{pod("first").Obj(), pod("second").Obj()} {
		if w.Create(p); w.Bound(p) != "n1" {
			t.Errorf("pod %s: want the emptiest node that the extender accepts, got %s", p.Name, w.Bound(p))
		}
	}
}

// testExtenderVictims has two full nodes. The policy likes the victim on n1 best, and lets nobody else evict.
func testExtenderVictims(t *testing.T, e Engine) {
	type victims = map[string]*extenderv1.MetaVictims
	const refused = "doesn't agree with the victims"
	for name, c := range map[string]struct {
		answer        func(victims) victims // nil is an error
		ignorable     bool
		manages       []config.ExtenderManagedResource
		evicted, says string
	}{
		"agrees":             {answer: func(v victims) victims { return v }, evicted: "low"},
		"protects a pod":     {answer: func(v victims) victims { delete(v, "n1"); return v }, evicted: "other"},
		"rejects the pod":    {answer: func(victims) victims { return victims{} }, says: refused},
		"wants no victims":   {answer: func(victims) victims { return victims{"n1": {}, "n2": {}} }, says: refused},
		"fails":              {answer: func(victims) victims { return nil }, says: "ask extender"},
		"fails, and ignored": {answer: func(victims) victims { return nil }, ignorable: true, evicted: "low"},
		"manages other pods": {answer: func(victims) victims { return nil }, manages: []config.ExtenderManagedResource{{Name: "example.com/gpu"}}, evicted: "low"},
		"wants more victims": {says: refused, answer: func(v victims) victims {
			for node, on := range v {
				on.Pods = append(on.Pods, &extenderv1.MetaPod{UID: "idle-" + node})
			}
			return v
		}},
	} {
		t.Run(name, func(t *testing.T) {
			var asked atomic.Bool
			url := serveExtender(t, func(args extenderv1.ExtenderPreemptionArgs) *extenderv1.ExtenderPreemptionResult {
				if asked.Store(true); args.Pod.Name != "urgent" {
					t.Errorf("want to be asked about pod urgent, got %s", args.Pod.Name)
				}
				if allowed := c.answer(args.NodeNameToMetaVictims); allowed != nil {
					return &extenderv1.ExtenderPreemptionResult{NodeNameToMetaVictims: allowed}
				}
				return nil
			})
			w := e.NewWorld(t, Setting{
				Run: true, Fit: true, Extenders: []config.Extender{{URLPrefix: url, PreemptVerb: "preempt", NodeCacheCapable: true, Ignorable: c.ignorable, ManagedResources: c.manages}},
				Objects: append(objects(node("n1", "a", 1), node("n2", "a", 1)),
					pod("low").Namespace("a").Node("n1").Priority(1).Req(cpus(1)).Obj(), pod("idle-n1").Node("n1").Priority(1000).Obj(),
					pod("other").Namespace("b").Node("n2").Priority(2).Req(cpus(1)).Obj(), pod("idle-n2").Node("n2").Priority(1000).Obj()),
			})
			policy := w.Load(strictPolicy(t))
			p := vip("urgent")
			if w.Create(p); c.evicted != "" {
				w.Bound(p)
				w.wantEvicted(c.evicted)
			} else if w.Pending(p, policy+": evict: ", c.says); w.evicted().Len() > 0 {
				t.Errorf("want no victims, got %v", w.evicted())
			}
			if want := c.manages == nil; asked.Load() != want {
				t.Errorf("want the extender asked %t, got %t", want, asked.Load())
			}
		})
	}
}
