// SPDX-License-Identifier: Apache-2.0

package config

import (
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

// value is an entry of the chart's values.yaml that has a description.
type value struct {
	path        string // from the root, with dots
	description string
	standard    any
}

type schema = map[string]any

// narrower is what a value's schema says in addition to its type.
var narrower = map[string]schema{
	"image.pullPolicy": {"enum": []string{"Always", "IfNotPresent", "Never"}},
	"replicaCount":     {"minimum": 1},
	"profiles": {"minItems": 1, "items": schema{
		"type": "object", "required": []string{"schedulerName"},
		"properties": schema{"schedulerName": schema{"type": "string", "minLength": 1}, "plugins": schema{"type": "object"}, "pluginConfig": schema{"type": "array"}},
	}},
	// The chart sets these itself; a field that is there twice would stop the scheduler.
	"pluginArgs":      without("apiVersion", "kind", "policyNamespace", "stateNamespace"),
	"schedulerConfig": without("apiVersion", "kind", "leaderElection", "profiles"),
	"leaderElection":  {"propertyNames": schema{"enum": []string{"leaseDuration", "renewDeadline", "retryPeriod"}}},
	"policies":        {"additionalProperties": schema{"type": "object", "required": []string{"module"}}},
}

func without(fields ...string) schema {
	none := schema{}
	for _, field := range fields {
		none[field] = false
	}
	return schema{"properties": none}
}

// valuesOf walks a mapping of values.yaml. An entry with a comment above it is a value;
// one without is a group of values.
func valuesOf(t *testing.T, path string, mapping *yaml.Node) (values []value, properties schema) {
	t.Helper()
	properties = schema{}
	for i := 0; i+1 < len(mapping.Content); i += 2 {
		key, node := mapping.Content[i], mapping.Content[i+1]
		v := value{path: strings.TrimPrefix(path+"."+key.Value, ".")}
		for line := range strings.Lines(key.HeadComment) {
			v.description += " " + strings.TrimSpace(strings.TrimPrefix(line, "#"))
		}
		v.description = strings.TrimSpace(v.description)
		if v.description == "" {
			if node.Kind != yaml.MappingNode {
				t.Errorf("%s: want a comment above it", v.path)
				continue
			}
			below, inner := valuesOf(t, v.path, node)
			values = append(values, below...)
			properties[key.Value] = schema{"type": "object", "additionalProperties": false, "properties": inner}
			continue
		}
		if err := node.Decode(&v.standard); err != nil {
			t.Fatalf("%s: %v", v.path, err)
		}
		properties[key.Value] = schemaOf(t, v)
		values = append(values, v)
	}
	return values, properties
}

func schemaOf(t *testing.T, v value) schema {
	t.Helper()
	s := schema{"description": v.description}
	switch v.standard.(type) {
	case string:
		s["type"] = "string"
	case bool:
		s["type"] = "boolean"
	case int:
		s["type"] = "integer"
	case []any:
		s["type"] = "array"
	case map[string]any:
		s["type"] = "object"
	default:
		t.Errorf("%s: got a default of type %T", v.path, v.standard)
	}
	maps.Copy(s, narrower[v.path])
	return s
}

// The schema and the README's table of values are made of values.yaml.
func TestValues(t *testing.T) {
	var document yaml.Node
	if err := yaml.Unmarshal(read(t, filepath.Join(chartDir, "values.yaml")), &document); err != nil {
		t.Fatal(err)
	}
	values, properties := valuesOf(t, "", document.Content[0])
	properties["global"] = schema{"type": "object"} // Helm adds it where the chart is part of another
	text, err := json.MarshalIndent(schema{
		"$schema": "http://json-schema.org/draft-07/schema#",
		"type":    "object", "additionalProperties": false, "properties": properties,
	}, "", "  ")
	if err != nil {
		t.Fatal(err)
	}
	same(t, filepath.Join(chartDir, "values.schema.json"), string(text)+"\n")

	var table strings.Builder
	table.WriteString("| value | default | meaning |\n|---|---|---|\n")
	described := map[string]bool{}
	for _, v := range values {
		described[v.path] = true
		standard, err := json.Marshal(v.standard)
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprintf(&table, "| `%s` | `%s` | %s |\n", v.path, standard, v.description)
	}
	for path := range narrower {
		if !described[path] {
			t.Errorf("%s: want it in values.yaml", path)
		}
	}
	file := filepath.Join(chartDir, "README.md")
	page := string(read(t, file))
	begin, end := strings.Index(page, "| value |"), strings.LastIndex(page, "|\n")+2
	if begin < 0 {
		t.Fatalf("%s: want a table of values", file)
	}
	same(t, file, page[:begin]+table.String()+page[end:])
}
