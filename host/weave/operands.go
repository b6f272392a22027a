// SPDX-License-Identifier: Apache-2.0

package weave

// typeNone is the type of no value, and of those that code behind a branch takes from an empty stack.
const typeNone byte = 0

// operands follows the types on the stack through a function, because select doesn't name its type.
// It validates nothing: in an invalid function, which the engine refuses, the types may be wrong.
type operands struct {
	stack  []byte
	blocks []scope
}

// scope is an open block.
type scope struct {
	funcType
	base int // of its part of the stack
}

// effect is how many values an instruction takes, and the type that it leaves.
type effect struct {
	takes  int
	leaves byte
}

// plainEffects are those of the instructions from opLoadFirst on, and miscEffects of those behind opMisc.
// An entry also holds for the numbers up to the next one.
var (
	plainEffects = spread(opNumLast, map[byte]effect{
		0x28: {1, typeI32}, 0x29: {1, typeI64}, 0x2a: {1, typeF32}, 0x2b: {1, typeF64}, 0x2c: {1, typeI32}, 0x30: {1, typeI64}, // loads
		0x36: {2, typeNone}, 0x3f: {0, typeI32}, 0x40: {1, typeI32}, // stores, memory.size, memory.grow
		0x41: {0, typeI32}, 0x42: {0, typeI64}, 0x43: {0, typeF32}, 0x44: {0, typeF64}, // constants
		0x45: {1, typeI32}, 0x46: {2, typeI32}, 0x50: {1, typeI32}, 0x51: {2, typeI32}, // comparisons
		0x67: {1, typeI32}, 0x6a: {2, typeI32}, 0x79: {1, typeI64}, 0x7c: {2, typeI64}, // arithmetic of integers
		0x8b: {1, typeF32}, 0x92: {2, typeF32}, 0x99: {1, typeF64}, 0xa0: {2, typeF64}, // and of floats
		0xa7: {1, typeI32}, 0xac: {1, typeI64}, 0xb2: {1, typeF32}, 0xb7: {1, typeF64}, // conversions
		0xbc: {1, typeI32}, 0xbd: {1, typeI64}, 0xbe: {1, typeF32}, 0xbf: {1, typeF64}, // reinterpretations
		0xc0: {1, typeI32}, 0xc2: {1, typeI64}, // sign extensions
	})
	miscEffects = spread(miscTableFill, map[byte]effect{
		0: {1, typeI32}, 4: {1, typeI64}, // saturating conversions
		miscMemoryInit: {takes: 3}, miscDataDrop: {}, miscMemoryCopy: {takes: 3}, miscElemDrop: {}, miscTableCopy: {takes: 3},
		miscTableGrow: {2, typeI32}, miscTableSize: {0, typeI32}, miscTableFill: {takes: 3},
	})
)

func spread(last byte, from map[byte]effect) (all []effect) {
	var current effect
	for op := range last + 1 {
		if next, changes := from[op]; changes {
			current = next
		}
		all = append(all, current)
	}
	return all
}

func (o *operands) block() *scope { return &o.blocks[len(o.blocks)-1] }

// replace takes values, as far as the block has any, and leaves others.
func (o *operands) replace(takes int, leaves ...byte) {
	o.stack = append(o.stack[:max(len(o.stack)-takes, o.block().base)], leaves...)
}

func (o *operands) apply(e effect) {
	if o.replace(e.takes); e.leaves != typeNone {
		o.replace(0, e.leaves)
	}
}

// selected is the type between whose values a select would choose.
func (o *operands) selected() byte {
	if i := len(o.stack) - 2; i >= o.block().base {
		return o.stack[i]
	}
	return typeNone
}

// follow does to the types what an instruction does, whose indices are in range.
func (p *planner) follow(in *instruction) {
	o := &p.operands
	if in.op == opIf || in.op == opCallInd {
		o.replace(1) // besides their parameters
	}
	switch all := len(o.stack); in.op {
	case opBlock, opLoop, opIf:
		t := p.m.signature(in)
		o.replace(len(t.params))
		o.blocks = append(o.blocks, scope{t, len(o.stack)})
		o.replace(0, t.params...)
	case opElse:
		o.replace(all, o.block().params...)
	case opEnd:
		o.replace(all, o.block().results...)
		o.blocks = o.blocks[:len(o.blocks)-1]
	case opUnreachable, opBr, opBrTable, opReturn:
		o.replace(all)
	case opCall, opCallInd:
		t := p.m.signature(in)
		o.replace(len(t.params), t.results...)
	case opNop, opLocalTee:
	case opBrIf, opDrop, opLocalSet, opGlobalSet:
		o.replace(1)
	case opSelect, opSelectType:
		o.replace(3, o.selected())
	case opLocalGet:
		o.replace(0, p.plan.types[in.index])
	case opGlobalGet:
		o.replace(0, p.m.globalTypes[in.index])
	case opTableGet:
		o.replace(1, p.m.tables[in.index].elem)
	case opTableSet:
		o.replace(2)
	case opRefNull:
		o.replace(0, in.typ)
	case opRefIsNull:
		o.replace(1, typeI32)
	case opMisc:
		o.apply(miscEffects[in.sub])
	default:
		o.apply(plainEffects[in.op])
	}
}
