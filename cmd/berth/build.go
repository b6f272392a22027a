// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/spf13/cobra"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/buildtags"
	"github.com/berth-scheduler/berth/host/clip"
	"github.com/berth-scheduler/berth/host/module"
	"github.com/berth-scheduler/berth/host/points"
	"github.com/berth-scheduler/berth/host/source"
	"github.com/berth-scheduler/berth/host/weave"
)

// versionVariable is the SDK's variable that takes the place of Policy.Version.
const versionVariable = "github.com/berth-scheduler/berth/guest-sdk/berth.BuildVersion"

// stamp is what a version may be: it goes through go build's -ldflags, which
// splits at blanks and knows quotes.
var stamp = regexp.MustCompile(`^[-+.~:/@_0-9A-Za-z]{1,128}$`)

type buildOptions struct {
	file, version, tags string
	bench               bool // with what berth bench shows: names of functions, a counter of allocations
	check               bool // with the SDK's check of the plugin's methods
}

func newBuild(io streams) *cobra.Command {
	var opts buildOptions
	cmd := &cobra.Command{
		Use:   "build [DIR]",
		Short: "Build a module from a policy's Go source",
		Long: `Build a module from a policy's Go source and check it as the scheduler would.

DIR (default: the current one) holds the main package that registers the
policy. It is compiled by the go command for GOOS=wasip1 GOARCH=wasm, loaded,
and asked what it is. The answer is written into the module, where berth inspect
and the scheduler find it without running it, and the functions of points that
the policy doesn't have are left out, with the SDK's code for them. The same source,
go and berth give the same bytes.

The command fails if a method has nearly the name or the type of an extension point's,
because the scheduler would never call it. It also fails if no policy is registered.

For a module that another compiler made, use berth annotate.`,
		Example: `  berth build -f team-pools.wasm ./examples/team-pools
  berth build --version "$(git describe --tags --always)"`,
		Args: argCount(0, 1, "at most one DIR"),
		RunE: func(cmd *cobra.Command, args []string) error {
			dir := "."
			if len(args) == 1 {
				dir = args[0]
			}
			if opts.version != "" && !stamp.MatchString(opts.version) {
				return usageError{fmt.Errorf("--version: want letters, digits and any of -+.~:/@_, got %q", opts.version)}
			}
			return build(cmd.Context(), dir, opts, io)
		},
	}
	cmd.Flags().StringVarP(&opts.file, "file", "f", "", "file to write, - for standard output (default: NAME.wasm by the policy's name)")
	cmd.Flags().StringVar(&opts.version, "version", "", "the policy's version, in place of the one in the source")
	cmd.Flags().StringVar(&opts.tags, "tags", "", "build tags for the go command, separated by commas")
	cmd.Flags().BoolVar(&opts.bench, "bench", false, "keep the names of functions and count allocations, for berth bench MODULE")
	return cmd
}

func build(ctx context.Context, dir string, opts buildOptions, io streams) error {
	wasm, err := buildPolicy(ctx, dir, opts, io)
	if err != nil {
		return err
	}
	return writeModule(wasm, opts.file, io)
}

// buildPolicy makes the module of a policy's source, with what it says of itself.
func buildPolicy(ctx context.Context, dir string, opts buildOptions, io streams) ([]byte, error) {
	fmt.Fprintf(io.err, "compiling %s (GOOS=wasip1 GOARCH=wasm)\n", dir)
	wasm, err := compile(ctx, dir, opts, io)
	if err != nil {
		return nil, err
	}
	fmt.Fprintln(io.err, "checking and running describe")
	wasm, d, noPoints := annotate(ctx, wasm)
	if noPoints != nil && !errors.Is(noPoints, abi.NoPoints) {
		return nil, sdkError(noPoints, nil)
	}
	var has []string
	if d != nil {
		has = d.Points
	}
	odd, err := oddMethods(ctx, dir, opts.tags, has)
	if err != nil {
		return nil, err
	}
	for _, m := range odd {
		if p := pointOf(m.name); noPoints != nil && p != "" && m.name != points.GoName(p) {
			return nil, fmt.Errorf("%s: method %s: want %s, as extension point %s has it, got a plugin that is never asked", m.at, m.name, points.GoName(p), p)
		}
	}
	if noPoints != nil || len(odd) > 0 {
		if err := checkMethods(ctx, dir, opts, odd, io); err != nil {
			return nil, err
		}
	}
	if noPoints != nil {
		return nil, noPoints
	}
	for _, m := range odd {
		if m.cycle && m.main { // else it has nothing to do with the scheduler, or with this policy
			fmt.Fprintf(io.err, "warning: %s: method %s isn't called by the scheduler: want an exported method of the plugin that berth.Register is given, named like an extension point's\n", m.at, m.name)
		}
	}
	return wasm, nil
}

