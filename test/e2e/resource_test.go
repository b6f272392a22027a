// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"math/rand/v2"
	"strings"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/berth-scheduler/berth/config"
	"github.com/berth-scheduler/berth/host/policy"
	"github.com/berth-scheduler/berth/host/weave"
)

// A policy can be a custom resource from the moment that the API server serves the kind.
// What the documentation has people type works, and such a policy has what others have: the
// last good version, over a restart too, suspension and rollback.
func TestCustomResource(t *testing.T) {
	g := openGallery(t, gallerySetup{})
	c := newTools(g.world)
	const name = "schedulerpolicy/team-pools"
	kubectl := func(args ...string) string {
		t.Helper()
		return c.must(nil, c.kubectl, append([]string{"-n", g.policies()}, args...)...)
	}
	apply := func(yaml string, module []byte) {
		t.Helper()
		packed := c.must(nil, c.berth, "pack", "--check=false", "--kind=SchedulerPolicy", "-n", g.policies(),
			c.file("policy.yaml", []byte(yaml)), c.file("policy.wasm", module))
		c.must([]byte(packed), c.kubectl, "apply", "--server-side", "-f", "-")
	}
	wait := func(condition string) {
		t.Helper()
		kubectl("wait", name, "--timeout=2m", "--for=condition="+condition)
	}
	follow := func(set string, rules map[string]string) {
		t.Helper()
		g.createPods(set, 6, "team-a", "team-b")
		g.follow(g.running(set, 6), rules)
	}

	g.createPods("before", 1, "team-a") // nobody waits for a kind that isn't served
	g.running("before", 1)
	crd := c.file("crd.yaml", config.CRD)
	kubectl("apply", "-f", crd)
	g.until("the kind to be served", func() bool { // discovery follows the condition Established
		_, _, ok := c.run(nil, c.kubectl, "get", "schedulerpolicies.berth.dev", "-n", g.policies())
		return ok
	})
	apply(poolsYAML(ruleOne), modules[v1])
	wait("Ready")
	follow("one", ruleOne)
	if out := kubectl("get", "berth"); !strings.Contains(out, "UPTODATE") || !strings.Contains(out, v1) {
		t.Errorf("kubectl get: want columns with the version, got\n%s", out)
	}
	if out := kubectl("explain", "schedulerpolicy.spec.failurePolicy"); !strings.Contains(out, "FailurePolicy is what happens to a pod") {
		t.Errorf("kubectl explain: want what the field does, got\n%s", out)
	}

	// The account that the scheduler uses may report, and nothing else.
	account, err := clientcmd.BuildConfigFromFlags("", g.options.Kubeconfig)
	g.check(err)
	client, err := dynamic.NewForConfig(account)
	g.check(err)
	resources := client.Resource(policy.Resource).Namespace(g.policies())
	taken, err := resources.Get(g.ctx, "team-pools", metav1.GetOptions{})
	g.check(err)
	g.check(unstructured.SetNestedField(taken.Object, true, "spec", "suspend"))
	if _, err := resources.Update(g.ctx, taken, metav1.UpdateOptions{}); !apierrors.IsForbidden(err) {
		t.Errorf("want the scheduler's account refused, got %v", err)
	}
	after, err := resources.UpdateStatus(g.ctx, taken, metav1.UpdateOptions{})
	for apierrors.IsConflict(err) { // the scheduler writes the status, too
		after, err = resources.Get(g.ctx, "team-pools", metav1.GetOptions{})
		g.check(err)
		taken.SetResourceVersion(after.GetResourceVersion())
		after, err = resources.UpdateStatus(g.ctx, taken, metav1.UpdateOptions{})
	}
	g.check(err)
	if suspended, _, _ := unstructured.NestedBool(after.Object, "spec", "suspend"); suspended || after.GetGeneration() != taken.GetGeneration() {
		t.Error("want a write of the status to leave the policy as it is")
	}

	// A broken update, and a restart without the ConfigMaps that held the module.
	apply("apiVersion: berth.dev/v1alpha1\nkind: SchedulerPolicy\nmetadata: {name: team-pools}\nspec:\n  config: {pools: 3}\n", modules[v2])
	wait("UpToDate=false")
	wait("Ready")
	wait("Stalled")
	follow("refused", ruleOne)
	g.whileDown(func() {
		g.check(cluster.Client.CoreV1().ConfigMaps(g.policies()).DeleteCollection(g.ctx, metav1.DeleteOptions{}, metav1.ListOptions{}))
	})
	follow("restarted", ruleOne)

	berth := func(args ...string) string {
		t.Helper()
		return c.must(nil, c.berth, append(args, "-n", g.policies(), "--state-namespace", g.state())...)
	}
	// A module that takes several ConfigMaps, here and in the scheduler's copies.
	noise := make([]byte, 3<<19)
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise) // never fails
	large, err := weave.AppendCustomSection(modules[v2], "noise", noise)
	g.check(err)
	apply(poolsYAML(ruleTwo), large)
	berth("status", "team-pools", "--wait")
	follow("two", ruleTwo)
	g.until("the copy of the large module", func() bool {
		l, err := cluster.Client.CoreV1().ConfigMaps(g.state()).List(g.ctx, metav1.ListOptions{LabelSelector: "berth.dev/state=rest"})
		return err == nil && len(l.Items) > 0
	})
	berth("rollback", "team-pools")
	if out := berth("status", "team-pools", "--wait", "-o", "json"); !strings.Contains(out, `"version": "`+v1+`"`) {
		t.Errorf("berth rollback: want the version before, got %s", out)
	}
	follow("back", ruleOne)
	apply(poolsYAML(map[string]string{"team-x": "pool-a"}), modules[v2]) // meets no conflict
	wait("UpToDate")
	g.createPods("waits", 1, "team-a")
	g.pending("waits-000")
	kubectl("patch", name, "--type=merge", "-p", `{"spec":{"suspend":true}}`)
	g.running("waits", 1)

	// A policy that is nested too deeply for a watch hides no later change.
	policies := cluster.Client.CoreV1().RESTClient().Post().AbsPath("/apis", policy.APIVersion, "namespaces", g.policies(), policy.Resource.Resource).SetHeader("Content-Type", "application/json")
	g.check(policies.Body([]byte(`{"apiVersion":"` + policy.APIVersion + `","kind":"SchedulerPolicy","spec":{"suspend":true,"module":{"configMap":{"name":"none"}}},"metadata":{"name":"very-deep","managedFields":[` +
		`{"manager":"m","operation":"Update","apiVersion":"` + policy.APIVersion + `","fieldsType":"FieldsV1","fieldsV1":` + nested(9996) + `}]}}`)).Do(g.ctx).Error())
	defer kubectl("delete", "--wait=false", "schedulerpolicy/very-deep")
	kubectl("delete", "--wait=false", name)
	g.until("the status entry to go", func() bool { _, ok := g.status("team-pools"); return !ok })
}
