// SPDX-License-Identifier: Apache-2.0

package run

import (
	"errors"
	"testing"

	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/view"
)

// A policy that fails during a search for victims is ignored, except on the nodes that it has rejected.
func TestIgnoredInSearch(t *testing.T) {
	x, state := newCluster(t, settings{nodes: 10, wasm: impurePools, fields: "failurePolicy: Ignore"}), framework.NewCycleState()
	x.plugin.PreFilter(t.Context(), state, hosttest.ClusterPod("a", "p"), x.nodes)
	cs, rejected := StateOf(state), x.nodes[9]
	cs.Statuses = framework.NewNodeToStatus(map[string]*fwk.Status{rejected.Node().Name: cs.Filter(rejected)}, fwk.NewStatus(fwk.Unschedulable, "Insufficient cpu"))
	_ = cs.Part(0).Blame(abi.RemovePod, errors.New("a crash"))
	if first, second := cs.Filter(rejected.Snapshot()), cs.Filter(x.nodes[8].Snapshot()); !first.IsRejected() || second != nil {
		t.Errorf("want only the first node rejected, got %v and %v", first, second)
	}
}

// The framework reports an error in a copy for nominated pods as one of Filter, which makes a victim.
func TestErrorInCopyEndsSearch(t *testing.T) {
	x, state, other := neighbourhood(t, "Fail"), framework.NewCycleState(), hosttest.PodOn("", "other", "o", nil)
	x.plugin.PreFilter(t.Context(), state, hosttest.PodOn("", "a", "p", map[string]string{"wordy": ""}), x.nodes)
	StateOf(state).Reprieves(x.nodes[0], nil)
	want := StateOf(state.Clone()).Change(abi.RemovePod, view.Placed(other), x.nodes[0], -1) // this guest's only point with errors
	if got := StateOf(state).Change(abi.AddPod, view.Placed(other), x.nodes[0], 1); !got.IsError() || got != want {
		t.Errorf("want %v, got %v", want, got)
	}
}
