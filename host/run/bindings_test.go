// SPDX-License-Identifier: Apache-2.0

package run

import (
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/world"
)

// Each letter is a pod of that namespace. "A" is one of "a" that another namespace preempts while it is in line.
func TestBindingsTakeTurns(t *testing.T) {
	for queued, want := range map[string]string{"aaaabb": "ababaa", "aaaaA": "aAaaa"} {
		v := testVersion(t, "p", "", abi.Unreserve)
		synctest.Test(t, func(t *testing.T) {
			var running runningCycles
			var wg sync.WaitGroup
			got := ""
			v.bindings.take(&place{})
			for _, letter := range strings.Split(queued, "") {
				cp := &CyclePolicy{Version: v, place: place{party: strings.ToLower(letter)}}
				c := &Cycle{Scene: world.Scene{Pod: hosttest.Pod(letter)}, Policies: []*CyclePolicy{cp}}
				c.Pod.UID = types.UID(letter)
				c.Reserved.Store(true)
				cp.binding.Store(true)
				running.add(c)
				wg.Go(func() {
					defer cp.lock().unlock()
					got += letter
				})
				synctest.Wait()
			}
			running.Hurry("A", "b")
			v.bindings.give(0)
			if wg.Wait(); got != want || v.bindings.turns.Lock().taken {
				t.Errorf("want the order %s and a free line, got %s", want, got)
			}
		})
	}
}

func TestBindingsRest(t *testing.T) {
	for attempts, want := range map[int32]time.Duration{0: time.Second, 1: 2 * time.Second} {
		cp := &CyclePolicy{Version: testVersion(t, "p", "", abi.Unreserve)}
		cp.binding.Store(true)
		cp.bindings.attempts.Store(attempts)
		synctest.Test(t, func(t *testing.T) {
			s, begun := cp.lock(), time.Now()
			time.Sleep(time.Second) // as a call takes
			s.unlock()
			if cp.lock().unlock(); time.Since(begun) != want {
				t.Errorf("%d attempts wait: want the next call after %s, got %s", attempts, want, time.Since(begun))
			}
		})
	}
}
