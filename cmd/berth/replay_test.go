// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	st "k8s.io/kubernetes/pkg/scheduler/testing"

	berthconfig "github.com/berth-scheduler/berth/config"
	"github.com/berth-scheduler/berth/host/record"
	"github.com/berth-scheduler/berth/host/simulator"
	"github.com/berth-scheduler/berth/host/source"
)

// A record from elsewhere names servers and files: a replay asks none of them.
func TestReplayAsksNobody(t *testing.T) {
	var asked atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		asked.Add(1)
		t.Errorf("want no request, got %s %s with %q", q.Method, q.URL, q.Header.Get("Authorization"))
		w.WriteHeader(http.StatusNotFound)
	}))
	defer server.Close()
	host := strings.TrimPrefix(server.URL, "http://")

	pod := st.MakePod().Name("p").Namespace("default").UID("p").SchedulerName("berth").Obj()
	at := time.Date(2026, 12, 22, 9, 0, 0, 0, time.UTC)
	r := &record.Record{
		Version: record.Version,
		Cluster: record.Cluster{Since: at, Config: fmt.Sprintf(`
apiVersion: kubescheduler.config.k8s.io/v1
kind: KubeSchedulerConfiguration
extenders:
- {urlPrefix: %q, filterVerb: filter, weight: 1}
profiles:
- schedulerName: berth
  plugins: {multiPoint: {enabled: [{name: Berth}]}}
  pluginConfig:
  - name: Berth
    args:
      apiVersion: berth.dev/v1alpha1
      kind: BerthArgs
      policyNamespace: berth-system
      plainHTTPRegistries: [%q]
`, server.URL, host)},
		Attempts: []*record.Attempt{{Time: at.Add(time.Second), Pod: "default/p", UID: pod.UID, Node: "n"}},
		Objects: []*record.Object{
			{Node: st.MakeNode().Name("n").Capacity(map[v1.ResourceName]string{v1.ResourcePods: "10"}).Obj()}, {Pod: pod},
			recordedPolicy(t, "image", fmt.Sprintf("module: {image: %q}", host+"/policy@sha256:"+strings.Repeat("0", 64)), nil),
		},
	}
	var file bytes.Buffer
	if err := r.Write(&file); err != nil {
		t.Fatal(err)
	}
	got := berth(t, "", "replay", writeTemp(t, "record.gz", file.Bytes()), writeTemp(t, "policy.yaml", []byte(policyOf("new", "config: {key: pool}"))), labelsModule(t))
	got.want(t, exitOK)
	for _, want := range []string{"policy image can't run here", "this run asks no registry"} {
		if !strings.Contains(got.err, want) {
			t.Errorf("want %q said, got %s", want, got.err)
		}
	}
}

