// SPDX-License-Identifier: Apache-2.0

package conformance

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"
	st "k8s.io/kubernetes/pkg/scheduler/testing"

	"github.com/berth-scheduler/berth/host"
)

// testBatching checks signatures, and raw scores of earlier cycles.
func testBatching(t *testing.T, e Engine) {
	w := e.NewWorld(t, Setting{})
	w.AddNodes(node("n1", "a", 4), node("n2", "b", 4), node("n3", "c", 8))
	w.Load(
		Policy{Name: "pure", Module: goGuest(t, chameleonPure), Config: "{score: free}", Fields: inNamespace("pure")},
		Policy{Name: "impure", Module: goGuest(t, chameleon), Fields: inNamespace("impure")},
		Policy{Name: "stateful", Module: goGuest(t, stateful), Fields: inNamespace("stateful")},
		Policy{Name: "suspended", Module: goGuest(t, stateful), Fields: "suspend: true\n" + inNamespace("suspended")},
	)
	base := func(name string) *st.PodWrapper {
		return pod(name).Namespace("pure").Label("app", "web").Req(map[v1.ResourceName]string{"cpu": "1"})
	}
	t.Run("signatures", func(t *testing.T) {
		want := w.sign(base("a"))
		if want == nil {
			t.Fatal("want a pod of a pure policy signed")
		}
		for name, c := range map[string]struct {
			pod   *st.PodWrapper
			equal bool
		}{
			"another name and UID": {base("b").UID("other").CreationTimestamp(metav1.Now()), true},
			"assigned":             {base("a").Node("n1"), true},
			"status":               {base("a").StartTime(metav1.Now()), true},
			"a label":              {base("a").Label("tier", "x"), false},
			"a label's value":      {base("a").Label("app", "db"), false},
			"an annotation":        {base("a").Annotation("note", "x"), false},
			"a request":            {base("a").Req(map[v1.ResourceName]string{"cpu": "2"}), false},
			"priority":             {base("a").Priority(7), false},
			"namespace":            {base("a").Namespace("elsewhere"), false},
		} {
			if got := w.sign(c.pod); bytes.Equal(got, want) != c.equal {
				t.Errorf("%s: want equal %t, got %s and %s", name, c.equal, want, got)
			}
		}
		for ns, signed := range map[string]bool{"impure": false, "stateful": false, "suspended": true, "unmatched": true} {
			if got := w.sign(pod("a").Namespace(ns)); (got != nil) != signed {
				t.Errorf("%s: want signed %t, got %q", ns, signed, got)
			}
		}
	})
	t.Run("a policy's own say", func(t *testing.T) {
		w := e.NewWorld(t, Setting{}) // among the idle policies above, a new version would rest and answer late
		say := func(how, failure string) Policy {
			return Policy{Name: "signer", Module: goGuest(t, signer), Config: "{how: " + how + "}", Fields: "failurePolicy: " + failure + "\n" + inNamespace("signed")}
		}
		p := pod("a").Namespace("signed")
		var name string
		order := 0
		signed := func(how string) (signature []byte) {
			w.Eventually(how+" is signed", func() bool { // on a busy machine the queue may not wait for the answer
				policy := say(how, "Fail")
				order++
				policy.Fields = fmt.Sprintf("order: %d\n%s", order, policy.Fields) // a new version is asked at once again
				name = w.Load(policy)
				signature = w.sign(p)
				return signature != nil
			})
			return signature
		}
		plain := signed("nothing")
		if calls := int(w.calls(name, "sign_pod")); calls < 1 || calls > order {
			t.Errorf("want the policy asked once in each of %d tries at most, got %d calls", order, calls)
		}
		if one, two := signed("one"), signed("two"); bytes.Equal(one, plain) || bytes.Equal(one, two) {
			t.Errorf("want keys to tell pods apart, got %q, %q, %q", plain, one, two)
		}
		if got := len(signed("long")); got > len(plain)+200 {
			t.Errorf("want little of a long key kept in the queue, got %d bytes instead of %d", got, len(plain))
		}
		for _, how := range []string{"refuse", "panic"} {
			for _, failure := range []string{"Fail", "Ignore"} {
				w.Load(say(how, failure))
				if got := w.sign(p); got != nil {
					t.Errorf("%s, %s: want it not signed, got %q", how, failure, got)
				}
			}
		}
		w.Eventually("both traps are counted", func() bool { return w.faults(name, "sign_pod", "trap") == 2 })
		long := pod("long").Namespace("signed").Annotation("long", strings.Repeat("x", 200<<10))
		byHand := func(mode int) Policy {
			return Policy{Name: "signer", Module: handmadeGuest(t, "queue"), Config: fmt.Sprintf("{mode: %d}", mode)}
		}
		for _, c := range []struct {
			policy Policy
			cause  string
		}{{say("loop", ""), "fuel"}, {say("memory", ""), "fuel"}, {byHand(0), "bad_result"}, {byHand(2), "memory"}} { // what memory it takes is paid for
			for _, failure := range []string{"Fail", "Ignore"} {
				before := w.faults(name, "sign_pod", c.cause)
				c.policy.Fields = "failurePolicy: " + failure + "\n" + inNamespace("signed")
				w.Load(c.policy)
				if got := w.sign(long); got != nil {
					t.Errorf("%s, %s: want it not signed, got %q", c.policy.Config, failure, got)
				}
				w.Eventually("a fault of cause "+c.cause+" is counted", func() bool { return w.faults(name, "sign_pod", c.cause) == before+1 })
			}
		}
	})
	t.Run("scores of an earlier cycle", func(t *testing.T) {
		want := w.Evaluate(base("p0").Obj())
		// As in a batch: cached raw scores of n1 and n2, a fresh one of n3.
		first, second := w.Filter(base("p1").Obj(), 0), w.Filter(base("p2").Obj(), 0)
		var scores []fwk.NodePluginScores
		for _, a := range []*Attempt{first, second} {
			if s := a.fw.RunPreScorePlugins(w.ctx, a.State, a.Pod, a.feasible); !s.IsSuccess() {
				t.Fatal(describe(s))
			}
			for _, ni := range a.feasible {
				if (ni.Node().Name == "n3") == (a == first) {
					continue
				}
				raw, s := a.fw.RunRawScorePlugins(w.ctx, a.State, a.Pod, ni)
				if !s.IsSuccess() {
					t.Fatal(describe(s))
				}
				scores = append(scores, fwk.NodePluginScores{Name: ni.Node().Name, RawScores: raw})
			}
		}
		for range 2 { // it is pure
			if s := second.fw.NormalizeScores(w.ctx, second.State, second.Pod, scores); !s.IsSuccess() {
				t.Fatal(describe(s))
			}
			got := map[string]int64{}
			for _, s := range scores {
				got[s.Name] = s.Scores[0].Score
			}
			if diff := cmp.Diff(want.Scores, got); diff != "" {
				t.Errorf("-want +got\n%s", diff)
			}
		}
		scores[0].RawScores = []fwk.PluginScore{{Name: host.Name, Score: 1 << 40}}
		if s := second.fw.NormalizeScores(w.ctx, second.State, second.Pod, scores); s.Code() != fwk.Error {
			t.Errorf("want a raw score that nobody knows to be an error, got %q", describe(s))
		}
	})
	t.Run("scores of another version", func(t *testing.T) {
		old := w.Filter(base("p3").Obj(), 0)
		old.fw.RunPreScorePlugins(w.ctx, old.State, old.Pod, old.feasible)
		raw, s := old.fw.RunRawScorePlugins(w.ctx, old.State, old.Pod, old.feasible[0])
		if !s.IsSuccess() {
			t.Fatal(describe(s))
		}
		w.Load(Policy{Name: "pure", Module: goGuest(t, chameleonPure), Config: "{score: value, value: 5}", Fields: inNamespace("pure")})
		fresh := w.Filter(base("p4").Obj(), 0)
		fresh.fw.RunPreScorePlugins(w.ctx, fresh.State, fresh.Pod, fresh.feasible)
		mixed := []fwk.NodePluginScores{{Name: old.feasible[0].Node().Name, RawScores: raw}}
		if s := fresh.fw.NormalizeScores(w.ctx, fresh.State, fresh.Pod, mixed); s.Code() != fwk.Error {
			t.Errorf("want versions not mixed, got %q with %v", describe(s), mixed)
		}
	})
}

