// SPDX-License-Identifier: Apache-2.0

//go:build cgo && wasmtime && linux

package engine

/*
#include <stddef.h>
#include <stdint.h>

// Of wasmtime's C interface, as wasmtime-go's version has it: what calls a function
// without a look at types. Its headers are in another module's folder.
typedef struct wasmtime_context wasmtime_context_t;
typedef struct wasmtime_error wasmtime_error_t;
typedef struct wasm_trap_t wasm_trap_t;
typedef struct { uint64_t store, private; } wasmtime_func_t;
typedef struct { uint64_t store; uint32_t private[3]; } wasmtime_global_t;
typedef struct { struct { uint64_t store; uint32_t private; } in; uint32_t private; } wasmtime_memory_t;
typedef struct { uint64_t low, high; } wasmtime_val_raw_t;
typedef struct { uint8_t kind; uint64_t of[3]; } wasmtime_val_t;
extern wasmtime_error_t *wasmtime_func_call_unchecked(wasmtime_context_t *, const wasmtime_func_t *,
	wasmtime_val_raw_t *, size_t, wasm_trap_t **);
extern void wasmtime_global_get(wasmtime_context_t *, const wasmtime_global_t *, wasmtime_val_t *);
extern wasmtime_error_t *wasmtime_global_set(wasmtime_context_t *, const wasmtime_global_t *, const wasmtime_val_t *);
extern uint8_t *wasmtime_memory_data(wasmtime_context_t *, const wasmtime_memory_t *);
extern size_t wasmtime_memory_data_size(const wasmtime_context_t *, const wasmtime_memory_t *);
typedef struct wasmtime_linker wasmtime_linker_t;
typedef struct wasmtime_caller wasmtime_caller_t;
typedef struct wasm_functype_t wasm_functype_t;
extern wasmtime_context_t *wasmtime_caller_context(wasmtime_caller_t *);
extern void *wasmtime_context_get_data(const wasmtime_context_t *);
extern wasm_trap_t *wasmtime_trap_new(const char *, size_t);
extern wasmtime_error_t *wasmtime_linker_define_func_unchecked(wasmtime_linker_t *, const char *, size_t, const char *, size_t,
	const wasm_functype_t *, wasm_trap_t *(*)(void *, wasmtime_caller_t *, wasmtime_val_raw_t *, size_t), void *, void (*)(void *));
typedef struct wasm_config_t wasm_config_t;
extern void wasmtime_config_async_stack_size_set(wasm_config_t *, size_t);

// In Go.
extern int berthHost(uint64_t, uint64_t, uint64_t, uint64_t *);
extern void berthForget(void *);

// What follows holds no Go pointers, and C's only as numbers.

typedef struct {
	wasmtime_global_t global;
	uint64_t kind, bits, set; // set: bits are news for wasmtime
} berth_global;

typedef struct {
	uint64_t context;
	wasmtime_memory_t memory;
	uint64_t has_memory, data, size;
	uint64_t trap, error; // of the last call, owned by who reads them
} berth_frame;

static void berth_memory(berth_frame *f) {
	if (!f->has_memory) return;
	f->data = (uint64_t)wasmtime_memory_data((wasmtime_context_t *)f->context, &f->memory);
	f->size = wasmtime_memory_data_size((wasmtime_context_t *)f->context, &f->memory);
}

static void berth_write(berth_frame *f, berth_global *g, uint64_t n) {
	for (; n > 0; n--, g++) {
		if (!g->set) continue;
		wasmtime_val_t v = {.kind = g->kind, .of = {g->bits}};
		wasmtime_global_set((wasmtime_context_t *)f->context, &g->global, &v); // mutable and of this kind
		g->set = 0;
	}
}

static void berth_look(berth_frame *f, berth_global *g, uint64_t n) {
	berth_memory(f);
	for (; n > 0; n--, g++) {
		wasmtime_val_t v;
		wasmtime_global_get((wasmtime_context_t *)f->context, &g->global, &v);
		g->bits = v.kind == 0 || v.kind == 2 ? (uint32_t)v.of[0] : v.of[0]; // i32, f32
	}
}

static void berth_call(berth_frame *f, uint64_t store, uint64_t private, wasmtime_val_raw_t *stack, uint64_t slots,
		berth_global *globals, uint64_t n) {
	wasmtime_func_t func = {store, private};
	wasm_trap_t *trap = NULL;
	berth_write(f, globals, n);
	f->error = (uint64_t)wasmtime_func_call_unchecked((wasmtime_context_t *)f->context, &func, stack, slots, &trap);
	f->trap = (uint64_t)trap;
	berth_look(f, globals, n);
}

static void berth_async_stack(uint64_t config, size_t n) { wasmtime_config_async_stack_size_set((wasm_config_t *)config, n); }

static uint64_t berth_store(uint64_t context) { return (uint64_t)wasmtime_context_get_data((wasmtime_context_t *)context); }

static wasm_trap_t *berth_host(void *function, wasmtime_caller_t *caller, wasmtime_val_raw_t *values, size_t n) {
	uint64_t store = berth_store((uint64_t)wasmtime_caller_context(caller));
	if (!berthHost(store, (uint64_t)caller, (uint64_t)function, (uint64_t *)values)) return NULL;
	return wasmtime_trap_new("host", 4); // Go knows why
}

static uint64_t berth_define(uint64_t linker, const char *module, size_t module_len, const char *name, size_t name_len,
		uint64_t type, uint64_t function) {
	return (uint64_t)wasmtime_linker_define_func_unchecked((wasmtime_linker_t *)linker, module, module_len, name, name_len,
		(wasm_functype_t *)type, berth_host, (void *)function, berthForget);
}
*/
import "C"

