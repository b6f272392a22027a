// SPDX-License-Identifier: Apache-2.0

package host

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"

	v1 "k8s.io/api/core/v1"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework/preemption"

	"github.com/berth-scheduler/berth/host/index"
	"github.com/berth-scheduler/berth/host/pace"
	"github.com/berth-scheduler/berth/host/world"
)

// A request can lose its reason while it waits for its turn. It is moot then, and fails without being sent.
// Cancelling its context would also end a request that is on its way, with an unknown result.

type mootKey struct{}

// mootIf makes the requests of a context moot as soon as a check fails.
func mootIf(ctx context.Context, check func() error) context.Context {
	return context.WithValue(ctx, mootKey{}, func() error { return cmp.Or(check(), moot(ctx)) })
}

// moot says why the requests of a context are moot, nil if they aren't.
func moot(ctx context.Context) error {
	if check, ok := ctx.Value(mootKey{}).(func() error); ok {
		return check()
	}
	return nil
}

// whilePermitted makes requests moot when a policy loses the permission for an action.
func whilePermitted(ctx context.Context, c *world.Client, action string) context.Context {
	return mootIf(ctx, func() error {
		if err := c.MayDo(action); err != nil {
			return fmt.Errorf("%s: %w", c.Name, err)
		}
		return nil
	})
}

var errDeleted = errors.New("the pod that needed this request was deleted")

// whileExists makes requests moot when all of some pods are gone. No quota bounds the
// requests for deleted pods, and each keeps its pod in memory.
func (q *requests) whileExists(ctx context.Context, gone error, pods ...*v1.Pod) context.Context {
	return mootIf(ctx, func() error {
		if slices.ContainsFunc(pods, q.exists) {
			return nil
		}
		return gone
	})
}

func (q *requests) exists(pod *v1.Pod) bool { return index.Current(q.pods, pod) != nil }

// whileUndeleted makes requests moot when a pod is deleted, even if a finalizer keeps it.
func (q *requests) whileUndeleted(ctx context.Context, gone error, pod *v1.Pod) context.Context {
	return mootIf(ctx, func() error {
		if deleted(index.Current(q.pods, pod)) {
			return gone
		}
		return nil
	})
}

type underWayKey struct{}

// untilMoot returns a context that ends when its requests are moot, and none is on its way.
func untilMoot(ctx context.Context) (context.Context, context.CancelFunc) {
	underWay := new(atomic.Int32)
	return until(context.WithValue(ctx, underWayKey{}, underWay), func() bool { return moot(ctx) != nil && underWay.Load() == 0 })
}

// uninterrupted keeps untilMoot from ending a request before its answer is read.
func uninterrupted(r *http.Request, send func(*http.Request) (*http.Response, error)) (*http.Response, error) {
	underWay, ok := r.Context().Value(underWayKey{}).(*atomic.Int32)
	if !ok || r.URL.Query().Has("watch") {
		return send(r)
	}
	underWay.Add(1)
	defer underWay.Add(-1)
	answer, err := send(r)
	if err == nil {
		if _, err = buffer(answer); err != nil {
			return nil, err
		}
	}
	return answer, err
}

// RunPreBindPlugins ends the requests and the waits for a pod's volumes and claims with the pod, or when its devices or volume claims are lost.
// The plugins would wait for ten minutes, outside all quotas: they look for the pod by name, or not at all.
// Requests for resource claims go through a claimWriter.
func (f *wrapped) RunPreBindPlugins(ctx context.Context, state fwk.CycleState, pod *v1.Pod, node string) *fwk.Status {
	lost := func() error { return cmp.Or(f.claims.checkAllocations(state, pod), f.checkVolumeClaims(state, pod)) }
	if err := lost(); err != nil {
		return fwk.AsStatus(err)
	}
	if len(pod.Spec.ResourceClaims) > 0 && f.requests.shared() {
		w := &claimWriter{locks: &f.requests.claims, admit: func(bytes int) error { return f.way.large.admit(pod, bytes) }}
		defer w.unlock()
		ctx = context.WithValue(ctx, claimWriterKey{}, w)
	}
	needed := f.requests.whileUndeleted(mootIf(onBehalfOf(ctx, pod), lost), errDeleted, pod)
	if f.requests.shared() {
		var stop context.CancelFunc
		needed, stop = untilMoot(needed)
		defer stop()
	}
	status := f.Framework.RunPreBindPlugins(needed, state, pod, node)
	if needed.Err() != nil && ctx.Err() == nil { // also after success: the framework skips parallel plugins if the context has ended
		return fwk.AsStatus(cmp.Or(moot(needed), needed.Err()))
	}
	if err := f.checkVolumeClaims(state, pod); err != nil { // since the last review; an extender would bind without RunBindPlugins
		return fwk.AsStatus(err)
	}
	if status.IsSuccess() { // else Unreserve frees the devices
		f.wakeIfClaimGone(state, pod)
	}
	return status
}

// preemptInTurn has the requests of kube-scheduler's own preemption take the turns of the preemptor.
//
// They end with the victim, because they name no UID. The first eviction of a victim outlasts its preemptor, as in
// kube-scheduler: a group may have to go as a whole. Further ones don't, or they would pile up.
func (q *requests) preemptInTurn(e *preemption.Executor) {
	preempt := e.PreemptPod
	var evicting sync.Map // UIDs of victims
	e.PreemptPod = func(ctx context.Context, c preemption.Candidate, by preemption.ExecutorPreemptor, victim *v1.Pod, plugin string) (bool, error) {
		pods := by.Pods()
		if len(pods) == 0 { // kube-scheduler would panic
			return false, errors.New("the pod group has no pending pods any more")
		}
		if !q.shared() {
			return preempt(ctx, c, by, victim, plugin)
		}
		q.hurry(victim, by.GetNamespace())
		gone := podNotFound(victim.Name) // any other error would stop the other victims half way
		if _, further := evicting.LoadOrStore(victim.UID, nil); further {
			ctx = q.whileExists(ctx, gone, slices.Collect(maps.Values(pods))...)
		} else {
			defer evicting.Delete(victim.UID)
		}
		if _, inCycle := pace.LaneOf(ctx); !inCycle { // this lane can be long, so nothing else uses it
			ctx = pace.InLane(ctx, by.GetNamespace()+" preempts")
		}
		// No later event would wake the preemptor in two cases. An unbound victim gives its node back while its deletion waits. Or the victim
		// is gone when preempt returns: its event may have found the preemptor gated, because kube-scheduler mistakes a new pod of the same name for it.
		// The informer can be ahead of the scheduler's cache, where a woken preemptor would find the same victim again and again.
		known := index.Current(q.pods, victim)
		unbound := known != nil && known.Spec.NodeName == ""
		wake, err := preempt(q.whileExists(ctx, gone, victim), c, by, victim, plugin)
		return wake || unbound || !q.exists(victim) && !q.cached(victim), err
	}
}
