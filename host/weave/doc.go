// SPDX-License-Identifier: Apache-2.0

// Package weave rewrites a WebAssembly module so that it counts fuel, bounds
// its stack and its memory, and yields to Go's garbage collector.
//
//	module ── parse, check indices and shape ── plan each body ── rewrite ── woven module
//	                                                              + 3 globals, exported
//	                                                              + 3 functions at the end
//
// # Fuel
//
// One unit is about one instruction. Blocks and constants that an engine makes
// no code for cost the same as others, so ordinary code takes 0.1 ns a unit;
// calls cost 4, loads 5 (they may miss every cache), instructions for which the
// engine leaves compiled code 512, bulk memory one more for each 8 bytes, table
// instructions one for each entry, memory.grow 16,384 for each page. Where ways meet,
// the code behind costs at least 2, plus 1 for each 8 values that an engine may copy there, and
// 1 for each value that the block hands on.
// A call costs 1 more for each result after the first.
//
// The budget is in two exported globals. "berth:fuel" is what is left of the
// current slice, "berth:budget" the rest. A function keeps the fuel in a local,
// spills it before each call and at its exit, and reloads it after each call.
// It looks whether the fuel is below zero at its entry (but not where a loop's
// head comes next anyway), at loop heads, after bulk charges and on long ways in
// between; entries and loop heads also pay, up to 8 units, for the dearest way
// through the short pieces of code behind them. Below zero it calls an added
// function, which is a safepoint and grants the next slice, or sets the fuel to
// -1, the budget to 0, and traps as unreachable.
//
// The same calls from the same state use the same units, in every engine; but for a
// guest that looks at which of two NaNs min or max gave it, which the standard leaves
// open.
// A Meter does the host's side. Host functions charge through it too:
//
//	if !meter.Charge(cost) {
//		return errOutOfFuel // ends the call
//	}
//
// # Safepoints
//
// While a guest runs in wazero, Go's garbage collector cannot stop that thread,
// and with it waits the whole process. memory.grow(0) lets it. A module without
// a memory gets an empty one for that. memory.fill and memory.copy of more than
// 1 MiB go in pieces with a safepoint between them; no data segment that
// memory.init copies is longer.
//
// # Stack
//
// Each function that calls takes its weight from "berth:stack" and gives it
// back at its exit; below zero it traps as unreachable. Without that an engine's
// own limit would decide, which is a hundred megabytes in one and a few thousand
// frames in another. While a deep stack shrinks, each 32 KiB of it begin a new slice,
// for 512 units. Deep is over 64 KiB; with a lower limit than the default, any stack is.
//
// # Detours
//
// Instructions that an engine is known to compile wrongly are written with others: see detours.go.
//
// # Data
//
// Data segments that lie close together are joined, which makes instances smaller: see data.go.
//
// # What is refused
//
// A guest imports functions only and has one memory at most. Exceptions, tail
// calls, GC types, threads, SIMD, memory64, multi-memory and extended
// constant expressions are refused, as are ref.func in a function, the names of the added exports, any
// index out of range, and whatever exceeds Limits. Custom sections stay, but
// for those that speak of code offsets and names of anything but functions.
package weave
