// SPDX-License-Identifier: Apache-2.0

package policy

import (
	"regexp"
	"regexp/syntax"
	"strings"

	"k8s.io/kube-openapi/pkg/validation/spec"
	"k8s.io/kube-openapi/pkg/validation/strfmt"

	"github.com/berth-scheduler/berth/host/clip"
)

func (c *schemaChecker) pattern(field string, v any) {
	text, ok := v.(string)
	if !ok || len(text) > MaxPattern {
		c.fail(field, "want a string of at most %d bytes, got %s", MaxPattern, quotedValue(v))
		return
	}
	if ignoresCase.MatchString(text) && beyondASCII.MatchString(text) { // a range would be folded letter by letter
		c.fail(field, "want only ASCII in a pattern that ignores case, got %s", quotedValue(v))
		return
	}
	if c.steps > MaxPatternSteps {
		return
	}
	steps := classSteps * (strings.Count(text, `\p`) + strings.Count(text, `\P`))
	parsed, err := syntax.Parse(text, syntax.Perl)
	if err != nil {
		c.fail(field, "%s", clip.OneLine(err.Error()))
	} else {
		steps = max(steps, patternSteps(parsed))
	}
	if c.steps += steps; c.steps > MaxPatternSteps {
		c.fail(field, "want patterns of at most %d steps in all, got more", MaxPatternSteps)
	}
}

// classSteps are the least for a Unicode class, which is slow to parse and may leave no trace in the result. [measured] 40,000 took 4 seconds.
const classSteps = 100

var (
	ignoresCase = regexp.MustCompile(`\(\?[a-zA-Z]*i`)
	beyondASCII = regexp.MustCompile(`[^[:ascii:]]|\\x\{`)
)

// patternSteps is about how many instructions and characters a pattern has when it
// is compiled: 256 bytes may make 250,000.
func patternSteps(re *syntax.Regexp) int {
	n := 1 + len(re.Rune)
	for _, sub := range re.Sub {
		n += patternSteps(sub)
	}
	if re.Op == syntax.OpRepeat {
		n *= max(re.Min, re.Max, 1)
	}
	return n
}

// patternFormats are formats that match a schema's patterns, in addition to the usual ones. The library
// would keep each pattern that it matches itself for ever, also those of deleted policies.
type patternFormats struct {
	strfmt.Registry
	byFormat map[string]*regexp.Regexp
}

// patternFormat, followed by a pattern and a quote, is the name of its format.
const patternFormat = "text that matches '"

// takeOver replaces the patterns in a schema that is checked.
func (p patternFormats) takeOver(s *spec.Schema) {
	if s == nil {
		return
	}
	p.takeOver(s.Not)
	for _, alternatives := range [][]spec.Schema{s.AllOf, s.AnyOf, s.OneOf} {
		for i := range alternatives {
			plain := alternatives[i].Pattern == ""
			if p.takeOver(&alternatives[i]); plain {
				addFormat(&alternatives[i], "") // as many checks as the others: the library explains the one that passes most
			}
		}
	}
	for name, field := range s.Properties {
		p.takeOver(&field)
		s.Properties[name] = field
	}
	if s.Items != nil {
		p.takeOver(s.Items.Schema)
	}
	if s.AdditionalProperties != nil {
		p.takeOver(s.AdditionalProperties.Schema)
	}
	if s.Pattern == "" {
		return
	}
	// The empty group keeps Go from compiling a second program for a pattern with ^. That one has
	// all characters of a class in each instruction. [measured] 35 bytes took 5 MiB.
	format := patternFormat + s.Pattern + "'"
	p.byFormat[format] = regexp.MustCompile("()" + s.Pattern)
	s.Pattern = ""
	addFormat(s, format)
}

// addFormat gives a format a schema of its own that allows all types, because it changes how the library checks them.
func addFormat(s *spec.Schema, format string) {
	s.AllOf = append(s.AllOf, spec.Schema{Type: schemaTypes, Format: format})
}

func (p patternFormats) ContainsName(format string) bool {
	return p.byFormat[format] != nil || p.Registry.ContainsName(format)
}

func (p patternFormats) Validates(format, text string) bool {
	if pattern := p.byFormat[format]; pattern != nil {
		return pattern.MatchString(text)
	}
	return p.Registry.Validates(format, text)
}
