// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/config/render"
	"github.com/berth-scheduler/berth/test/lab"
	"github.com/berth-scheduler/berth/test/lab/prometheus"
)

// operatorKinds are those of the Prometheus operator, without their schemas.
const operatorKinds = `
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: podmonitors.monitoring.coreos.com}
spec:
  group: monitoring.coreos.com
  scope: Namespaced
  names: {plural: podmonitors, kind: PodMonitor}
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: prometheusrules.monitoring.coreos.com}
spec:
  group: monitoring.coreos.com
  scope: Namespaced
  names: {plural: prometheusrules, kind: PrometheusRule}
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]
`

// The API server takes what each example of the chart's README makes.
func TestChartExamples(t *testing.T) {
	examples, err := render.Examples(chart)
	if err != nil {
		t.Fatal(err)
	}
	w := newWorld(t)
	w.apply(operatorKinds)
	for heading, values := range examples {
		t.Run(heading, func(t *testing.T) {
			example := &world{t, w.ctx, w.name}
			example.install(values)
		})
	}
}

// Each panel of the dashboard shows something, and each alert fires when it should, by the
// metrics of a scheduler to which all of that happens.
func TestMonitoring(t *testing.T) {
	examples, err := render.Examples(chart)
	if err != nil {
		t.Fatal(err)
	}
	w := newWorld(t)
	w.apply(operatorKinds)
	i := w.install(examples["Monitoring"])
	m := &monitor{gallery: &gallery{world: w}, queries: i.queries()}
	m.firing("BerthNotScheduling")

	proxy, err := cluster.StartProxy("scheduler", "system:masters")
	w.check(err)
	proxy.Fault(func(r *http.Request) (a lab.Answer) {
		if strings.HasSuffix(r.URL.Path, "/"+w.policies()+"/configmaps") {
			a.Code = http.StatusServiceUnavailable
		}
		return a
	})
	m.scheduler = i.runAs(proxy.Kubeconfig)
	w.createPods("early", 1, "team-a")
	m.wait("berth_start_gate_pods", "", 1)
	m.wait("leader_election_master_status", "", 1)
	m.scrape()
	m.firing("BerthPodsWaitForPolicies")
	proxy.Fault(nil)
	w.running("early", 1)

	w.put("team-pools", poolsYAML(ruleOne), modules[v1])
	w.active("team-pools", v1)
	w.createPods("healthy", 2, "team-a", "team-b")
	w.running("healthy", 2)
	m.scrape()
	m.firing()

	faulty, err := os.ReadFile("../conformance/wat/faulty.wasm")
	w.check(err)
	w.put("faulty", faultyYAML, faulty)
	w.active("faulty", "1")
	m.scrape()
	m.rejected("first", 1)
	m.wait("berth_pods_bound_without_total", "", 1)
	m.scrape()
	m.firing("BerthPolicyIgnored") // for the very first pod
	m.rejected("more", 6)
	w.until("the quarantine", func() bool { s, _ := w.status("faulty"); return s.State == "Quarantined" })
	w.put("team-pools", poolsYAML(ruleOne), []byte("no module"))
	w.until("the update to be rejected", func() bool { s, _ := w.status("team-pools"); return s.State == "Outdated" })
	m.scrape()
	m.firing("BerthLostPlacements", "BerthPolicyFailed", "BerthPolicyFaults", "BerthPolicyIgnored", "BerthPolicyOutdated")

	for _, q := range m.queries {
		if !q.answered {
			t.Errorf("%s: want values, got none from %s", q.name, q.expression)
		}
	}
}

// faultyYAML has a module trap at each pod, which is then scheduled without it.
var faultyYAML = fmt.Sprintf(`
apiVersion: berth.dev/v1alpha1
kind: SchedulerPolicy
metadata: {name: faulty}
spec:
  failurePolicy: Ignore
  config: {after: 0, at: %d, cause: 1}
`, abi.PreFilter)

// monitor is a scheduler with a Prometheus.
type monitor struct {
	*gallery
	store   prometheus.Store
	queries []*query
}

// query is an alert's, or one of a panel of the dashboard.
type query struct {
	name, expression string
	alert            bool
	answered         bool
}

// wait waits until a metric has a value.
func (m *monitor) wait(name, label string, value float64) {
	m.t.Helper()
	m.until(fmt.Sprintf("%s to be %v", name, value), func() bool { return m.metric(name, label) == value })
}

// rejected creates pods, which the kubelet rejects after the scheduler has placed them.
func (m *monitor) rejected(prefix string, n int) {
	m.t.Helper()
	before := m.metric("berth_lost_placements_total")
	var pods []*corev1.Pod
	for i := range n {
		p := m.world.pod(fmt.Sprintf("%s-%d", prefix, i), "team-a")
		p.Annotations = map[string]string{rejectAnnotation: "OutOfcpu"}
		pods = append(pods, p)
	}
	m.check(cluster.CreatePods(m.ctx, pods))
	m.wait("berth_lost_placements_total", "", before+float64(n))
}

// scrape has Prometheus read the scheduler's metrics.
func (m *monitor) scrape() {
	m.t.Helper()
	page, err := m.scheduler.Get(m.ctx, "/metrics")
	m.check(err)
	m.check(m.store.Scrape(page))
}

// firing fails if other alerts fire than those. An alert's duration is left out.
func (m *monitor) firing(want ...string) {
	m.t.Helper()
	var got []string
	for _, q := range m.queries {
		values, err := m.store.Query(m.ctx, q.expression)
		m.check(err)
		if len(values) == 0 {
			continue
		}
		q.answered = true
		if q.alert {
			got = append(got, q.name)
		}
	}
	slices.Sort(got)
	if !slices.Equal(got, want) {
		m.t.Errorf("want the alerts %v, got %v", want, got)
	}
}

// queries are those of the alert rules and of the dashboard's panels.
func (i *installed) queries() (all []*query) {
	i.t.Helper()
	for document := range strings.SplitSeq(i.manifests, "\n---\n") {
		var rules struct {
			Spec struct {
				Groups []struct {
					Rules []struct{ Alert, Expr string }
				}
			}
		}
		i.check(yaml.Unmarshal([]byte(document), &rules))
		for _, group := range rules.Spec.Groups {
			for _, rule := range group.Rules {
				all = append(all, &query{name: rule.Alert, expression: rule.Expr, alert: true})
			}
		}
	}
	var dashboard struct {
		Panels []struct {
			Title   string
			Targets []struct{ Expr string }
		}
	}
	i.check(json.Unmarshal([]byte(object[*corev1.ConfigMap](i, "-dashboard").Data["berth.json"]), &dashboard))
	// As Grafana does with "All", and for this interval between scrapes.
	variables := strings.NewReplacer("$job", ".*", "$policy", ".*", "$__rate_interval", (4 * prometheus.Interval).String())
	for _, panel := range dashboard.Panels {
		for _, target := range panel.Targets {
			all = append(all, &query{name: panel.Title, expression: variables.Replace(target.Expr)})
		}
	}
	return all
}
