// SPDX-License-Identifier: Apache-2.0

package fleet

import (
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/berth-scheduler/berth/host/engine"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/module"
	"github.com/berth-scheduler/berth/host/policy"
)

// Besides its last working version, a policy has one module at most that waits for its next try.
func TestOneModuleLingers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c moduleCache
		older, newer, other := &SharedModule{Refs: 1}, &SharedModule{Refs: 1}, &SharedModule{Refs: 1}
		var released atomic.Int32
		release := func() { released.Add(1) }
		want := func(refs ...int) {
			t.Helper()
			synctest.Wait()
			c.mu.Lock()
			defer c.mu.Unlock()
			if got := []int{older.Refs, newer.Refs, other.Refs, len(c.lingering), int(released.Load())}; !slices.Equal(got, refs) {
				t.Errorf("want references, timers and releases %v, got %v", refs, got)
			}
		}
		c.linger(attempt{key: "p", stored: true}, other, release)
		c.linger(attempt{key: "p"}, older, release)
		c.linger(attempt{key: "p"}, newer, release)
		c.linger(attempt{key: "p"}, newer, release)
		want(1, 2, 2, 2, 2)
		time.Sleep(2 * lastReload)
		want(1, 1, 1, 0, 4)
	})
}

// discarding is an engine that counts how often it is asked about the code that was given back.
type discarding struct {
	engine.Engine
	asked int
}

func (d *discarding) Discarded(int64) bool {
	d.asked++
	return false
}

// A module that another policy has may rest, so a new version maps its code anew.
func TestSharedModuleCollects(t *testing.T) {
	e, p := &discarding{}, hosttest.Policy(t, "p", "")
	c := moduleCache{
		engine: e, Check: func(*policy.Policy, string) error { return nil },
		Mods: map[ModuleKey]*SharedModule{{"digest", module.LimitsFor(p)}: {Refs: 1}},
	}
	if _, err := c.get(t.Context(), nil, "digest", p); err != nil || e.asked != 1 {
		t.Errorf("want the engine asked once, got %d times and %v", e.asked, err)
	}
}
