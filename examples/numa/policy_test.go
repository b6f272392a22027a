// SPDX-License-Identifier: Apache-2.0

package main

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/berth-scheduler/berth/guest-sdk/berthtest"
)

// numaNode is a zone of 8 cores and 100 bytes with some of them available.
func numaNode(name, cpu, memory string) map[string]any {
	return map[string]any{"name": name, "type": "Node", "resources": []any{resource("cpu", "8", cpu), resource("memory", "100", memory)}}
}

func resource(name string, allocatable, available any) map[string]any {
	return map[string]any{"name": name, "capacity": allocatable, "allocatable": allocatable, "available": available}
}

func report(zones ...any) map[string]any { return map[string]any{"zones": zones} }

// exclusive is a pod of QoS class Guaranteed.
func exclusive(name string, cpu, memory int64) *berthtest.PodBuilder {
	return berthtest.Pod("default", name).Request("cpu", cpu).Request("memory", memory).Limit("cpu", cpu).Limit("memory", memory)
}

func TestFilter(t *testing.T) {
	const (
		noZone   = "unschedulable_and_unresolvable: no NUMA zone of the node has room for the pod"
		noReport = "unschedulable_and_unresolvable: nothing is known of the node's NUMA zones"
		gpu      = "example.com/gpu"
	)
	two := report(numaNode("node-0", "3", "100"), numaNode("node-1", "5", "50"))
	whole := report(numaNode("node-0", "8", "100"), numaNode("node-1", "8", "100"))
	socket := report(map[string]any{"name": "socket-0", "type": "Socket", "resources": []any{resource("cpu", "16", "16"), resource("memory", "200", "200")}}, numaNode("node-0", "3", "100"))
	onlyCPU := report(map[string]any{"name": "node-0", "type": "Node", "resources": []any{resource("cpu", 8, 5)}})
	gpus := report(numaNode("node-0", "8", "100"), map[string]any{"name": "node-1", "type": "Node", "resources": []any{resource("cpu", "8", "2"), resource("memory", "100", "100"), resource(gpu, "4", "1")}})
	burstable := func(name string) *berthtest.PodBuilder { return berthtest.Pod("default", name).Request("cpu", 9000) }
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	tests := []struct {
		name   string
		config map[string]any
		pod    *berthtest.PodBuilder
		report map[string]any
		on     []*berthtest.PodBuilder
		want   string
	}{
		{"fits one", nil, exclusive("p", 4000, 50), two, nil, "success"},
		{"fits none, but both together", nil, exclusive("p", 6000, 50), two, nil, noZone},
		{"CPU in one, memory in the other", nil, exclusive("p", 4000, 60), two, nil, noZone},
		{"exactly", nil, exclusive("p", 3000, 100), two, nil, "success"},
		{"a socket is no zone", nil, exclusive("p", 4000, 50), socket, nil, noZone},
		{"memory that isn't taken from zones, and numbers", nil, exclusive("p", 5000, 1000), onlyCPU, nil, "success"},
		{"more than that", nil, exclusive("p", 6000, 1000), onlyCPU, nil, noZone},
		{"burstable", nil, burstable("p"), two, nil, "success"},
		{"no whole CPUs", nil, exclusive("p", 6500, 50), two, nil, "success"},
		{"a device", nil, burstable("p").Request(gpu, 1), gpus, nil, "success"},
		{"too many devices", nil, burstable("p").Request(gpu, 2), gpus, nil, noZone},
		{"CPUs away from the device", nil, exclusive("p", 4000, 50).Request(gpu, 1), gpus, nil, noZone},
		{"a pod that isn't reported yet", nil, exclusive("p", 7000, 50), whole, []*berthtest.PodBuilder{exclusive("there", 2000, 10)}, noZone},
		{"one that has just started", nil, exclusive("p", 7000, 50), whole, []*berthtest.PodBuilder{exclusive("there", 2000, 10).Started(now.Add(-time.Minute))}, noZone},
		{"one that never gets into the report", nil, exclusive("p", 7000, 50), whole, []*berthtest.PodBuilder{exclusive("there", 8000, 10).Started(now.Add(-time.Hour))}, "success"},
		{"a pod that is", nil, exclusive("p", 5000, 50), two, []*berthtest.PodBuilder{exclusive("there", 8000, 50)}, "success"},
		{"one whose request overflows", nil, exclusive("p", 1000, 50), whole, []*berthtest.PodBuilder{exclusive("there", 1000, 1<<63-1)}, noZone},
		{"a burstable one", nil, exclusive("p", 7000, 50), whole, []*berthtest.PodBuilder{burstable("there")}, "success"},
		{"no report", nil, exclusive("p", 1000, 1), nil, nil, noReport},
		{"no report, allowed", map[string]any{"unreported": "Allow"}, exclusive("p", 1000, 1), nil, nil, "success"},
		{"no report, no need of one", nil, burstable("p"), nil, nil, "success"},
		{"no zones", nil, exclusive("p", 1000, 1), report(), nil, noZone},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			h := berthtest.New(t, &policy, &numa{}, test.config)
			h.SetNow(now)
			h.SetObject(topologies, "", "n", test.report)
			if got := h.Filter(test.pod, berthtest.Node("n").Pod(test.on...))[0].String(); got != test.want {
				t.Errorf("want %q, got %q", test.want, got)
			}
		})
	}
}

// The tightest zone wins; what is unknown comes last.
func TestRanking(t *testing.T) {
	h := berthtest.New(t, &policy, &numa{}, nil)
	for node, r := range map[string]map[string]any{
		"tight": report(numaNode("node-0", "2", "100"), numaNode("node-1", "8", "100")),
		"wide":  report(numaNode("node-0", "8", "100")),
		"mid":   report(numaNode("node-0", "1", "100"), numaNode("node-1", "4", "100")),
	} {
		h.SetObject(topologies, "", node, r)
	}
	nodes := []*berthtest.NodeBuilder{berthtest.Node("wide"), berthtest.Node("none"), berthtest.Node("tight"), berthtest.Node("mid")}
	if diff := cmp.Diff([]int64{25, 0, 100, 75}, h.Score(exclusive("p", 2000, 1), nodes...)); diff != "" {
		t.Error(diff)
	}
	if diff := cmp.Diff([]int64{0, 0, 0, 0}, h.Score(berthtest.Pod("default", "p").Request("cpu", 1000), nodes...)); diff != "" {
		t.Errorf("burstable: %s", diff)
	}
}

// Until the reports are there nobody is placed by guess.
func TestNotReady(t *testing.T) {
	h := berthtest.New(t, &policy, &numa{}, nil)
	h.SetNotReady(topologies, true)
	if got := h.Filter(exclusive("p", 1000, 1), berthtest.Node("n"))[0].Code; got != berthtest.Error {
		t.Errorf("want an error, which is tried again, got %v", got)
	}
}
