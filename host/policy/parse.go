// SPDX-License-Identifier: Apache-2.0

package policy

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"

	"github.com/berth-scheduler/berth/abi"
)

// MaxBytes bounds a policy.yaml.
const MaxBytes = 256 << 10

// Parse reads a policy.yaml, fills in defaults and checks it. The error is one
// line; errors.As gives all [Problems] with their lines.
func Parse(data []byte) (*Policy, error) { return ParseNamed(data, "") }

// ParseNamed is Parse for a policy.yaml whose place (a ConfigMap, a directory)
// has a name, which the policy takes unless it gives itself one.
func ParseNamed(data []byte, name string) (*Policy, error) {
	root, err := document(data)
	if err != nil {
		return nil, fmt.Errorf("policy.yaml: %w", err)
	}
	if p, old := flat(root); old {
		return nil, fmt.Errorf("policy.yaml: %w", Problems{p})
	}
	p := &Policy{
		Metadata: Metadata{Name: name},
		Spec: Spec{
			Weight:        DefaultWeight,
			Order:         DefaultOrder,
			FailurePolicy: Fail,
			Mode:          Enforce,
			Limits: Limits{
				Memory: DefaultMemory,
				Fuel:   Fuel{Base: DefaultFuelBase, PerNode: DefaultFuelPerNode},
				Log:    DefaultLog,

				Module: MaxModule, Table: MaxTable, Stack: MaxStack, State: MaxState, Read: MaxRead, Reasons: MaxReasons,
			},
		},
	}
	d := &decoder{lines: map[string]int{}}
	d.decode(root, "", reflect.ValueOf(p).Elem())
	if root.Kind == yaml.MappingNode {
		p.check(d)
	}
	if len(d.problems) > 0 {
		err := fmt.Errorf("policy.yaml: %w", d.problems.sorted())
		p.Config = nil
		if !d.badRules && p.seal() == nil {
			err = &configError{err, p}
		}
		return nil, err
	}
	if err := p.seal(); err != nil {
		return nil, fmt.Errorf("policy.yaml: %w", err)
	}
	return p, nil
}

// configError is the error of a policy.yaml in which only spec.config is wrong.
type configError struct {
	error
	rules *Policy
}

func (e *configError) Unwrap() error { return e.error }

// WithoutConfig returns the rest of the policy if err is only about spec.config, else nil. That policy can't run, but it takes rights back.
func WithoutConfig(err error) *Policy {
	if e, ok := errors.AsType[*configError](err); ok {
		return e.rules
	}
	return nil
}

// clean drops what says nothing, so that equal policies have equal bytes.
func (p *Policy) clean() {
	if len(p.FailurePolicies) == 0 {
		p.FailurePolicies = nil
	}
	if len(p.Config) == 0 {
		p.Config = nil
	}
	if len(p.Permissions) == 0 {
		p.Permissions = nil
	}
	if len(p.DataSets) == 0 {
		p.DataSets = nil
	}
	if p.selector == nil {
		p.Match.PodSelector = nil
	}
	if p.namespaceSelector == nil {
		p.Match.NamespaceSelector = nil
	}
}

// MaxCommentLines bounds those of a policy.yaml. The parser reads them again for each level that ends before them.
const MaxCommentLines = 4096

// newLine is the beginning of a line, after any of YAML's line breaks.
const newLine = `(^|[\r\n\x{85}\x{2028}\x{2029}\x{feff}])`

var (
	tagDirective = regexp.MustCompile(newLine + `%TAG`) // the parser copies its text into each value with a tag, which can take gigabytes
	commentLine  = regexp.MustCompile(newLine + `[ \t]*#`)
)

