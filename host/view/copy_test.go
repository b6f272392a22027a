// SPDX-License-Identifier: Apache-2.0

package view

import (
	"testing"

	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"
)

func TestCopyKeepsImages(t *testing.T) {
	ni := framework.NewNodeInfo()
	ni.ImageStates["i"] = &fwk.ImageStateSummary{NumNodes: 3}
	if got := Copy(ni).GetImageStates()["i"].NumNodes; got != 3 {
		t.Errorf("want the image on 3 nodes, got %d", got)
	}
}
