// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"fmt"
	"os"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/berth-scheduler/berth/test/lab"
)

// quotas loads the policy, with equal quotas of cores for the gallery's namespace and another one.
func (g *gallery) quotas(least, most string) (other string) {
	g.t.Helper()
	crd, err := os.ReadFile(examples + "/quota/manifests/crd.yaml")
	g.check(err)
	g.apply(string(crd))
	other = g.name + "-other"
	_, err = cluster.Client.CoreV1().Namespaces().Create(g.ctx, &corev1.Namespace{Name: other}, metav1.CreateOptions{})
	g.check(err)
	for _, namespace := range []string{g.name, other} {
		g.apply(fmt.Sprintf(`
apiVersion: example.com/v1alpha1
kind: Quota
metadata: {name: quota, namespace: %s}
spec:
  min: {cpu: %q}
  max: {cpu: %q}
`, namespace, least, most))
	}
	g.load("quota", nil) // after the quotas, or a pod could come before the policy knows them
	return other
}

func inNamespace(name string) func(p *corev1.Pod) { return func(p *corev1.Pod) { p.Namespace = name } }

// Quota lends what a namespace doesn't use, and takes it back for it.
func TestQuota(t *testing.T) {
	g := openGallery(t, gallerySetup{Nodes: lab.Nodes("quota", 2, cores("2"))})
	other := g.quotas("2", "3")
	integer := `{apiVersion: example.com/v1alpha1, kind: Quota, metadata: {name: integer, namespace: ` + other + `}, spec: {min: {cpu: 2}}}`
	if err := cluster.Apply(g.ctx, []byte(integer)); err == nil || !strings.Contains(err.Error(), "string") {
		t.Errorf("want an amount without quotes refused, because the policy can't read it, got %v", err)
	}

	// The other namespace has its minimum, borrows one, and has reached its maximum.
	for i := range 4 {
		g.create(g.pod(fmt.Sprintf("borrower-%d", i), "1", inNamespace(other)))
	}
	placed := func(namespace string) (n int, pending string) {
		list, err := cluster.Client.CoreV1().Pods(namespace).List(g.ctx, metav1.ListOptions{})
		g.check(err)
		for _, p := range list.Items {
			if p.Spec.NodeName != "" {
				n++
			}
			for _, c := range p.Status.Conditions {
				if p.Spec.NodeName == "" && c.Type == corev1.PodScheduled {
					pending = c.Message
				}
			}
		}
		return n, pending
	}
	g.until("the quota's maximum to be reached", func() bool {
		n, pending := placed(other)
		return n == 3 && strings.Contains(pending, "quota: the namespace's quota is used up")
	})

	// This one needs its minimum: what was borrowed is given back.
	g.create(g.pod("owner-0", "1"))
	g.bound("owner-0")
	g.create(g.pod("owner-1", "1"))
	g.bound("owner-1")
	g.until("one borrower to be evicted", func() bool {
		n, _ := placed(other)
		return n == 2
	})
	// It may not borrow now: the other one uses its minimum.
	g.create(g.pod("owner-2", "1"))
	g.says("owner-2", "quota: the namespace's minimum is used up, and no other leaves anything to borrow")
}

// A borrower whose victim doesn't end keeps no namespace from its minimum.
func TestQuotaBorrowerWaits(t *testing.T) {
	g := openGallery(t, gallerySetup{Nodes: lab.Nodes("quota-waits", 1, cores("4"))})
	other := g.quotas("2", "4")
	g.classes("quota-low", -1)
	g.create(g.pod("victim", "1", class("quota-low"), lingers))
	g.bound("victim")
	g.create(g.pod("borrower", "4"))
	g.says("borrower", "quota: evicting 1 pods")

	g.create(g.pod("owner", "2", inNamespace(other)))
	owners := cluster.Client.CoreV1().Pods(other)
	g.until("the owner to have a node", func() bool {
		p, err := owners.Get(g.ctx, "owner", metav1.GetOptions{})
		return err == nil && p.Spec.NodeName != ""
	})

	g.check(owners.Delete(g.ctx, "owner", metav1.DeleteOptions{}))
	g.letGo("victim")
	g.bound("borrower")
}

// A gang takes its namespace's minimum back, and no more.
func TestQuotaGang(t *testing.T) {
	g := openGallery(t, gallerySetup{Nodes: lab.Nodes("quota-gang", 3, cores("2"))})
	other := g.quotas("3", "6")
	g.load("gang", func(spec map[string]any) { spec["config"] = map[string]any{"loans": true} })
	borrowers := func() int {
		list, err := cluster.Client.CoreV1().Pods(other).List(g.ctx, metav1.ListOptions{FieldSelector: "spec.nodeName!="})
		g.check(err)
		return len(list.Items)
	}
	for i := range 5 {
		g.create(g.pod(fmt.Sprint("borrower-", i), "1", inNamespace(other)))
	}
	g.until("the borrowers to be placed", func() bool { return borrowers() == 5 })
	g.create(g.gangOf("job", 3, 3)...)
	g.until("the gang to be placed", func() bool { return g.placed("example.com/gang=job") == 3 })
	if n := borrowers(); n != 3 {
		t.Errorf("want 3 pods of the other namespace left, got %d", n)
	}
}
