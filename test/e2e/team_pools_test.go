// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/berth-scheduler/berth/test/lab"
)

// Team-pools, as an operator installs it, keeps pods on their team's pool, in the namespaces
// that the operator has labelled.
func TestTeamPools(t *testing.T) {
	g := openGallery(t, gallerySetup{Nodes: lab.Nodes("pools", 4, lab.Label("example.com/pool", "payments", "burst"))})
	g.labelNamespace("example.com/pools", "on")
	g.load("team-pools", func(spec map[string]any) {
		spec["match"].(map[string]any)["namespaceSelector"] = map[string]any{"matchLabels": map[string]any{"example.com/pools": "on"}}
		spec["config"].(map[string]any)["namespaces"] = map[string]any{g.name: "payments"}
	})
	g.create(g.pod("web", "100m"), g.pod("ads", "100m", labels("example.com/team", "ads")))
	if node := g.bound("web").Spec.NodeName; node != "pools-000" && node != "pools-002" {
		t.Errorf("want web on a node of its team, got %s", node)
	}
	g.says("ads", "team-pools: the node's pool belongs to another team")
	n, err := cluster.Client.CoreV1().Nodes().Get(g.ctx, "pools-001", metav1.GetOptions{})
	g.check(err)
	n.Labels["example.com/pool"] = "ads"
	_, err = cluster.Client.CoreV1().Nodes().Update(g.ctx, n, metav1.UpdateOptions{})
	g.check(err)
	g.bound("ads")
	g.create(g.pod("video", "100m", labels("example.com/team", "video")))
	g.says("video", "team-pools: the node's pool belongs to another team")
	g.labelNamespace("example.com/pools", nil)
	g.bound("video")
}
