// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/validation"
	"sigs.k8s.io/yaml"

	"github.com/berth-scheduler/berth/host/source"
	"github.com/berth-scheduler/berth/host/weave"
)

// labelsYAML is the policy.yaml that testdata/labels needs.
const labelsYAML = policyHead + "spec:\n  config: {key: pool}\n"

// base64Blob is the module in a manifest.
var base64Blob = regexp.MustCompile(`H4sI[A-Za-z0-9+/=]{1000,}`)

func TestPack(t *testing.T) {
	path := labelsModule(t)
	policyYAML := writeTemp(t, "policy.yaml", []byte(labelsYAML))
	r := berth(t, "", "pack", "--pin", policyYAML, path).want(t, exitOK)
	if r.err != "" {
		t.Errorf("want nothing on stderr, got %q", r.err)
	}
	manifest := r.out
	r.out = base64Blob.ReplaceAllString(r.out, "MODULE")
	r.wantOut(t, `# Apply this with: kubectl apply --server-side -f FILE
apiVersion: v1
kind: ConfigMap
metadata:
  name: labels
  namespace: berth-system
  labels:
    berth.dev/policy: "true"
  annotations:
    argocd.argoproj.io/sync-options: ServerSideApply=true
data:
  policy.yaml: |
    apiVersion: berth.dev/v1alpha1
    kind: SchedulerPolicy
    spec:
      module: {digest: DIGEST}
      config: {key: pool}
binaryData:
  policy.wasm.gz: MODULE
`)
	if again := berth(t, "", "pack", "-n", "berth-system", "--pin", path, policyYAML).want(t, exitOK); again.out != manifest {
		t.Error("want the same bytes again, and in either order of arguments")
	}

	var cm v1.ConfigMap
	if err := yaml.UnmarshalStrict([]byte(manifest), &cm); err != nil {
		t.Fatal(err)
	}
	wasm, _ := labels()
	doc := source.FromConfigMap(&cm)
	if doc.Err != nil || doc.Name != "labels" || !bytes.Equal(doc.Module, wasm) || doc.Policy.Module.Digest != source.Digest(wasm) {
		t.Errorf("want what the scheduler finds to be what was packed, got %v, %q, %d bytes", doc.Err, doc.Name, len(doc.Module))
	}
}

// TestPackAdvice checks the reason for --server-side: a client-side apply puts
// the object into an annotation, which the API server finds too large.
func TestPackAdvice(t *testing.T) {
	policyYAML := writeTemp(t, "policy.yaml", []byte(labelsYAML))
	r := berth(t, "", "pack", policyYAML, labelsModule(t)).want(t, exitOK)
	applied, err := yaml.YAMLToJSON([]byte(r.out))
	if err != nil {
		t.Fatal(err)
	}
	if err := validation.ValidateAnnotationsSize(map[string]string{v1.LastAppliedConfigAnnotation: string(applied)}); err == nil {
		t.Error("want the annotation refused; if it isn't, a plain kubectl apply works and the help should say so")
	}
}

