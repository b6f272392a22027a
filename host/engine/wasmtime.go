// SPDX-License-Identifier: Apache-2.0

//go:build cgo && wasmtime && linux

package engine

/*
#define _GNU_SOURCE
#include <pthread.h>
#include <string.h>

// Guests run on the stack of the thread that calls them, and Go leaves the size of
// its threads' stacks to the C library. Only what is touched takes memory, but all
// counts as data: not in package codecache's children, whose data is limited and
// which run no guests.
#define STACK_BYTES (64 << 20)

static int stack_error;

__attribute__((constructor)) static void berth_stacks(int argc, char **argv) {
	pthread_attr_t attr;
	if (argc > 0 && strcmp(argv[0], "berth-compile") == 0) return;
	if ((stack_error = pthread_attr_init(&attr)) != 0) return;
	if ((stack_error = pthread_attr_setstacksize(&attr, STACK_BYTES)) == 0)
		stack_error = pthread_setattr_default_np(&attr);
	pthread_attr_destroy(&attr);
}

static int berth_stack_error(void) { return stack_error; }
*/
import "C"

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"syscall"

	"github.com/bytecodealliance/wasmtime-go/v48"
)

// wasmtimeVersion is that of go.mod; a test compares them.
const wasmtimeVersion = "v48.0.0"

// wasmStack is what wasmtime lets a guest take of its thread's stack. What package
// weave counts is used up long before.
const wasmStack = 32 << 20

// The first thread of a process has a stack of the system's choice. Goroutines but
// the first stay off it when that one is locked to it.
func init() { runtime.LockOSThread() }

// Wasmtime is the engine on wasmtime.
type Wasmtime struct {
	engine  *wasmtime.Engine
	ownFuel bool
}

// NewWasmtime returns an engine on wasmtime. Its calls don't hold up Go's garbage
// collector; each takes some hundred nanoseconds more than wazero's.
func NewWasmtime() (*Wasmtime, error) { return newWasmtimeWith(false) }

// NewWasmtimeOwnFuel returns one where wasmtime counts too, without an end: what
// its own counter costs, beside that of package weave.
func NewWasmtimeOwnFuel() (*Wasmtime, error) { return newWasmtimeWith(true) }

func newWasmtimeWith(ownFuel bool) (*Wasmtime, error) {
	if err := C.berth_stack_error(); err != 0 {
		return nil, fmt.Errorf("wasmtime: stacks of %d bytes for threads: %w", C.STACK_BYTES, syscall.Errno(err))
	}
	config := wasmtime.NewConfig()
	setStack(config, wasmStack)
	config.SetConsumeFuel(ownFuel)
	config.SetWasmThreads(false)
	config.SetWasmSIMD(false)
	config.SetWasmRelaxedSIMD(false)
	config.SetWasmMultiMemory(false)
	config.SetWasmMemory64(false)
	config.SetWasmTailCall(false)
	config.SetWasmFunctionReferences(false)
	config.SetWasmGC(false)
	config.SetWasmExceptions(false)
	config.SetWasmWideArithmetic(false)
	return &Wasmtime{engine: wasmtime.NewEngineWithConfig(config), ownFuel: ownFuel}, nil
}

// Name is "wasmtime".
func (e *Wasmtime) Name() string { return "wasmtime" }

// Version is wasmtime-go's version.
func (e *Wasmtime) Version() string { return wasmtimeVersion }

// Close frees the engine.
func (e *Wasmtime) Close() error {
	e.engine.Close()
	return nil
}

// Compile implements Engine.
func (e *Wasmtime) Compile(ctx context.Context, wasm []byte, opts CompileOptions) (Module, error) {
	compiled, err := e.compile(ctx, wasm, opts)
	if err != nil {
		return nil, err
	}
	return e.module(compiled, opts)
}

// compile makes machine code.
func (e *Wasmtime) compile(ctx context.Context, wasm []byte, opts CompileOptions) (*wasmtime.Module, error) {
	if err := ctx.Err(); err != nil {
		return nil, fmt.Errorf("compile: %w", err)
	}
	if opts.MemoryPages > maxPages {
		return nil, fmt.Errorf("compile: memory pages: want at most %d, got %d", maxPages, opts.MemoryPages)
	}
	if len(wasm) == 0 { // of which wasmtime-go takes the first byte's address
		return nil, errors.New("compile: want a module, got nothing")
	}
	compiled, err := wasmtime.NewModule(e.engine, wasm)
	if err != nil {
		return nil, fmt.Errorf("compile: %s", oneLine(err.Error()))
	}
	return compiled, nil
}

