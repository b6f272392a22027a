// SPDX-License-Identifier: Apache-2.0

package main

import (
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/berth-scheduler/berth/host/source"
)

// configMapYAML is the manifest of a policy with the module of testdata/labels.
func configMapYAML(policyYAML, metadata string) string {
	wasm, _ := labels()
	return "apiVersion: v1\nkind: ConfigMap\nmetadata: " + metadata + "\ndata:\n  policy.yaml: |\n    " +
		strings.ReplaceAll(strings.TrimSuffix(policyYAML, "\n"), "\n", "\n    ") +
		"\nbinaryData:\n  policy.wasm.gz: " + base64.StdEncoding.EncodeToString(source.Gzip(wasm)) + "\n"
}

func TestCheckPolicy(t *testing.T) {
	module := labelsModule(t)
	for _, test := range []struct {
		name, policy string
		want         []string // lines; with "ok" the exit code is 0
	}{
		{"right", policyHead + "metadata: {name: a}\nspec:\n  config: {key: pool}\n", []string{"ok: a, module labels v1.0.0, points filter, DIGEST"}},
		{"unknown fields", policyHead + "spec:\n  wait: 5\n  order: high\n", []string{
			`line 4: spec: unknown field "wait", want one of module, suspend, mode, weight, order, failurePolicy, failurePolicies, match, config, limits, permissions, dataSets`,
			`line 5: spec.order: want a whole number, got string "high"`,
		}},
		{"config", policyHead + "spec:\n  config: {key: 5, extra: 1}\n", []string{
			"config.extra: unknown field, want one of key",
			"config.key: want string, got integer",
		}},
		{"config missing", policyHead, []string{"config.key: missing"}},
		{"old form", "apiVersion: berth.dev/v1alpha1\nkind: Policy\nweight: 2\n", []string{"line 2: want the form kind: SchedulerPolicy, spec: {weight: ...}"}},
		{"data set", policyHead + "spec:\n  config: {key: pool}\n  dataSets: [{name: load, nodeMetrics: {}}]\n", []string{
			`spec.dataSets: want those that the module reads, [], got "load"`,
		}},
		{"digest", policyHead + "spec: {module: {digest: sha256:" + strings.Repeat("0", 64) + "}}\n", []string{
			"policy.wasm.gz: want digest DIGEST, got DIGEST",
		}},
		{"memory", policyHead + "spec:\n  limits: {memory: 1Mi}\n", []string{"weave: memory section: module: memory pages: want at most 16, got 34"}},
	} {
		t.Run(test.name, func(t *testing.T) {
			path := writeTemp(t, "policy.yaml", []byte(test.policy))
			code := exitProblem
			if strings.HasPrefix(test.want[0], "ok") {
				code = exitOK
			}
			r := berth(t, "", "check", path, "--module", module).want(t, code)
			r.wantOut(t, path+": "+strings.Join(test.want, "\n"+path+": ")+"\n")
			if r.err != "" {
				t.Errorf("want nothing on stderr, got %q", r.err)
			}
		})
	}
}

// What a module asks for and policy.yaml doesn't grant is a problem, as it is for
// the scheduler.
func TestCheckGrants(t *testing.T) {
	module := filepath.Join(t.TempDir(), "quota.wasm")
	berth(t, "", "build", "-f", module, "../../examples/quota").want(t, exitOK)
	path := writeTemp(t, "policy.yaml", []byte(policyHead+"spec:\n  permissions: [{action: evict}]\n"))
	berth(t, "", "check", path, "--module", module).want(t, exitProblem).
		wantOut(t, path+": spec.permissions: want [{action: reclaim}, {resource: example.com/v1alpha1/quotas}], which the module asks for\n")
	berth(t, "", "check", "../../examples/quota/policy.yaml", "--module", module).want(t, exitOK)
	berth(t, "", "pack", path, module).want(t, exitProblem).wantErr(t, "which the module asks for; add these permissions to policy.yaml, or use --check=false")
	berth(t, "", "pack", "--check=false", path, module).want(t, exitOK)
}

// What the scheduler finds out only by asking a module is found out here, too.
func TestCheckProbe(t *testing.T) {
	const refuses = "../../test/conformance/wat/filter-refuses.wasm"
	path := writeTemp(t, "policy.yaml", []byte(policyHead+"metadata: {name: a}\n"))
	if r := berth(t, "", "check", path, "--module", refuses).want(t, exitProblem); !strings.Contains(r.out, path+": probe: filter: ") {
		t.Errorf("want the probe's fault, got %s", r.out)
	}
	path = writeTemp(t, "policy.yaml", []byte(policyHead+"metadata: {name: a}\nspec:\n  config: {key: pool}\n  limits: {fuel: {base: 1}}\n"))
	if r := berth(t, "", "check", path, "--module", labelsModule(t)).want(t, exitProblem); !strings.Contains(r.out, "fuel: want at most 1 units") {
		t.Errorf("want the policy's limits to hold, got %s", r.out)
	}
}

