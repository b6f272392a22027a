// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	utiljson "k8s.io/apimachinery/pkg/util/json"
	applyv1 "k8s.io/client-go/applyconfigurations/core/v1"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/util/retry"

	"github.com/berth-scheduler/berth/host/clip"
	"github.com/berth-scheduler/berth/host/module"
	"github.com/berth-scheduler/berth/host/policy"
	"github.com/berth-scheduler/berth/host/source"
	"github.com/berth-scheduler/berth/host/store"
	"github.com/berth-scheduler/berth/host/weave"
	"github.com/berth-scheduler/berth/host/why"
)

// rollbackManager is who changed a ConfigMap that nobody has applied.
const rollbackManager = "berth-rollback"

type rollbackOptions struct {
	to     string
	dryRun bool
}

func newRollback(io streams) *cobra.Command {
	var where connection
	var opts rollbackOptions
	cmd := &cobra.Command{
		Use:   "rollback NAME",
		Short: "Restore an earlier version of a policy",
		Long: `Restore an earlier version of a policy. The command writes the earlier module and
policy.yaml into the policy's ConfigMap or custom resource. The scheduler then loads them
like any new version.

The scheduler keeps two versions of each policy: the last one that worked, and the one
before it. The command restores the newer of the two, unless the policy already
has it. A second rollback therefore undoes the first. --to chooses a version.

You need permission to get ConfigMaps in the namespace that the scheduler writes to,
and to get and patch the policy's object. For a module that isn't in that object, you also
need to create ConfigMaps next to it.
` + moreFlags + `

If Argo CD or Flux applies the policy, it will undo the rollback. Revert the change
in git, too. The scheduler keeps no versions of policies in a directory (policyDir):
restore their files yourself.

Exit codes: 0 done; 1 an error; 2 the command line is wrong; 5 there is no policy with
this name.`,
		Example: `  berth rollback team-pools && berth status team-pools --wait
  berth rollback team-pools --to v1.4.0
  berth rollback team-pools --dry-run`,
		Args:              argCount(1, 1, "one NAME"),
		ValidArgsFunction: where.completeNames,
		RunE: func(cmd *cobra.Command, args []string) error {
			l, err := where.connect()
			if err != nil {
				return err
			}
			return l.rollback(cmd.Context(), args[0], opts, io)
		},
	}
	where.addTo(cmd, namespaceHelp)
	cmd.Flags().StringVar(&opts.to, "to", "", "version to restore, as berth status shows it, or the digest of its module")
	cmd.Flags().BoolVar(&opts.dryRun, "dry-run", false, "only print the version that would be restored")
	return cmd
}

// kept is a version that the scheduler has kept.
type kept struct {
	store.Copy
	version string // that the module gives itself
}

func (k *kept) String() string {
	return fmt.Sprintf("%s (%s, activated %s ago)", cmp.Or(clip.Printable(k.version), "a version"), shortDigest(k.ModuleDigest), why.Age(k.Saved, time.Now()))
}

func (l *liveCluster) rollback(ctx context.Context, name string, o rollbackOptions, io streams) error {
	object, err := l.policyObject(ctx, name)
	if err != nil {
		return err
	}
	now := object.now
	copies, err := store.New(store.Options{Client: l.client, Namespace: l.stateNamespace}).Versions(ctx, now.Key)
	if err != nil {
		return err
	}
	var others []kept
	for _, c := range copies {
		if c.UID == now.UID && !(sameModule(c, now) && bytes.Equal(c.PolicyYAML, now.PolicyYAML)) {
			others = append(others, newKept(c))
		}
	}
	back, err := choose(others, o.to)
	if err != nil {
		return fmt.Errorf("%s: %w", object, err)
	}
	if rights := regained(back.Policy, now.Policy); len(rights) > 0 {
		fmt.Fprintf(io.err, "warning: this version has rights that the current one doesn't have: %s\n", clip.Printable(strings.Join(rights, ", ")))
	}
	if o.dryRun {
		same := ""
		if sameModule(back.Copy, now) {
			same = ": the same module, with another policy.yaml"
		}
		_, err := fmt.Fprintf(io.out, "%s would go back to %s%s\n", object, back, same)
		return err
	}
	if err := object.putBack(ctx, back.Copy); err != nil {
		return err
	}
	if back.Quarantine != nil {
		fmt.Fprintf(io.err, "warning: this version was in quarantine: %s\n", clip.Printable(clip.OneLine(back.Quarantine.Reason)))
	}
	if tool := appliedBy(object.Object); tool != "" {
		fmt.Fprintf(io.err, "warning: %s applies this %s, and will undo the rollback: change it there, too\n", tool, now.Ref.Kind)
	}
	_, err = fmt.Fprintf(io.out, "%s is back at %s; see berth status %s --wait\n", object, back, name)
	return err
}

