// SPDX-License-Identifier: Apache-2.0

//go:build cgo && wasmtime && linux

package engine

import (
	"context"
	"errors"
	"fmt"
	"math"
	"runtime"
	"strings"
	"sync/atomic"

	"github.com/bytecodealliance/wasmtime-go/v48"
)

type wasmtimeModule struct {
	engine   *Wasmtime
	compiled *wasmtime.Module
	linker   *wasmtime.Linker
	limit    int64 // bytes of memory of an instance
	slots    map[string]signatureOf
}

// Close implements Module.
func (m *wasmtimeModule) Close() error {
	if m.linker != nil {
		m.linker.Close()
	}
	m.compiled.Close()
	return nil
}

// Instantiate implements Module.
func (m *wasmtimeModule) Instantiate(ctx context.Context, opts InstanceOptions) (Instance, error) {
	if err := ctx.Err(); err != nil {
		return nil, fmt.Errorf("instantiate: %w", err)
	}
	i := &wasmtimeInstance{data: opts.Data, module: m, funcs: map[string]*wasmtimeFunc{}}
	i.memory.inst = i
	i.store = wasmtime.NewStoreWithData(m.engine.engine, i)
	i.number = storeOf(i.store)
	instances.Store(i.number, i)
	i.store.Limiter(m.limit, -1, -1, -1, -1)
	if m.engine.ownFuel {
		if err := i.store.SetFuel(math.MaxInt64); err != nil {
			i.free()
			return nil, fmt.Errorf("instantiate: %s", oneLine(err.Error()))
		}
	}
	i.state.Store(stateRunning) // the start function
	inst, err := m.linker.Instantiate(i.store, m.compiled)
	if err != nil {
		if c, ok := err.(interface{ Close() }); ok {
			defer c.Close() // its backtrace holds the module's code
		}
		i.free()
		if i.failed != nil {
			return nil, fmt.Errorf("instantiate: %w", i.trap(err))
		}
		var trap *wasmtime.Trap
		if errors.As(err, &trap) {
			return nil, fmt.Errorf("instantiate: %w", i.trap(err))
		}
		return nil, fmt.Errorf("instantiate: %s", oneLine(err.Error()))
	}
	i.inst = inst
	if e := inst.GetExport(i.store, "memory"); e != nil {
		i.memory.mem = e.Memory()
	}
	i.frame.of(i.store, i.memory.mem)
	i.frame.look()
	i.leave()
	return i, nil
}

type wasmtimeInstance struct {
	module *wasmtimeModule
	store  *wasmtime.Store
	number uint64             // of store
	inst   *wasmtime.Instance // nil while the start function runs
	memory wasmtimeMemory
	data   any
	state  atomic.Int32
	funcs  map[string]*wasmtimeFunc
	frame  frame
	failed error // why a host function ended the call
}

func (i *wasmtimeInstance) enter() error {
	if i.state.CompareAndSwap(stateIdle, stateRunning) {
		return nil
	}
	if i.state.Load() == stateRunning {
		return ErrBusy
	}
	return ErrClosed
}

func (i *wasmtimeInstance) free() {
	instances.Delete(i.number) // which another store may get
	i.store.Close()
}

func (i *wasmtimeInstance) leave() {
	if !i.state.CompareAndSwap(stateRunning, stateIdle) && i.state.CompareAndSwap(stateClosing, stateClosed) {
		i.free()
	}
}

// Close implements Instance.
func (i *wasmtimeInstance) Close() error {
	for {
		switch {
		case i.state.CompareAndSwap(stateIdle, stateClosed):
			i.free()
			return nil
		case i.state.CompareAndSwap(stateRunning, stateClosing):
			return nil
		case i.state.Load() >= stateClosing:
			return nil
		}
	}
}

// StackBytes implements Instance. Calls run on their thread's stack.
func (i *wasmtimeInstance) StackBytes() int64 { return 0 }

// Data implements Instance.
func (i *wasmtimeInstance) Data() any { return i.data }

// Memory implements Instance.
func (i *wasmtimeInstance) Memory() Memory { return &i.memory }

// Global implements Instance.
func (i *wasmtimeInstance) Global(name string) (Global, bool) {
	e := i.inst.GetExport(i.store, name)
	if e == nil || e.Global() == nil {
		return nil, false
	}
	t := e.Global().Type(i.store)
	if !t.Mutable() {
		return nil, false
	}
	return &wasmtimeGlobal{i, i.frame.add(e.Global(), t.Content().Kind())}, true
}

// wasmtimeGlobal is a global of an instance. Go has its value while the guest doesn't run.
type wasmtimeGlobal struct {
	inst  *wasmtimeInstance
	index int
}

// Get implements Global.
func (g *wasmtimeGlobal) Get() uint64 {
	if g.inst.state.Load() == stateClosed {
		return 0
	}
	defer runtime.KeepAlive(g.inst)
	return g.inst.frame.get(g.index)
}

// Set implements Global.
func (g *wasmtimeGlobal) Set(bits uint64) {
	if g.inst.state.Load() == stateClosed {
		return
	}
	defer runtime.KeepAlive(g.inst)
	g.inst.frame.set(g.index, bits)
}

