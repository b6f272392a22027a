// SPDX-License-Identifier: Apache-2.0

package weave

import "math"

// wazero 1.12 compiles some instructions wrongly if registers are short. The result can then come from a register
// or a stack slot that the module never wrote, and which may hold bytes of the scheduler. These instructions are
// written with others, for the same fuel. To see whether a later wazero needs a row, remove it, and run
// FuzzRegisters and TestCountKeepsOperand on the processor that the row names: CONTRIBUTING.md says how.

// detour is how an instruction is written.
type detour func(w *rewriter, raw []byte)

var detours = [256]detour{
	// amd64, floats only: the value that isn't moved may have left its register (wazero/wazero#2534).
	opSelect: (*rewriter).choose, opSelectType: (*rewriter).choose,
	// arm64: the quotient is read from a slot before it is stored there (wazero/wazero#2508).
	opI32RemS: width32.remainder, opI32RemU: width32.remainder, opI64RemS: width64.remainder, opI64RemU: width64.remainder,
	// amd64: the operand gets back into a register only if its highest bit is set.
	opF32OfI64U: width32.ofUnsigned, opF64OfI64U: width64.ofUnsigned,
	// amd64: the sign is read from a slot that holds its mask.
	opF32Copysign: width32.copysign, opF64Copysign: width64.copysign,
	// amd64 without BMI: the operand gets back into a register only if it isn't 0. It may be an address whose bounds were checked.
	opI32Clz: width32.zeros, opI32Ctz: width32.zeros, opI64Clz: width64.zeros, opI64Ctz: width64.zeros,
	// arm64, also with enough registers: after a signed load, all 64 bits are counted.
	opI32Popcnt: func(w *rewriter, _ []byte) { w.out.op(opI64ExtendU, opI64Popcnt, opI32Wrap) },
}

// scratchGroups declare the locals of a function with detours, which hold nothing from one to the next.
var scratchGroups = []byte{2, typeI32, 2, typeI64}

// width is what a detour needs for values of 32 or 64 bits.
type width struct {
	scratch    uint32 // the first of its two locals
	bits, sign int64

	constant, eq, sub, mul, and, or   byte // of integers
	toBits, fromBits, ofSigned, scale byte // of floats
}

var (
	width32 = width{0, 32, math.MinInt32, opI32Const, opI32Eq, opI32Sub, opI32Mul, opI32And, opI32Or, opI32FromF32, opF32FromI32, opF32OfI64S, opF32Mul}
	width64 = width{2, 64, math.MinInt64, opI64Const, opI64Eq, opI64Sub, opI64Mul, opI64And, opI64Or, opI64FromF64, opF64FromI64, opF64OfI64S, opF64Mul}
)

func (x width) locals(w *rewriter) (a, b uint32) {
	return w.scratch + x.scratch, w.scratch + x.scratch + 1
}

func (x width) push(c *code, n int64) { *c = appendS64(append(*c, x.constant), n) }

// planDetour notes what the detour for an instruction needs.
func (p *planner) planDetour(in *instruction) {
	p.plan.detours = true
	if in.op != opSelect && in.op != opSelectType {
		p.plan.wide += 16 // the values in two scratch locals may each get a slot of the frame
		return
	}
	t := p.operands.selected()
	if in.op == opSelectType && t != typeNone && t != in.typ { // wazero doesn't compare them
		p.r.fail("select: want values of type %s, got %s", ValueType(in.typ), ValueType(t))
	}
	p.plan.selects = append(p.plan.selects, t)
}

// choose writes the next select. Should the plan take floats for integers or for dead code, the
// function becomes invalid or traps.
func (w *rewriter) choose(raw []byte) {
	c, t, x := &w.out, w.selects[0], width32
	if w.selects = w.selects[1:]; t == typeI64 || t == typeF64 {
		x = width64
	}
	condition, _ := width32.locals(w)
	_, second := x.locals(w)
	switch t {
	case typeF32, typeF64: // choose between their bits
		c.with(opLocalSet, condition)
		c.op(x.toBits)
		c.with(opLocalSet, second)
		c.op(x.toBits)
		c.local(second)
		c.local(condition, opSelect, x.fromBits)
	case typeI32, typeI64:
		c.op(raw...)
		c.with(opLocalTee, second) // only so that the engine checks the type
	case typeNone:
		c.op(opBlock, blockEmpty, opUnreachable, opEnd)
		c.op(raw...)
	default: // references
		c.op(raw...)
	}
}

// remainder writes a % b as a - a/b*b.
func (x width) remainder(w *rewriter, raw []byte) {
	const fromDivision = 2 // rem_s and rem_u follow div_s and div_u
	c, op := &w.out, raw[0]
	a, b := x.locals(w)
	c.with(opLocalSet, b)
	if op == opI32RemS || op == opI64RemS { // a division by -1 can overflow, and 1 leaves the same remainder
		x.push(c, 1)
		c.local(b)
		x.push(c, -1)
		c.local(b, x.eq, opSelect)
		c.with(opLocalSet, b)
	}
	c.with(opLocalTee, a)
	c.local(a)
	c.local(b, op-fromDivision)
	c.local(b, x.mul, x.sub)
}

// ofUnsigned halves a number whose highest bit is set, and keeps its lowest bit for the rounding:
//
//	high = n >> 63; float(n>>high | n&high) * float(high+1)
func (x width) ofUnsigned(w *rewriter, _ []byte) {
	c := &w.out
	n, high := width64.locals(w)
	c.with(opLocalTee, n)
	c.local(n, opI64Const, 63, opI64ShrU)
	c.with(opLocalTee, high)
	c.op(opI64ShrU)
	c.local(n)
	c.local(high, opI64And, opI64Or, x.ofSigned)
	c.local(high, opI64Const, 1, opI64Add, x.ofSigned, x.scale)
}

// copysign writes bits(a)&^sign | bits(b)&sign.
func (x width) copysign(w *rewriter, _ []byte) {
	c := &w.out
	_, b := x.locals(w)
	c.op(x.toBits)
	c.with(opLocalSet, b)
	c.op(x.toBits)
	x.push(c, ^x.sign)
	c.op(x.and)
	x.push(c, x.sign)
	c.local(b, x.and, x.or, x.fromBits)
}

// zeros counts leading or trailing zeros with the last bit set, so never those of 0.
func (x width) zeros(w *rewriter, raw []byte) {
	c, last := &w.out, int64(1)
	if raw[0] == opI32Ctz || raw[0] == opI64Ctz {
		last = x.sign
	}
	n, _ := x.locals(w)
	c.with(opLocalSet, n)
	x.push(c, x.bits)
	c.local(n)
	x.push(c, last)
	c.op(x.or, raw[0])
	c.local(n, x.constant, 0, x.eq, opSelect)
}

// guardComparison comes before each instruction. wazero makes one instruction of an `and`, its comparison with 0 and
// a branch, which is right for equality only: 0 < a&b is taken for a&b < 0. An `or` with 0 hides the second operand,
// whichever it is. It is left out where a branch has come since the last `and`, because wazero doesn't look past one.
func (w *rewriter) guardComparison(op byte) {
	switch {
	case op == opI32And || op == opI64And:
		w.masked = true
	case op >= opLoop && op <= opReturn:
		w.masked = false
	case w.masked && op >= opI32LtS && op <= opI32GeU:
		w.out.op(opI32Const, 0, opI32Or)
	case w.masked && op >= opI64LtS && op <= opI64GeU:
		w.out.op(opI64Const, 0, opI64Or)
	}
}
