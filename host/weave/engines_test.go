// SPDX-License-Identifier: Apache-2.0

//go:build cgo && wasmtime && linux

package weave_test

import (
	"fmt"
	"testing"

	"github.com/berth-scheduler/berth/host/engine"
	"github.com/berth-scheduler/berth/host/weave"
)

// both returns the two engines.
func both(t *testing.T) (engines []engine.Engine) {
	t.Helper()
	for _, name := range engine.Names {
		e, err := engine.New(name)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = e.Close() })
		engines = append(engines, e)
	}
	return engines
}

// account is what a call took.
type account struct {
	fuel             int64
	outOfFuel, stack bool
	left             uint64 // of the stack
}

func accountOf(g *guest) account {
	return account{g.meter.Spent(), g.meter.OutOfFuel(), g.meter.StackExhausted(), g.meter.Stack.Get()}
}

// The same calls have the same results, fuel and depth on both engines, to the
// unit: with fuel enough, with half of it, and after one another.
func TestEnginesAgree(t *testing.T) {
	const modules = 120
	traps, cut := 0, 0
	for seed := range uint64(modules) {
		engines := both(t)
		wasm := wovenOf(t, generate(seed), weave.DefaultLimits())
		var guests [2]*guest
		for i, e := range engines {
			guests[i] = instance(t, compiled(t, e, wasm), nil)
		}
		budget := int64(30_000_000)
		for n, params := range [][]uint64{{0, 0}, {7, 1}, {1 << 31, 12345}, {7, 1}} {
			if n == 3 {
				budget = max(1, guests[0].meter.Spent()/2)
			}
			want := guests[0].outcome(budget, params...)
			if diff := want.diff(guests[1].outcome(budget, params...)); diff != "" {
				t.Fatalf("seed %d, call %d, run(%v): %s", seed, n, params, diff)
			}
			if a, b := accountOf(guests[0]), accountOf(guests[1]); a != b {
				t.Fatalf("seed %d, call %d, run(%v): %+v on %s, %+v on %s", seed, n, params, a, engines[0].Name(), b, engines[1].Name())
			}
			if guests[0].meter.OutOfFuel() {
				cut++
			}
			if want.trap != "" { // nobody calls an instance after that
				traps++
				break
			}
		}
		for i, e := range engines { // both keep code until they are closed
			_ = guests[i].Close()
			_ = e.Close()
		}
	}
	if traps == 0 || cut == 0 {
		t.Errorf("want some calls that trap and some that run out of fuel, got %d and %d", traps, cut)
	}
}

// So do calls that go as deep as they may, bulk instructions, and a sieve.
func TestEnginesAgreeOnGuests(t *testing.T) {
	engines := both(t)
	for _, tt := range []struct {
		module, name string
		budget       int64
		params       []uint64
	}{
		{"fuel", "recurse", 1 << 40, []uint64{0}},
		{"fuel", "recurse", 100_000, []uint64{0}},
		{"fuel", "loop", 10_000_000, nil},
		{"fuel", "tree", 10_000_000, nil},
		{"fuel", "count", 1 << 40, []uint64{100_000}},
		{"fuel", "fill", 1 << 40, []uint64{1 << 20}},
		{"fuel", "fill", 1_000_000, []uint64{64 << 20}},
		{"fuel", "copy", 1 << 40, []uint64{1 << 20}},
		{"fuel", "grow", 1 << 40, []uint64{3}},
		{"fuel", "grow", 1 << 40, []uint64{1<<32 - 1}},
		{"sieve", "fib", 1 << 40, []uint64{20}},
	} {
		wasm := wovenOf(t, testdata(t, tt.module), weave.DefaultLimits())
		var said [2]string
		for i, e := range engines {
			var g *guest
			g = instance(t, compiled(t, e, wasm, work(ownMeter)), &g)
			result, err := g.call(tt.name, tt.budget, tt.params...)
			if err != nil {
				result = 0
			}
			said[i] = fmt.Sprintf("%d, %v, %+v", uint32(result), err, accountOf(g))
		}
		if said[0] != said[1] {
			t.Errorf("%s%v: %s on %s, %s on %s", tt.name, tt.params, said[0], engines[0].Name(), said[1], engines[1].Name())
		}
	}
}
