// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	metadatafake "k8s.io/client-go/metadata/fake"
	clienttesting "k8s.io/client-go/testing"

	"github.com/berth-scheduler/berth/host/policy"
	"github.com/berth-scheduler/berth/host/source"
	"github.com/berth-scheduler/berth/host/store"
)

// live is a cluster with some ConfigMaps.
func live(t *testing.T, configMaps ...*v1.ConfigMap) *liveCluster {
	t.Helper()
	scheme := metadatafake.NewTestScheme()
	if err := metav1.AddMetaToScheme(scheme); err != nil {
		t.Fatal(err)
	}
	var objects, metadata []runtime.Object
	for _, cm := range configMaps {
		objects = append(objects, cm)
		metadata = append(metadata, &metav1.PartialObjectMetadata{APIVersion: "v1", Kind: "ConfigMap", ObjectMeta: cm.ObjectMeta})
	}
	return &liveCluster{
		client: fake.NewClientset(objects...), objects: metadatafake.NewSimpleMetadataClient(scheme, metadata...),
		policyNamespace: policyNamespace, stateNamespace: store.DefaultNamespace,
	}
}

// object is a ConfigMap with files, of which a policy's has the label.
func object(namespace, name string, policy bool, keys ...string) *v1.ConfigMap {
	cm := &v1.ConfigMap{Namespace: namespace, Name: name, ResourceVersion: "7"}
	if policy {
		cm.Labels = map[string]string{source.LabelPolicy: "true"}
	}
	fields := &metav1.FieldsV1{}
	fields.SetRawString(`{"f:data":{"f:` + strings.Join(keys, `":{},"f:`) + `":{}}}`)
	cm.ManagedFields = []metav1.ManagedFieldsEntry{{Manager: "kubectl-create", FieldsV1: fields}}
	return cm
}

// statusDocument is what the scheduler writes.
func statusDocument(statuses ...store.Status) *v1.ConfigMap {
	cm := &v1.ConfigMap{Namespace: store.DefaultNamespace, Name: store.DefaultStatusName, Data: map[string]string{}}
	for _, st := range statuses {
		text, _ := json.Marshal(st) // a Status has no value that can't be
		cm.Data[st.Name] = string(text)
	}
	return cm
}

func statusOf(name, state, reason, message string) store.Status {
	return store.Status{Name: name, Source: "configmap/berth-system/" + name, ResourceVersion: "7", State: state, Reason: reason,
		Version: "v1", Digest: "sha256:" + strings.Repeat("ab", 32), Since: time.Now().Add(-3 * time.Hour), Message: message}
}

// code is the exit code of an error, and what it says.
func code(err error) (int, string) {
	var exit exitError
	switch {
	case err == nil:
		return exitOK, ""
	case errors.As(err, &exit):
		return exit.code, err.Error()
	}
	return exitProblem, err.Error()
}

