// SPDX-License-Identifier: Apache-2.0

package policy

import (
	"bytes"
	"encoding/json"
	"maps"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/yaml"

	"github.com/berth-scheduler/berth/host/hosttest/reference"
)

const crdFile = "../../config/chart/crds/schedulerpolicies.yaml"

// TestResourceDefinition compares the CustomResourceDefinition to the structs, their doc
// comments, and what Parse checks.
func TestResourceDefinition(t *testing.T) {
	crd, err := runtime.DefaultUnstructuredConverter.ToUnstructured(definition(t))
	if err != nil {
		t.Fatal(err)
	}
	delete(crd, "status") // is the API server's
	text, err := yaml.Marshal(crd)
	if err != nil {
		t.Fatal(err)
	}
	want := "# SPDX-License-Identifier: Apache-2.0\n#\n# Written by: go test ./host/policy -run TestResourceDefinition -update\n" + string(text)
	if *reference.Update {
		if err := os.WriteFile(crdFile, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	got, err := os.ReadFile(crdFile)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(want, string(got)); diff != "" {
		t.Errorf("run with -update to write it again; -want +got\n%s", diff)
	}
}

func definition(t *testing.T) *apiextensionsv1.CustomResourceDefinition {
	s := schemas{t, reference.Comments(t, "policy.go")}
	maps.Copy(s.comments, reference.Comments(t, "resource.go"))
	status := s.of("status", reflect.TypeFor[Status]())
	status.Description = "What the scheduler reports. Nobody else writes it."
	// Until the scheduler has looked at a new policy, tools must not take it for ready.
	status.Default = &apiextensionsv1.JSON{Raw: []byte(`{"observedGeneration":-1}`)}
	spec := s.of("spec", reflect.TypeFor[Spec]())
	spec.Description = s.comments["Policy.Spec"]
	condition := func(kind, field string) string {
		return `.status.conditions[?(@.type=="` + kind + `")].` + field
	}
	return &apiextensionsv1.CustomResourceDefinition{
		APIVersion: "apiextensions.k8s.io/v1", Kind: "CustomResourceDefinition",
		Name: Resource.GroupResource().String(),
		Spec: apiextensionsv1.CustomResourceDefinitionSpec{
			Group: Resource.Group,
			Scope: apiextensionsv1.NamespaceScoped,
			Names: apiextensionsv1.CustomResourceDefinitionNames{
				Kind: Kind, ListKind: Kind + "List", Plural: Resource.Resource, Singular: strings.ToLower(Kind),
				ShortNames: []string{"spol"}, Categories: []string{"berth"},
			},
			Versions: []apiextensionsv1.CustomResourceDefinitionVersion{{
				Name: Resource.Version, Served: true, Storage: true,
				Subresources: &apiextensionsv1.CustomResourceSubresources{Status: &apiextensionsv1.CustomResourceSubresourceStatus{}},
				AdditionalPrinterColumns: []apiextensionsv1.CustomResourceColumnDefinition{
					{Name: "Ready", Type: "string", JSONPath: condition(Ready, "status"), Description: "whether some version decides"},
					{Name: "UpToDate", Type: "string", JSONPath: condition(UpToDate, "status"), Description: "whether the newest version decides"},
					{Name: "Reason", Type: "string", JSONPath: condition(UpToDate, "reason")},
					{Name: "Version", Type: "string", JSONPath: ".status.version", Description: "what the active module says of itself"},
					{Name: "Age", Type: "date", JSONPath: ".metadata.creationTimestamp"},
					{Name: "Digest", Type: "string", JSONPath: ".status.digest", Priority: 1},
					{Name: "Message", Type: "string", JSONPath: condition(UpToDate, "message"), Priority: 1},
				},
				Schema: &apiextensionsv1.CustomResourceValidation{OpenAPIV3Schema: &apiextensionsv1.JSONSchemaProps{
					Type:        "object",
					Description: "A policy of the scheduler: a WebAssembly module, and how it is used.",
					Required:    []string{"spec"},
					Properties: map[string]apiextensionsv1.JSONSchemaProps{
						"apiVersion": {Type: "string"}, "kind": {Type: "string"}, "metadata": {Type: "object"},
						"spec": *spec, "status": *status,
					},
				}},
			}},
		},
	}
}

// What the API server can refuse at once, by field. All else the scheduler checks.
var (
	required = map[string][]string{
		"spec":                     {"module"},
		"spec.module.configMap":    {"name"},
		"spec.dataSets":            {"name"},
		"spec.dataSets.prometheus": {"url", "query"},
		"status.conditions":        {"type", "status", "lastTransitionTime", "reason", "message"},
		"spec.match.podSelector.matchExpressions": {"key", "operator"},
	}
	patterns = map[string]string{
		"spec.module.digest":        digestForm.String(),
		"spec.module.image":         "@sha256:[0-9a-f]{64}$",
		"spec.permissions.resource": resourceForm.String(),
	}
	enums = map[string][]string{
		"spec.mode":               {string(Enforce), string(Shadow)},
		"spec.failurePolicy":      {string(Fail), string(Ignore)},
		"spec.failurePolicies":    {string(Fail), string(Ignore)}, // of its values
		"spec.permissions.action": grantedActions(),
	}
	rules = map[string]apiextensionsv1.ValidationRule{
		"spec.module":      {Rule: "has(self.configMap) != has(self.image)", Message: "want either configMap or image"},
		"spec.permissions": {Rule: "has(self.action) != has(self.resource)", Message: "want either action or resource"},
		"spec.dataSets":    {Rule: "has(self.nodeMetrics) != has(self.prometheus)", Message: "want either nodeMetrics or prometheus"},
	}
	// A custom resource has no files beside it.
	leftOut = []string{"spec.module.file"}
)

// schemas makes schemas of types.
type schemas struct {
	t        *testing.T
	comments map[string]string
}

func (s schemas) of(path string, typ reflect.Type) *apiextensionsv1.JSONSchemaProps {
	out := &apiextensionsv1.JSONSchemaProps{}
	switch typ {
	case bytesType:
		out.XIntOrString = true
		return out
	case configType:
		out.Type, out.XPreserveUnknownFields = "object", new(true)
		return out
	case reflect.TypeFor[metav1.Time]():
		out.Type, out.Format = "string", "date-time"
		return out
	}
	texts := func(list []string) (values []apiextensionsv1.JSON) {
		for _, text := range list {
			raw, _ := json.Marshal(text) // a string has JSON
			values = append(values, apiextensionsv1.JSON{Raw: raw})
		}
		return values
	}
	switch typ.Kind() {
	case reflect.Pointer:
		return s.of(path, typ.Elem())
	case reflect.String:
		out.Type, out.Pattern, out.Enum = "string", patterns[path], texts(enums[path])
	case reflect.Bool:
		out.Type = "boolean"
	case reflect.Int64:
		out.Type, out.Format = "integer", "int64"
		if r, ok := ranges[path]; ok {
			out.Minimum, out.Maximum = new(float64(r[0])), new(float64(r[1]))
		}
	case reflect.Map:
		out.Type, out.AdditionalProperties = "object", &apiextensionsv1.JSONSchemaPropsOrBool{Allows: true, Schema: s.of(path, typ.Elem())}
	case reflect.Slice:
		out.Type, out.Items = "array", &apiextensionsv1.JSONSchemaPropsOrArray{Schema: s.of(path, typ.Elem())}
	case reflect.Struct:
		out.Type, out.Required, out.Properties = "object", required[path], map[string]apiextensionsv1.JSONSchemaProps{}
		if rule, ok := rules[path]; ok {
			out.XValidations = apiextensionsv1.ValidationRules{rule}
		}
		for f := range typ.Fields() {
			field := join(path, fieldName(f))
			if fieldName(f) == "" || slices.Contains(leftOut, field) {
				continue
			}
			inner := s.of(field, f.Type)
			if inner.Description = s.comments[typ.Name()+"."+f.Name]; inner.Description == "" && typ.PkgPath() == reflect.TypeFor[Policy]().PkgPath() {
				s.t.Errorf("%s.%s has no doc comment", typ.Name(), f.Name)
			}
			out.Properties[fieldName(f)] = *inner
		}
	default:
		s.t.Fatalf("%s: no schema for %s", path, typ)
	}
	return out
}

// A custom resource is read as a policy.yaml is, and says the same.
func TestParseResource(t *testing.T) {
	written, err := Parse([]byte(head + "metadata: {name: p}\nspec:\n  module: {configMap: {name: m}}\n  limits: {memory: 32Mi}\n  config: {a: 1.5, b: [x, 2], \"no\": \"yes\"}\n"))
	if err != nil {
		t.Fatal(err)
	}
	spec := map[string]any{
		"module": map[string]any{"configMap": map[string]any{"name": "m"}},
		"limits": map[string]any{"memory": "32Mi"},
		"config": map[string]any{"a": 1.5, "b": []any{"x", int64(2)}, "no": "yes"},
	}
	got, text, err := ParseResource("p", spec)
	if err != nil || !got.Equal(written) {
		t.Errorf("want %s, got %s, %v", written.Effective(), text, err)
	}
	if again, err := Parse(text); err != nil || !again.Equal(written) || bytes.ContainsRune(text, '\n') {
		t.Errorf("want a text that is read as the same policy, got %s, %v", text, err)
	}
	for _, test := range []struct {
		name string
		spec any
		want string
	}{
		{"unknown field", map[string]any{"wieght": int64(1)}, `spec: unknown field "wieght", want one of`},
		{"no module", map[string]any{}, "spec.module: want configMap or image, got none"},
		{"nothing", nil, "spec: want an object, got null"},
	} {
		if _, _, err := ParseResource("p", test.spec); err == nil || !strings.HasPrefix(err.Error(), test.want) {
			t.Errorf("%s: want %q, got %v", test.name, test.want, err)
		}
	}
}
