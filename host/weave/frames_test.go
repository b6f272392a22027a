// SPDX-License-Identifier: Apache-2.0

package weave

import (
	"errors"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/berth-scheduler/berth/host/engine"
)

// What a function weighs is no less than half of its frame on any engine, however
// it is made: an engine's own limit, four times as high, is never what ends a call.
func TestFramesWeighEnough(t *testing.T) {
	const call = "\x20\x00\x10\x01" // local.get 0, call 1: itself
	recursing := func(locals, code string) sections {
		return valid().without(secImport, secElement, secTable).with(secFunction, vec("\x01", "\x01")).
			with(secExport, vec(str("run")+"\x00\x01", str("memory")+"\x02\x00")).
			with(secCode, vec(fn("", "\x20\x00"), fn(locals, code)))
	}
	// Two bytes of code leave 16 values, two others take 30.
	results := func(typ, global string) sections {
		s := recursing("", "")
		return s.with(secType, vec("\x60\x00\x10"+strings.Repeat(typ, 16), "\x60\x01\x7f\x01\x7f", "\x60\x1e"+strings.Repeat(typ, 30)+"\x00")).
			with(secGlobal, vec(typ+"\x01"+global+"\x0b")).with(secFunction, vec("\x00", "\x01", "\x02")).
			with(secCode, vec(fn("", strings.Repeat("\x23\x00", 16)),
				fn("", strings.Repeat("\x10\x00", 1005)+call+"\x21\x00"+strings.Repeat("\x10\x02", 536)+"\x20\x00"), fn("", "")))
	}
	tests := map[string]sections{
		"branches to a loop": recursing(vec("\x64\x7e"), call+reversing(100, 400)),
		"little":             recursing("", call),
		"locals":             recursing(vec("\xf4\x03\x7e"), call), // 500
		"operands":           recursing("", strings.Repeat("\x20\x00", 1000)+call+strings.Repeat("\x6a", 1000)),
		"sums":               recursing("", strings.Repeat("\x20\x00\x41\x07\x6c", 1000)+call+strings.Repeat("\x6a", 1000)),
		"results":            results("\x7e", "\x42\x00"),
		"results of floats":  results("\x7c", "\x4401234567"),
		"remainders":         recursing("", strings.Repeat("\x20\x00\x41\x07\x6f", 1000)+call+strings.Repeat("\x6f", 1000)),
		"selects":            recursing("", strings.Repeat("\x20\x00\xb7", 1000)+call+"\xb7"+strings.Repeat("\x20\x00\x1b", 1000)+"\xaa"),
	}
	for _, name := range engine.Names {
		e, err := engine.New(name)
		if err != nil && name != "wazero" {
			continue // this program doesn't have it
		}
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = e.Close() })
		for what, s := range tests {
			r, err := Weave(s.wasm(), DefaultLimits())
			if err != nil {
				t.Errorf("%s: %v", what, err)
				continue
			}
			i, meter := runOn(t, e, r.Wasm)
			f, _ := i.Func("run")
			err = f.Call([]uint64{7})
			var trap *engine.Trap
			if !errors.As(err, &trap) || trap.Reason != engine.ReasonUnreachable || !meter.StackExhausted() {
				t.Errorf("%s on %s: want the counted stack exhausted, got %v", what, name, err)
			}
		}
	}
}

// reversing is a loop in which some locals of 64 bits change places, with many branches back.
func reversing(locals uint32, branches int) string {
	var loads, gets, sets string
	for l := range locals {
		loads += "\x20\x00\x29\x00\x00\x21" + uleb(l+1)
		gets += "\x20" + uleb(l+1)
		sets += "\x21" + uleb(l+1)
	}
	return loads + "\x02\x40\x03\x40" + gets + sets + "\x20\x00\x0e" + str(strings.Repeat("\x00", branches)) + "\x01\x0b\x0b"
}

// merging is a function that calls itself n times, and in which many values meet at many places.
func merging() sections {
	const locals, merges = 128, 100
	code := "\x20\x00\x04\x40\x20\x00\x41\x01\x6b\x10\x00\x1a\x0b" // if n != 0 { f(n-1) }
	code += strings.Repeat("\x02\x40", merges)
	for i := range merges {
		code += "\x20\x00\x0d" + string(rune(i))
	}
	var stores string
	for l := range uint32(locals) {
		code += "\x20\x00\x2b\x00\x00\x21" + uleb(l+1)
		stores += "\x20\x00\x20" + uleb(l+1) + "\x39\x00\x00"
	}
	return recursion(vec(uleb(locals)+"\x7c"), code+strings.Repeat("\x0b", merges)+stores+"\x20\x00")
}

// Such a frame weighs at least half of what it takes: an engine can't be stopped while it copies a stack.
func TestMergesWeigh(t *testing.T) {
	i, meter := instanceOf(t, merging())
	run, _ := i.Func("run")
	if err := run.Call([]uint64{2 * StackBytes / (128 * 8 * 100)}); err == nil || !meter.StackExhausted() {
		t.Errorf("want the counted stack exhausted, got %v", err)
	}
}

