// SPDX-License-Identifier: Apache-2.0

package evictor

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/klog/v2"

	"github.com/berth-scheduler/berth/host/metrics"
)

// conflicts is how often an eviction is tried again because the pod changed
// under it; the kubelet may write its status at any time.
const conflicts = 3

// bindWait is how long a victim whose binding is beyond recall may take to be
// bound before it counts as gone.
const bindWait = 2 * time.Second

// How an eviction ended.
const (
	evicted   = iota // deleted, or being deleted already
	cancelled        // it never got to its node
	gone             // it isn't on the node any more
	failed
	dropped // it wasn't tried
)

type outcome struct {
	how      int
	err      error
	deleted  bool // by this eviction
	needless bool // dropped because other victims stay
}

func (o outcome) String() string { return metrics.EvictionResults[o.how] }

// assumedEvery is how often a victim is looked at that the scheduler is still binding.
const assumedEvery = 250 * time.Millisecond

// evict makes one victim leave: one that waits in Permit or in PreBind in memory, others by deleting them.
// Between these stages it can't be reached. It holds no slot until then.
func (e *Evictor) evict(choice context.Context, p *Preemption, v Victim, b *batch) outcome {
	const why = "preempted by a pod of higher priority"
	o := outcome{how: dropped}
	_ = wait.PollUntilContextCancel(choice, assumedEvery, true, func(context.Context) (bool, error) {
		waiting, binding := p.Handle.GetWaitingPod(v.Pod.UID), p.Handle.GetPodInPreBind(v.Pod.UID)
		if (waiting != nil || binding != nil) && p.Permitted != nil {
			if err := p.Permitted(); err != nil {
				o = outcome{how: failed, err: err}
				return true, nil
			}
		}
		if waiting != nil && waiting.Preempt(pluginName, why) {
			o = outcome{how: cancelled}
			e.say(p, v, " (it was waiting to be bound)")
		} else if binding != nil && binding.CancelPod(why) {
			o = outcome{how: cancelled}
			e.say(p, v, " (it was about to be bound)")
		} else if e.Assumed != nil && e.Assumed(v.Pod) {
			return false, nil
		} else if !v.running() {
			o = e.remove(b.crew.ctx, p, v)
		} else if o = b.inTurn(v, func(ctx context.Context) outcome { return e.remove(ctx, p, v) }); o.deleted {
			e.say(p, v, "")
		}
		return true, nil
	})
	p.Logger.V(2).Info("Victim", "policy", p.Policy, "pod", klog.KObj(v.Pod), "node", v.Node, "preemptor", p.UID, "result", o.String(), "err", o.err)
	return o
}

// pluginName is what the framework knows the host's plugin by.
const pluginName = "Berth"

// say writes the victim's event. It tells the preemptor's UID only: who may read
// the victim's events need not know of pods in other namespaces.
func (e *Evictor) say(p *Preemption, v Victim, how string) {
	if v.Violates != "" {
		how += ", in violation of PodDisruptionBudget " + v.Violates
	} else if v.Unchecked {
		how += ", possibly in violation of a PodDisruptionBudget: the namespace has too many or too long ones to check"
	}
	var related runtime.Object // the event has its name and namespace
	if p.Pods[0].Namespace == v.Pod.Namespace {
		related = p.Object
	}
	p.Handle.EventRecorder().Eventf(v.Pod, related, v1.EventTypeNormal, "Preempted", "Preempting", "Preempted by policy %s for %s %s on node %s%s", p.Policy, p.Kind, p.UID, v.Node, how)
}

