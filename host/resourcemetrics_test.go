// SPDX-License-Identifier: Apache-2.0

package host

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/kubernetes/pkg/scheduler/metrics/resources"

	"github.com/berth-scheduler/berth/host/hosttest"
)

func TestResourceMetrics(t *testing.T) {
	with := func(n int, request string) func(*v1.Pod) {
		return func(p *v1.Pod) {
			r := &p.Spec.Containers[0].Resources
			r.Limits = v1.ResourceList{}
			for i := range n {
				name := v1.ResourceName(fmt.Sprint("a.kubernetes.io/", i))
				r.Requests[name], r.Limits[name] = resource.MustParse(request), resource.MustParse("1")
			}
		}
	}
	const cpu = `kube_pod_resource_request{namespace="ns",node="n",pod="p",priority="7",resource="cpu",scheduler="%s",unit="cores"} 0.25`
	for name, c := range map[string]struct {
		change func(*v1.Pod)
		series int
		has    string
	}{
		"ordinary":       {with(maxReported-1, "1"), 2*maxReported - 1, fmt.Sprintf(cpu, "")},
		"many resources": {with(255, "1"), 2*maxReported - 1, fmt.Sprintf(cpu, "")},
		"many limits":    {with(255, "0"), maxReported, fmt.Sprintf(cpu, "")},
		"a GPU behind them": {func(p *v1.Pod) {
			with(255, "0")(p)
			p.Spec.InitContainers = []v1.Container{{Resources: v1.ResourceRequirements{Requests: v1.ResourceList{"z.io/gpu": resource.MustParse("1")}}}}
		}, maxReported, `resource="z.io/gpu"`},
		"of the whole pod": {func(p *v1.Pod) {
			p.Spec.Resources = &v1.ResourceRequirements{Requests: v1.ResourceList{}}
			for i := range 255 {
				p.Spec.Resources.Requests[v1.ResourceName(fmt.Sprint("hugepages-", i+1))] = resource.MustParse("1")
			}
		}, maxReported, fmt.Sprintf(cpu, "")},
		"not UTF-8": {func(p *v1.Pod) { p.Spec.SchedulerName = "a\xff" }, 1, fmt.Sprintf(cpu, "a?")},
		"long name": {func(p *v1.Pod) { p.Spec.SchedulerName = strings.Repeat("a", 1<<20) }, 1, fmt.Sprintf(cpu, strings.Repeat("a", maxReportedName))},
		"ended":     {func(p *v1.Pod) { p.Spec.SchedulerName, p.Status.Phase = "\xff", v1.PodFailed }, 0, ""},
	} {
		pod := hosttest.PodOn("n", "ns", "p", nil)
		pod.Spec.Priority = new(int32(7))
		c.change(pod)
		before := pod.DeepCopy()
		pods := CorrectResourceMetrics(informers.NewSharedInformerFactory(fake.NewClientset(), 0)).Core().V1().Pods()
		if err := pods.Informer().GetStore().Add(pod); err != nil {
			t.Fatal(err)
		}
		answer := httptest.NewRecorder()
		resources.Handler(pods.Lister()).ServeHTTP(answer, httptest.NewRequest(http.MethodGet, "/metrics/resources", nil))
		if got := answer.Body.String(); strings.Count(got, "\nkube_pod_") != c.series || !strings.Contains(got, c.has) {
			t.Errorf("%s: want %d series and %q, got %.3000s", name, c.series, c.has, got)
		}
		if !equality.Semantic.DeepEqual(before, pod) {
			t.Errorf("%s: want the informer's pod unchanged, got %v", name, pod.Spec)
		}
	}
}
