// SPDX-License-Identifier: Apache-2.0

package policy

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
	"testing"
)

type (
	object = map[string]any
	list   = []any
)

func TestCheckConfig(t *testing.T) {
	of := func(properties object) object {
		return object{"type": "object", "properties": properties, "additionalProperties": false}
	}
	text := object{"type": "string"}
	for _, test := range []struct {
		name   string
		schema any
		config object
		want   string // empty: accepted
	}{
		{"no schema, no config", nil, nil, ""},
		{"no schema", nil, object{"a": int64(1)}, "config: want none, the module takes no config, got 1 fields"},
		{"no config", of(nil), nil, ""},
		{"right", of(object{"pools": object{"type": "object", "additionalProperties": text}}), object{"pools": object{"a": "gold"}}, ""},
		{"unknown field", of(object{"pool": text}), object{"pol": "x"}, "config.pol: unknown field, want one of pool"},
		{"unknown field inside", of(object{"a": of(nil)}), object{"a": object{"b": nil}}, "config.a.b: unknown field"},
		{"unknown field in a list", of(object{"a": object{"type": "array", "items": of(object{"x": text, "y": text})}}), object{"a": list{object{"z": "1"}}}, "unknown field, want one of x, y"},
		{"unknown field in a map", of(object{"a": object{"type": "object", "additionalProperties": of(object{"x": text})}}), object{"a": object{"k": object{"z": "1"}}}, "config.a.k.z: unknown field, want one of x"},
		{"missing", object{"type": "object", "required": list{"pools"}}, nil, "config.pools: missing"},
		{"type", of(object{"a": text}), object{"a": int64(1)}, "config.a: want string, got integer"},
		{"type in a list", of(object{"a": object{"type": "array", "items": text}}), object{"a": list{"x", true}}, "config.a[1]: want string, got boolean"},
		{"type in a map", of(object{"a": object{"type": "object", "additionalProperties": text}}), object{"a": object{"x.y": list{}}}, "config.a.x.y: want string, got array"},
		{"null", of(object{"a": text}), object{"a": nil}, "config.a: want string, got null"},
		{"nullable", of(object{"a": object{"type": "string", "nullable": true}}), object{"a": nil}, ""},
		{"one of two types", of(object{"a": object{"type": list{"string", "integer"}}}), object{"a": int64(1)}, ""},
		{"whole float for integer", of(object{"a": object{"type": "integer"}}), object{"a": 1.0}, ""},
		{"float for integer", of(object{"a": object{"type": "integer"}}), object{"a": 1.5}, "config.a: want integer, got number"},
		{"integer for number", of(object{"a": object{"type": "number"}}), object{"a": int64(1)}, ""},
		{"enum", of(object{"a": object{"type": "string", "enum": list{"x", "y"}}}), object{"a": "z"}, `config.a: want one of "x", "y", got "z"`},
		{"enum of numbers", of(object{"a": object{"type": "integer", "enum": list{int64(1), int64(2)}}}), object{"a": int64(2)}, ""},
		{"maximum", of(object{"a": object{"type": "integer", "maximum": int64(100)}}), object{"a": int64(101)}, "config.a: want less than or equal to 100, got 101"},
		{"exclusive minimum", of(object{"a": object{"type": "number", "minimum": int64(0), "exclusiveMinimum": true}}), object{"a": 0.0}, "config.a: want greater than 0, got 0"},
		{"multiple", of(object{"a": object{"type": "integer", "multipleOf": int64(5)}}), object{"a": int64(7)}, "config.a: want a multiple of 5, got 7"},
		{"pattern", of(object{"a": object{"type": "string", "pattern": "^[a-z]+$"}}), object{"a": "A"}, `config.a: want text that matches '^[a-z]+$', got "A"`},
		{"pattern with a colon", of(object{"a": object{"pattern": "a: b|^c"}}), object{"a": "x: c"}, `config.a: want text that matches 'a: b|^c', got "x: c"`},
		{"pattern of no text", object{"type": "object", "additionalProperties": object{"pattern": "x"}}, object{"a": int64(1), "b": list{"y"}, "c": nil, "d": object{}, "e": 0.5, "f": true}, ""},
		{"pattern and a wrong type", of(object{"a": object{"type": "string", "pattern": "x"}}), object{"a": list{}}, "config.a: want string, got array"},
		{"pattern and a format", of(object{"a": object{"format": "duration", "pattern": "s$"}}), object{"a": "xs"}, `config.a: want duration, got "xs"`},
		{"pattern in a list", of(object{"a": object{"items": object{"pattern": "x"}}}), object{"a": list{"x", "y"}}, `config.a[1]: want text that matches 'x', got "y"`},
		{"pattern in a map", object{"type": "object", "additionalProperties": object{"pattern": "x"}}, object{"a": "y"}, `config.a: want text that matches 'x', got "y"`},
		{"second pattern", of(object{"a": object{"oneOf": list{object{"pattern": "x"}, object{"pattern": "y"}}}}), object{"a": "y"}, ""},
		{"number or pattern", of(object{"a": object{"anyOf": list{object{"type": "integer", "maximum": int64(100)}, object{"type": "string", "pattern": "%$"}}}}), object{"a": int64(200)}, "config.a: want less than or equal to 100, got 200"},
		{"pattern or number", of(object{"a": object{"anyOf": list{object{"type": "string", "pattern": "%$"}, object{"type": "integer", "maximum": int64(100)}}}}), object{"a": "5"}, `config.a: want text that matches '%$', got "5"`},
		{"forbidden pattern", of(object{"a": object{"not": object{"pattern": "x"}}}), object{"a": "y"}, ""},
		{"all of", of(object{"a": object{"allOf": list{text, object{"pattern": "x"}}}}), object{"a": "y"}, `config.a: want text that matches 'x', got "y"`},
		{"too short", of(object{"a": object{"type": "string", "minLength": int64(1)}}), object{"a": ""}, `config.a: want at least 1 chars long, got ""`},
		{"too many items", of(object{"a": object{"type": "array", "maxItems": int64(1)}}), object{"a": list{int64(1), int64(2)}}, "config.a: want at most 1 items, got 2"},
		{"too few properties", object{"type": "object", "minProperties": int64(1)}, nil, "config: want at least 1 properties, got 0"},
		{"format", of(object{"a": object{"type": "string", "format": "duration"}}), object{"a": "soon"}, `config.a: want duration, got "soon"`},
		{"one of", of(object{"a": object{"oneOf": list{text, object{"type": "integer"}}}}), object{"a": true}, "one and only one schema (oneOf)"},
		{"several", of(object{"a": text, "b": text}), object{"b": true, "a": true}, "config.a: want string, got boolean; config.b: want string, got boolean"},
		{"many values", of(object{"a": object{"type": "array"}}), object{"a": make(list, MaxConfigValues)}, "config: want at most 16384 values, got 16386"},
	} {
		t.Run(test.name, func(t *testing.T) {
			err := CheckConfig(test.schema, test.config)
			switch {
			case test.want == "" && err != nil:
				t.Fatalf("want no error, got %v", err)
			case test.want != "" && (err == nil || !strings.Contains(err.Error(), test.want)):
				t.Fatalf("want %s, got %v", test.want, err)
			}
			if err != nil && (strings.Contains(err.Error(), "\n") || strings.Contains(err.Error(), "allOf")) {
				t.Errorf("want one line with the causes, got %q", err)
			}
			if problems := (Problems)(nil); err != nil && !errors.As(err, &problems) {
				t.Errorf("want Problems, got %T", err)
			}
		})
	}
}