// Random clusters whose policy stays the same replay without a difference. With another version of
// the policy it is said why pods move.
func TestReplayPolicy(t *testing.T) {
	wasm, problem := labels()
	if wasm == nil {
		t.Fatal(problem)
	}
	module := labelsModule(t)
	same, other := writeTemp(t, "policy.yaml", []byte(policyOf("labels", "config: {key: ssd}"))), writeTemp(t, "policy.yaml", []byte(policyOf("labels", "config: {key: gpu}")))
	moved := 0
	for seed := range uint64(3) {
		r := rand.New(rand.NewPCG(seed, 1))
		at := time.Date(2026, 12, 22, 9, 0, 0, 0, time.UTC)
		past := &record.Record{Version: record.Version, Cluster: record.Cluster{Since: at, Config: string(berthconfig.SchedulerConfig)}}
		for i := range 10 {
			n := st.MakeNode().Name(fmt.Sprint("node-", i)).Capacity(map[v1.ResourceName]string{v1.ResourceCPU: fmt.Sprint(2 + r.IntN(6)), v1.ResourcePods: "10"})
			for _, label := range []string{"ssd", "gpu"} {
				if r.IntN(2) == 0 {
					n.Label(label, "")
				}
			}
			past.Objects = append(past.Objects, &record.Object{Node: n.Obj()})
		}
		for i := range 20 {
			name := fmt.Sprint("pod-", i)
			p := st.MakePod().Namespace("default").Name(name).UID(name).SchedulerName(berthProfile).Req(map[v1.ResourceName]string{v1.ResourceCPU: fmt.Sprint(1 + r.IntN(3))}).Obj()
			past.Objects = append(past.Objects, &record.Object{Pod: p})
			past.Attempts = append(past.Attempts, &record.Attempt{Time: at.Add(time.Duration(i) * time.Second), Pod: "default/" + name, UID: p.UID, Scheduler: berthProfile, Node: "node-0"})
		}
		past.Objects = append(past.Objects, recordedPolicy(t, "labels", "config: {key: ssd}", wasm))
		var file bytes.Buffer
		if err := past.Write(&file); err != nil {
			t.Fatal(err)
		}
		name := writeTemp(t, "record.gz", file.Bytes())
		if got := berth(t, "", "replay", name, same, module, "--fail-if", "any").want(t, exitOK); !strings.Contains(got.out, "0 of 20 pods") || strings.Contains(got.out, "replaces no policy") || got.err != "" {
			t.Errorf("the same policy: want no difference, got %s%s", got.out, got.err)
		}
		moved += strings.Count(berth(t, "", "replay", name, other, module).want(t, exitOK).out, " is rejected: node lacks the label (policy labels)")
	}
	if moved == 0 {
		t.Error("another version: want pods that go elsewhere because their nodes lack the label, got none")
	}
}

// A pod for which a plugin fails ends no comparison. If only the new version fails, that is a difference.
func TestFailuresCompared(t *testing.T) {
	module := filepath.Join(t.TempDir(), "policy.wasm")
	berth(t, "", "build", "-f", module, "testdata/fails").want(t, exitOK)
	policy := writeTemp(t, "policy.yaml", []byte(policyOf("tenant", "failurePolicies: {filter: Fail}")))
	const node = "---\napiVersion: v1\nkind: Node\nmetadata: {name: %s}\nstatus: {allocatable: {pods: '9'}}\n"
	const pod = "---\napiVersion: v1\nkind: Pod\nmetadata: {namespace: %[1]s, name: p, uid: %[1]s}\nspec: {schedulerName: berth, containers: [{name: a}], affinity: {%[2]s}}\n"
	dump := writeTemp(t, "dump.yaml", []byte(fmt.Sprintf(node, "a")+fmt.Sprintf(node, "b")+fmt.Sprintf(pod, "honest", "")+
		fmt.Sprintf(pod, "score", "nodeAffinity: {preferredDuringSchedulingIgnoredDuringExecution: [{weight: 1, preference: {matchExpressions: [{key: a, operator: Gt, values: [abc]}]}}]}")+
		fmt.Sprintf(pod, "term", "podAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: a, labelSelector: {matchLabels: {a: 'no value'}}}]}")))
	for _, args := range [][]string{{"diff", "-f", dump}, {"replay", dump}} {
		got := berth(t, "", append(args, policy, module, "--fail-if", "pending")...).want(t, exitNotActive)
		for _, want := range []string{"1 of 3 pods", "honest/p", "policy tenant fails for this pod"} {
			if !strings.Contains(got.out, want) {
				t.Errorf("%s: want %q, got %s", args[0], want, got.out)
			}
		}
	}
	if got := berth(t, "", "diff", "-f", dump, policy, module, "--pods", "1").want(t, exitOK); !strings.Contains(got.out, "2 more pods weren't compared") {
		t.Errorf("--pods 1: want the others counted, got %s", got.out)
	}
}

// A pod that only one side had the time for is no difference.
func TestUnfinishedNotCompared(t *testing.T) {
	r := compareWorlds("p", &replayed{outcomes: []simulator.Outcome{{Pod: "x/large", Node: "a"}}}, &replayed{outcomes: []simulator.Outcome{{Pod: "x/large", Unfinished: true}}})
	var out strings.Builder
	if err := errors.Join(r.fail("any"), r.write(streams{out: &out}, "text")); err != nil || !strings.Contains(out.String(), "took too long. The first is x/large.") {
		t.Errorf("want the pod named and no failure, got %v, %s", err, &out)
	}
}

