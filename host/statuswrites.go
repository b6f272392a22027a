// SPDX-License-Identifier: Apache-2.0

package host

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/host/locked"
	"github.com/berth-scheduler/berth/host/pace"
	"github.com/berth-scheduler/berth/host/run"
)

// statusWrites are those for pods that have failed after Permit or in a large group, and slow ones. Such a pod is back in the queue before
// its status is written. If it were tried meanwhile, a policy could pile up requests without end, and a newer one could overtake this one.
type statusWrites struct {
	pods sync.Map // by UID
	slow sync.Map // namespaces by UID; at most one is added per writeInCycle

	groups locked.Value[map[string]*groupWrites] // by namespace
}

// expect is called before the scheduler's handler is, or when a write turns out to be slow.
func (s *statusWrites) expect(pod *v1.Pod) { s.pods.Store(pod.UID, nil) }

func (s *statusWrites) has(pod *v1.Pod) bool {
	_, ok := s.pods.Load(pod.UID)
	return ok
}

// writing notes when the scheduler's handler has written a status.
func (w *way) writing(handle scheduler.FailureHandlerFn) scheduler.FailureHandlerFn {
	return func(ctx context.Context, f framework.Framework, p *framework.QueuedPodInfo, status *fwk.Status, nominating *fwk.NominatingInfo, start time.Time) {
		write := func(ctx context.Context) {
			handle(context.WithValue(ctx, failedPod{}, p.Pod.UID), f, p, status, nominating, start)
		}
		switch {
		case w.writes.has(p.Pod):
			defer w.writes.pods.Delete(p.Pod.UID)
			write(ctx)
		case w.triesLargeGroup():
			w.writeLater(ctx, p.Pod, write)
		default:
			write(pace.InLane(ctx, cycleLane))
		}
	}
}

func (w *way) triesLargeGroup() bool {
	defer w.times.Unlock()
	return len(w.times.Lock().pods) > largeGroup
}

// beforeWrite is the key of a func that the handler's requests call first.
type beforeWrite struct{}

// writeLater returns when the handler has done all but the request, which then waits for its turn.
// [measured] At 50 requests per second, the statuses of 3,000 members kept all other pods waiting for a minute.
func (w *way) writeLater(ctx context.Context, pod *v1.Pod, write func(context.Context)) {
	handedBack := make(chan struct{})
	go func() {
		ctx, cancel := context.WithTimeout(ctx, longestWrite) // the group keeps its nominations meanwhile; its next attempt writes the rest
		defer cancel()
		var end func()
		write(context.WithValue(ctx, beforeWrite{}, sync.OnceFunc(func() {
			w.writes.expect(pod)
			close(handedBack)
			ctx, stop := until(ctx, func() bool { return w.current(pod) == nil }) // or deleted pods would pile up in memory
			defer stop()
			end = w.writes.turn(ctx, pod)
		})))
		if end == nil { // the status is unchanged
			close(handedBack)
			return
		}
		w.writes.pods.Delete(pod.UID)
		end()
	}()
	<-handedBack
}

// groupWrites are those of one namespace. One is sent at a time, and groups take turns, because each waits for its own.
type groupWrites struct {
	pace.Lanes
	count int
}

// turn also returns when ctx ends. The request has then timed out, or its pod is gone.
func (s *statusWrites) turn(ctx context.Context, pod *v1.Pod) (end func()) {
	group, _ := groupOf(pod)
	leave, err := s.count(pod.Namespace, 1).Hold(ctx, group.name)
	return func() {
		if err == nil {
			leave()
		}
		s.count(pod.Namespace, -1)
	}
}

func (s *statusWrites) count(namespace string, more int) *groupWrites {
	all := *s.groups.Lock()
	defer s.groups.Unlock()
	g := cmp.Or(all[namespace], &groupWrites{})
	all[namespace] = g
	if g.count += more; g.count == 0 {
		delete(all, namespace)
	}
	return g
}

// writeInCycle is how long all pods wait for the status of one. [measured] The API server took 4 seconds for a pod with many variables.
const writeInCycle = time.Second

// longestWrite is above the API server's own default timeout.
const longestWrite = 2 * time.Minute

// maxSlowWrites keeps a namespace from taking the scheduler's share of the API server. Its pods then back off.
const maxSlowWrites = 4

func (s *statusWrites) full(namespace string) bool {
	n := 0
	for _, of := range s.slow.Range {
		if of == namespace {
			n++
		}
	}
	return n >= maxSlowWrites
}

