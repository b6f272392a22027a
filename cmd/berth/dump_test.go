// SPDX-License-Identifier: Apache-2.0

package main

import (
	"strings"
	"testing"

	"sigs.k8s.io/yaml"
)

// aDump is what kubectl get nodes,pods -A -o yaml prints, in short.
const aDump = `
apiVersion: v1
kind: List
items:
- apiVersion: v1
  kind: Node
  metadata: {name: small, labels: {pool: a}}
  status: {allocatable: {cpu: "2", pods: "10"}}
- apiVersion: v1
  kind: Node
  metadata: {name: large}
  status: {allocatable: {cpu: "8", pods: "10"}}
- apiVersion: v1
  kind: Pod
  metadata: {namespace: ml, name: train, creationTimestamp: "2026-01-02T03:00:00Z"}
  spec: {schedulerName: berth, containers: [{name: main, resources: {requests: {cpu: "9"}}}]}
- apiVersion: v1
  kind: Pod
  metadata: {namespace: ml, name: serve, creationTimestamp: "2026-01-02T03:04:00Z"}
  spec: {schedulerName: berth, nodeName: large, containers: [{name: main, resources: {requests: {cpu: "1"}}}]}
- apiVersion: v1
  kind: Pod
  metadata: {namespace: jobs, name: done}
  spec: {schedulerName: berth, nodeName: large, containers: [{name: main, resources: {requests: {cpu: "8"}}}]}
  status: {phase: Succeeded}
`

// What kubectl prints of a cluster is enough to explain its pods, and to try a policy. The answer is
// the same at any time.
func TestDump(t *testing.T) {
	file := writeTemp(t, "cluster.yaml", []byte(aDump))
	policy, module := writeTemp(t, "policy.yaml", []byte(policyOf("labels", "config: {key: pool}"))), labelsModule(t)
	for _, c := range []struct {
		args string
		want []string
	}{
		{"explain pod train -n ml -f -", []string{"pod ml/train has been pending for 4m: all 2 nodes have insufficient cpu.", "with 7 of cpu requested instead of 9: node large"}},
		{"diff " + policy + " " + module + " -f " + file, []string{"1 of 2 pods", "ml/serve  large  small  large is rejected: node lacks the label (policy labels)"}},
		{"replay " + file + " " + policy + " " + module, []string{"1 of 2 pods", "ml/serve  large  small  large is rejected: node lacks the label (policy labels)"}},
	} {
		got := berth(t, aDump, strings.Fields(c.args)...).want(t, exitOK)
		for _, want := range c.want {
			if !strings.Contains(got.out, want) {
				t.Errorf("%s: want %q, got\n%s%s", c.args, want, got.out, got.err)
			}
		}
	}
	wasm, _ := labels()
	shadow, err := yaml.Marshal(recordedPolicy(t, "labels", "mode: Shadow\n  config: {key: pool}", wasm).Other.Object)
	if err != nil {
		t.Fatal(err)
	}
	got := berth(t, aDump+"---\n"+string(shadow), "explain", "pod", "serve", "-n", "ml", "-f", "-").want(t, exitOK)
	if want := "If policies in mode Shadow decided (labels), the pod would go to small: large is rejected: node lacks the label (policy labels)."; !strings.Contains(got.out, want) || !strings.Contains(got.out, "which the scheduler would also choose now") {
		t.Errorf("want %q, got %s%s", want, got.out, got.err)
	}
	berth(t, aDump, "explain", "pod", "train", "-f", "-").want(t, exitNotFound).wantErr(t, "give the pod's namespace by -n")
	berth(t, "{}", "explain", "pod", "train", "-f", "-").want(t, exitProblem).wantErr(t, "kubectl get nodes,pods")
}
