// SPDX-License-Identifier: Apache-2.0

package record

import (
	"context"
	"strings"
	"sync"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/backend/queue"
	"k8s.io/kubernetes/pkg/scheduler/framework"
)

// heardQueue is the scheduling queue, of which it is heard why it moves a pod. The queue decides
// that under its lock and tells nobody but its log, at a verbosity that production hasn't.
type heardQueue struct {
	queue.SchedulingQueue
	causes *causes
}

func (q heardQueue) MoveAllToActiveOrBackoffQueue(logger klog.Logger, event fwk.ClusterEvent, before, after any, check queue.PreEnqueueCheck) {
	about := after
	if about == nil {
		about = before
	}
	q.SchedulingQueue.MoveAllToActiveOrBackoffQueue(q.causes.heard(logger, nameOf(about)), event, before, after, check)
}

func (q heardQueue) Update(ctx context.Context, before, after *v1.Pod) {
	q.SchedulingQueue.Update(klog.NewContext(ctx, q.causes.heard(klog.FromContext(ctx), "")), before, after)
}

func (q heardQueue) Activate(logger klog.Logger, pods map[string]*v1.Pod) {
	q.SchedulingQueue.Activate(q.causes.heard(logger, ""), pods)
}

func (q heardQueue) Run(logger klog.Logger) { q.SchedulingQueue.Run(q.causes.heard(logger, "")) }

func (q heardQueue) Delete(logger klog.Logger, pod *v1.Pod) {
	q.SchedulingQueue.Delete(logger, pod)
	q.causes.take(pod) // until then the queue may still move the pod
}

func nameOf(object any) string {
	m, err := meta.Accessor(object)
	if err != nil {
		return ""
	}
	return strings.TrimPrefix(m.GetNamespace()+"/"+m.GetName(), "/")
}

// causes are the events that had pods tried again, until they are. They are safe for concurrent use.
type causes struct {
	mu sync.Mutex
	of map[string]string // by namespace/name
}

func (c *causes) note(pod, event, about string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, known := c.of[pod]; known && event == framework.BackoffComplete {
		return // it only had to wait after what woke it
	}
	if c.of == nil {
		c.of = map[string]string{}
	}
	c.of[pod] = strings.TrimSpace(event + " " + about)
}

// take returns what woke a pod, and forgets it.
func (c *causes) take(pod *v1.Pod) string {
	name := pod.Namespace + "/" + pod.Name
	c.mu.Lock()
	defer c.mu.Unlock()
	cause := c.of[name]
	delete(c.of, name)
	return cause
}

// moved is how the queue's log begins what is about a pod that goes to be tried.
const moved = "Entity moved to an internal scheduling queue"

// moveLevel is the verbosity of that.
const moveLevel = 5

// heard is a logger that notes which pods are moved. about is the object of the event.
func (c *causes) heard(logger klog.Logger, about string) klog.Logger {
	sink := logger.GetSink()
	if deeper, ok := sink.(interface{ WithCallDepth(int) klog.LogSink }); ok {
		sink = deeper.WithCallDepth(1)
	}
	return klog.New(&listener{sink, c, about})
}

// listener passes on to the log what it would have got without it.
type listener struct {
	log    klog.LogSink // may be nil
	causes *causes
	about  string
}

func (l *listener) Init(klog.RuntimeInfo) {}

func (l *listener) Enabled(level int) bool {
	return level <= moveLevel || l.log != nil && l.log.Enabled(level)
}

func (l *listener) Info(level int, message string, pairs ...any) {
	if level == moveLevel && strings.HasPrefix(message, moved) {
		l.move(pairs)
	}
	if l.log != nil && l.log.Enabled(level) {
		l.log.Info(level, message, pairs...)
	}
}

func (l *listener) move(pairs []any) {
	var pod, event string
	for i := 0; i+1 < len(pairs); i += 2 {
		switch v := pairs[i+1].(type) {
		case fwk.EntityKeyType:
			if v != fwk.PodKeyType {
				return // nobody would take the cause of a pod group
			}
		case klog.ObjectRef:
			if pairs[i] == "entity" {
				pod = v.String()
			}
		case string:
			if pairs[i] == "event" {
				event = v
			}
		}
	}
	if pod != "" && event != "" {
		l.causes.note(pod, event, l.about)
	}
}

func (l *listener) Error(err error, message string, pairs ...any) {
	if l.log != nil {
		l.log.Error(err, message, pairs...)
	}
}

func (l *listener) WithValues(pairs ...any) klog.LogSink {
	if l.log == nil {
		return l
	}
	return &listener{l.log.WithValues(pairs...), l.causes, l.about}
}

func (l *listener) WithName(name string) klog.LogSink {
	if l.log == nil {
		return l
	}
	return &listener{l.log.WithName(name), l.causes, l.about}
}
