// SPDX-License-Identifier: Apache-2.0

package conformance

import (
	"fmt"
	"math/rand/v2"
	"os"
	"testing"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/klog/v2"
)

// seeds is the range that a random test plays: BERTH_SEEDS, or else the first few.
func seeds(t *testing.T, few uint64) (first, last uint64) {
	text := os.Getenv("BERTH_SEEDS")
	if text == "" {
		return 1, few
	}
	if _, err := fmt.Sscanf(text, "%d-%d", &first, &last); err != nil || first > last {
		t.Fatalf("BERTH_SEEDS: want a range such as 1-200, got %q", text)
	}
	return first, last
}

// dice make the choices of one seed.
type dice struct{ random *rand.Rand }

func newDice(seed uint64) dice { return dice{rand.New(rand.NewPCG(seed, 0))} }

func (d dice) oneOf[T any](of ...T) T { return of[d.random.IntN(len(of))] }

func (d dice) oneIn(n int) bool { return d.random.IntN(n) == 0 }

// drop deletes the pod of a name, if it exists.
func (w *World) drop(p *v1.Pod) {
	_ = w.Client.CoreV1().Pods(p.Namespace).Delete(w.ctx, p.Name, metav1.DeleteOptions{})
}

// leave deletes all pods, of which the scheduler must keep none. The nodes are n0, n1 and so on.
func (w *World) leave(nodes int) {
	all, err := w.Client.CoreV1().Pods("").List(w.ctx, metav1.ListOptions{})
	if err != nil {
		w.Fatal(err)
	}
	for _, p := range all.Items {
		w.drop(&p)
	}
	var left string
	defer func() {
		if w.Failed() {
			w.Log(left)
		}
	}()
	w.Eventually("the queue and the cache are empty", func() bool {
		q := w.Scheduler.SchedulingQueue
		pending, _ := q.PendingPods()
		tried, waiting := q.InFlightPods(), w.waitingPods()
		placed, _ := w.Scheduler.Cache.PodCount()
		nominated := 0
		for i := range nodes {
			nominated += len(q.NominatedPodsForNode(fmt.Sprint("n", i)))
		}
		left = fmt.Sprintf("pending: %v, in an attempt: %v, %d in the cache, %d nominated, %d waiting", klog.KObjSlice(pending), klog.KObjSlice(tried), placed, nominated, waiting)
		return len(pending)+len(tried)+placed+nominated+waiting == 0
	})
}
