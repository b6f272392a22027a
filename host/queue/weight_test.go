// SPDX-License-Identifier: Apache-2.0

package queue

import (
	"cmp"
	"fmt"
	"math"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/data"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/run/runtest"
)

// Large pods that change all the time aren't kept in many versions, also while a tenant's many pods have a long
// hearing of their own. These pods are tried instead.
func TestLargeEventsKept(t *testing.T) {
	const size = 1 << 20
	long := strings.Repeat("x", size)
	const objects = 40 // more than a hearing has room for
	for name, enlarge := range map[string]func(*v1.Pod){
		"text":  func(p *v1.Pod) { p.Spec.Containers = []v1.Container{{Args: []string{long}}} },
		"parts": func(p *v1.Pod) { p.Spec.Containers = []v1.Container{{Env: make([]v1.EnvVar, size/40)}} },
		"bytes": func(p *v1.Pod) { p.ManagedFields = []metav1.ManagedFieldsEntry{{FieldsV1: metav1.NewFieldsV1(long)}} },
	} {
		synctest.Test(t, func(t *testing.T) {
			e := runtest.Entry(runtest.Version(t, "p", "", abi.QueueingHint))
			h, handle := testHost(e)
			h.desk.Hearings.ask = func(*run.Version, *v1.Pod, *happening) help {
				time.Sleep(50 * time.Millisecond)
				return helpsNot
			}
			pods := podsOf("evil", 50)
			for _, p := range pods {
				h.desk.Rejections.Gate(p, e)
			}
			go h.desk.Waker.Run(t.Context())
			var versions, waiting []weak.Pointer[v1.Pod]
			var placed [objects]*v1.Pod
			for i := range 400 {
				before, after := placed[i%len(placed)], hosttest.PodOn("n", "evil", fmt.Sprint(i%len(placed)), nil)
				enlarge(after)
				for _, p := range pods {
					h.hear(p, "assigned_pod/label", before, after)
				}
				placed[i%len(placed)], versions = after, append(versions, weak.Make(after))
				waits := new(*pods[i%len(pods)]) // these change, too
				h.desk.Rejections.Updated(waits)
				pods[i%len(pods)], waiting = waits, append(waiting, weak.Make(waits))
				time.Sleep(10 * time.Millisecond)
			}
			runtime.GC()
			if kept := alive(waiting); kept > 3*len(pods) { // each hearing that is under way has one
				t.Errorf("%s: want few versions of the waiting pods kept, got %d", name, kept)
			}
			kept := alive(versions)
			if most := 4*MaxHeardBytes/size + objects; kept > most { // a hearing is under way, and one follows
				t.Errorf("%s: want at most %d versions kept, got %d", name, most, kept)
			}
			if time.Sleep(time.Hour); len(handle.Activated()) < len(pods) {
				t.Errorf("%s: want all pods tried, got %d", name, len(handle.Activated()))
			}
		})
	}
}

// The parts that aren't looked at can take many times the bytes that the API server stores for them.
func TestUnweighedEventsKept(t *testing.T) {
	large := hosttest.PodOn("n", "evil", "p", nil)
	large.Spec.Containers = []v1.Container{{Args: make([]string, maxWeighed)}, {Args: make([]string, 750_000)}}
	if stored := large.Size(); stored > 3<<19 {
		t.Fatalf("want a pod that etcd takes, got %d bytes", stored)
	}
	var r hearing
	var placed [8]*v1.Pod
	for i := range 100 {
		before, after := cmp.Or(placed[i%len(placed)], new(*large)), new(*large)
		before.Name, after.Name = fmt.Sprint(i%len(placed)), fmt.Sprint(i%len(placed))
		r.note(&happening{event: "assigned_pod/label", before: before, after: after, size: 2 * weigh(large)})
		placed[i%len(placed)] = after
	}
	versions := map[any]bool{}
	for _, x := range r.list {
		for _, y := range append(x.steps(), x) {
			versions[y.before], versions[y.after] = true, true
		}
	}
	each, _ := data.Weigh(large, math.MaxInt)
	if kept, most := len(versions)*each, 2*(MaxHeardBytes+each); kept > most {
		t.Errorf("want at most %d MiB kept, got %d MiB in %d versions", most>>20, kept>>20, len(versions))
	}
}

func alive(pods []weak.Pointer[v1.Pod]) (n int) {
	for _, p := range pods {
		if p.Value() != nil {
			n++
		}
	}
	return n
}

// A pod that changes while its question is in line leaves no old versions there.
func TestQuestionsKeepNoVersions(t *testing.T) {
	var x questions
	var versions []weak.Pointer[v1.Pod]
	v := runtest.Version(t, "p", "", abi.PreEnqueue)
	for range 10 {
		pod := hosttest.Pod("p")
		x.add(Question{V: v, point: abi.PreEnqueue, pod: pod})
		versions = append(versions, weak.Make(pod))
	}
	runtime.GC()
	if kept, asked := alive(versions), x.next(asker{v, "default"}, 10); kept != 1 || len(asked) != 1 {
		t.Errorf("want one version kept and asked about, got %d and %d", kept, len(asked))
	}
}

// The digits of a quantity are in private fields.
func TestWeighQuantity(t *testing.T) {
	pod := hosttest.Pod("p")
	pod.Spec.Overhead = v1.ResourceList{v1.ResourceCPU: resource.MustParse(strings.Repeat("7", 50_000))}
	if got := weigh(pod); got < 20_000 {
		t.Errorf("want 20,000 bytes or more, got %d", got)
	}
}

// A hearing has room for as many updates of ordinary pods as it may be about.
func TestWeighOrdinary(t *testing.T) {
	if got := weigh(hosttest.ClusterPod("web", "p")); got < 1<<10 || got > MaxHeardBytes/MaxHappenings/2 {
		t.Errorf("want some kilobytes, got %d bytes", got)
	}
}

func BenchmarkWeigh(b *testing.B) {
	labels, variables := hosttest.ClusterPod("web", "p"), hosttest.ClusterPod("web", "p")
	for i := range maxWeighed - 500 {
		labels.Labels[fmt.Sprint(i)] = ""
	}
	variables.Spec.Containers[0].Env = make([]v1.EnvVar, maxWeighed)
	for name, pod := range map[string]*v1.Pod{"ordinary": hosttest.ClusterPod("web", "p"), "labels": labels, "variables": variables} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				weigh(pod)
			}
		})
	}
}
