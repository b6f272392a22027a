// SPDX-License-Identifier: Apache-2.0

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	goio "io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/clip"
	"github.com/berth-scheduler/berth/host/engine"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/module"
	"github.com/berth-scheduler/berth/host/policy"
	"github.com/berth-scheduler/berth/host/source"
	"github.com/berth-scheduler/berth/host/world"
)

// maxInput bounds a file with YAML: a ConfigMap of 1 MiB takes 1.4 MB as
// base64, and a list holds several.
const maxInput = 64 << 20

func newCheck(io streams) *cobra.Command {
	var modulePath string
	cmd := &cobra.Command{
		Use:   "check FILE|DIR|-...",
		Short: "Check a policy as the scheduler does, before you apply it",
		Long: `Check a policy as the scheduler does, before you apply it. The command reads
policy.yaml strictly and loads the module under the policy's limits. It checks the
permissions, the data sets and the config, and calls the module's describe, configure,
filter and score with an empty pod and no nodes.

Each FILE is a policy.yaml, YAML with ConfigMaps and SchedulerPolicies, or a module. The
module of a policy.yaml is in the same folder, or you name it with --module. A DIR holds
policy.yaml and the module, or folders that all do. - is YAML on standard input.

The command finds equal policy names only within one argument. To check all policies of a
cluster against each other, give them as one file or one DIR.

A module alone is checked with the default limits, all permissions that it asks for, and
no config. If it needs a config, the command warns that it didn't call filter and score.

For each policy without a problem, the command prints a line with the file's name and
"ok". It prints one line per problem, and the exit code is then 1.`,
		Example: `  berth check policy.yaml --module team-pools.wasm
  berth check deploy/*.yaml
  berth pack policy.yaml team-pools.wasm | berth check -
  kubectl get configmap -n berth-system -l berth.dev/policy -o yaml | berth check -`,
		Args: argCount(1, -1, "at least one FILE or DIR"),
		RunE: func(cmd *cobra.Command, args []string) error {
			e, err := newEngine()
			if err != nil {
				return err
			}
			defer func() { _ = e.Close() }() // nothing is in use any more
			done := io.meanwhile("checking the modules")
			defer done()
			c := &checker{io: io, modulePath: modulePath, engine: e}
			for _, arg := range args {
				if err := c.argument(cmd.Context(), arg); err != nil {
					c.problem(arg, err)
				}
			}
			if c.problems > 0 {
				return errReported
			}
			return nil
		},
	}
	cmd.Flags().StringVar(&modulePath, "module", "", "the module of a policy.yaml (default: the one in the same directory)")
	return cmd
}

// check says what the scheduler would refuse a policy for.
func check(ctx context.Context, doc source.Document, io streams) error {
	done := io.meanwhile("checking the module")
	defer done()
	e, err := newEngine()
	if err != nil {
		return err
	}
	defer func() { _ = e.Close() }() // nothing is in use any more
	c := &checker{io: streams{out: goio.Discard}, engine: e}
	return c.module(ctx, doc.Name, doc.Module, doc.Policy)
}

// checker checks any number of policies with one engine.
type checker struct {
	io         streams
	modulePath string
	engine     engine.Engine
	problems   int
	names      map[string]string // of one argument's policies: the key of each
}

// problem prints what is wrong, a line for each thing.
func (c *checker) problem(where string, err error) {
	var lines []string
	var inPolicy policy.Problems
	var inModule module.Problems
	switch {
	case errors.As(err, &inPolicy):
		prefix := strings.TrimSuffix(err.Error(), inPolicy.Error())
		for _, p := range inPolicy {
			lines = append(lines, prefix+p.String())
		}
	case errors.As(err, &inModule):
		prefix := strings.TrimSuffix(err.Error(), inModule.Error())
		for _, p := range inModule {
			lines = append(lines, prefix+p)
		}
	default:
		lines = []string{err.Error()}
	}
	for _, line := range lines {
		c.problems++
		if filepath.Base(where) == source.PolicyFile {
			line = strings.TrimPrefix(line, source.PolicyFile+": ")
		}
		fmt.Fprintf(c.io.out, "%s: %s\n", where, clip.Printable(clip.OneLine(line)))
	}
}

