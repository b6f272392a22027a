// SPDX-License-Identifier: Apache-2.0

package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/berth-scheduler/berth/abi"
)

func TestVersion(t *testing.T) {
	abiVersion := fmt.Sprintf("%d.%d", abi.Major, abi.Minor)
	r := berth(t, "", "version").want(t, exitOK)
	if !strings.HasPrefix(r.out, "berth ") || !strings.Contains(r.out, ", ABI "+abiVersion+", go") {
		t.Errorf("got %q", r.out)
	}
	berth(t, "", "--version").want(t, exitOK).wantOut(t, r.out)
	r = berth(t, "", "version", "-o", "json").want(t, exitOK)
	var v map[string]any
	if err := json.Unmarshal([]byte(r.out), &v); err != nil {
		t.Fatal(err)
	}
	for _, key := range []string{"version", "abi", "go", "platform"} {
		if s, _ := v[key].(string); s == "" {
			t.Errorf("%s: want a value, got %v", key, v)
		}
	}
}

// Installed as a plugin of kubectl, the program calls itself kubectl berth.
func TestPlugin(t *testing.T) {
	name := os.Args[0]
	t.Cleanup(func() { os.Args[0] = name })
	os.Args[0] = "/home/me/.krew/bin/kubectl-berth"
	for _, args := range [][]string{{"--help"}, {"build", "--help"}, {"status", "--help"}} {
		r := berth(t, "", args...).want(t, exitOK)
		rest := strings.ReplaceAll(r.out, "kubectl berth ", "")
		if rest == r.out || regexp.MustCompile(`\bberth (build|check|pack|status)\b`).MatchString(rest) {
			t.Errorf("%v: want kubectl berth only, got\n%s", args, r.out)
		}
	}
	if r := berth(t, "", "pack").want(t, exitUsage); !strings.HasPrefix(r.err, "kubectl berth pack: ") {
		t.Errorf("got %q", r.err)
	}
}

// Any annotation of any user's pod can be written as YAML.
func TestToYAML(t *testing.T) {
	const want = "a\\\x7f\u0085\u009f\ufeff\ufffe\x00é"
	text, err := toYAML(want)
	var got string
	if err = errors.Join(err, yaml.Unmarshal(text, &got)); err != nil || got != want {
		t.Errorf("want %q, got %q, %v", want, got, err)
	}
}

func TestJSONForTerminals(t *testing.T) {
	var out strings.Builder
	if err := writeJSON(&out, "\u009b2J"); err != nil || out.String() != `"\u009b2J"`+"\n" {
		t.Errorf("want the control character escaped, got %q, %v", &out, err)
	}
}