// module checks machine code against its host. It frees the code if they don't fit.
func (e *Wasmtime) module(compiled *wasmtime.Module, opts CompileOptions) (Module, error) {
	m := &wasmtimeModule{engine: e, compiled: compiled, limit: int64(maxPages) << 16}
	if opts.MemoryPages > 0 {
		m.limit = int64(opts.MemoryPages) << 16
	}
	if err := errors.Join(m.look(opts), m.link(opts.Host)); err != nil {
		_ = m.Close() // the error at hand says more
		return nil, fmt.Errorf("compile: %s", oneLine(err.Error()))
	}
	return m, nil
}

// Target implements Storer. Code for another processor is refused by Load.
func (*Wasmtime) Target(string) (string, error) { return runtime.GOOS + "-" + runtime.GOARCH, nil }

// codeFile is what Store leaves.
const codeFile = "module.cwasm"

// Store implements Storer.
func (e *Wasmtime) Store(ctx context.Context, wasm []byte, opts CompileOptions, dir string) error {
	compiled, err := e.compile(ctx, wasm, opts)
	if err != nil {
		return err
	}
	defer compiled.Close()
	code, err := compiled.Serialize()
	if err != nil {
		return fmt.Errorf("compile: %s", oneLine(err.Error()))
	}
	if err := os.WriteFile(filepath.Join(dir, codeFile), code, 0o600); err != nil {
		return fmt.Errorf("compile: %w", err)
	}
	return nil
}

// Load implements Storer. wasmtime checks its version, its settings and the
// processor, and nothing else.
func (e *Wasmtime) Load(ctx context.Context, _ []byte, opts CompileOptions, dir string) (Module, error) {
	if err := ctx.Err(); err != nil {
		return nil, fmt.Errorf("load: %w", err)
	}
	code, err := os.ReadFile(filepath.Join(dir, codeFile))
	if err != nil || len(code) == 0 {
		return nil, fmt.Errorf("load: %w: %d bytes, %w", ErrCode, len(code), err)
	}
	compiled, err := wasmtime.NewModuleDeserialize(e.engine, code)
	if err != nil {
		return nil, fmt.Errorf("load: %w: %s", ErrCode, oneLine(err.Error()))
	}
	return e.module(compiled, opts)
}

// look goes through the exports: the memory's limits, the functions' signatures.
func (m *wasmtimeModule) look(opts CompileOptions) error {
	m.slots = map[string]signatureOf{}
	for _, export := range m.compiled.Exports() {
		t := export.Type()
		if f := t.FuncType(); f != nil {
			m.slots[export.Name()] = signatureOf{fromKinds(f.Params()), fromKinds(f.Results())}
		}
		mem := t.MemoryType()
		if mem == nil {
			continue
		}
		hasMax, most := mem.Maximum()
		switch {
		case opts.MemoryPages == 0 && !hasMax:
			return errors.New("memory: want a maximum, got none")
		case opts.MemoryPages > 0 && mem.Minimum() > uint64(opts.MemoryPages):
			return fmt.Errorf("memory: want at most %d pages, got a minimum of %d", opts.MemoryPages, mem.Minimum())
		case opts.MemoryPages > 0 && hasMax && most > uint64(opts.MemoryPages):
			return fmt.Errorf("section memory: max %d pages, want at most %d", most, opts.MemoryPages)
		}
	}
	return nil
}

// link defines the host functions that the module imports.
func (m *wasmtimeModule) link(host []HostFunc) error {
	type key struct{ module, name string }
	have := make(map[key]*HostFunc, len(host))
	for i := range host {
		have[key{host[i].Module, host[i].Name}] = &host[i]
	}
	m.linker = wasmtime.NewLinker(m.engine.engine)
	done := map[key]bool{}
	for _, imp := range m.compiled.Imports() {
		f := imp.Type().FuncType()
		if f == nil || imp.Name() == nil {
			return fmt.Errorf("import of module %q: want a function", imp.Module())
		}
		k := key{imp.Module(), *imp.Name()}
		h := have[k]
		if h == nil {
			return fmt.Errorf("import %q %q: the host has no such function", k.module, k.name)
		}
		want := signature(h.Params, h.Results)
		if got := signature(fromKinds(f.Params()), fromKinds(f.Results())); got != want {
			return fmt.Errorf("import %q %q: want %s, got %s", k.module, k.name, want, got)
		}
		if done[k] {
			continue
		}
		done[k] = true
		if err := define(m.linker, h, f); err != nil {
			return err
		}
	}
	return nil
}

// signatureOf is an exported function's type.
type signatureOf struct{ params, results []ValueType }

func fromKinds(types []*wasmtime.ValType) []ValueType {
	list := make([]ValueType, len(types))
	for i, t := range types {
		switch t.Kind() {
		case wasmtime.KindI32:
			list[i] = I32
		case wasmtime.KindI64:
			list[i] = I64
		case wasmtime.KindF32:
			list[i] = F32
		case wasmtime.KindF64:
			list[i] = F64
		}
	}
	return list
}

func haveWasmtime() error { return nil }

func newWasmtime() (Storer, error) { return NewWasmtime() }
