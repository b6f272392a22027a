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
	schema *spec.Schema
	value  any
	path   int // bytes of names
}

// parts visits the checks of the value's fields or items.
func (c check) parts(visit func(check)) {
	s := c.schema
	switch v := c.value.(type) {
	case map[string]any:
		for name, item := range v {
			if _, ok := s.Properties[name]; ok { // a variable for it would be allocated for each name
				visit(check{new(s.Properties[name]), item, c.path + len(name)})
			} else if more := s.AdditionalProperties; more != nil && more.Schema != nil {
				visit(check{more.Schema, item, c.path + len(name)})
			}
		}
	case []any:
		for i := 0; i < len(v) && s.Items != nil && s.Items.Schema != nil; i++ {
			visit(check{s.Items.Schema, v[i], c.path})
		}
	}
}

// by is the check of the same value by an alternative.
func (c check) by(s *spec.Schema) check { return check{s, c.value, c.path} }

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
	if more := c.schema.AdditionalProperties; more != nil && !more.Allows {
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
	names    int            // of fields that it looks for. It builds the path of each, so long paths count more.
	steps    map[string]int // by pattern, for each byte
}

// quotingSteps are the least for a byte that a pattern or a format checks: their errors repeat the whole text.
const quotingSteps = 50

// pathsPerCheck is how often the errors of a check may repeat its path, quoted, also if another alternative is right.
const pathsPerCheck = 16

func (e *effort) add(c check) {
	if e.names > MaxNamesSought { // counting on would be slow, too
		return
	}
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
	e.names += pathsPerCheck * (c.path / comparedBytes)
	if fields, ok := c.value.(map[string]any); ok {
		e.names += (len(s.Properties)+len(s.Required))*(1+c.path/comparedBytes) + len(fields)
	}
	if s.Not != nil {
		e.add(c.by(s.Not))
	}
	for _, alternatives := range [][]spec.Schema{s.AllOf, s.AnyOf, s.OneOf} {
		for i := range alternatives {
			e.add(c.by(&alternatives[i]))
		}
	}
	c.parts(e.add)
}

func (e *effort) stepsOf(pattern string) int {
	if pattern != "" && e.steps[pattern] == 0 {
		parsed, _ := syntax.Parse(pattern, syntax.Perl) // the schema is checked
		e.steps[pattern] = patternSteps(parsed)
	}
	return e.steps[pattern]
}

// merging is the library's work for the errors that it would find. On each level of the config, it compares each
// with all before. [measured: 3,000 errors at depth 58 took a minute]
type merging struct {
	formats strfmt.Registry
	steps   int
}

// mismatches are the most errors that a check hands on. Their weight is one each, and more for long paths.
type mismatches struct{ errors, weight int }

func (m *mismatches) add(more mismatches) {
	m.errors, m.weight = m.errors+more.errors, m.weight+more.weight
}

// comparedBytes of two errors take as long as the rest of their comparison.
const comparedBytes = 128

func (m *merging) add(c check) (found mismatches) {
	s, own := c.schema, *c.schema // without the checks below
	own.Not, own.AllOf, own.AnyOf, own.OneOf, own.Items, own.Properties, own.AdditionalProperties, own.Required = nil, nil, nil, nil, nil, nil, nil, nil
	n := c.wrongFields() + len(validate.NewSchemaValidator(&own, nil, "", m.formats).Validate(c.value).Errors)
	for i := range s.AllOf {
		found.add(m.add(c.by(&s.AllOf[i])))
	}
	anyOf := m.unlessOne(c, s.AnyOf)
	n += min(found.errors, 1) + min(anyOf.errors, 1) + min(len(s.OneOf), 1) // their own errors; oneOf and not can fail if nothing below does
	if s.Not != nil {
		m.add(c.by(s.Not))
		n++
	}
	found.add(mismatches{n, n * (1 + c.path/comparedBytes)})
	found.add(anyOf)
	found.add(m.unlessOne(c, s.OneOf))
	c.parts(func(part check) { found.add(m.add(part)) })
	m.steps += found.errors * found.weight
	return found
}

// unlessOne are the mismatches of all alternatives, or none if one is right.
func (m *merging) unlessOne(c check, alternatives []spec.Schema) (all mismatches) {
	right := false
	for i := range alternatives {
		found := m.add(c.by(&alternatives[i]))
		all.add(found)
		right = right || found.errors == 0
	}
	if right {
		return mismatches{}
	}
	return all
}
