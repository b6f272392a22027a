// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"

	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apiserver/pkg/authorization/authorizer"
	"k8s.io/apiserver/pkg/endpoints/request"
	"k8s.io/client-go/dynamic"
	"k8s.io/kubernetes/plugin/pkg/auth/authorizer/rbac"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/config"
	"github.com/berth-scheduler/berth/host/policy"
	"github.com/berth-scheduler/berth/test/lab"
)

// The chart's roles give no right that the scheduler doesn't use: without any one of them,
// the API server would refuse a request of this test. One replica loads a policy and
// quarantines it. Another one takes over, for which it lists the policies (until then they
// come by a watch), and deletes what was kept of this one.
func TestEveryRightIsUsed(t *testing.T) {
	w := newWorld(t)
	w.apply(string(config.CRD))
	i := w.install(nil)
	proxy, err := cluster.StartProxy("system:serviceaccount:"+w.policies()+":"+i.account(), "system:serviceaccounts", "system:authenticated")
	w.check(err)
	var asked requests
	proxy.Fault(asked.note)

	leader := i.runAs(proxy.Kubeconfig)
	module, err := os.ReadFile("../conformance/wat/faulty.wasm")
	w.check(err)
	w.apply(fmt.Sprintf(`
apiVersion: v1
kind: ConfigMap
metadata: {name: module, namespace: %[1]s}
binaryData: {policy.wasm: %[2]s}
---
apiVersion: berth.dev/v1alpha1
kind: SchedulerPolicy
metadata: {name: faulty, namespace: %[1]s}
spec:
  module: {configMap: {name: module}}
  failurePolicy: Ignore
  config: {after: 0, at: %[3]d, cause: 1}
`, w.policies(), base64.StdEncoding.EncodeToString(module), abi.PreFilter))
	w.active("faulty", "1")
	standby := i.runAs(proxy.Kubeconfig)
	w.until("the standby to have the policy", func() bool {
		log, err := os.ReadFile(standby.LogPath)
		return err == nil && strings.Contains(string(log), `"Policy active"`)
	})
	w.createPods("before", 20, "team-a")
	w.until("the quarantine", func() bool { s, _ := w.status("faulty"); return s.State == "Quarantined" })
	w.until("the quarantine to be kept for the next leader", func() bool {
		list, err := cluster.Client.CoreV1().ConfigMaps(w.state()).List(w.ctx, metav1.ListOptions{LabelSelector: "berth.dev/state=last-good"})
		return err == nil && len(list.Items) == 1 && list.Items[0].Annotations["berth.dev/quarantine"] != ""
	})

	w.check(leader.Stop())
	w.createPods("after", 1, "team-a")
	w.running("after", 1)
	policies := dynamic.NewForConfigOrDie(cluster.Config).Resource(policy.Resource).Namespace(w.policies())
	w.check(policies.Delete(w.ctx, "faulty", metav1.DeleteOptions{}))
	w.until("the policy's status to go", func() bool { _, ok := w.status("faulty"); return !ok })

	rights := i.rights()
	if len(rights) == 0 {
		t.Fatal("want rights in the chart's roles, got none")
	}
	for n, r := range rights {
		others := slices.Delete(slices.Clone(rights), n, n+1)
		w.until("a request that needs the right to "+r.String(), func() bool { return asked.need(r, others) })
	}
}

// right is one verb for one resource.
type right struct {
	namespace string // "" is all
	rule      rbacv1.PolicyRule
}

func (r right) String() string {
	return fmt.Sprintf("%s %s %v in namespace %q", r.rule.Verbs[0], r.rule.Resources[0], r.rule.ResourceNames, r.namespace)
}

func (r right) allows(a authorizer.AttributesRecord) bool {
	return (r.namespace == "" || r.namespace == a.Namespace) && rbac.RuleAllows(a, &r.rule)
}

// rights are those of the roles that the chart makes. The roles of the cluster that it binds
// belong to Kubernetes.
func (i *installed) rights() (all []right) {
	add := func(namespace string, rules []rbacv1.PolicyRule) {
		for _, rule := range rules {
			for _, group := range rule.APIGroups {
				for _, resource := range rule.Resources {
					for _, verb := range rule.Verbs {
						all = append(all, right{namespace, rbacv1.PolicyRule{
							APIGroups: []string{group}, Resources: []string{resource}, ResourceNames: rule.ResourceNames, Verbs: []string{verb},
						}})
					}
				}
			}
		}
	}
	for _, o := range i.objects {
		switch role := o.(type) {
		case *rbacv1.Role:
			add(role.Namespace, role.Rules)
		case *rbacv1.ClusterRole:
			add("", role.Rules)
		}
	}
	return all
}

// requests are those that schedulers made, as the API server's authorizer sees them.
type requests struct {
	mu   sync.Mutex
	seen []authorizer.AttributesRecord
}

// note takes down a request, which the proxy then hands on.
func (a *requests) note(r *http.Request) lab.Answer {
	resolver := request.RequestInfoFactory{APIPrefixes: sets.NewString("api", "apis"), GrouplessAPIPrefixes: sets.NewString("api")}
	if info, err := resolver.NewRequestInfo(r); err == nil && info.IsResourceRequest {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.seen = append(a.seen, authorizer.AttributesRecord{
			ResourceRequest: true, Verb: info.Verb, Namespace: info.Namespace, Name: info.Name,
			APIGroup: info.APIGroup, APIVersion: info.APIVersion, Resource: info.Resource, Subresource: info.Subresource,
		})
	}
	return lab.Answer{}
}

// need says whether a request was made that a right allows, and none of the others does.
func (a *requests) need(r right, others []right) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.ContainsFunc(a.seen, func(asked authorizer.AttributesRecord) bool {
		return r.allows(asked) && !slices.ContainsFunc(others, func(o right) bool { return o.allows(asked) })
	})
}
