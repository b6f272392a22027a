// SPDX-License-Identifier: Apache-2.0

package policy

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/berth-scheduler/berth/abi"
)

const head = "apiVersion: berth.dev/v1alpha1\nkind: SchedulerPolicy\n"

func TestParseDefaults(t *testing.T) {
	got, err := ParseNamed([]byte(head), "team-pools")
	if err != nil {
		t.Fatal(err)
	}
	want := &Policy{
		APIVersion: APIVersion, Kind: Kind, Name: "team-pools",
		Mode: Enforce, Weight: 1, Order: 100, FailurePolicy: Fail, Limits: Limits{Memory: 64 << 20, Fuel: Fuel{Base: DefaultFuelBase, PerNode: DefaultFuelPerNode}, Log: DefaultLog, Module: 16 << 20, Table: 65536, Stack: 8 << 20, State: 1 << 20, Read: 1 << 20, Reasons: 16},
	}
	if diff := cmp.Diff(*want, *got, cmpopts.IgnoreUnexported(Policy{})); diff != "" {
		t.Errorf("-want +got\n%s", diff)
	}
	wantText := `{"apiVersion":"berth.dev/v1alpha1","kind":"SchedulerPolicy","metadata":{"name":"team-pools"},"spec":{"module":{},` +
		`"suspend":false,"mode":"Enforce","weight":1,"order":100,"failurePolicy":"Fail","match":{},` +
		`"limits":{"memory":"64Mi","fuel":{"base":5000000,"perNode":50000},"log":"16Ki",` +
		`"module":"16Mi","table":65536,"stack":"8Mi","state":"1Mi","read":"1Mi","reasons":16}}}`
	if diff := cmp.Diff(wantText, string(got.Effective())); diff != "" {
		t.Errorf("Effective: -want +got\n%s", diff)
	}
}

func TestParseAll(t *testing.T) {
	digest := "sha256:" + strings.Repeat("0a", 32)
	got, err := ParseNamed([]byte(head+`
metadata:
  name: cost
  namespace: berth-system
  labels: {app.kubernetes.io/part-of: pools}
  annotations: {example.com/Owner: "a team, its address"}
spec:
  module:
    file: cost.wasm.gz
    digest: `+digest+`
  suspend: true
  weight: 0
  order: -5
  mode: Shadow
  failurePolicy: Ignore
  failurePolicies: {postFilter: Fail, load: Fail}
  match:
    schedulerNames: [berth, "y"]
    namespaces: [a, b]
    namespaceSelector: {matchLabels: {tier: prod}}
    podSelector:
      matchLabels: {app: web}
      matchExpressions:
      - {key: tier, operator: NotIn, values: [test]}
  config:
    text: "no"
    int: 0x10
    float: 1.0
    none: null
    date: 2024-01-01
    list: [1, true, {a: b}]
  limits:
    memory: 128Mi
    fuel: {base: 1000, perNode: 0}
    log: 0
    module: 2Mi
    table: 6000
    stack: 1Mi
    state: 0
    read: 10Ki
    reasons: 1
  permissions: [{action: evict}, {resource: v1/namespaces}]
`), "ignored")
	if err != nil {
		t.Fatal(err)
	}
	want := &Policy{
		APIVersion: APIVersion, Kind: Kind,
		Name: "cost", Namespace: "berth-system",
		Labels:      map[string]string{"app.kubernetes.io/part-of": "pools"},
		Annotations: map[string]string{"example.com/Owner": "a team, its address"},
		Module:      Module{File: "cost.wasm.gz", Digest: digest},
		Suspend:     true, Mode: Shadow, Weight: 0, Order: -5, FailurePolicy: Ignore,
		FailurePolicies: map[string]FailurePolicy{"postFilter": Fail, "load": Fail},
		Match: Match{
			SchedulerNames: []string{"berth", "y"}, Namespaces: []string{"a", "b"},
			NamespaceSelector: &metav1.LabelSelector{MatchLabels: map[string]string{"tier": "prod"}},
			PodSelector: &metav1.LabelSelector{
				MatchLabels:      map[string]string{"app": "web"},
				MatchExpressions: []metav1.LabelSelectorRequirement{{Key: "tier", Operator: "NotIn", Values: []string{"test"}}},
			},
		},
		Config: map[string]any{
			"text": "no", "int": int64(16), "float": 1.0, "none": nil, "date": "2024-01-01",
			"list": []any{int64(1), true, map[string]any{"a": "b"}},
		},
		Limits:      Limits{Memory: 128 << 20, Fuel: Fuel{Base: 1000}, Module: 2 << 20, Table: 6000, Stack: 1 << 20, Read: 10 << 10, Reasons: 1},
		Permissions: []Permission{{Action: "evict"}, {Resource: "v1/namespaces"}},
	}
	if diff := cmp.Diff(*want, *got, cmpopts.IgnoreUnexported(Policy{})); diff != "" {
		t.Errorf("-want +got\n%s", diff)
	}
	if got.OnFailure(abi.PostFilter) != Fail || got.OnFailure(abi.Score) != Ignore || got.OnLoadFailure() != Fail {
		t.Errorf("OnFailure: postFilter %s, score %s, load %s", got.OnFailure(abi.PostFilter), got.OnFailure(abi.Score), got.OnLoadFailure())
	}
}

