// SPDX-License-Identifier: Apache-2.0

// Package docs compares the documents with what they speak of.
package docs

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

const root = "../.."

// documents are all Markdown files, by their paths from the root.
func documents(t *testing.T) map[string]string {
	t.Helper()
	files := map[string]string{}
	walk(t, func(path string) {
		if strings.HasSuffix(path, ".md") {
			files[path] = read(t, path)
		}
	})
	return files
}

func walk(t *testing.T, visit func(path string)) {
	t.Helper()
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() && (d.Name() == ".git" || d.Name() == "bin" || d.Name() == "bench") && filepath.Dir(path) == root {
			return filepath.SkipDir
		}
		if !d.IsDir() {
			rel, err := filepath.Rel(root, path)
			if err != nil {
				return err
			}
			visit(rel)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root, path))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

var (
	function = regexp.MustCompile(`(?m)^func ((?:[Tt]est|Fuzz|Benchmark)[A-Z]\w+)\(`)
	named    = regexp.MustCompile("`((?:[Tt]est|Fuzz|Benchmark)[A-Z]\\w+)`")
	link     = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	target   = regexp.MustCompile("(?m)(?:`|^    )make ([a-z][a-z0-9-]*)")
)

// functions are the names of all tests, and of the conformance suite's cases.
func functions(t *testing.T) map[string]bool {
	t.Helper()
	names := map[string]bool{}
	walk(t, func(path string) {
		if strings.HasSuffix(path, ".go") {
			for _, m := range function.FindAllStringSubmatch(read(t, path), -1) {
				names[m[1]] = true
			}
		}
	})
	return names
}

// Each test that a document names exists.
func TestNamedTests(t *testing.T) {
	have, found := functions(t), 0
	for path, text := range documents(t) {
		for _, m := range named.FindAllStringSubmatch(text, -1) {
			found++
			if !have[m[1]] {
				t.Errorf("%s: want a test that exists, got %s", path, m[1])
			}
		}
	}
	if found < 100 {
		t.Errorf("want the documents to name tests, got %d", found)
	}
}

// Each fuzz target is in the list of docs/reliability.md.
func TestFuzzTargets(t *testing.T) {
	text := read(t, "docs/reliability.md")
	for name := range functions(t) {
		if strings.HasPrefix(name, "Fuzz") && !strings.Contains(text, "`"+name+"`") {
			t.Errorf("docs/reliability.md: want %s named", name)
		}
	}
}

// Each case that broke others has a test.
func TestCases(t *testing.T) {
	const cases = 15
	have, rows := functions(t), map[string][]string{}
	for line := range strings.Lines(read(t, "docs/reliability.md")) {
		cells := strings.Split(line, "|")
		if len(cells) == 5 && regexp.MustCompile(`^ C\d+ $`).MatchString(cells[1]) {
			for _, m := range named.FindAllStringSubmatch(cells[3], -1) {
				if have[m[1]] {
					rows[strings.TrimSpace(cells[1])] = append(rows[strings.TrimSpace(cells[1])], m[1])
				}
			}
		}
	}
	for i := 1; i <= cases; i++ {
		if c := fmt.Sprint("C", i); len(rows[c]) == 0 {
			t.Errorf("docs/reliability.md: want a row of %s with a test", c)
		}
	}
}

// fence is a block of code, where a call of a generic function looks like a link.
var fence = regexp.MustCompile("(?ms)^```.*?^```$")

// heading is a line that GitHub gives an anchor, as anchor does.
var heading = regexp.MustCompile(`(?m)^#+ (.+)$`)

func anchor(title string) string {
	title = regexp.MustCompile(`\[([^\]]*)\]\([^)]*\)`).ReplaceAllString(title, "$1")
	title = regexp.MustCompile(`[^\p{L}\p{N}_ -]`).ReplaceAllString(strings.ToLower(title), "")
	return strings.ReplaceAll(title, " ", "-")
}

// Each link to a file of the repository leads somewhere, and each anchor to a heading.
func TestLinks(t *testing.T) {
	pages, anchors := documents(t), map[string]bool{}
	for path, text := range pages {
		for _, m := range heading.FindAllStringSubmatch(fence.ReplaceAllString(text, ""), -1) {
			anchors[path+"#"+anchor(m[1])] = true
		}
	}
	for path, text := range pages {
		for _, m := range link.FindAllStringSubmatch(fence.ReplaceAllString(text, ""), -1) {
			if strings.Contains(m[1], "://") || strings.HasPrefix(m[1], "mailto:") {
				continue
			}
			file, to, anchored := strings.Cut(m[1], "#")
			if file == "" {
				file = path
			} else {
				file = filepath.Join(filepath.Dir(path), file)
			}
			if _, err := os.Stat(filepath.Join(root, file)); err != nil {
				t.Errorf("%s: want a link to a file, got %q", path, m[1])
			} else if anchored && !anchors[file+"#"+to] {
				t.Errorf("%s: want a link to a heading, got %q", path, m[1])
			}
		}
	}
}

// Each make target that a document names exists.
func TestMakeTargets(t *testing.T) {
	makefile := read(t, "Makefile")
	for path, text := range documents(t) {
		for _, m := range target.FindAllStringSubmatch(text, -1) {
			if !strings.Contains(makefile, "\n"+m[1]+":") {
				t.Errorf("%s: want a target of the Makefile, got %q", path, m[1])
			}
		}
	}
}

// own are the names of berth.dev that the product gives a meaning: the version of its API,
// the labels and annotations that it reads, and those of what it keeps for itself.
var own = map[string]bool{
	"berth.dev/v1alpha1": true, "schedulerpolicies.berth.dev": true,
	"resource.customizations.health.berth.dev": true, // a key of Argo CD's settings

	"berth.dev/policy": true, "berth.dev/suspend": true, "berth.dev/module": true, "berth.dev/scheduler-name": true, "berth.dev/limit-pods": true,
	"berth.dev/fallback-failure-policy": true, "berth.dev/fallback-pod-selector": true,

	"berth.dev/state": true, "berth.dev/name": true, "berth.dev/owner": true, "berth.dev/owner-hash": true,
	"berth.dev/source": true, "berth.dev/source-uid": true, "berth.dev/saved": true, "berth.dev/quarantine": true,
	"berth.dev/policy-digest": true, "berth.dev/module-digest": true, "berth.dev/rest": true, "berth.dev/needed-permissions": true,
	"berth.dev/emulated-version": true,
	"berth.dev/trial":            true, // no object has it
}

var (
	ownName      = regexp.MustCompile(`(?:metadata\.\w+\.)?((?:[a-z0-9-]+\.)*berth\.dev(?:/[a-z](?:[a-z0-9-]*[a-z0-9])?)?)`)
	otherVersion = regexp.MustCompile(`^berth\.dev/v\d+$`) // which tests have refused
)

// A name of berth.dev is the product's. Examples and tests have theirs under example.com, so
// that nobody takes them for a part of the API.
func TestOwnNames(t *testing.T) {
	walk(t, func(path string) {
		for _, m := range ownName.FindAllStringSubmatch(read(t, path), -1) {
			name := m[1]
			if name == "berth.dev" && !strings.HasPrefix(path, "examples/") || own[name] || otherVersion.MatchString(name) {
				continue
			}
			t.Errorf("%s: want a name of example.com, got %s; if the product itself gives it a meaning, add it to own", path, name)
		}
	})
}