// So does a frame with many detours: two values of each are alive over its division.
func TestDetoursWeigh(t *testing.T) {
	const remainders = 1000
	i, meter := instanceOf(t, recursion("", "\x20\x00\x20\x00\x45\x0d\x00\x41\x01\x6b\x10\x00"+strings.Repeat("\x20\x00\x6f", remainders)))
	run, _ := i.Func("run")
	if err := run.Call([]uint64{2 * StackBytes / (16 * remainders)}); err == nil || !meter.StackExhausted() {
		t.Errorf("want the counted stack exhausted, got %v", err)
	}
}

// A safepoint on the way back costs fuel. Instructions that do nothing make a function heavy for free.
func TestUnwindCosts(t *testing.T) {
	spent := func(depth uint64) int64 {
		i, meter := instanceOf(t, recursion("", strings.Repeat("\x01", unwindBytes)+"\x20\x00\x04\x40\x20\x00\x41\x01\x6b\x10\x00\x1a\x0b\x20\x00"))
		run, _ := i.Func("run")
		if err := run.Call([]uint64{depth}); err != nil {
			t.Fatal(err)
		}
		return meter.Spent()
	}
	if got := spent(20) - spent(10); got < 10*leaveUnits {
		t.Errorf("want at least %d units for ten safepoints, got %d", 10*leaveUnits, got)
	}
}

// Such a frame is larger than its weight. If the stacks of all exports get too large, the engine ends the call
// and drops them.
func TestKeptStacks(t *testing.T) {
	names, exports := []string{"a", "b", "c", "d", "e"}, []string(nil)
	for _, name := range names {
		exports = append(exports, str(name)+"\x00\x00")
	}
	i, _ := instanceOf(t, merging().with(secExport, vec(exports...)))
	overflows := func(name string) bool {
		f, _ := i.Func(name)
		var trap *engine.Trap
		return errors.As(f.Call([]uint64{150}), &trap) && trap.Reason == engine.ReasonStack
	}
	if first := slices.IndexFunc(names, overflows); first < 1 || overflows(names[first]) {
		t.Errorf("want one stack taken, several refused, and room for one again; the first refused is %d", first)
	}
}

func TestStackBytes(t *testing.T) {
	i, _ := instanceOf(t, merging())
	run, _ := i.Func("run")
	if err := run.Call([]uint64{150}); err != nil || i.StackBytes() <= engine.FreeStacks {
		t.Errorf("want a deep call's stack counted, got %d bytes and %v", i.StackBytes(), err)
	}
	heap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	before := heap()
	if err := i.Close(); err != nil || before-heap() < engine.FreeStacks {
		t.Errorf("want Close to free the stack, got %d bytes freed and %v", before-heap(), err)
	}
	runtime.KeepAlive(run)
}

func TestStacksCountAsMemory(t *testing.T) {
	for pages, want := range map[string]bool{"\x01": false, "\x80\x08": true} { // one, or all 1,024
		i, _ := instanceOf(t, merging().with(secMemory, vec("\x00"+pages)))
		run, _ := i.Func("run")
		var trap *engine.Trap
		if err := run.Call([]uint64{150}); (errors.As(err, &trap) && trap.Reason == engine.ReasonStack) != want {
			t.Errorf("%d bytes of memory: want the stack refused: %t, got %v", i.Memory().Size(), want, err)
		}
	}
}

// An engine may copy all locals and load all registers at each end, so these cost fuel though nothing stands between them.
func TestMergesCost(t *testing.T) {
	const merges = 100
	for _, c := range []struct{ locals, operands, units int }{{0, 0, 2}, {128, 0, 18}, {0, 32, 6}, {0, 200, 10}} {
		spent := func(ends int) int64 {
			code := strings.Repeat("\x42\x00", c.operands) + strings.Repeat("\x02\x40", ends) + strings.Repeat("\x0b", ends) + "\x20\x00\x0f"
			i, meter := instanceOf(t, recursion(vec(uleb(uint32(c.locals))+"\x7c"), code))
			run, _ := i.Func("run")
			if err := run.Call([]uint64{0}); err != nil {
				t.Fatal(err)
			}
			return meter.Spent()
		}
		if got := spent(2*merges) - spent(merges); got != int64(merges*c.units) {
			t.Errorf("%+v: got %d units for %d more ends", c, got, merges)
		}
	}
}

