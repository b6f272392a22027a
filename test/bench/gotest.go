// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"context"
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

	"golang.org/x/perf/benchfmt"
)

// Gotest takes a row's runs from Go benchmarks. All selected rows of a package
// share its runs.
type Gotest struct {
	Package string   // its folder: "./host/weave"
	Bench   []string // names as in go test -bench, without "Benchmark": "Overhead", "Filter/1/accepted"
	// More are benchmarks of other packages, by folder. Their names must differ.
	More map[string][]string
	// Wasmtime builds the packages with that engine, which needs cgo.
	Wasmtime bool
	// Once is for what takes long and is only shown: one run, without an interval.
	Once bool
	// Profiled are those of Bench of which a full run keeps a CPU profile.
	Profiled []string
	// Value makes the row's sample of what was measured.
	Value func(Benchmarks) (Sample, error)
}

// Benchmarks are measurements by the benchmark's name, without "Benchmark" and
// the number of processors, and then by unit; values are in the order of the
// runs, so that those at one index were measured one soon after the other.
type Benchmarks map[string]map[string][]float64

// Runs returns one benchmark's values of a unit.
func (b Benchmarks) Runs(name, unit string) ([]float64, error) {
	units, ok := b[name]
	if !ok {
		return nil, fmt.Errorf("no benchmark %q; there are: %s", name, strings.Join(slices.Sorted(maps.Keys(b)), ", "))
	}
	values, ok := units[unit]
	if !ok {
		return nil, fmt.Errorf("benchmark %q: no unit %q; there are: %s", name, unit, strings.Join(slices.Sorted(maps.Keys(units)), ", "))
	}
	return values, nil
}

// Ratio divides two benchmarks' values run by run.
func (b Benchmarks) Ratio(over, under, unit string) ([]float64, error) {
	x, err := b.Runs(over, unit)
	if err != nil {
		return nil, err
	}
	y, err := b.Runs(under, unit)
	if err != nil {
		return nil, err
	}
	if len(x) != len(y) {
		return nil, fmt.Errorf("%q has %d runs, %q has %d: not pairs", over, len(x), under, len(y))
	}
	ratios := make([]float64, len(x))
	for i := range x {
		ratios[i] = x[i] / y[i]
	}
	return ratios, nil
}

// Metric is a Value: one unit of one benchmark, divided by scale. The units in
// beside, of the same benchmark, are shown as medians.
func Metric(name, unit string, scale float64, beside ...string) func(Benchmarks) (Sample, error) {
	return func(b Benchmarks) (Sample, error) {
		values, err := b.Runs(name, unit)
		if err != nil {
			return Sample{}, err
		}
		s := Sample{Beside: map[string]float64{}}
		for _, v := range values {
			s.Runs = append(s.Runs, v/scale)
		}
		for _, other := range beside {
			values, err := b.Runs(name, other)
			if err != nil {
				return Sample{}, err
			}
			s.Beside[other] = median(values)
		}
		return s, nil
	}
}

// With is a Value with the median of another benchmark's unit beside it.
func With(value func(Benchmarks) (Sample, error), as, name, unit string) func(Benchmarks) (Sample, error) {
	return func(b Benchmarks) (Sample, error) {
		s, err := value(b)
		if err != nil {
			return s, err
		}
		values, err := b.Runs(name, unit)
		if err != nil {
			return s, err
		}
		s.Beside[as] = median(values)
		return s, nil
	}
}

// Ratio is a Value: one benchmark's unit divided by another's, run by run, with
// the two medians beside.
func Ratio(over, under, unit string) func(Benchmarks) (Sample, error) {
	return func(b Benchmarks) (Sample, error) {
		ratios, err := b.Ratio(over, under, unit)
		if err != nil {
			return Sample{}, err
		}
		return Sample{Runs: ratios, Beside: map[string]float64{
			over + " " + unit: median(b[over][unit]), under + " " + unit: median(b[under][unit]),
		}}, nil
	}
}

// binaries runs each package's benchmarks once for all rows.
type binaries struct {
	rows []Row // the selected ones
	done map[build]measured
}

type measured struct {
	benchmarks Benchmarks
	err        error
}

func newBinaries(rows []Row) *binaries { return &binaries{rows, map[build]measured{}} }

// parts are the benchmarks by package.
func (g *Gotest) parts() map[string][]string {
	parts := map[string][]string{g.Package: g.Bench}
	maps.Copy(parts, g.More)
	return parts
}

// build is a package's benchmarks, run in a way.
type build struct {
	pkg            string
	wasmtime, once bool
}

// sample measures the packages of g, unless an earlier row did, and evaluates g.
func (bs *binaries) sample(ctx context.Context, s *Settings, g *Gotest) (Sample, error) {
	all := Benchmarks{}
	for _, pkg := range slices.Sorted(maps.Keys(g.parts())) {
		of := build{pkg, g.Wasmtime, g.Once}
		m, ok := bs.done[of]
		if !ok {
			m.benchmarks, m.err = bs.measure(ctx, s, of)
			bs.done[of] = m
		}
		if m.err != nil {
			return Sample{}, m.err
		}
		maps.Copy(all, m.benchmarks)
	}
	return g.Value(all)
}

