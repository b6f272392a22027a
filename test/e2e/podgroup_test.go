// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"fmt"
	"testing"

	corev1 "k8s.io/api/core/v1"
	schedulingv1beta1 "k8s.io/api/scheduling/v1beta1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/berth-scheduler/berth/test/lab"
)

// A PodGroup is created after its pods. The queue checks each pod a few times, not once for each other pod, and the gang starts.
func TestPodGroupCreatedLast(t *testing.T) {
	if !cluster.Workloads {
		t.Skip(lab.TooOld + " for PodGroups")
	}
	const pods = 200
	g := openGallery(t, gallerySetup{Nodes: lab.Nodes("last", 2, cores("4")), Args: []string{"--feature-gates=GenericWorkload=true"}})
	g.load("gang", nil)
	group := &schedulingv1beta1.PodGroup{Name: "job"}
	group.Spec.SchedulingPolicy.Gang = &schedulingv1beta1.GangSchedulingPolicy{MinCount: pods}
	for i := range pods {
		g.create(g.pod(fmt.Sprint("member-", i), "1m", func(p *corev1.Pod) {
			p.Spec.SchedulingGroup = &corev1.PodSchedulingGroup{PodGroupName: &group.Name}
		}))
	}
	g.create(g.pod("later", "1m"))
	g.bound("later") // so the scheduler knows all members
	_, err := cluster.Client.SchedulingV1beta1().PodGroups(g.name).Create(g.ctx, group, metav1.CreateOptions{})
	g.check(err)
	for i := range pods {
		g.bound(fmt.Sprint("member-", i))
	}
	if got := g.metric("scheduler_framework_extension_point_duration_seconds_count", `extension_point="PreEnqueue"`); got < pods || got > 10*pods {
		t.Errorf("want %d to %d checks, got %v", pods, 10*pods, got)
	}
}