// Func implements Instance.
func (i *wasmtimeInstance) Func(name string) (Func, bool) {
	if f, ok := i.funcs[name]; ok {
		return f, true
	}
	t, ok := i.module.slots[name]
	if !ok {
		return nil, false
	}
	fn := i.inst.GetFunc(i.store, name)
	if fn == nil {
		return nil, false
	}
	f := &wasmtimeFunc{inst: i, slots: max(len(t.params), len(t.results)), results: t.results}
	f.raw = newRawFunc(fn, f.slots)
	i.funcs[name] = f
	return f, true
}

type wasmtimeFunc struct {
	inst    *wasmtimeInstance
	raw     rawFunc
	slots   int
	results []ValueType
}

// Call implements Func.
func (f *wasmtimeFunc) Call(stack []uint64) error {
	if len(stack) < f.slots {
		return fmt.Errorf("call: want a stack of %d, got %d", f.slots, len(stack))
	}
	i := f.inst
	if err := i.enter(); err != nil {
		return fmt.Errorf("call: %w", err)
	}
	defer i.leave()
	trap, failed := i.frame.call(&f.raw, stack[:f.slots])
	if trap != nil {
		defer trap.Close()
		return i.trap(trap)
	}
	if failed != nil {
		defer failed.Close()
		return i.trap(failed)
	}
	for j, t := range f.results {
		stack[j] = bitsOf(t, stack[j])
	}
	return nil
}

// panicked is why a host function that panicked ended the call.
type panicked struct{ with any }

func (p *panicked) Error() string { return fmt.Sprint(p.with) }

// host calls a host function for the guest. What ends the call is kept in the instance,
// since wasmtime hands on a text only.
func (i *wasmtimeInstance) host(h *HostFunc, stack []uint64) (ok bool) {
	defer func() {
		if r := recover(); r != nil {
			i.failed, ok = &panicked{r}, false
		}
		i.frame.send()
	}()
	i.frame.look()
	i.failed = h.Call(i, stack)
	return i.failed == nil
}

var wasmtimeReasons = map[wasmtime.TrapCode]Reason{
	wasmtime.UnreachableCodeReached: ReasonUnreachable,
	wasmtime.MemoryOutOfBounds:      ReasonMemory,
	wasmtime.TableOutOfBounds:       ReasonTable,
	wasmtime.IndirectCallToNull:     ReasonTable,
	wasmtime.BadSignature:           ReasonCallType,
	wasmtime.IntegerOverflow:        ReasonInteger,
	wasmtime.IntegerDivisionByZero:  ReasonInteger,
	wasmtime.BadConversionToInteger: ReasonInteger,
	wasmtime.StackOverflow:          ReasonStack,
}

// trap classifies wasmtime's error. That of a host function has no stack.
func (i *wasmtimeInstance) trap(err error) *Trap {
	t := &Trap{}
	var from *wasmtime.Trap
	if errors.As(err, &from) {
		var names []string
		for _, f := range from.Frames() { // wasmtime keeps only the innermost
			name := fmt.Sprintf("$%d", f.FuncIndex())
			if n := f.FuncName(); n != nil {
				name = *n
			}
			names = append(names, name)
		}
		t.Stack = strings.Join(names, "\n\t")
	}
	if failed := i.failed; failed != nil {
		i.failed = nil
		var p *panicked
		var exit *ExitError
		t.Reason, t.Err = ReasonHost, failed
		switch {
		case errors.As(failed, &p):
			t.Reason, t.Err = ReasonPanic, errors.New(p.Error())
		case errors.As(failed, &exit):
			t.Reason = ReasonExit
		}
		return t
	}
	if from != nil {
		if code := from.Code(); code != nil {
			if reason, ok := wasmtimeReasons[*code]; ok {
				t.Reason = reason
				return t
			}
		}
	}
	t.Reason, t.Err = ReasonPanic, errors.New(oneLine(err.Error()))
	return t
}

// wasmtimeMemory guards an instance's memory: after Close it is no longer there.
type wasmtimeMemory struct {
	inst *wasmtimeInstance
	mem  *wasmtime.Memory // nil if the module exports none
}

func (m *wasmtimeMemory) now() []byte {
	if m.mem == nil || m.inst.state.Load() == stateClosed {
		return nil
	}
	if m.inst.inst == nil { // in the start function
		return m.mem.UnsafeData(m.inst.store)
	}
	return m.inst.frame.memory()
}

// Size implements Memory.
func (m *wasmtimeMemory) Size() uint32 { return uint32(min(len(m.now()), math.MaxUint32)) }

// Read implements Memory.
func (m *wasmtimeMemory) Read(ptr, n uint32) ([]byte, bool) {
	data := m.now()
	if data == nil || uint64(ptr)+uint64(n) > uint64(len(data)) {
		return nil, false
	}
	return data[ptr : uint64(ptr)+uint64(n) : uint64(ptr)+uint64(n)], true
}

// Write implements Memory.
func (m *wasmtimeMemory) Write(ptr uint32, data []byte) bool {
	to, ok := m.Read(ptr, uint32(min(len(data), math.MaxUint32)))
	if !ok {
		return false
	}
	copy(to, data)
	return true
}
