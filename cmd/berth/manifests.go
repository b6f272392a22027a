// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	utilyaml "k8s.io/apimachinery/pkg/util/yaml"
	"sigs.k8s.io/yaml"

	"github.com/berth-scheduler/berth/host/policy"
	"github.com/berth-scheduler/berth/host/source"
)

// manifests checks a policy.yaml, or the policies in a stream of YAML: ConfigMaps, and
// custom resources whose modules are in ConfigMaps of the stream. Other objects there are
// passed over.
func (c *checker) manifests(ctx context.Context, arg string, text []byte) error {
	docs, err := splitYAML(text)
	if err != nil {
		return err
	}
	var found []any // a *v1.ConfigMap or a source.Document
	here := modules{}
	for _, doc := range docs {
		var head metav1.TypeMeta
		err := yaml.Unmarshal(doc, &head)
		switch {
		case len(docs) == 1 && (err != nil || head.APIVersion == policy.APIVersion || head.Kind == ""):
			// The reader of policy.yaml says best what is wrong with one.
			return c.policyYAML(ctx, arg, text)
		case err != nil:
			return err
		case head.APIVersion == policy.APIVersion:
			found = append(found, source.Assemble("", files{source.PolicyFile: doc}))
		}
		maps, resources, err := objectsOf(head, doc)
		if err != nil {
			return err
		}
		for _, one := range resources {
			found = append(found, source.FromResource(one))
		}
		for _, one := range maps {
			cm := &v1.ConfigMap{}
			err := yaml.UnmarshalStrict(one, cm)
			if _, labelled := cm.Labels[source.LabelPolicy]; err == nil && !labelled && cm.Data[source.PolicyFile] == "" {
				here[cm.Name] = cm
				continue
			}
			if err != nil {
				c.problem(arg, fmt.Errorf("ConfigMap: %w", err))
				cm = nil
			}
			found = append(found, cm)
		}
	}
	if len(found) == 0 {
		return fmt.Errorf("want a policy.yaml (kind: %s) or a ConfigMap, got neither", policy.Kind)
	}
	for _, one := range found {
		var doc source.Document
		where := arg + ": "
		switch one := one.(type) {
		case *v1.ConfigMap:
			if one == nil {
				continue
			}
			where += "configmap/" + one.Name
			c.configMap(where, one)
			doc = source.FromConfigMap(one)
		case source.Document:
			where += "schedulerpolicy/" + one.Name
			doc = one
		}
		if doc.Away() {
			doc = doc.Fetch(ctx, here)
		}
		c.document(ctx, where, doc)
	}
	return nil
}

// modules are ConfigMaps without a policy.yaml, by name.
type modules map[string]*v1.ConfigMap

// Fetch implements source.Fetcher.
func (m modules) Fetch(ctx context.Context, p *policy.Policy) ([]byte, error) {
	if image := p.Module.Image; image != "" {
		c, err := registryClient(image, false)
		if err != nil {
			return nil, err
		}
		wasm, _, err := c.Pull(ctx, image, int(p.Limits.Module))
		return wasm, err
	}
	var maps []*v1.ConfigMap
	for _, name := range p.Module.ConfigMap.Names() {
		if m[name] == nil {
			return nil, fmt.Errorf("module: want configmap/%s in the same file, got none", name)
		}
		maps = append(maps, m[name])
	}
	return source.JoinModule(p, maps)
}

// splitYAML splits a stream into the documents that aren't empty.
func splitYAML(text []byte) ([][]byte, error) {
	var docs [][]byte
	reader := utilyaml.NewYAMLReader(bufio.NewReader(bytes.NewReader(text)))
	for {
		doc, err := reader.Read()
		switch {
		case errors.Is(err, io.EOF):
			return docs, nil
		case err != nil:
			return nil, err
		case len(bytes.TrimSpace(doc)) > 0:
			docs = append(docs, splitJSON(doc)...)
		}
	}
}

// splitJSON splits objects that follow each other, as jq prints them. A reader of YAML would see only the first.
func splitJSON(doc []byte) (docs [][]byte) {
	for utilyaml.IsJSONBuffer(doc) && !json.Valid(doc) {
		var first json.RawMessage
		decoder := json.NewDecoder(bytes.NewReader(doc))
		if decoder.Decode(&first) != nil || !utilyaml.IsJSONBuffer(doc[decoder.InputOffset():]) {
			break
		}
		docs, doc = append(docs, first), doc[decoder.InputOffset():]
	}
	return append(docs, doc)
}

// objectsOf is a document that is a ConfigMap, or the ConfigMaps and custom resources in a list.
func objectsOf(head metav1.TypeMeta, doc []byte) (maps [][]byte, resources []*unstructured.Unstructured, _ error) {
	switch {
	case head.APIVersion != "v1":
		return nil, nil, nil
	case head.Kind == "ConfigMap":
		return [][]byte{doc}, nil, nil
	case head.Kind != "List" && head.Kind != "ConfigMapList":
		return nil, nil, nil
	}
	var list map[string]any
	if err := utilyaml.Unmarshal(doc, &list); err != nil { // which keeps whole numbers whole
		return nil, nil, fmt.Errorf("%s: %w", head.Kind, err)
	}
	items, ok := list["items"].([]any)
	if !ok && list["items"] != nil {
		return nil, nil, fmt.Errorf("%s: items: want a list, got %.64q", head.Kind, fmt.Sprint(list["items"]))
	}
	for _, item := range items {
		fields, _ := item.(map[string]any)
		switch obj := (&unstructured.Unstructured{Object: fields}); {
		case obj.GetAPIVersion() == policy.APIVersion && obj.GetKind() == policy.Kind:
			resources = append(resources, obj)
		case obj.GetKind() == "" || obj.GetKind() == "ConfigMap":
			one, err := yaml.Marshal(item)
			if err != nil {
				return nil, nil, err
			}
			maps = append(maps, one)
		}
	}
	return maps, resources, nil
}

// configMap checks what isn't in a policy's document.
func (c *checker) configMap(where string, cm *v1.ConfigMap) {
	if !source.IsPolicy(cm.Labels) {
		got := "none"
		if value, ok := cm.Labels[source.LabelPolicy]; ok {
			got = value
		}
		c.problem(where, fmt.Errorf("label %s: want it, as the scheduler sees no other ConfigMaps, got %s", source.LabelPolicy, got))
	}
	total := 0
	for _, v := range cm.Data {
		total += len(v)
	}
	for _, v := range cm.BinaryData {
		total += len(v)
	}
	if total > maxConfigMap {
		c.problem(where, fmt.Errorf("want at most %d bytes in a ConfigMap, got %d: the API server refuses it", maxConfigMap, total))
	}
}