// testBatch has pods of one template scheduled in batches, by scores of the cycle before: they
// must go where the policy's scores say. The framework looks for another node in the
// list of the last cycle when the chosen one is full, and else scores that one again
// and normalizes it with the others' old scores.
func testBatch(t *testing.T, e Engine) {
	for name, c := range map[string]struct {
		cpus int // of a node; a pod takes one
		want []string
	}{
		"full nodes":      {1, []string{"n3", "n4", "n2", "n5", "n1"}},
		"nodes with room": {2, []string{"n3", "n3", "n4", "n4", "n2"}},
	} {
		t.Run(name, func(t *testing.T) {
			// On a busy machine the next pod may come when the scores are too old.
			for try := 1; batch(t, e, c.cpus, c.want) == 0; try++ {
				if try == 5 {
					t.Fatal("want pods scheduled in batches, got none")
				}
			}
		})
	}
}

// testOldSignatures has two tenants' pods signed before there is a policy. One of them must not get the other's scores.
func testOldSignatures(t *testing.T, e Engine) {
	for _, removed := range []bool{false, true} { // during the attempt
		w := e.NewWorld(t, Setting{Fit: true, Exact: true})
		w.AddNodes(node("n1", "a", 1), node("n2", "a", 1), node("n3", "a", 1))
		evil, victim := pod("p").Namespace("evil").Req(cpus(1)).Obj(), pod("p").Req(cpus(1)).Obj()
		f := w.framework(evil)
		first, second := f.SignPod(w.ctx, evil), f.SignPod(w.ctx, victim)
		w.Load(Policy{Name: "pure", Module: goGuest(t, chameleonPure), Config: "{values: {n1: 10, n2: 50, n3: 90}}", Fields: inNamespace("evil")})
		attempt := w.Filter(evil, 0)
		if removed {
			w.Remove("pure")
		}
		f.GetNodeHint(w.ctx, evil, first, attempt.State, 1)
		f.StoreScheduleResults(w.ctx, first, "", "n3", ranking{}, 1)
		w.AddPods(pod("placed").Node("n3").Req(cpus(1)).Obj())
		if hint := f.GetNodeHint(w.ctx, victim, second, w.Filter(victim, 0).State, 2); hint != "" {
			t.Errorf("policy removed %t: want no node of another tenant's ranking, got %s", removed, hint)
		}
	}
}

