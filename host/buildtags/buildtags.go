// SPDX-License-Identifier: Apache-2.0

// Package buildtags finds the build tags that leave out of a policy in Go what
// it can't use.
//
// The SDK serves a point if the author's type has the point's methods, and knows
// that only when it runs; so the linker keeps the code for all points, 150 KB.
// A type has a method only if some package of the build declares one of that
// name. So where none does, the family of points that it belongs to can't be
// implemented, and the SDK has a tag that leaves it out.
package buildtags

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/points"
)

// sdk is the package whose own methods and interfaces don't count.
const sdk = "github.com/berth-scheduler/berth/guest-sdk/berth"

// Prefix begins each tag; the family's name follows.
const Prefix = "berth_without_"

// Family is a part of the SDK that a tag leaves out.
type Family struct {
	Name    string
	Methods []string // one of which a type has that needs the family
}

// Families are the parts of the SDK that can be left out.
var Families = func() (all []Family) {
	for _, i := range points.Table() {
		method := points.GoName(i.Point.String())
		if slices.Contains(abi.Points[i.Point].Phases, abi.Chunk) {
			method += "Begin"
		}
		if n := slices.IndexFunc(all, func(f Family) bool { return f.Name == i.Family }); n >= 0 {
			all[n].Methods = append(all[n].Methods, method)
		} else if i.Family != "" {
			all = append(all, Family{i.Family, []string{method}})
		}
	}
	return all
}()

// For returns the tags for a main package, as go build's -tags takes them: those
// given, and one for each family that it can't use. The pattern names the package,
// seen from dir.
func For(ctx context.Context, dir, pattern, given string) (string, error) {
	methods, err := declared(ctx, dir, pattern, given)
	if err != nil {
		return "", err
	}
	var tags []string
	if given != "" {
		tags = append(tags, given)
	}
	for _, f := range Families {
		if !slices.ContainsFunc(f.Methods, func(m string) bool { return methods[m] }) {
			tags = append(tags, Prefix+f.Name)
		}
	}
	return strings.Join(tags, ","), nil
}

// Package is a package of a policy's build.
type Package struct {
	ImportPath string
	Dir        string
	Standard   bool
	GoFiles    []string
	Imports    []string
}

// UsesSDK says whether the package imports the SDK, as one with a plugin does.
func (p *Package) UsesSDK() bool { return slices.Contains(p.Imports, sdk) }

// Packages lists the packages of a build, without the standard library and the SDK.
func Packages(ctx context.Context, dir, pattern, tags string) ([]Package, error) {
	args := []string{"list", "-deps", "-json=ImportPath,Dir,Standard,GoFiles,Imports"}
	if tags != "" {
		args = append(args, "-tags", tags)
	}
	cmd := exec.CommandContext(ctx, "go", append(args, pattern)...)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "GOOS=wasip1", "GOARCH=wasm", "CGO_ENABLED=0", "GOWASM=")
	var output, complaint bytes.Buffer
	cmd.Stdout, cmd.Stderr = &output, &complaint
	switch err := cmd.Run(); {
	case errors.Is(err, exec.ErrNotFound):
		return nil, errors.New("want the go command in PATH, got none")
	case err != nil:
		return nil, fmt.Errorf("go list: %w: %s", err, bytes.TrimSpace(complaint.Bytes()))
	}
	var packages []Package
	for d := json.NewDecoder(&output); ; {
		var p Package
		if err := d.Decode(&p); errors.Is(err, io.EOF) {
			return packages, nil
		} else if err != nil {
			return nil, fmt.Errorf("go list: %w", err)
		}
		if !p.Standard && p.ImportPath != sdk {
			packages = append(packages, p)
		}
	}
}

// declared are the names of all methods in the packages of a build. Those of the standard
// library and the SDK can't have the types of a point's.
func declared(ctx context.Context, dir, pattern, tags string) (map[string]bool, error) {
	packages, err := Packages(ctx, dir, pattern, tags)
	if err != nil {
		return nil, err
	}
	methods := map[string]bool{}
	for _, p := range packages {
		for _, file := range p.GoFiles {
			if err := addMethods(methods, filepath.Join(p.Dir, file)); err != nil {
				return nil, err
			}
		}
	}
	return methods, nil
}

// addMethods adds the names of a file's methods.
func addMethods(methods map[string]bool, file string) error {
	parsed, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.SkipObjectResolution)
	if err != nil {
		return err
	}
	for _, d := range parsed.Decls {
		if f, ok := d.(*ast.FuncDecl); ok && f.Recv != nil {
			methods[f.Name.Name] = true
		}
	}
	return nil
}
