// SPDX-License-Identifier: Apache-2.0

package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"sigs.k8s.io/yaml"

	berthconfig "github.com/berth-scheduler/berth/config"
	"github.com/berth-scheduler/berth/host/source"
)

func TestPodArg(t *testing.T) {
	for _, c := range []struct {
		args []string
		want string
	}{
		{[]string{"pod", "a"}, "a"},
		{[]string{"pod/a"}, "a"},
		{[]string{"po", "a"}, "a"},
		{[]string{"a"}, ""},
		{[]string{"pod"}, ""},
		{[]string{"node", "a"}, ""},
		{[]string{"pod", "a", "b"}, ""},
		{nil, ""},
	} {
		got, err := podArg(c.args)
		if got != c.want || (err == nil) != (c.want != "") {
			t.Errorf("%q: want %q, got %q, %v", c.args, c.want, got, err)
		}
	}
}

// aRecord is a file of berth record, as text. Of its nodes, 0 to 39 are called gpu-0 and so on.
const aRecord = `{"record": {"version": 1, "time": "2026-01-02T03:04:00Z"}}
{"nodes": [NODES, "old-0"]}
{"attempt": {"pod": "ml/train", "uid": "1", "number": 3, "nodes": 50, "time": "2026-01-02T03:03:55Z", "queued": "2026-01-02T02:50:00Z", "policies": [{"policy": "maintenance", "version": "1.0.0"}], "rejected": [{"reasons": [{"plugin": "policy maintenance", "reason": "the node is kept free"}], "nodes": "40"}, {"reasons": [{"plugin": "NodeResourcesFit", "reason": "Insufficient nvidia.com/gpu"}], "nodes": "0-39"}, {"reasons": [{"plugin": "NodeAffinity", "reason": "node(s) didn't satisfy plugin(s) [NodeAffinity]"}], "others": true}]}}
{"attempt": {"pod": "ml/serve", "uid": "2", "number": 1, "nodes": 3, "time": "2026-01-02T03:03:00Z", "queued": "2026-01-02T03:03:00Z", "node": "gpu-1", "rejected": [{"reasons": [{"plugin": "TaintToleration", "reason": "node(s) had untolerated taint(s)"}], "nodes": "40"}], "scores": [{"node": "gpu-1", "total": 90, "parts": [{"plugin": "NodeResourcesFit", "score": 60}, {"plugin": "policy cost", "score": 30}]}, {"node": "gpu-0", "total": 80, "parts": [{"plugin": "NodeResourcesFit", "score": 80}]}]}}
{"end": {"lines": 4}}
`

// The first sentence says who rejects a pod on how many nodes and why, with the numbers of the
// scheduler's message. A question about one node gets an answer about that node.
func TestExplainRecord(t *testing.T) {
	names := make([]string, 40)
	for i := range names {
		names[i] = fmt.Sprintf(`"gpu-%d"`, i)
	}
	file := source.Gzip([]byte(strings.Replace(aRecord, "NODES", strings.Join(names, ", "), 1)))
	name := writeTemp(t, "record.gz", file)
	for _, c := range []struct{ args, want string }{
		{"train", `pod ml/train has been pending for 14m: 40 of 50 nodes have insufficient nvidia.com/gpu, 9 didn't satisfy plugin(s) [NodeAffinity], 1 is rejected by policy maintenance 1.0.0 (the node is kept free). That was attempt 3, 5s ago.

NODES  REJECTED BY         REASON                                           FOR EXAMPLE
40     NodeResourcesFit    Insufficient nvidia.com/gpu                      gpu-0
9      NodeAffinity        node(s) didn't satisfy plugin(s) [NodeAffinity]
1      policy maintenance  the node is kept free                            old-0

The scheduler's message: 0/50 nodes are available: 1 maintenance: the node is kept free, 40 Insufficient nvidia.com/gpu, 9 node(s) didn't satisfy plugin(s) [NodeAffinity].
`},
		{"train --node old-0", "pod ml/train doesn't fit node old-0: the node is kept free (policy maintenance).\n"},
		{"serve --node gpu-0", `pod ml/serve fits node gpu-0, which has place 2 of 2 with 80 points: NodeResourcesFit 80.
The best node is gpu-1 with 90 points: NodeResourcesFit 60, policy cost 30.
`},
		{"serve --node old-0", "pod ml/serve doesn't fit node old-0: node(s) had untolerated taint(s) (TaintToleration).\n"},
	} {
		got := berth(t, "", append([]string{"explain", "-f", name, "-n", "ml", "pod"}, strings.Fields(c.args)...)...).want(t, exitOK)
		if diff := cmp.Diff(c.want, got.out); diff != "" {
			t.Errorf("%s: -want +got\n%s", c.args, diff)
		}
	}
	berth(t, "", "explain", "-f", name, "-n", "ml", "pod", "serve", "--node", "gpu-9").want(t, exitNotFound).wantErr(t, `want a node that the last attempt looked at, got "gpu-9"`)
}