// sameModule says whether a document has the module of a kept version. An image isn't pulled: its address has a digest.
func sameModule(c store.Copy, now source.Document) bool {
	image := c.Policy.Module.Image
	return c.ModuleDigest == now.ModuleDigest || image != "" && now.Policy != nil && image == now.Policy.Module.Image
}

// regained are the rights that a rollback gives back. now is nil if its policy.yaml can't be read, and any may have been taken back.
func regained(back, now *policy.Policy) (rights []string) {
	if now == nil {
		now = new(policy.Policy)
	}
	for _, p := range back.Permissions {
		if !now.Allows(p) {
			rights = append(rights, cmp.Or(p.Action, "read "+p.Resource))
		}
	}
	for _, d := range back.DataSets {
		if !now.Gives(d) {
			rights = append(rights, "data set "+d.Name)
		}
	}
	if now.Module.Digest != "" && back.Module.Digest == "" && back.Module.Image == "" {
		rights = append(rights, "run any module (it pins no digest)")
	}
	return rights
}

// policyObject is the object that holds a policy.
type policyObject struct {
	metav1.Object
	now     source.Document
	putBack func(context.Context, store.Copy) error
}

func (o *policyObject) String() string { return strings.ToLower(o.now.Ref.Kind) + "/" + o.GetName() }

// policyObject is the object of a policy, or the one of that name.
func (l *liveCluster) policyObject(ctx context.Context, name string) (*policyObject, error) {
	statuses, _, err := l.statuses(ctx)
	if err != nil {
		return nil, err
	}
	key := cmp.Or(statuses[name].Source, l.sourceOf(name))
	kind, place, _ := strings.Cut(key, "/")
	namespace, object, _ := strings.Cut(place, "/")
	var found *policyObject
	switch kind {
	case "file":
		return nil, fmt.Errorf("policy %s comes from the scheduler's directory %s, of which no versions are kept: put the earlier files back there",
			name, place)
	case "configmap":
		cm, err := l.client.CoreV1().ConfigMaps(namespace).Get(ctx, object, metav1.GetOptions{})
		if apierrors.IsNotFound(err) {
			return nil, exitError{exitNotFound, l.notFound(ctx, name)}
		}
		if err != nil {
			return nil, err
		}
		found = &policyObject{cm, source.FromConfigMap(cm), func(ctx context.Context, c store.Copy) error { return l.putBack(ctx, cm, c) }}
	default:
		resource, err := l.resources.Resource(policy.Resource).Namespace(namespace).Get(ctx, object, metav1.GetOptions{})
		if err != nil {
			return nil, err
		}
		found = &policyObject{resource, source.FromResource(resource), func(ctx context.Context, c store.Copy) error { return l.putResourceBack(ctx, resource, c) }}
	}
	if found.now.Away() && found.now.Policy.Module.Image == "" { // only to compare: what can't be read is another version
		wasm, _ := source.ReadModule(ctx, l.client, namespace, found.now.Policy)
		found.now = found.now.Fetch(ctx, given(wasm))
	}
	return found, nil
}