func TestParseRefuses(t *testing.T) {
	for _, test := range []struct{ name, in, want string }{
		{"empty", "", "policy.yaml: empty, want apiVersion: berth.dev/v1alpha1 and kind: SchedulerPolicy"},
		{"only a comment", "# nothing\n", "empty"},
		{"null", "~\n", "line 1: want an object, got null"},
		{"a list", "- a\n", "line 1: want an object, got a list"},
		{"not YAML", head + "spec:\n  match: {\n", "not YAML"},
		{"not YAML, with line", head + "spec:\n  a: b: c\n", "line 4: not YAML: mapping values"},
		{"not UTF-8", "a: \xff\n", "want UTF-8 text"},
		{"too long", strings.Repeat("#", MaxBytes+1), "want at most 262144 bytes, got 262145"},
		{"two documents", head + "---\n" + head, "line 3: want one document, got more"},
		{"other version", "apiVersion: berth.dev/v2\nkind: SchedulerPolicy\n", `line 1: apiVersion: want berth.dev/v1alpha1, got "berth.dev/v2"`},
		{"no kind", "apiVersion: berth.dev/v1alpha1\n", `kind: want SchedulerPolicy, got ""`},
		{"unknown field", head + "spec:\n  wieght: 3\n", `line 4: spec: unknown field "wieght", want one of module, suspend, mode, weight,`},
		{"unknown field inside", head + "spec:\n  match:\n    podSelectr: {}\n", `line 5: spec.match: unknown field "podSelectr", want one of schedulerNames, namespaces, namespaceSelector, podSelector`},
		{"field of a later version", head + "spec:\n  match: {matchConditions: []}\n", `unknown field "matchConditions"`},
		{"duplicate", head + "spec:\n  weight: 3\n  weight: 4\n", `line 5: spec: duplicate field "weight", first on line 4`},
		{"duplicate in config", head + "spec:\n  config: {a: {b: 1, b: 2}}\n", `spec.config.a: duplicate field "b"`},
		{"wrong case", head + "spec:\n  Weight: 3\n", `unknown field "Weight"`},
		{"string for int", head + "spec:\n  weight: '3'\n", `line 4: spec.weight: want a whole number, got string "3"`},
		{"float for int", head + "spec:\n  weight: 3.5\n", `spec.weight: want a whole number, got float 3.5`},
		{"int for string", head + "metadata: {name: 5}\n", `metadata.name: want a string, got int 5`},
		{"null for string", head + "metadata:\n  name:\n", `line 4: metadata.name: want a string, got null`},
		{"yes for bool", head + "spec:\n  suspend: yes\n", `spec.suspend: want true or false, got string "yes"`},
		{"object for list", head + "spec:\n  match: {namespaces: {a: b}}\n", `spec.match.namespaces: want a list, got an object`},
		{"string for list", head + "spec:\n  match: {namespaces: a}\n", `spec.match.namespaces: want a list, got string "a"`},
		{"null for object", head + "spec:\n  match:\n", `line 4: spec.match: want an object, got null`},
		{"int in list", head + "spec:\n  match: {namespaces: [a, 5]}\n", `spec.match.namespaces[1]: want a string, got int 5`},
		{"list as config", head + "spec:\n  config: [1]\n", `spec.config: want an object, got a list`},
		{"anchor", head + "spec:\n  config: &a {b: c}\n", `spec.config: anchors and aliases are not allowed`},
		{"alias", head + "spec:\n  config: {a: *b}\n", `not YAML: unknown anchor`},
		{"merge", head + "spec:\n  config: {<<: {a: b}}\n", `merge keys are not allowed`},
		{"tag", head + "spec:\n  config: {a: !!binary aGk=}\n", `tags are not allowed, got "!!binary"`},
		{"int as key", head + "spec:\n  config: {1: a}\n", `want a string as key, got int 1; quote it`},
		{"object as key", head + "spec:\n  config: {{a: b}: c}\n", `want a string as key`},
		{"control character in a key", head + "spec:\n  config: {\"a\\tb\": 1}\n", `without control characters`},
		{"ambiguous word", head + "spec:\n  config: {country: NO}\n", `spec.config.country: NO may mean a boolean or text`},
		{"infinity", head + "spec:\n  config: {a: [.inf]}\n", `spec.config.a[0]: want a finite number`},
		{"65 bits", head + "spec:\n  config: {a: 18446744073709551616}\n", `spec.config.a: int 18446744073709551616 doesn't fit 64 bits; quote it`},
		{"64 bits unsigned", head + "spec:\n  config: {a: 9223372036854775808}\n", `spec.config.a: int 9223372036854775808 doesn't fit 64 bits; quote it`},
		{"deep", head + "spec:\n  config: {a: " + strings.Repeat("[", 64) + strings.Repeat("]", 64) + "}\n", `spec.config: nested deeper than 64`},
		{"name", head + "metadata: {name: Team_Pools}\n", `line 3: metadata.name: want a DNS subdomain`},
		{"empty name", head + "metadata: {name: ''}\n", `metadata.name: want a DNS subdomain`},
		{"module", head + "spec:\n  module: {file: ../x.wasm}\n", `spec.module.file: want a key of the ConfigMap or a file next to policy.yaml, got "../x.wasm"`},
		{"empty module", head + "spec:\n  module: {file: ''}\n", `spec.module.file: want a key`},
		{"module twice", head + "spec:\n  module: {file: m.wasm, configMap: {name: m}}\n", `line 4: spec.module: want only one of file, configMap and image`},
		{"two places", head + "spec:\n  module: {image: r.example.com/p@sha256:" + strings.Repeat("0", 64) + ", configMap: {name: m}}\n", `line 4: spec.module: want only one of`},
		{"image by tag", head + "spec:\n  module: {image: r.example.com/p:v1}\n", `line 4: spec.module.image: want HOST/REPOSITORY@sha256:DIGEST, as berth push and berth pull print it, got "r.example.com/p:v1"`},
		{"image without a host", head + "spec:\n  module: {image: p@sha256:" + strings.Repeat("0", 64) + "}\n", `spec.module.image: want HOST/REPOSITORY@sha256:DIGEST`},
		{"image with half a digest", head + "spec:\n  module: {image: r.example.com/p@sha256:00}\n", `spec.module.image: want HOST/REPOSITORY@sha256:DIGEST`},
		{"empty image", head + "spec:\n  module: {image: ''}\n", `spec.module.image: want HOST/REPOSITORY@sha256:DIGEST`},
		{"signature", head + "spec:\n  module: {signature: cosign.sig}\n", `line 4: spec.module.signature: want base64 or a bundle of cosign, got "cosign.sig"`},
		{"module's ConfigMap", head + "spec:\n  module: {configMap: {name: M}}\n", `spec.module.configMap.name: want the name of a ConfigMap, got "M"`},
		{"no ConfigMap", head + "spec:\n  module: {configMap: {}}\n", `spec.module.configMap.name: want the name of a ConfigMap, got ""`},
		{"module's key", head + "spec:\n  module: {configMap: {name: m, key: ../x}}\n", `spec.module.configMap.key: want a key of the ConfigMap, got "../x"`},
		{"one part", head + "spec:\n  module: {configMap: {name: m, parts: 1}}\n", `spec.module.configMap.parts: want 2 to 32, got 1`},
		{"raw parts", head + "spec:\n  module: {configMap: {name: m, key: m.wasm, parts: 2}}\n", `spec.module.configMap.key: want a name that ends in .gz for a module in parts, got "m.wasm"`},
		{"digest", head + "spec:\n  module: {digest: sha256:ABC}\n", `spec.module.digest: want sha256: and 64 lower case hex digits, got "sha256:ABC"`},
		{"namespace", head + "metadata: {namespace: a.b}\n", `metadata.namespace: want the name of a namespace, got "a.b"`},
		{"label", head + "metadata: {labels: {example.com/team: a b}}\n", `metadata.labels.example.com/team: want at most 63 letters, digits, '-', '_' and '.', got "a b"`},
		{"label's key", head + "metadata: {labels: {a b: c}}\n", `metadata.labels.a b: want a key like example.com/team`},
		{"label that the scheduler reads elsewhere", head + "metadata: {labels: {berth.dev/suspend: ''}}\n", `metadata.labels.berth.dev/suspend: want it on the ConfigMap`},
		{"annotation that the scheduler reads elsewhere", head + "metadata: {annotations: {berth.dev/fallback-pod-selector: a}}\n", `metadata.annotations.berth.dev/fallback-pod-selector: want it on the ConfigMap`},
		{"number as label", head + "metadata: {labels: {a: 1}}\n", `metadata.labels.a: want a string, got int 1`},
		{"other metadata", head + "metadata: {uid: a}\n", `metadata: unknown field "uid", want one of name, namespace, labels, annotations`},
		{"status", head + "status: {}\n", `line 3: unknown field "status", want one of apiVersion, kind, metadata, spec`},
		{"weight", head + "spec:\n  weight: 101\n", `spec.weight: want 0 to 100, got 101`},
		{"order", head + "spec:\n  order: 1000001\n", `spec.order: want -1000000 to 1000000, got 1000001`},
		{"mode", head + "spec:\n  mode: Audit\n", `spec.mode: want Enforce or Shadow, got "Audit"`},
		{"failure policy", head + "spec:\n  failurePolicy: fail\n", `spec.failurePolicy: want Fail or Ignore, got "fail"`},
		{"failure policy of a point", head + "spec:\n  failurePolicies: {filter: no}\n", `spec.failurePolicies.filter: want Fail or Ignore, got "no"`},
		{"unknown point", head + "spec:\n  failurePolicies: {pre_filter: Fail}\n", `spec.failurePolicies: unknown extension point "pre_filter", want one of load, configure, preEnqueue,`},
		{"empty list", head + "spec:\n  match: {schedulerNames: []}\n", `spec.match.schedulerNames: an empty list matches nothing`},
		{"twice in a list", head + "spec:\n  match: {namespaces: [a, a]}\n", `spec.match.namespaces[1]: duplicate "a"`},
		{"bad namespace", head + "spec:\n  match: {namespaces: [a.b]}\n", `spec.match.namespaces[0]: want the name of a namespace, got "a.b"`},
		{"empty profile", head + "spec:\n  match: {schedulerNames: ['']}\n", `spec.match.schedulerNames[0]: want a schedulerName`},
		{"bad operator", head + "spec:\n  match: {podSelector: {matchExpressions: [{key: a, operator: Near}]}}\n", `spec.match.podSelector: "Near" is not a valid label selector operator`},
		{"bad operator for namespaces", head + "spec:\n  match: {namespaceSelector: {matchExpressions: [{key: a, operator: Near}]}}\n", `spec.match.namespaceSelector: "Near" is not a valid label selector operator`},
		{"bad label", head + "spec:\n  match: {podSelector: {matchLabels: {a: 'b c'}}}\n", `spec.match.podSelector: `},
		{"memory", head + "spec:\n  limits: {memory: 1Gi}\n", `spec.limits.memory: want 1Mi to 512Mi, got 1Gi`},
		{"memory in pages", head + "spec:\n  limits: {memory: 64M}\n", `spec.limits.memory: want a multiple of 64Ki, got 62500Ki`},
		{"memory as text", head + "spec:\n  limits: {memory: much}\n", `spec.limits.memory: want a quantity like 64Mi, got "much"`},
		{"memory as bool", head + "spec:\n  limits: {memory: true}\n", `spec.limits.memory: want a quantity like 64Mi, got bool true`},
		{"memory with a long exponent", head + "spec:\n  limits: {memory: '1e-9999999'}\n", `spec.limits.memory: want a quantity like 64Mi, got "1e-9999999"`},
		{"long path in config", head + "spec:\n  config: {" + strings.Repeat("k", 300) + ": {" + strings.Repeat("k", 300) + ": {a: yes}}}\n", `k...: yes may mean a boolean`},
		{"memory in milli", head + "spec:\n  limits: {memory: 1500m}\n", `spec.limits.memory: want a quantity in whole bytes, got "1500m"`},
		{"fuel", head + "spec:\n  limits: {fuel: {base: 0}}\n", `spec.limits.fuel.base: want 1 to 500000000, got 0`},
		{"fuel per node", head + "spec:\n  limits: {fuel: {perNode: -1}}\n", `spec.limits.fuel.perNode: want 0 to 5000000, got -1`},
		{"log", head + "spec:\n  limits: {log: 2Mi}\n", `spec.limits.log: want 0 to 1Mi, got 2Mi`},
		{"module size", head + "spec:\n  limits: {module: 17Mi}\n", `spec.limits.module: want 0 to 16Mi, got 17Mi`},
		{"table", head + "spec:\n  limits: {table: 65537}\n", `spec.limits.table: want 0 to 65536, got 65537`},
		{"stack", head + "spec:\n  limits: {stack: 1Ki}\n", `spec.limits.stack: want 64Ki to 8Mi, got 1Ki`},
		{"state", head + "spec:\n  limits: {state: 2Mi}\n", `spec.limits.state: want 0 to 1Mi, got 2Mi`},
		{"read", head + "spec:\n  limits: {read: -1}\n", `spec.limits.read: want 0 to 1Mi, got -1`},
		{"reasons", head + "spec:\n  limits: {reasons: 0}\n", `spec.limits.reasons: want 1 to 16, got 0`},
		{"action", head + "spec:\n  permissions: [{action: fly}]\n", `spec.permissions[0]: action: want one of activate, event, patch, bind, evict, reclaim, got "fly"`},
		{"resource", head + "spec:\n  permissions: [{resource: PodDisruptionBudget}]\n", `spec.permissions[0]: resource: want group/version/resource, or version/resource of the core group, got "PodDisruptionBudget"`},
		{"permission twice", head + "spec:\n  permissions: [{action: evict}, {resource: v1/namespaces}, {action: evict}]\n", `spec.permissions[2]: is given twice`},
		{"empty permission", head + "spec:\n  permissions: [{}]\n", `spec.permissions[0]: want either action or resource`},
	} {
		t.Run(test.name, func(t *testing.T) {
			p, err := Parse([]byte(test.in))
			if err == nil {
				t.Fatalf("want an error, got %s", p.Effective())
			}
			if !strings.Contains(err.Error(), test.want) {
				t.Errorf("want %q in\n%s", test.want, err)
			}
			if strings.Contains(err.Error(), "\n") || !strings.HasPrefix(err.Error(), "policy.yaml: ") {
				t.Errorf("want one line with the file's name, got %q", err)
			}
		})
	}
}

