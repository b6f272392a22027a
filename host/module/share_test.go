// SPDX-License-Identifier: Apache-2.0

package module

import (
	"context"
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/berth-scheduler/berth/host/engine"
	"github.com/berth-scheduler/berth/host/weave"
)

// releasing is an engine that tells when a share is given back.
type releasing struct {
	engine.Engine
	release func()
}

func (r releasing) Share(context.Context, int64) (func(), error) { return r.release, nil }

func forcedCollections() uint32 {
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return stats.NumForcedGC
}

// Much garbage is collected before the compiler gets its memory, and little isn't.
func TestShareAfterGarbage(t *testing.T) {
	for _, test := range []struct {
		name, code string
		functions  int
		want       uint32
	}{
		{"large, with little garbage", "\x01\x01\x01", 340, 0},
		{"much garbage", "\x02\x40\x0b", 170, 1},
		{"small and refused", "\x03\x40\x0b", 10, 0},
		{"large and refused", "\x03\x40\x0b", 100, 1},
	} {
		t.Run(test.name, func(t *testing.T) {
			a := newAssembly(t, &description)
			for i := range test.functions {
				a.funcs = append(a.funcs, assemblyFunc{fmt.Sprint("f", i), nil, nil, []byte(strings.Repeat(test.code, 4000))})
			}
			before, got := forcedCollections(), uint32(0)
			e := releasing{release: func() { got = forcedCollections() - before }}
			if _, err := inspectWithin(t.Context(), a.wasm(), Options{Engine: e, Limits: weave.DefaultLimits()}); err != nil {
				t.Fatal(err)
			}
			if got != test.want {
				t.Errorf("want %d collections before the release, got %d", test.want, got)
			}
		})
	}
}

// bulky is compiled code of a quarter of freeCode.
type bulky struct{ engine.Module }

func (bulky) Rest()            {}
func (bulky) CodeBytes() int64 { return freeCode / 4 }

// The code of closed modules isn't in Go's heap, so loads have it collected.
func TestClosedCodeCollected(t *testing.T) {
	wasm, before := newAssembly(t, &description).wasm(), forcedCollections()
	closedCode.Store(0)
	for range 11 {
		m, err := Load(t.Context(), wasm, Options{Engine: newEngine(t)})
		if err != nil {
			t.Fatal(err)
		}
		m.compiled = bulky{m.compiled}
		_ = m.Close()
	}
	if got := forcedCollections() - before; got != 2 {
		t.Errorf("want a collection after every fifth module, got %d for eleven", got)
	}
}

func TestCollectionsPause(t *testing.T) {
	collect(t.Context())
	next := collections.next
	if collect(t.Context()); next.IsZero() || time.Now().Before(next) {
		t.Errorf("want the second collection after %v, got it before", next)
	}
}
