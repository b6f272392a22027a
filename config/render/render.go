// SPDX-License-Identifier: Apache-2.0

// Package render does what "helm template" does, for the tests of the Helm chart.
package render

import (
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"helm.sh/helm/v4/pkg/chart/common"
	"helm.sh/helm/v4/pkg/chart/common/util"
	chart "helm.sh/helm/v4/pkg/chart/v2"
	"helm.sh/helm/v4/pkg/chart/v2/loader"
	"helm.sh/helm/v4/pkg/engine"
	"sigs.k8s.io/yaml"
)

// Release is an installation of a chart.
type Release struct {
	Name, Namespace string
	// Plain leaves out what belongs to Helm: the chart's versions, and labels that
	// say that Helm manages the objects.
	Plain bool
}

// Files renders the chart in a folder, or in a package, and returns what each of its templates gives, by
// file name. Values that the chart's schema doesn't allow are an error.
func Files(dir string, r Release, values map[string]any) (map[string]string, error) {
	c, err := loader.Load(dir)
	if err != nil {
		return nil, fmt.Errorf("chart %q: %w", dir, err)
	}
	return files(c, r, values)
}

func files(c *chart.Chart, r Release, values map[string]any) (map[string]string, error) {
	if r.Plain {
		c.Metadata.Version, c.Metadata.AppVersion = "", ""
	}
	all, err := util.ToRenderValues(c, values, common.ReleaseOptions{Name: r.Name, Namespace: r.Namespace, Revision: 1, IsInstall: true}, nil)
	if err != nil {
		return nil, err
	}
	if r.Plain {
		all["Release"].(map[string]any)["Service"] = "kustomize"
	}
	rendered, err := engine.Render(c, all)
	if err != nil {
		return nil, err
	}
	out := map[string]string{}
	for name, text := range rendered {
		out[path.Base(name)] = text
	}
	return out, nil
}

// Manifests renders the chart in a folder, or in a package, and returns all objects as one YAML text.
func Manifests(dir string, r Release, values map[string]any) (string, error) {
	rendered, err := Files(dir, r, values)
	if err != nil {
		return "", err
	}
	var documents []string
	for name, text := range rendered {
		if strings.HasSuffix(name, ".yaml") {
			documents = append(documents, text)
		}
	}
	slices.Sort(documents)
	return strings.Join(documents, "\n---\n"), nil
}

// block is YAML in a page.
var block = regexp.MustCompile("(?s)```yaml\n(.*?)```")

// Examples are the values in the README of the chart in a folder, by the heading above
// them, and no values under an empty heading.
func Examples(dir string) (map[string]map[string]any, error) {
	page, err := os.ReadFile(filepath.Join(dir, "README.md"))
	if err != nil {
		return nil, err
	}
	found := map[string]map[string]any{"": {}}
	for section := range strings.SplitSeq(string(page), "\n## ") {
		heading, text, _ := strings.Cut(section, "\n")
		for _, m := range block.FindAllStringSubmatch(text, -1) {
			values := map[string]any{}
			if err := yaml.Unmarshal([]byte(m[1]), &values); err != nil {
				return nil, fmt.Errorf("example %q: %w", heading, err)
			}
			found[heading] = values
		}
	}
	if len(found) == 1 {
		return nil, fmt.Errorf("%s: want examples, got none", filepath.Join(dir, "README.md"))
	}
	return found, nil
}
