// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// outcome is what became of a package's tests in a configuration.
type outcome struct {
	pkg, configuration string
	tests              map[string]*test // by name, subtests as "TestA/b"
	again              int              // tests that failed at first
	left               string           // what the process wrote beside its tests, if it failed
	took               time.Duration
}

// test is one that ran.
type test struct {
	result string // pass, fail or skip; "" if the process ended before it did
	output tail
	errors tail // apart, or the log of its shutdown would push them out
}

// tail is the end of a text: upstream's logs are long.
type tail []byte

func (t *tail) add(text string) {
	const most = 8 << 10
	if *t = append(*t, text...); len(*t) > 2*most {
		*t = append((*t)[:0], (*t)[len(*t)-most:]...)
	}
}

// event is a line of go tool test2json.
type event struct{ Action, Test, Output, OutputType string }

// runner runs the binary that build made in dir.
type runner struct {
	dir     string
	timeout time.Duration // of a process
}

// attempts is how often a test is tried that fails: upstream's tests have deadlines that a busy
// machine misses.
const attempts = 3

// run runs tests of a package in one process. Those that fail are tried again, by themselves.
func (r runner) run(ctx context.Context, configuration, pkg string, names []string) (*outcome, error) {
	start := time.Now()
	o := &outcome{pkg: pkg, configuration: configuration}
	defer func() { o.took = time.Since(start) }()
	var err error
	if o.tests, o.left, err = r.process(ctx, configuration, names); err != nil {
		return nil, err
	}
	for range attempts - 1 {
		var failed []string
		for _, name := range names {
			if t := o.tests[name]; t != nil && t.result != "pass" && t.result != "skip" && !expected(configuration, o.tests, name) {
				failed = append(failed, name)
			}
		}
		if len(failed) == 0 {
			break
		}
		later, _, err := r.process(ctx, configuration, failed)
		if err != nil {
			return nil, err
		}
		for _, name := range failed {
			if t := later[name]; t != nil && t.result == "pass" {
				o.again++
				o.left = ""
				replace(o.tests, later, name)
			}
		}
	}
	return o, nil
}

// replace puts a later attempt of a test in the place of an earlier one.
func replace(tests, later map[string]*test, name string) {
	of := func(found string, _ *test) bool { return found == name || strings.HasPrefix(found, name+"/") }
	maps.DeleteFunc(tests, of)
	for found, t := range later {
		if of(found, t) {
			tests[found] = t
		}
	}
}

// process runs tests in a process, and what they start.
func (r runner) process(ctx context.Context, configuration string, names []string) (tests map[string]*test, left string, err error) {
	tmp, err := os.MkdirTemp(r.dir, "run")
	if err != nil {
		return nil, "", err
	}
	defer os.RemoveAll(tmp)
	cmd := exec.CommandContext(ctx, "go", "tool", "test2json", filepath.Join(r.dir, "tests"),
		"-test.v=test2json", "-test.run=^("+strings.Join(names, "|")+")$", "-test.timeout="+r.timeout.String())
	cmd.Dir = tmp
	cmd.Env = append(os.Environ(), "BERTH_UPSTREAM="+configuration, "BERTH_UPSTREAM_DIR="+r.dir, "TMPDIR="+tmp,
		"PATH="+r.dir+string(os.PathListSeparator)+os.Getenv("PATH"), // for etcd
		"KUBE_INTEGRATION_ETCD_URL=http://127.0.0.1:1")               // never one that runs on this machine
	ownGroup(cmd)
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, "", err
	}
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	if err := cmd.Start(); err != nil {
		return nil, "", err
	}
	defer endGroup(cmd)
	tests, said, err := read(out)
	ended := cmd.Wait()
	switch {
	case ctx.Err() != nil:
		return nil, "", ctx.Err()
	case ended == nil || err != nil:
		return tests, "", err
	case len(tests) == 0:
		return nil, "", fmt.Errorf("run tests with %s: %w\n%s%s", configuration, ended, said, stderr.String())
	}
	return tests, string(said), nil
}

// read reads what test2json makes of a process's output.
func read(out io.Reader) (tests map[string]*test, left tail, err error) {
	tests = map[string]*test{}
	lines := bufio.NewScanner(out)
	lines.Buffer(nil, 16<<20)
	for lines.Scan() {
		var e event
		if err := json.Unmarshal(lines.Bytes(), &e); err != nil {
			return nil, nil, fmt.Errorf("read test2json: %w", err)
		}
		if e.Test == "" {
			left.add(e.Output)
			continue
		}
		t := tests[e.Test]
		if t == nil {
			t = &test{}
			tests[e.Test] = t
		}
		switch e.Action {
		case "output":
			if e.OutputType == "error" || e.OutputType == "error-continue" {
				t.errors.add(e.Output)
			} else {
				t.output.add(e.Output)
			}
		case "pass", "fail", "skip":
			t.result = e.Action
		}
	}
	return tests, left, lines.Err()
}