// A document whose fields are at the top level gets one line that says what to write,
// not an error for each field.
func TestParseFlat(t *testing.T) {
	const version = "apiVersion: berth.dev/v1alpha1\n"
	for in, want := range map[string]string{
		"kind: Policy\n": "line 2: want the form kind: SchedulerPolicy",
		"kind: Policy\nname: a\ndigest: b\nweight: 2\ngrants: []\n": "line 2: want the form kind: SchedulerPolicy, metadata: {name: ...}, spec: {digest: ..., weight: ..., grants: ...}",
		"kind: SchedulerPolicy\nmetadata: {name: a}\nweight: x\n":   "line 4: want the form spec: {weight: ...}",
	} {
		if _, err := Parse([]byte(version + in)); err == nil || err.Error() != "policy.yaml: "+want {
			t.Errorf("%q: want %s, got %v", in, want, err)
		}
	}
}

func TestParseReportsAll(t *testing.T) {
	_, err := Parse([]byte(head + "metadata: {name: Q}\nspec:\n  weight: 1000\n  foo: 1\n  mode: x\n  order: a\n  bar: 2\n"))
	var problems Problems
	if !errors.As(err, &problems) {
		t.Fatalf("want Problems, got %v", err)
	}
	var lines []int
	for _, p := range problems {
		lines = append(lines, p.Line)
	}
	if diff := cmp.Diff([]int{3, 5, 6, 7, 8, 9}, lines); diff != "" {
		t.Errorf("lines: -want +got\n%s\n%v", diff, err)
	}
	if !strings.HasSuffix(err.Error(), "; and 1 more") {
		t.Errorf("want the first five and a count, got %v", err)
	}
}

