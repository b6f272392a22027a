// SPDX-License-Identifier: Apache-2.0

package queue

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/berth-scheduler/berth/host/hosttest"
)

func TestExcuse(t *testing.T) {
	d := &Desk{}
	for range 2 {
		for i := range maxExcused + 1 {
			if got := d.Excuse("p", true); got != (i < maxExcused) {
				t.Errorf("failure %d: want the first %d excused, got %t", i, maxExcused, got)
			}
		}
		if d.Excuse("p", false) {
			t.Error("want no excuse for its own failure")
		}
	}
}

func TestDoubt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, pod := &Desk{}, hosttest.Pod("p")
		d.Waker = newWaker(d)
		for i, c := range []struct {
			unsettled string
			want      time.Duration
		}{{"p", 10}, {"", 0}, {"p", 10}, {"p", 20}, {"p", 40}, {"p", 80}, {"p", 160}, {"p", 0}} {
			var got time.Duration
			begun := time.Now()
			d.Doubt(pod, c.unsettled)
			select {
			case <-d.Waker.kick:
				got = time.Since(begun)
			case <-time.After(time.Hour):
			}
			if synctest.Wait(); got != c.want*time.Second {
				t.Errorf("attempt %d: want the pod in line after %d s, got %s", i, c.want, got)
			}
			d.Waker = newWaker(d)
		}
	})
}
