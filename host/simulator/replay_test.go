// SPDX-License-Identifier: Apache-2.0

package simulator

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/berth-scheduler/berth/host/record"
)

// packing is a configuration that fills the fullest node first, which stock doesn't.
const packing = `{"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration", "profiles": [{"pluginConfig": [
	{"name": "NodeResourcesFit", "args": {"scoringStrategy": {"type": "MostAllocated", "resources": [{"name": "cpu", "weight": 100}]}}}]}]}`

var began = time.Date(2026, 12, 22, 9, 0, 0, 0, time.UTC)

// past is a record that is written by hand, in which a second goes by with each step.
type past struct {
	record.Record
	now time.Time
}

func newPast() *past {
	return &past{Cluster: record.Cluster{Since: began}, now: began}
}

func (p *past) tick() time.Time {
	p.now = p.now.Add(time.Second)
	return p.now
}

// tried has a pod tried at once, with success if node isn't "".
func (p *past) tried(pod *v1.Pod, node string) {
	p.Attempts = append(p.Attempts, &record.Attempt{Time: p.tick(), Pod: pod.Namespace + "/" + pod.Name, UID: pod.UID, Node: node})
}

func replayed(t *testing.T, configuration string, r *record.Record) ([]Outcome, *Simulator) {
	t.Helper()
	s := of(t, configuration)
	got, err := s.Replay(t.Context(), r, noFailure(t))
	if err != nil {
		t.Fatal(err)
	}
	return got, s
}

// A replay has the cluster as it was: pods and nodes come and go, and a pod that doesn't fit
// is tried again later.
func TestReplay(t *testing.T) {
	p := newPast()
	before, first, second, last := pod("before", "3").Node("a").Obj(), pod("first", "3").Node("b").Obj(), pod("second", "3").Node("c").Obj(), pod("last", "4").Obj()
	old := node("c", "1").Obj()
	p.tried(first, "b")
	p.tried(second, "") // neither a nor b has room, and c is small
	grown := p.tick()
	p.tried(second, "c")
	p.tried(last, "")
	left := p.tick()
	p.Objects = []*record.Object{
		{Node: old, Until: grown}, {Pod: before, Until: left},
		{Node: node("a", "4").Obj()}, {Node: node("b", "4").Obj()}, {Node: node("c", "4").Obj()},
		{Pod: first}, {Pod: second}, {Pod: last},
	}
	got, s := replayed(t, stock, &p.Record)
	want := []Outcome{{Pod: "default/first", Node: "b"}, {Pod: "default/second", Node: "c"}, {Pod: "default/last", Node: "a"}}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("-want +got\n%s", diff)
	}
	uses, err := s.Uses()
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff([]Use{{"nodes without pods", 0}, {"% of the CPUs requested on the fullest node", 100}}, uses); diff != "" {
		t.Errorf("-want +got\n%s", diff)
	}
	if _, err := of(t, stock).Replay(t.Context(), &record.Record{}, nil); !errors.Is(err, ErrNoCluster) {
		t.Errorf("want %v, got %v", ErrNoCluster, err)
	}
}

// A record has the pods as they were a moment after its last attempt.
func TestReplayOfLateBinding(t *testing.T) {
	p, late := newPast(), pod("late", "1").Node("a").Obj()
	p.tried(late, "")
	p.Objects = []*record.Object{{Node: node("a", "4").Obj()}, {Pod: late}}
	if got, _ := replayed(t, stock, &p.Record); len(got) != 1 || got[0].Node != "a" {
		t.Errorf("want the pod placed once, got %v", got)
	}
}

// Of random records, two replays with the same configuration have no difference, and no node is
// ever fuller than it can be. Another configuration changes something.
func TestReplayRepeats(t *testing.T) {
	moved := 0
	for seed := range uint64(6) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 1))
			p := newPast()
			for i := range 10 + r.IntN(20) {
				p.Objects = append(p.Objects, &record.Object{Node: node(fmt.Sprintf("node-%02d", i), fmt.Sprint(2+r.IntN(7))).Obj()})
			}
			for i := range 60 {
				x := pod(fmt.Sprint("pod-", i), fmt.Sprint(1+r.IntN(4))).Obj()
				x.CreationTimestamp = metav1.NewTime(p.tick())
				for range r.IntN(3) {
					p.tried(x, "")
				}
				if r.IntN(4) > 0 {
					x.Spec.NodeName = fmt.Sprintf("node-%02d", r.IntN(10))
					p.tried(x, x.Spec.NodeName)
				}
				o := &record.Object{Pod: x}
				if r.IntN(3) == 0 {
					o.Until = p.now.Add(time.Duration(r.IntN(30)) * time.Second)
				}
				p.Objects = append(p.Objects, o)
			}
			got, s := replayed(t, stock, &p.Record)
			again, _ := replayed(t, stock, &p.Record)
			if diff := cmp.Diff(got, again); diff != "" {
				t.Errorf("want no difference, got\n%s", diff)
			}
			uses, err := s.Uses()
			if err != nil || uses[1].Value > 100 {
				t.Errorf("want no node with more pods than fit, got %v, %v", uses, err)
			}
			packed, _ := replayed(t, packing, &p.Record)
			if !slices.Equal(got, packed) {
				moved++
			}
		})
	}
	if moved == 0 {
		t.Error("want another configuration to place some pod elsewhere")
	}
}

// noFailure watches a replay in which no plugin may fail.
func noFailure(t testing.TB) func(*Outcome, *Verdict) {
	return func(o *Outcome, v *Verdict) {
		if v != nil && v.Failure != "" {
			t.Fatalf("pod %s: want no failure, got %s", o.Pod, v.Failure)
		}
	}
}
