// SPDX-License-Identifier: Apache-2.0

package world

import (
	"bytes"
	"strings"
	"testing"

	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/fuel"
)

// To read a node's status costs the same, whatever others have said.
func TestStatusPrice(t *testing.T) {
	r, long := readWorld(t), strings.Repeat("ä", ShownReason)
	r.Point = abi.PostFilter
	nodes, err := r.World.Handle.SnapshotSharedLister().NodeInfos().List()
	if err != nil {
		t.Fatal(err)
	}
	r.World.Index.Update(nodes)
	for _, reasons := range [][]string{{"short"}, {long, long, long, long}} {
		r.Scene.Statuses = framework.NewNodeToStatus(nil, fwk.NewStatus(fwk.Unschedulable, reasons...))
		if record, code, work := r.Read(abi.ReadNodeStatus, "n1"); record == nil || work != fuel.Status {
			t.Errorf("%d reasons: want a record for %d units, got code %d for %d", len(reasons), fuel.Status, code, work)
		}
	}
}

func TestStatusRecord(t *testing.T) {
	var w abi.ValueWriter
	long := strings.Repeat("ä", ShownReason)
	for _, s := range []*fwk.Status{fwk.NewStatus(fwk.UnschedulableAndUnresolvable, "", "not UTF-8: \xff", long, long, "fifth"), nil, fwk.NewStatus(fwk.Unschedulable)} {
		want, err := abi.EncodeValue(StatusTree(s))
		if got := writeStatus(&w, s); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%.50v: want the record of its tree, %q, got %q, %v", s, want, got, err)
		}
	}
}