// A schema can't multiply the work for a small config, and an ordinary one takes a large config.
func TestChecksBounded(t *testing.T) {
	var names, numbers list
	for i := range 500 {
		names, numbers = append(names, fmt.Sprint("n", i)), append(numbers, int64(i))
	}
	for name, test := range map[string]struct {
		items   object
		item    any
		n       int
		refused bool
	}{
		"missing fields":    {object{"required": names}, object{}, 40, true},
		"alternatives":      {object{"allOf": slices.Repeat(list{object{"type": "string"}}, 500)}, object{}, 40, true},
		"unknown values":    {object{"type": "string", "enum": names}, "x", 40, true},
		"known names":       {object{"type": "string", "enum": names}, "n0", 10_000, false},
		"known numbers":     {object{"type": "integer", "enum": numbers}, int64(1), 10_000, false},
		"fields that exist": {object{"required": list{"a"}}, object{"a": true}, 8000, false},
	} {
		schema := object{"type": "object", "properties": object{"pools": object{"items": test.items}}}
		err := CheckConfig(schema, object{"pools": slices.Repeat(list{test.item}, test.n)})
		if (err != nil) != test.refused || err != nil && !strings.Contains(err.Error(), "missing fields to check") {
			t.Errorf("%s: want it refused: %t, got %v", name, test.refused, err)
		}
	}
}