func newKept(c store.Copy) kept {
	k := kept{Copy: c}
	if info, err := module.Inspect(c.Module, weave.DefaultLimits()); err == nil && info.Description != nil {
		k.version = info.Description.Version
	}
	return k
}

// choose is the version that is called to, by its digest or else by itself; without a name
// the first one. A module can call itself like another one, or like its digest.
func choose(versions []kept, to string) (*kept, error) {
	if len(versions) == 0 {
		return nil, errors.New("no other version is kept: the scheduler keeps the last one that worked, and the one before it")
	}
	if to == "" {
		return &versions[0], nil
	}
	var there []string
	var called []*kept
	for i := range versions {
		v := &versions[i]
		if len(to) >= 6 && strings.HasPrefix(strings.TrimPrefix(v.ModuleDigest, "sha256:"), strings.TrimPrefix(to, "sha256:")) {
			return v, nil
		}
		if to == v.version && !strings.HasPrefix(to, "sha256:") {
			called = append(called, v)
		}
		there = append(there, v.String())
	}
	if len(called) > 0 {
		if slices.ContainsFunc(called, func(v *kept) bool { return v.ModuleDigest != called[0].ModuleDigest }) {
			return nil, fmt.Errorf("--to: want the digest of %s, got %q, which both call themselves", strings.Join(there, " or "), to)
		}
		return called[0], nil
	}
	return nil, fmt.Errorf("--to: want %s, got %q", strings.Join(there, " or "), to)
}

// putBack writes a version into its ConfigMap, unless somebody else has changed that
// since it was read.
func (l *liveCluster) putBack(ctx context.Context, cm *v1.ConfigMap, c store.Copy) error {
	f := files{source.PolicyFile: c.PolicyYAML}
	if c.Policy.Module.Apart() {
		where, err := l.putModule(ctx, cm, c)
		if err == nil {
			f[source.PolicyFile], err = setModule(c.PolicyYAML, func(m *policy.Module) { m.ConfigMap = where })
		}
		if err != nil {
			return err
		}
	} else {
		f = withModule(c.PolicyYAML, c.Module)
	}
	client := l.client.CoreV1().ConfigMaps(cm.Namespace)
	manager := applier(cm, source.PolicyFile)
	if manager == "" {
		cm = cm.DeepCopy()
		cm.Data, cm.BinaryData = replaced(cm.Data, f, false), replaced(cm.BinaryData, f, true)
		_, err := client.Update(ctx, cm, metav1.UpdateOptions{FieldManager: rollbackManager})
		return err
	}
	// In the name of who applied it, with all that they apply: so the fields stay
	// theirs, and their next apply meets no conflict.
	next, err := applyv1.ExtractConfigMap(cm, manager)
	if err != nil {
		return err
	}
	next.Data, next.BinaryData = replaced(next.Data, f, false), replaced(next.BinaryData, f, true)
	next.WithResourceVersion(cm.ResourceVersion)
	_, err = client.Apply(ctx, next, metav1.ApplyOptions{FieldManager: manager, Force: true})
	return err
}

// putResourceBack is putBack for a custom resource.
func (l *liveCluster) putResourceBack(ctx context.Context, resource *unstructured.Unstructured, c store.Copy) error {
	var then struct {
		Spec map[string]any `json:"spec"`
	}
	if err := utiljson.Unmarshal(c.PolicyYAML, &then); err != nil {
		return err
	}
	where, err := l.putModule(ctx, resource, c)
	if err != nil {
		return err
	}
	m := c.Policy.Module
	m.File, m.ConfigMap = "", where
	if then.Spec["module"], err = runtime.DefaultUnstructuredConverter.ToUnstructured(&m); err != nil {
		return err
	}
	return replaceSpec(ctx, l.resources.Resource(policy.Resource).Namespace(resource.GetNamespace()), resource, then.Spec)
}

