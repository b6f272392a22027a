// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"go.yaml.in/yaml/v3"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/validation"
	machineryvalidation "k8s.io/apimachinery/pkg/util/validation"

	"github.com/berth-scheduler/berth/host/module"
	"github.com/berth-scheduler/berth/host/policy"
	"github.com/berth-scheduler/berth/host/source"
	"github.com/berth-scheduler/berth/host/weave"
)

// maxConfigMap is what the API server allows the values of a ConfigMap together,
// uncoded.
const maxConfigMap = v1.MaxSecretSize

// howToApply begins each manifest: it is often another person who applies it.
const howToApply = "# Apply this with: kubectl apply --server-side -f FILE\n"

// argoSync has Argo CD apply the manifest that way, too.
var argoSync = map[string]string{"argocd.argoproj.io/sync-options": "ServerSideApply=true"}

type packOptions struct {
	name, namespace, kind string
	pin, check            bool
}

// packKinds are the kinds of objects that a policy can be.
var packKinds = []string{"ConfigMap", policy.Kind}

func newPack(io streams) *cobra.Command {
	var opts packOptions
	cmd := &cobra.Command{
		Use:   "pack DIR | POLICY.YAML MODULE",
		Short: "Make the Kubernetes manifest of a policy",
		Long: `Make the Kubernetes manifest of a policy, as YAML. With one version of berth, the same
input gives the same bytes. The command rejects what berth check rejects, unless you give
--check=false.

The manifest is a ConfigMap with policy.yaml, the gzipped module, and the label by which
the scheduler finds it. With --kind SchedulerPolicy it is a custom resource, whose module
is in a ConfigMap of its own. That needs the CustomResourceDefinition, config/chart/crds.

DIR holds policy.yaml and policy.wasm, or the file that policy.yaml names.

The name of the policy's object is the first of these: --name, the name in policy.yaml,
the name of DIR or of MODULE's file. A file that is called policy.wasm gives no name. The
module's own name isn't used: its author could have it replace another policy.

Apply the manifest with kubectl apply --server-side. A plain kubectl apply also stores
a copy of the object in an annotation, and the API server allows only 256 KiB there. If
the ConfigMap was made by kubectl create, the first server-side apply needs
--force-conflicts.

A ConfigMap can hold 1 MiB. A larger module is split over several ConfigMaps. Their names
have the module's digest, so that the scheduler never mixes two versions. Delete those of
earlier versions when you don't need them any more. You find them by the label
` + labelModule + `.`,
		Example: `  berth pack policy.yaml team-pools.wasm | kubectl apply --server-side -f -
  berth pack --kind SchedulerPolicy policy.yaml team-pools.wasm | kubectl apply --server-side -f -
  berth pack --pin ./deploy/team-pools > team-pools.configmap.yaml`,
		Args: argCount(1, 2, "DIR, or POLICY.YAML and MODULE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			i := slices.IndexFunc(packKinds, func(kind string) bool { return strings.EqualFold(kind, opts.kind) })
			if i < 0 {
				return usageError{fmt.Errorf("--kind: want %s, got %q", joinOr(packKinds), opts.kind)}
			}
			opts.kind = packKinds[i]
			text, err := pack(cmd.Context(), args, opts, io)
			if err == nil {
				_, err = io.out.Write(text)
			}
			return err
		},
	}
	cmd.Flags().StringVar(&opts.kind, "kind", packKinds[0], "kind of the policy's object: "+joinOr(packKinds))
	cmd.Flags().StringVar(&opts.name, "name", "", "name of the policy's object (default: see above)")
	cmd.Flags().StringVarP(&opts.namespace, "namespace", "n", "", "namespace of the policy's object (default: that in policy.yaml, else "+policyNamespace+")")
	cmd.Flags().BoolVar(&opts.pin, "pin", false, "write the module's digest into policy.yaml, so that no other module is taken with it")
	cmd.Flags().BoolVar(&opts.check, "check", true, "reject what berth check rejects")
	return cmd
}