// Thousands of errors are listed, unless they are deep in the config. A right config may be as deep.
func TestErrorsBounded(t *testing.T) {
	const tooMany = "steps to collect errors"
	for name, test := range map[string]struct {
		items    object
		depth, n int
		want     string
	}{
		"flat":      {object{"type": "string"}, 1, 2000, "and 1995 more"},
		"deep":      {object{"type": "string"}, 58, 2000, tooMany},
		"forbidden": {object{"not": object{}}, 58, 2000, tooMany},
		"right":     {object{"type": "integer"}, 58, 10_000, ""},
		"summaries": {object{"anyOf": list{object{"allOf": list{object{"anyOf": list{object{"type": "string"}}}}}}}, 52, 1000, tooMany},
		"one of":    {object{"oneOf": list{object{"type": "string"}, object{"type": "integer"}}}, 2, 4000, ""},
		"any of":    {object{"anyOf": list{object{"type": "string"}, object{"type": "integer"}}}, 58, 4000, ""},
	} {
		var schema, config any = object{"items": test.items}, slices.Repeat(list{int64(1)}, test.n)
		for range test.depth {
			schema, config = object{"type": "object", "additionalProperties": schema}, object{strings.Repeat("k", 100): config}
		}
		if err := CheckConfig(schema, config.(object)); (err == nil) != (test.want == "") || err != nil && !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: want the error %q, got %v", name, test.want, err)
		}
	}
}

// The library builds a path for each field of the schema, also if an object lacks it.
func TestNamesBounded(t *testing.T) {
	fields := object{}
	for i := range 450 {
		fields[fmt.Sprint("f", i)] = object{}
	}
	schema := object{"type": "object", "additionalProperties": object{"items": object{"properties": fields}}}
	for path, refused := range map[int]bool{100: false, 10_000: true} {
		err := CheckConfig(schema, object{strings.Repeat("k", path): slices.Repeat(list{object{}}, 1000)})
		if (err != nil) != refused || refused && !strings.Contains(err.Error(), "fields of the schema to look for") {
			t.Errorf("path of %d bytes: want it refused: %t, got %v", path, refused, err)
		}
	}
}

// Each alternative writes the path into its errors, and goes through all fields.
func TestAlternativesBounded(t *testing.T) {
	alternatives := object{"anyOf": append(slices.Repeat(list{object{"type": "string"}}, 400), object{})}
	schema := object{"type": "object", "additionalProperties": alternatives}
	if err := CheckConfig(schema, object{strings.Repeat("k", 250_000): true}); err == nil || !strings.Contains(err.Error(), "to look for") {
		t.Errorf("want a long path refused, got %.200v", err)
	}
	fields := object{}
	for i := range 1000 {
		fields[fmt.Sprint("k", i)] = true
	}
	schema = object{"type": "object", "allOf": slices.Repeat(list{object{"type": "object", "enum": list{int64(1)}}}, 100)}
	if n := testing.AllocsPerRun(1, func() { _ = CheckConfig(schema, fields) }); n > 100_000 {
		t.Errorf("want no allocation for each field and alternative, got %v", n)
	}
}

