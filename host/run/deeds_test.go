// SPDX-License-Identifier: Apache-2.0

package run

import (
	"context"
	"encoding/binary"
	"math"
	"testing"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/engine"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/intern"
	"github.com/berth-scheduler/berth/host/module"
	"github.com/berth-scheduler/berth/host/weave"
)

// goGuest is an engine.Module and its one instance, with Go functions as the guest:
// what it takes is what the host does for it.
type goGuest struct {
	memory []byte
	top    uint32
	cells  map[string]*unitCell
	data   any
	answer func(g *goGuest, result []byte) error
}

type unitCell uint64

func (c *unitCell) Get() uint64  { return uint64(*c) }
func (c *unitCell) Set(v uint64) { *c = unitCell(v) }

func (g *goGuest) Instantiate(_ context.Context, o engine.InstanceOptions) (engine.Instance, error) {
	g.data = o.Data
	return g, nil
}

func (g *goGuest) Close() error          { return nil }
func (g *goGuest) Data() any             { return g.data }
func (g *goGuest) StackBytes() int64     { return 0 }
func (g *goGuest) Memory() engine.Memory { return g }
func (g *goGuest) Size() uint32          { return uint32(len(g.memory)) }

func (g *goGuest) Read(ptr, n uint32) ([]byte, bool) {
	if uint64(ptr)+uint64(n) > uint64(len(g.memory)) {
		return nil, false
	}
	return g.memory[ptr : ptr+n], true
}

func (g *goGuest) Write(ptr uint32, data []byte) bool {
	b, ok := g.Read(ptr, uint32(len(data)))
	return ok && copy(b, data) == len(data)
}

func (g *goGuest) Global(name string) (engine.Global, bool) {
	c, ok := g.cells[name]
	return c, ok
}

// left is the fuel that the call still has.
func (g *goGuest) left() int64 {
	return int64(g.cells[weave.FuelExport].Get() + g.cells[weave.BudgetExport].Get())
}

type goFunc func(stack []uint64) error

func (f goFunc) Call(stack []uint64) error { return f(stack) }

func (g *goGuest) Func(name string) (engine.Func, bool) {
	switch name {
	case "alloc":
		return goFunc(func(stack []uint64) error {
			ptr := (g.top + 7) &^ 7
			g.top = ptr + uint32(stack[0])
			stack[0] = uint64(ptr)
			return nil
		}), true
	case "abi_version":
		return goFunc(func(stack []uint64) error {
			stack[0] = uint64(abi.PackVersion(abi.Major, abi.Minor))
			return nil
		}), true
	}
	if _, ok := abi.PointByName(name); !ok {
		return nil, false
	}
	return goFunc(func(stack []uint64) error {
		frame, _ := g.Read(uint32(stack[0]), abi.FrameSize)
		u32 := func(at int) uint32 { return binary.LittleEndian.Uint32(frame[at:]) }
		result, _ := g.Read(u32(abi.FrameResultPtr), u32(abi.FrameResultLen))
		stack[0] = abi.Answered
		return g.answer(g, result)
	}), true
}

// own is where the memory begins that the host doesn't use, which is large enough for
// the longest answer.
const own, ownBytes = 4 << 20, 32 << 20

// newGoGuest makes an instance that a version asks.
func newGoGuest(tb testing.TB, v *Version, memory []byte) *goGuest {
	g := &goGuest{memory: memory, top: 64, cells: map[string]*unitCell{
		weave.FuelExport: new(unitCell), weave.BudgetExport: new(unitCell), weave.StackExport: new(unitCell),
	}}
	b := module.Budgets(v.Policy)
	b.Life = math.MaxInt32
	in, err := guest.New(tb.Context(), g, guest.Options{
		Strings: intern.New(intern.MaxBytes, intern.MaxCount), Budgets: b, ReasonPrefix: v.Name + ": ",
		Log: v.logFor(new(string)), LogBytes: int(v.Policy.Limits.Log), Read: v.own.reading.Read,
	})
	if err != nil {
		tb.Fatal(err)
	}
	v.own.inst = in
	return g
}
