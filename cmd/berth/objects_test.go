// SPDX-License-Identifier: Apache-2.0

package main

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/policy"
)

// reads is a dump with what policies of examples read: a and b are as large, a is in
// use; the namespace may have 2 CPUs.
const reads = `
apiVersion: v1
kind: List
items:
- {apiVersion: v1, kind: Node, metadata: {name: a}, status: {allocatable: {cpu: "10", memory: 10Gi, pods: "10"}}}
- {apiVersion: v1, kind: Node, metadata: {name: b}, status: {allocatable: {cpu: "10", memory: 10Gi, pods: "10"}}}
- {apiVersion: v1, kind: Pod, metadata: {name: p, namespace: x}, spec: {schedulerName: berth, containers: [{name: c, image: i, resources: {requests: {cpu: "3", memory: 1Gi}}}]}, status: {phase: Pending}}
- {apiVersion: example.com/v1alpha1, kind: Quota, metadata: {name: q, namespace: x}, spec: {max: {cpu: "2"}}}
- {apiVersion: example.com/v1, kind: Node, metadata: {name: not-a-node}}
---
{"kind": "NodeMetricsList", "apiVersion": "metrics.k8s.io/v1beta1", "metadata": {}, "items": [
  {"metadata": {"name": "a"}, "timestamp": "2020-01-01T00:00:00Z", "window": "20s", "usage": {"cpu": "8", "memory": "1Gi"}},
  {"metadata": {"name": "b"}, "timestamp": "2020-01-01T00:00:05Z", "window": "20s", "usage": {"cpu": "100m", "memory": "1Gi"}}]}
`

// A policy finds what it reads in the dump, or in what Prometheus answered.
func TestBenchReads(t *testing.T) {
	loadAware := "../../examples/load-aware"
	queried := writeTemp(t, "policy.yaml", []byte(policyHead+`
spec:
  config: {limit: 85}
  dataSets:
  - name: load
    prometheus: {url: "https://prometheus.example", query: up, label: key, bearerTokenFile: token}
`))
	limited := writeTemp(t, "policy.yaml", []byte(policyHead+"spec: {config: {limit: 85}, dataSets: [{name: load, nodeMetrics: {}}]}"))
	answer := writeTemp(t, "answer.json", []byte(`{"status": "success", "data": {"resultType": "vector", "result": [
		{"metric": {"key": "b/cpu"}, "value": [1, "9000"]}, {"metric": {"key": "b/memory"}, "value": [1, "1000"]}]}}`))
	for _, test := range []struct {
		name, dump string
		args       []string
		results    map[string]map[string]int
		note       string
	}{
		{"node metrics", reads, []string{loadAware, "--policy", limited}, map[string]map[string]int{
			"filter": {"success": 1, "unschedulable_and_unresolvable": 1}, "score": {"success": 1},
		}, ""},
		{"none measured", strings.Split(reads, "---")[0], []string{loadAware, "--policy", limited}, map[string]map[string]int{
			"filter": {"success": 2}, "score": {"success": 2},
		}, "note: - has no objects of nodes.v1beta1.metrics.k8s.io, which the policy reads"},
		{"an answer of Prometheus", reads, []string{loadAware, "--policy", queried, "--data", "load=" + answer}, map[string]map[string]int{
			"filter": {"success": 1, "unschedulable_and_unresolvable": 1}, "score": {"success": 1},
		}, ""},
		{"a resource", reads, []string{"../../examples/quota"}, map[string]map[string]int{"pre_filter": {"unschedulable": 1}}, ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			r := berth(t, test.dump, append([]string{"bench", "--cluster", "-", "--duration", "1ms", "-o", "json"}, test.args...)...).want(t, exitOK)
			var report benchReport
			if err := json.Unmarshal([]byte(r.out), &report); err != nil {
				t.Fatal(err)
			}
			got := map[string]map[string]int{}
			for _, row := range report.Points {
				if row.Asked > 0 {
					got[row.Point] = row.Results
				}
			}
			if diff := cmp.Diff(test.results, got); diff != "" {
				t.Errorf("results (-want +got):\n%s", diff)
			}
			if has := strings.Contains(r.err, "note: "); has != (test.note != "") || !strings.Contains(r.err, test.note) {
				t.Errorf("want the note %q, got %s", test.note, r.err)
			}
		})
	}
	for _, test := range []struct {
		args []string
		code int
		err  string
	}{
		{nil, exitProblem, "data set load: want what Prometheus answers to its query, got none; save it by curl https://prometheus.example/api/v1/query --data-urlencode 'query=up' and give it by --data load=FILE"},
		{[]string{"--data", "load"}, exitUsage, `--data: want NAME=FILE, each NAME once, got "load"`},
		{[]string{"--data", "load=a", "--data", "load=b"}, exitUsage, `--data: want NAME=FILE, each NAME once, got "load=b"`},
		{[]string{"--data", "load=" + answer, "--data", "other=" + answer}, exitProblem, "--data other: want the name of a data set of the policy with prometheus, got another"},
		{[]string{"--data", "load=no-such-file"}, exitProblem, "open no-such-file: no such file or directory"},
	} {
		r := berth(t, reads, append([]string{"bench", loadAware, "--cluster", "-", "--policy", queried}, test.args...)...).want(t, test.code)
		if !strings.Contains(r.err, test.err) {
			t.Errorf("%v: want %q, got %s", test.args, test.err, r.err)
		}
	}
}

// What only a running scheduler has isn't taken for absent.
func TestBenchUnreadable(t *testing.T) {
	for name, want := range map[string]string{
		"v1/nodes": "[]", "v1/configmaps": "[/v1, Resource=configmaps]",
		"resource.k8s.io/v1/resourceclaims": "got what only a running scheduler has",
		"storage.k8s.io/v1/csinodes":        "got what only a running scheduler has",
	} {
		list, err := wanted(&abi.Description{Resources: []abi.Resource{{Name: name}}}, &policy.Policy{})
		if got := fmt.Sprint(list, err); !strings.Contains(got, want) {
			t.Errorf("%s: want %s, got %s", name, want, got)
		}
	}
}