// writeInTime sends the status of a pod whose attempt has just failed. A slow request goes on beside the next attempts.
func (w *way) writeInTime(pod *v1.Pod, r *http.Request, next http.RoundTripper) (*http.Response, error) {
	if w.writes.full(pod.Namespace) { // in the attempt of a group, which returns by itself
		return nil, fmt.Errorf("want fewer than %d slow requests in this namespace, got as many; the next attempt writes the status", maxSlowWrites)
	}
	var answer *http.Response
	done := make(chan error, 1)
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), longestWrite)
	go func() {
		defer cancel()
		var err error
		if answer, err = next.RoundTrip(r.WithContext(ctx)); err == nil {
			err = w.readStatusAnswer(pod.Namespace, answer) // before its context ends
		}
		done <- err
	}()
	select {
	case err := <-done:
		if err != nil {
			return nil, err
		}
		return answer, nil
	case <-time.After(writeInCycle):
	}
	w.writes.expect(pod)
	w.writes.slow.Store(pod.UID, pod.Namespace)
	go func() {
		defer w.writes.pods.Delete(pod.UID)
		defer w.writes.slow.Delete(pod.UID)
		err := <-done
		if err == nil && answer.StatusCode != http.StatusOK {
			if err = errors.New(answer.Status); slices.Contains(retried, answer.StatusCode) {
				w.desk.WakeSpaced(againAfter, pod)
			}
		}
		if err != nil {
			klog.FromContext(ctx).Error(err, "A slow update of a pod's status failed", "pod", klog.KObj(pod))
		}
	}()
	return nil, fmt.Errorf("want an answer within %s, got none; the request goes on while other pods are tried", writeInCycle)
}

// bulkyObject is the size from which an object may be why its status is slow, and not the API server. Only the
// answer shows it: the scheduler's copy has no managed fields.
const bulkyObject = 64 << 10

var errNoRoom = errors.New("want room for the status, got an object that is too large for etcd")

// readStatusAnswer makes an error of the answer that an object is too large. The API server calls that an internal error, so
// kube-scheduler would send the status three more times, and sleep for 0.3 seconds in between.
func (w *way) readStatusAnswer(namespace string, answer *http.Response) error {
	body, err := buffer(answer)
	if answer.StatusCode == http.StatusInternalServerError && (bytes.Contains(body, []byte("request is too large")) || bytes.Contains(body, []byte("message larger than max"))) {
		err = errNoRoom
	}
	if len(body) > bulkyObject || errors.Is(err, errNoRoom) || answer.StatusCode == http.StatusUnprocessableEntity { // a refusal hides the size
		w.bulky.Set(namespace, nil, priorityKept)
	}
	return err
}

// retried are the answers after which kube-scheduler sends a status again. A pod without one is hidden from autoscalers.
var retried = []int{http.StatusConflict, http.StatusTooManyRequests, http.StatusInternalServerError, http.StatusServiceUnavailable}

// cycleLane is for the requests of the scheduling cycle. All pods wait for them, so they don't line up behind those of a namespace.
const cycleLane = "scheduling cycle"

// RunPostFilterPlugins may free a pod's claims.
func (f *wrapped) RunPostFilterPlugins(ctx context.Context, state fwk.CycleState, pod *v1.Pod, nodes fwk.NodeToStatusReader) (*fwk.PostFilterResult, *fwk.Status) {
	ctx = pace.InLane(ctx, cycleLane)
	result, status := f.Framework.RunPostFilterPlugins(ctx, state, pod, nodes)
	if cs := run.StateOf(state); cs != nil {
		cs.Statuses = nil // each idle policy keeps its last cycle
		var unsettled string
		if !status.IsSuccess() {
			unsettled = cs.Unsettled()
		}
		f.queue.desk.Doubt(pod, unsettled)
	}
	status = f.claims.freeDevices(ctx, state, pod, nodes, status)
	if status.Code() == fwk.Error {
		f.way.times.Lock().erred = true
		f.way.times.Unlock()
	}
	return result, status
}

// RunPodGroupPostFilterPlugins may free a group's claims.
func (f *wrapped) RunPodGroupPostFilterPlugins(ctx context.Context, state *framework.CycleState, group fwk.PodGroupInfo, schedule fwk.PodGroupSchedulingFunc) (*fwk.PodGroupPostFilterResult, *fwk.Status) {
	ctx = pace.InLane(ctx, cycleLane)
	result, status := f.Framework.RunPodGroupPostFilterPlugins(ctx, state, group, f.reprieving(schedule))
	if cs := run.StateOf(state); cs != nil && status.IsError() {
		status = cs.Traced(status)
	}
	return result, f.claims.freeGroupDevices(ctx, state, group, status)
}
