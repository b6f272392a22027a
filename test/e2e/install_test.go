// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	flowcontrolv1 "k8s.io/api/flowcontrol/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/yaml"

	"github.com/berth-scheduler/berth/config/render"
	"github.com/berth-scheduler/berth/test/lab"
)

// chart is the Helm chart's folder.
const chart = "../../config/chart"

// installed is what Helm makes of the chart in a world's own namespaces, with a profile
// that has the world's name.
type installed struct {
	*world
	manifests string
	objects   []runtime.Object // without those of the Prometheus operator
	replicas  int              // that were started
}

// install applies the rendered chart, as "helm install" does.
func (w *world) install(values map[string]any) *installed {
	w.t.Helper()
	all := map[string]any{
		"state":    map[string]any{"namespace": w.state()},
		"profiles": []any{map[string]any{"schedulerName": w.name}},
	}
	maps.Copy(all, values)
	manifests, err := render.Manifests(chart, render.Release{Name: w.name, Namespace: w.policies()}, all)
	w.check(err)
	w.apply(manifests)
	i := &installed{world: w, manifests: manifests}
	decoder := serializer.NewCodecFactory(scheme.Scheme, serializer.EnableStrict).UniversalDeserializer()
	for document := range strings.SplitSeq(manifests, "\n---\n") {
		if object, _, err := decoder.Decode([]byte(document), nil, nil); err == nil {
			i.objects = append(i.objects, object)
		}
	}
	return i
}

// object is the only object of a type whose name ends so.
func object[T interface {
	runtime.Object
	metav1.Object
}](i *installed, suffix string) T {
	i.t.Helper()
	for _, o := range i.objects {
		if o, ok := o.(T); ok && strings.HasSuffix(o.GetName(), suffix) {
			return o
		}
	}
	var none T
	i.t.Fatalf("want the chart to make a %T that is called …%s", none, suffix)
	return none
}

// run starts the Deployment's container under the Deployment's service account.
func (i *installed) run() *lab.Scheduler {
	i.t.Helper()
	kubeconfig, err := cluster.ServiceAccountKubeconfig(i.ctx, i.policies(), i.account())
	i.check(err)
	return i.runAs(kubeconfig)
}

// account is the Deployment's service account.
func (i *installed) account() string {
	i.t.Helper()
	return object[*appsv1.Deployment](i, "").Spec.Template.Spec.ServiceAccountName
}

// runAs starts the Deployment's container with another identity.
func (i *installed) runAs(kubeconfig string) *lab.Scheduler {
	i.t.Helper()
	config := object[*corev1.ConfigMap](i, "-config").Data["scheduler-config.yaml"]
	return i.container(object[*appsv1.Deployment](i, "").Spec.Template.Spec.Containers[0].Args, config, kubeconfig)
}

// container starts the scheduler with the arguments of a container, as the lab has no
// kubelet that starts one. The lab has other files and another address.
func (i *installed) container(args []string, config, kubeconfig string) *lab.Scheduler {
	i.t.Helper()
	i.replicas++
	opts := lab.SchedulerOptions{Name: fmt.Sprintf("%s-%d", i.name, i.replicas), ConfigYAML: config, Kubeconfig: kubeconfig}
	for _, arg := range args {
		switch flag, _, _ := strings.Cut(arg, "="); flag {
		case "--config", "--authentication-kubeconfig", "--authorization-kubeconfig", "--bind-address":
		case "--berth-cache-dir":
			opts.Args = append(opts.Args, flag+"="+filepath.Join(i.t.TempDir(), "modules"))
		default:
			opts.Args = append(opts.Args, arg)
		}
	}
	return i.start(opts)
}

// From nothing to a pod that a policy placed: a module, the chart with the policy as a
// value, a pod. The scheduler has its service account's own rights, and misses none.
func TestInstall(t *testing.T) {
	w := newWorld(t)
	module := &corev1.ConfigMap{Name: "module", BinaryData: map[string][]byte{"policy.wasm.gz": gzipped(t, modules[v1])}}
	_, err := cluster.Client.CoreV1().ConfigMaps(w.policies()).Create(w.ctx, module, metav1.CreateOptions{})
	w.check(err)
	var policy struct{ Spec map[string]any }
	w.check(yaml.Unmarshal([]byte(poolsYAML(ruleOne)), &policy))
	policy.Spec["module"] = map[string]any{"configMap": map[string]any{"name": module.Name}}
	s := w.install(map[string]any{"policies": map[string]any{"team-pools": policy.Spec}}).run()

	w.active("team-pools", v1)
	w.createPods("app", 4, "team-a", "team-b")
	w.follow(w.running("app", 4), ruleOne)

	w.until("an Event on the ConfigMap", func() bool {
		l, err := cluster.Client.CoreV1().Events(w.policies()).List(w.ctx, metav1.ListOptions{FieldSelector: "reason=PolicyActivated,involvedObject.name=team-pools"})
		return err == nil && len(l.Items) > 0
	})
	w.check(s.Stop())
	text, err := os.ReadFile(s.LogPath)
	w.check(err)
	for line := range strings.Lines(string(text)) {
		if strings.Contains(strings.ToLower(line), "forbidden") {
			t.Errorf("log: %s", line)
		}
	}
}