// A module alone is probed too, with all that it asks for.
func TestCheckProbeAlone(t *testing.T) {
	const wat = "../../test/conformance/wat/"
	for name, want := range map[string]string{"filter-refuses.wasm": ": probe: filter: ", "configure-traps.wasm": ": configure: "} {
		if r := berth(t, "", "check", wat+name).want(t, exitProblem); !strings.Contains(r.out, want) {
			t.Errorf("want a fault with %q, got %s", want, r.out)
		}
	}
	for _, name := range []string{"intent-ungranted.wasm", "resource-ungranted.wasm"} {
		berth(t, "", "check", wat+name).want(t, exitOK)
	}
}

func TestCheckManifests(t *testing.T) {
	if _, problem := labels(); problem != "" {
		t.Fatal(problem)
	}
	const label = "labels: {berth.dev/policy: ''}"
	good := configMapYAML(policyHead+"spec:\n  config: {key: pool}\n", "{name: a, "+label+"}")
	list := "apiVersion: v1\nkind: List\nitems:\n- " + strings.ReplaceAll(strings.TrimSuffix(good, "\n"), "\n", "\n  ") + "\n"
	const ok = "-: configmap/a: ok: a, module labels v1.0.0, points filter, DIGEST\n"
	for _, test := range []struct {
		name, in string
		code     int
		want     string
	}{
		{"right", good, exitOK, ok},
		{"list", list, exitOK, ok},
		{"list with a resource", list + "- {apiVersion: berth.dev/v1alpha1, kind: SchedulerPolicy, metadata: {name: b, uid: u}, spec: {weight: 2, module: {configMap: {name: gone}}}, status: {}}\n", exitProblem,
			"-: schedulerpolicy/b: module: want configmap/gone in the same file, got none\n" + ok},
		{"items that are no list", good + "---\napiVersion: v1\nkind: List\nitems: 5\n", exitProblem, "-: List: items: want a list, got \"5\"\n"},
		{"several objects", "apiVersion: v1\nkind: Namespace\nmetadata: {name: x}\n---\n" + good + "---\n" + good, exitOK, ok + ok},
		{"a name twice", good + "---\n" + strings.Replace(good, "{name: a,", "{name: b,", 1) + "---\n" +
			configMapYAML(policyHead+"metadata: {name: a}\n", "{name: c, namespace: x, "+label+"}"), exitProblem,
			ok + "-: configmap/b: ok: b, module labels v1.0.0, points filter, DIGEST\n" +
				"-: configmap/c: name: want one that no other policy has, got \"a\", which is configmap//a\n"},
		{"no label", configMapYAML(policyHead+"spec:\n  config: {key: pool}\n", "{name: a}"), exitProblem,
			"-: configmap/a: label berth.dev/policy: want it, as the scheduler sees no other ConfigMaps, got none\n" + ok},
		{"unknown field", strings.Replace(good, "binaryData", "binary", 1), exitProblem, ""},
		{"label that is ignored", configMapYAML(policyHead+"spec:\n  config: {key: pool}\n", "{name: a, labels: {berth.dev/policy: '', berth.dev/fallback-failure-policy: fail}}"), exitOK,
			"-: configmap/a: warning: label berth.dev/fallback-failure-policy: want Fail or Ignore, got \"fail\"\n" + ok},
		{"other objects only", "apiVersion: v1\nkind: Namespace\nmetadata: {name: x}\n", exitProblem,
			"-: want a policy.yaml (kind: SchedulerPolicy) or a ConfigMap, got neither\n"},
		{"too large", strings.Replace(good, "data:\n", "data:\n  notes: '"+strings.Repeat("x", 1<<20)+"'\n", 1), exitProblem, ""},
		{"no YAML", "a: [", exitProblem, ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			r := berth(t, test.in, "check", "-").want(t, test.code)
			if test.want != "" {
				r.wantOut(t, test.want)
				return
			}
			line, _, _ := strings.Cut(r.out, "\n")
			for name, want := range map[string]string{
				"unknown field": `-: ConfigMap: error unmarshaling JSON: while decoding JSON: json: unknown field "binary"`,
				"too large":     "-: configmap/a: want at most 1048576 bytes in a ConfigMap, got ",
				"no YAML":       "-: policy.yaml: line 1: not YAML: ",
			} {
				if test.name == name && !strings.HasPrefix(line, want) {
					t.Errorf("want %s, got %s", want, line)
				}
			}
		})
	}
}

