// SPDX-License-Identifier: Apache-2.0

package main

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// outcomeOf is what a process with this output comes to.
func outcomeOf(t *testing.T, text string) *outcome {
	t.Helper()
	tests, _, err := read(strings.NewReader(text))
	if err != nil {
		t.Fatal(err)
	}
	return &outcome{pkg: "a", configuration: "policies", tests: tests}
}

const mixed = `{"Action":"start"}
{"Action":"run","Test":"TestA"}
{"Action":"run","Test":"TestA/one"}
{"Action":"output","Test":"TestA/one","Output":"starting\n"}
{"Action":"output","Test":"TestA/one","Output":"went\n","OutputType":"error"}
{"Action":"output","Test":"TestA/one","Output":"wrong\n","OutputType":"error-continue"}
{"Action":"fail","Test":"TestA/one"}
{"Action":"pass","Test":"TestA/two"}
{"Action":"fail","Test":"TestA"}
{"Action":"skip","Test":"TestB"}
{"Action":"run","Test":"TestC"}
{"Action":"output","Output":"panic: test timed out\n"}
{"Action":"fail"}
`

func TestVerdict(t *testing.T) {
	defer func(old []difference) { differences = old }(differences)
	known := difference{"policies", "TestA/one", "by design"}
	for _, c := range []struct {
		name        string
		differences []difference
		want        count
		errors      []string
	}{
		{"nothing is known", nil, count{passed: 1, failed: 2, skipped: 1}, []string{"2 problems", "TestA/one with policies failed:\nwent\nwrong\nthe end of its log:\nstarting", "TestC with policies failed"}},
		{"a known difference", []difference{known}, count{passed: 1, failed: 1, known: 1, skipped: 1}, []string{"1 problems", "TestC"}},
		{"of another configuration", []difference{{"no-policies", "TestA/one", ""}}, count{passed: 1, failed: 2, skipped: 1}, []string{"2 problems"}},
		{"one that is gone", []difference{known, {"policies", "TestA/two", "by design"}, {"policies", "TestD", "not run"}},
			count{passed: 1, failed: 1, known: 1, skipped: 1}, []string{"2 problems", "TestA/two with policies: want it to fail (by design)"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			differences = c.differences
			o := outcomeOf(t, mixed)
			if diff := cmp.Diff(c.want, o.count(), cmp.AllowUnexported(count{})); diff != "" {
				t.Errorf("-want +got\n%s", diff)
			}
			r := &results{outcomes: []*outcome{o}}
			err := r.verdict()
			for _, text := range c.errors {
				if err == nil || !strings.Contains(err.Error(), text) {
					t.Errorf("want an error with %q, got %v", text, err)
				}
			}
			if strings.Contains(r.text(), "known: TestA/one with policies: by design") != (c.want.known > 0) {
				t.Errorf("want the known differences that occurred, got\n%s", r.text())
			}
		})
	}
	left := &outcome{tests: map[string]*test{"TestA": {result: "pass"}}, left: "found unexpected goroutines"}
	if err := (&results{outcomes: []*outcome{left}}).verdict(); err == nil || !strings.Contains(err.Error(), "goroutines") {
		t.Errorf("want goroutines that are left to be a problem, got %v", err)
	}
}

func TestSecondAttempt(t *testing.T) {
	first, second := outcomeOf(t, mixed), outcomeOf(t, `{"Action":"pass","Test":"TestA/one"}
{"Action":"pass","Test":"TestA"}
`)
	replace(first.tests, second.tests, "TestA")
	if got := failures(first.tests); !cmp.Equal(got, []string{"TestC"}) {
		t.Errorf("want the second attempt of TestA to count, got failures %v", got)
	}
}