func (c *checker) warn(where, text string) {
	fmt.Fprintf(c.io.out, "%s: warning: %s\n", where, clip.Printable(text))
}

// argument checks all that an argument names.
func (c *checker) argument(ctx context.Context, arg string) error {
	c.names = map[string]string{}
	if info, err := os.Stat(arg); arg != "-" && err == nil && info.IsDir() {
		if c.modulePath == "" {
			return c.folder(ctx, arg)
		}
		arg = filepath.Join(arg, source.PolicyFile)
	}
	if isModuleName(arg) {
		wasm, err := readModule(arg, c.io.in)
		if err != nil {
			return err
		}
		return c.module(ctx, arg, wasm, nil)
	}
	text, err := readInput(arg, c.io.in, maxInput)
	if err != nil {
		return err
	}
	return c.manifests(ctx, arg, text)
}

// folder checks a folder with a policy or, if it has no policy.yaml, those in its
// sub-folders: what the scheduler calls a directory of policies.
func (c *checker) folder(ctx context.Context, dir string) error {
	f, err := readFolder(dir)
	if err != nil {
		return err
	}
	if _, ok := f[source.PolicyFile]; !ok {
		entries, err := os.ReadDir(dir)
		if err != nil {
			return err
		}
		isPolicy := func(e os.DirEntry) bool {
			_, err := os.Stat(filepath.Join(dir, e.Name(), source.PolicyFile))
			return err == nil && !strings.HasPrefix(e.Name(), ".")
		}
		if slices.ContainsFunc(entries, isPolicy) {
			for _, e := range entries {
				if doc, ok := source.ReadEntry(dir, e.Name()); ok {
					doc.Key = "" // messages name it by its path
					c.document(ctx, filepath.Join(dir, e.Name()), doc)
				}
			}
			return nil
		}
	}
	c.document(ctx, dir, assembleFolder(folderName(dir), f))
	return nil
}

// assembleFolder assembles a folder's files, and says what to do where there is
// no module among them: it is often elsewhere than policy.yaml.
func assembleFolder(name string, f files) source.Document {
	doc := source.Assemble(name, f)
	if doc.Err != nil && doc.Policy != nil && len(f) == 1 {
		doc.Err = fmt.Errorf("%w; one elsewhere is given by --module", doc.Err)
	}
	return doc
}

// policyYAML checks a policy.yaml with the module that goes with it.
func (c *checker) policyYAML(ctx context.Context, arg string, text []byte) error {
	dir := filepath.Dir(arg) // of standard input: the current one
	if c.modulePath != "" {
		wasm, err := readModule(c.modulePath, c.io.in)
		if err != nil {
			return err
		}
		doc := assemble(ctx, "", text, wasm)
		if doc.Policy != nil && doc.Policy.Module.Image != "" && doc.Policy.Module.Digest == "" {
			c.warn(arg, "the image may have another module than --module; set spec.module.digest")
		}
		c.document(ctx, arg, doc)
		return nil
	}
	f, err := readFolder(dir)
	if err != nil {
		return err
	}
	f[source.PolicyFile] = text
	name := folderName(dir)
	if !isPolicyName(name) {
		name = "" // the ConfigMap will have another
	}
	c.document(ctx, arg, assembleFolder(name, f))
	return nil
}