// document parses the one YAML document of data.
func document(data []byte) (root *yaml.Node, err error) {
	switch {
	case len(data) > MaxBytes:
		return nil, Problems{{Message: fmt.Sprintf("want at most %d bytes, got %d", MaxBytes, len(data))}}
	case !utf8.Valid(data):
		return nil, Problems{{Message: "want UTF-8 text"}}
	case tagDirective.Match(data):
		return nil, Problems{{Message: "tags are not allowed, got a %TAG directive"}}
	case len(commentLine.FindAllIndex(data, MaxCommentLines+1)) > MaxCommentLines:
		return nil, Problems{{Message: fmt.Sprintf("want at most %d lines of comments, got more", MaxCommentLines)}}
	}
	// The parser has panicked on hostile input before (CVE-2022-28948); here it
	// would take the scheduler with it.
	defer func() {
		if r := recover(); r != nil {
			root, err = nil, Problems{{Message: "not YAML"}}
		}
	}()
	decoder := yaml.NewDecoder(bytes.NewReader(data))
	var first, second yaml.Node
	switch err := decoder.Decode(&first); {
	case errors.Is(err, io.EOF), err == nil && len(first.Content) == 0:
		return nil, Problems{{Message: fmt.Sprintf("empty, want apiVersion: %s and kind: %s", APIVersion, Kind)}}
	case err != nil:
		return nil, Problems{syntaxProblem(err)}
	}
	switch err := decoder.Decode(&second); {
	case errors.Is(err, io.EOF):
	case err != nil:
		return nil, Problems{syntaxProblem(err)}
	default:
		return nil, Problems{{Line: second.Line, Message: "want one document, got more"}}
	}
	return first.Content[0], nil
}

// flat says what to write in place of fields at the top level, which is how a
// policy.yaml looked before it was a SchedulerPolicy, and how one looks whose author
// forgot spec. Without it each field would be an error of its own.
func flat(root *yaml.Node) (Problem, bool) {
	if root.Kind != yaml.MappingNode {
		return Problem{}, false
	}
	spec := []string{"digest", "grants"} // which spec no longer has
	for field := range reflect.TypeFor[Spec]().Fields() {
		spec = append(spec, fieldName(field))
	}
	var write, below []string
	line := 0
	for i := 0; i+1 < len(root.Content); i += 2 {
		key, value := root.Content[i], root.Content[i+1]
		switch {
		case key.Value == "kind" && value.Value == "Policy":
			write = append(write, "kind: "+Kind)
		case key.Value == "name":
			write = append(write, "metadata: {name: ...}")
		case slices.Contains(spec, key.Value):
			below = append(below, key.Value+": ...")
		default:
			continue
		}
		if line == 0 {
			line = key.Line
		}
	}
	if len(below) > 0 {
		write = append(write, "spec: {"+strings.Join(below, ", ")+"}")
	}
	return Problem{Line: line, Message: "want the form " + strings.Join(write, ", ")}, len(write) > 0
}

var syntaxLine = regexp.MustCompile(`^line (\d+): `)

// syntaxProblem takes the parser's message apart.
func syntaxProblem(err error) Problem {
	message := strings.TrimPrefix(err.Error(), "yaml: ")
	message, _, _ = strings.Cut(message, "\n")
	p := Problem{Message: "not YAML: " + message}
	if m := syntaxLine.FindStringSubmatch(message); m != nil {
		p.Line, _ = strconv.Atoi(m[1])
		p.Message = "not YAML: " + message[len(m[0]):]
	}
	return p
}

// seal computes what a valid policy is asked for later.
func (p *Policy) seal() error {
	p.clean()
	set := func(list []string) map[string]struct{} {
		if list == nil {
			return nil
		}
		m := make(map[string]struct{}, len(list))
		for _, s := range list {
			m[s] = struct{}{}
		}
		return m
	}
	p.profiles, p.namespaces = set(p.Match.SchedulerNames), set(p.Match.Namespaces)

	at := func(name string) FailurePolicy {
		if f, ok := p.FailurePolicies[name]; ok {
			return f
		}
		return p.FailurePolicy
	}
	p.onLoad = at(Load)
	p.onFailure = make([]FailurePolicy, len(abi.Points))
	for i := range p.onFailure {
		p.onFailure[i] = at(pointKey(abi.Points[i].Point))
	}

	written := *p
	written.Metadata = Metadata{Name: p.Name}
	if p.Config != nil {
		written.Config = exact(p.Config).(map[string]any)
	}
	var err error
	if p.effective, err = encode(&written); err != nil {
		return err
	}
	sum := sha256.Sum256(p.effective)
	p.hash = "sha256:" + hex.EncodeToString(sum[:])
	return nil
}

// encode writes one line of JSON that [Parse] can read.
func encode(v any) ([]byte, error) {
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(v); err != nil {
		return nil, err
	}
	return yamlSafe(bytes.TrimSuffix(text.Bytes(), []byte("\n"))), nil
}
