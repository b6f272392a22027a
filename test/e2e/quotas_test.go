// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"os"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// The quotas of docs/security.md let a team have pods up to their number, with anti-affinity only in its own namespace.
func TestTeamQuotas(t *testing.T) {
	w := newWorld(t)
	page, err := os.ReadFile("../../docs/security.md")
	w.check(err)
	_, quotas, _ := strings.Cut(string(page), "```yaml\n")
	quotas, _, _ = strings.Cut(quotas, "```")
	w.apply(strings.ReplaceAll(quotas, "metadata: {", "metadata: {namespace: "+w.name+", "))
	w.leaveOnePod()

	create := func(name string, others *metav1.LabelSelector, dryRun ...string) error {
		p := w.pod(name, "a")
		p.Spec.Affinity = &corev1.Affinity{PodAntiAffinity: &corev1.PodAntiAffinity{RequiredDuringSchedulingIgnoredDuringExecution: []corev1.PodAffinityTerm{
			{TopologyKey: corev1.LabelTopologyZone, LabelSelector: &metav1.LabelSelector{}, NamespaceSelector: others},
		}}}
		_, err := cluster.Client.CoreV1().Pods(w.name).Create(w.ctx, p, metav1.CreateOptions{DryRun: dryRun})
		return err
	}
	refusedBy := func(quota string, others *metav1.LabelSelector) {
		w.until("the quota "+quota+" to refuse a pod", func() bool { // the API server has a cache of quotas
			err := create("refused", others, metav1.DryRunAll)
			return err != nil && strings.Contains(err.Error(), "exceeded quota: "+quota)
		})
	}
	refusedBy("own-affinity-only", &metav1.LabelSelector{})
	w.check(create("last", nil))
	refusedBy("objects", nil)
}

// leaveOnePod does the work of the quota controller, as if the namespace had room for one more pod.
func (w *world) leaveOnePod() {
	quotas := cluster.Client.CoreV1().ResourceQuotas(w.name)
	list, err := quotas.List(w.ctx, metav1.ListOptions{})
	w.check(err)
	for _, q := range list.Items {
		q.Status = corev1.ResourceQuotaStatus{Hard: q.Spec.Hard, Used: corev1.ResourceList{}}
		for name, most := range q.Spec.Hard {
			q.Status.Used[name] = *resource.NewQuantity(max(most.Value()-1, 0), resource.DecimalSI)
		}
		_, err := quotas.UpdateStatus(w.ctx, &q, metav1.UpdateOptions{})
		w.check(err)
	}
}
