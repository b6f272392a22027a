// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"fmt"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/berth-scheduler/berth/test/lab"
)

// Several batches of pods wait for one of kube-scheduler's plugins. Only the event that helps them has them tried, and none misses it.
func TestHintsOfOtherPlugins(t *testing.T) {
	const pods = 150
	g := openGallery(t, gallerySetup{Nodes: lab.Nodes("hints", 2, cores("4"))})
	g.load("gang", nil)
	for i := range pods {
		g.create(g.pod(fmt.Sprint("follower-", i), "1m", func(p *corev1.Pod) {
			p.Spec.Affinity = &corev1.Affinity{PodAffinity: &corev1.PodAffinity{RequiredDuringSchedulingIgnoredDuringExecution: []corev1.PodAffinityTerm{
				{TopologyKey: galleryLabel, LabelSelector: &metav1.LabelSelector{MatchLabels: map[string]string{"role": "leader"}}},
			}}}
		}))
	}
	g.until("all pods to be rejected", func() bool { return g.metric("scheduler_pending_pods", `queue="unschedulable"`) == pods })
	g.create(g.pod("stranger", "1m"))
	g.bound("stranger")
	updates := 0
	g.until("hints about the stranger", func() bool { // the scheduler drops samples while it has many
		updates++
		_, err := cluster.Client.CoreV1().Pods(g.name).Patch(g.ctx, "stranger", types.MergePatchType, fmt.Appendf(nil, `{"metadata":{"labels":{"role":"%d"}}}`, updates), metav1.PatchOptions{})
		g.check(err)
		return g.metric("scheduler_queueing_hint_execution_duration_seconds_count", `plugin="InterPodAffinity"`, `hint="QueueSkip"`, `event="AssignedPod`) > 0
	})
	g.create(g.pod("leader", "1m", labels("role", "leader")))
	for i := range pods {
		g.bound(fmt.Sprint("follower-", i))
	}
	if got := g.metric("scheduler_schedule_attempts_total", `result="unschedulable"`); got != pods {
		t.Errorf("want each of %d pods rejected once, got %v rejections", pods, got)
	}
}
