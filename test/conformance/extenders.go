// SPDX-License-Identifier: Apache-2.0

package conformance

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	dynamicfake "k8s.io/client-go/dynamic/fake"
	extenderv1 "k8s.io/kube-scheduler/extender/v1"
	"k8s.io/kubernetes/pkg/scheduler/apis/config"
	st "k8s.io/kubernetes/pkg/scheduler/testing"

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
func filteringExtender(t *testing.T, rejected string) config.Extender {
	url := serveExtender(t, func(args extenderv1.ExtenderArgs) *extenderv1.ExtenderFilterResult {
		args.Nodes.Items = slices.DeleteFunc(args.Nodes.Items, func(n v1.Node) bool { return n.Name == rejected })
		return &extenderv1.ExtenderFilterResult{Nodes: args.Nodes, FailedNodes: map[string]string{rejected: "the extender rejects it"}}
	})
	return config.Extender{URLPrefix: url, FilterVerb: "filter"}
}

type victimsByNode = map[string]*extenderv1.MetaVictims

// preemptingExtender changes the victims of each node. A nil answer is an error.
func preemptingExtender(t *testing.T, answer func(victimsByNode) victimsByNode) config.Extender {
	url := serveExtender(t, func(args extenderv1.ExtenderPreemptionArgs) *extenderv1.ExtenderPreemptionResult {
		if allowed := answer(args.NodeNameToMetaVictims); allowed != nil {
			return &extenderv1.ExtenderPreemptionResult{NodeNameToMetaVictims: allowed}
		}
		return nil
	})
	return config.Extender{URLPrefix: url, PreemptVerb: "preempt", NodeCacheCapable: true}
}

// testExtenderScores has an extender that returns whole nodes. The policy looks at each in pre_score, and prefers few pods.
func testExtenderScores(t *testing.T, e Engine) {
	const nodes = 20
	var all []runtime.Object
	for i := range nodes {
		name := fmt.Sprint("n", i)
		if all = append(all, node(name, "a", 4)); i > 1 {
			all = append(all, pod("a-"+name).Node(name).Obj(), pod("b-"+name).Node(name).Obj())
		}
	}
	declared := dynamicfake.NewSimpleDynamicClientWithCustomListKinds(runtime.NewScheme(), map[schema.GroupVersionResource]string{odds: "OddList"}, odd("default", "own", ""))
	w := e.NewWorld(t, Setting{Run: true, Exact: true, Objects: all, Options: host.Options{Dynamic: declared}, Extenders: []config.Extender{filteringExtender(t, "n0")}})
	w.Load(Policy{Name: "witness", Module: goGuest(t, witness), Fields: "permissions: [{resource: example.com/v1/odds}, {action: bind}]\nfailurePolicy: Ignore"})
	for _, p := range []*v1.Pod{pod("first").Obj(), pod("second").Obj()} {
		if w.Create(p); w.Bound(p) != "n1" {
			t.Errorf("pod %s: want the emptiest node that the extender accepts, got %s", p.Name, w.Bound(p))
		}
	}
}

