// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/host/hosttest"
)

// A pod that its node rejected has an Event. The informer only tells that it is gone, as it
// does of pods that are deleted or done.
func TestRejectedByNode(t *testing.T) {
	now := metav1.Now()
	for name, c := range map[string]struct {
		before func(p *v1.Pod) // as the informer had it
		after  func(p *v1.Pod) // as the API server has it; nil: not at all
		want   string
	}{
		"rejected": {nil, func(p *v1.Pod) { p.Status.Phase, p.Status.Reason = v1.PodFailed, "OutOfcpu" }, "Warning LostPlacement Scheduling node n1 rejected the pod (OutOfcpu)"},
		"deleted":  {nil, nil, ""},
		"another pod of the name": {nil, func(p *v1.Pod) {
			p.UID, p.Status.Phase, p.Status.Reason = "other", v1.PodFailed, "OutOfcpu"
		}, ""},
		"done": {nil, func(p *v1.Pod) { p.Status.Phase = v1.PodSucceeded }, ""},
		"failed by itself": {nil, func(p *v1.Pod) {
			p.Status.Phase, p.Status.Reason, p.Status.ContainerStatuses = v1.PodFailed, "Evicted", []v1.ContainerStatus{{}}
		}, ""},
		"had started":    {func(p *v1.Pod) { p.Status.StartTime = &now }, func(p *v1.Pod) { p.Status.Phase, p.Status.Reason = v1.PodFailed, "Evicted" }, ""},
		"named its node": {func(p *v1.Pod) { p.Status.Conditions = nil }, func(p *v1.Pod) { p.Status.Phase, p.Status.Reason = v1.PodFailed, "OutOfcpu" }, ""},
		"of another scheduler": {func(p *v1.Pod) { p.Spec.SchedulerName = "other" }, func(p *v1.Pod) {
			p.Status.Phase, p.Status.Reason = v1.PodFailed, "OutOfcpu"
		}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			pod := hosttest.Pod("app")
			pod.Spec.SchedulerName, pod.Spec.NodeName, pod.Status.Phase = "berth", "n1", v1.PodPending
			pod.Status.Conditions = []v1.PodCondition{{Type: v1.PodScheduled, Status: v1.ConditionTrue}}
			if c.before != nil {
				c.before(pod)
			}
			client := fake.NewClientset()
			if c.after != nil {
				ended := pod.DeepCopy()
				c.after(ended)
				client = fake.NewClientset(ended)
			}
			h, _, _ := testHost()
			events := &hosttest.Handle{Client: client}
			h.world.Handle, h.leading, h.profiles = events, true, []string{"berth"}
			h.podGone(pod)
			select {
			case p := <-h.ended.pods:
				h.ended.look(t.Context(), p)
			default:
			}
			if got := strings.Join(events.Events(), "\n"); (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
				t.Errorf("want the Event %q, got %q", c.want, got)
			}
		})
	}
}

// binder is a profile whose bind plugins return an error.
type binder struct {
	framework.Framework
	err error
}

func (b binder) RunBindPlugins(context.Context, fwk.CycleState, *v1.Pod, string) *fwk.Status {
	return fwk.AsStatus(b.err)
}

// A pod that has a node already says that another scheduler was first. Other conflicts stay
// as they are.
func TestBoundByAnother(t *testing.T) {
	conflict := func(text string) error {
		return apierrors.NewConflict(v1.Resource("pods/binding"), "app", errors.New(text))
	}
	pod := hosttest.Pod("app")
	pod.Spec.SchedulerName = "berth"
	var got []bool
	for _, err := range []error{conflict(`pod app is already assigned to node "n2"`), conflict("pod app is being deleted, cannot be assigned to a host"), errors.New("no answer")} {
		status := (&wrapped{Framework: binder{err: err}}).RunBindPlugins(t.Context(), nil, pod, "n1")
		if !errors.Is(status.AsError(), err) {
			t.Errorf("want the cause kept, got %v", status.AsError())
		}
		got = append(got, strings.Contains(status.Message(), `another scheduler placed the pod first, which happens if two schedulers have a profile "berth"`))
	}
	if diff := cmp.Diff([]bool{true, false, false}, got); diff != "" {
		t.Errorf("explained (-want +got)\n%s", diff)
	}
}
