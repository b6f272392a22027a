// SPDX-License-Identifier: Apache-2.0

package metrics

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/component-base/metrics"
	"k8s.io/component-base/metrics/legacyregistry"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/hosttest/reference"
)

// use gives every metric a series, so that the registry shows it.
func use() {
	Register()
	Register() // as a second scheduler of the process does
	ModuleLoads.WithLabelValues("hit").Inc()
	const p = "touched"
	for _, v := range []*metrics.CounterVec{Instances, ViewsEncoded, ViewBytes, BudgetViolations, MemoEvictions} {
		v.WithLabelValues(p).Inc()
	}
	for _, v := range []*metrics.CounterVec{Calls, Fuel, CacheHits, MemoMisses, MemoAudits, Swaps, Evictions, ShadowPods} {
		v.WithLabelValues(p, "x").Inc()
	}
	for _, v := range []*metrics.CounterVec{Verdicts, Faults} {
		v.WithLabelValues(p, "x", "y").Inc()
	}
	CallSeconds.WithLabelValues(p, "x").Observe(1)
	LiveVersions.WithLabelValues(p).Set(1)
	GuestMemory.WithLabelValues(p).Set(1)
	MemoBytes.WithLabelValues(p).Set(1)
	State.WithLabelValues(p, "x").Set(1)
	DataSetAge.WithLabelValues(p, "x").Set(1)
	PolicyEvents.WithLabelValues(p, "x").Inc()
	BoundWithout.WithLabelValues(p).Inc()
	Limits.WithLabelValues(p, "x").Inc()
	AddOwn(p, "x", 1)
	SetOwn(p, "x", 1)
	Waiting.WithLabelValues().Set(1)
	LostPlacements.WithLabelValues(AlreadyBound).Inc()
}

// The metrics page lists exactly the metrics that there are, with their help.
func TestDocumented(t *testing.T) {
	use()
	families, err := legacyregistry.DefaultGatherer.Gather()
	if err != nil {
		t.Fatal(err)
	}
	var want []string
	for _, f := range families {
		if strings.HasPrefix(f.GetName(), subsystem+"_") {
			help := strings.TrimPrefix(f.GetHelp(), "[ALPHA] ")
			want = append(want, fmt.Sprintf("| `%s` | %s |", f.GetName(), help))
		}
	}
	slices.Sort(want)
	reference.Compare(t, "../../docs/metrics.md", "metrics", "| Metric | Meaning |\n|---|---|\n"+strings.Join(want, "\n")+"\n")
}

// A policy may have so many metrics of its own, until it is gone.
func TestOwn(t *testing.T) {
	ask := func(policy string, names ...string) (may []bool) {
		for _, n := range names {
			may = append(may, MayOwn(policy, n, 2))
		}
		return may
	}
	for _, c := range []struct {
		policy string
		names  []string
		want   []bool
	}{
		{"many", []string{"a", "b", "c", "a"}, []bool{true, true, false, true}},
		{"other", []string{"c"}, []bool{true}},
	} {
		if diff := cmp.Diff(c.want, ask(c.policy, c.names...)); diff != "" {
			t.Errorf("%s: -want +got\n%s", c.policy, diff)
		}
	}
	Forget("many")
	if !MayOwn("many", "c", 2) {
		t.Error("want a policy that is gone forgotten")
	}
}

// Forget drops a policy's series and no other's.
func TestForget(t *testing.T) {
	use()
	Calls.WithLabelValues("gone", "filter").Inc()
	Forget("gone")
	families, err := legacyregistry.DefaultGatherer.Gather()
	if err != nil {
		t.Fatal(err)
	}
	kept := false
	for _, f := range families {
		for _, m := range f.GetMetric() {
			for _, l := range m.GetLabel() {
				if l.GetName() == "policy" && l.GetValue() == "gone" {
					t.Errorf("%s still has a series of the policy", f.GetName())
				}
				kept = kept || l.GetValue() == "touched"
			}
		}
	}
	if !kept {
		t.Error("the other policy's series are gone")
	}
}

// A scrape shows all that accounts have counted, and nothing of a policy that is gone.
func TestAccount(t *testing.T) {
	Register()
	defer Forget("counted")
	a, gone := &Account{Policy: "counted"}, &Account{Policy: "late"}
	const calls = 100 // more than an entry holds
	for range calls {
		for _, a := range []*Account{a, gone} {
			a.Called(abi.Filter, time.Second, 3)
			a.Answered(abi.Filter, &[abi.Pending + 1]uint64{abi.Success: 1, abi.Unschedulable: 4}, true)
			a.LookedUp(abi.Filter, 7)
			a.Viewed(2, 9)
		}
	}
	Forget("late")
	a.Viewed(2*calls, 9*calls) // after it was settled
	families, err := legacyregistry.DefaultGatherer.Gather()
	if err != nil {
		t.Fatal(err)
	}
	got := map[string]float64{}
	for _, f := range families {
		for _, m := range f.GetMetric() {
			for _, l := range m.GetLabel() {
				if l.GetValue() == "counted" || l.GetValue() == "late" {
					got[f.GetName()] += (m.GetCounter().GetValue() + m.GetHistogram().GetSampleSum()) / calls
				}
			}
		}
	}
	want := map[string]float64{
		"berth_calls_total": 1, "berth_call_duration_seconds": 1, "berth_fuel_total": 3, "berth_verdicts_total": 5,
		"berth_memo_misses_total": 5, "berth_cache_hits_total": 7, "berth_views_encoded_total": 4, "berth_view_bytes_total": 18,
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("per call (-want +got)\n%s", diff)
	}
}
