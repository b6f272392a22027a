// SPDX-License-Identifier: Apache-2.0

package fleet

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/klog/v2"

	"github.com/berth-scheduler/berth/host/metrics"
	"github.com/berth-scheduler/berth/host/source"
)

// A module that can't be read is tried again ever more rarely, until it could be read or
// there is something newer.
func TestRetry(t *testing.T) {
	metrics.Register()
	synctest.Test(t, func(t *testing.T) { // whose clock needs no time
		m, _ := testManager(t, klog.Logger{})
		defer m.queue.ShutDown()
		d := &source.Document{Key: "p"}
		m.peek().add(d)
		loaded := func(err error) { m.change(func(p *policies) effects { return p.loaded(d, nil, err) }) }
		pause := func() int {
			begun := time.Now()
			loaded(source.ErrUnread)
			key, _ := m.queue.Get()
			m.queue.Done(key)
			d, _ = m.peek().begin(key)
			return int(time.Since(begun).Seconds())
		}
		var got []int
		for range 7 {
			got = append(got, pause())
		}
		loaded(nil)
		got = append(got, pause())
		if diff := cmp.Diff([]int{1, 2, 4, 8, 16, 30, 30, 1}, got); diff != "" {
			t.Errorf("seconds between tries (-want +got)\n%s", diff)
		}

		loaded(source.ErrUnread)
		m.policies.Lock().loading["p"] = &source.Document{Key: "p"}
		m.policies.Unlock()
		synctest.Sleep(lastReload)
		if n := m.queue.Len(); n > 0 {
			t.Errorf("want the older document left alone, got %d to load", n)
		}
	})
}
