// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/points"
)

func newPoints(io streams) *cobra.Command {
	var output string
	cmd := &cobra.Command{
		Use:   "points [POINT...]",
		Short: "Explain the extension points that a policy can have",
		Long: `Explain the extension points that a policy can have. For each one the command shows:
the method of the scheduling framework, when it is called, and what may run in parallel.
It also shows what each status means, what happens if no policy applies, and what happens
to a pod if the policy fails (Fail, Ignore). A status "error" counts as a failure.

POINT is a name as berth inspect prints it. Without a POINT, the command explains all.
-o wide adds the actions and reads that are possible, and the instance of the module.
Points with the same instance share the module's memory.`,
		Example: `  berth points
  berth points permit reserve unreserve
  berth points -o json | jq -r '.points[] | [.point, .use] | @tsv'`,
		Args: func(_ *cobra.Command, args []string) error {
			for _, name := range args {
				if p, ok := abi.PointByName(name); !ok || p == abi.Describe || p == abi.Configure {
					return usageError{fmt.Errorf("want any of %s, got %q", strings.Join(pointNames(), ", "), name)}
				}
			}
			return nil
		},
		ValidArgs: pointNames(),
		RunE: func(_ *cobra.Command, args []string) error {
			if !slices.Contains([]string{"text", "wide", "json", "yaml"}, output) {
				return usageError{fmt.Errorf("--output: want text, wide, json or yaml, got %q", output)}
			}
			return newPointsReport(args).write(io.out, output)
		},
	}
	outputFlag(cmd, &output, "text", "wide", "json", "yaml")
	return cmd
}

func pointNames() (names []string) {
	for _, i := range points.Table() {
		names = append(names, i.Point.String())
	}
	return names
}

// pointsReport is what berth points prints. Its JSON form is meant to be relied
// on: fields are added, not changed.
type pointsReport struct {
	Points      []pointReport `json:"points"`
	Unavailable []unavailable `json:"unavailable,omitempty"`
}

type pointReport struct {
	Point    string         `json:"point"`
	Plugin   string         `json:"plugin"`
	Method   string         `json:"method"`
	Use      string         `json:"use"`
	Called   string         `json:"called"`
	Parallel string         `json:"parallel"`
	Instance string         `json:"instance"`
	Codes    []codeReport   `json:"codes"`
	Default  defaultReport  `json:"noPolicy"`
	Failure  failureReports `json:"failurePolicy"`
	Actions  []string       `json:"actions"`
	Reads    []string       `json:"reads"`

	info points.Info
}

type codeReport struct {
	Code  string `json:"code"`
	Means string `json:"means"`
}

type defaultReport struct {
	Code string `json:"code,omitempty"`
	Text string `json:"text"`
}

type failureReports struct {
	Fail   string `json:"Fail"`
	Ignore string `json:"Ignore"`
}

type unavailable struct {
	Method string `json:"method"`
	Why    string `json:"why"`
}

// newPointsReport is the report of the points of these names, of all without
// any.
func newPointsReport(names []string) pointsReport {
	var r pointsReport
	for _, i := range points.Table() {
		if len(names) > 0 && !slices.Contains(names, i.Point.String()) {
			continue
		}
		p := pointReport{
			Point: i.Point.String(), Plugin: i.Plugin, Method: i.Method, Use: i.Use, Called: i.Called, Parallel: i.Parallel,
			Instance: i.Instance, Default: defaultReport{Text: i.Default.Text}, Failure: failureReports{i.Fail, i.Ignore},
			Actions: append([]string{}, i.Actions()...), Reads: append([]string{}, i.Reads()...), info: i,
		}
		if i.Default.Code != abi.Unset {
			p.Default.Code = i.Default.Code.String()
		}
		for _, c := range i.Codes {
			p.Codes = append(p.Codes, codeReport{c.Code.String(), c.Means})
		}
		r.Points = append(r.Points, p)
	}
	if len(names) == 0 {
		for _, o := range points.Unavailable {
			r.Unavailable = append(r.Unavailable, unavailable(o))
		}
	}
	return r
}

func (r pointsReport) write(out io.Writer, format string) error {
	if format == "json" || format == "yaml" {
		return writeAs(out, format, r)
	}
	_, err := io.WriteString(out, r.text(format == "wide"))
	return err
}

// text is a paragraph for each point, and one for what a policy can't have.
func (r pointsReport) text(wide bool) string {
	var b strings.Builder
	for _, p := range r.Points {
		fmt.Fprintln(&b, p.Point)
		fields := p.info.Fields()
		if wide {
			fields = append(fields, p.info.MoreFields()...)
		}
		for _, f := range fields {
			writeField(&b, f.Name, f.Text)
		}
		fmt.Fprintln(&b)
	}
	if len(r.Unavailable) > 0 {
		fmt.Fprintln(&b, "not available")
		for _, o := range r.Unavailable {
			writeField(&b, o.Method, o.Why)
		}
	}
	return b.String()
}

// Columns of the text.
const (
	fieldColumn = 16 // fits all names but two, which have a line of their own
	textWidth   = 100
)

// writeField writes a name and a text, broken into lines.
func writeField(b *strings.Builder, name, text string) {
	line := "  " + name
	if len(line) >= fieldColumn {
		fmt.Fprintln(b, line)
		line = ""
	}
	line = fmt.Sprintf("%-*s", fieldColumn, line)
	empty := true
	for word := range strings.FieldsSeq(text) {
		if !empty && len(line)+1+len(word) > textWidth {
			fmt.Fprintln(b, line)
			line, empty = strings.Repeat(" ", fieldColumn), true
		}
		if !empty {
			line += " "
		}
		line += word
		empty = false
	}
	fmt.Fprintln(b, line)
}
