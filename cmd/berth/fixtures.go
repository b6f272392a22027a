// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/berth-scheduler/berth/host/record"
	"github.com/berth-scheduler/berth/host/simulator"
)

// recordedFile is the fixtures that are made from a record.
const recordedFile = "recorded.yaml"

// alike is how many nodes with the same refusal become fixtures.
const alike = 2

// fixturesFrom writes fixtures of one attempt in a record: the pod, and of the nodes those that
// the outcome shows. pod is namespace/name, or "" for the last one that the policy had a say about.
func fixturesFrom(file, pod, policy, dir string, io streams) error {
	f, err := os.Open(file)
	if err != nil {
		return err
	}
	defer f.Close()
	r, err := record.Read(f, pod)
	if err != nil {
		return fmt.Errorf("%s: %w", file, err)
	}
	if len(r.Objects) == 0 {
		return fmt.Errorf("%s: %w", file, simulator.ErrNoCluster)
	}
	objects, err := asFixtures(r, pod, policy)
	if err != nil {
		return fmt.Errorf("%s: %w", file, err)
	}
	text := []byte("# Written by berth test --record.\n")
	for i, o := range objects {
		doc, err := tidy(o)
		if err != nil {
			return err
		}
		if i > 0 {
			text = append(text, "---\n"...)
		}
		text = append(text, doc...)
	}
	folder := filepath.Join(dir, fixturesDir)
	if err := os.MkdirAll(folder, 0o755); err != nil {
		return err
	}
	return writeFile(filepath.Join(folder, recordedFile), text, io.out)
}

// asFixtures are the objects of the last attempt that is asked for.
func asFixtures(r *record.Record, pod, policy string) (objects []runtime.Object, _ error) {
	of := map[string]*v1.Pod{}
	for _, o := range r.Objects {
		if o.Pod != nil && !o.Cut {
			of[string(o.Pod.UID)] = o.Pod
		}
	}
	var last *record.Attempt
	for _, a := range r.Attempts {
		asked := slices.ContainsFunc(a.Policies, func(d record.Deciding) bool { return d.Policy == policy })
		if of[string(a.UID)] != nil && (pod != "" || asked) {
			last = a
		}
	}
	switch {
	case last == nil && pod != "":
		return nil, fmt.Errorf("want an attempt for pod %s, as NAMESPACE/NAME, got none, or the pod was too large to be kept", pod)
	case last == nil:
		return nil, fmt.Errorf("want a pod that policy %s had a say about, got none; name one by --pod", policy)
	}
	nodes := telling(last)
	for _, o := range r.Objects {
		gone := !o.Until.IsZero() && o.Until.Before(last.Time)
		switch {
		case gone:
		case o.Node != nil && slices.Contains(nodes, o.Node.Name):
			objects = append(objects, o.Node)
			nodes = slices.DeleteFunc(nodes, func(n string) bool { return n == o.Node.Name }) // later versions are newer
		}
	}
	if len(objects) == 0 {
		return nil, errors.New("want the nodes that the attempt looked at, got none of them")
	}
	for _, o := range r.Objects {
		gone := !o.Until.IsZero() && o.Until.Before(last.Time)
		if o.Pod != nil && !gone && o.Pod.UID != last.UID && o.Pod.CreationTimestamp.Time.Before(last.Time) &&
			slices.ContainsFunc(objects, func(n runtime.Object) bool { return isNode(n, o.Pod.Spec.NodeName) }) {
			objects = append(objects, o.Pod)
		}
	}
	tried := of[string(last.UID)].DeepCopy()
	tried.Spec.NodeName = ""
	return append(objects, tried), nil
}

func isNode(o runtime.Object, name string) bool {
	n, ok := o.(*v1.Node)
	return ok && n.Name == name
}

// telling are the nodes that show an attempt's outcome: the best ones, and some with each refusal.
func telling(a *record.Attempt) (nodes []string) {
	if a.Node != "" {
		nodes = append(nodes, a.Node)
	}
	for _, s := range a.Scores {
		nodes = append(nodes, s.Node)
	}
	for _, r := range a.Rejected {
		left := alike
		for node := range r.Nodes.All() {
			if left--; left < 0 {
				break
			}
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// tidy is an object as YAML, with what a policy's decision can depend on.
func tidy(o runtime.Object) ([]byte, error) {
	content, err := runtime.DefaultUnstructuredConverter.ToUnstructured(o)
	if err != nil {
		return nil, err
	}
	u := &unstructured.Unstructured{Object: content}
	meta := metav1.ObjectMeta{Name: u.GetName(), Namespace: u.GetNamespace(), Labels: u.GetLabels(), Annotations: u.GetAnnotations()}
	if content["metadata"], err = runtime.DefaultUnstructuredConverter.ToUnstructured(&meta); err != nil {
		return nil, err
	}
	unstructured.RemoveNestedField(content, "metadata", "creationTimestamp")
	allocatable, found, err := unstructured.NestedMap(content, "status", "allocatable")
	if err != nil {
		return nil, err
	}
	delete(content, "status")
	if found {
		content["status"] = map[string]any{"allocatable": allocatable}
	}
	for _, field := range []string{"serviceAccount", "serviceAccountName", "schedulerName", "dnsPolicy", "restartPolicy", "terminationGracePeriodSeconds", "enableServiceLinks", "volumes"} {
		unstructured.RemoveNestedField(content, "spec", field)
	}
	text, err := toYAML(content)
	return bytes.TrimLeft(text, "\n"), err
}
