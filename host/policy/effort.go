// SPDX-License-Identifier: Apache-2.0

package policy

import (
	"regexp/syntax"
	"slices"

	"k8s.io/kube-openapi/pkg/validation/spec"
	"k8s.io/kube-openapi/pkg/validation/strfmt"
	"k8s.io/kube-openapi/pkg/validation/validate"
)

// check is a value of a config, and a schema that the library compares it with.
type check struct {
	schema      *spec.Schema
	value       any
	depth, path int // in checks above it, and in bytes of names
}

// each visits a check and all below it.
func (c check) each(visit func(check)) {
	s := c.schema
	if s == nil {
		return
	}
	visit(c)
	below := func(s *spec.Schema, v any, name string) { check{s, v, c.depth + 1, c.path + len(name)}.each(visit) }
	below(s.Not, c.value, "")
	for _, alternatives := range [][]spec.Schema{s.AllOf, s.AnyOf, s.OneOf} {
		for i := range alternatives {
			below(&alternatives[i], c.value, "")
		}
	}
	switch v := c.value.(type) {
	case map[string]any:
		for name, item := range v {
			if field, ok := s.Properties[name]; ok {
				below(&field, item, name)
			} else if s.AdditionalProperties != nil {
				below(s.AdditionalProperties.Schema, item, name)
			}
		}
	case []any:
		for i := 0; i < len(v) && s.Items != nil; i++ {
			below(s.Items.Schema, v[i], "")
		}
	}
}

// wrongFields counts those that are missing, or that may not be there.
func (c check) wrongFields() (n int) {
	fields, ok := c.value.(map[string]any)
	if !ok {
		return 0
	}
	for _, name := range c.schema.Required {
		if _, ok := fields[name]; !ok {
			n++
		}
	}
	if more := c.schema.AdditionalProperties; more != nil && more.Schema == nil {
		for name := range fields {
			if _, ok := c.schema.Properties[name]; !ok {
				n++
			}
		}
	}
	return n
}

// effort is the library's work for a config. It can't be stopped.
type effort struct {
	checks   int            // how often it compares a value with a schema, plus the names that its errors list
	matching int            // steps of patterns
	steps    map[string]int // by pattern, for each byte
}

// quotingSteps are the least for a byte that a pattern or a format checks: their errors repeat the whole text.
const quotingSteps = 50

func (e *effort) add(c check) {
	s, known := c.schema, c.value
	e.checks += 1 + c.wrongFields()
	if whole, ok := known.(int64); ok {
		known = float64(whole) // as the library has read the schema's numbers
	}
	if !slices.Contains(s.Enum, known) {
		e.checks += len(s.Enum)
	}
	if text, ok := c.value.(string); ok && (s.Pattern != "" || s.Format != "") {
		e.matching += max(e.stepsOf(s.Pattern), quotingSteps) * (1 + len(text))
	}
}

func (e *effort) stepsOf(pattern string) int {
	if pattern != "" && e.steps[pattern] == 0 {
		parsed, _ := syntax.Parse(pattern, syntax.Perl) // the schema is checked
		e.steps[pattern] = patternSteps(parsed)
	}
	return e.steps[pattern]
}

// mismatches are about the errors that the library would find. On each level of the config, it compares each
// with all before. [measured: 3,000 errors at depth 58 took a minute]
type mismatches struct {
	formats        strfmt.Registry
	errors, weight int // the work is their product
}

// comparedBytes of two errors take as long as the rest of their comparison.
const comparedBytes = 128

func (m *mismatches) add(c check) {
	own := *c.schema // without the checks below
	own.Not, own.AllOf, own.AnyOf, own.OneOf, own.Items, own.Properties, own.AdditionalProperties, own.Required = nil, nil, nil, nil, nil, nil, nil, nil
	n := c.wrongFields() + len(validate.NewSchemaValidator(&own, nil, "", m.formats).Validate(c.value).Errors)
	if c.schema.Not != nil || len(c.schema.OneOf) > 0 { // these can fail though nothing below does
		n++
	}
	m.errors += n
	m.weight += n * (1 + c.depth) * (1 + c.path/comparedBytes)
}