func TestAllowedFieldsAreNoErrors(t *testing.T) {
	fields := object{}
	for i := range 16_000 {
		fields[fmt.Sprint("k", i)] = true
	}
	if err := CheckConfig(object{"type": "object", "additionalProperties": true}, fields); err != nil {
		t.Error(err)
	}
}

func TestMatchingBounded(t *testing.T) {
	for pattern, want := range map[string]string{
		`^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?(\.[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)*$`: "",
		strings.Repeat(`(?:.?){1000}`, 16) + `\x00`:                                   "steps to match texts",
	} {
		schema := object{"type": "object", "properties": object{"nodes": object{"items": object{"pattern": pattern}}}}
		err := CheckConfig(schema, object{"nodes": slices.Repeat(list{"ip-10-0-0-1.eu-west-1.compute.internal"}, 5000)})
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: want the error %q, got %v", pattern, want, err)
		}
	}
}

// Patterns of few steps can still be slow to parse, and their errors large.
func TestSimplePatternsBounded(t *testing.T) {
	for pattern, want := range map[string]string{
		"[" + strings.Repeat(`\pC`, 80) + `\s\S]`: "steps in all",
		strings.Repeat(`\PC`, 80) + "(":           "steps in all",
		"y":                                       "steps to match texts",
	} {
		schema := object{"type": "object", "additionalProperties": object{"allOf": slices.Repeat(list{object{"pattern": pattern}}, 100)}}
		var problems Problems
		errors.As(CheckConfig(schema, object{"a": strings.Repeat("x", 100_000)}), &problems)
		if !slices.ContainsFunc(problems, func(p Problem) bool { return strings.Contains(p.Message, want) }) {
			t.Errorf("%.20s: want the error %q, got %.200v", pattern, want, problems)
		}
	}
}

// Each of these patterns would take 5 MiB in the library, and stay there.
func TestPatternsNotKept(t *testing.T) {
	var patterns list
	for i := range 25 {
		patterns = append(patterns, object{"pattern": fmt.Sprintf(`^(((((((((()))))))))){47}\pL%d$`, i)})
	}
	var before, after runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	err := CheckConfig(object{"type": "object", "additionalProperties": object{"anyOf": patterns}}, object{"a": "x24"})
	runtime.GC()
	runtime.GC()
	runtime.ReadMemStats(&after)
	if used, kept := after.TotalAlloc-before.TotalAlloc, int64(after.HeapAlloc-before.HeapAlloc); err != nil || used > 32<<20 || kept > 256<<10 {
		t.Errorf("want no error, up to 32 MiB used and 256 KiB kept, got %v, %d and %d bytes", err, used, kept)
	}
}