func TestStatus(t *testing.T) {
	files := []string{source.PolicyFile, source.ModuleFileGz}
	failed, none := statusOf("bad", store.Failed, store.Failed, "config.x: want a string"), statusOf("never", store.Failed, "", "want policy.wasm")
	none.Version, none.Digest = "", ""
	changed := statusOf("changed", store.Active, "", "")
	changed.ResourceVersion = "6"
	tried := statusOf("tried", store.Active, store.Activated, "mode Shadow: the policy decides nothing")
	tried.Mode, tried.Shadow = policy.Shadow, &policy.ShadowReport{Pods: 9, WithoutNode: 1, LostNode: 2, NotCompared: 3, Example: "shop/web on a: tried: no"}
	l := live(t, statusDocument(statusOf("good", store.Active, store.Activated, ""), failed, none, changed, statusOf("old", store.Outdated, store.UpdateRejected, "want b; version a stays active"),
		statusOf("typo", store.Active, store.NotAsked, "matches no profile"), tried),
		object(policyNamespace, "good", true, files...), object(policyNamespace, "changed", true, files...), object(policyNamespace, "new", true, files...),
		object(policyNamespace, "unlabelled", false, files...), object(policyNamespace, "other", false, "policy.yaml"),
		object("team-a", "elsewhere", true, files...), object("team-a", "both", false, files...),
		object(store.DefaultNamespace, "last-good-x", false, files...))
	for _, test := range []struct {
		options statusOptions
		code    int
		out     string
		err     string
	}{
		{statusOptions{}, exitOK, `NAME                     STATE     VERSION  DIGEST        AGE  MESSAGE
bad                      Failed    v1       abababababab  3h   config.x: want a string
changed                  Active    v1       abababababab  3h   the scheduler hasn't decided on the newest version yet
good                     Active    v1       abababababab  3h
never                    Failed    -        -             3h   want policy.wasm
new                      Loading   -        -             -    the scheduler hasn't looked at it yet
old                      Outdated  v1       abababababab  3h   want b; version a stays active
tried                    Active    v1       abababababab  3h   mode Shadow: the policy decides nothing; of the last 9 pods, 1 would have got no node, and 2 would have lost their node; 3 more couldn't be compared; for example shop/web on a: tried: no
typo                     Active    v1       abababababab  3h   matches no profile
berth-system/unlabelled  Ignored   -        -             -    not a policy: label berth.dev/policy is missing
team-a/both              Ignored   -        -             -    not a policy: label berth.dev/policy is missing, and the scheduler looks in namespace berth-system only
team-a/elsewhere         Ignored   -        -             -    not a policy: the scheduler looks in namespace berth-system only
`, ""},
		{statusOptions{names: []string{"good"}, output: "wide"}, exitOK,
			"NAME  STATE   VERSION  DIGEST        AGE  REASON     SOURCE                       WEIGHT  POINTS  MESSAGE\n" +
				"good  Active  v1       abababababab  3h   Activated  configmap/berth-system/good  0       -\n", ""},
		{statusOptions{names: []string{"good", "old"}}, exitNotActive, "NAME", "old: UpdateRejected: want b; version a stays active"},
		{statusOptions{names: []string{"typo"}, wait: true}, exitNotActive, "NAME", "typo: NotAsked: matches no profile"},
		{statusOptions{names: []string{"changed"}}, exitTimeout, "NAME", "changed: the scheduler hasn't decided on the newest version yet"},
		{statusOptions{names: []string{"nobody"}}, exitNotFound, "", `want a policy in namespace berth-system, got none that is called "nobody"`},
		{statusOptions{names: []string{"elsewhere"}}, exitNotFound, "", "configmap/elsewhere in namespace team-a is not a policy: the scheduler looks in namespace berth-system only"},
		{statusOptions{names: []string{"good"}, wait: true}, exitOK, "NAME", ""},
		{statusOptions{names: []string{"bad"}, wait: true}, exitNotActive, "NAME", "bad: Failed: config.x: want a string"},
		{statusOptions{names: []string{"changed"}, wait: true, timeout: time.Millisecond}, exitTimeout, "NAME",
			"timed out after 1ms waiting for changed: the scheduler hasn't decided on the newest version yet"},
		{statusOptions{names: []string{"nobody"}, wait: true}, exitNotFound, "", "got none"},
	} {
		t.Run(fmt.Sprint(test.options), func(t *testing.T) {
			if test.options.timeout == 0 {
				test.options.timeout = time.Minute
			}
			var out, errs bytes.Buffer
			got, said := code(l.status(t.Context(), test.options, streams{out: &out, err: &errs}))
			if got != test.code || !strings.Contains(said, test.err) || (test.err == "") != (said == "") {
				t.Errorf("want exit code %d and %q, got %d and %q", test.code, test.err, got, said)
			}
			if want := test.out; strings.Contains(want, "\n") {
				if diff := cmp.Diff(want, out.String()); diff != "" {
					t.Errorf("-want +got\n%s", diff)
				}
			} else if !strings.HasPrefix(out.String(), want) || want == "" && out.Len() > 0 {
				t.Errorf("want %q first, got %q", want, &out)
			}
		})
	}
}

