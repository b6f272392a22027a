// SPDX-License-Identifier: Apache-2.0

package run

import (
	"fmt"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/component-base/metrics/testutil"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/metrics"
)

// memoFigures are what the metrics say of a cluster's policy.
func memoFigures(t *testing.T) map[string]float64 {
	t.Helper()
	const p = "pools-0"
	got := map[string]float64{}
	add := func(name string, value float64, err error) {
		if err != nil {
			t.Fatal(err)
		}
		got[name] = value
	}
	for _, point := range []abi.Point{abi.Filter, abi.Score} {
		n, err := testutil.GetCounterMetricValue(metrics.CacheHits.WithLabelValues(p, metrics.ExtensionPoint(point)))
		add(point.String()+" hits", n, err)
		n, err = testutil.GetCounterMetricValue(metrics.MemoMisses.WithLabelValues(p, metrics.ExtensionPoint(point)))
		add(point.String()+" misses", n, err)
	}
	for _, result := range []string{"same", "different"} {
		n, err := testutil.GetCounterMetricValue(metrics.MemoAudits.WithLabelValues(p, result))
		add(result, n, err)
	}
	n, err := testutil.GetCounterMetricValue(metrics.MemoEvictions.WithLabelValues(p))
	add("evictions", n, err)
	n, err = testutil.GetGaugeMetricValue(metrics.MemoBytes.WithLabelValues(p))
	add("bytes", n, err)
	return got
}

// The metrics tell whether a memo is of use: nodes that it knew, and all that the
// guest had to be called about, however few calls that took.
func TestMemoMetrics(t *testing.T) {
	metrics.Register()
	const nodes = 300
	before := memoFigures(t)
	x := newCluster(t, settings{nodes: nodes, wasm: purePools, memo: 8, fit: true})
	now := hosttest.Now
	x.host.world.Clock = func() time.Time { return now }
	x.host.world.Sampling = 64 // each look-up is a sample
	since := func() map[string]float64 {
		x.host.world.Closing.Wait() // audits
		for _, c := range x.host.cycles.Running.all() {
			c.End()
		}
		after, got := memoFigures(t), map[string]float64{}
		for name, n := range after {
			if n != before[name] {
				got[name] = n - before[name]
			}
		}
		before = after
		return got
	}
	x.mustSchedule(hosttest.ClusterPod("a", "a1"), nodes, 1)
	first := since()
	if first["filter misses"] != nodes || first["score misses"] != nodes || first["bytes"] != float64(x.versions[0].memo.kept.bytes) {
		t.Errorf("want %d nodes unknown at first, and bytes, got %v", nodes, first)
	}
	now = now.Add(auditAtMost)
	x.mustSchedule(hosttest.ClusterPod("a", "a2"), nodes, 1)
	got := since()
	if got["same"] == 0 {
		t.Error("want audits counted")
	}
	delete(got, "same")
	if diff := cmp.Diff(map[string]float64{"filter hits": nodes, "score hits": nodes}, got); diff != "" {
		t.Errorf("all known (-want +got)\n%s", diff)
	}
	m := &x.versions[0].memo.kept
	m.limit = m.bytes // no room for another kind of pod
	x.mustSchedule(hosttest.ClusterPod("b", "b1"), nodes, 1)
	if got := since(); got["evictions"] != 1 || got["filter misses"] != nodes {
		t.Errorf("want the first kind evicted for the second, got %s", fmt.Sprint(got))
	}
}
