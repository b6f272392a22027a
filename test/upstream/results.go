// SPDX-License-Identifier: Apache-2.0

package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync"
	"text/tabwriter"
	"time"
)

// results are those of all packages.
type results struct {
	version string // of Kubernetes

	mu       sync.Mutex // guards what follows
	outcomes []*outcome
}

func (r *results) add(o *outcome) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.outcomes = append(r.outcomes, o)
}

// count is how many tests and subtests ended how.
type count struct{ passed, failed, known, skipped, again int }

func (o *outcome) count() count {
	c := count{again: o.again}
	for _, t := range o.tests {
		switch t.result {
		case "pass":
			c.passed++
		case "skip":
			c.skipped++
		}
	}
	for _, name := range failures(o.tests) {
		if reason(o.configuration, name) != "" {
			c.known++
		} else {
			c.failed++
		}
	}
	return c
}

func (c *count) add(other count) {
	c.passed += other.passed
	c.failed += other.failed
	c.known += other.known
	c.skipped += other.skipped
	c.again += other.again
}

// line is an outcome in a line of progress.
func (o *outcome) line() string {
	c := o.count()
	return fmt.Sprintf("%s with %s: %d passed, %d failed, %d known differences (%s)", o.pkg, o.configuration, c.passed, c.failed, c.known, o.took.Round(time.Second))
}

// text is the summary: a table, and the failures.
func (r *results) text() string {
	slices.SortFunc(r.outcomes, func(a, b *outcome) int {
		return cmp.Or(cmp.Compare(a.pkg, b.pkg), cmp.Compare(a.configuration, b.configuration))
	})
	var b strings.Builder
	fmt.Fprintf(&b, "Kubernetes %s, test/integration/scheduler: tests and subtests with Berth\n\n", r.version)
	w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "PACKAGE\tCONFIGURATION\tPASSED\tFAILED\tKNOWN DIFFERENCES\tSKIPPED\tPASSED LATER\tTIME")
	row := func(pkg, configuration string, c count, took time.Duration) {
		fmt.Fprintf(w, "%s\t%s\t%d\t%d\t%d\t%d\t%d\t%s\n", pkg, configuration, c.passed, c.failed, c.known, c.skipped, c.again, took.Round(time.Second))
	}
	sums, took := map[string]*count{}, map[string]time.Duration{}
	var order []string
	for _, o := range r.outcomes {
		row(o.pkg, o.configuration, o.count(), o.took)
		if sums[o.configuration] == nil {
			sums[o.configuration] = &count{}
			order = append(order, o.configuration)
		}
		sums[o.configuration].add(o.count())
		took[o.configuration] += o.took
	}
	for _, configuration := range order {
		row("all", configuration, *sums[configuration], took[configuration])
	}
	_ = w.Flush()
	for _, d := range r.seen() {
		fmt.Fprintf(&b, "\nknown: %s with %s: %s", d.test, d.configuration, d.reason)
	}
	return b.String() + "\n"
}

// seen are the known differences that occurred.
func (r *results) seen() (list []difference) {
	for _, d := range differences {
		for _, o := range r.outcomes {
			if o.configuration == d.configuration && slices.Contains(failures(o.tests), d.test) {
				list = append(list, d)
			}
		}
	}
	return list
}

// verdict is an error that names all that is wrong.
func (r *results) verdict() error {
	var wrong []string
	for _, o := range r.outcomes {
		c := o.count()
		for _, name := range failures(o.tests) {
			if reason(o.configuration, name) == "" {
				wrong = append(wrong, fmt.Sprintf("%s with %s failed:\n%sthe end of its log:\n%s", name, o.configuration, o.tests[name].errors, o.tests[name].output))
			}
		}
		if c.failed+c.known == 0 && o.left != "" {
			wrong = append(wrong, fmt.Sprintf("package %s with %s: all tests passed, but their process failed; it ends with a search for goroutines that were left:\n%s", o.pkg, o.configuration, o.left))
		}
		wrong = append(wrong, gone(o)...)
	}
	if len(wrong) == 0 {
		return nil
	}
	return fmt.Errorf("%d problems\n%s\nrun one alone, also without Berth: go run ./test/upstream -configurations stock,policies -run TestName PACKAGE", len(wrong), strings.Join(wrong, "\n"))
}