// manifest is a ConfigMap in the order in which people read one.
type manifest struct {
	APIVersion string            `yaml:"apiVersion"`
	Kind       string            `yaml:"kind"`
	Metadata   manifestMeta      `yaml:"metadata"`
	Immutable  bool              `yaml:"immutable,omitempty"`
	Data       map[string]string `yaml:"data,omitempty"`
	BinaryData map[string]string `yaml:"binaryData,omitempty"`
}

type manifestMeta struct {
	Name        string            `yaml:"name"`
	Namespace   string            `yaml:"namespace"`
	Labels      map[string]string `yaml:"labels"`
	Annotations map[string]string `yaml:"annotations"`
}

// pack makes the YAML of a policy's objects.
func pack(ctx context.Context, args []string, opts packOptions, io streams) ([]byte, error) {
	doc, meta, err := packed(args, opts, io)
	if err != nil {
		return nil, err
	}
	if opts.check {
		if err := check(ctx, doc, io); errors.Is(err, module.ErrPermissions) {
			return nil, fmt.Errorf("%w; add these permissions to policy.yaml, or use --check=false to remove them from a running policy", err)
		} else if err != nil {
			return nil, err
		}
	}
	objects, err := manifestsOf(doc, meta, opts.kind)
	if err != nil {
		return nil, err
	}
	b := bytes.NewBufferString(howToApply)
	enc := yaml.NewEncoder(b)
	enc.SetIndent(2)
	for _, object := range objects {
		if err := enc.Encode(object); err != nil {
			return nil, err
		}
	}
	return b.Bytes(), nil
}

// packed reads the policy that the arguments name, and finds out what it will be called.
func packed(args []string, opts packOptions, io streams) (doc source.Document, meta manifestMeta, err error) {
	f, name, err := packInput(args, io)
	if err != nil {
		return doc, meta, err
	}
	if opts.name != "" {
		name = "" // what it is called elsewhere needn't be a name for an object
	}
	doc = source.Assemble(name, f)
	if doc.Policy != nil && doc.Module == nil && doc.Policy.Module.Digest != "" && opts.pin {
		// The old pin is what --pin replaces.
		if f[source.PolicyFile], err = pinDigest(doc.PolicyYAML, ""); err != nil {
			return doc, meta, err
		}
		doc = source.Assemble(name, f)
	}
	if doc.Err != nil {
		return doc, meta, doc.Err
	}
	if doc.Away() {
		return doc, meta, errors.New("policy.yaml: spec.module.configMap: want none, because berth pack writes it")
	}
	info, err := module.Inspect(doc.Module, weave.DefaultLimits())
	if err != nil {
		return doc, meta, err
	}
	if len(info.Problems) > 0 {
		return doc, meta, info.Problems
	}
	if opts.pin {
		if doc.PolicyYAML, err = pinDigest(doc.PolicyYAML, doc.ModuleDigest); err != nil {
			return doc, meta, err
		}
	}
	meta = manifestMeta{Name: cmp.Or(opts.name, doc.Name), Namespace: cmp.Or(opts.namespace, doc.Policy.Namespace, policyNamespace)}
	if meta.Name == "" {
		return doc, meta, errors.New("policy.yaml: metadata.name: want the policy's name, got none; add it, or call the module's file NAME.wasm")
	}
	if own := doc.Policy.Namespace; own != "" && own != meta.Namespace {
		return doc, meta, fmt.Errorf("--namespace: want %s, as in policy.yaml's metadata, got %s", own, opts.namespace)
	}
	return doc, meta, meta.check()
}

// manifestsOf are the objects that a policy consists of, in the order in which they must
// be applied.
func manifestsOf(doc source.Document, meta manifestMeta, kind string) (objects []any, err error) {
	file := cmp.Or(doc.Policy.Module.File, source.ModuleFileGz)
	stored := doc.Module
	if strings.HasSuffix(file, ".gz") {
		stored = source.Gzip(doc.Module)
	}
	binary := map[string][]byte{file: stored}
	text := doc.PolicyYAML
	if kind == policy.Kind || len(text)+len(stored) > maxConfigMap {
		maps, where := moduleMaps(meta.Namespace, meta.Name, doc.Module)
		for _, cm := range maps {
			objects = append(objects, newManifest(cm))
		}
		binary = nil
		if text, err = setModule(text, func(m *policy.Module) { m.File, m.ConfigMap = "", where }); err != nil {
			return nil, err
		}
	}
	if kind == policy.Kind {
		resource, err := asResource(text, meta)
		return append(objects, resource), err
	}
	cm := &v1.ConfigMap{
		Name: meta.Name, Namespace: meta.Namespace,
		Labels: map[string]string{source.LabelPolicy: "true"}, Annotations: maps.Clone(argoSync),
		Data: map[string]string{source.PolicyFile: string(text)}, BinaryData: binary,
	}
	maps.Copy(cm.Labels, doc.Policy.Labels)
	maps.Copy(cm.Annotations, doc.Policy.Annotations)
	return append(objects, newManifest(cm)), nil
}