// A policy that fails for a pod is the answer, and no error of the command.
func TestExplainFailure(t *testing.T) {
	wasm := built(t, "testdata/fails")
	const fails = "policy tenant fails for this pod (filter: trap: unreachable (panic: no tenant))"
	const small = `cpu: "1"`
	for _, c := range []struct{ spec, cpu, args, want string }{
		{"", small, "train", "pod ml/train has been pending for 4m: " + fails + ".\n"},
		{"", small, "train --node small", "pod ml/train gets neither node small nor any other node: " + fails},
		{"", small, "train -o json", `"failure": "running`},
		{"", small, "train -o html", "<h1>pod ml/train has been pending for 4m: " + fails},
		{"", small, "serve", "pod ml/serve runs on node large. In a new attempt, " + fails},
		{"", `cpu: "9"`, "train", "None of the changes"}, // only a smaller pod gets as far as the policy
		{"mode: Shadow", small, "train", "the pod would go to no node: " + fails},
	} {
		policy, err := yaml.Marshal(recordedPolicy(t, "tenant", "failurePolicies: {filter: Fail}\n  "+c.spec, wasm).Other.Object)
		if err != nil {
			t.Fatal(err)
		}
		dump := strings.Replace(aDump, `cpu: "9"`, c.cpu, 1) + "---\n" + string(policy)
		got := berth(t, dump, strings.Fields("explain -f - -n ml pod "+c.args)...).want(t, exitOK)
		if !strings.Contains(got.out, c.want) || strings.Contains(got.out, "Note:") {
			t.Errorf("%s %s: want %q and no note, got\n%s", c.spec, c.args, c.want, got.out)
		}
		if strings.Contains(c.args, "--node") {
			berth(t, dump, strings.Fields("explain -f - -n ml pod train --node none")...).want(t, exitNotFound)
		}
	}
}

// Without the scheduler's record, the pod's condition tells of a quarantine.
func TestExplainQuarantine(t *testing.T) {
	dump := strings.Replace(aDump, `cpu: "9"}}}]}`, `cpu: "4"}}}]}
  status: {conditions: [{type: PodScheduled, message: "0/2 nodes are available: tenant: quarantined after repeated faults."}]}`, 1)
	got := berth(t, dump, "explain", "pod", "train", "-n", "ml", "-f", "-").want(t, exitOK)
	if want := "pod ml/train has been pending for 4m. It fits node large now. The pod waits until the quarantine of policy tenant ends.\n"; !strings.HasPrefix(got.out, want) {
		t.Errorf("want %q, got %s", want, got.out)
	}
}

// Without the scheduler's record, the pod's condition says what preemption came to.
func TestExplainPreemption(t *testing.T) {
	const message = "0/2 nodes are available: 2 Insufficient cpu. preemption: not eligible due to preemptionPolicy=Never."
	dump := strings.Replace(aDump, `cpu: "9"}}}]}`, `cpu: "9"}}}]}
  status: {conditions: [{type: PodScheduled, message: "`+message+`"}]}`, 1)
	got := berth(t, dump, "explain", "pod", "train", "-n", "ml", "-f", "-").want(t, exitOK)
	if want := "The scheduler's last message: " + message + "\n"; !strings.Contains(got.out, want) {
		t.Errorf("want %q, got %s", want, got.out)
	}
}

