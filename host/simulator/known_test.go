// SPDX-License-Identifier: Apache-2.0

package simulator

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	st "k8s.io/kubernetes/pkg/scheduler/testing"

	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/record"
)

// A policy that filters and scores, how it is declared pure, and the label that it compares.
const (
	pools = "../run/testdata/pools"
	pure  = "-X main.pure=yes"
	pool  = "example.com/pool"
)

// Each decision of a replay has the reasons and scores that the plugins give when all are asked anew.
func TestKnownChangesNothing(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	p := newPast()
	for i := range 30 {
		name := fmt.Sprintf("node-%02d", i)
		n := node(name, fmt.Sprint(2+r.IntN(6))).Label("zone", fmt.Sprint(i%3)).Label(pool, fmt.Sprint(r.IntN(5)/4))
		if r.IntN(3) == 0 {
			n.Taints([]v1.Taint{{Key: "slow", Effect: v1.TaintEffectPreferNoSchedule}})
		}
		if r.IntN(2) == 0 {
			n.Images(map[string]int64{"large:1": 900 << 20})
		}
		o := &record.Object{Node: n.Obj()}
		if i%5 == 0 {
			o.Until = began.Add(time.Duration(10+r.IntN(100)) * time.Second)
		}
		p.Objects = append(p.Objects, o)
	}
	pods := map[string]*v1.Pod{}
	for i := range 200 {
		kind := r.IntN(7)
		x := pod(fmt.Sprint("pod-", i), fmt.Sprint(3+kind, "00m")).Label(pool, "0").Label(fmt.Sprint("kind-", kind), "")
		switch kind {
		case 0:
			x.Container("large:1")
		case 1:
			x.HostPort(80)
		case 2:
			x.SpreadConstraint(1, "zone", v1.ScheduleAnyway, st.MakeLabelSelector().Exists("kind-2").Obj(), nil, nil, nil, nil)
		case 3: // which changes the answers for other pods about nodes that didn't change
			x.PodAntiAffinityExists("kind-4", "zone", st.PodAntiAffinityWithRequiredReq)
		case 5:
			x.PodAffinityExists("kind-6", "zone", st.PodAffinityWithPreferredReq)
		}
		pods["default/"+x.Obj().Name] = x.Obj()
		p.tried(x.Obj(), "")
		p.Objects = append(p.Objects, &record.Object{Pod: x.Obj(), Until: p.now.Add(time.Duration(1+r.IntN(100)) * time.Second)})
	}
	for name, configuration := range map[string]string{"stock": stock, "packing": packing, "policy": withPolicy(t, pools, pure)} {
		s := of(t, configuration)
		_, err := s.Replay(t.Context(), &p.Record, func(o *Outcome, v *Verdict) {
			got := v.Explain()
			want, err := s.Decide(t.Context(), pods[o.Pod])
			if diff := cmp.Diff(want, got); err != nil || got.Failure != "" || diff != "" {
				t.Fatalf("%s: %v, failure %q, -anew +replayed\n%s", name, err, got.Failure, diff)
			}
		})
		if err != nil || len(s.known.rows) != 7 {
			t.Errorf("%s: want answers kept for 7 kinds of pods, got %d, %v", name, len(s.known.rows), err)
		}
	}
}

// No key is made of a quantity of 100,000 digits, which takes seconds to print.
func TestKnownManyDigits(t *testing.T) {
	if row := new(known).rowOf(pod("p", "1234567890123456789012e99999").Obj(), nil, hosttest.Nodes("n")); row != nil {
		t.Errorf("want nothing kept for such a pod, got %v", row)
	}
}
