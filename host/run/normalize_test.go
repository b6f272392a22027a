// SPDX-License-Identifier: Apache-2.0

package run

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework/plugins/helper"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/hosttest"
)

func scoreList(scores ...int64) fwk.NodeScoreList {
	list := make(fwk.NodeScoreList, len(scores))
	for i, s := range scores {
		list[i] = fwk.NodeScore{Name: fmt.Sprint("n", i), Score: s}
	}
	return list
}

// normalizeMax maps raw in place as for a policy that scales by the highest. It is the place of a score that
// is refused, else -1.
func normalizeMax(raw []int64, reversed bool) int {
	highest := highestOf(raw)
	if highest > math.MaxInt64 {
		return slices.Index(raw, int64(highest))
	}
	c := byHighest(raw, highest)
	if reversed {
		c = c.reversed()
	}
	c.add(make([]int64, len(raw)), raw, 1)
	return -1
}

func TestNormalizeMax(t *testing.T) {
	for name, c := range map[string]struct {
		raw, max, reversed []int64 // nil is an error
	}{
		"none":          {[]int64{}, []int64{}, []int64{}},
		"all zero":      {[]int64{0, 0}, []int64{0, 0}, []int64{100, 100}},
		"rounded down":  {[]int64{1, 2, 3}, []int64{33, 66, 100}, []int64{67, 34, 0}},
		"equal":         {[]int64{7, 7}, []int64{100, 100}, []int64{0, 0}},
		"largest":       {[]int64{math.MaxInt64, math.MaxInt64 / 2, 1}, []int64{100, 49, 0}, []int64{0, 51, 100}},
		"negative":      {[]int64{5, -1}, nil, nil},
		"all negative":  {[]int64{math.MinInt64}, nil, nil},
		"one unit more": {[]int64{math.MaxInt64/100 + 1, 1}, []int64{100, 0}, []int64{0, 100}},
	} {
		t.Run(name, func(t *testing.T) {
			for reversed, want := range map[bool][]int64{false: c.max, true: c.reversed} {
				got := slices.Clone(c.raw)
				if i := normalizeMax(got, reversed); (i < 0) != (want != nil) {
					t.Fatalf("reversed %t: got score %d refused", reversed, i)
				}
				if diff := cmp.Diff(want, got); want != nil && diff != "" {
					t.Errorf("reversed %t: -want +got\n%s", reversed, diff)
				}
			}
		})
	}
}

// In its range it is what the in-tree plugins do.
func TestNormalizeMaxAsInTree(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 500 {
		raw := make([]int64, random.IntN(20)+1)
		for i := range raw {
			raw[i] = random.Int64N(1 << random.IntN(56))
		}
		for _, reversed := range []bool{false, true} {
			list := scoreList(raw...)
			if s := helper.DefaultNormalizeScore(fwk.MaxNodeScore, reversed, list); !s.IsSuccess() {
				t.Fatal(s)
			}
			got := slices.Clone(raw)
			if i := normalizeMax(got, reversed); i >= 0 {
				t.Fatalf("score %d was refused", i)
			}
			if diff := cmp.Diff(list, scoreList(got...)); diff != "" {
				t.Fatalf("%v, reversed %t: -want +got\n%s", raw, reversed, diff)
			}
		}
	}
}

// notShown stands for the score of a node that the policy couldn't be shown.
const notShown = -1 << 40

// Scorer is a policy that gave these raw scores; nil: it doesn't score the pod.
type Scorer struct {
	Fields string
	How    string
	Raw    []int64
}

// scored begins a cycle in which the scorers' raw scores are there, and returns
// the tokens of the nodes.
func scored(t *testing.T, b *plugin, nodes []fwk.NodeInfo, scorers []Scorer) (fwk.CycleState, fwk.NodeScoreList) {
	t.Helper()
	state := framework.NewCycleState()
	cs := b.host.cycles.Begin(state, "berth", hosttest.Pod("p"), nodes)
	set := &scoreSet{scene: &cs.Scene, nodes: nodes, made: b.host.world.Clock()}
	for i, s := range scorers {
		if s.Raw != nil {
			set.add(cs.Policies[i], 0)
		}
	}
	set.recall(false, b.host.cycles.Scores.add(set))
	scorers = slices.DeleteFunc(slices.Clone(scorers), func(s Scorer) bool { return s.Raw == nil })
	for i := range set.policies {
		ps := &set.policies[i]
		for j, raw := range scorers[i].Raw {
			if ps.raw.Put(j, raw); raw == notShown {
				ps.unseen(j, nodes[j])
			}
		}
	}
	cs.scores = set
	list := make(fwk.NodeScoreList, len(nodes))
	for i, ni := range nodes {
		token, s := b.Score(context.Background(), state, cs.Pod, ni)
		if !s.IsSuccess() {
			t.Fatal(s)
		}
		list[i] = fwk.NodeScore{Name: ni.Node().Name, Score: token}
	}
	return state, list
}