func TestHash(t *testing.T) {
	parse := func(in string) *Policy {
		t.Helper()
		if in != "" && !strings.HasPrefix(in, "metadata") {
			in = "spec: {" + in + "}\n"
		}
		p, err := ParseNamed([]byte(head+in), "p")
		if err != nil {
			t.Fatal(err)
		}
		return p
	}
	base := parse("config: {a: 1, b: 2}")
	for _, test := range []struct {
		name, in string
		equal    bool
	}{
		{"order of keys and defaults", "weight: 1, config: {b: 2, a: 1}", true},
		{"its own name", "metadata: {name: p}\nspec: {config: {a: 1, b: 2}} # same\n", true},
		{"what only tools read", "metadata: {namespace: n, labels: {a: b}, annotations: {c: d}}\nspec: {config: {a: 1, b: 2}}\n", true},
		{"same memory", "limits: {memory: 65536Ki}, config: {a: 1, b: 2}", true},
		{"empty things", "module: {}, match: {podSelector: {}}, failurePolicies: {}, permissions: [], config: {a: 1, b: 2}", true},
		{"float for int", "config: {a: 1.0, b: 2}", false},
		{"other name", "metadata: {name: q}\nspec: {config: {a: 1, b: 2}}\n", false},
		{"suspended", "suspend: true, config: {a: 1, b: 2}", false},
		{"no config", "", false},
	} {
		t.Run(test.name, func(t *testing.T) {
			if got := base.Equal(parse(test.in)); got != test.equal {
				t.Errorf("Equal: want %t, got %t", test.equal, got)
			}
		})
	}
	if (*Policy)(nil).Equal(base) || base.Equal(nil) || !(*Policy)(nil).Equal(nil) {
		t.Error("nil equals only nil")
	}
}

