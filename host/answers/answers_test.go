// SPDX-License-Identifier: Apache-2.0

package answers

import (
	"math"
	"math/rand/v2"
	"sync"
	"testing"
)

// Goroutines that look answers up, while others put answers and renew the views of
// neighbouring nodes, find the right one or none.
func TestTableConcurrently(t *testing.T) {
	const slots, generations = 3 * pageCells, 300
	var (
		views Versions
		show  sync.Mutex
	)
	a := New(&views, slots)
	for g := int64(1); g <= generations; g++ { // nodes change between cycles only
		verdict, score := uint32(g)%3, g<<(g%2*40)
		check := func(all bool) {
			for slot := range uint32(slots) {
				if v, ok := a.Verdict(slot, g); ok && v != verdict || all && !ok {
					t.Errorf("slot %d, generation %d: want verdict %d, got %d, %t", slot, g, verdict, v, ok)
				}
				if s, ok := a.Score(slot, g); ok && s != score || all && ok != (verdict == 0) {
					t.Errorf("slot %d, generation %d: want score %d, got %d, %t", slot, g, score, s, ok)
				}
			}
		}
		var wg sync.WaitGroup
		for part := range uint32(2) {
			wg.Go(func() { check(false) })
			wg.Go(func() {
				for slot := part; slot < slots; slot += 2 {
					show.Lock()
					version := views.Show(slot, g, WhollyChanged)
					show.Unlock()
					a.PutVerdict(slot, version, verdict, g%5 != 0)
					a.PutScore(slot, version, score)
				}
			})
		}
		wg.Wait()
		check(true)
	}
}

// An answer holds exactly as long as the view that it is about, whatever happens to other nodes.
// A static verdict holds beyond changes of the load.
func TestTable(t *testing.T) {
	type node struct {
		generation, score    int64
		version              uint64
		verdict              uint32
		hasVerdict, hasScore bool
		static               bool
	}
	var (
		views Versions
		nodes [pageCells + 3]node
	)
	a, random := New(&views, len(nodes)), rand.New(rand.NewPCG(1, 2))
	const firstLarge = 1<<(32-flagBits) - isSmall
	scores := []int64{0, 1, 100, firstLarge - 1, firstLarge, -1, math.MaxInt64, math.MinInt64}
	for step := range int64(5000) {
		slot := random.Uint32N(uint32(len(nodes)))
		switch n, what := &nodes[slot], random.IntN(5); {
		case what == 0 || n.version == 0:
			old := n.version
			*n = node{generation: step + 1, version: views.Show(slot, step+1, WhollyChanged)}
			if a.PutVerdict(slot, old, 1, false) {
				t.Fatalf("step %d: want no answer taken about an old view", step)
			}
		case what == 1:
			n.generation = step + 1
			if _, ok := a.Verdict(slot, n.generation); ok {
				t.Fatalf("step %d: want no answer until it is known that the view is the same", step)
			}
			views.Show(slot, n.generation, Unchanged)
		case what == 4:
			was := *n
			*n = node{generation: step + 1, version: views.Show(slot, step+1, LoadChanged)}
			if was.static {
				n.verdict, n.hasVerdict, n.static = was.verdict, true, true
			}
		case what == 2:
			n.static = random.IntN(2) == 0
			n.verdict, n.hasVerdict = random.Uint32N(3)*(maxBytes/verdictBytes+8), true
			if a.PutVerdict(slot, n.version, n.verdict, n.static); n.verdict != 0 {
				n.score, n.hasScore = 0, false
			}
		case n.verdict != 0:
			if a.PutScore(slot, n.version, 1) {
				t.Fatalf("step %d: want no score kept of a rejected node", step)
			}
		default:
			n.score, n.hasScore = scores[random.IntN(len(scores))], true
			a.PutScore(slot, n.version, n.score)
		}
		for i, want := range nodes {
			got, slot := want, uint32(i)
			got.verdict, got.hasVerdict = a.Verdict(slot, want.generation)
			if got.score, got.hasScore = a.Score(slot, want.generation); got != want {
				t.Fatalf("step %d, slot %d: want %+v, got %+v", step, slot, want, got)
			}
			stale := []Stale{{0, want.generation}}
			if want.hasScore && step%2 == 0 {
				stale = nil
			}
			var list Scores
			missing := []bool{false}
			list.Recall(make([]uint32, 1), a, []uint32{slot}, stale, missing)
			if score, ok := list.At(0); score != want.score || ok != want.hasScore || missing[0] == ok {
				t.Fatalf("step %d, slot %d: want %+v recalled, got %d, %t", step, slot, want, score, ok)
			}
		}
	}
}

func TestTableRoom(t *testing.T) {
	var views Versions
	a, room := New(&views, 10), 0
	if a.PutVerdict(pageCells, views.Show(pageCells, 1, WhollyChanged), 1, false) || a.Has(pageCells) {
		t.Error("want no room behind the last page")
	}
	a.Take = func(bytes int) bool { return bytes <= room }
	version := views.Show(0, 2, WhollyChanged)
	if a.PutScore(0, version, 1) || a.Has(0) {
		t.Error("want nothing kept where no page may be made")
	}
	if room = PageBytes; a.PutScore(0, version, -1) || !a.PutScore(0, version, 1) {
		t.Error("want room for a small score only")
	}
}
