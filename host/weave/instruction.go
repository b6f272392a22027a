// SPDX-License-Identifier: Apache-2.0

package weave

// Opcodes that the weaver looks at or emits.
const (
	opUnreachable byte = 0x00
	opNop         byte = 0x01
	opBlock       byte = 0x02
	opLoop        byte = 0x03
	opIf          byte = 0x04
	opElse        byte = 0x05
	opEnd         byte = 0x0b
	opBr          byte = 0x0c
	opBrIf        byte = 0x0d
	opBrTable     byte = 0x0e
	opReturn      byte = 0x0f
	opCall        byte = 0x10
	opCallInd     byte = 0x11
	opDrop        byte = 0x1a
	opSelect      byte = 0x1b
	opSelectType  byte = 0x1c
	opLocalGet    byte = 0x20
	opLocalSet    byte = 0x21
	opLocalTee    byte = 0x22
	opGlobalGet   byte = 0x23
	opGlobalSet   byte = 0x24
	opTableGet    byte = 0x25
	opTableSet    byte = 0x26
	opLoadFirst   byte = 0x28
	opLoadLast    byte = 0x35
	opStoreLast   byte = 0x3e
	opMemorySize  byte = 0x3f
	opMemoryGrow  byte = 0x40
	opI32Const    byte = 0x41
	opI64Const    byte = 0x42
	opF32Const    byte = 0x43
	opF64Const    byte = 0x44
	opNumFirst    byte = 0x45
	opI32Eq       byte = 0x46
	opI32LtS      byte = 0x48
	opI32LtU      byte = 0x49
	opI32GtU      byte = 0x4b
	opI32LeU      byte = 0x4d
	opI32GeU      byte = 0x4f
	opI64Eq       byte = 0x51
	opI64LtS      byte = 0x53
	opI64GtU      byte = 0x56
	opI64GeU      byte = 0x5a
	opI32Clz      byte = 0x67
	opI32Ctz      byte = 0x68
	opI32Popcnt   byte = 0x69
	opI32Add      byte = 0x6a
	opI32Sub      byte = 0x6b
	opI32Mul      byte = 0x6c
	opI32RemS     byte = 0x6f
	opI32RemU     byte = 0x70
	opI32And      byte = 0x71
	opI32Or       byte = 0x72
	opI64Clz      byte = 0x79
	opI64Ctz      byte = 0x7a
	opI64Popcnt   byte = 0x7b
	opI64Add      byte = 0x7c
	opI64Sub      byte = 0x7d
	opI64Mul      byte = 0x7e
	opI64RemS     byte = 0x81
	opI64RemU     byte = 0x82
	opI64And      byte = 0x83
	opI64Or       byte = 0x84
	opI64Shl      byte = 0x86
	opI64ShrU     byte = 0x88
	opF32Mul      byte = 0x94
	opF32Copysign byte = 0x98
	opF64Mul      byte = 0xa2
	opF64Copysign byte = 0xa6
	opI32Wrap     byte = 0xa7
	opI64ExtendU  byte = 0xad
	opF32OfI64S   byte = 0xb4 // these four convert
	opF32OfI64U   byte = 0xb5
	opF64OfI64S   byte = 0xb9
	opF64OfI64U   byte = 0xba
	opI32FromF32  byte = 0xbc // these four reinterpret
	opI64FromF64  byte = 0xbd
	opF32FromI32  byte = 0xbe
	opF64FromI64  byte = 0xbf
	opNumLast     byte = 0xc4
	opRefNull     byte = 0xd0
	opRefIsNull   byte = 0xd1
	opRefFunc     byte = 0xd2
	opMisc        byte = 0xfc
	opVector      byte = 0xfd

	blockEmpty byte = 0x40
)

// Instructions behind opMisc.
const (
	miscTruncLast  = 7
	miscMemoryInit = 8
	miscDataDrop   = 9
	miscMemoryCopy = 10
	miscMemoryFill = 11
	miscTableInit  = 12
	miscElemDrop   = 13
	miscTableCopy  = 14
	miscTableGrow  = 15
	miscTableSize  = 16
	miscTableFill  = 17
)

// noSIMD: wazero compiles many vector instructions in the way that goes wrong in detours.go.
const noSIMD = "is not allowed (SIMD is off): build the module without simd128"

// instruction is one decoded instruction; data[start:end] are its bytes.
type instruction struct {
	start, end int
	op         byte
	sub        uint32   // behind opMisc
	typ        byte     // of ref.null, or of a select that names it
	index      uint32   // label, function, type, local, global, table or segment
	index2     uint32   // second table or memory
	block      int64    // block type: negative for a value type or none, else a type index
	targets    []uint32 // labels of a br_table, the default last; reused by the next decode
}