func FuzzParse(f *testing.F) {
	f.Add([]byte(head))
	f.Add([]byte(head + "spec:\n  config: {a: [1, 1.0, -0.0, 1e21, x, null, \"\\x85\\u2028\\uFEFF\"], \"<<\": \"<&>\"}\n"))
	f.Add([]byte(head + "spec:\n  match: {podSelector: {matchExpressions: [{key: a, operator: Exists}]}}\n  limits: {memory: 1.5Gi}\n"))
	f.Add([]byte(head + "? [a, b]\n: c\n"))
	f.Add([]byte(head + "spec:\n  config: &x {a: *x}\n"))
	f.Fuzz(func(t *testing.T, data []byte) {
		p, err := Parse(data)
		if err != nil {
			if strings.ContainsAny(err.Error(), "\n\r") {
				t.Errorf("want one line, got %q", err)
			}
			return
		}
		again, err := Parse(p.Effective())
		if err != nil {
			t.Fatalf("effective policy is refused: %v\n%s", err, p.Effective())
		}
		if !p.Equal(again) {
			t.Errorf("effective policy differs:\n%s\n%s", p.Effective(), again.Effective())
		}
	})
}

// A match is compared with the pods of others, and indexed whenever any policy changes.
func TestLongMatch(t *testing.T) {
	list := func(format string, n int) string {
		items := make([]string, n)
		for i := range items {
			items[i] = fmt.Sprintf(format, i)
		}
		return "[" + strings.Join(items, ", ") + "]"
	}
	for want, match := range map[string]func(more int) string{
		"namespaces: want at most 1000 names": func(more int) string { return "namespaces: " + list("n%d", MaxMatched+more) },
		"podSelector: want at most 1000 values": func(more int) string {
			return "podSelector: {matchLabels: {a: b}, matchExpressions: [{key: k, operator: NotIn, values: " + list("v%d", MaxMatched-1+more) + "}]}"
		},
		"namespaceSelector: want at most 64 requirements": func(more int) string {
			return "namespaceSelector: {matchExpressions: " + list("{key: k%d, operator: DoesNotExist}", MaxRequirements+more) + "}"
		},
	} {
		for more := range 2 {
			_, err := Parse([]byte(head + "spec:\n  match: {" + match(more) + "}\n"))
			if more == 0 && err != nil || more == 1 && (err == nil || !strings.Contains(err.Error(), want)) {
				t.Errorf("%s: %d beyond the limit: got %v", want, more, err)
			}
		}
	}
}