// A policy that can't run here can keep the pods pending with both versions, which is no proof that they are equal.
func TestBlindComparisonFails(t *testing.T) {
	const cluster = "apiVersion: v1\nkind: Node\nmetadata: {name: a, labels: {pool: a}}\nstatus: {allocatable: {pods: '9'}}\n---\n" +
		"apiVersion: v1\nkind: Pod\nmetadata: {namespace: default, name: p, uid: p}\nspec: {schedulerName: berth, containers: [{name: a}]}\n---\n" +
		"apiVersion: v1\nkind: ConfigMap\nmetadata: {namespace: berth-system, name: image, labels: {berth.dev/policy: ''}}\ndata: {policy.yaml: %q}\n"
	image := policyOf("image", "module: {image: 'example.com/p@"+source.Digest(nil)+"'}")
	strict := strings.Replace(image, "Ignore", "Fail", 1)
	rejects, repairs := policyOf("new", "config: {key: absent}"), policyOf("image", "config: {key: pool}")
	for _, c := range []struct {
		name, now, then, failIf string
		want                    int
	}{
		{"blind", strict, rejects, "pending", exitProblem},
		{"ignored", image, rejects, "pending", exitNotActive},
		{"for other pods", strict + "  match: {namespaces: [other]}\n", policyOf("new", "config: {key: pool}"), "any", exitOK},
		{"replaced", strict, repairs, "pending", exitOK},
		{"replaced, but where was the pod", strict, repairs, "moved", exitProblem},
	} {
		dump, policy := writeTemp(t, "dump.yaml", fmt.Appendf(nil, cluster, c.now)), writeTemp(t, "policy.yaml", []byte(c.then))
		for _, args := range [][]string{{"diff", "-f", dump}, {"replay", dump}} {
			if args[0] == "replay" && c.then == repairs { // it compares nothing with a version that can't run
				continue
			}
			got := berth(t, "", append(args, policy, labelsModule(t), "--fail-if", c.failIf)...)
			if added := strings.Contains(got.out, "replaces no policy"); added == (c.then == repairs) {
				t.Errorf("%s, %s: want it said only of a new name that the policy is added, got %s", args[0], c.name, got.out)
			}
			blind := strings.Contains(got.err, "want policies that can run here")
			if got.code != c.want || blind != (c.want == exitProblem) || !strings.Contains(got.err, "policy image can't run here") {
				t.Errorf("%s, %s: want exit code %d and the policy named, got %d, %s", args[0], c.name, c.want, got.code, got.err)
			}
		}
	}
}

func policyOf(name, spec string) string {
	return fmt.Sprintf("apiVersion: berth.dev/v1alpha1\nkind: SchedulerPolicy\nmetadata: {name: %s}\nspec:\n  failurePolicy: Ignore\n  %s\n", name, spec)
}

// recordedPolicy is a policy's ConfigMap as a record has it.
func recordedPolicy(t *testing.T, name, spec string, wasm []byte) *record.Object {
	t.Helper()
	cm := &v1.ConfigMap{Data: map[string]string{source.PolicyFile: policyOf(name, spec)}}
	if wasm != nil {
		cm.BinaryData = map[string][]byte{source.ModuleFileGz: source.Gzip(wasm)}
	}
	cm.APIVersion, cm.Kind, cm.Name, cm.Namespace = "v1", "ConfigMap", name, "berth-system"
	cm.Labels = map[string]string{source.LabelPolicy: "true"}
	tree, err := runtime.DefaultUnstructuredConverter.ToUnstructured(cm)
	if err != nil {
		t.Fatal(err)
	}
	return &record.Object{Other: &unstructured.Unstructured{Object: tree}}
}
