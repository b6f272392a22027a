// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync/atomic"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	extenderv1 "k8s.io/kube-scheduler/extender/v1"

	"github.com/berth-scheduler/berth/test/lab"
)

// The ported extender hands out licences, one node after the other.
func TestExtender(t *testing.T) {
	nodes := lab.Nodes("extender", 3)
	for i, licences := range []string{"1", "2"} {
		nodes[i].Annotations = map[string]string{"example.com/licences": licences}
	}
	g := openGallery(t, gallerySetup{Nodes: nodes})
	g.load("extender", nil)
	used := map[string]int{}
	for i := range 3 {
		name := fmt.Sprintf("licensed-%d", i)
		g.create(g.pod(name, "100m", labels("example.com/licence", "cad")))
		used[g.bound(name).Spec.NodeName]++
	}
	if used["extender-000"] != 1 || used["extender-001"] != 2 {
		t.Errorf("want 1 and 2 licences in use, got %v", used)
	}
	g.create(g.pod("late", "100m", labels("example.com/licence", "cad")))
	g.says("late", "2 extender: all licences of the node are in use")
	g.create(g.pod("free", "100m"))
	if node := g.bound("free").Spec.NodeName; node != "extender-002" {
		t.Errorf("want the pod without a licence on extender-002, got %s", node)
	}
	g.delete("licensed-0")
	g.bound("late")
}

// An HTTP extender rejects the node with the cheapest victim, and its first check of victims fails.
// No event follows that failure.
func TestExtenderFailsOnce(t *testing.T) {
	const rejected = "beside-000"
	var checks atomic.Int32
	verbs := http.NewServeMux()
	verbs.HandleFunc("/filter", func(out http.ResponseWriter, r *http.Request) {
		var args extenderv1.ExtenderArgs
		_ = json.NewDecoder(r.Body).Decode(&args)
		args.Nodes.Items = slices.DeleteFunc(args.Nodes.Items, func(n corev1.Node) bool { return n.Name == rejected })
		_ = json.NewEncoder(out).Encode(extenderv1.ExtenderFilterResult{Nodes: args.Nodes})
	})
	verbs.HandleFunc("/preempt", func(out http.ResponseWriter, r *http.Request) {
		var args extenderv1.ExtenderPreemptionArgs
		if err := json.NewDecoder(r.Body).Decode(&args); err != nil || checks.Add(1) == 1 {
			out.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		allowed := map[string]*extenderv1.MetaVictims{}
		for node, victims := range args.NodeNameToVictims {
			if node != rejected {
				allowed[node] = &extenderv1.MetaVictims{Pods: []*extenderv1.MetaPod{{UID: string(victims.Pods[0].UID)}}}
			}
		}
		_ = json.NewEncoder(out).Encode(extenderv1.ExtenderPreemptionResult{NodeNameToMetaVictims: allowed})
	})
	server := httptest.NewServer(verbs)
	t.Cleanup(server.Close)
	g := openGallery(t, gallerySetup{
		Nodes:  lab.Nodes("beside", 2, cores("1")),
		Config: fmt.Sprintf("extenders: [{urlPrefix: %q, filterVerb: filter, preemptVerb: preempt}]\n", server.URL),
	})
	g.classes("beside-low", 10, "beside-high", 1000)
	g.load("strict-budgets", nil)
	g.create(g.pod("cheap", "1", func(p *corev1.Pod) { p.Spec.NodeName = rejected }), g.pod("victim", "1", class("beside-low")))
	g.bound("victim")
	g.create(g.pod("urgent", "1", class("beside-high")))
	g.says("urgent", "strict-budgets: evict: ask an extender about the victims")
	g.bound("urgent")
	g.gone("victim")
	if p, err := cluster.Client.CoreV1().Pods(g.name).Get(g.ctx, "cheap", metav1.GetOptions{}); err != nil || p.DeletionTimestamp != nil {
		t.Errorf("want no victim on the node that the extender rejects, got pod cheap evicted: %v", err)
	}
}