// The parser must not see the directive, wherever a line may begin.
func TestTagDirective(t *testing.T) {
	for _, before := range []string{"", "\ufeff", "#\n", "#\r", "#\u0085", "#\u2028", "#\u2029", head + "...\n"} {
		if _, err := Parse([]byte(before + "%TAG ! long\n---\n[!a ]")); err == nil || !strings.Contains(err.Error(), "got a %TAG directive") {
			t.Errorf("after %q: want the directive refused, got %v", before, err)
		}
	}
}

func TestCommentLines(t *testing.T) {
	for _, line := range []string{"#\n", "  # x\r\n", "#\u2028"} {
		comments := strings.Repeat(line, MaxCommentLines)
		if _, err := ParseNamed([]byte(comments+head), "p"); err != nil {
			t.Errorf("%q at the limit: %v", line, err)
		}
		if _, err := Parse([]byte(comments + line + head)); err == nil || !strings.Contains(err.Error(), "lines of comments") {
			t.Errorf("%q above the limit: want the comments refused, got %v", line, err)
		}
	}
}

// A config that can't be read doesn't keep the rest of the file from taking rights back.
func TestWithoutConfig(t *testing.T) {
	for name, c := range map[string]struct {
		spec     map[string]any
		readable bool
	}{
		"a long key in config": {map[string]any{"suspend": true, "config": map[string]any{"a": map[string]any{strings.Repeat("k", maxKey+1): "x"}}}, true},
		"a list as config":     {map[string]any{"suspend": true, "config": []any{}}, true},
		"also another field":   {map[string]any{"suspend": true, "config": []any{}, "weight": "x"}, false},
		"a misspelled config":  {map[string]any{"suspend": true, "configs": []any{}}, false},
	} {
		p, _, err := ParseResource("p", c.spec)
		if rules := WithoutConfig(err); p != nil || !errors.As(err, new(Problems)) || (rules != nil) != c.readable || c.readable && !rules.Suspend {
			t.Errorf("%s: want problems, and rules: %t, got %v and %v", name, c.readable, err, rules)
		}
	}
}
