// SPDX-License-Identifier: Apache-2.0

package world

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/hosttest"
)

func TestState(t *testing.T) {
	start := time.Unix(1000, 0)
	var s policyState
	put := func(key, text string, ttl, after time.Duration) bool {
		t.Helper()
		var record []byte
		if text != "" {
			record = []byte(text)
		}
		changed, err := s.Put("p", key, record, ttl, start.Add(after), abi.MaxStateBytes)
		if err != nil {
			t.Fatal(err)
		}
		return changed
	}
	get := func(key string, after time.Duration) string { return string(s.get("p", key, start.Add(after))) }

	version := func() uint64 {
		if k := s.of("p"); k != nil {
			return k.version
		}
		return 0
	}
	if put("a", "", 0, 0) || version() != 0 {
		t.Error("forgetting what isn't kept: want nothing changed")
	}
	if !put("a", "1", 0, 0) || put("a", "1", 0, 0) || !put("a", "2", 0, 0) {
		t.Error("want a change told, and only a change")
	}
	if !put("b", "x", time.Hour, 0) || get("b", time.Hour-1) != "x" || get("b", time.Hour) != "" {
		t.Error("want b kept for an hour")
	}
	if get("a", 1000*time.Hour) != "2" || get("none", 0) != "" || s.get("other", "a", start) != nil {
		t.Error("want a kept for ever, and policies apart")
	}
	before := version()
	if !put("a", "", 0, 2*time.Hour) || get("a", 0) != "" {
		t.Error("want a forgotten")
	}
	if k := s.of("p"); len(k.keys) != 0 || k.bytes != 0 || version() != before+2 {
		t.Errorf("want nothing left and two changes more, got %+v", k)
	}
	s.Drop("p")
	s.Drop("p")
	if s.of("p") != nil {
		t.Error("want the policy forgotten")
	}
}

// A policy's state is bounded; what doesn't fit is refused, which the log says
// once, and what was there stays.
func TestStateFull(t *testing.T) {
	var s policyState
	now := time.Unix(1000, 0)
	half := []byte(strings.Repeat("x", abi.MaxStateBytes/2-1))
	for _, key := range []string{"a", "b"} {
		if _, err := s.Put("p", key, half, 0, now, abi.MaxStateBytes); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := s.Put("p", "c", []byte("x"), 0, now, abi.MaxStateBytes); err == nil || !strings.Contains(err.Error(), "want at most 1048576 bytes in all, got 1048578") {
		t.Errorf("want the limit and what was wanted, got %v", err)
	}
	if changed, err := s.Put("p", "c", []byte("x"), 0, now, abi.MaxStateBytes); changed || err != nil {
		t.Errorf("again: want it refused in silence, got %t, %v", changed, err)
	}
	if _, err := s.Put("p", "a", half, 0, now, abi.MaxStateBytes); err != nil {
		t.Errorf("in another's place: want it kept, got %v", err)
	}
	if _, err := s.Put("p", "c", []byte("x"), 0, now, abi.MaxStateBytes); err == nil {
		t.Error("after a value was taken: want it said again")
	}
	if _, err := s.Put("other", "b", half, 0, now, 1000); err == nil || !strings.Contains(err.Error(), "want at most 1000 bytes in all") {
		t.Errorf("want what its policy.yaml says, got %v", err)
	}
	if s.get("p", "c", now) != nil || len(s.get("p", "b", now)) != len(half) {
		t.Error("want what was kept, and nothing else")
	}
}

// Values that expire by themselves are told, each once; the timer follows what is
// put later and what goes earlier.
func TestStateExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		var mu sync.Mutex
		var told []time.Duration
		s := policyState{expired: func(string) {
			mu.Lock()
			defer mu.Unlock()
			told = append(told, time.Since(start))
		}}
		put := func(key string, ttl time.Duration) {
			if _, err := s.Put("p", key, []byte(key), ttl, time.Now(), abi.MaxStateBytes); err != nil {
				t.Error(err)
			}
		}
		put("long", 10*time.Second)
		put("short", time.Second)
		put("again", 2*time.Second)
		put("never", 0)
		time.Sleep(1500 * time.Millisecond)
		put("again", 4*time.Second)
		synctest.Sleep(20 * time.Second)
		want := []time.Duration{time.Second, 5500 * time.Millisecond, 10 * time.Second}
		if diff := cmp.Diff(want, told); diff != "" {
			t.Errorf("-want +got\n%s", diff)
		}
		put("dropped", time.Second)
		s.Drop("p")
		synctest.Sleep(2 * time.Second)
		if len(told) != len(want) {
			t.Error("want nothing told of a policy that is gone")
		}
	})
}

// The values that expire are known in their order, whatever was put over them and
// taken away: a call may put 256, and no policy's waits for all keys of another's.
func TestStateEnds(t *testing.T) {
	var s policyState
	now := time.Unix(1000, 0)
	r := rand.New(rand.NewPCG(1, 2))
	for range 5000 {
		var record []byte
		if r.IntN(4) > 0 {
			record = []byte("x")
		}
		now = now.Add(time.Duration(r.IntN(3)))
		if _, err := s.Put("p", fmt.Sprint(r.IntN(100)), record, time.Duration(r.IntN(50)), now, abi.MaxStateBytes); err != nil {
			t.Fatal(err)
		}
		s.checkEnds(t)
	}
	s.Drop("p")
}

