// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/berth-scheduler/berth/test/lab"
)

// page has the table, a row for each version.
const page = "docs/compatibility.md"

// event is one of go test -json's.
type event struct{ Action, Test, Output string }

// runTests runs the end-to-end tests against an API server and returns how each ended:
// pass, fail or skip.
func runTests(ctx context.Context, server, tests string) (map[string]string, error) {
	cmd := exec.CommandContext(ctx, "go", "test", "-json", "-count=1", "-timeout=60m", "-run", tests, "./test/e2e")
	cmd.Env = append(os.Environ(), lab.APIServerVariable+"="+server)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if exit := (*exec.ExitError)(nil); err != nil && !errors.As(err, &exit) {
		return nil, err
	}
	return readResults(bytes.NewReader(out), os.Stderr)
}

// readResults reads events, and writes the output of tests that fail.
func readResults(events io.Reader, log io.Writer) (map[string]string, error) {
	results, output := map[string]string{}, map[string]string{}
	for d := json.NewDecoder(events); ; {
		var e event
		if err := d.Decode(&e); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return nil, fmt.Errorf("go test -json: %w", err)
		}
		name, _, _ := strings.Cut(e.Test, "/")
		switch {
		case e.Action == "output":
			output[name] += e.Output
		case name != e.Test || e.Action != "pass" && e.Action != "fail" && e.Action != "skip":
		case e.Action == "skip" && strings.Contains(output[name], lab.TooOld):
		case e.Action == "fail":
			fmt.Fprint(log, output[name])
			fallthrough
		default:
			if name != "" {
				results[name] = e.Action
			}
		}
	}
	if len(results) == 0 {
		return nil, errors.New("want results of tests, got none")
	}
	return results, nil
}

// listExamples are the names of the examples.
func listExamples() ([]string, error) {
	files, err := filepath.Glob("examples/*/policy.yaml")
	if err == nil && len(files) == 0 {
		err = errors.New("want examples, got none: run this in the repository's folder")
	}
	for i, file := range files {
		files[i] = filepath.Base(filepath.Dir(file))
	}
	return files, err
}

// summary is what came out for one version.
type summary struct {
	version          string
	tests, examples  int // that there are
	failed, rejected []string
}

// summarize counts. An example works if all tests that are named after it pass:
// TestTeamPools is one of team-pools.
func summarize(version string, results map[string]string, examples []string) summary {
	s := summary{version: version, tests: len(results), examples: len(examples)}
	for _, name := range slices.Sorted(maps.Keys(results)) {
		if results[name] != "pass" {
			s.failed = append(s.failed, name)
		}
	}
	for _, example := range examples {
		prefix, tests, works := "test"+strings.ReplaceAll(example, "-", ""), 0, true
		for name, result := range results {
			if strings.HasPrefix(strings.ToLower(name), prefix) {
				tests++
				works = works && result == "pass"
			}
		}
		if tests == 0 || !works {
			s.rejected = append(s.rejected, example)
		}
	}
	return s
}

func (s summary) err() error {
	if len(s.failed)+len(s.rejected) == 0 {
		return nil
	}
	return fmt.Errorf("kubernetes %s: want all tests to pass, and one for each example, got %s", s.version, strings.Join(slices.Concat(s.failed, s.rejected), ", "))
}

// row is the version's line of the table.
func (s summary) row() string {
	return fmt.Sprintf("| %s | %s | %s |", s.version, count(s.tests, s.failed), count(s.examples, s.rejected))
}

func count(all int, failed []string) string {
	text := fmt.Sprintf("%d of %d pass", all-len(failed), all)
	if len(failed) > 0 {
		text += "; not " + strings.Join(failed, ", ")
	}
	return text
}

var rows = regexp.MustCompile(`(?m)^\| (1\.\d+)(\.\d+(?:-rc\.\d+)?) \|.*$`)

// versionsOf are those of the page's table.
func versionsOf(page string) (versions []string) {
	for _, row := range rows.FindAllStringSubmatch(page, -1) {
		versions = append(versions, row[1]+row[2])
	}
	return versions
}

// into puts the row into the page's table, which is ordered by version and has one row for
// each minor version.
func (s summary) into(page string) string {
	all := rows.FindAllString(page, -1)
	table := strings.Join(all, "\n")
	all = slices.DeleteFunc(all, func(row string) bool {
		return strings.HasPrefix(s.version, rows.FindStringSubmatch(row)[1]+".")
	})
	all = append(all, s.row())
	slices.Sort(all)
	return strings.Replace(page, table, strings.Join(all, "\n"), 1)
}