import (
	"runtime"
	"runtime/cgo"
	"unsafe"

	"github.com/bytecodealliance/wasmtime-go/v48"
)

// frame crosses from Go to C and back with each call, globals and the memory's
// place included: one crossing in place of wasmtime-go's ten or more, and nothing
// allocated.
type frame struct {
	c       C.berth_frame
	globals []C.berth_global
	unsent  bool // a global was set, which the guest doesn't know
}

// rawFunc is a function and the room for its parameters and results.
type rawFunc struct {
	store, private C.uint64_t
	stack          []C.wasmtime_val_raw_t
}

// handle is what wasmtime knows an item of a store by: of a wasmtime_extern_t the
// union, which is behind the kind.
func handle[E any](extern E) (of [24]byte) {
	return *(*[24]byte)(unsafe.Add(unsafe.Pointer(&extern), 8))
}

func newRawFunc(f *wasmtime.Func, slots int) rawFunc {
	h := handle(f.AsExtern())
	c := *(*C.wasmtime_func_t)(unsafe.Pointer(&h))
	return rawFunc{c.store, c.private, make([]C.wasmtime_val_raw_t, max(slots, 1))}
}

// of names the store, and the memory if there is one.
func (f *frame) of(store *wasmtime.Store, memory *wasmtime.Memory) {
	f.c.context = C.uint64_t(uintptr(unsafe.Pointer(store.Context())))
	if memory != nil {
		h := handle(memory.AsExtern())
		f.c.memory = *(*C.wasmtime_memory_t)(unsafe.Pointer(&h))
		f.c.has_memory = 1
	}
}

// memory is the memory as it was after the last look, which each call ends with.
func (f *frame) memory() []byte {
	at := uintptr(f.c.data)
	return unsafe.Slice(*(**byte)(unsafe.Pointer(&at)), int(f.c.size))
}

// look reads globals and memory as the guest has them, after it ran.
func (f *frame) look() { C.berth_look(&f.c, unsafe.SliceData(f.globals), C.uint64_t(len(f.globals))) }

// add makes a global known; it returns its index.
func (f *frame) add(g *wasmtime.Global, kind wasmtime.ValKind) int {
	h := handle(g.AsExtern())
	global := *(*C.wasmtime_global_t)(unsafe.Pointer(&h))
	for n := range f.globals {
		if f.globals[n].global == global {
			return n
		}
	}
	f.send()
	f.globals = append(f.globals, C.berth_global{global: global, kind: C.uint64_t(kind)})
	f.look()
	return len(f.globals) - 1
}

func (f *frame) get(n int) uint64 { return uint64(f.globals[n].bits) }

// set sets a global's bits, for when the guest runs again.
func (f *frame) set(n int, bits uint64) {
	f.globals[n].bits, f.globals[n].set, f.unsent = C.uint64_t(bits), 1, true
}

// send writes the globals that were set.
func (f *frame) send() {
	if f.unsent {
		C.berth_write(&f.c, &f.globals[0], C.uint64_t(len(f.globals)))
		f.unsent = false
	}
}

// call calls a function with the parameters in stack and leaves the results there.
// The caller owns the trap or the error, of which there may be one.
func (f *frame) call(fn *rawFunc, stack []uint64) (trap *wasmtime.Trap, err *wasmtime.Error) {
	for j := range stack {
		fn.stack[j].low = C.uint64_t(stack[j])
	}
	f.unsent = false
	known := len(f.globals)
	C.berth_call(&f.c, fn.store, fn.private, &fn.stack[0], C.uint64_t(len(stack)), unsafe.SliceData(f.globals), C.uint64_t(known))
	if len(f.globals) > known { // added by a host function
		f.look()
	}
	if f.c.trap != 0 {
		trap = adopt[wasmtime.Trap](uintptr(f.c.trap))
	}
	if f.c.error != 0 {
		err = adopt[wasmtime.Error](uintptr(f.c.error))
	}
	for j := range stack {
		stack[j] = uint64(fn.stack[j].low)
	}
	return trap, err
}

// define has a linker know a host function.
func define(linker *wasmtime.Linker, h *HostFunc, t *wasmtime.FuncType) error {
	defer runtime.KeepAlive(linker)
	defer runtime.KeepAlive(t)
	failed := C.berth_define(pointer(linker), (*C.char)(unsafe.Pointer(unsafe.StringData(h.Module))), C.size_t(len(h.Module)),
		(*C.char)(unsafe.Pointer(unsafe.StringData(h.Name))), C.size_t(len(h.Name)), pointer(t), C.uint64_t(cgo.NewHandle(h)))
	if failed != 0 {
		return adopt[wasmtime.Error](uintptr(failed))
	}
	return nil
}

// setStack limits the stack of guests. wasmtime wants as much for asynchronous calls, also if there
// are none, and wasmtime-go can't set that.
func setStack(config *wasmtime.Config, bytes int) {
	C.berth_async_stack(pointer(config), C.size_t(bytes))
	config.SetMaxWasmStack(bytes)
}

// storeOf is the number that wasmtime-go gave a store.
func storeOf(store *wasmtime.Store) uint64 {
	return uint64(C.berth_store(C.uint64_t(uintptr(unsafe.Pointer(store.Context())))))
}

// pointer is C's object of wasmtime-go's: the first in its struct.
func pointer[T wasmtime.Linker | wasmtime.FuncType | wasmtime.Config](object *T) C.uint64_t {
	return C.uint64_t(*(*uintptr)(unsafe.Pointer(object)))
}

// adopt makes wasmtime-go's object of C's: a struct of that pointer.
func adopt[T wasmtime.Trap | wasmtime.Error | wasmtime.Caller](ptr uintptr) *T {
	object := new(T)
	*(*uintptr)(unsafe.Pointer(object)) = ptr
	return object
}
