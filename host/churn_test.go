// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	schedulingv1beta1 "k8s.io/api/scheduling/v1beta1"
	"k8s.io/apimachinery/pkg/types"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	featuregatetesting "k8s.io/component-base/featuregate/testing"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/features"
	"k8s.io/kubernetes/pkg/scheduler/backend/cache"
	upstream "k8s.io/kubernetes/pkg/scheduler/backend/queue"
	"k8s.io/kubernetes/pkg/scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework/plugins/queuesort"
	schedulermetrics "k8s.io/kubernetes/pkg/scheduler/metrics"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/run/runtest"
)

// handlers do with the cache and the queue what those of the scheduler do.
type handlers struct {
	cache cache.Cache
	queue upstream.SchedulingQueue
}

func (h handlers) addPods(pods ...*v1.Pod) {
	for _, pod := range pods {
		h.cache.AddPodGroupMember(pod)
		h.queue.Add(context.Background(), pod)
	}
}

func (h handlers) deletePods(pods ...*v1.Pod) {
	for _, pod := range pods {
		h.queue.Delete(klog.Logger{}, pod)
		h.cache.RemovePodGroupMember(pod)
	}
}

func (h handlers) addGroup(group *schedulingv1beta1.PodGroup) {
	h.cache.AddPodGroup(group)
	h.queue.AddPodGroup(klog.Logger{}, group)
}

func (h handlers) deleteGroup(group *schedulingv1beta1.PodGroup) {
	h.cache.RemovePodGroup(klog.Logger{}, group)
	h.queue.DeletePodGroup(klog.Logger{}, group)
}

func groupWithPods(namespace string, size int) (*schedulingv1beta1.PodGroup, []*v1.Pod) {
	group, pods := &schedulingv1beta1.PodGroup{Namespace: namespace, Name: "g"}, make([]*v1.Pod, size)
	for i := range pods {
		p := hosttest.Pod(fmt.Sprint("p", i))
		p.Namespace, p.UID = namespace, types.UID(fmt.Sprint(namespace, i))
		p.Spec.SchedulerName, p.Spec.SchedulingGroup = "berth", &v1.PodSchedulingGroup{PodGroupName: &group.Name}
		pods[i] = p
	}
	return group, pods
}

// churning is a queue in a bubble, whose check of a member takes checkTime.
type churning struct {
	*hosttest.Handle
	handlers
	host   *Host
	checks int
	slower time.Duration
}

const checkTime = 10 * time.Microsecond

func (c *churning) Activate(logger klog.Logger, pods map[string]*v1.Pod) {
	c.queue.Activate(logger, pods)
}

func (c *churning) Name() string { return Name }

func (c *churning) PreEnqueue(ctx context.Context, pod *v1.Pod) *fwk.Status {
	c.checks++
	time.Sleep(checkTime + c.slower)
	return c.host.first.PreEnqueue(ctx, pod)
}

func slowSkip(klog.Logger, *v1.Pod, any, any) (fwk.QueueingHint, error) {
	time.Sleep(checkTime)
	return fwk.QueueSkip, nil
}

func inChurning(t *testing.T, known []*v1.Pod, test func(*testing.T, *churning)) {
	featuregatetesting.SetFeatureGateDuringTest(t, utilfeature.DefaultFeatureGate, features.GenericWorkload, true)
	schedulermetrics.Register()
	synctest.Test(t, func(t *testing.T) {
		h, _, _ := testHost(runtest.Entry(runtest.Version(t, "p", "match: {namespaces: [none]}", abi.Filter)))
		c := &churning{Handle: knowing(known...), host: h}
		h.world.Handle = c
		h.gate.release()
		q := boundQueue(h, upstream.NewPriorityQueue((&queuesort.PrioritySort{}).Less, c.Factory,
			upstream.WithMetricsRecorder(schedulermetrics.NewMetricsAsyncRecorder(1000, time.Second, t.Context().Done())),
			upstream.WithQueueingHintMapPerProfile(upstream.QueueingHintMapPerProfile{"berth": {podUpdate.event(): {{PluginName: Name, QueueingHintFn: slowSkip}}}}),
			upstream.WithPreEnqueuePluginMap(map[string]map[string]fwk.PreEnqueuePlugin{"berth": {Name: c}})))
		c.handlers = handlers{cache.New(t.Context(), nil, true, false), q}
		q.groups = c.cache
		defer h.world.Closed.Store(true)
		test(t, c)
		time.Sleep(time.Minute) // for the goroutines of the cache and the metrics
	})
}

