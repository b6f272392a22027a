// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	featuregatetesting "k8s.io/component-base/featuregate/testing"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/features"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/host/run"
)

// crawling is a framework whose steps take an hour. Like upstream's, they report success if their context ends.
type crawling struct{ framework.Framework }

func crawl(ctx context.Context) {
	select {
	case <-ctx.Done():
	case <-time.After(time.Hour):
	}
}

func (crawling) RunPreFilterPlugins(ctx context.Context, _ fwk.CycleState, _ *v1.Pod) (*fwk.PreFilterResult, *fwk.Status, sets.Set[string]) {
	crawl(ctx)
	return nil, nil, nil
}

func (crawling) RunFilterPluginsWithNominatedPods(context.Context, fwk.CycleState, *v1.Pod, fwk.NodeInfo) *fwk.Status {
	time.Sleep(time.Second)
	return nil
}

func (crawling) RunPreScorePlugins(ctx context.Context, _ fwk.CycleState, _ *v1.Pod, _ []fwk.NodeInfo) *fwk.Status {
	crawl(ctx)
	return nil
}

func (crawling) RunScorePlugins(ctx context.Context, _ fwk.CycleState, _ *v1.Pod, _ []fwk.NodeInfo) ([]fwk.NodePluginScores, *fwk.Status) {
	crawl(ctx)
	return nil, nil
}

func enlarge(pod *v1.Pod) { pod.Spec.Tolerations = make([]v1.Toleration, run.HeavyEntries+1) }

func TestDeadlineOfLargePods(t *testing.T) {
	for name, step := range map[string]func(context.Context, *wrapped, *v1.Pod) *fwk.Status{
		"PreFilter": func(ctx context.Context, f *wrapped, pod *v1.Pod) *fwk.Status {
			_, status, _ := f.RunPreFilterPlugins(ctx, framework.NewCycleState(), pod)
			return status
		},
		"Filter": func(ctx context.Context, f *wrapped, pod *v1.Pod) (status *fwk.Status) {
			for i := 0; i < 3600 && status == nil; i++ {
				status = f.RunFilterPluginsWithNominatedPods(ctx, framework.NewCycleState(), pod, nil)
			}
			return status
		},
		"PreScore": func(ctx context.Context, f *wrapped, pod *v1.Pod) *fwk.Status {
			return f.RunPreScorePlugins(ctx, framework.NewCycleState(), pod, nil)
		},
		"Score": func(ctx context.Context, f *wrapped, pod *v1.Pod) *fwk.Status {
			_, status := f.RunScorePlugins(ctx, framework.NewCycleState(), pod, nil)
			return status
		},
	} {
		inBubble(t, name, func(t *testing.T) {
			l := newStreet(t, "uuuuub")
			claims := slices.Repeat([]v1.Volume{{PersistentVolumeClaim: &v1.PersistentVolumeClaimVolumeSource{}}}, fewClaims+1)
			l.pods[4].Spec.Volumes, l.pods[5].Spec.Volumes = claims, claims[1:]
			l.pods[3].Spec.Volumes = []v1.Volume{{Cinder: &v1.CinderVolumeSource{VolumeID: strings.Repeat("x", run.HeavyText)}}}
			l.pods[2].Spec.ResourceClaims = make([]v1.PodResourceClaim, run.HeavyEntries+1)
			enlarge(l.pods[0])
			l.pods[1].Spec.Volumes = []v1.Volume{{RBD: &v1.RBDVolumeSource{CephMonitors: make([]string, run.HeavyEntries+1)}}}
			f := &wrapped{Framework: crawling{}, cycles: l.way.cycles, way: l.way}
			for range l.pods {
				pod, begun := l.next().Pod, time.Now()
				status := step(t.Context(), f, pod)
				took, large := time.Since(begun), pod.Namespace == "u"
				if strings.Contains(status.Message(), "is large: want its attempt within 10s") != large || (took <= largeAttempt+time.Second) != large {
					t.Errorf("pod %s: want a deadline: %t, got %v after %s", pod.Name, large, status, took)
				}
				l.Done(pod.UID)
			}
		})
	}
}

// Large pods wait for their share also if nobody else is queued.
func TestShareOfLargePods(t *testing.T) {
	for name, c := range map[string]struct {
		takes   time.Duration
		large   bool
		limited bool
	}{"large and slow": {largeAttempt, true, true}, "large": {stallingAttempt, true, false}, "slow": {largeAttempt, false, false}} {
		inBubble(t, name, func(t *testing.T) {
			l, begun := newStreet(t, strings.Repeat("a", 100)), time.Now()
			for _, pod := range l.pods {
				if c.large {
					enlarge(pod)
				}
			}
			for range l.pods {
				p := l.next()
				time.Sleep(c.takes)
				l.Done(p.Pod.UID)
			}
			share := float64(len(l.pods)) * c.takes.Seconds() / time.Since(begun).Seconds()
			told := strings.Contains(strings.Join(l.handle.Events(), "\n"), "large pods of this namespace have taken too much time")
			if share < 1.1*run.LargeShare != c.limited || told != c.limited {
				t.Errorf("want the share limited: %t, got %.2f of the time, and an event: %t", c.limited, share, told)
			}
		})
	}
}

