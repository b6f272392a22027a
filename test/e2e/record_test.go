// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/berth-scheduler/berth/test/lab"
)

// The scheduler's record answers what happened, is replayed without the cluster, and becomes
// a test's fixtures. Only users who can list pods and nodes get it.
func TestRecord(t *testing.T) {
	command, err := berth() // before the world's time begins
	if err != nil {
		t.Fatal(err)
	}
	w := newWorld(t)
	scheduler := w.start(lab.SchedulerOptions{})
	c := &tools{w: w, dir: t.TempDir(), berth: command}
	w.put("team-pools", poolsYAML(ruleOne), modules[v1])
	w.active("team-pools", v1)
	w.createPods("placed", 6, "team-a", "team-b")
	w.follow(w.running("placed", 6), ruleOne)
	w.createPods("lost", 1, "nobody")
	w.pending("lost-000")

	config := c.file("scheduler.yaml", []byte(w.config(noElection)))
	berth := func(args ...string) string { return c.must(nil, c.berth, args...) }
	out := berth("explain", "pod", "placed-000", "-n", w.name, "--config", config, "--scheduler", scheduler.URL)
	if !strings.Contains(out, "The scheduler chose it") || !strings.Contains(out, "in attempt 1") {
		t.Errorf("berth explain: want what happened, got %s", out)
	}
	file := filepath.Join(c.dir, "record.gz")
	w.unreadable()
	const leftOut = "left out 3 of the replicasets"
	if _, stderr, ok := c.run(nil, c.berth, "record", "-f", file, "--config", config, "--scheduler", scheduler.URL); !ok || !strings.Contains(stderr, leftOut) {
		t.Fatalf("berth record: want %q, got %s", leftOut, stderr)
	}
	out = berth("explain", "pod", "lost-000", "-n", w.name, "-f", file)
	if !strings.Contains(out, "policy team-pools") || !strings.Contains(out, "nodes are rejected by policy team-pools") {
		t.Errorf("berth explain -f: want the policy's reason, got %s", out)
	}

	module := c.file("policy.wasm", modules[v1])
	same := c.file("policy.yaml", []byte(poolsYAML(ruleOne)))
	if out, _, ok := c.run(nil, c.berth, "replay", file, same, module, "--fail-if", "any"); !ok || !strings.Contains(out, "0 of 7 pods") {
		t.Errorf("berth replay: want no difference with the same policy, got %s", out)
	}
	if _, stderr, ok := c.run(nil, c.berth, "diff", same, module, "-f", file); ok || !strings.Contains(stderr, "use berth replay") {
		t.Errorf("berth diff of a record: want the right command named, got %s", stderr)
	}
	other := c.file("policy.yaml", []byte(poolsYAML(ruleTwo)))
	out, _, ok := c.run(nil, c.berth, "replay", file, other, module, "--fail-if", "moved", "-o", "json")
	if ok || strings.Count(out, `"what": "moved"`) != 6 {
		t.Errorf("berth replay: want the 6 pods on nodes of the other pool, got %s", out)
	}

	c.file("policy.yaml", []byte(poolsYAML(ruleOne)))
	out = berth("test", c.dir, "--module", module, "--record", file, "--pod", w.name+"/placed-001")
	expected, err := os.ReadFile(filepath.Join(c.dir, "fixtures", "expected.yaml"))
	w.check(err)
	if !strings.Contains(string(expected), w.name+"/placed-001") || !strings.Contains(string(expected), "rejects:") {
		t.Errorf("berth test --record: want the pod's decision, got %s, %s", out, expected)
	}
	if out := berth("test", c.dir, "--module", module); !strings.Contains(out, "ok") {
		t.Errorf("berth test: want the same decision again, got %s", out)
	}

	faulty, err := os.ReadFile("../conformance/wat/faulty.wasm")
	w.check(err)
	w.put("faulty", faultyYAML, faulty)
	w.active("faulty", "1")
	w.createPods("without", 1, "team-a")
	w.running("without", 1)
	if out := berth("explain", "pod", "without-000", "-n", w.name, "--config", config, "--scheduler", scheduler.URL); !strings.Contains(out, "Policy faulty was ignored (pre_filter: trap") {
		t.Errorf("berth explain: want the policy that failed, got %s", out)
	}

	berth("record", "-f", file, "--hash-names", "--scheduler", scheduler.URL)
	if _, stderr, ok := c.run(nil, c.berth, "replay", file, same, module); ok || !strings.Contains(stderr, "want a record with the cluster's objects") {
		t.Errorf("berth replay of a file without objects: got %s", stderr)
	}
	stranger, err := cluster.UserKubeconfig("stranger")
	w.check(err)
	if _, stderr, ok := c.run(nil, c.berth, "record", "-f", file, "--hash-names", "--scheduler", scheduler.URL, "--kubeconfig", stranger); ok || !strings.Contains(stderr, "want permission to list pods") {
		t.Errorf("berth record as a stranger: want it forbidden, got %s", stderr)
	}
}
