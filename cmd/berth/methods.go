// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/berth-scheduler/berth/host/buildtags"
	"github.com/berth-scheduler/berth/host/guest"
)

// checkTag has the SDK look at a plugin's methods when it is registered.
const checkTag = "berth_check"

// oddMethod is a method that may have been meant for a point which the policy hasn't.
type oddMethod struct {
	at    token.Position
	name  string
	cycle bool // it takes a cycle, as most points' methods do
	main  bool // it is in package main; another may serve several policies
}

// oddMethods finds, in the packages of a policy that use the SDK, the methods that are called
// like a point which isn't among those that the policy has, and exported ones that take a cycle
// and are called like none, or whose name begins like that of a method for the config.
// Which of them are mistakes the types say, and those the SDK knows.
func oddMethods(ctx context.Context, dir, tags string, has []string) (odd []oddMethod, err error) {
	packages, err := buildtags.Packages(ctx, dir, ".", tags)
	if err != nil {
		return nil, err
	}
	here, err := os.Getwd()
	if err != nil {
		return nil, err
	}
	for _, p := range packages {
		if !p.UsesSDK() {
			continue
		}
		if short, err := filepath.Rel(here, p.Dir); err == nil && len(short) < len(p.Dir) {
			p.Dir = short
		}
		for _, file := range p.GoFiles {
			more, err := oddInFile(filepath.Join(p.Dir, file), has)
			if err != nil {
				return nil, err
			}
			odd = append(odd, more...)
		}
	}
	return odd, nil
}

func oddInFile(name string, has []string) (odd []oddMethod, err error) {
	files := token.NewFileSet()
	parsed, err := parser.ParseFile(files, name, nil, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	for _, d := range parsed.Decls {
		f, ok := d.(*ast.FuncDecl)
		if !ok || f.Recv == nil {
			continue
		}
		m := oddMethod{files.Position(f.Pos()), f.Name.Name, takesCycle(f.Type), parsed.Name.Name == "main"}
		point := pointOf(m.name)
		if point != "" && !slices.Contains(has, point) || point == "" && f.Name.IsExported() && (m.cycle || oddConfig(f)) {
			odd = append(odd, m)
		}
	}
	return odd, nil
}

// oddConfig says whether a method is called nearly like Config or Configured of the SDK, or
// takes or returns something else.
func oddConfig(f *ast.FuncDecl) bool {
	if !strings.HasPrefix(strings.ToLower(f.Name.Name), "config") {
		return false
	}
	if f.Type.Params.NumFields() > 0 || f.Type.Results.NumFields() != 1 {
		return true
	}
	want := map[string]string{"Config": "Properties", "Configured": "error"}[f.Name.Name]
	switch result := f.Type.Results.List[0].Type.(type) {
	case *ast.SelectorExpr: // berth.Properties
		return result.Sel.Name != want
	case *ast.Ident:
		return result.Name != want
	}
	return true
}

// takesCycle says whether a function's first parameter is a pointer to a type like
// berth.Cycle or berth.PostFilterCycle.
func takesCycle(t *ast.FuncType) bool {
	if t.Params.NumFields() == 0 {
		return false
	}
	pointer, _ := t.Params.List[0].Type.(*ast.StarExpr)
	if pointer == nil {
		return false
	}
	s, _ := pointer.X.(*ast.SelectorExpr)
	return s != nil && strings.HasSuffix(s.Sel.Name, "Cycle")
}

// pointOf is the point that a method is called like: pre_filter for PreFilter and
// PreFilterNode.
func pointOf(method string) string {
	for _, part := range []string{"", "Begin", "Node", "End"} {
		name := strings.TrimSuffix(method, part)
		for _, p := range pointNames() {
			if strings.EqualFold(strings.ReplaceAll(p, "_", ""), name) {
				return p
			}
		}
	}
	return ""
}

// checkMethods has the SDK look at the types of a plugin's methods, in a module that is
// built for that and thrown away: with reflection it is too large for a cluster.
func checkMethods(ctx context.Context, dir string, opts buildOptions, odd []oddMethod, io streams) error {
	fmt.Fprintln(io.err, "checking the types of the methods")
	opts.check = true
	wasm, err := compile(ctx, dir, opts, io)
	if err != nil {
		return err
	}
	_, _, err = annotate(ctx, wasm)
	if _, said := guest.AsFault(err); !said {
		return nil // else it is about this module, not about the policy's
	}
	return sdkError(err, odd)
}

// sdkError is what the SDK says of a policy by a panic, without all that is said of
// panics, and with the place of the method that it is about.
func sdkError(err error, odd []oddMethod) error {
	f, ok := guest.AsFault(err)
	if !ok {
		return err
	}
	text, ok := strings.CutPrefix(f.Panic, "panic: berth: ")
	if !ok {
		return err
	}
	if strings.HasPrefix(text, "policy ") {
		_, text, _ = strings.Cut(text, `": `) // behind its name
	}
	for _, m := range odd {
		if strings.HasPrefix(text, "method "+m.name+":") || strings.HasPrefix(text, "method "+m.name+" ") {
			return fmt.Errorf("%s: %s", m.at, text)
		}
	}
	return errors.New(text)
}