// replaceSpec writes a spec, unless somebody has changed the one that was read. The scheduler may
// write the status at any time.
func replaceSpec(ctx context.Context, client dynamic.ResourceInterface, read *unstructured.Unstructured, spec map[string]any) error {
	return retry.RetryOnConflict(retry.DefaultRetry, func() error {
		now, err := client.Get(ctx, read.GetName(), metav1.GetOptions{})
		if err != nil {
			return err
		}
		if now.GetUID() != read.GetUID() || now.GetGeneration() != read.GetGeneration() {
			return fmt.Errorf("want policy %s unchanged during the rollback, got a new version; see berth status, and try again", read.GetName())
		}
		return writeSpec(ctx, client, now, spec)
	})
}

func writeSpec(ctx context.Context, client dynamic.ResourceInterface, resource *unstructured.Unstructured, spec map[string]any) (err error) {
	manager := applier(resource, "spec")
	if manager == "" {
		resource.Object["spec"] = spec
		_, err = client.Update(ctx, resource, metav1.UpdateOptions{FieldManager: rollbackManager})
		return err
	}
	next := &unstructured.Unstructured{Object: map[string]any{"spec": spec}}
	next.SetGroupVersionKind(resource.GroupVersionKind())
	next.SetName(resource.GetName())
	next.SetLabels(resource.GetLabels())
	next.SetAnnotations(resource.GetAnnotations())
	next.SetResourceVersion(resource.GetResourceVersion())
	_, err = client.Apply(ctx, next.GetName(), next, metav1.ApplyOptions{FieldManager: manager, Force: true})
	return err
}

// putModule makes sure that the module of a version is in ConfigMaps, and returns which:
// those where it was, if they still hold it. An image stays in its registry.
func (l *liveCluster) putModule(ctx context.Context, owner metav1.Object, c store.Copy) (*policy.ModuleConfigMap, error) {
	if c.Policy.Module.Image != "" {
		return nil, nil
	}
	if wasm, err := source.ReadModule(ctx, l.client, owner.GetNamespace(), c.Policy); err == nil && source.Digest(wasm) == c.ModuleDigest {
		return c.Policy.Module.ConfigMap, nil
	}
	maps, where := moduleMaps(owner.GetNamespace(), owner.GetName(), c.Module)
	for _, cm := range maps {
		if _, err := l.client.CoreV1().ConfigMaps(cm.Namespace).Create(ctx, cm, metav1.CreateOptions{}); err != nil && !apierrors.IsAlreadyExists(err) {
			return nil, err
		}
	}
	return where, nil
}

// applier is who applied a field of an object by server-side apply, if anybody.
func applier(obj metav1.Object, field string) string {
	for _, f := range obj.GetManagedFields() {
		if f.Operation == metav1.ManagedFieldsOperationApply && f.FieldsV1 != nil && strings.Contains(f.FieldsV1.GetRawString(), `"f:`+field+`"`) {
			return f.Manager
		}
	}
	return ""
}

// replaced are the values of a ConfigMap, text or binary, with a policy's files in place
// of those that were there.
func replaced[V string | []byte](values map[string]V, f files, binary bool) map[string]V {
	values = maps.Clone(values)
	maps.DeleteFunc(values, func(name string, _ V) bool { return policyFile(name) })
	for name, data := range f {
		if binary == (name != source.PolicyFile) {
			if values == nil {
				values = map[string]V{}
			}
			values[name] = V(data)
		}
	}
	return values
}

// appliers are tools that keep an object as it is elsewhere, by a label or annotation
// of theirs.
var appliers = []struct{ key, name string }{
	{"argocd.argoproj.io/tracking-id", "Argo CD"},
	{"argocd.argoproj.io/instance", "Argo CD"},
	{"kustomize.toolkit.fluxcd.io/name", "Flux"},
	{"helm.toolkit.fluxcd.io/name", "Flux"},
	{"meta.helm.sh/release-name", "Helm"},
}

func appliedBy(obj metav1.Object) string {
	i := slices.IndexFunc(appliers, func(a struct{ key, name string }) bool {
		return obj.GetLabels()[a.key]+obj.GetAnnotations()[a.key] != ""
	})
	if i < 0 {
		return ""
	}
	return appliers[i].name
}