func newManifest(cm *v1.ConfigMap) manifest {
	m := manifest{
		APIVersion: "v1", Kind: "ConfigMap",
		Metadata:  manifestMeta{cm.Name, cm.Namespace, cm.Labels, cm.Annotations},
		Immutable: cm.Immutable != nil, Data: cm.Data, BinaryData: map[string]string{},
	}
	for key, data := range cm.BinaryData {
		m.BinaryData[key] = base64.StdEncoding.EncodeToString(data)
	}
	return m
}

// asResource makes the custom resource of a policy.yaml.
func asResource(policyYAML []byte, meta manifestMeta) (*yaml.Node, error) {
	var doc yaml.Node
	if err := yaml.Unmarshal(policyYAML, &doc); err != nil {
		return nil, fmt.Errorf("policy.yaml: %w", err)
	}
	root := doc.Content[0]
	metadata, _ := entry(root, "metadata")
	if metadata == nil {
		metadata = &yaml.Node{Kind: yaml.MappingNode}
		i := 0 // it is usual after kind
		for i < len(root.Content) && root.Content[i].Value != "spec" {
			i += 2
		}
		root.Content = slices.Insert(root.Content, i, &yaml.Node{Kind: yaml.ScalarNode, Value: "metadata"}, metadata)
	}
	for _, field := range [][2]string{{"name", meta.Name}, {"namespace", meta.Namespace}} {
		value, _ := entry(metadata, field[0])
		if value == nil {
			value = &yaml.Node{Kind: yaml.ScalarNode}
			metadata.Content = append(metadata.Content, &yaml.Node{Kind: yaml.ScalarNode, Value: field[0]}, value)
		}
		value.SetString(field[1])
	}
	return &doc, nil
}

// packInput reads what the arguments name. The name is that of the folder or of
// the module's file, "" if the file's says nothing.
func packInput(args []string, io streams) (files, string, error) {
	if len(args) == 1 {
		info, err := os.Stat(args[0])
		if err != nil {
			return nil, "", err
		}
		if !info.IsDir() {
			return nil, "", usageError{fmt.Errorf("want DIR, or POLICY.YAML and MODULE, got the file %s alone", args[0])}
		}
		f, err := readFolder(args[0])
		return f, folderName(args[0]), err
	}
	policyPath, modulePath := args[0], args[1]
	if isModuleName(policyPath) {
		policyPath, modulePath = modulePath, policyPath
	}
	policyYAML, err := readInput(policyPath, io.in, source.MaxModuleBytes)
	if err != nil {
		return nil, "", err
	}
	wasm, err := readModule(modulePath, io.in)
	if err != nil {
		return nil, "", err
	}
	name := filepath.Base(modulePath)
	if name = strings.TrimSuffix(strings.TrimSuffix(name, ".gz"), ".wasm"); modulePath == "-" || name == "policy" {
		name = ""
	}
	return withModule(policyYAML, wasm), name, nil
}

// check says beforehand what the API server would say.
func (m manifestMeta) check() error {
	if msgs := validation.NameIsDNSSubdomain(m.Name, false); len(msgs) > 0 {
		return fmt.Errorf("name: want a DNS subdomain (lower case letters, digits, '-' and '.'), got %q", m.Name)
	}
	if len(machineryvalidation.IsDNS1123Label(m.Namespace)) > 0 {
		return fmt.Errorf("namespace: want the name of a namespace, got %q", m.Namespace)
	}
	return nil
}