// testExtenderVictims has full nodes. The policy likes the victims of the first nodes best, and lets nobody else evict.
func testExtenderVictims(t *testing.T, e Engine) {
	const nodes, refused = 33, "an extender rejects the node or its victims"
	rejects := func(first int) func(victimsByNode) victimsByNode {
		return func(v victimsByNode) victimsByNode {
			for i := range first {
				delete(v, fmt.Sprint("n", i))
			}
			return v
		}
	}
	changes := func(change func(node string, on *extenderv1.MetaVictims)) func(victimsByNode) victimsByNode {
		return func(v victimsByNode) victimsByNode {
			for node, on := range v {
				change(node, on)
			}
			return v
		}
	}
	fails := func(victimsByNode) victimsByNode { return nil }
	for name, c := range map[string]struct {
		answer        func(victimsByNode) victimsByNode
		ignorable     bool
		manages       []config.ExtenderManagedResource
		evicted, says string
	}{
		"agrees":             {answer: rejects(0), evicted: "on-n0"},
		"rejects 32 nodes":   {answer: rejects(32), evicted: "on-n32"},
		"fails":              {answer: fails, says: "ask an extender"},
		"fails, and ignored": {answer: fails, ignorable: true, evicted: "on-n0"},
		"manages other pods": {answer: fails, manages: []config.ExtenderManagedResource{{Name: "example.com/gpu"}}, evicted: "on-n0"},
		"wants no victims":   {says: refused, answer: changes(func(_ string, on *extenderv1.MetaVictims) { on.Pods = nil })},
		"wants more victims": {says: refused, answer: changes(func(node string, on *extenderv1.MetaVictims) {
			on.Pods = append(on.Pods, &extenderv1.MetaPod{UID: "idle-" + node})
		})},
	} {
		t.Run(name, func(t *testing.T) {
			extender := preemptingExtender(t, c.answer)
			extender.Ignorable, extender.ManagedResources = c.ignorable, c.manages
			var all []runtime.Object
			for i := range int32(nodes) {
				n := fmt.Sprint("n", i)
				all = append(all, node(n, "a", 1), pod("on-"+n).Node(n).Priority(i).Req(cpus(1)).Obj(), pod("idle-"+n).Node(n).Priority(1000).Obj())
			}
			w := e.NewWorld(t, Setting{Run: true, Fit: true, Extenders: []config.Extender{extender}, Objects: all})
			policy, p := w.Load(strictPolicy(t)), vip("urgent")
			if w.Create(p); c.evicted != "" {
				w.Bound(p)
				w.wantEvicted(c.evicted)
			} else if w.Pending(p, policy+": evict: ", c.says); w.evicted().Len() > 0 {
				t.Errorf("want no victims, got %v", w.evicted())
			}
		})
	}
	for rejected, evicts := range map[string]bool{"side": true, "target": false} {
		t.Run("the victim is on side, and it rejects "+rejected, func(t *testing.T) {
			extender := preemptingExtender(t, func(v victimsByNode) victimsByNode { delete(v, rejected); return v })
			w := e.NewWorld(t, Setting{Run: true, Fit: true, Affinities: true, Extenders: []config.Extender{extender}, Objects: append(objects(node("target", "a", 1), node("side", "a", 0)),
				pod("low").Node("side").Priority(1).Label("app", "db").Obj())})
			policy := w.Load(Policy{Name: "cross-node", Module: goGuest(t, crossNode), Fields: "permissions: [{action: evict}]"})
			p := pod("urgent").Priority(100).Req(cpus(1)).PodAntiAffinityExists("app", v1.LabelTopologyZone, st.PodAntiAffinityWithRequiredReq).Obj()
			if w.Create(p); evicts {
				w.Bound(p)
			} else if w.Pending(p, policy+": evict: "+refused); w.evicted().Len() > 0 {
				t.Errorf("want no victims, got %v", w.evicted())
			}
		})
	}
}

// testExtenderRoom has a node with room that an extender's filter rejects. The tiny pod makes a policy look at that node.
func testExtenderRoom(t *testing.T, e Engine) {
	w := e.NewWorld(t, Setting{Run: true, Fit: true, Extenders: []config.Extender{filteringExtender(t, "rejected")}, Objects: append(objects(node("rejected", "a", 1), node("full", "a", 1)),
		pod("tiny").Node("rejected").Obj(), pod("victim").Node("full").Priority(1).Req(cpus(1)).Obj())})
	w.Load(strictPolicy(t))
	p := vip("urgent")
	w.Create(p)
	w.Bound(p)
	w.wantEvicted("victim")
}

// testExtenderUnasked has an extender that lists a full node as failed, although it is only asked about the other one.
func testExtenderUnasked(t *testing.T, e Engine) {
	url := serveExtender(t, func(args extenderv1.ExtenderArgs) *extenderv1.ExtenderFilterResult {
		if slices.Contains(*args.NodeNames, "full") {
			return &extenderv1.ExtenderFilterResult{NodeNames: &[]string{"full"}}
		}
		return &extenderv1.ExtenderFilterResult{FailedNodes: map[string]string{"rejected": "no licence", "full": "no free licence"}}
	})
	w := e.NewWorld(t, Setting{Run: true, Fit: true, Extenders: []config.Extender{{URLPrefix: url, FilterVerb: "filter", NodeCacheCapable: true}},
		Objects: append(objects(node("rejected", "a", 1), node("full", "a", 1)), pod("victim").Node("full").Priority(1).Req(cpus(1)).Obj())})
	w.Load(strictPolicy(t))
	p := vip("urgent")
	w.Create(p)
	w.Bound(p)
	w.wantEvicted("victim")
}
