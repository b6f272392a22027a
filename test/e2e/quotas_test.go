// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"context"
	"encoding/json"
	"os"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
)

// The quotas of docs/security.md let a team have pods up to their number, with anti-affinity only in its own namespace and no system priority.
func TestTeamQuotas(t *testing.T) {
	w := newWorld(t)
	w.apply(strings.ReplaceAll(w.securityYAML("Share a cluster between teams"), "metadata: {", "metadata: {namespace: "+w.name+", "))
	w.leaveOnePod()

	create := func(change func(*corev1.PodSpec), dryRun ...string) error {
		p := w.pod("", "a")
		p.GenerateName, p.Spec.Affinity = "p-", &corev1.Affinity{PodAntiAffinity: &corev1.PodAntiAffinity{
			RequiredDuringSchedulingIgnoredDuringExecution: []corev1.PodAffinityTerm{{TopologyKey: corev1.LabelTopologyZone, LabelSelector: &metav1.LabelSelector{}}},
		}}
		change(&p.Spec)
		_, err := cluster.Client.CoreV1().Pods(w.name).Create(w.ctx, p, metav1.CreateOptions{DryRun: dryRun})
		return err
	}
	refusedBy := func(quota string, change func(*corev1.PodSpec)) {
		w.until("the quota "+quota+" to refuse a pod", func() bool { // the API server has a cache of quotas
			err := create(change, metav1.DryRunAll)
			return err != nil && strings.Contains(err.Error(), "exceeded quota: "+quota)
		})
	}
	refusedBy("own-affinity-only", func(s *corev1.PodSpec) {
		s.Affinity.PodAntiAffinity.RequiredDuringSchedulingIgnoredDuringExecution[0].NamespaceSelector = &metav1.LabelSelector{}
	})
	refusedBy("no-system-priority", func(s *corev1.PodSpec) { s.PriorityClassName = "system-node-critical" })
	w.check(create(func(*corev1.PodSpec) {}))
	refusedBy("objects", func(*corev1.PodSpec) {})
}

// The built-in roles for teams can't write what docs/security.md warns of.
func TestBuiltInRoles(t *testing.T) {
	w := newWorld(t)
	for _, name := range []string{"system:aggregate-to-view", "system:aggregate-to-edit", "system:aggregate-to-admin"} {
		role, err := cluster.Client.RbacV1().ClusterRoles().Get(w.ctx, name, metav1.GetOptions{})
		w.check(err)
		for _, rule := range role.Rules {
			for _, resource := range []string{"*", "csistoragecapacities", "bindings", "pods/status", "pods/binding", "pods/resize", "services/status", "resourceclaims/status"} {
				if slices.Contains(rule.Resources, resource) && !sets.New("get", "list", "watch").HasAll(rule.Verbs...) {
					t.Errorf("%s: want %s only read, got %v", name, resource, rule.Verbs)
				}
			}
		}
	}
}

// The admission policy of docs/security.md leaves a team no way around Berth.
func TestRequireBerth(t *testing.T) {
	w := newWorld(t)
	w.apply(w.securityYAML("Require Berth"))
	t.Cleanup(func() { // other tests use the label, too
		w.check(cluster.Client.AdmissionregistrationV1().ValidatingAdmissionPolicyBindings().Delete(context.Background(), "require-berth", metav1.DeleteOptions{}))
	})
	create := func(scheduler string) error {
		p := w.pod("p", "a")
		p.Spec.SchedulerName = scheduler
		_, err := cluster.Client.CoreV1().Pods(w.name).Create(w.ctx, p, metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
		return err
	}
	w.labelNamespace("berth.dev/scheduler-name", "berth")
	w.until("a pod of another scheduler to be refused", func() bool {
		err := create("other")
		return err != nil && strings.Contains(err.Error(), "must use Berth")
	})
	w.check(create("berth"))
	w.labelNamespace("berth.dev/scheduler-name", nil)
	w.until("any scheduler to be allowed without the label", func() bool { return create("other") == nil })
}

// labelNamespace sets a label of the world's namespace. The value nil removes it.
func (w *world) labelNamespace(key string, value any) {
	w.t.Helper()
	patch, err := json.Marshal(map[string]any{"metadata": map[string]any{"labels": map[string]any{key: value}}})
	w.check(err)
	_, err = cluster.Client.CoreV1().Namespaces().Patch(w.ctx, w.name, types.MergePatchType, patch, metav1.PatchOptions{})
	w.check(err)
}

// securityYAML is the first manifest after a heading of docs/security.md.
func (w *world) securityYAML(heading string) string {
	page, err := os.ReadFile("../../docs/security.md")
	w.check(err)
	_, text, _ := strings.Cut(string(page), "## "+heading+"\n")
	_, text, _ = strings.Cut(text, "```yaml\n")
	text, _, _ = strings.Cut(text, "```")
	return text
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
