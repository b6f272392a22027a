// SPDX-License-Identifier: Apache-2.0

package view

import (
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/host/intern"
)

// A node has a record, however exactly a section fills it before others follow.
func TestFullToTheBrim(t *testing.T) {
	e := NewEncoder(intern.New(1<<20, 1<<10), []string{"node.annotations", "node.pods", "node.pvcs"})
	text := strings.Repeat("x", MaxRecordBytes)
	for less := 0; less < 2*spareBytes; less += 8 {
		ni := framework.NewNodeInfo()
		ni.SetNode(&v1.Node{ObjectMeta: metav1.ObjectMeta{Name: "n", Annotations: map[string]string{"a": text[less:]}}})
		if _, err := e.Node(nil, ni); err != nil {
			t.Fatalf("%d bytes less: %v", less, err)
		}
	}
}