func VersionsOf(t testing.TB, scorers []Scorer) []*Entry {
	entries := make([]*Entry, len(scorers))
	for i, s := range scorers {
		v := testVersion(t, fmt.Sprint("s", i), s.Fields, abi.Score)
		v.Desc.Normalize = s.How
		entries[i] = entryOf(v)
	}
	return entries
}

// Without the plugin for the remainder: round(Σ weight·score / max(W, Σ weight)) over the
// policies that score the pod.
func TestMixedScores(t *testing.T) {
	none, highest := abi.NormalizeNone, abi.NormalizeMax
	for name, c := range map[string]struct {
		weight  int64 // W
		scorers []Scorer
		want    []int64
		status  string
	}{
		"one":                    {1, []Scorer{{"", none, []int64{0, 50, 100}}}, []int64{0, 50, 100}, ""},
		"two share":              {1, []Scorer{{"", none, []int64{0, 50, 100}}, {"", none, []int64{100, 51, 0}}}, []int64{50, 51, 50}, ""},
		"weights":                {1, []Scorer{{"weight: 3", none, []int64{100, 0, 0}}, {"", none, []int64{0, 100, 0}}}, []int64{75, 25, 0}, ""},
		"below W":                {10, []Scorer{{"weight: 3", none, []int64{100, 50, 0}}, {"", none, []int64{0, 100, 0}}}, []int64{30, 25, 0}, ""},
		"one that has no say":    {1, []Scorer{{"", none, []int64{100, 0, 0}}, {"", none, nil}}, []int64{100, 0, 0}, ""},
		"one of another profile": {1, []Scorer{{"", none, []int64{100, 0, 0}}}, []int64{100, 0, 0}, ""},
		"highest":                {1, []Scorer{{"", highest, []int64{1, 2, 4}}}, []int64{25, 50, 100}, ""},
		"not shown":              {1, []Scorer{{"", highest, []int64{notShown, 2, 4}}}, []int64{0, 50, 100}, ""},
		"not shown, reversed":    {1, []Scorer{{"", abi.NormalizeReversed, []int64{notShown, 2, 4}}}, []int64{0, 50, 0}, ""},
		"out of range":           {1, []Scorer{{"", none, []int64{1, 101, 4}}}, nil, `s0: normalize_score: bad_result: node "n1": score: want 0 to 100, got 101 (normalize: none)`},
		"out of range, ignored":  {1, []Scorer{{"failurePolicy: Ignore", none, []int64{1, 101, 4}}, {"", none, []int64{10, 20, 30}}}, []int64{5, 10, 15}, ""},
		"negative":               {1, []Scorer{{"", highest, []int64{1, -1, 4}}}, nil, `s0: normalize_score: bad_result: node "n1": raw score: want at least 0`},
	} {
		t.Run(name, func(t *testing.T) {
			entries := VersionsOf(t, c.scorers)
			if name == "one of another profile" {
				entries = append(entries, entryOf(testVersion(t, "else", "match: {schedulerNames: [else]}", abi.Score)))
			}
			h, b, _ := testHost(entries...)
			h.scales = Scales{Nodes: Scale{Plugin: c.weight}}
			state, list := scored(t, b, hosttest.Numbered(3), c.scorers)
			tokens := slices.Clone(list)
			for range 2 { // it changes nothing but the list
				copy(list, tokens)
				status := b.NormalizeScore(context.Background(), state, hosttest.Pod("p"), list)
				if c.status != "" {
					if status.Code() != fwk.Error || !strings.HasPrefix(status.Message(), c.status) {
						t.Fatalf("want %q, got %v", c.status, status)
					}
					continue
				}
				if !status.IsSuccess() {
					t.Fatal(status)
				}
				if diff := cmp.Diff(scoreList(c.want...), list); diff != "" {
					t.Fatalf("-want +got\n%s", diff)
				}
			}
		})
	}
}

