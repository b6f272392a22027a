// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
	"k8s.io/kubernetes/pkg/scheduler/apis/config"
	"sigs.k8s.io/yaml"

	berthconfig "github.com/berth-scheduler/berth/config"
	"github.com/berth-scheduler/berth/host"
	"github.com/berth-scheduler/berth/host/record"
	"github.com/berth-scheduler/berth/host/simulator"
)

// parseObjects reads objects and lists of them, in YAML or JSON.
func parseObjects(text []byte) (objects []*unstructured.Unstructured, _ error) {
	docs, err := splitYAML(text)
	if err != nil {
		return nil, err
	}
	for _, doc := range docs {
		if !bytes.HasPrefix(bytes.TrimSpace(doc), []byte("{")) { // YAML is slow
			if doc, err = yaml.YAMLToJSON(doc); err != nil {
				return nil, err
			}
		}
		if bytes.Equal(doc, []byte("null")) { // comments alone
			continue
		}
		o, _, err := unstructured.UnstructuredJSONScheme.Decode(doc, nil, nil)
		if err != nil {
			return nil, err
		}
		if list, ok := o.(*unstructured.UnstructuredList); ok {
			for i := range list.Items {
				objects = append(objects, &list.Items[i])
			}
			continue
		}
		objects = append(objects, o.(*unstructured.Unstructured))
	}
	return objects, nil
}

// berthProfile is that of config/scheduler-config.yaml.
const berthProfile = "berth"

var nodeKind, podKind = v1.SchemeGroupVersion.WithKind("Node"), v1.SchemeGroupVersion.WithKind("Pod")

// clusterDump is a cluster in a file, as kubectl get … -o json prints it.
type clusterDump struct {
	file    string
	objects []*unstructured.Unstructured
	pods    []*v1.Pod // those that haven't ended
	nodes   []*v1.Node
	time    time.Time // of the last thing that happened in it
}

// dumpHelp is for the help of commands that read a dump.
const dumpHelp = `kubectl get nodes,pods,ns,pv,pvc,sc,cm -A -o json`

// isRecord says whether a file is one of berth record, which is compressed.
func isRecord(file string) bool {
	f, err := os.Open(file)
	if err != nil {
		return false // the reader says so
	}
	defer f.Close()
	magic := make([]byte, 2)
	_, err = io.ReadFull(f, magic)
	return err == nil && bytes.Equal(magic, []byte{0x1f, 0x8b})
}

// readDump reads a dump, which may come from anybody.
func readDump(file string, in io.Reader) (*clusterDump, error) {
	text, err := readInput(file, in, maxDump)
	if err != nil {
		return nil, err
	}
	objects, err := parseObjects(text)
	if err != nil {
		return nil, fmt.Errorf("%s: want a file of berth record, or objects as %s prints them: %w", file, dumpHelp, err)
	}
	d := &clusterDump{file: file}
	for _, o := range objects {
		if err := d.add(o); err != nil {
			return nil, fmt.Errorf("%s: %s %s: %w", file, o.GetKind(), o.GetName(), err)
		}
	}
	if len(d.nodes) == 0 {
		return nil, fmt.Errorf("%s: want nodes (%s), got none", file, dumpHelp)
	}
	return d, nil
}

func (d *clusterDump) add(o *unstructured.Unstructured) error {
	d.happened(o.GetCreationTimestamp())
	d.objects = append(d.objects, o)
	if o.GetUID() == "" {
		o.SetUID(types.UID(o.GetKind() + "/" + o.GetNamespace() + "/" + o.GetName()))
	}
	switch o.GroupVersionKind() {
	case nodeKind:
		n := &v1.Node{}
		if err := runtime.DefaultUnstructuredConverter.FromUnstructured(o.Object, n); err != nil {
			return err
		}
		for _, c := range n.Status.Conditions {
			d.happened(c.LastHeartbeatTime)
		}
		d.nodes = append(d.nodes, n)
	case podKind:
		o.SetNamespace(cmp.Or(o.GetNamespace(), metav1.NamespaceDefault))
		p := &v1.Pod{}
		if err := runtime.DefaultUnstructuredConverter.FromUnstructured(o.Object, p); err != nil {
			return err
		}
		for _, c := range p.Status.Conditions {
			d.happened(c.LastTransitionTime)
		}
		if !podutil.IsPodTerminal(p) {
			d.pods = append(d.pods, p)
		}
	}
	return nil
}

func (d *clusterDump) happened(at metav1.Time) {
	if at.After(d.time) {
		d.time = at.Time
	}
}

// schedulerConfig is that of a file, or Berth's own.
func (d *clusterDump) schedulerConfig(_ context.Context, file string) (*config.KubeSchedulerConfiguration, string, error) {
	text, from := berthconfig.SchedulerConfig, "Berth's default configuration"
	if file != "" {
		var err error
		if text, err = os.ReadFile(file); err != nil {
			return nil, file, err
		}
		from = file
	}
	return parseConfig(text, from)
}

// simulator decides about the dump's cluster.
func (d *clusterDump) simulator(ctx context.Context, cfg *config.KubeSchedulerConfiguration, o host.Options) (*simulator.Simulator, error) {
	return offline(ctx, cfg, d.objects, o, d.time)
}

// offline is a simulator of a cluster that came in a file, maybe from somebody else: it asks no server.
func offline(ctx context.Context, cfg *config.KubeSchedulerConfiguration, objects []*unstructured.Unstructured, o host.Options, now time.Time) (*simulator.Simulator, error) {
	cfg.Extenders = nil
	client, dynamic, err := simulator.Clients(objects)
	if err != nil {
		return nil, err
	}
	if o.UseEngine, err = newEngine(); err != nil {
		return nil, err
	}
	o.Offline = true
	return simulator.New(ctx, simulator.Options{Config: cfg, Client: client, Dynamic: dynamic, Host: o, Now: now})
}

// pod finds a pod.
func (d *clusterDump) pod(namespace, name string) (*v1.Pod, error) {
	for _, p := range d.pods {
		if p.Namespace == namespace && p.Name == name {
			return p, nil
		}
	}
	return nil, exitError{exitNotFound, fmt.Errorf("%s: want pod %s/%s, got none; give the pod's namespace by -n", d.file, namespace, name)}
}

// record has the pods of Berth's profile and of kube-scheduler's tried in the order in which they
// were created. Others stay where they are.
func (d *clusterDump) record() *record.Record {
	r := &record.Record{Header: record.Header{Version: record.Version, Time: d.time}, Cluster: record.Cluster{Config: string(berthconfig.SchedulerConfig)}}
	for _, o := range d.objects {
		if k := o.GroupVersionKind(); k != nodeKind && k != podKind {
			r.Objects = append(r.Objects, &record.Object{Other: o})
		}
	}
	for _, n := range d.nodes {
		n.CreationTimestamp = metav1.Time{} // all are there from the beginning
		r.Objects = append(r.Objects, &record.Object{Node: n})
	}
	for _, p := range d.pods {
		r.Objects = append(r.Objects, &record.Object{Pod: p})
		_, static := p.Annotations[v1.MirrorPodAnnotationKey]
		if static || p.Spec.SchedulerName != v1.DefaultSchedulerName && p.Spec.SchedulerName != berthProfile {
			continue
		}
		r.Attempts = append(r.Attempts, &record.Attempt{Time: p.CreationTimestamp.Time, Pod: p.Namespace + "/" + p.Name, UID: p.UID, Scheduler: p.Spec.SchedulerName, Node: p.Spec.NodeName})
	}
	return r
}
