// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"context"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	applyv1 "k8s.io/client-go/applyconfigurations/core/v1"

	"github.com/berth-scheduler/berth/host/policy"
	"github.com/berth-scheduler/berth/host/source"
	"github.com/berth-scheduler/berth/host/store"
	"github.com/berth-scheduler/berth/host/weave"
)

// rolled is a cluster with a policy that had some versions, the last of which is in its
// ConfigMap.
type rolled struct {
	*liveCluster
	t       *testing.T
	modules [][]byte
}

// newRolled makes n versions, of which the scheduler has kept those up to good. These may have a spec.
func newRolled(t *testing.T, n, good int, spec ...string) *rolled {
	t.Helper()
	wasm, problem := labels()
	if problem != "" {
		t.Fatal(problem)
	}
	r := &rolled{liveCluster: live(t), t: t}
	for i := range n {
		module, err := weave.AppendCustomSection(wasm, "version", []byte{byte(i)})
		if err != nil {
			t.Fatal(err)
		}
		r.modules = append(r.modules, module)
	}
	saved := make(chan error, n)
	kept := store.New(store.Options{Client: r.client, OnCopy: func(_ string, err error) { saved <- err }})
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() { defer close(done); kept.Run(ctx) }()
	defer func() { cancel(); <-done }()
	kept.SetLeading(true)
	for _, module := range r.modules[:good] {
		kept.Save(store.Copy{Key: r.sourceOf("p"), UID: "u", Name: "p", PolicyYAML: []byte(policyHead + strings.Join(spec, "\n")), Module: module, ModuleDigest: source.Digest(module)})
		if err := <-saved; err != nil {
			t.Fatal(err)
		}
	}
	return r
}

// apply does what kubectl apply --server-side does.
func (r *rolled) apply(module []byte) error {
	cm := applyv1.ConfigMap("p", policyNamespace).WithUID("u").WithLabels(map[string]string{source.LabelPolicy: "true"}).
		WithData(map[string]string{source.PolicyFile: policyHead}).WithBinaryData(map[string][]byte{source.ModuleFileGz: source.Gzip(module)})
	_, err := r.client.CoreV1().ConfigMaps(policyNamespace).Apply(r.t.Context(), cm, metav1.ApplyOptions{FieldManager: "kubectl"})
	return err
}

func (r *rolled) configMap() *v1.ConfigMap {
	r.t.Helper()
	cm, err := r.client.CoreV1().ConfigMaps(policyNamespace).Get(r.t.Context(), "p", metav1.GetOptions{})
	if err != nil {
		r.t.Fatal(err)
	}
	return cm
}

// version is the index of the module in the ConfigMap.
func (r *rolled) version() int {
	r.t.Helper()
	doc := source.FromConfigMap(r.configMap())
	if doc.Err != nil {
		r.t.Fatal(doc.Err)
	}
	for i, module := range r.modules {
		if bytes.Equal(module, doc.Module) {
			return i
		}
	}
	return -1
}

// back rolls back and returns the exit code and all that was said.
func (r *rolled) back(name string, o rollbackOptions) (int, string) {
	var out bytes.Buffer
	exit, said := code(r.rollback(r.t.Context(), name, o, streams{out: &out, err: &out}))
	return exit, out.String() + said
}

func TestRollback(t *testing.T) {
	r := newRolled(t, 3, 2)
	if err := r.apply(r.modules[2]); err != nil { // which the scheduler refused
		t.Fatal(err)
	}
	step := func(what string, o rollbackOptions, wantCode, wantVersion int, want string) {
		t.Helper()
		got, said := r.back("p", o)
		if got != wantCode || !strings.Contains(said, want) {
			t.Errorf("%s: want exit code %d and %q, got %d and %q", what, wantCode, want, got, said)
		}
		if got := r.version(); got != wantVersion {
			t.Errorf("%s: want version %d, got %d", what, wantVersion, got)
		}
	}
	digest := source.Digest(r.modules[0])
	step("dry run", rollbackOptions{dryRun: true}, exitOK, 2, "configmap/p would go back to v1.0.0 ("+shortDigest(source.Digest(r.modules[1])))
	step("unknown version", rollbackOptions{to: "v9"}, exitProblem, 2, "--to: want v1.0.0 (")
	step("the last good one", rollbackOptions{}, exitOK, 1, "configmap/p is back at v1.0.0 (")
	step("the one before", rollbackOptions{}, exitOK, 0, shortDigest(digest))
	step("and forth", rollbackOptions{}, exitOK, 1, "configmap/p is back at")
	step("by digest", rollbackOptions{to: digest}, exitOK, 0, shortDigest(digest))

	cm := r.configMap()
	if cm.Labels[source.LabelPolicy] != "true" {
		t.Errorf("want the label to stay, got %v", cm.Labels)
	}
	if err := r.apply(r.modules[2]); err != nil {
		t.Errorf("want the next apply to meet no conflict, got %v", err)
	}
}