// pattern is the -bench expression for all that the selected rows want of a
// build: an alternative for each name.
func (bs *binaries) pattern(of build) string {
	var names []string
	for _, r := range bs.rows {
		if r.Gotest == nil || r.Gotest.Wasmtime != of.wasmtime || r.Gotest.Once != of.once {
			continue
		}
		for _, name := range r.Gotest.parts()[of.pkg] {
			names = append(names, benchPattern(name))
		}
	}
	slices.Sort(names)
	return strings.Join(slices.Compact(names), "|")
}

// benchPattern is the -bench expression for one benchmark.
func benchPattern(name string) string {
	return "^Benchmark" + strings.ReplaceAll(regexp.QuoteMeta(name), "/", "$/^") + "$"
}

// profiled are the benchmarks of a build of which the selected rows want a profile.
func (bs *binaries) profiled(of build) (names []string) {
	for _, r := range bs.rows {
		if r.Gotest != nil && r.Gotest.Package == of.pkg && r.Gotest.Wasmtime == of.wasmtime && r.Gotest.Once == of.once {
			names = append(names, r.Gotest.Profiled...)
		}
	}
	return names
}

func (bs *binaries) measure(ctx context.Context, s *Settings, of build) (Benchmarks, error) {
	binary := filepath.Join(s.Temp, strings.NewReplacer("/", "_", ".", "", " ", "_").Replace(fmt.Sprint(of))+".test")
	build := exec.CommandContext(ctx, "go", "test", "-c", "-o", binary, of.pkg)
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if of.wasmtime {
		if _, err := exec.LookPath("gcc"); err != nil {
			return nil, skipped("wasmtime is built with cgo, which needs gcc")
		}
		build.Args = slices.Insert(build.Args, 3, "-tags", "netgo osusergo wasmtime")
		build.Env = append(build.Env, "CGO_ENABLED=1")
	}
	s.Log("building the benchmarks of %s", of.pkg)
	if out, err := build.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("%s: %w: %s", strings.Join(build.Args, " "), err, lastLine(out))
	}
	benchtime := "0.5s"
	if s.Quick {
		benchtime = "0.2s"
	}
	all, pattern := Benchmarks{}, bs.pattern(of)
	runs, count := s.Runs, 1
	switch {
	case of.once:
		runs = 1
	case s.Quick: // one process builds and compiles its guests once
		runs, count = 1, s.Runs
	}
	for run := range runs {
		s.Log("%s: run %d of %d", of.pkg, run*count+1, runs*count)
		cmd := exec.CommandContext(ctx, binary, "-test.run=^$", "-test.bench="+pattern, "-test.benchtime="+benchtime, "-test.benchmem", fmt.Sprint("-test.count=", count))
		cmd.Dir = of.pkg
		out, err := cmd.CombinedOutput()
		if err != nil {
			return nil, fmt.Errorf("%s -bench %s: %w: %s", of.pkg, pattern, err, lastLine(out))
		}
		if err := all.read(bytes.NewReader(out)); err != nil {
			return nil, fmt.Errorf("%s -bench %s: %w", of.pkg, pattern, err)
		}
	}
	if s.Quick {
		return all, nil
	}
	for _, name := range bs.profiled(of) {
		s.Log("%s: a profile of %s", of.pkg, name)
		if err := s.profileBenchmark(ctx, binary, of.pkg, name); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// read adds the results of one run of a test binary.
func (b Benchmarks) read(r io.Reader) error {
	reader, found := benchfmt.NewReader(r, "output"), false
	for reader.Scan() {
		result, ok := reader.Result().(*benchfmt.Result)
		if !ok {
			continue // a line about the run, such as a log
		}
		found = true
		name := string(result.Name.Full())
		if before, cores, ok := strings.CutLast(name, "-"); ok && strings.Trim(cores, "0123456789") == "" {
			name = before
		}
		if b[name] == nil {
			b[name] = map[string][]float64{}
		}
		for _, v := range result.Values {
			unit, value := v.Unit, v.Value
			if v.OrigUnit != "" {
				unit, value = v.OrigUnit, v.OrigValue // "sec/op" as "ns/op", as it was written
			}
			b[name][unit] = append(b[name][unit], value)
		}
	}
	if err := reader.Err(); err != nil {
		return err
	}
	if !found {
		return errors.New("no such benchmark")
	}
	return nil
}

// lastLine is the end of what a command wrote.
func lastLine(out []byte) string {
	lines := strings.Split(strings.TrimSpace(string(out)), "\n")
	for _, line := range slices.Backward(lines) {
		if line != "FAIL" && !strings.HasPrefix(line, "exit status") {
			return strings.TrimSpace(line)
		}
	}
	return ""
}
