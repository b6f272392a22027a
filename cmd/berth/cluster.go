// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/yaml"
)

// maxDump bounds what is read of a cluster: a pod with its status takes 10 kB.
const maxDump = 2 << 30

// cluster is what a benchmark schedules.
type cluster struct {
	from    string // in words
	nodes   []*v1.Node
	running []*v1.Pod // on the nodes
	pending []*v1.Pod
	others  []otherObject
	labels  map[string]map[string]string // of its namespaces
	asked   []*v1.Pod                    // the pods of the cycles
	copies  int                          // of asked, how many stand for a running pod
}

// readCluster reads the nodes and pods of files, folders with YAML files, or as
// "-" of in. A strict reader refuses unknown fields.
func readCluster(names []string, in io.Reader, strict bool) (*cluster, error) {
	c := &cluster{from: strings.Join(names, ", ")}
	for _, name := range names {
		files := []string{name}
		if info, err := os.Stat(name); name != "-" && err == nil && info.IsDir() {
			if files, err = filepath.Glob(filepath.Join(name, "*.yaml")); err != nil {
				return nil, err
			}
		}
		for _, file := range files {
			text, err := readInput(file, in, maxDump)
			if err != nil {
				return nil, err
			}
			if err := c.take(text, strict); err != nil {
				return nil, fmt.Errorf("%s: %w", file, err)
			}
		}
	}
	return c, c.check()
}

// take adds the nodes and pods of a stream of documents, and keeps other objects for
// a policy that reads them.
func (c *cluster) take(text []byte, strict bool) error {
	docs, err := splitYAML(text)
	if err != nil {
		return err
	}
	for _, doc := range docs {
		if !bytes.HasPrefix(bytes.TrimSpace(doc), []byte("{")) {
			if doc, err = yaml.YAMLToJSON(doc); err != nil {
				return err
			}
		}
		if !bytes.HasPrefix(bytes.TrimSpace(doc), []byte("{")) {
			continue // no object, as what a fixture's policy is expected to answer
		}
		if err := c.object(doc, "", "", strict); err != nil {
			return err
		}
	}
	return nil
}

// object adds an object, or those of a list. kind and apiVersion are used where it
// doesn't say its own, as in a typed list.
func (c *cluster) object(doc []byte, kind, apiVersion string, strict bool) error {
	var head struct {
		APIVersion string            `json:"apiVersion"`
		Kind       string            `json:"kind"`
		Items      []json.RawMessage `json:"items"`
	}
	if err := json.Unmarshal(doc, &head); err != nil {
		return err
	}
	into := func(obj any) error {
		d := json.NewDecoder(bytes.NewReader(doc))
		if strict {
			d.DisallowUnknownFields()
		}
		if err := d.Decode(obj); err != nil {
			return fmt.Errorf("%s: %w", kind, err)
		}
		return nil
	}
	kind, apiVersion = cmp.Or(head.Kind, kind), cmp.Or(head.APIVersion, apiVersion)
	gv, err := schema.ParseGroupVersion(apiVersion)
	if err != nil {
		return err
	}
	switch {
	case strings.HasSuffix(kind, "List") && head.Items != nil:
		for _, item := range head.Items {
			if err := c.object(item, strings.TrimSuffix(kind, "List"), apiVersion, strict); err != nil {
				return err
			}
		}
	case gv.Group != "":
		c.others = append(c.others, otherObject{gv.WithKind(kind), doc})
	case kind == "Node":
		node := &v1.Node{}
		if err := into(node); err != nil {
			return err
		}
		c.nodes = append(c.nodes, node)
	case kind == "Pod":
		pod := &v1.Pod{}
		if err := into(pod); err != nil {
			return err
		}
		pod.Namespace = cmp.Or(pod.Namespace, metav1.NamespaceDefault)
		switch {
		case pod.Status.Phase == v1.PodSucceeded || pod.Status.Phase == v1.PodFailed:
		case pod.Spec.NodeName == "":
			c.pending = append(c.pending, pod)
		default:
			c.running = append(c.running, pod)
		}
	case kind == "Namespace":
		ns := &v1.Namespace{}
		if err := into(ns); err != nil {
			return err
		}
		if c.labels == nil {
			c.labels = map[string]map[string]string{}
		}
		c.labels[ns.Name] = map[string]string{} // not nil, which is a namespace that isn't known
		maps.Copy(c.labels[ns.Name], ns.Labels)
		fallthrough
	default:
		c.others = append(c.others, otherObject{gv.WithKind(kind), doc})
	}
	return nil
}

