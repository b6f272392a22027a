// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// markdown is results.md: where it was measured, the rows with a target, the rest.
func (r *Results) markdown() string {
	var b strings.Builder
	b.WriteString(r.facts())
	if targets := detailed(r.Rows, func(r Result) bool { return r.Target != nil }); targets != "" {
		b.WriteString("\n" + targets)
	}
	if shown := detailed(r.Rows, func(r Result) bool { return r.Target == nil }); shown != "" {
		b.WriteString("\nShown only:\n\n" + shown)
	}
	return b.String()
}

// facts says in a paragraph where and when the numbers were measured.
func (r *Results) facts() string {
	var versions []string
	for _, name := range slices.Sorted(maps.Keys(r.Versions)) {
		version := r.Versions[name]
		if name == "berth" {
			version = r.measured(version)
		}
		versions = append(versions, name+" "+version)
	}
	quick := ""
	if r.Quick {
		quick = " Quick: fewer and shorter runs."
	}
	return fmt.Sprintf("%s, %d cores, GOMAXPROCS %d, %s; Linux %s; load at the start %s. Versions: %s. Measured %s in %s.%s\n",
		r.Machine.CPU, r.Machine.Cores, r.Machine.GOMAXPROCS, r.Machine.Memory, r.Machine.Kernel, r.Machine.Load,
		strings.Join(versions, ", "), r.Began.UTC().Format(time.DateOnly), (time.Duration(r.Seconds) * time.Second).String(), quick)
}

// measured are the versions of Berth that the rows are of, the latest first.
func (r *Results) measured(latest string) string {
	all := []string{latest}
	for _, row := range r.Rows {
		if row.Berth != "" && !slices.Contains(all, row.Berth) {
			all = append(all, row.Berth)
		}
	}
	return strings.Join(all, " and ")
}

// table is the rows that are wanted, or nothing if there are none.
func table(rows []Result, want func(Result) bool) string {
	var b strings.Builder
	for _, r := range rows {
		if want(r) {
			fmt.Fprintf(&b, "| `%s` | %s | %s | %s |\n", r.ID, cell(r.What), r.value(), r.targetMet())
		}
	}
	if b.Len() == 0 {
		return ""
	}
	return "| row | what | median (95 % interval) | target |\n|---|---|---|---|\n" + b.String()
}

// detailed is table with all that was measured for a row.
func detailed(rows []Result, want func(Result) bool) string {
	var b strings.Builder
	for _, r := range rows {
		if want(r) {
			fmt.Fprintf(&b, "| `%s` | %s | %s | %s | %s |\n", r.ID, cell(r.What), r.value(), r.targetMet(), cell(beside(r.Beside)))
		}
	}
	if b.Len() == 0 {
		return ""
	}
	return "| row | what | median (95 % interval) | target | details |\n|---|---|---|---|---|\n" + b.String()
}

// value is "1.23 µs (1.20–1.26)".
func (r Result) value() string {
	if r.Skipped != "" {
		return "not here: " + cell(r.Skipped)
	}
	if r.Value == nil {
		return "error: " + cell(r.Error)
	}
	s := number(*r.Value)
	if r.Unit != "ratio" {
		s += " " + r.Unit
	}
	if r.Interval != nil && r.Interval[0] != r.Interval[1] {
		s += fmt.Sprintf(" (%s–%s)", number(r.Interval[0]), number(r.Interval[1]))
	}
	return s
}

// targetMet is "≤ 3", and says so if the target is missed.
func (r Result) targetMet() string {
	if r.missed() {
		return "**missed:** " + r.target().String()
	}
	return r.target().String()
}

// beside is "name 1.5; other 2".
func beside(figures map[string]float64) string {
	var list []string
	for _, name := range slices.Sorted(maps.Keys(figures)) {
		list = append(list, name+" "+number(figures[name]))
	}
	return strings.Join(list, "; ")
}

// cell is text that can't end a cell of a table.
func cell(s string) string {
	return strings.NewReplacer("|", `\|`, "\n", " ").Replace(s)
}
