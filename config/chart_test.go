// SPDX-License-Identifier: Apache-2.0

package config

import (
	"flag"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/kubernetes/pkg/scheduler/apis/config/validation"
	"sigs.k8s.io/yaml"

	"github.com/berth-scheduler/berth/config/render"
)

var update = flag.Bool("update", false, "write the files that are made of the chart")

const (
	chartDir     = "chart"
	configMapKey = configFile
	licence      = "# SPDX-License-Identifier: Apache-2.0\n"
)

// release is the one that the documents install.
var release = render.Release{Name: "berth", Namespace: systemNamespace}

// plainValues are those of the plain manifests. Kustomize sets the image.
var plainValues = map[string]any{
	"createNamespace": true,
	"image":           map[string]any{"repository": name},
	"rbac":            map[string]any{"patchPods": true, "pullSecret": "berth-pull-secret"},
	"assignPods":      map[string]any{"enabled": true},
	"limitPods":       map[string]any{"enabled": true},
}

// same compares a file with what it should be, or writes it.
func same(t *testing.T, file, want string) {
	t.Helper()
	if *update {
		if err := os.WriteFile(file, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	if diff := cmp.Diff(want, string(read(t, file))); diff != "" {
		t.Errorf("%s isn't what the chart gives: change the chart, then run \"go test ./config -update\" (-chart +file):\n%s", file, diff)
	}
}

// The manifests of this folder are those of the chart with its default values.
func TestPlainManifests(t *testing.T) {
	plain := release
	plain.Plain = true
	rendered, err := render.Files(chartDir, plain, plainValues)
	if err != nil {
		t.Fatal(err)
	}
	var configMap corev1.ConfigMap
	if err := yaml.UnmarshalStrict([]byte(rendered[configFile]), &configMap); err != nil {
		t.Fatal(err)
	}
	rendered[configFile] = licence + "#\n" + configMap.Data[configMapKey]
	for _, file := range slices.Concat(readKustomization(t).Resources, optional, []string{configFile}) {
		if strings.HasPrefix(file, chartDir+"/") {
			continue // the chart's own file
		}
		text, ok := strings.CutPrefix(rendered[file], licence)
		if !ok {
			t.Errorf("%s: want a template of this name that begins with the licence, got %.80q", file, rendered[file])
			continue
		}
		same(t, file, licence+"#\n# Made of chart/templates/"+file+" by: go test ./config -update\n"+strings.TrimRight(text, "\n")+"\n")
	}
}

// strict decodes manifests without unknown fields. Objects of the Prometheus operator are
// left out.
func strict(t *testing.T, manifests string) map[string]runtime.Object {
	t.Helper()
	var known []string
	for document := range strings.SplitSeq(manifests, "\n---\n") {
		if !strings.Contains(document, "\napiVersion: monitoring.coreos.com/v1\n") && strings.Contains(document, "apiVersion:") {
			known = append(known, document)
		}
	}
	file := filepath.Join(t.TempDir(), "manifests.yaml")
	if err := os.WriteFile(file, []byte(strings.Join(known, "\n---\n")), 0o600); err != nil {
		t.Fatal(err)
	}
	return decode(t, []string{file})
}

// Each example of the README gives objects and a configuration that are valid, and pods
// that the strictest namespaces allow.
func TestExamples(t *testing.T) {
	examples, err := render.Examples(chartDir)
	if err != nil {
		t.Fatal(err)
	}
	for heading, values := range examples {
		t.Run(heading, func(t *testing.T) {
			manifests, err := render.Manifests(chartDir, release, values)
			if err != nil {
				t.Fatal(err)
			}
			objects := strict(t, manifests)
			configs := 0
			for _, o := range of[*corev1.ConfigMap](objects) {
				if text, ok := o.Data[configFile]; ok {
					configs++
					if err := validation.ValidateKubeSchedulerConfiguration(decoded(t, heading, []byte(text))); err != nil {
						t.Error(err)
					}
				}
			}
			if configs != 1 {
				t.Errorf("got %d scheduler configurations, want 1", configs)
			}
			for _, d := range of[*appsv1.Deployment](objects) {
				restricted(t, &d.Spec.Template)
				if user := d.Spec.Template.Spec.SecurityContext.RunAsUser; user != nil {
					t.Errorf("got user %d, want none, so that OpenShift can choose it", *user)
				}
			}
		})
	}
}

// What can't work is refused with a reason.
func TestRefusedValues(t *testing.T) {
	for _, c := range []struct{ values, want string }{
		{"profiles: [{schedulerName: default-scheduler}]", "kube-scheduler already schedules the pods of default-scheduler"},
		{"replicas: 3", "additional properties 'replicas' not allowed"},
		{"replicaCount: 0", "minimum"},
		{"profiles: []", "minItems"},
		{"schedulerConfig: {profiles: []}", "/schedulerConfig/profiles"},
		{"pluginArgs: {stateNamespace: here}", "/pluginArgs/stateNamespace"},
		{"policies: {mine: {weight: 3}}", "missing property 'module'"},
	} {
		var values map[string]any
		if err := yaml.Unmarshal([]byte(c.values), &values); err != nil {
			t.Fatal(err)
		}
		if _, err := render.Manifests(chartDir, release, values); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want an error with %q", c.values, err, c.want)
		}
	}
}