func TestCheckFiles(t *testing.T) {
	module := labelsModule(t)
	wasm, _ := labels()
	dir := filepath.Join(t.TempDir(), "zones")
	if err := os.Mkdir(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{"policy.yaml": policyHead + "spec:\n  config: {key: pool}\n", "policy.wasm": string(wasm)} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	empty := t.TempDir()
	const spec = "spec:\n  config: {key: pool}\n"
	alone := filepath.Dir(writeTemp(t, "policy.yaml", []byte(policyHead+spec)))
	berth(t, "", "check", alone).want(t, exitProblem).
		wantOut(t, alone+": want policy.wasm or policy.wasm.gz, got policy.yaml; one elsewhere is given by --module\n")
	berth(t, "", "check", alone, "--module", module).want(t, exitOK)
	berth(t, "", "check", alone, "--module", filepath.Join(alone, "policy.yaml")).want(t, exitProblem).
		wantOut(t, alone+": "+filepath.Join(alone, "policy.yaml")+": want a wasm module, got "+strconv.Itoa(len(policyHead+spec))+" bytes of text\n")
	odd := filepath.Join(t.TempDir(), "My_Policy")
	if err := os.CopyFS(odd, os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}
	berth(t, "", "check", filepath.Join(odd, "policy.yaml")).want(t, exitOK)
	if err := os.Rename(filepath.Join(odd, "policy.yaml"), filepath.Join(odd, "policy.yml")); err != nil {
		t.Fatal(err)
	}
	if err := os.CopyFS(filepath.Join(filepath.Dir(odd), "zones"), os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}
	if r := berth(t, "", "check", filepath.Dir(odd)).want(t, exitProblem); !strings.Contains(r.out, odd+": want policy.yaml") {
		t.Errorf("want the folder without a policy.yaml named, got %s", r.out)
	}
	r := berth(t, "", "check", dir, filepath.Dir(dir), filepath.Join(dir, "policy.yaml"), module, empty, "no-such-file").want(t, exitProblem)
	got := strings.Split(strings.TrimSuffix(variable.ReplaceAllString(r.out, "DIGEST"), "\n"), "\n")
	want := []string{
		dir + ": ok: zones, module labels v1.0.0, points filter, DIGEST",
		dir + ": ok: zones, module labels v1.0.0, points filter, DIGEST",
		filepath.Join(dir, "policy.yaml") + ": ok: zones, module labels v1.0.0, points filter, DIGEST",
		module + ": warning: filter and score weren't called, because the module needs a config. Check it with a policy.yaml: config.key: missing",
		module + ": ok: labels, module labels v1.0.0, points filter, DIGEST",
		empty + ": want policy.yaml, got no files",
		"no-such-file: open no-such-file: no such file or directory",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("lines (-want +got):\n%s", diff)
	}
}

func TestCheckJSONStream(t *testing.T) {
	const broken = `{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": %q, "labels": {"berth.dev/policy": ""}}}` + "\n"
	got := berth(t, fmt.Sprintf(broken+broken, "first", "second"), "check", "-").want(t, exitProblem)
	if !strings.Contains(got.out, "configmap/first") || !strings.Contains(got.out, "configmap/second") {
		t.Errorf("want both checked, got %s", got.out)
	}
}

func TestCheckModuleOfImage(t *testing.T) {
	policy := writeTemp(t, "policy.yaml", []byte(policyOf("p", "config: {key: pool}\n  module: {image: 'example.com/p@"+source.Digest(nil)+"'}")))
	if got := berth(t, "", "check", policy, "--module", labelsModule(t)).want(t, exitOK); !strings.Contains(got.out, "warning: the image may have another module") {
		t.Errorf("want a warning, got %s", got.out)
	}
}

func TestLastLines(t *testing.T) {
	if got := lastLines("one two three\nfour", 8); got != "... four" {
		t.Errorf("got %q", got)
	}
	if got := lastLines("one\ntwo", 20); got != "one two" {
		t.Errorf("got %q", got)
	}
}

// An error may quote a module or a record.
func TestErrorsPrintable(t *testing.T) {
	if r := berth(t, "", "inspect", "\x1b[2J.wasm").want(t, exitProblem); !strings.Contains(r.err, "?[2J") {
		t.Errorf("want nothing that a terminal obeys, got %q", r.err)
	}
}