// The proposed request is what a policy allows, though a node has room for more.
func TestExplainQuota(t *testing.T) {
	wasm := built(t, "../../examples/quota")
	policy, err := yaml.Marshal(recordedPolicy(t, "quota", "permissions: [{resource: example.com/v1alpha1/quotas}, {action: evict}, {action: reclaim}]", wasm).Other.Object)
	if err != nil {
		t.Fatal(err)
	}
	const quota = `apiVersion: example.com/v1alpha1
kind: Quota
metadata: {namespace: ml, name: quota}
spec: {min: {cpu: 3500m}, max: {cpu: 3500m}}`
	got := berth(t, aDump+"---\n"+string(policy)+"---\n"+quota, "explain", "pod", "train", "-n", "ml", "-f", "-").want(t, exitOK)
	if want := "with 2500m of cpu requested instead of 9: node large"; !strings.Contains(got.out, want) {
		t.Errorf("want %q, got %s", want, got.out)
	}
}

// What only a policy needs is a note in the answer. What the scheduler itself lists is an error.
func TestExplainRefused(t *testing.T) {
	wasm, err := os.ReadFile("../../test/conformance/wat/resource-ungranted.wasm")
	if err != nil {
		t.Fatal(err)
	}
	const own, note = "/api/v1/namespaces/" + policyNamespace + "/configmaps", "Note: the newest version of policy other can't run here: "
	config := writeTemp(t, "config.yaml", berthconfig.SchedulerConfig)
	reads := recordedPolicy(t, "other", "permissions: [{resource: v1/configmaps}]", wasm).Other
	refers := recordedPolicy(t, "other", "module: {configMap: {name: module}}", nil).Other
	for name, c := range map[string]struct {
		policy       any
		path         string
		status, exit int
		want         string
	}{
		"missing module":     {refers, own + "/module", http.StatusNotFound, exitOK, note},
		"forbidden module":   {refers, own + "/module", http.StatusForbidden, exitOK, note},
		"missing resource":   {reads, "/api/v1/configmaps", http.StatusNotFound, exitOK, note},
		"forbidden resource": {reads, "/api/v1/configmaps", http.StatusForbidden, exitOK, note},
		"forbidden policies": {reads, own, http.StatusForbidden, exitProblem, "want permission to list configmaps"},
		"forbidden nodes":    {reads, "/api/v1/nodes", http.StatusForbidden, exitProblem, "want permission to list nodes"},
	} {
		t.Run(name, func(t *testing.T) {
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
				w.Header().Set("Content-Type", "application/json")
				switch query := q.URL.Query(); {
				case q.URL.Path == c.path:
					w.WriteHeader(c.status)
				case strings.Contains(q.URL.Path, "berth.dev"):
					w.WriteHeader(http.StatusNotFound)
				case path.Base(q.URL.Path) == "web":
					fmt.Fprint(w, `{"metadata": {"name": "web", "namespace": "shop", "uid": "1"}, "spec": {"schedulerName": "berth"}}`)
				case query.Has("sendInitialEvents"): // the client then lists
					w.WriteHeader(http.StatusBadRequest)
				case query.Has("watch"):
					_ = http.NewResponseController(w).Flush()
					<-q.Context().Done()
				case q.URL.Path == own && strings.HasPrefix(query.Get("labelSelector"), source.LabelPolicy+","):
					_ = json.NewEncoder(w).Encode(map[string]any{"items": []any{c.policy}})
				default:
					fmt.Fprint(w, "{}")
				}
			}))
			defer server.Close()
			defer server.CloseClientConnections()
			got := berth(t, "", "explain", "pod", "web", "-n", "shop", "--server", server.URL, "--config", config).want(t, c.exit)
			if !strings.Contains(got.out+got.err, c.want) {
				t.Errorf("want %q, got %s%s", c.want, got.out, got.err)
			}
		})
	}
}
