// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework/parallelize"
	schedulermetrics "k8s.io/kubernetes/pkg/scheduler/metrics"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/world"
)

// The framework's success is nil. What others say is cut.
func TestStatusTree(t *testing.T) {
	long := strings.Repeat("ä", world.ShownReason)
	for _, c := range []struct {
		status  *fwk.Status
		code    int
		reasons []string
	}{
		{nil, 0, []string{}},
		{fwk.NewStatus(fwk.Unschedulable, "full", "not UTF-8: \xff"), 2, []string{"full", "not UTF-8: ?"}},
		{fwk.NewStatus(fwk.Unschedulable, long, "x"+long, "3", "4", "5"), 2, []string{long[:world.ShownReason], "x" + long[:world.ShownReason-2], "3", "4"}},
	} {
		if diff := cmp.Diff(map[string]any{"code": c.code, "reasons": c.reasons}, world.StatusTree(c.status)); diff != "" {
			t.Errorf("%.100v: want (-), got (+):\n%s", c.status, diff)
		}
	}
}

// parallelHandle is a handle that can only do things at the same time.
type parallelHandle struct{ fwk.Handle }

func (parallelHandle) Parallelizer() fwk.Parallelizer { return parallelize.NewParallelizer(2) }

// oneNode is a lister of a node n1.
type oneNode struct{ fwk.NodeInfoLister }

func (oneNode) Get(string) (fwk.NodeInfo, error) {
	ni := framework.NewNodeInfo()
	ni.SetNode(&v1.Node{ObjectMeta: metav1.ObjectMeta{Name: "n1"}})
	return ni, nil
}

// A policy can't have the host ask all filters about more nodes, or for longer,
// than its limits say.
func TestDryRunsBounded(t *testing.T) {
	schedulermetrics.Register()
	questions := func(n int) abi.Value {
		list := make([]any, n)
		for i := range list {
			list[i] = map[string]any{"node": "n1"}
		}
		record, err := abi.EncodeValue(map[string]any{"dry_run": list})
		if err != nil {
			t.Fatal(err)
		}
		root, err := abi.OpenValue(record)
		if err != nil {
			t.Fatal(err)
		}
		v, _ := root.Get("dry_run")
		return v
	}
	statuses := framework.NewDefaultNodeToStatus()
	statuses.Set("n1", fwk.NewStatus(fwk.UnschedulableAndUnresolvable, "told"))
	q := &postFilter{room: room{Berth: &Berth{handle: parallelHandle{}}, ctx: t.Context(), cs: &run.CycleState{Cycle: &run.Cycle{Scene: world.Scene{Statuses: statuses}}}}, nodes: oneNode{}}
	later, before := time.Now().Add(time.Minute), time.Now().Add(-time.Second)
	if answers, err := q.dryRuns(questions(abi.MaxDryRuns), later); err != nil || len(answers) != abi.MaxDryRuns {
		t.Errorf("want %d questions answered, got %d, %v", abi.MaxDryRuns, len(answers), err)
	}
	if _, err := q.dryRuns(questions(abi.MaxDryRuns+1), later); err == nil || err.Error() != "dry_run: want at most 256 questions, got 257" {
		t.Errorf("want it said how many there may be, got %v", err)
	}
	_, err := q.dryRuns(questions(1), before)
	if !errors.Is(err, run.ErrSlow) || !strings.Contains(err.Error(), "within 10s") {
		t.Errorf("want it said how long they may take, got %v", err)
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	q.ctx = ended
	if _, err := q.dryRuns(questions(1), later); errors.Is(err, run.ErrSlow) {
		t.Error("want no fault of the policy's where the scheduler ends")
	}
}