// The same holds for values that blocks and calls hand on, which take room in the frame, too.
func TestValuesCost(t *testing.T) {
	const values, times = 16, 100
	list := "\x10" + strings.Repeat("\x7e", values)
	for name, c := range map[string]struct {
		code   string
		copies int64
	}{
		"single values": {strings.Repeat("\x02\x7e", values) + "\x42\x00" + strings.Repeat("\x0b", values), 1},
		"block":         {"\x02\x00\x0b", 1},
		"if":            {"\x20\x00\x04\x00\x0b", 1},
		"loop":          {"\x03\x00\x0b", 2},
		"call":          {"\x10\x01", 2},
	} {
		code := "\x20\x00\x04\x40\x20\x00\x41\x01\x6b\x10\x00\x1a\x0b" + // if n != 0 { f(n-1) }
			strings.Repeat("\x42\x00", values) + strings.Repeat(c.code, times) + "\x20\x00\x0f"
		i, meter := instanceOf(t, recursion("", "").with(secType, vec("\x60"+list+list, "\x60\x01\x7f\x01\x7f")).
			with(secFunction, vec("\x01", "\x00")).with(secCode, vec(fn("", code), fn("", strings.Repeat("\x20\x00", values)))))
		run, _ := i.Func("run")
		if err := run.Call([]uint64{0}); err != nil || meter.Spent() < c.copies*values*times {
			t.Errorf("%s: want at least %d units, got %d, %v", name, c.copies*values*times, meter.Spent(), err)
		}
		if err := run.Call([]uint64{2 * StackBytes / (8 * values * times)}); err == nil || !meter.StackExhausted() {
			t.Errorf("%s: want the counted stack exhausted, got %v", name, err)
		}
	}
}

// And for mutable globals, whether the code that reads them runs or not.
func TestGlobalsCost(t *testing.T) {
	const globals, times = 1000, 100
	for name, code := range map[string]string{"call": "\x10\x01", "block": "\x02\x40\x0b"} {
		for mutability, want := range map[string]bool{"\x00": false, "\x01": true} {
			body := "\x20\x00\x04\x40\x20\x00\x41\x01\x6b\x10\x00\x1a\x0b" + strings.Repeat(code, times) + "\x20\x00" // if n != 0 { f(n-1) }
			i, meter := instanceOf(t, recursion("", "").with(secFunction, vec("\x01", "\x00")).with(secCode, vec(fn("", body), fn("", ""))).
				with(secGlobal, vec(slices.Repeat([]string{"\x7e" + mutability + "\x42\x00\x0b"}, globals)...)))
			run, _ := i.Func("run")
			if err := run.Call([]uint64{0}); err != nil || (meter.Spent() > times*globals*4/mergeBytes) != want {
				t.Errorf("%s: want the globals paid for: %t, got %d units, %v", name, want, meter.Spent(), err)
			}
			if err := run.Call([]uint64{2 * StackBytes / (8 * globals * times)}); meter.StackExhausted() != want {
				t.Errorf("%s: want the counted stack exhausted: %t, got %v", name, want, err)
			}
		}
	}
}

// The fuel is looked at while a recursion returns.
func TestFuelOnTheWayBack(t *testing.T) {
	code := "\x20\x00\x04\x7f\x20\x00\x41\x01\x6b\x10\x00\x05\x41\x00\x0b" + strings.Repeat("\x28\x02\x00", 400) // f(n-1), then loads
	i, meter := instanceOf(t, recursion("", code))
	run, _ := i.Func("run")
	meter.Grant(100_000)
	if err := run.Call([]uint64{1000}); err == nil || !meter.OutOfFuel() {
		t.Errorf("want it out of fuel, got %v after %d units", err, meter.Spent())
	}
}

// There are safepoints on the way back, also if all was paid on the way down. Each begins a whole slice.
func TestSlicesOnTheWayBack(t *testing.T) {
	code := "\x20\x00\x20\x00\x45\x0d\x00\x41\x01\x6b\x10\x00" + strings.Repeat("\x28\x02\x00", 400) // return if n == 0; f(n-1), then loads
	i, meter := instanceOf(t, recursion("", code))
	run, _ := i.Func("run")
	if err := run.Call([]uint64{1000}); err != nil || meter.Fuel.Get() != SliceUnits {
		t.Errorf("want a new slice of %d units, got %d, %v", SliceUnits, meter.Fuel.Get(), err)
	}
}

// recursion is a module of one function, which it exports as run.
func recursion(locals, code string) sections {
	return valid().without(secImport, secElement, secTable).with(secFunction, vec("\x01")).
		with(secExport, vec(str("run")+"\x00\x00", str("memory")+"\x02\x00")).with(secCode, vec(fn(locals, code)))
}

// instanceOf is an instance on wazero, with plenty of fuel.
func instanceOf(t *testing.T, s sections) (engine.Instance, *Meter) {
	r, err := Weave(s.wasm(), DefaultLimits())
	if err != nil {
		t.Fatal(err)
	}
	e := engine.NewWazero()
	t.Cleanup(func() { _ = e.Close() })
	return runOn(t, e, r.Wasm)
}

func runOn(t *testing.T, e engine.Engine, woven []byte) (engine.Instance, *Meter) {
	m, err := e.Compile(t.Context(), woven, engine.CompileOptions{MemoryPages: 1024})
	if err != nil {
		t.Fatal(err)
	}
	i, err := m.Instantiate(t.Context(), engine.InstanceOptions{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = i.Close(), m.Close() })
	meter := &Meter{}
	meter.Fuel, _ = i.Global(FuelExport)
	meter.Budget, _ = i.Global(BudgetExport)
	meter.Stack, _ = i.Global(StackExport)
	meter.Grant(1 << 40)
	return i, meter
}
