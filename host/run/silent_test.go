// SPDX-License-Identifier: Apache-2.0

package run

import (
	"testing"

	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/host/engine"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/hosttest"
)

// After an ignored error in PreFilter, a policy is left out, unless its rule must hold at some point.
func TestSilentAfterError(t *testing.T) {
	for fields, want := range map[string]fwk.Code{
		"failurePolicy: Ignore":                                   fwk.Success,
		"failurePolicy: Ignore\nfailurePolicies: {reserve: Fail}": fwk.Error,
	} {
		x := newCluster(t, settings{nodes: 1, wasm: brittle, fields: fields})
		x.nodes = hosttest.Nodes("n0")
		x.place(0, "team", "reserve")
		state, pod := framework.NewCycleState(), hosttest.PodOn("", "team", "p", map[string]string{"style": "errs"})
		x.plugin.PreFilter(t.Context(), state, pod, x.nodes)
		if s := x.plugin.PreScore(t.Context(), state, pod, x.nodes); s.IsSkip() != (want == fwk.Success) {
			t.Errorf("%s: want scores only if the policy is asked, got %v", fields, s)
		}
		got := StateOf(state).Reserve(pod, func() (fwk.NodeInfo, error) { return x.nodes[0], nil })
		if crashed := StateOf(state).Policies[0].failed.Load() != nil; got.Code() != want || crashed != (want == fwk.Error) {
			t.Errorf("%s: want %s at reserve, got %v, and a crash: %t", fields, want, got, crashed)
		}
	}
}

// One node that a policy fails on doesn't end its rule on the others.
func TestFailureAtOneNode(t *testing.T) {
	for bad, scores := range map[int]int{1: 1, MaxFaults: 0} {
		x := newCluster(t, settings{nodes: 1, wasm: brittle, fields: "failurePolicy: Ignore"})
		x.nodes = hosttest.Nodes("n0", "n1", "n2", "n3")
		for i := range bad {
			x.place(i, "team", "action")
		}
		state, pod := framework.NewCycleState(), hosttest.PodOn("", "team", "p", nil)
		x.plugin.PreFilter(t.Context(), state, pod, x.nodes)
		for _, ni := range x.nodes {
			if s := x.plugin.Filter(t.Context(), state, pod, ni); !s.IsSuccess() {
				t.Errorf("%d bad nodes: want all to fit, got %v", bad, s)
			}
		}
		x.plugin.PreScore(t.Context(), state, pod, x.nodes)
		if token, _ := x.plugin.Score(t.Context(), state, pod, x.nodes[3]); len(x.plugin.RawScores(token)) != scores {
			t.Errorf("%d bad nodes: want %d scores, got %v", bad, scores, x.plugin.RawScores(token))
		}
	}
}

// What a failed policy has answered in earlier attempts doesn't count either.
func TestSilentCache(t *testing.T) {
	x, pod := newCluster(t, settings{nodes: 20, wasm: purePools, memo: 8, fields: "failurePolicy: Ignore"}), hosttest.ClusterPod("a", "a")
	for _, fails := range []bool{false, true} {
		state, rejected, scored := framework.NewCycleState(), 0, 0
		if x.plugin.PreFilter(t.Context(), state, pod, x.nodes); fails {
			StateOf(state).Policies[0].giveUp(guest.Unfit(errSlow))
		}
		for _, ni := range x.nodes {
			if x.plugin.Filter(t.Context(), state, pod, ni).IsRejected() {
				rejected++
			}
		}
		x.plugin.PreScore(t.Context(), state, pod, x.nodes)
		for _, ni := range x.nodes {
			token, _ := x.plugin.Score(t.Context(), state, pod, ni)
			scored += len(x.plugin.RawScores(token))
		}
		if (rejected == 0) != fails || (scored == 0) != fails {
			t.Errorf("failed %t: want answers only without a failure, got %d rejections and %d scores", fails, rejected, scored)
		}
	}
}

// With Fail at Filter, no node passes a policy that has failed before, whatever it said of the node earlier.
func TestFailedAcceptsNothing(t *testing.T) {
	tiring := func() (*guestModule, error) {
		return loadGuest("pools", "-X main.pure=yes -X main.tires=yes", engine.NewWazero())
	}
	x := newCluster(t, settings{nodes: 20, wasm: tiring, memo: 8, fields: "failurePolicy: Ignore\nfailurePolicies: {filter: Fail}"})
	pod := hosttest.ClusterPod("a", "a")
	for _, fails := range []bool{false, false, true} {
		state, accepted := framework.NewCycleState(), 0
		x.plugin.PreFilter(t.Context(), state, pod, x.nodes)
		for _, ni := range x.nodes {
			if x.plugin.Filter(t.Context(), state, pod, ni).IsSuccess() {
				accepted++
			}
		}
		if (accepted == 0) != fails {
			t.Errorf("failed %t: got %d nodes", fails, accepted)
		}
	}
}