func (c *churning) want(t *testing.T, active int) {
	t.Helper()
	synctest.Wait()
	if got := len(c.queue.PodsInActiveQ()); got != active {
		t.Fatalf("want %d pods ready for an attempt, got %d", active, got)
	}
}

// A PodGroup that is created after its pods has each of them checked once. Small groups, and all without a policy, are left to the queue.
func TestGroupCreatedLast(t *testing.T) {
	for _, tt := range []struct {
		size, checks int
		policy       bool
	}{{1000, 1001, true}, {largeGroup + 1, largeGroup + 2, true}, {largeGroup, largeGroup * (largeGroup + 1) / 2, true}, {100, 5050, false}} {
		inChurning(t, nil, func(t *testing.T, c *churning) {
			if !tt.policy {
				c.host.cycles.Active.Store(run.NewActiveSet(2, nil))
			}
			group, pods := groupWithPods("a", tt.size)
			c.addPods(pods...)
			c.addGroup(group)
			if c.want(t, tt.size); c.checks != tt.checks {
				t.Errorf("%d pods, policy %t: want %d checks, got %d", tt.size, tt.policy, tt.checks, c.checks)
			}
		})
	}
}

// However a large group changes, the queue is locked for a share of the time. The group returns whole, and that of another namespace stays.
func TestChurn(t *testing.T) {
	const size, changes = 1000, 500
	group, pods := groupWithPods("evil", size)
	for name, change := range map[string]func(*churning, *v1.Pod){
		"members": func(c *churning, pod *v1.Pod) {
			c.deletePods(pod)
			c.addPods(pod)
		},
		"the PodGroup": func(c *churning, _ *v1.Pod) {
			c.deleteGroup(group)
			c.addGroup(group)
		},
	} {
		t.Run(name, func(t *testing.T) {
			inChurning(t, pods, func(t *testing.T, c *churning) {
				honest, theirs := groupWithPods("honest", 100)
				c.addPods(slices.Concat(pods, theirs)...)
				c.addGroup(group)
				c.addGroup(honest)
				begun := time.Now()
				for _, pod := range pods[:changes] {
					change(c, pod)
				}
				if took, most := time.Since(begun), eventTime+2*size*checkTime; took > most {
					t.Errorf("want the queue locked for at most %s, got %s", most, took)
				}
				change(c, pods[0])
				c.deletePods(theirs[0])
				c.want(t, len(theirs)-1)
				time.Sleep(2 * groupRest)
				c.want(t, size+len(theirs)-1)
			})
		})
	}
}

// Each call about a member counts, but not during the group's own attempt.
func TestChurnOfEachKind(t *testing.T) {
	group, pods := groupWithPods("evil", 1000)
	for name, tt := range map[string]struct {
		play  func(c *churning)
		aside bool
	}{
		"added": {func(c *churning) {
			_, more := groupWithPods("evil", 1100)
			c.addPods(more[1000:]...)
		}, true},
		"deleted": {func(c *churning) { c.deletePods(pods[:100]...) }, true},
		"updated": {func(c *churning) {
			for _, pod := range pods {
				c.host.places.resting.Set(pod.UID, nil, time.Hour)
			}
			c.deletePods(pods[0]) // which gates the group
			for _, pod := range pods[1:100] {
				c.queue.Update(context.Background(), pod, pod.DeepCopy())
			}
		}, true},
		"rejected after their wait": {func(c *churning) {
			for _, p := range c.attempt() {
				_ = c.queue.AddUnschedulablePodIfNotPresent(klog.Logger{}, p, 0)
			}
		}, true},
		"rejected in the attempt": {func(c *churning) {
			e, _ := c.queue.Pop(klog.Logger{})
			c.queue.(*boundedQueue).memberChanged(pods[0], time.Now().Add(-time.Second))
			e.ForEachPodInfo(func(p *framework.QueuedPodInfo) bool {
				return c.queue.AddUnschedulablePodIfNotPresent(klog.Logger{}, p, 0) == nil
			})
			_ = c.queue.AddAttemptedPodGroupIfNeeded(klog.Logger{}, e.(*framework.QueuedPodGroupInfo), 0, fwk.NewStatus(fwk.Unschedulable))
		}, false},
	} {
		t.Run(name, func(t *testing.T) {
			inChurning(t, pods, func(t *testing.T, c *churning) {
				c.addPods(pods...)
				c.addGroup(group)
				tt.play(c)
				_, queued := c.queue.GetPodGroup("g", "evil", fwk.PodGroupKeyType)
				if queued == tt.aside {
					t.Errorf("want the group set aside: %t, got %t", tt.aside, !queued)
				}
				if told := strings.Contains(fmt.Sprint(c.Events()), "change very often"); told != tt.aside {
					t.Errorf("want an event: %t, got %q", tt.aside, c.Events())
				}
			})
		})
	}
}

