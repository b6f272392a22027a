// SPDX-License-Identifier: Apache-2.0

package conformance

import (
	"context"
	"testing"

	v1 "k8s.io/api/core/v1"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/features"
	"k8s.io/kubernetes/pkg/scheduler/apis/config"
	"k8s.io/kubernetes/pkg/scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework/plugins/names"

	"github.com/berth-scheduler/berth/host"
)

// testStopping stops the scheduler before each step of a pod group's attempt. The attempt runs on: it must not
// crash, nor act on half a result.
func testStopping(t *testing.T, e Engine) {
	gates(t, features.GenericWorkload, features.TopologyAwareWorkloadScheduling)
	for step, stopped := 1, true; stopped; step++ {
		w := e.NewWorld(t, Setting{
			Watch: true, Gang: true, Generator: host.PlacementName, Objects: append(objects(zonedNodes()...), gang("g", 1)),
			Scorers: []config.Plugin{{Name: names.ImageLocality, Weight: 1}},
		})
		w.Load(placerTwin(t, true).policy)
		w.Eventually("the gate is open", w.gateOpen)
		ctx, stop := context.WithCancel(w.ctx)
		w.Scheduler.Profiles[profile] = &stopping{w.Scheduler.Profiles[profile], t, step, stop}
		member := members("g", 1)[0]
		w.Create(member)
		w.Eventually("the group is queued", func() bool { return len(w.Scheduler.SchedulingQueue.PodsInActiveQ()) > 0 })
		w.Scheduler.ScheduleOne(ctx)
		if stopped = ctx.Err() != nil; !stopped {
			if w.Bound(member); step == 1 {
				t.Error("want an attempt that was stopped, got none")
			}
		}
		w.stop()
	}
}

// stopping is a profile that stops the scheduler after so many steps.
type stopping struct {
	framework.Framework
	t     *testing.T
	steps int
	stop  func()
}

func (s *stopping) step() {
	if s.steps--; s.steps == 0 {
		s.stop()
	}
}

func (s *stopping) RunPlacementFeasiblePlugins(ctx context.Context, state fwk.PlacementCycleState, group fwk.PodGroupInfo, progress framework.PlacementProgress) *fwk.Status {
	s.step()
	return s.Framework.RunPlacementFeasiblePlugins(ctx, state, group, progress)
}

func (s *stopping) RunScorePlugins(ctx context.Context, state fwk.CycleState, pod *v1.Pod, nodes []fwk.NodeInfo) ([]fwk.NodePluginScores, *fwk.Status) {
	s.step()
	scores, status := s.Framework.RunScorePlugins(ctx, state, pod, nodes)
	if status.IsSuccess() && scores[0].Name == "" {
		s.t.Error("want a node's score or an error, got an empty score")
	}
	return scores, status
}