// check looks for what no cluster has, and takes away the pods of nodes that
// aren't there.
func (c *cluster) check() error {
	names := map[string]bool{}
	for _, n := range c.nodes {
		if n.Name == "" || names[n.Name] {
			return fmt.Errorf("%s: want nodes of different names, got two with %q", c.from, n.Name)
		}
		names[n.Name] = true
	}
	c.running = slices.DeleteFunc(c.running, func(p *v1.Pod) bool { return !names[p.Spec.NodeName] })
	if len(c.nodes) == 0 {
		return fmt.Errorf("%s: want nodes (kubectl get nodes,pods -A -o yaml), got none", c.from)
	}
	if len(c.running)+len(c.pending) == 0 {
		return fmt.Errorf("%s: want pods (kubectl get nodes,pods -A -o yaml), got none", c.from)
	}
	return nil
}

// resize makes the cluster have n nodes: the first ones, or copies on top, which
// have no pods.
func (c *cluster) resize(n int) {
	have := len(c.nodes)
	if n < have {
		c.nodes = c.nodes[:n]
		names := map[string]bool{}
		for _, x := range c.nodes {
			names[x.Name] = true
		}
		c.running = slices.DeleteFunc(c.running, func(p *v1.Pod) bool { return !names[p.Spec.NodeName] })
	}
	for i := have; i < n; i++ {
		x := c.nodes[i%have].DeepCopy()
		x.Name = fmt.Sprintf("%s-copy-%d", x.Name, i/have)
		x.UID = types.UID(x.Name)
		if _, ok := x.Labels[v1.LabelHostname]; ok {
			x.Labels[v1.LabelHostname] = x.Name
		}
		c.nodes = append(c.nodes, x)
	}
}

// ask fixes the pods of the cycles: the pending ones, and if these are fewer
// than n, running ones from all over the list, each as if there were one more.
func (c *cluster) ask(n int) {
	c.asked = slices.Clone(c.pending[:min(n, len(c.pending))])
	c.copies = min(n-len(c.asked), len(c.running))
	for i := range c.copies {
		p := c.running[i*len(c.running)/c.copies].DeepCopy()
		p.Name += "-once-more"
		p.UID, p.Spec.NodeName, p.Status, p.DeletionTimestamp = "", "", v1.PodStatus{Phase: v1.PodPending}, nil
		c.asked = append(c.asked, p)
	}
	for i, p := range c.asked {
		p.UID = types.UID(fmt.Sprintf("%s/%s#%d", p.Namespace, p.Name, i))
	}
	for _, p := range c.running {
		p.UID = cmp.Or(p.UID, types.UID(p.Namespace+"/"+p.Name))
	}
}

// generated is a cluster of n nodes, always the same: 16 CPUs, 64 GiB and 110
// pods each, in three zones and of four instance types, with 5 to 14 running
// pods of eight apps in four namespaces; and as many pending pods of the same
// kinds.
func generated(nodes, pods int) *cluster {
	c := &cluster{from: "generated"}
	random := rand.New(rand.NewPCG(1, 2))
	pod := func(name string) *v1.Pod {
		app := random.IntN(8)
		return &v1.Pod{
			Namespace: fmt.Sprintf("team-%d", app%4), Name: name,
			Labels: map[string]string{"app.kubernetes.io/name": fmt.Sprintf("app-%d", app), "tier": []string{"web", "batch"}[app%2]},
			Spec: v1.PodSpec{Containers: []v1.Container{{
				Name: "main", Image: fmt.Sprintf("registry.example.com/app-%d:1.0", app),
				Resources: v1.ResourceRequirements{Requests: v1.ResourceList{
					v1.ResourceCPU:    *resource.NewMilliQuantity(int64(100*(1+app)), resource.DecimalSI),
					v1.ResourceMemory: *resource.NewQuantity(int64(256<<20*(1+app)), resource.BinarySI),
				}},
			}}},
		}
	}
	for i := range nodes {
		name := fmt.Sprintf("node-%05d", i)
		has := v1.ResourceList{v1.ResourceCPU: resource.MustParse("16"), v1.ResourceMemory: resource.MustParse("64Gi"), v1.ResourcePods: resource.MustParse("110")}
		c.nodes = append(c.nodes, &v1.Node{
			Name: name, UID: types.UID(name), Labels: map[string]string{
				v1.LabelHostname: name, v1.LabelOSStable: "linux", v1.LabelArchStable: "amd64",
				v1.LabelTopologyZone: fmt.Sprintf("zone-%d", i%3), v1.LabelInstanceTypeStable: fmt.Sprintf("type-%d", i%4),
			},
			Status: v1.NodeStatus{Capacity: has, Allocatable: has, Conditions: []v1.NodeCondition{{Type: v1.NodeReady, Status: v1.ConditionTrue}}},
		})
		for j := range 5 + random.IntN(10) {
			p := pod(fmt.Sprintf("running-%05d-%d", i, j))
			p.Spec.NodeName, p.Status.Phase = name, v1.PodRunning
			c.running = append(c.running, p)
		}
	}
	for i := range pods {
		c.pending = append(c.pending, pod(fmt.Sprintf("pending-%05d", i)))
	}
	return c
}