// A custom resource is a policy like others; its generation tells what the scheduler has seen.
func TestStatusOfResources(t *testing.T) {
	resource := func(namespace, name string, generation int64) *metav1.PartialObjectMetadata {
		return &metav1.PartialObjectMetadata{
			APIVersion: policy.APIVersion, Kind: policy.Kind,
			Namespace: namespace, Name: name, ResourceVersion: "9", Generation: generation,
		}
	}
	seen := statusOf("seen", store.Active, "", "")
	seen.Source, seen.ResourceVersion, seen.Generation = "schedulerpolicy/berth-system/seen", "", 3
	changed := seen
	changed.Name, changed.Source = "changed", "schedulerpolicy/berth-system/changed"
	l := live(t, statusDocument(seen, changed))
	scheme := metadatafake.NewTestScheme()
	if err := metav1.AddMetaToScheme(scheme); err != nil {
		t.Fatal(err)
	}
	l.objects = metadatafake.NewSimpleMetadataClient(scheme, resource(policyNamespace, "seen", 3), resource(policyNamespace, "changed", 4),
		resource(policyNamespace, "new", 1), resource("team-a", "elsewhere", 1))
	var out bytes.Buffer
	if err := l.status(t.Context(), statusOptions{timeout: time.Minute}, streams{out: &out, err: &out}); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(`NAME              STATE    VERSION  DIGEST        AGE  MESSAGE
changed           Active   v1       abababababab  3h   the scheduler hasn't decided on the newest version yet
new               Loading  -        -             -    the scheduler hasn't looked at it yet
seen              Active   v1       abababababab  3h
team-a/elsewhere  Ignored  -        -             -    not a policy: the scheduler looks in namespace berth-system only
`, out.String()); diff != "" {
		t.Errorf("-want +got\n%s", diff)
	}
}

// --wait is about the version that was just applied, whatever was said of the one before.
func TestStatusWaits(t *testing.T) {
	before, after := statusOf("p", store.Outdated, store.UpdateRejected, "want b"), statusOf("p", store.Active, "", "")
	before.ResourceVersion = "6"
	l := live(t, statusDocument(before), object(policyNamespace, "p", true))
	looks := 0
	l.client.(*fake.Clientset).PrependReactor("get", "configmaps", func(clienttesting.Action) (bool, runtime.Object, error) {
		if looks++; looks < 3 {
			return true, statusDocument(before), nil
		}
		return true, statusDocument(after), nil
	})
	var out bytes.Buffer
	err := l.status(t.Context(), statusOptions{names: []string{"p"}, wait: true, timeout: time.Minute, output: "json"}, streams{out: &out, err: &out})
	var r statusReport
	if err != nil || json.Unmarshal(out.Bytes(), &r) != nil || len(r.Policies) != 1 || r.Policies[0].State != store.Active || looks != 3 {
		t.Errorf("want the policy active at the third look, got %v at look %d\n%s", err, looks, &out)
	}
}

// Users who may read the status and nothing else see it.
func TestStatusWithFewRights(t *testing.T) {
	l := live(t, statusDocument(statusOf("p", store.Active, "", "")))
	l.objects.(*metadatafake.FakeMetadataClient).PrependReactor("list", "configmaps", func(clienttesting.Action) (bool, runtime.Object, error) {
		return true, nil, apierrors.NewForbidden(configMapResource.GroupResource(), "", errors.New("no rule"))
	})
	var out, errs bytes.Buffer
	if err := l.status(t.Context(), statusOptions{timeout: time.Minute}, streams{out: &out, err: &errs}); err != nil || !strings.Contains(out.String(), "\np ") {
		t.Errorf("want the policy shown, got %v and %s", err, &out)
	}
	if want := "ConfigMaps that are ignored aren't shown: "; !strings.HasPrefix(errs.String(), want) {
		t.Errorf("want %q, got %q", want, &errs)
	}
}

func TestStatusWithoutScheduler(t *testing.T) {
	var out, errs bytes.Buffer
	io := streams{out: &out, err: &errs}
	if err := live(t, statusDocument()).status(t.Context(), statusOptions{timeout: time.Minute}, io); err != nil || errs.String() != "There are no policies.\n" {
		t.Errorf("want none, got %v and %q", err, &errs)
	}
	errs.Reset()
	const want = "no scheduler has written a status in namespace berth-state: is one running?"
	if err := live(t).status(t.Context(), statusOptions{timeout: time.Minute}, io); err != nil || errs.String() != want+"\n" {
		t.Errorf("want %q, got %v and %q", want, err, &errs)
	}
	_ = live(t, object(policyNamespace, "p", true)).status(t.Context(), statusOptions{timeout: time.Minute}, io)
	if !strings.Contains(out.String(), want) {
		t.Errorf("want %q, got %s", want, &out)
	}
}
