// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"strings"
	"testing"

	"github.com/berth-scheduler/berth/test/lab"
)

// A policy that never fits into --berth-policy-memory still decides, and its status names the flag.
func TestPolicyMemory(t *testing.T) {
	w := newWorld(t)
	g := &gallery{world: w, scheduler: w.start(lab.SchedulerOptions{Args: []string{"--berth-policy-memory=1Mi"}})}
	w.put("team-pools", poolsYAML(ruleOne), modules[v1])
	w.active("team-pools", v1)
	w.createPods("p", 4, "team-a", "team-b")
	w.follow(w.running("p", 4), ruleOne)
	w.until("the status and the metric to show the limit", func() bool {
		s, _ := w.status("team-pools")
		return strings.Contains(s.Message, "want at most 1 MiB for all policies (--berth-policy-memory)") && g.metric("berth_limits_total", `limit="memory"`) > 0
	})
}