// remove deletes a victim, but only the very pod that was chosen, on the node
// where it was seen, after it got the condition.
func (e *Evictor) remove(ctx context.Context, p *Preemption, v Victim) outcome {
	api := p.Handle.ClientSet().CoreV1().Pods(v.Pod.Namespace)
	pod, err := p.Handle.SharedInformerFactory().Core().V1().Pods().Lister().Pods(v.Pod.Namespace).Get(v.Pod.Name)
	if err == nil && pod.UID == v.Pod.UID && pod.Spec.NodeName == "" {
		pod, err = awaitBound(ctx, p, v)
	}
	if err == nil && p.Permitted != nil {
		err = p.Permitted()
	}
	for try := 0; ; try++ {
		switch {
		case apierrors.IsNotFound(err), err == nil && (pod.UID != v.Pod.UID || pod.Spec.NodeName != v.Node):
			return outcome{how: gone}
		case err != nil:
			return outcome{how: failed, err: err}
		case pod.DeletionTimestamp != nil:
			return outcome{how: evicted}
		}
		var marked *v1.Pod
		if marked, err = mark(ctx, p, pod); err == nil && marked.DeletionTimestamp != nil { // the informer is behind
			return outcome{how: evicted}
		}
		if err == nil {
			err = api.Delete(ctx, pod.Name, metav1.DeleteOptions{Preconditions: preconditions(marked, try == conflicts)})
		}
		switch {
		case err == nil:
			return outcome{how: evicted, deleted: true}
		case apierrors.IsNotFound(err):
		case apierrors.IsConflict(err) && try < conflicts:
			pod, err = api.Get(ctx, v.Pod.Name, metav1.GetOptions{})
		default:
			return outcome{how: failed, err: err}
		}
	}
}

// preconditions let only this version of this pod be deleted. The last try takes any version:
// whoever keeps changing a pod would else never lose it.
func preconditions(pod *v1.Pod, last bool) *metav1.Preconditions {
	p := &metav1.Preconditions{UID: &pod.UID}
	if pod.ResourceVersion != "" && !last {
		p.ResourceVersion = &pod.ResourceVersion
	}
	return p
}

// awaitBound waits until a victim that can't be called back is on its node. One
// that is being forgotten never gets there.
func awaitBound(ctx context.Context, p *Preemption, v Victim) (pod *v1.Pod, err error) {
	since := time.Now()
	_ = wait.PollUntilContextCancel(ctx, 20*time.Millisecond, true, func(ctx context.Context) (bool, error) {
		pod, err = p.Handle.ClientSet().CoreV1().Pods(v.Pod.Namespace).Get(ctx, v.Pod.Name, metav1.GetOptions{})
		if p.Handle.GetPodInPreBind(v.Pod.UID) != nil {
			since = time.Now()
		}
		return err != nil || pod.Spec.NodeName != "" || time.Since(since) > bindWait, nil
	})
	if pod == nil && err == nil {
		err = ctx.Err()
	}
	return pod, err
}

// mark gives a pod the condition that says why it is disrupted. The patch holds
// the UID: another pod of the same name is a conflict.
func mark(ctx context.Context, p *Preemption, pod *v1.Pod) (*v1.Pod, error) {
	c := v1.PodCondition{
		Type: v1.DisruptionTarget, Status: v1.ConditionTrue, Reason: v1.PodReasonPreemptionByScheduler,
		Message:            Message(p.Pods[0].Spec.SchedulerName, p.Policy, p.Kind, p.UID),
		LastTransitionTime: metav1.Now(), ObservedGeneration: pod.Generation,
	}
	for _, old := range pod.Status.Conditions {
		if old.Type == c.Type && old.Status == c.Status && old.Reason == c.Reason && old.Message == c.Message {
			return pod, nil // an eviction before this one didn't get further
		}
	}
	patch, err := json.Marshal(map[string]any{
		"metadata": map[string]any{"uid": pod.UID},
		"status":   map[string]any{"conditions": []v1.PodCondition{c}},
	})
	if err != nil {
		return nil, err
	}
	return p.Handle.ClientSet().CoreV1().Pods(pod.Namespace).Patch(ctx, pod.Name, types.StrategicMergePatchType, patch, metav1.PatchOptions{}, "status")
}

// Message is the message of a victim's condition. It ends with the preemptor's
// UID, so that the host knows its victims again after a restart.
func Message(scheduler, policy, kind string, uid types.UID) string {
	return fmt.Sprintf("%s: policy %s preempts it to accommodate %s %s", scheduler, policy, kind, uid)
}
