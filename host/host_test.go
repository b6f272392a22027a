// SPDX-License-Identifier: Apache-2.0

package host

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/run"
)

// The queue may come to a pod after the host knows that it is deleted, and that thousands of others are.
func TestDeletedBeforeQueued(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, _, _ := testHost()
		go h.forgetDeleted(t.Context())
		pod := inGroup("p", "g")
		h.podGone(pod)
		for i := range 2000 {
			h.podGone(hosttest.Pod(fmt.Sprint(i)))
		}
		h.desk.Rejections.Add(pod, &run.Entry{Name: "x"})
		h.desk.Retries.Next(pod.UID)
		h.keys.retries.Next(pod.UID)
		h.keys.set(pod, 1, time.Now())
		h.ungated.note(pod.UID, run.LeftOut{Policy: "x"})
		time.Sleep(time.Hour)
		h.podGone(hosttest.Pod("other")) // keys are swept when others come and go
		b := h.keys.book.Lock()
		defer h.keys.book.Unlock()
		for name, n := range map[string]int{
			"rejections": len(h.desk.Rejections.By(pod.UID)), "retries": len(h.desk.Retries.Rows), "retries for keys": len(h.keys.retries.Rows),
			"keys": len(b.pods), "keys of groups": len(b.groups), "ungated": len(h.ungated.by),
		} {
			if n != 0 {
				t.Errorf("%s: want none, got %d", name, n)
			}
		}
	})
}

// After a gap in its watch, an informer has only an update for a pod that was replaced by another of its name.
func TestReplacedPod(t *testing.T) {
	h, _, _ := testHost()
	old, pod := hosttest.Pod("p"), hosttest.Pod("p")
	pod.UID += "-new"
	h.desk.Rejections.Add(old, &run.Entry{Name: "x"})
	h.podChanged(old, pod)
	if by := h.desk.Rejections.By(old.UID); by != nil {
		t.Errorf("want the old pod forgotten, got %d rejections", len(by))
	}
}