// With one lock for all, this test would hang.
func TestStatesLockedApart(t *testing.T) {
	s, now := &policyState{}, time.Now()
	for _, policy := range []string{"busy", "other"} {
		if _, err := s.Put(policy, "k", []byte("v"), 0, now, 100); err != nil || string(s.get(policy, "k", now)) != "v" {
			t.Errorf("%s: want the value kept, got %v", policy, err)
		}
		s.of(policy).mu.Lock()
	}
}

func (s *policyState) checkEnds(t *testing.T) {
	t.Helper()
	if k := s.of("p"); k != nil {
		k.mu.Lock() // timers run, too
		defer k.mu.Unlock()
		expiring := 0
		for key, v := range k.keys {
			if v.expires.IsZero() {
				continue
			}
			if expiring++; v.key != key || k.ends[v.place] != v || v.expires.Before(k.ends[0].expires) {
				t.Fatalf("%s: want it in its place, and none before the first, got %+v", key, v)
			}
		}
		if len(k.ends) != expiring {
			t.Fatalf("want %d that expire, got %d", expiring, len(k.ends))
		}
	}
}

func TestKeepState(t *testing.T) {
	c := testClient(t, "p", "")
	var said []string
	c.Log = func(_ string, _ uint32, line string) { said = append(said, line) }
	w, _ := testWorld(nil)
	c.Desc.Intents = []string{abi.IntentState}
	a := &Asking{World: w, Client: c, Point: abi.PreFilter}
	keep := func(tree map[string]any) {
		t.Helper()
		if err := a.CarryOut(&guest.Result{Intents: []guest.Intent{{Kind: abi.IntentState, Value: hosttest.Value(t, tree)}}}); err != nil {
			t.Fatal(err)
		}
	}
	read := func() any {
		t.Helper()
		tree, _ := (&Reading{World: w, Client: c}).treeOf(t, abi.ReadState, "k")
		return tree
	}
	kept := map[string]any{"n": int64(1), "list": []any{"a", 1.5}}
	keep(map[string]any{"key": "k", "value": kept, "ttl_ns": int64(0)})
	if diff := cmp.Diff(any(kept), read()); diff != "" {
		t.Errorf("kept (-want +got):\n%s", diff)
	}
	keep(map[string]any{"key": "k\x00more", "value": "odd"})
	if tree, _ := (&Reading{World: w, Client: c}).treeOf(t, abi.ReadState, "k\x00more"); tree != "odd" {
		t.Errorf("a key with any bytes: want its value, got %v", tree)
	}
	// Another version of the policy has it.
	next := testClient(t, "p", "")
	if tree, _ := (&Reading{World: w, Client: next}).treeOf(t, abi.ReadState, "k"); tree == nil {
		t.Error("want the state to survive a swap")
	}
	keep(map[string]any{"key": "k", "value": nil})
	if read() != nil {
		t.Error("want null to forget")
	}
	for _, key := range []string{"", strings.Repeat("k", abi.MaxStateKeyBytes+1)} {
		said = nil
		keep(map[string]any{"key": key, "value": int64(1)})
		if len(said) != 1 || !strings.Contains(said[0], "want 1 to 512 bytes") {
			t.Errorf("key of %d bytes: want it refused, got %q", len(key), said)
		}
	}
	keep(map[string]any{"key": "k", "value": int64(1)})
	c.Orphan()
	keep(map[string]any{"key": "k", "value": int64(2)})
	if tree, _ := (&Reading{World: w, Client: next}).treeOf(t, abi.ReadState, "k"); tree != int64(1) || read() != nil {
		t.Errorf("want a namesake's value neither changed nor read, got %v and %v", tree, read())
	}
}

// A namespace can't use up what a policy may keep for all.
func TestStateShares(t *testing.T) {
	s, now := &policyState{}, time.Unix(1000, 0)
	fill := func(namespace string) (kept int) {
		for i := range 100 {
			if changed, _ := s.putFor(namespace, "p", fmt.Sprint(namespace, i), []byte("12345"), time.Minute, now, 700); changed {
				kept++
			}
		}
		return kept
	}
	if greedy, other := fill("aaa"), fill("bbb"); greedy > 55 || other < 10 {
		t.Errorf("want room left for another, got %d and %d values", greedy, other)
	}
	now = now.Add(time.Hour)
	if again := fill("bbb"); again < 40 {
		t.Errorf("want what expired free again, got %d values", again)
	}
}

// A namespace can still change what it has, however much another one has taken since.
func TestStateStaysWritable(t *testing.T) {
	s, now := &policyState{}, time.Unix(1000, 0)
	put := func(namespace string, i int, value string) bool {
		changed, _ := s.putFor(namespace, "p", fmt.Sprintf("%s%02d", namespace, i), []byte(value), 0, now, 1000)
		return changed
	}
	for i := range 50 {
		put("aaa", i, "first")
	}
	for i := range 100 {
		put("bbb", i, "flood")
	}
	if !put("aaa", 0, "later") {
		t.Errorf("want a value of the same size kept, got %q", s.get("p", "aaa00", now))
	}
}