// writeModule checks a module, writes it, and says what it is. Without a name the file is
// called after the policy.
func writeModule(wasm []byte, file string, io streams) error {
	info, err := module.Inspect(wasm, weave.DefaultLimits())
	if err != nil {
		return err
	}
	if len(info.Problems) > 0 {
		return info.Problems
	}
	if file == "" {
		if file = info.Description.Name + ".wasm"; file != filepath.Base(file) {
			return fmt.Errorf("want --file, as the policy's name %q isn't one of a file", info.Description.Name)
		}
	}
	stored := wasm
	if strings.HasSuffix(file, ".gz") {
		stored = source.Gzip(wasm)
	}
	if err := writeFile(file, stored, io.out); err != nil {
		return err
	}
	summary := io.out
	if file == "-" {
		summary = io.err
	}
	r := newReport(wasm, info)
	if r.GzipSize > maxConfigMap {
		fmt.Fprintf(io.err, "warning: the module takes %s, gzipped, and a ConfigMap holds %s: berth pack splits it; without net, fmt, encoding/json and reflect it is smaller\n", kilobytes(r.GzipSize), kilobytes(maxConfigMap))
	}
	_, err = fmt.Fprintf(summary, "%s %s: points %s; %s, %s gzipped; %s\n",
		clip.Printable(r.Name), clip.Printable(r.Version), strings.Join(r.Points, ", "), kilobytes(r.Size), kilobytes(r.GzipSize), r.Digest)
	return err
}

// compile runs go build.
func compile(ctx context.Context, dir string, opts buildOptions, io streams) ([]byte, error) {
	if info, err := os.Stat(dir); err != nil {
		return nil, err
	} else if !info.IsDir() {
		return nil, usageError{fmt.Errorf("want a DIR with Go source, got the file %s", dir)}
	}
	tmp, err := os.MkdirTemp("", "berth-build-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(tmp)
	file := filepath.Join(tmp, "policy.wasm")
	ldflags, given := "-s -w", opts.tags
	if opts.bench {
		ldflags, given = "-w", strings.TrimPrefix(opts.tags+","+benchTag, ",")
	}
	if opts.version != "" {
		ldflags += " -X " + versionVariable + "=" + opts.version
	}
	// -buildvcs=false: else the commit, and whether the tree is changed, would be
	// in the bytes.
	args := []string{"build", "-trimpath", "-buildvcs=false", "-buildmode=c-shared", "-ldflags", ldflags, "-o", file}
	tags := strings.TrimPrefix(given+","+checkTag, ",")
	if !opts.check {
		if tags, err = buildtags.For(ctx, dir, ".", given); err != nil {
			return nil, err
		}
	}
	if tags != "" {
		args = append(args, "-tags", tags)
	}
	cmd := exec.CommandContext(ctx, "go", append(args, ".")...)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "GOOS=wasip1", "GOARCH=wasm", "CGO_ENABLED=0", "GOWASM=")
	cmd.Stdout, cmd.Stderr = io.err, io.err
	switch err := cmd.Run(); {
	case errors.Is(err, exec.ErrNotFound):
		return nil, errors.New("want the go command in PATH, got none")
	case err != nil:
		return nil, fmt.Errorf("go build: %w", err)
	}
	return readModule(file, nil)
}