// testIgnoredRanking has a placed pod make a policy fail. The next pod must not be placed without it in silence.
func testIgnoredRanking(t *testing.T, e Engine) {
	for _, c := range []struct{ before, between, want string }{{want: "n2"}, {before: "score"}, {between: "score"}} {
		w := e.NewWorld(t, Setting{Fit: true, Exact: true})
		w.AddNodes(node("n1", "a", 1), node("n2", "a", 1), node("n3", "a", 1))
		w.AddPods(pod("before").Namespace("evil").Label("poison", c.before).Node("n1").Obj())
		w.Load(Policy{Name: "pure", Module: goGuest(t, brittlePure), Fields: "failurePolicy: Ignore"})
		p := pod("p").Req(cpus(1))
		f, signature, first := w.framework(p.Obj()), w.sign(p), w.Filter(p.Obj(), 0)
		f.GetNodeHint(w.ctx, p.Obj(), signature, first.State, 1)
		f.RunPreScorePlugins(w.ctx, first.State, p.Obj(), first.feasible)
		scores, _ := f.RunScorePlugins(w.ctx, first.State, p.Obj(), first.feasible)
		next := slices.DeleteFunc(scores, func(s fwk.NodePluginScores) bool { return s.Name != "n2" })
		placed := pod("between").Namespace("evil").Label("poison", c.between).Node("n3")
		if c.between == "" { // else the node has room, and is scored again
			placed.Req(cpus(1))
		}
		w.AddPods(placed.Obj())
		second := w.Filter(p.Obj(), 0)
		f.StoreScheduleResults(w.ctx, signature, "", "n3", framework.NewSortedScoredNodes(next), 1) // only now: a ranking lasts half a second
		if got := f.GetNodeHint(w.ctx, p.Obj(), signature, second.State, 2); got != c.want {
			t.Errorf("%+v: got the next node %q", c, got)
		}
	}
}

// ranking has the node n2 next.
type ranking struct{ framework.SortedScoredNodes }

func (ranking) Len() int                  { return 1 }
func (ranking) Pop() fwk.NodePluginScores { return fwk.NodePluginScores{Name: "n2"} }

// batch schedules a pod for each of the nodes that are wanted, in a world of its own,
// and returns how many were placed by the scores of another.
func batch(t *testing.T, e Engine, cpus int, want []string) int64 {
	t.Helper()
	var nodes []*v1.Node
	for i := range 5 {
		nodes = append(nodes, node(fmt.Sprint("n", i+1), "a", cpus))
	}
	w := e.NewWorld(t, Setting{Run: true, Fit: true, Exact: true, Objects: objects(nodes...)})
	w.Load(Policy{Name: "pure", Module: goGuest(t, chameleonPure), Config: "{values: {n1: 10, n2: 50, n3: 90, n4: 70, n5: 30}}"})
	var pods []*v1.Pod
	for i := range want {
		pods = append(pods, admitted(t, pod(fmt.Sprint("p", i)).Req(map[v1.ResourceName]string{"cpu": "1"}).Obj()))
	}
	w.Create(pods...)
	var got []string
	for _, p := range pods {
		got = append(got, w.Bound(p))
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("-want +got\n%s", diff)
	}
	return w.Scheduler.Profiles[profile].(interface{ TotalBatchedPods() int64 }).TotalBatchedPods()
}

func (w *World) sign(p *st.PodWrapper) fwk.PodSignature {
	return w.framework(p.Obj()).SignPod(w.ctx, p.Obj())
}