// No further node is searched for victims.
func TestDeadlineInPreemption(t *testing.T) {
	inBubble(t, "late", func(t *testing.T) {
		l := newStreet(t, "a")
		enlarge(l.pods[0])
		pod := l.next().Pod
		time.Sleep(largeAttempt)
		if _, _, status := (trying{host: l.gates[Name].(*Berth).host}).SelectVictimsOnNode(t.Context(), nil, pod, nil, nil, nil); !status.IsError() {
			t.Errorf("want an error, got %v", status)
		}
		group := &groupSearch{large: l.way.largePods}
		for step, status := range map[string]*fwk.Status{
			"AddPod":    group.RunPreFilterExtensionAddPod(t.Context(), nil, pod, nil, nil),
			"Filter":    group.RunFilterPluginsWithNominatedPods(t.Context(), nil, pod, nil),
			"RemovePod": group.RunPreFilterExtensionRemovePod(t.Context(), nil, pod, nil, nil),
		} {
			if !status.IsError() {
				t.Errorf("%s of a group: want an error, got %v", step, status)
			}
		}
	})
}

// A policy's sets of nodes end after its time, and the group gets the best so far. The deadline would discard these.
func TestDeadlineOfGroups(t *testing.T) {
	featuregatetesting.SetFeatureGateDuringTest(t, utilfeature.DefaultFeatureGate, features.GenericWorkload, true)
	inBubble(t, "group", func(t *testing.T) {
		var l largePods
		pod := &v1.Pod{Spec: v1.PodSpec{SchedulingGroup: &v1.PodSchedulingGroup{PodGroupName: new("g")}}}
		enlarge(pod)
		l.begin([]*v1.Pod{pod})
		if time.Sleep(run.GroupTime + run.MemberTime + time.Second); l.late() != nil {
			t.Errorf("want time left after that of a policy, got %v", l.late())
		}
		if time.Sleep(largeAttempt); l.late() == nil {
			t.Error("want an end, got none")
		}
	})
}

// Only a group copies its claims again and again. That doesn't use up its namespace's time for large pods.
func TestDeadlineOfLargeClaims(t *testing.T) {
	for name, c := range map[string]struct {
		group  bool
		cycles int
		late   bool
	}{"many copies": {true, 1024, true}, "few copies": {true, 512, false}, "no group": {false, 1024, false}} {
		featuregatetesting.SetFeatureGateDuringTest(t, utilfeature.DefaultFeatureGate, features.GenericWorkload, c.group)
		inBubble(t, name, func(t *testing.T) {
			l := newStreet(t, "a")
			pod, large := l.pods[0], l.way.largePods
			pod.Spec.Volumes = []v1.Volume{{PersistentVolumeClaim: &v1.PersistentVolumeClaimVolumeSource{ClaimName: "c"}}}
			f := &wrapped{Framework: spreading{key: "VolumeBinding", claims: unboundClaim(maxCopied / 1024)}, cycles: l.way.cycles, way: l.way}
			large.begin(l.pods)
			for range c.cycles {
				f.RunPreFilterPlugins(t.Context(), framework.NewCycleState(), pod)
			}
			time.Sleep(time.Minute)
			_, status, _ := f.RunPreFilterPlugins(t.Context(), framework.NewCycleState(), pod)
			if large.end(pod.Namespace, time.Minute); strings.Contains(status.Message(), "large claims within 20.1s") != c.late || large.shares.Spent(pod.Namespace) {
				t.Errorf("want a deadline: %t, and time left for large pods, got %v", c.late, status)
			}
		})
	}
}

// Large placed pods of others can make an attempt late. The pod may have evicted for its nomination.
func TestLatePodKeepsNomination(t *testing.T) {
	inBubble(t, "late", func(t *testing.T) {
		l := newStreet(t, "a")
		enlarge(l.pods[0])
		p := l.next()
		time.Sleep(largeAttempt)
		handle := l.tidying(nil, func(_ context.Context, _ framework.Framework, _ *framework.QueuedPodInfo, _ *fwk.Status, change *fwk.NominatingInfo, _ time.Time) {
			if change.Mode() != fwk.ModeNoop {
				t.Errorf("want the nomination kept, got %+v", change)
			}
		})
		handle(t.Context(), nil, p, l.way.largePods.late(), &fwk.NominatingInfo{NominatingMode: fwk.ModeOverride}, time.Now())
	})
}