// Small groups have the same share. A long wait for the lock isn't their time, and neither is that of ordinary changes.
func TestChurnOfSmallGroups(t *testing.T) {
	for name, tt := range map[string]struct {
		size, times int
		waits       time.Duration
		check       time.Duration // in addition
		aside       bool
	}{
		"created again and again": {size: largeGroup, times: 100, aside: true},
		"with slow checks":        {size: largeGroup, times: 2, check: 400 * time.Microsecond, aside: true},
		"ordinary":                {size: 4, times: 5000},
		"behind another":          {size: largeGroup, times: 1, waits: time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			inChurning(t, nil, func(t *testing.T, c *churning) {
				group, pods := groupWithPods("a", tt.size)
				c.addPods(pods...)
				c.slower = tt.check
				for range tt.times {
					c.deleteGroup(group)
					c.addGroup(group)
				}
				c.queue.(*boundedQueue).memberChanged(pods[0], time.Now().Add(-tt.waits))
				if _, queued := c.queue.GetPodGroup("g", "a", fwk.PodGroupKeyType); queued == tt.aside {
					t.Errorf("want the group set aside: %t, got %t", tt.aside, !queued)
				}
			})
		})
	}
}

// attempt gives all pods of the first group their nodes.
func (c *churning) attempt() (placed []*framework.QueuedPodInfo) {
	e, _ := c.queue.Pop(klog.Logger{})
	e.ForEachPodInfo(func(p *framework.QueuedPodInfo) bool {
		placed = append(placed, p)
		return true
	})
	_ = c.queue.AddAttemptedPodGroupIfNeeded(klog.Logger{}, e.(*framework.QueuedPodGroupInfo), 0, nil)
	return placed
}

// A group that is set aside returns as it is by then, or not at all.
func TestChangedWhileAside(t *testing.T) {
	group, pods := groupWithPods("evil", 1000)
	urgent := group.DeepCopy()
	urgent.Spec.Priority = new(int32(7))
	for name, tt := range map[string]struct {
		change  func(*churning)
		returns bool
	}{
		"updated": {func(c *churning) {
			c.cache.UpdatePodGroup(klog.Logger{}, group, urgent)
			c.queue.UpdatePodGroup(klog.Logger{}, urgent)
		}, true},
		"replaced": {func(c *churning) {
			c.deleteGroup(group)
			c.addGroup(urgent)
		}, true},
		"deleted": {func(c *churning) { c.deleteGroup(group) }, false},
	} {
		t.Run(name, func(t *testing.T) {
			inChurning(t, pods, func(t *testing.T, c *churning) {
				c.addPods(pods...)
				c.addGroup(group)
				c.deletePods(pods[:100]...)
				tt.change(c)
				c.deletePods(pods[100:200]...)
				c.want(t, 0)
				time.Sleep(2 * groupRest)
				if !tt.returns {
					c.want(t, 0)
					c.addGroup(urgent)
				}
				c.want(t, 800)
				if e, _ := c.queue.Pop(klog.Logger{}); e.GetPriority() != 7 {
					t.Errorf("want the newest PodGroup, got priority %d", e.GetPriority())
				}
			})
		})
	}
}
