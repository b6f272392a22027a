// SPDX-License-Identifier: Apache-2.0

package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/data"
	"github.com/berth-scheduler/berth/host/policy"
	"github.com/berth-scheduler/berth/host/simulator"
	"github.com/berth-scheduler/berth/host/world"
)

// otherObject is what a dump holds beside nodes and pods.
type otherObject struct {
	kind schema.GroupVersionKind
	doc  []byte // JSON
}

// is says whether an object is one of a resource. A dump has kinds; which
// resource one belongs to only the API server knows for certain, but for names out of
// the ordinary the rule holds that it guesses by, too.
func (o *otherObject) is(gvr schema.GroupVersionResource) bool {
	plural, singular := meta.UnsafeGuessKindToResource(o.kind)
	return gvr == plural || gvr == singular || gvr == data.NodeMetricsResource && o.kind == nodeMetricsKind
}

var nodeMetricsKind = schema.GroupVersionKind{Group: "metrics.k8s.io", Version: "v1beta1", Kind: "NodeMetrics"}

// wanted are the resources that a policy reads from the API server.
func wanted(desc *abi.Description, p *policy.Policy) (list []schema.GroupVersionResource, err error) {
	for _, r := range desc.Resources {
		gvr, err := data.ParseResource(r.Name)
		if err != nil {
			return nil, err
		}
		switch r.Name {
		case world.Nodes, world.Pods: // the scheduler's own
		case "resource.k8s.io/v1/resourceclaims", "storage.k8s.io/v1/csinodes":
			return nil, fmt.Errorf("resource %s: want what a dump can stand for, got what only a running scheduler has", r.Name)
		default:
			list = append(list, gvr)
		}
	}
	for _, d := range p.DataSets {
		if d.NodeMetrics != nil {
			list = append(list, data.NodeMetricsResource)
		}
	}
	return list, nil
}

// client stands for an API server that holds the dump's objects of some resources.
// Notes say of which there are none.
func (c *cluster) client(resources []schema.GroupVersionResource) (_ dynamic.Interface, notes []string, err error) {
	kinds := map[schema.GroupVersionResource]string{}
	objects := map[schema.GroupVersionResource][]*unstructured.Unstructured{}
	for _, gvr := range resources {
		if _, twice := kinds[gvr]; twice {
			continue
		}
		kinds[gvr] = "List"
		for i := range c.others {
			o := &c.others[i]
			if !o.is(gvr) {
				continue
			}
			u := &unstructured.Unstructured{}
			if err := json.Unmarshal(o.doc, &u.Object); err != nil {
				return nil, nil, err
			}
			u.SetGroupVersionKind(o.kind)
			u.SetUID(cmp.Or(u.GetUID(), types.UID(u.GetNamespace()+"/"+u.GetName())))
			u.SetResourceVersion(cmp.Or(u.GetResourceVersion(), "1"))
			kinds[gvr] = o.kind.Kind + "List"
			objects[gvr] = append(objects[gvr], u)
		}
		if len(objects[gvr]) == 0 {
			notes = append(notes, fmt.Sprintf("%s has no objects of %s, which the policy reads", c.from, resourceName(gvr)))
		}
	}
	renew(objects[data.NodeMetricsResource], time.Now())
	client := simulator.FixedClient(kinds)
	for gvr, list := range objects {
		for _, u := range list {
			if err := client.Tracker().Create(gvr, u, u.GetNamespace()); err != nil {
				return nil, nil, fmt.Errorf("%s: %w", c.from, err)
			}
		}
	}
	return client, notes, nil
}

// renew moves the times of measurements so that the last one was made now: policies
// take old ones for none, and a dump is always old.
func renew(measurements []*unstructured.Unstructured, now time.Time) {
	const field = "timestamp"
	times := make([]time.Time, len(measurements))
	var last time.Time
	for i, m := range measurements {
		text, _, _ := unstructured.NestedString(m.Object, field)
		at, err := time.Parse(time.RFC3339, text)
		if err != nil {
			continue
		}
		if times[i] = at; at.After(last) {
			last = at
		}
	}
	for i, m := range measurements {
		if !times[i].IsZero() {
			m.Object[field] = times[i].Add(now.Sub(last)).UTC().Format(time.RFC3339)
		}
	}
}

// resourceName is a resource as kubectl takes it.
func resourceName(gvr schema.GroupVersionResource) string {
	return strings.TrimSuffix(gvr.Resource+"."+gvr.Version+"."+gvr.Group, "."+gvr.Version+".")
}

// answers serves what Prometheus answered to the queries of data sets, by their
// names, at the address that it returns.
func answers(files map[string][]byte) (url string, stop func(), err error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", nil, err
	}
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name, _, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
		w.Header().Set("Content-Type", "application/json")
		_, _ = w.Write(files[name])
	})}
	go func() { _ = server.Serve(listener) }()
	return "http://" + listener.Addr().String(), func() { _ = server.Close() }, nil
}

// readData reads the files of --data, which are of those data sets of a policy that
// Prometheus answers for, and all of them.
func (b *bench) readData(p *policy.Policy) (map[string][]byte, error) {
	names := map[string]string{}
	for _, arg := range b.opts.data {
		name, file, ok := strings.Cut(arg, "=")
		if _, twice := names[name]; !ok || file == "" || twice {
			return nil, usageError{fmt.Errorf("--data: want NAME=FILE, each NAME once, got %q", arg)}
		}
		names[name] = file
	}
	files := map[string][]byte{}
	for _, d := range p.DataSets {
		if d.Prometheus == nil {
			continue
		}
		file, ok := names[d.Name]
		if !ok {
			return nil, fmt.Errorf("data set %s: want what Prometheus answers to its query, got none; save it by curl %s/api/v1/query --data-urlencode 'query=%s' and give it by --data %s=FILE", d.Name, strings.TrimSuffix(d.Prometheus.URL, "/"), d.Prometheus.Query, d.Name)
		}
		delete(names, d.Name)
		text, err := readInput(file, b.io.in, maxAnswer)
		if err != nil {
			return nil, err
		}
		files[d.Name] = text
	}
	for name := range names {
		return nil, fmt.Errorf("--data %s: want the name of a data set of the policy with prometheus, got another", name)
	}
	return files, nil
}

// maxAnswer bounds an answer of Prometheus, as the host does.
const maxAnswer = 16 << 20

// replay has a policy's data sets answered by files in Prometheus' place: spec is that
// of its policy.yaml.
func replay(spec map[string]any, url string) error {
	sets, _ := spec["dataSets"].([]any)
	for _, s := range sets {
		set, _ := s.(map[string]any)
		query, _ := set["prometheus"].(map[string]any)
		if query == nil {
			continue
		}
		name, _ := set["name"].(string)
		if name == "" {
			return errors.New("spec.dataSets: want a name")
		}
		query["url"] = url + "/" + name
		delete(query, "bearerTokenFile")
		delete(query, "caFile")
	}
	return nil
}
