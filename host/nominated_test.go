// SPDX-License-Identifier: Apache-2.0

package host

import (
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	featuretesting "k8s.io/component-base/featuregate/testing"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/features"

	"github.com/berth-scheduler/berth/host/evictor"
	"github.com/berth-scheduler/berth/host/hosttest"
)

// Attempts get the nominated pods that the queue would give them, but no copies, and requests are added up only when they change.
func TestNomineesLikeQueue(t *testing.T) {
	featuretesting.SetFeatureGateDuringTest(t, utilfeature.DefaultFeatureGate, features.DRANodeAllocatableResources, true)
	for name, groups := range map[string]bool{"lone pod": false, "member": true} {
		featuretesting.SetFeatureGateDuringTest(t, utilfeature.DefaultFeatureGate, features.GenericWorkload, groups)
		inBubble(t, name, func(t *testing.T) {
			l := newStreet(t, "u")
			shared := nomineesOf(l.boundedQueue)
			same := func(when string, pods int) (sum fwk.Resource) {
				t.Helper()
				want, got := l.NominatedPodsForNode("n"), shared.NominatedPodsForNode("n")
				if len(want) != pods || len(got) != pods || len(shared.NominatedPodsForNode("other")) != 0 {
					t.Fatalf("%s: want %d pods on one node, got %d, and %d from the queue", when, pods, len(got), len(want))
				}
				for i := range pods {
					sum = got[i].CalculateResource().Resource
					if diff := cmp.Diff(want[i].GetPod(), got[i].GetPod()) + cmp.Diff(want[i].CalculateResource().Resource, sum); diff != "" {
						t.Errorf("%s (-queue +shared):\n%s", when, diff)
					}
				}
				return sum
			}
			requests := func(cpu string) func(*v1.Pod) {
				return func(pod *v1.Pod) {
					pod.Status.NominatedNodeName = "n"
					pod.Spec.Containers = []v1.Container{{Resources: v1.ResourceRequirements{Requests: v1.ResourceList{v1.ResourceCPU: resource.MustParse(cpu)}}}}
				}
			}
			same("at first", 0)
			l.edit(requests("1"))
			sum := same("nominated", 1)
			l.edit(func(pod *v1.Pod) { pod.Labels["new"] = "" })
			if same("labelled", 1) != sum || shared.NominatedPodsForNode("n")[0].GetPod() != l.pods[0] {
				t.Error("want the pod and its sum shared, got a copy")
			}
			l.AddNominatedPod(klog.Background(), l.NominatedPodsForNode("n")[0], nominate("n"))
			if same("nominated again", 1) != sum {
				t.Error("want the sum kept, got a new one")
			}
			l.edit(requests("2"))
			same("resized", 1)
			l.edit(func(pod *v1.Pod) {
				mapped := []v1.NodeAllocatableMappedResources{{Name: v1.ResourceCPU, Quantity: new(resource.MustParse("3"))}}
				pod.Status.NodeAllocatableResourceClaimStatuses = []v1.NodeAllocatableResourceClaimStatus{{ResourceClaimName: "c", Mapping: mapped}}
			})
			if got := same("with a claim", 1).GetMilliCPU(); got != 5000 {
				t.Errorf("want 5 processors with the claim, got %dm", got)
			}
			_, err := l.Pop(klog.Background())
			l.must(err)
			same("in its own attempt", 1)
			l.DeleteNominatedPodIfExists(l.pods[0])
			same("placed", 0)

			term := v1.PodAffinityTerm{TopologyKey: "zone", LabelSelector: &metav1.LabelSelector{}}
			pod := l.pods[0].DeepCopy()
			pod.Spec.Affinity = &v1.Affinity{PodAntiAffinity: &v1.PodAntiAffinity{RequiredDuringSchedulingIgnoredDuringExecution: []v1.PodAffinityTerm{term}}}
			pod.Spec.Containers[0].Resources.Requests = v1.ResourceList{"example.com/one": resource.MustParse("1"), "example.com/none": {}}
			if info := l.infoOf(pod); len(info.RequiredAntiAffinityTerms) != 1 || len(info.CalculateResource().Resource.GetScalarResources()) != 1 {
				t.Errorf("want one term and one resource, got %v and %v", info.RequiredAntiAffinityTerms, info.CalculateResource().Resource)
			}
		})
	}
}

// withNominees is a handle that has the nominated pods as the framework gets them.
type withNominees struct {
	fwk.Handle
	nominees fwk.PodNominator
}

func (h withNominees) NominatedPodsForNode(node string) []fwk.PodInfo {
	return h.nominees.NominatedPodsForNode(node)
}

// A preemption ends only nominations of a lower priority, also while the nominated pod is being tried.
func TestNomineeInAttempt(t *testing.T) {
	for name, c := range map[string]struct {
		group    bool
		priority int32
		want     string
	}{"higher pod": {false, 1000, "n"}, "higher group": {true, 1000, "n"}, "lower pod": {false, 0, ""}} {
		featuretesting.SetFeatureGateDuringTest(t, utilfeature.DefaultFeatureGate, features.GenericWorkload, c.group)
		inBubble(t, name, func(t *testing.T) {
			l := newStreet(t, "u")
			l.edit(func(pod *v1.Pod) { pod.Spec.Priority, pod.Status.NominatedNodeName = &c.priority, "n" })
			api := l.handle.Client.CoreV1().Pods("u")
			_, err := api.Create(t.Context(), l.pods[0], metav1.CreateOptions{})
			l.must(err)
			_, err = l.Pop(klog.Background())
			l.must(err)

			l.evictor.Start(&evictor.Preemption{
				Handle: withNominees{l.handle, nomineesOf(l.boundedQueue)}, Pods: []*v1.Pod{hosttest.Pod("other")}, Priority: 1, Nodes: []string{"n"},
			})
			synctest.Wait()

			now, err := api.Get(t.Context(), l.pods[0].Name, metav1.GetOptions{})
			if l.must(err); now.Status.NominatedNodeName != c.want {
				t.Errorf("want the nomination %q, got %q", c.want, now.Status.NominatedNodeName)
			}
		})
	}
}
