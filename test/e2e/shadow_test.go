// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"strings"
	"testing"

	"github.com/berth-scheduler/berth/test/lab"
)

// A policy in mode Shadow decides nothing. Its status, the metrics and berth explain say what it
// would have changed, and without the mode it decides.
func TestShadow(t *testing.T) {
	command, err := berth() // before the world's time begins
	if err != nil {
		t.Fatal(err)
	}
	w := newWorld(t)
	g := &gallery{world: w, scheduler: w.start(lab.SchedulerOptions{})}
	c := &tools{w: w, dir: t.TempDir(), berth: command}
	next := strings.Replace(poolsYAML(ruleTwo), "team-pools", "next", 1)
	w.put("team-pools", poolsYAML(ruleOne), modules[v1])
	w.put("next", next+"  mode: Shadow\n", modules[v1])
	w.active("team-pools", v1)
	w.active("next", v1)
	w.createPods("watched", 4, "team-a", "team-b")
	w.follow(w.running("watched", 4), ruleOne)

	w.until("the metric to count the pods", func() bool { return g.metric("berth_shadow_pods_total", "lost_node") == 4 })
	w.until("the status to report them", func() bool {
		out := c.must(nil, c.berth, "status", "next", "-n", w.policies(), "--state-namespace", w.state())
		return strings.Contains(out, "of the last 4 pods, 0 would have got no node, and 4 would have lost their node")
	})
	config := c.file("scheduler.yaml", []byte(w.config(noElection)))
	out := c.must(nil, c.berth, "explain", "pod", "watched-000", "-n", w.name, "--config", config, "--scheduler", g.scheduler.URL)
	if !strings.Contains(out, "If policies in mode Shadow decided (next)") {
		t.Errorf("berth explain: want what the policy would change, got %s", out)
	}

	w.put("next", next, modules[v2])
	w.active("next", v2)
	w.createPods("enforced", 1, "team-a")
	if said := w.pending("enforced-000"); !strings.Contains(said, "next: ") {
		t.Errorf("want the pod rejected by the policy, got %q", said)
	}
}