func TestCheckSchema(t *testing.T) {
	many := list{}
	for range MaxSchemas + 1 {
		many = append(many, object{"type": "string"})
	}
	for _, test := range []struct {
		name   string
		schema any
		want   string
	}{
		{"none", nil, ""},
		{"text", object{"type": "object", "title": "t", "description": "d", "default": object{}, "examples": list{}}, ""},
		{"not a map", "object", `schema: want a schema, got "object"`},
		{"not for an object", object{"type": "array"}, `schema.type: want "object", got "array"`},
		{"no type", object{}, `schema.type: want "object", got null`},
		{"unknown type", object{"type": "map"}, `schema.type: want one of object, array,`},
		{"reference", object{"type": "object", "properties": object{"a": object{"$ref": "#/x"}}}, `schema.properties.a: keyword "$ref" is not served`},
		{"unique items", object{"type": "object", "uniqueItems": true}, `schema: keyword "uniqueItems" is not served`},
		{"pattern properties", object{"type": "object", "patternProperties": object{}}, `keyword "patternProperties" is not served`},
		{"exclusive minimum of a newer draft", object{"type": "object", "exclusiveMinimum": int64(1)}, "schema.exclusiveMinimum: want true or false, got 1"},
		{"pattern", object{"type": "object", "pattern": "("}, "schema.pattern: error parsing regexp"},
		{"large pattern", object{"type": "object", "pattern": "^(?:" + strings.Repeat(".", 60) + "){1000}$"}, "want patterns of at most 50000 steps in all"},
		{"large patterns", object{"type": "object", "allOf": list{
			object{"pattern": "a{900}" + strings.Repeat(`\pL`, 20)}, object{"pattern": "(?:[a-z]{10}){100}" + strings.Repeat(`\pL`, 25)},
		}}, "schema.allOf[1].pattern: want patterns of at most 50000 steps in all"},
		{"pattern of any case", object{"type": "object", "pattern": "(?i)^[a-z]+$"}, ""},
		{"letters of any case", object{"type": "object", "pattern": `(?si)[B-\x{1E942}]`}, "want only ASCII in a pattern that ignores case"},
		{"long pattern", object{"type": "object", "pattern": strings.Repeat("a", 257)}, "want a string of at most 256 bytes"},
		{"padded format", object{"type": "object", "format": "email" + strings.Repeat("-", MaxSchemaName)}, `schema.format: want printable text`},
		{"format", object{"type": "object", "format": "colour"}, `schema.format: format "colour" is not served`},
		{"enum without type", object{"type": "object", "properties": object{"a": object{"enum": list{"x"}}}}, "schema.properties.a: enum: want a type, too, got none"},
		{"empty enum", object{"type": "object", "enum": list{}}, "schema.enum: want a list of strings, numbers or booleans, got []"},
		{"required", object{"type": "object", "required": "a"}, `schema.required: want a list of names, got "a"`},
		{"count", object{"type": "object", "minProperties": int64(-1)}, "schema.minProperties: want a whole number from 0, got -1"},
		{"number", object{"type": "object", "maximum": "9"}, `schema.maximum: want a number, got "9"`},
		{"schemas", object{"type": "object", "allOf": object{}}, "schema.allOf: want a list of schemas, got {}"},
		{"in a list", object{"type": "object", "anyOf": list{object{"if": true}}}, `schema.anyOf[0]: keyword "if" is not served`},
		{"many that are none", object{"type": "object", "anyOf": make(list, 8000)}, fmt.Sprint("and ", MaxSchemas-maxPrinted, " more")},
		{"repeated types", object{"type": slices.Repeat(list{"object"}, 8)}, "schema.type: want each type once, got 8 types"},
		{"nested alternatives", object{"type": "object", "not": object{"allOf": list{object{"not": object{"anyOf": list{object{}}}}}}}, "want at most 3 levels of alternatives"},
		{"long name", object{"type": "object", "properties": object{strings.Repeat("k", 254): object{}}}, "schema.properties: want printable text of at most 253 bytes"},
		{"long enum", object{"type": "object", "enum": slices.Repeat(list{"a"}, MaxEnum+1)}, "schema.enum: want at most 1024 allowed values"},
		{"long text", object{"type": "object", "enum": list{strings.Repeat("k", 254)}}, "schema.enum: want printable text of at most 253 bytes"},
		{"name for a terminal", object{"type": "object", "required": list{"\x1b[2J"}}, `schema.required: want printable text of at most 253 bytes, got "\x1b[2J"`},
		{"many", object{"type": "object", "anyOf": many}, "schema: want at most 512 schemas within schemas, got more"},
	} {
		t.Run(test.name, func(t *testing.T) {
			err := CheckSchema(test.schema)
			if test.want == "" && err != nil || test.want != "" && (err == nil || !strings.Contains(err.Error(), test.want)) {
				t.Fatalf("want %q, got %v", test.want, err)
			}
		})
	}
}

