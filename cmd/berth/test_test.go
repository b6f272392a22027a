// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/berth-scheduler/berth/host/source"
)

// All examples decide as their fixtures say.
func TestTest(t *testing.T) {
	files, err := filepath.Glob(filepath.Join("..", "..", "examples", "*", source.PolicyFile))
	if err != nil || len(files) == 0 {
		t.Fatalf("want examples, got %v, %v", files, err)
	}
	for _, file := range files {
		example := filepath.Dir(file)
		t.Run(filepath.Base(example), func(t *testing.T) {
			t.Parallel()
			var out, errs bytes.Buffer
			if err := testPolicy(t.Context(), example, testOptions{}, streams{strings.NewReader(""), &out, &errs}); err != nil {
				t.Errorf("%v\n%s%s", err, &out, &errs)
			}
		})
	}
}

func TestTestFails(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "another-name")
	example := filepath.Join("..", "..", "examples", "team-pools")
	module := filepath.Join(t.TempDir(), "m.wasm")
	berth(t, "", "build", example, "-f", module).want(t, exitOK)
	if err := os.CopyFS(dir, os.DirFS(example)); err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(dir, fixturesDir, expectedFile)
	berth(t, "", "test", dir, "--module", module, "--update").want(t, exitOK)
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	berth(t, "", "test", dir, "--module", module).want(t, exitOK)
	berth(t, "", "test", dir, "--module", module, "--record", "absent.gz").wantErr(t, "absent.gz")
	wrong := strings.Replace(string(text), "belongs to another team", "is mine", 1)
	if err := os.WriteFile(file, []byte(wrong), 0o600); err != nil {
		t.Fatal(err)
	}
	r := berth(t, "", "test", dir, "--module", module)
	if r.code != exitProblem || !strings.Contains(r.out, "pool is mine") || !strings.Contains(r.out, "FAIL team-pools: 1 differences") {
		t.Errorf("want exit code 1 and the difference, got %d: %s%s", r.code, r.out, r.err)
	}
	// The record isn't even read, unless the differences are accepted.
	berth(t, "", "test", dir, "--module", module, "--record", "absent.gz").want(t, exitProblem).wantErr(t, "want a test that passes")
	berth(t, "", "test", dir, "--module", module, "--record", "absent.gz", "--update").wantErr(t, "absent.gz")
}

// A crash isn't written down as an expectation.
func TestTestCrashes(t *testing.T) {
	dir, module := t.TempDir(), filepath.Join(t.TempDir(), "m.wasm")
	berth(t, "", "build", "-f", module, "testdata/fails").want(t, exitOK)
	if err := os.CopyFS(dir, fstest.MapFS{
		source.PolicyFile:             {Data: []byte(policyOf("tenant", "failurePolicies: {filter: Fail}"))},
		fixturesDir + "/cluster.yaml": {Data: []byte(strings.Replace(aDump, `cpu: "9"`, `cpu: "1"`, 1))},
	}); err != nil {
		t.Fatal(err)
	}
	berth(t, "", "test", dir, "--module", module, "--update").want(t, exitProblem).wantErr(t, "panic: no tenant")
}

// A policy may read what the fixtures have nothing of.
func TestTestReads(t *testing.T) {
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS(filepath.Join("..", "..", "examples", "load-aware"))); err != nil {
		t.Fatal(err)
	}
	if err := os.RemoveAll(filepath.Join(dir, fixturesDir)); err != nil {
		t.Fatal(err)
	}
	if err := os.CopyFS(filepath.Join(dir, fixturesDir), os.DirFS(filepath.Join("..", "..", "examples", "team-pools", fixturesDir))); err != nil {
		t.Fatal(err)
	}
	module := filepath.Join(t.TempDir(), "m.wasm")
	berth(t, "", "build", filepath.Join("..", "..", "examples", "load-aware"), "-f", module).want(t, exitOK)
	berth(t, "", "test", dir, "--module", module, "--update").want(t, exitOK)
}