func TestRollbackNamesRights(t *testing.T) {
	r := newRolled(t, 1, 1, "spec:", "  permissions: [{action: evict}, {resource: v1/pods}]", "  dataSets: [{name: load, nodeMetrics: {}}]")
	if err := r.apply(r.modules[0]); err != nil {
		t.Fatal(err)
	}
	for _, dryRun := range []bool{true, false} {
		_, said := r.back("p", rollbackOptions{dryRun: dryRun})
		for _, want := range []string{"warning: ", "evict", "read v1/pods", "data set load"} {
			if !strings.Contains(said, want) {
				t.Errorf("want %q, got %q", want, said)
			}
		}
	}
}

// A ConfigMap that nobody applied is changed in place, with all else that it holds.
func TestRollbackCreated(t *testing.T) {
	r := newRolled(t, 2, 2)
	cm := &v1.ConfigMap{
		Namespace: policyNamespace, Name: "p", UID: "u", Annotations: map[string]string{"argocd.argoproj.io/tracking-id": "x"},
		Data:       map[string]string{source.PolicyFile: policyHead, "notes": "mine"},
		BinaryData: map[string][]byte{source.ModuleFile: r.modules[1]},
	}
	if _, err := r.client.CoreV1().ConfigMaps(policyNamespace).Create(t.Context(), cm, metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	if got, said := r.back("p", rollbackOptions{}); got != exitOK || !strings.Contains(said, "Argo CD applies this ConfigMap, and will undo the rollback") {
		t.Errorf("want it rolled back, with a warning, got %d and %q", got, said)
	}
	if got := r.version(); got != 0 || r.configMap().Data["notes"] != "mine" {
		t.Errorf("want the first version and the notes, got %d and %v", got, r.configMap().Data)
	}
}

func TestRollbackProblems(t *testing.T) {
	r := newRolled(t, 1, 1)
	if got, said := r.back("p", rollbackOptions{}); got != exitNotFound {
		t.Errorf("no ConfigMap: want exit code %d, got %d and %q", exitNotFound, got, said)
	}
	if err := r.apply(r.modules[0]); err != nil {
		t.Fatal(err)
	}
	if got, said := r.back("p", rollbackOptions{}); got != exitProblem || !strings.Contains(said, "no other version is kept") {
		t.Errorf("first version: want that said, got %d and %q", got, said)
	}
	status := statusDocument(store.Status{Name: "disk", Source: "file/pools"})
	states := r.client.CoreV1().ConfigMaps(store.DefaultNamespace)
	_ = states.Delete(t.Context(), status.Name, metav1.DeleteOptions{}) // there may be one
	if _, err := states.Create(t.Context(), status, metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	if got, said := r.back("disk", rollbackOptions{}); got != exitProblem || !strings.Contains(said, "comes from the scheduler's directory pools") {
		t.Errorf("directory: want that said, got %d and %q", got, said)
	}
}

// A policy.yaml that can't be read may have taken any right back.
func TestRegainedAfterTypo(t *testing.T) {
	back := new(policy.Policy)
	back.Permissions = []policy.Permission{{Action: "evict"}}
	if got := regained(back, nil); len(got) != 1 || got[0] != "evict" {
		t.Errorf("want evict named, got %q", got)
	}
}

func TestRegainedWithoutPin(t *testing.T) {
	pinned := new(policy.Policy)
	pinned.Module.Digest = source.Digest(nil)
	if lost, kept := regained(new(policy.Policy), pinned), regained(pinned, pinned); len(lost) != 1 || len(kept) != 0 {
		t.Errorf("want only a lost pin named, got %q and %q", lost, kept)
	}
}

// A newer module isn't chosen because it calls itself like the one that is asked for.
func TestChooseImpostor(t *testing.T) {
	good := kept{store.Copy{ModuleDigest: source.Digest([]byte("good"))}, "v1"}
	impostor := func(version string) kept {
		return kept{store.Copy{ModuleDigest: source.Digest([]byte("other"))}, version}
	}
	digest := shortDigest(good.ModuleDigest)
	if got, err := choose([]kept{impostor(digest), good}, digest); err != nil || got.ModuleDigest != good.ModuleDigest {
		t.Errorf("want the module with this digest, got %v, %v", got, err)
	}
	if got, err := choose([]kept{impostor(good.ModuleDigest)}, good.ModuleDigest); err == nil {
		t.Errorf("want an error for a digest that isn't kept, got %v", got)
	}
	if got, err := choose([]kept{impostor("v1"), good}, "v1"); err == nil || !strings.Contains(err.Error(), "want the digest") {
		t.Errorf("want a digest asked for, got %v, %v", got, err)
	}
}
