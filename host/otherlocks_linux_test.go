// SPDX-License-Identifier: Apache-2.0

package host

import (
	"slices"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"
	upstream "k8s.io/kubernetes/pkg/scheduler/backend/queue"

	"github.com/berth-scheduler/berth/host/hosttest"
)

func reportLock(b *testing.B, prefix string, took []time.Duration) (p99 float64) {
	slices.Sort(took)
	b.ReportMetric(took[len(took)/2].Seconds()*1000, prefix+"p50-ms")
	return took[len(took)*99/100].Seconds() * 1000
}

// timedActivations is a queue that has each Activate timed.
type timedActivations struct {
	upstream.SchedulingQueue
	begin func() (end func())
}

func (q timedActivations) Activate(logger klog.Logger, pods map[string]*v1.Pod) {
	end := q.begin()
	defer end()
	q.SchedulingQueue.Activate(logger, pods)
}

// BenchmarkFlushLock times the longest turn at the queue's lock, while 5,000 pods return after their back-off or after five minutes.
// kube-scheduler's flushes are private, so one Activate of all pods stands for them.
func BenchmarkFlushLock(b *testing.B) {
	hosttest.TouchHeap(b)
	for b.Loop() {
		s := newSifted(b, true, flushBackoff)
		s.hint = helpsAll
		s.add(waitingPods, func(int, *v1.Pod) {})
		var longest time.Duration
		begin := func() (end func()) {
			took := holdTime(b, nil)
			return func() { longest = max(longest, took()) }
		}
		q, all := s.SchedulingQueue.(*boundedQueue), map[string]*v1.Pod{}
		for _, pod := range q.PodsInActiveQ() {
			all[pod.Name] = pod
		}
		q.SchedulingQueue, q.flushes.lock = timedActivations{q.SchedulingQueue, begin}, &timedLock{Locker: q.flushes.lock, begin: begin}
		var ours, native []time.Duration
		for range 100 {
			for _, wait := range waits {
				_, due := wait(s)
				longest = 0
				wakeUp()
				q.flushBefore(klog.Logger{}, time.Now().Add(due))
				if ours = append(ours, longest); len(q.PodsInActiveQ()) != waitingPods {
					b.Fatalf("want %d pods back, got %d", waitingPods, len(q.PodsInActiveQ()))
				}
			}
			s.rejectAll("A")
			longest = 0
			q.Activate(klog.Logger{}, all)
			native = append(native, longest)
		}
		reportLock(b, "native-", native)
		b.ReportMetric(reportLock(b, "", ours), "p99-ms")
	}
}

// BenchmarkReplayLock times a pod's return from an attempt with many events, for the worst number of events and time of a hint.
func BenchmarkReplayLock(b *testing.B) {
	hosttest.TouchHeap(b)
	replay := func(berth bool, events, hint, times int) (took []time.Duration) {
		s := newSifted(b, berth, 0)
		s.hint = func(string, *v1.Pod) (fwk.QueueingHint, error) {
			return holding{Theirs: hint}.theirHint(klog.Logger{}, nil, nil, nil)
		}
		s.add(1, func(int, *v1.Pod) {})
		for range times {
			p := s.pop()
			for range events {
				s.event()
			}
			wakeUp()
			end := holdTime(b, nil)
			s.reject(p, "A")
			took = append(took, end())
			s.Activate(klog.Logger{}, map[string]*v1.Pod{"": p.Pod})
		}
		return took
	}
	for b.Loop() {
		var worst []time.Duration
		for _, events := range []int{replayedEvents / 8, replayedEvents, 10_000} {
			for hint := range theirHints {
				took := replay(true, events, hint, 200)
				if slices.Sort(took); worst == nil || took[len(took)*99/100] > worst[len(took)*99/100] {
					worst = took
				}
			}
		}
		reportLock(b, "native-", replay(false, 10_000, len(theirHints)-1, 3))
		b.ReportMetric(reportLock(b, "", worst), "p99-ms")
	}
}