// next decodes one instruction. What it doesn't know, it refuses.
func (r *reader) next(in *instruction) {
	in.start = r.off
	in.op, in.sub, in.index, in.index2, in.targets = r.byte(), 0, 0, 0, in.targets[:0]
	switch op := in.op; {
	case op == opBlock || op == opLoop || op == opIf:
		in.block = r.s33()
	case op == opBr || op == opBrIf || op == opCall:
		in.index = r.u32()
	case op == opRefFunc: // wazero keeps memory for each time that it runs
		r.fail("ref.func is not allowed in a function: put the function into a table, and use table.get")
	case op >= opLocalGet && op <= opTableSet:
		in.index = r.u32()
	case op >= opLoadFirst && op <= opStoreLast:
		r.memoryArgument()
	case op >= opNumFirst && op <= opNumLast:
	case op == opI32Const:
		r.skipLEB(5)
	case op == opI64Const:
		r.skipLEB(10)
	case op == opF32Const:
		r.bytes(4)
	case op == opF64Const:
		r.bytes(8)
	case op == opBrTable:
		n := r.count("br_table")
		for i := uint32(0); i <= n && r.err == nil; i++ {
			in.targets = append(in.targets, r.u32())
		}
	case op == opCallInd:
		in.index = r.u32()
		in.index2 = r.u32()
	case op == opSelectType:
		if n := r.byte(); n != 1 {
			r.fail("select: want one type, got %d", n)
		}
		in.typ = r.byte()
		r.valueType(in.typ)
	case op == opMemorySize || op == opMemoryGrow:
		in.index = uint32(r.byte())
	case op == opRefNull:
		in.typ = r.refType()
	case op == opMisc:
		r.misc(in)
	case op == opVector:
		r.fail("instruction %#x "+noSIMD, op)
	default:
		switch op {
		case opUnreachable, opNop, opElse, opEnd, opReturn, opDrop, opSelect, opRefIsNull:
		default:
			r.fail("instruction %#x is not allowed (exceptions, tail calls, GC and threads are off)", op)
		}
	}
	in.end = r.off
}

// subOpcode reads the number behind opMisc. Only its shortest form
// will do: if an engine took one byte and went on right behind it,
// a longer form would hide code from the weaver.
func (r *reader) subOpcode() uint32 {
	at := r.off
	x := r.u32()
	if n := r.off - at; r.err == nil && n > 1 && x>>(7*(n-1)) == 0 {
		r.fail("instruction %d in %d bytes is not allowed (not its shortest form)", x, n)
	}
	return x
}

func (r *reader) memoryArgument() {
	if align := r.u32(); align >= 0x40 {
		r.fail("memory argument: alignment %#x is not allowed (multi-memory is off)", align)
	}
	r.skipLEB(5)
}

func (r *reader) misc(in *instruction) {
	in.sub = r.subOpcode()
	switch {
	case in.sub <= miscTruncLast:
	case in.sub == miscMemoryInit || in.sub == miscMemoryCopy || in.sub == miscTableInit || in.sub == miscTableCopy:
		in.index = r.u32()
		in.index2 = r.u32()
	case in.sub <= miscTableFill:
		in.index = r.u32()
	default:
		r.fail("instruction 0xfc %d is not allowed", in.sub)
	}
}

// usesMemory reports whether the instruction reads or writes memory, or asks for its size.
func (in *instruction) usesMemory() bool {
	switch {
	case in.op >= opLoadFirst && in.op <= opMemoryGrow:
		return true
	case in.op == opMisc:
		return in.sub == miscMemoryInit || in.sub == miscMemoryCopy || in.sub == miscMemoryFill
	}
	return false
}

// bulk returns how to turn the instruction's last operand, a length, into
// units: 1<<shift units for each of its items, or one for each 1<<-shift.
func (in *instruction) bulk() (shift int, ok bool) {
	if in.op == opMemoryGrow {
		return growShift, true
	}
	if in.op != opMisc {
		return 0, false
	}
	switch in.sub {
	case miscMemoryInit, miscMemoryCopy, miscMemoryFill:
		return -byteShift, true
	case miscTableInit, miscTableCopy, miscTableGrow, miscTableFill:
		return 0, true
	}
	return 0, false
}

// cost is the instruction's fixed price in units; bulk instructions pay by length as well.
func (in *instruction) cost() int64 {
	if in.op >= opLoadFirst && in.op <= opLoadLast {
		return loadUnits
	}
	switch in.op {
	case opBlock, opElse, opEnd, opNop:
		return 0 // no machine code of their own
	case opCall, opCallInd:
		return callUnits
	case opBrTable:
		return 2
	case opMemoryGrow:
		return leaveUnits
	case opMisc:
		switch in.sub {
		case miscTableGrow:
			return leaveUnits
		case miscMemoryInit, miscMemoryCopy, miscMemoryFill:
			return 2 * loadUnits
		}
	}
	return 1
}