// A value that another namespace's put finds expired, just before its timer does, still wakes pods.
func TestExpiryBeforeTimer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var told atomic.Int32
		s, now := policyState{expired: func(string) { told.Add(1) }}, time.Now()
		_, _ = s.putFor("victim", "p", "paused", []byte("x"), time.Second, now, 1000)
		_, _ = s.putFor("tenant", "p", "since", []byte("x"), time.Hour, now.Add(time.Second), 1000)
		if time.Sleep(time.Minute); told.Load() != 1 {
			t.Errorf("want to be told once, got %d times", told.Load())
		}
	})
}

// Values that expire at once don't have pods tried without a pause, and the last one is told, too.
func TestExpiriesPaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var told atomic.Int32
		s := policyState{expired: func(string) { told.Add(1) }}
		for range 250 {
			_, _ = s.Put("p", "k", []byte("x"), time.Nanosecond, time.Now(), 1000)
			time.Sleep(tellEvery / 100)
		}
		if time.Sleep(time.Minute); told.Load() != 4 {
			t.Errorf("want to be told at once and after 1, 2 and 3 seconds, got %d times", told.Load())
		}
	})
}

// Any namespace can cause hints for the pods of another.
func TestHintsHaveOwnShare(t *testing.T) {
	c, logged := testClient(t, "p", ""), ""
	c.Log, c.Desc.Intents = func(_ string, _ uint32, line string) { logged = line }, []string{abi.IntentState}
	w, _ := testWorld(nil)
	keep := func(p abi.Point, key string) bool {
		a := &Asking{World: w, Client: c, Point: p, Namespace: "honest"}
		v := hosttest.Value(t, map[string]any{"key": key, "value": strings.Repeat("x", 1000)})
		if err := a.CarryOut(&guest.Result{Intents: []guest.Intent{{Kind: abi.IntentState, Value: v}}}); err != nil {
			t.Fatal(err)
		}
		return w.State.get("p", key, w.Clock()) != nil
	}
	for i := range 2000 {
		keep(abi.QueueingHint, fmt.Sprintf("evil/%05d", i))
	}
	if !strings.Contains(logged, "kept for all calls of queueing_hint") || !keep(abi.Reserve, "honest/first") {
		t.Errorf("want only the share of hints used up, got %q", logged)
	}
	if changed, err := w.State.putFor(allHints, "p", "honest/first", make([]byte, 1000), 0, w.Clock(), int(c.Policy.Limits.State)); !changed {
		t.Errorf("want a hint to update a value that doesn't grow, got %v", err)
	}
}

// A policy is deleted just before its value is stored. The next policy of its name must not find the value.
func TestStateEndsWithPolicy(t *testing.T) {
	w, _ := testWorld(nil)
	c := testClient(t, "p", "")
	c.Desc.Intents = []string{abi.IntentState}
	w.Clock = func() time.Time {
		c.Orphan()
		w.State.Drop("p")
		return hosttest.Now
	}
	r := guest.Result{Intents: []guest.Intent{{Kind: abi.IntentState, Value: hosttest.Value(t, map[string]any{"key": "k", "value": "v"})}}}
	if err := (&Asking{World: w, Client: c, Point: abi.PostBind}).CarryOut(&r); err != nil || w.State.get("p", "k", hosttest.Now) != nil {
		t.Errorf("want no error and no value, got the error %v or a value", err)
	}
}

// A policy is deleted between two actions of a call. The second is left out.
func TestActionsEndWithPolicy(t *testing.T) {
	w, _ := testWorld(nil)
	c, done := testClient(t, "p", ""), 0
	c.Desc.Intents = []string{abi.IntentState}
	c.Log = func(string, uint32, string) { // of the empty key
		done++
		c.Orphan()
	}
	logged := guest.Intent{Kind: abi.IntentState, Value: hosttest.Value(t, map[string]any{"key": "", "value": "v"})}
	if err := (&Asking{World: w, Client: c, Point: abi.PostBind}).CarryOut(&guest.Result{Intents: []guest.Intent{logged, logged}}); err != nil || done != 1 {
		t.Errorf("want one action and no error, got %d and %v", done, err)
	}
}

// Values don't expire for a call outside of a cycle while it runs, but for the next one.
func TestTimeStandsStill(t *testing.T) {
	w, _ := testWorld(nil)
	now := w.Clock()
	w.Clock = func() time.Time { return now }
	if _, err := w.State.Put("p", "k", []byte("v"), time.Hour, now, 100); err != nil {
		t.Fatal(err)
	}
	defer w.State.Drop("p")
	var r Reading
	for _, want := range []bool{true, false} {
		r.Begin(Reading{World: w, Client: testClient(t, "p", "")})
		for range 2 {
			if record, _, _ := r.Read(abi.ReadState, "k"); (record != nil) != want {
				t.Errorf("want the value found: %t, got %q", want, record)
			}
			now = now.Add(time.Hour)
		}
	}
}
