// SPDX-License-Identifier: Apache-2.0

//go:build cgo && wasmtime && linux

package engine

// #include <stdint.h>
import "C"

import (
	"runtime/cgo"
	"sync"
	"unsafe"

	"github.com/bytecodealliance/wasmtime-go/v48"
)

// instances are by the number that wasmtime-go gives a store, until it is closed.
var instances sync.Map

// berthHost is what a guest calls for each host function: wasmtime-go's own way looks at
// each value in a crossing to C, and allocates. The first of each two numbers at values is a
// parameter, or becomes a result.
//
//export berthHost
func berthHost(store, caller, function C.uint64_t, values *C.uint64_t) (failed C.int) {
	found, _ := instances.Load(uint64(store))
	i, h := found.(*wasmtimeInstance), cgo.Handle(function).Value().(*HostFunc)
	if i.inst == nil && i.memory.mem == nil { // in the start function
		if e := adopt[wasmtime.Caller](uintptr(caller)).GetExport("memory"); e != nil {
			i.memory.mem = e.Memory()
		}
	}
	var few [8]uint64
	stack := few[:]
	size := max(len(h.Params), len(h.Results))
	if size > len(few) {
		stack = make([]uint64, size)
	}
	raw := unsafe.Slice((*[2]uint64)(unsafe.Pointer(values)), size)
	for j, t := range h.Params {
		stack[j] = bitsOf(t, raw[j][0])
	}
	if !i.host(h, stack[:size]) {
		return 1
	}
	for j := range h.Results {
		raw[j][0] = stack[j]
	}
	return 0
}

// berthForget is called when nothing can call a host function any more.
//
//export berthForget
func berthForget(function unsafe.Pointer) { cgo.Handle(uintptr(function)).Delete() }

// bitsOf leaves out what is behind a value of 32 bits.
func bitsOf(t ValueType, raw uint64) uint64 {
	if t == I32 || t == F32 {
		return uint64(uint32(raw))
	}
	return raw
}