// The scheduler's requests don't wait behind those of other service accounts, unless strangers can cause them.
func TestRequestPriorities(t *testing.T) {
	w := newWorld(t)
	kubeconfig, err := cluster.ServiceAccountKubeconfig(w.ctx, w.policies(), w.install(nil).account())
	w.check(err)
	config, err := clientcmd.BuildConfigFromFlags("", kubeconfig)
	w.check(err)
	client, err := rest.HTTPClientFor(config)
	w.check(err)
	for _, c := range []struct{ method, path, level string }{
		{http.MethodPut, "/apis/coordination.k8s.io/v1/namespaces/" + w.policies() + "/leases/a", "leader-election"},
		{http.MethodPost, "/api/v1/namespaces/a/pods/a/binding", "workload-high"},
		{http.MethodGet, "/api/v1/nodes", "workload-high"},
		{http.MethodGet, "/version", "workload-high"},
		{http.MethodPost, "/apis/authentication.k8s.io/v1/tokenreviews", "workload-low"},
		{http.MethodPost, "/apis/authorization.k8s.io/v1/subjectaccessreviews", "workload-low"},
	} {
		level, err := cluster.Client.FlowcontrolV1().PriorityLevelConfigurations().Get(w.ctx, c.level, metav1.GetOptions{})
		w.check(err)
		w.until(c.path+" to have the priority "+c.level, func() bool {
			q, err := http.NewRequestWithContext(w.ctx, c.method, config.Host+c.path, nil)
			w.check(err)
			answer, err := client.Do(q) // even a refusal names the level
			w.check(err)
			defer answer.Body.Close()
			return answer.Header.Get(flowcontrolv1.ResponseHeaderMatchedPriorityLevelConfigurationUID) == string(level.UID)
		})
	}
}

// New pods go to Berth if their namespace says so, and nobody else's do. API servers before
// Kubernetes 1.36 refuse the policy that does it.
func TestAssignPods(t *testing.T) {
	w := newWorld(t)
	if _, err := cluster.Client.AdmissionregistrationV1().MutatingAdmissionPolicies().List(w.ctx, metav1.ListOptions{}); apierrors.IsNotFound(err) {
		manifests, err := os.ReadFile("../../config/assign-pods.yaml")
		w.check(err)
		if err := cluster.Apply(w.ctx, manifests); !meta.IsNoMatchError(err) {
			t.Errorf("want the kind missing, got %v", err)
		}
		return
	}
	w.install(map[string]any{"assignPods": map[string]any{"enabled": true}})
	label := func(value string) { w.labelNamespace("berth.dev/scheduler-name", value) }
	schedulerOf := func(asked string) string {
		p := w.pod("", "")
		p.GenerateName, p.Spec.SchedulerName = "assigned-", asked
		p, err := cluster.Client.CoreV1().Pods(w.name).Create(w.ctx, p, metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
		w.check(err)
		return p.Spec.SchedulerName
	}
	if got := schedulerOf(""); got != corev1.DefaultSchedulerName {
		t.Errorf("without the label: got scheduler %q, want %q", got, corev1.DefaultSchedulerName)
	}
	label(w.name)
	w.until("new pods to go to Berth", func() bool { return schedulerOf("") == w.name })
	if got := schedulerOf("another"); got != "another" {
		t.Errorf("a pod that asks for another scheduler: got %q", got)
	}
	label("misspelt")
	w.until("new pods to go to the default scheduler", func() bool { return schedulerOf("") == corev1.DefaultSchedulerName })
}

// In place of kube-scheduler, with kube-scheduler's own account and lease, Berth places
// pods that ask for no scheduler.
func TestReplaceKubeScheduler(t *testing.T) {
	w := newWorld(t)
	i := w.install(map[string]any{"replaceKubeScheduler": true})
	files := object[*corev1.ConfigMap](i, "-kubeadm").Data
	var patch corev1.Pod
	w.check(yaml.UnmarshalStrict([]byte(files["kube-scheduler.yaml"]), &patch))
	kubeconfig, err := cluster.UserKubeconfig(lab.KubeSchedulerUser)
	w.check(err)
	i.container(patch.Spec.Containers[0].Command[1:], files["scheduler-config.yaml"], kubeconfig)

	w.put("team-pools", poolsYAML(ruleOne), modules[v1])
	w.active("team-pools", v1)
	p := w.pod("app", "team-b")
	p.Labels["set"], p.Spec.SchedulerName = "app", ""
	_, err = cluster.Client.CoreV1().Pods(w.name).Create(w.ctx, p, metav1.CreateOptions{})
	w.check(err)
	w.follow(w.running("app", 1), ruleOne)
}
