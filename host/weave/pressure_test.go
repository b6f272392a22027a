// SPDX-License-Identifier: Apache-2.0

package weave

import (
	"bytes"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/tetratelabs/wazero"
)

// FuzzRegisters compares the machine code of a woven module with wazero's interpreter on the module as given. The
// modules have more values than a processor has registers, which is where compilers go wrong.
func FuzzRegisters(f *testing.F) {
	var ops []operation
	for _, code := range numeric() {
		ops = append(ops, operationOf(f, code))
	}
	for t := range strings.SplitSeq(numberTypes, "") {
		ops = append(ops, operation{"\x1b", t + t + "\x7f", t})
	}
	for op := range ops {
		f.Add(uint8(op), uint64(0), false)
		f.Add(uint8(op), uint64(2), true) // without its detour, i32.popcnt goes wrong on arm64
	}
	// These go wrong without detours: the remainders on arm64, the others on amd64. A change of crowded needs new ones.
	for op, seed := range map[byte]uint64{opI32RemU: 46, opI64RemS: 33, opI64RemU: 46, opF32Copysign: 95, opF64Copysign: 90, opF64OfI64U: 4550} {
		f.Add(op-opNumFirst, seed, false)
	}
	f.Add(uint8(len(ops)-2), uint64(184), false) // select of f32
	f.Add(uint8(len(ops)-1), uint64(175), false) // and of f64
	f.Fuzz(func(t *testing.T, op uint8, seed uint64, narrow bool) {
		g := &crowded{Rand: rand.New(rand.NewPCG(seed, 0)), narrow: narrow}
		g.ops = []operation{ops[int(op)%len(ops)], ops[g.IntN(len(ops))]}
		s := g.module()
		plain, err := interpreter(t).Instantiate(t.Context(), s.wasm())
		if err != nil {
			t.Fatal(err)
		}
		woven, _ := instanceOf(t, s)
		run, _ := woven.Func("run")
		_, trap := plain.ExportedFunction("run").Call(t.Context(), 0)
		err = run.Call([]uint64{0})
		want, _ := plain.Memory().Read(0, g.stored)
		if got, _ := woven.Memory().Read(0, g.stored); (err == nil) != (trap == nil) || !bytes.Equal(got, want) {
			t.Errorf("instruction %d, seed %d, of %x: want the same memory and trap, got %t, and %v for %v", op, seed, g.ops, bytes.Equal(got, want), err, trap)
		}
	})
}

func interpreter(t testing.TB) wazero.Runtime {
	r := wazero.NewRuntimeWithConfig(t.Context(), wazero.NewRuntimeConfigInterpreter())
	t.Cleanup(func() { _ = r.Close(t.Context()) })
	return r
}

// crowded makes a function that loads many locals, computes with a few operations, and stores what it gets.
type crowded struct {
	*rand.Rand
	ops    []operation
	narrow bool   // integers are loaded from fewer bytes, which can leave other bits in their registers
	each   uint32 // locals of each of numberTypes, behind the parameter
	stored uint32 // bytes of memory in use
	out    code
}

const numberTypes = "\x7f\x7e\x7d\x7c" // in the order of their loads and stores

func (g *crowded) module() sections {
	g.each = 2 + g.Uint32N(20)
	var groups []string
	for t := range strings.SplitSeq(numberTypes, "") {
		groups = append(groups, uleb(g.each)+t)
	}
	data := make([]byte, 4*g.each*8)
	for i := range data {
		data[i] = byte(g.Uint32())
	}
	for local := range 4 * g.each {
		g.address()
		g.out.op(g.load(local/g.each), 0, 0)
		g.out.with(opLocalSet, 1+local)
	}
	g.statements(4)
	for local := range 4 * g.each {
		if g.IntN(3) > 0 {
			g.store(1 + local)
		}
	}
	return recursion("", "").with(secFunction, vec("\x01", "\x00")).with(secData, vec("\x00\x41\x00\x0b"+str(string(data)))).
		with(secCode, vec(fn(vec(groups...), string(g.out)+"\x20\x00"), fn("", "")))
}

// load is an instruction for one of numberTypes.
func (g *crowded) load(t uint32) byte {
	narrow := [...]string{"\x2c\x2d\x2e\x2f", "\x30\x31\x32\x33\x34\x35"}
	if g.narrow && int(t) < len(narrow) {
		return narrow[t][g.IntN(len(narrow[t]))]
	}
	return opLoadFirst + byte(t)
}

func (g *crowded) local(t byte) uint32 { return 1 + uint32(typeI32-t)*g.each + g.Uint32N(g.each) }

func (g *crowded) address() {
	g.out.i32(int64(g.stored))
	g.stored += 8
}

func (g *crowded) store(local uint32) {
	g.address()
	g.out.local(local, opLoadLast+1+byte((local-1)/g.each), 0, 0)
}

// condition pushes 0 or 1.
func (g *crowded) condition() { g.out.local(g.local(typeI32), opI32Const, 1, opI32And) }

func (g *crowded) statements(depth int) {
	for range 1 + g.IntN(8) {
		switch kind := g.IntN(10); {
		case depth == 0 || kind > 3:
			g.compute(g.ops[g.IntN(len(g.ops))])
		case kind == 0:
			g.out.with(opCall, 1)
		case kind == 1:
			g.out.op(opBlock, blockEmpty, opBlock, blockEmpty)
			g.condition()
			g.out.op(opBrTable, 1, 0, 1, opEnd)
			g.statements(depth - 1)
			g.out.op(opEnd)
		default:
			g.condition()
			g.out.op(opIf, blockEmpty)
			g.statements(depth - 1)
			g.out.op(opElse)
			g.statements(depth - 1)
			g.out.op(opEnd)
		}
	}
}

func (g *crowded) compute(op operation) {
	for i, t := range []byte(op.takes) {
		if i == 2 {
			g.condition()
		} else {
			g.out.local(g.local(t))
		}
	}
	result := g.local(op.leaves[0])
	g.out.op([]byte(op.code)...)
	g.out.with(opLocalSet, result)
	// The bits of a NaN that was computed may differ: if result != result { result = a number }
	ifNaN := map[string]string{"\x7d": "\x5c\x04\x40\x43AAAA", "\x7c": "\x62\x04\x40\x44AAAAAAAA"}[op.leaves]
	if first := op.code[0]; ifNaN != "" && op.takes[0] <= typeF32 && first != opSelect && first != opF32Copysign && first != opF64Copysign {
		g.out.local(result)
		g.out.local(result, []byte(ifNaN)...)
		g.out.with(opLocalSet, result)
		g.out.op(opEnd)
	}
	if g.IntN(2) == 0 {
		g.store(result)
	}
}
