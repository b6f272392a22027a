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

// discarding is an engine whose modules have given back so much code.
type discarding struct {
	engine.Engine
	bytes int64
}

func (d discarding) Discarded(most int64) bool { return d.bytes > most }

// The code of closed modules isn't in Go's heap, so loads have it collected.
func TestClosedCodeCollected(t *testing.T) {
	for bytes, want := range map[int64]uint32{freeCode: 0, freeCode + 1: 1} {
		before := forcedCollections()
		m, err := Load(t.Context(), newAssembly(t, &description).wasm(), Options{Engine: discarding{newEngine(t), bytes}})
		if err != nil {
			t.Fatal(err)
		}
		_ = m.Close()
		if got := forcedCollections() - before; got != want {
			t.Errorf("%d bytes: want %d collections, got %d", bytes, want, got)
		}
	}
}

func TestCollectionsPause(t *testing.T) {
	collect(t.Context())
	next := collections.next
	if collect(t.Context()); next.IsZero() || time.Now().Before(next) {
		t.Errorf("want the second collection after %v, got it before", next)
	}
}