// TestSchemaKeywordsServed checks that the library knows each word that a
// schema may use: one that it ignored would look like a rule that holds.
func TestSchemaKeywordsServed(t *testing.T) {
	samples := map[string]any{
		"type": "object", "enum": list{object{}}, "format": "date", "pattern": "a", "items": object{}, "properties": object{"a": object{}},
		"required": list{"a"}, "additionalProperties": false, "allOf": list{object{}}, "anyOf": list{object{}}, "oneOf": list{object{}}, "not": object{},
		"nullable": true, "exclusiveMinimum": true, "exclusiveMaximum": true, "title": "t", "description": "d", "$schema": "http://json-schema.org/x", "examples": list{},
	}
	for word := range schemaKeywords {
		value, ok := samples[word]
		if !ok {
			value = int64(1)
		}
		schema, err := compileSchema(object{"type": "object", "properties": object{"x": object{"type": "string", word: value}}})
		if word == "enum" { // its entries are scalars
			schema, err = compileSchema(object{"type": "object", "properties": object{"x": object{"type": "string", word: list{"a"}}}})
		}
		if err != nil {
			t.Errorf("%s: %v", word, err)
			continue
		}
		if extra := schema.Properties["x"].ExtraProps; len(extra) > 0 && word != "examples" {
			t.Errorf("%s: want a word that the library knows, got %v", word, extra)
		}
	}
}

func FuzzCheckConfig(f *testing.F) {
	f.Add("pattern", "a*", "aaa", int64(3))
	f.Add("$ref", "#/a", "", int64(0))
	f.Add("multipleOf", "", "", int64(0))
	f.Fuzz(func(t *testing.T, word, text, value string, number int64) {
		for _, v := range []any{text, number, float64(number) / 3, list{text, number}, object{text: object{"type": text}}, list{object{word: number}}} {
			schema := object{"type": "object", "additionalProperties": object{word: v, "minimum": number}}
			err := CheckConfig(schema, object{value: number, "a": value, "b": list{value, nil}, "c": object{value: 0.5}})
			if p := (Problems)(nil); err != nil && !errors.As(err, &p) {
				t.Fatalf("want Problems, got %T: %v", err, err)
			}
			if s := fmt.Sprint(err); strings.Contains(s, "panic") || strings.Contains(s, "not supported: ") {
				t.Fatal(s)
			}
		}
	})
}

// TestSchemaDocumented compares docs/policy-yaml.md with what is served.
func TestSchemaDocumented(t *testing.T) {
	text, err := os.ReadFile(referenceFile)
	if err != nil {
		t.Fatal(err)
	}
	_, table, _ := strings.Cut(string(text), "| for | keywords |\n|---|---|\n")
	table, _, _ = strings.Cut(table, "\n\n")
	for word := range schemaKeywords {
		if !strings.Contains(table, "`"+word+"`") {
			t.Errorf("keyword %s: want it in %s", word, referenceFile)
		}
	}
	if got := strings.Count(table, "`") / 2; got != len(schemaKeywords)+1 { // type stands there twice
		t.Errorf("%s: want %d keywords, got %d", referenceFile, len(schemaKeywords)+1, got)
	}
}

// Each problem keeps its path, which may be long.
func TestFewProblems(t *testing.T) {
	c, unknown := schemaChecker{}, object{}
	for i := range 10 * maxSchemaProblems {
		unknown[fmt.Sprint("k", i)] = nil
	}
	if c.schema("schema", unknown); len(c.problems) != maxSchemaProblems {
		t.Errorf("want %d problems, got %d", maxSchemaProblems, len(c.problems))
	}
}
