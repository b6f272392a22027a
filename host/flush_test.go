// SPDX-License-Identifier: Apache-2.0

package host

import (
	"fmt"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	schedulingv1beta1 "k8s.io/api/scheduling/v1beta1"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	featuregatetesting "k8s.io/component-base/featuregate/testing"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/features"
	upstream "k8s.io/kubernetes/pkg/scheduler/backend/queue"

	"github.com/berth-scheduler/berth/host/queue"
	"github.com/berth-scheduler/berth/host/run"
)

// activations is a queue that notes the pods of each call of Activate.
type activations struct {
	upstream.SchedulingQueue
	batches []map[string]*v1.Pod
}

func (a *activations) Activate(logger klog.Logger, pods map[string]*v1.Pod) {
	a.batches = append(a.batches, pods)
	a.SchedulingQueue.Activate(logger, pods)
}

// waits put all pods of a queue where a flush finds them, and return within which time kube-scheduler does.
var waits = map[string]func(*sifted) (from, to time.Duration){
	"back-off": func(s *sifted) (_, _ time.Duration) {
		s.rejectAll("A")
		s.event()
		return flushBackoff, flushBackoff + time.Second
	},
	"error": func(s *sifted) (_, _ time.Duration) {
		for range s.PodsInActiveQ() {
			s.reject(s.pop())
		}
		return flushBackoff, flushBackoff + time.Second
	},
	"no event": func(s *sifted) (_, _ time.Duration) {
		s.rejectAll("A")
		const longest = upstream.DefaultPodMaxInUnschedulablePodsDuration
		return longest - time.Second, longest + 30*time.Second
	},
}

const flushBackoff = 10 * time.Second

func helpsAll(string, *v1.Pod) (fwk.QueueingHint, error) { return fwk.Queue, nil }

// Many pods return in batches, by key and priority, and at about the same time as in kube-scheduler. Few are left to it.
func TestFlushes(t *testing.T) {
	for name, wait := range waits {
		for _, c := range []struct {
			pods     int
			noPolicy bool
			keys     bool // in the opposite order
			batches  int
		}{{pods: 10 * movedAtOnce, batches: 10}, {pods: 10 * movedAtOnce, keys: true, batches: 10}, {pods: movedAtOnce}, {pods: 10 * movedAtOnce, noPolicy: true}} {
			inBubble(t, fmt.Sprintf("%s/%+v", name, c), func(t *testing.T) {
				s := newSifted(t, true, flushBackoff)
				q := s.SchedulingQueue.(*boundedQueue)
				if s.hint = helpsAll; c.noPolicy {
					q.way.cycles.Active.Store(run.NewActiveSet(2, nil))
				}
				s.add(c.pods, func(i int, pod *v1.Pod) {
					if pod.Spec.Priority = new(int32(i)); c.keys {
						q.way.keys.set(pod, int64(i), time.Now())
					}
				})
				from, to := wait(s)
				noted := &activations{SchedulingQueue: q.SchedulingQueue}
				q.SchedulingQueue = noted
				q.Run(klog.Logger{})
				defer q.Close()
				if time.Sleep(from - time.Millisecond); len(q.PodsInActiveQ()) > 0 {
					t.Fatalf("want no pod back before %s", from)
				}
				if time.Sleep(to - from + time.Second); len(q.PodsInActiveQ()) != c.pods || len(noted.batches) != c.batches {
					t.Fatalf("want %d pods back in %d batches, got %d in %d", c.pods, c.batches, len(q.PodsInActiveQ()), len(noted.batches))
				}
				for i, pods := range noted.batches {
					for _, pod := range pods {
						want := int(*pod.Spec.Priority) / movedAtOnce
						if !c.keys {
							want = c.batches - 1 - want
						}
						if i != want {
							t.Fatalf("want %s in batch %d, got %d", pod.Name, want, i)
						}
					}
				}
				if got := s.pop().WasFlushedFromUnschedulable; got != (name == "no event") {
					t.Errorf("got counted as flushed: %t", got)
				}
			})
		}
	}
}

// Gates are checked once per five minutes, also those of a group's members.
func TestFlushOfGatedPods(t *testing.T) {
	featuregatetesting.SetFeatureGateDuringTest(t, utilfeature.DefaultFeatureGate, features.GenericWorkload, true)
	const pods = 2 * queue.MaxMoved
	var checks [2]map[string]int
	for i, name := range []string{"kube-scheduler", "Berth"} {
		inBubble(t, name, func(t *testing.T) {
			s := newSifted(t, name == "Berth", flushBackoff)
			s.gates = func(*v1.Pod) bool { return true }
			s.AddPodGroup(klog.Logger{}, &schedulingv1beta1.PodGroup{Namespace: "default", Name: "g"})
			s.add(pods, func(i int, pod *v1.Pod) {
				if pod.Namespace = "default"; i < 3 {
					pod.Spec.SchedulingGroup = &v1.PodSchedulingGroup{PodGroupName: new("g")}
				}
			})
			checks[i] = map[string]int{}
			s.gates = func(pod *v1.Pod) bool {
				checks[i][pod.Name]++
				return true
			}
			s.Run(klog.Logger{})
			time.Sleep(12 * time.Minute)
			s.Close()
		})
	}
	if diff := cmp.Diff(checks[0], checks[1]); diff != "" || len(checks[1]) != pods {
		t.Errorf("want the same checks of %d pods, got %d (-kube-scheduler +Berth):\n%s", pods, len(checks[1]), diff)
	}
}