// In a batch the raw scores of an earlier cycle are normalised with a later
// one's. A policy that dropped out for any of the nodes has no say about all;
// scores that are too old, or of other versions, are an error, which only ends
// the batch.
func TestScoresOfEarlierCycles(t *testing.T) {
	scorers := func(a, b []int64) []Scorer {
		return []Scorer{{"", abi.NormalizeMax, a}, {"", abi.NormalizeNone, b}}
	}
	nodes := hosttest.Numbered(3)
	h, b, _ := testHost(VersionsOf(t, scorers(nil, nil))...)
	first, cached := scored(t, b, nodes, scorers([]int64{1, 2, 3}, []int64{10, 20, 30}))
	later, fresh := scored(t, b, nodes, scorers([]int64{4, 4, 4}, []int64{40, 40, 40}))
	normalize := func(state fwk.CycleState, tokens ...fwk.NodeScore) (fwk.NodeScoreList, *fwk.Status) {
		list := slices.Clone(fwk.NodeScoreList(tokens))
		return list, b.NormalizeScore(context.Background(), state, hosttest.Pod("p"), list)
	}
	want := func(what string, state fwk.CycleState, scores []int64, tokens ...fwk.NodeScore) {
		t.Helper()
		list, s := normalize(state, tokens...)
		if !s.IsSuccess() {
			t.Fatalf("%s: %v", what, s)
		}
		for i, x := range list {
			if x.Score != scores[i] {
				t.Errorf("%s: want %v, got %v", what, scores, list)
			}
		}
	}
	want("a batch", later, []int64{18, 35, 70}, cached[0], cached[1], fresh[2]) // (25+10)/2, (50+20)/2, (100+40)/2
	want("again", later, []int64{18, 35, 70}, cached[0], cached[1], fresh[2])
	StateOf(first).scores.policies[0].failed.Store(true)
	want("one dropped out", later, []int64{5, 10, 20}, cached[0], cached[1], fresh[2])
	if _, s := normalize(later, fwk.NodeScore{Name: "n0", Score: 77 << tokenBits}); s.Code() != fwk.Error {
		t.Errorf("want an unknown token refused, got %v", s)
	}
	h.cycles.Active.Store(NewActiveSet(2, VersionsOf(t, scorers(nil, nil))))
	swapped, _ := scored(t, b, nodes, scorers([]int64{1, 1, 1}, []int64{1, 1, 1}))
	if _, s := normalize(swapped, cached[0]); s.Code() != fwk.Error || !strings.Contains(s.Message(), "other policies") {
		t.Errorf("want scores of another version refused, got %v", s)
	}
}

// Scaling by a factor gives what a division gives, also just below and at each whole quotient.
func TestNormalizeMaxExact(t *testing.T) {
	const most = 1 << (fractionBits / 2)
	for _, from := range []int64{1, 1 << 20, most - 1000} {
		for highest := from; highest < from+2000; highest++ {
			given := []int64{highest}
			for q := range int64(abi.MaxScore) {
				given = append(given, q*highest/abi.MaxScore, q*highest/abi.MaxScore+1)
			}
			raw := slices.Clone(given)
			if i := normalizeMax(raw, false); i >= 0 {
				t.Fatalf("score %d was refused", i)
			}
			for i, s := range given {
				if want := s * abi.MaxScore / highest; raw[i] != want {
					t.Fatalf("%d of %d: want %d, got %d", s, highest, want, raw[i])
				}
			}
		}
	}
}

// A cycle that has scored all its nodes ends the batch before it. The next one takes the room of its scores.
func TestBatchEnds(t *testing.T) {
	nodes, ctx := hosttest.Numbered(2), context.Background()
	_, b, _ := testHost(VersionsOf(t, []Scorer{{}})...)
	cycle := func(raw ...int64) (fwk.CycleState, fwk.NodeScoreList) {
		return scored(t, b, nodes, []Scorer{{Raw: raw}})
	}
	first, old := cycle(1, 2)
	second, all := cycle(3, 4)
	if s := b.NormalizeScore(ctx, second, hosttest.Pod("p"), slices.Clone(all)); !s.IsSuccess() {
		t.Fatal(s)
	}
	third, _ := cycle(5, 6)
	for _, state := range []fwk.CycleState{first, third} {
		if s := b.NormalizeScore(ctx, state, hosttest.Pod("p"), slices.Clone(old)); !strings.Contains(s.Message(), "too old") {
			t.Errorf("want scores of a batch that is over refused, got %v", s)
		}
	}
	if s := b.NormalizeScore(ctx, third, hosttest.Pod("p"), all); !s.IsSuccess() || !cmp.Equal(scoreList(3, 4), all) {
		t.Errorf("want the scores of the last batch, got %v, %v", all, s)
	}
}