// document checks what a source of the scheduler would hand on.
func (c *checker) document(ctx context.Context, where string, doc source.Document) {
	for _, w := range doc.Warnings {
		c.warn(where, w)
	}
	key := cmp.Or(doc.Key, where)
	first, taken := c.names[doc.Name]
	err := doc.Err
	switch {
	case err != nil:
	case doc.Module == nil:
		err = errors.New("module: want it given by --module, as policy.yaml has it elsewhere")
	case taken && first != key:
		err = fmt.Errorf("name: want one that no other policy has, got %q, which is %s", doc.Name, first)
	default:
		c.names[doc.Name] = key
		err = c.module(ctx, where, doc.Module, doc.Policy)
	}
	if err != nil {
		c.problem(where, err)
	}
}

// module does with a module what the scheduler does before a policy becomes
// active. Without a policy the defaults hold.
func (c *checker) module(ctx context.Context, where string, wasm []byte, p *policy.Policy) error {
	opts := module.Options{Engine: c.engine}
	if p != nil {
		opts.Limits = module.LimitsFor(p)
	}
	m, err := module.Load(ctx, wasm, opts)
	if err != nil {
		return err
	}
	defer func() { _ = m.Close() }() // the engine frees what is left
	for _, w := range m.Warnings {
		c.warn(where, w)
	}
	d, _, err := m.Describe(ctx)
	if err != nil {
		return withOutput(err)
	}
	name := d.Name
	if p != nil {
		if err := m.Try(ctx, d, p); err != nil {
			return withOutput(err)
		}
		name = cmp.Or(p.Name, name)
	} else if err := c.probe(ctx, where, m, d); err != nil {
		return withOutput(err)
	}
	if err := world.CheckResources(d); err != nil {
		return err
	}
	fmt.Fprintf(c.io.out, "%s: ok: %s, module %s %s, points %s, %s\n", where, name, clip.Printable(d.Name), clip.Printable(d.Version), strings.Join(d.Points, ", "), m.Digest)
	return nil
}

// probe tries a module under a policy that grants what it asks for, and has no config.
func (c *checker) probe(ctx context.Context, where string, m *module.Module, d *abi.Description) error {
	p, err := policy.ParseNamed([]byte("apiVersion: "+policy.APIVersion+"\nkind: "+policy.Kind), "default")
	if err != nil {
		return err
	}
	for _, action := range d.Intents {
		p.Permissions = append(p.Permissions, policy.Permission{Action: action})
	}
	for _, r := range d.Resources {
		p.Permissions = append(p.Permissions, policy.Permission{Resource: r.Name})
	}
	for _, name := range d.DataSets {
		p.DataSets = append(p.DataSets, policy.DataSet{Name: name})
	}
	if err = m.Try(ctx, d, p); d.Schema != nil && errors.As(err, new(module.ConfigError)) {
		c.warn(where, "filter and score weren't called, because the module needs a config. Check it with a policy.yaml: "+clip.OneLine(err.Error()))
		return nil
	}
	return err
}

// withOutput adds to a fault where the author's code panicked or, if the guest
// doesn't say that, what it printed last.
func withOutput(err error) error {
	f, ok := guest.AsFault(err)
	if !ok || f.Output == "" {
		return err
	}
	if place := panicked(f.Output); f.Panic != "" && place != "" {
		return fmt.Errorf("%w; at %s", err, place)
	}
	return fmt.Errorf("%w; it printed: %s", err, lastLines(f.Output, 400))
}

// panicked is the innermost line in a Go guest's stack trace that is neither the
// runtime's nor the SDK's.
func panicked(trace string) string {
	for line := range strings.Lines(trace) {
		place, ok := strings.CutPrefix(line, "\t")
		place, _, _ = strings.Cut(strings.TrimSpace(place), " +")
		if ok && strings.Contains(place, ".go:") && !strings.HasPrefix(place, "runtime/") && !strings.Contains(place, "/guest-sdk/berth/") {
			return place
		}
	}
	return ""
}

// lastLines is the tail of text on one line, from a word's beginning.
func lastLines(text string, most int) string {
	text = clip.OneLine(text)
	if len(text) <= most {
		return text
	}
	text = text[len(text)-most:]
	_, text, _ = strings.Cut(text, " ")
	return "... " + text
}
