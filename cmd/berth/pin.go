// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"fmt"
	"reflect"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/berth-scheduler/berth/host/policy"
)

// pinDigest sets or, with an empty digest, removes spec.module.digest of a policy.yaml.
func pinDigest(policyYAML []byte, digest string) ([]byte, error) {
	return setModule(policyYAML, func(m *policy.Module) { m.Digest = digest })
}

// setModule changes spec.module of a policy.yaml that parses. All lines but those of
// module stay as they are, comments included.
func setModule(policyYAML []byte, change func(*policy.Module)) ([]byte, error) {
	p, err := policy.Parse(policyYAML)
	if err != nil {
		return nil, err
	}
	want := p.Module
	if change(&want); reflect.DeepEqual(want, p.Module) {
		return policyYAML, nil
	}
	var doc yaml.Node
	if err := yaml.Unmarshal(policyYAML, &doc); err != nil {
		return nil, fmt.Errorf("policy.yaml: %w", err)
	}
	lines := bytes.SplitAfter(policyYAML, []byte("\n"))
	from, to := len(lines), len(lines) // the lines to replace
	before, indent := "spec:\n", "  "
	root := doc.Content[0]
	spec, line := entry(root, "spec")
	if spec != nil && len(spec.Content) > 0 {
		from, to = line, line
		before, indent = "", strings.Repeat(" ", spec.Content[0].Column-1)
		if module, line := entry(spec, "module"); module != nil {
			from, to = line-1, max(line, lastLine(module))
		}
	}
	var out bytes.Buffer
	for _, line := range lines[:from] {
		out.Write(line)
	}
	if out.Len() > 0 && !bytes.HasSuffix(out.Bytes(), []byte("\n")) {
		out.WriteByte('\n')
	}
	fmt.Fprintf(&out, "%s%smodule: %s\n", before, indent, moduleText(&want))
	for _, line := range lines[to:] {
		out.Write(line)
	}
	if got, err := policy.Parse(out.Bytes()); err != nil || !reflect.DeepEqual(got.Module, want) {
		return nil, fmt.Errorf("policy.yaml: want one field per line under spec, got braces; write module: %s there yourself", moduleText(&want))
	}
	return out.Bytes(), nil
}

// moduleText is spec.module on one line.
func moduleText(m *policy.Module) string {
	braces := func(pairs ...string) string { // of names and values, of which "" and 0 say nothing
		var fields []string
		for i := 0; i < len(pairs); i += 2 {
			if value := pairs[i+1]; value != "" && value != "0" && value != `""` {
				fields = append(fields, pairs[i]+": "+value)
			}
		}
		return "{" + strings.Join(fields, ", ") + "}"
	}
	configMap := ""
	if c := m.ConfigMap; c != nil {
		configMap = braces("name", c.Name, "key", c.Key, "parts", fmt.Sprint(c.Parts))
	}
	return braces("file", m.File, "digest", m.Digest, "configMap", configMap, "image", strconv.Quote(m.Image), "signature", strconv.Quote(m.Signature))
}

// entry finds a key's value in a mapping, and the line of the key.
func entry(mapping *yaml.Node, name string) (value *yaml.Node, line int) {
	for i := 0; i+1 < len(mapping.Content); i += 2 {
		if key := mapping.Content[i]; key.Value == name {
			return mapping.Content[i+1], key.Line
		}
	}
	return nil, 0
}

// lastLine is the line on which the last value of a node begins.
func lastLine(n *yaml.Node) int {
	last := n.Line
	for _, inner := range n.Content {
		last = max(last, lastLine(inner))
	}
	return last
}