func TestPackFolder(t *testing.T) {
	wasm, _ := labels()
	dir := filepath.Join(t.TempDir(), "my-policy")
	if err := os.Mkdir(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	write := func(name string, data []byte) {
		t.Helper()
		if err := os.WriteFile(filepath.Join(dir, name), data, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("policy.yaml", []byte(labelsYAML))
	write("policy.wasm", wasm)
	write("notes.txt", []byte("not part of it"))
	text := berth(t, "", "pack", dir).want(t, exitOK).out
	if !strings.Contains(text, "\n  name: my-policy\n") || strings.Contains(text, "notes") || !strings.Contains(text, "policy.wasm.gz: H4sI") {
		t.Errorf("got %s", base64Blob.ReplaceAllString(text, "MODULE"))
	}
	write("policy.wasm.gz", source.Gzip(wasm))
	berth(t, "", "pack", dir).want(t, exitProblem).wantErr(t, "want policy.wasm or policy.wasm.gz, got both")
}

func TestPackName(t *testing.T) {
	wasm, _ := labels()
	labelsModule(t) // fails if it can't be built
	named := policyHead + "metadata: {name: by-file}\nspec: {config: {key: pool}}\n"
	for _, test := range []struct {
		name, policy, file string
		args               []string
		want               string
	}{
		{"flag", named, "policy.wasm", []string{"--name", "by-flag"}, "by-flag"},
		{"flag, as the file's is no name", labelsYAML, "My_Pools.wasm", []string{"--name", "by-flag"}, "by-flag"},
		{"policy.yaml", named, "policy.wasm", nil, "by-file"},
		{"file", labelsYAML, "pools.wasm", nil, "pools"},
		{"gzipped", labelsYAML, "pools.wasm.gz", nil, "pools"},
	} {
		t.Run(test.name, func(t *testing.T) {
			data := wasm
			if strings.HasSuffix(test.file, ".gz") {
				data = source.Gzip(wasm)
			}
			args := append([]string{"pack", writeTemp(t, "policy.yaml", []byte(test.policy)), writeTemp(t, test.file, data)}, test.args...)
			if got := configMapName(t, berth(t, "", args...).want(t, exitOK)); got != test.want {
				t.Errorf("want %s, got %s", test.want, got)
			}
		})
	}
	// The module doesn't choose which policy it replaces.
	for _, module := range []string{"-", writeTemp(t, "policy.wasm", wasm), writeTemp(t, "policy.wasm.gz", source.Gzip(wasm))} {
		berth(t, string(wasm), "pack", writeTemp(t, "policy.yaml", []byte(labelsYAML)), module).want(t, exitProblem).wantErr(t, "metadata.name: want the policy's name")
	}
}

// configMapName is the name in a manifest.
func configMapName(t *testing.T, r result) string {
	t.Helper()
	var cm v1.ConfigMap
	if err := yaml.UnmarshalStrict([]byte(r.out), &cm); err != nil {
		t.Fatal(err)
	}
	return cm.Name
}

// What policy.yaml says in its metadata becomes the ConfigMap's.
func TestPackMetadata(t *testing.T) {
	text := policyHead + "metadata: {name: p, namespace: there, labels: {a: b}, annotations: {c: d}}\nspec: {config: {key: pool}}\n"
	policyYAML, path := writeTemp(t, "policy.yaml", []byte(text)), labelsModule(t)
	var cm v1.ConfigMap
	if err := yaml.UnmarshalStrict([]byte(berth(t, "", "pack", policyYAML, path).want(t, exitOK).out), &cm); err != nil {
		t.Fatal(err)
	}
	if cm.Namespace != "there" || cm.Labels["a"] != "b" || cm.Labels[source.LabelPolicy] != "true" || cm.Annotations["c"] != "d" {
		t.Errorf("want the metadata of policy.yaml, got %+v", cm.ObjectMeta)
	}
	berth(t, "", "pack", "-n", "elsewhere", policyYAML, path).want(t, exitProblem).wantErr(t, "--namespace: want there, as in policy.yaml's metadata, got elsewhere")
}

// A policy can be a custom resource, and a module can be too large for one ConfigMap. Either
// way the module is in ConfigMaps of its own, and berth check finds it there.
func TestPackApart(t *testing.T) {
	wasm, _ := labels()
	path := labelsModule(t)
	noise := make([]byte, 1<<20)
	random := rand.NewChaCha8([32]byte{})
	_, _ = random.Read(noise) // never fails
	large, err := weave.AppendCustomSection(wasm, "noise", noise)
	if err != nil {
		t.Fatal(err)
	}
	policyYAML := writeTemp(t, "policy.yaml", []byte("# why\n"+policyHead+"spec:\n  module: {file: labels.wasm}\n  config: {key: pool} # of nodes\n"))
	for _, test := range []struct {
		name, module string
		args         []string
		want         string // without module and digest
	}{
		{"resource", path, []string{"--kind=schedulerpolicy"}, `apiVersion: v1
kind: ConfigMap
metadata:
  name: labels-DIGEST
  namespace: berth-system
  labels:
    berth.dev/module: labels
  annotations:
    argocd.argoproj.io/sync-options: ServerSideApply=true
immutable: true
binaryData:
  policy.wasm.gz: MODULE
---
# why
apiVersion: berth.dev/v1alpha1
kind: SchedulerPolicy
metadata:
  name: labels
  namespace: berth-system
spec:
  module: {configMap: {name: labels-DIGEST}}
  config: {key: pool} # of nodes
`},
		{"large", writeTemp(t, "large.wasm", large), nil, `    spec:
      module: {configMap: {name: large-DIGEST, parts: 2}}
      config: {key: pool} # of nodes
`},
	} {
		t.Run(test.name, func(t *testing.T) {
			packed := berth(t, "", append([]string{"pack", policyYAML, test.module}, test.args...)...).want(t, exitOK).out
			got := regexp.MustCompile(`(labels|large)-[0-9a-f]{12}`).ReplaceAllString(base64Blob.ReplaceAllString(packed, "MODULE"), "$1-DIGEST")
			if !strings.HasSuffix(got, test.want) {
				t.Errorf("want %s, got %s", test.want, got)
			}
			if out := berth(t, packed, "check", "-").want(t, exitOK).out; strings.Count(out, ": ok: ") != 1 {
				t.Errorf("want the policy checked with its module, got %s", out)
			}
			_, rest, _ := strings.Cut(packed, "\n---\n") // without the first ConfigMap
			berth(t, rest, "check", "-").want(t, exitProblem)
		})
	}
}

func TestPackProblems(t *testing.T) {
	path := labelsModule(t)
	apart := filepath.Dir(writeTemp(t, "policy.yaml", []byte(policyHead+"spec: {module: {configMap: {name: m}}}\n")))
	berth(t, "", "pack", apart).want(t, exitProblem).wantErr(t, "spec.module.configMap: want none, because berth pack writes it")
	berth(t, "", "pack", "--kind=Secret", path, path).want(t, exitUsage).wantErr(t, `--kind: want ConfigMap or SchedulerPolicy, got "Secret"`)
	for _, test := range []struct {
		name, policy, module string
		args                 []string
		want                 string
	}{
		{"policy", policyHead + "spec:\n  wait: 5\n", path, nil, `policy.yaml: line 4: spec: unknown field "wait"`},
		{"digest", policyHead + "spec: {module: {digest: sha256:" + strings.Repeat("0", 64) + "}}\n", path, nil, "want digest sha256:000"},
		{"pin in braces", policyHead + "spec: {weight: 1}\n", path, []string{"--pin"}, "want one field per line under spec, got braces; write module: {digest: sha256:"},
		{"module", policyHead, writeTemp(t, "x.wasm", []byte("hello")), nil, "want a wasm module, got 5 bytes of text"},
		{"not a guest", policyHead, writeTemp(t, "x.wasm", []byte("\x00asm\x01\x00\x00\x00")), nil, `export "abi_version": want a function () -> (i32), got none`},
		{"name", policyHead, path, []string{"--name", "A_b"}, `name: want a DNS subdomain (lower case letters, digits, '-' and '.'), got "A_b"`},
		{"namespace", policyHead, path, []string{"-n", "a.b"}, `namespace: want the name of a namespace, got "a.b"`},
	} {
		t.Run(test.name, func(t *testing.T) {
			policyYAML := writeTemp(t, "policy.yaml", []byte(test.policy))
			r := berth(t, "", append([]string{"pack", policyYAML, test.module}, test.args...)...).want(t, exitProblem)
			r.wantErr(t, test.want)
			if r.out != "" {
				t.Errorf("want nothing on stdout, got %d bytes", len(r.out))
			}
		})
	}
}

// What the scheduler would refuse isn't packed, unless its author insists.
func TestPackChecks(t *testing.T) {
	policyYAML, path := writeTemp(t, "policy.yaml", []byte(policyHead+"spec: {config: {key: 5}}\n")), labelsModule(t)
	berth(t, "", "pack", policyYAML, path).want(t, exitProblem).wantErr(t, "config.key: want string, got integer")
	r := berth(t, "", "pack", "--check=false", policyYAML, path).want(t, exitOK)
	if got := configMapName(t, r); got != "labels" {
		t.Errorf("want the ConfigMap all the same, got %s", got)
	}
}

func TestPin(t *testing.T) {
	digest := "sha256:" + strings.Repeat("ab", 32)
	old := "sha256:" + strings.Repeat("00", 32)
	for _, test := range []struct{ name, in, want string }{
		{"new", policyHead + "spec:\n    # why\n    weight: 2 # heavy\n", policyHead + "spec:\n    module: {digest: " + digest + "}\n    # why\n    weight: 2 # heavy\n"},
		{"at the end", strings.TrimSuffix(policyHead, "\n"), policyHead + "spec:\n  module: {digest: " + digest + "}\n"},
		{"replaced", policyHead + "spec:\n  weight: 2\n  module: {digest: " + old + "} # pinned\n  order: 1\n", policyHead + "spec:\n  weight: 2\n  module: {digest: " + digest + "}\n  order: 1\n"},
		{"replaced on lines of its own", policyHead + "spec:\n  module:\n    digest: '" + old + "'\n    file: a.wasm\n  # why\n  order: 1\n", policyHead + "spec:\n  module: {file: a.wasm, digest: " + digest + "}\n  # why\n  order: 1\n"},
		{"before the head", "spec:\n  module: {digest: '" + old + "'}\n" + policyHead, "spec:\n  module: {digest: " + digest + "}\n" + policyHead},
		{"document start", "# one\n---\n" + policyHead, "# one\n---\n" + policyHead + "spec:\n  module: {digest: " + digest + "}\n"},
		{"CRLF", strings.ReplaceAll(policyHead, "\n", "\r\n"), strings.ReplaceAll(policyHead, "\n", "\r\n") + "spec:\n  module: {digest: " + digest + "}\n"},
	} {
		t.Run(test.name, func(t *testing.T) {
			got, err := pinDigest([]byte(test.in), digest)
			if err != nil || string(got) != test.want {
				t.Errorf("want %q, got %q and %v", test.want, got, err)
			}
		})
	}
	got, err := pinDigest([]byte(policyHead+"spec:\n  module: {digest: "+old+"}\n"), "")
	if err != nil || string(got) != policyHead+"spec:\n  module: {}\n" {
		t.Errorf("want the digest gone, got %q and %v", got, err)
	}
}
