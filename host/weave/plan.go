// SPDX-License-Identifier: Apache-2.0

package weave

import (
	"bytes"
	"fmt"
	"slices"
)

// plan is what rewriting one function needs to know.
type plan struct {
	groups    uint32 // groups of local declarations
	groupsOff int    // where the first group begins
	code      int    // where the first instruction begins
	locals    uint32 // parameters and locals
	types     []byte // of these
	wide      int64  // bytes that its instructions push beyond eight each
	charges   []charge
	bulk      bool   // has an instruction that pays by length
	detours   bool   // has an instruction of detours.go
	selects   []byte // the type of each
	calls     bool
	loops     int
	repeats   int   // branches to loops
	shape     Shape // of the function alone
}

// wrapped reports whether something must happen at the function's exit.
func (p *plan) wrapped() bool { return p.keepsLocal() || p.calls }

// keepsLocal reports whether the fuel is in a local while the function runs.
func (p *plan) keepsLocal() bool { return p.loops > 0 || p.bulk }

// charge is the price of the instructions from one offset of a body up to the next charge.
type charge struct {
	offset int
	units  int64
	check  bool     // look whether the fuel is used up
	carry  []uint32 // at a loop's head, locals to hand around the call to yield
}

// ahead is what is paid at a loop's head, or at the function's entry, for
// segments behind it.
type ahead struct {
	enter int64 // units so paid for where the arms of an if begin
	label int64 // the most with which a branch reaches the frame's end
}

type frame struct {
	op      byte  // opBlock (also for the function), opLoop, opIf or opElse
	enter   int64 // units not yet looked at where the arms of an if begin
	label   int64 // the most such units with which a branch reaches the frame's end
	level   int   // loops around it, itself included
	ahead   ahead
	results int64

	// Of a loop:
	charge int      // index of its head's charge
	sets   []uint32 // locals set in it, at most maxCarry+1
	calls  bool
}

// set notes that a local is set in a loop.
func (f *frame) set(local uint32) {
	if len(f.sets) <= maxCarry && !slices.Contains(f.sets, local) {
		f.sets = append(f.sets, local)
	}
}

// planner walks over one function body. It cuts the body into segments, which
// begin at the function's entry and after loop, if, else and end, and gives
// each a charge. Between two loop heads code runs forward only, so it is enough
// to look at the fuel at entry and loop heads, except on long ways: pending
// holds the most units that may have been charged without a look since, and
// before it exceeds maxPending a segment gets a look of its own.
//
// For the same reason a segment runs at most once for each time that the head
// around it does, so the head can pay for it, on the dearest way through the
// segments that it pays for, up to maxAhead units: small loops and functions pay
// in one place.
type planner struct {
	m       *module
	r       *reader
	plan    *plan
	frames  []frame
	loops   []int // the frames that are loops
	targets []int // frames that the current segment branches to
	pending int64
	ahead   []headPays // by level: the function's entry, the loops around
	seg     charge
	charges []charge // room for the plan's, which gets a copy
	copied  int64    // units for what an engine may copy where the current segment begins

	operands operands

	blocks, nesting, loopNesting, branchTargets int
}

// headPays is what a head pays ahead.
type headPays struct {
	now, most int64 // on the dearest way to here, and to anywhere
}

// plan plans a function. The planner keeps what it grew: a module has thousands of small functions.
func (m *module) plan(i uint32, p *planner) (*plan, error) {
	*p = planner{
		frames: p.frames[:0], loops: p.loops[:0], targets: p.targets[:0], ahead: p.ahead[:0], charges: p.charges[:0],
		operands: operands{p.operands.stack[:0], p.operands.blocks[:0]},
	}
	p.m, p.r, p.plan = m, &reader{data: m.bodies[i]}, &plan{charges: p.charges}
	p.declarations(m.types[m.funcs[i]])
	p.instructions()
	p.charges = p.plan.charges
	if p.r.err == nil {
		p.r.limit(p.shape())
	}
	if err := p.r.err; err != nil {
		return nil, fmt.Errorf("%s: %w", m.funcName(i), err)
	}
	p.plan.charges = slices.Clone(p.charges)
	return p.plan, nil
}

func (p *planner) declarations(t funcType) {
	r := p.r
	p.plan.groups = r.u32()
	p.plan.groupsOff = r.off
	p.plan.types = slices.Clone(t.params)
	locals := uint64(len(t.params))
	for i := uint32(0); i < p.plan.groups && r.err == nil; i++ {
		n, typ := r.u32(), r.byte()
		r.valueType(typ)
		locals += uint64(n)
		r.limit(within("body", "locals", p.m.limits.Locals, locals))
		if r.err == nil {
			p.plan.types = append(p.plan.types, bytes.Repeat([]byte{typ}, int(n))...)
		}
	}
	p.plan.locals = uint32(locals)
	p.plan.code = r.off
}

// merge is the price of a place where ways meet. An engine may copy each local there, and load each register anew.
func (p *planner) merge() int64 {
	inRegisters := p.operands.stack[:min(len(p.operands.stack), mostRegisters)]
	return mergeUnits + (slotBytes(p.plan.types)+p.m.globalBytes()+slotBytes(inRegisters))/mergeBytes
}

func (p *planner) instructions() {
	r := p.r
	p.frames = append(p.frames, frame{op: opBlock})
	p.operands.blocks = append(p.operands.blocks, scope{})
	p.ahead = append(p.ahead, headPays{})
	p.seg = charge{offset: r.off, check: true}
	var in instruction
	for len(p.frames) > 0 && r.err == nil {
		if p.step(&in); r.err != nil {
			r.err = fmt.Errorf("byte %d: %w", in.start, r.err)
		}
	}
	if r.err == nil && p.ahead[0].most > 0 {
		p.plan.charges[0].units += p.ahead[0].most
	}
	if r.err == nil && r.more() {
		r.fail("%d bytes after the end", r.left())
	}
}

// step reads the next instruction, checks it and counts it.
func (p *planner) step(in *instruction) {
	if p.r.next(in); p.r.err != nil {
		return
	}
	if p.indices(in); p.r.err != nil {
		return
	}
	if detours[in.op] != nil {
		p.planDetour(in)
	}
	p.follow(in)
	p.plan.wide += p.m.wide(in)
	if p.seg.units > maxPending {
		p.cut(in.start, false)
	}
	p.seg.units += in.cost()
	p.instruction(in)
}

// instruction keeps track of control flow.
func (p *planner) instruction(in *instruction) {
	switch in.op {
	case opBlock, opLoop, opIf:
		if in.op != opBlock {
			p.cut(in.end, in.op == opLoop)
		}
		t := p.m.signature(in)
		if in.op == opLoop {
			p.copied = p.merge() + int64(len(t.params))
			p.loops = append(p.loops, len(p.frames))
			p.plan.loops++
			p.loopNesting = max(p.loopNesting, len(p.loops))
		}
		if in.op == opLoop {
			p.ahead = append(p.ahead, headPays{})
		}
		level := len(p.ahead) - 1
		p.frames = append(p.frames, frame{
			op: in.op, enter: p.pending, level: level, ahead: ahead{enter: p.ahead[level].now}, charge: len(p.plan.charges),
			results: int64(len(t.results)),
		})
		p.blocks++
		p.nesting = max(p.nesting, len(p.frames)-1)
		if len(p.frames) > 2*p.m.limits.Nesting { // frames take memory. Up to here, the error has the function's real number.
			p.r.limit(p.shape())
		}
	case opElse:
		f := &p.frames[len(p.frames)-1]
		if f.op != opIf {
			p.r.fail("else without if")
			return
		}
		p.cut(in.end, false)
		f.op, f.label = opElse, max(f.label, p.pending)
		p.pending = f.enter
		h := &p.ahead[f.level]
		f.ahead.label = max(f.ahead.label, h.now)
		h.now = f.ahead.enter
	case opEnd:
		p.cut(in.end, false)
		f := p.frames[len(p.frames)-1]
		p.frames = p.frames[:len(p.frames)-1]
		p.pending = max(p.pending, f.label)
		h := &p.ahead[f.level]
		h.now = max(h.now, f.ahead.label)
		if f.op == opIf {
			p.pending = max(p.pending, f.enter)
			h.now = max(h.now, f.ahead.enter)
		}
		if p.copied = f.results; f.op == opLoop {
			p.endLoop(f)
		} else {
			p.copied += p.merge()
		}
	case opReturn:
		p.targets = append(p.targets, 0)
	case opBr, opBrIf:
		p.branch(in.index)
	case opBrTable:
		p.branchTargets += len(in.targets)
		p.plan.shape.BranchTable = max(p.plan.shape.BranchTable, len(in.targets))
		p.r.limit(within("body", "branch table", p.m.limits.BranchTable, uint64(len(in.targets))))
		for _, t := range in.targets {
			p.branch(t)
		}
	case opCall, opCallInd:
		p.plan.calls = true
		p.seg.units += max(0, int64(len(p.m.signature(in).results))-1) // the next call can take them for free
		p.seg.units += p.m.globalBytes() / mergeBytes
		if n := len(p.loops); n > 0 {
			p.frames[p.loops[n-1]].calls = true
		}
	case opLocalSet, opLocalTee:
		if n := len(p.loops); n > 0 {
			p.frames[p.loops[n-1]].set(in.index)
		}
	default:
		if _, ok := in.bulk(); ok {
			p.plan.bulk = true
		}
	}
}

// signature is the type of a call or a block. An engine may copy all its values.
func (m *module) signature(in *instruction) funcType {
	switch {
	case in.op == opCall:
		return m.types[m.typeOf(in.index)]
	case in.op == opCallInd:
		return m.types[in.index]
	case in.block >= 0:
		return m.types[in.block]
	case byte(in.block&0x7f) != blockEmpty:
		return funcType{results: []byte{byte(in.block & 0x7f)}}
	}
	return funcType{}
}

// wide returns how many bytes an instruction, whose indices are in range, may
// push beyond the eight that its length stands for.
func (m *module) wide(in *instruction) int64 {
	switch in.op {
	case opCall, opCallInd:
		return max(0, slotBytes(m.signature(in).results)-8) + m.globalBytes()
	case opBlock, opLoop, opIf:
		t := m.signature(in)
		return slotBytes(t.params) + slotBytes(t.results) + m.globalBytes()
	}
	return 0
}

// slotBytes is what values take in a frame.
func slotBytes(types []byte) int64 { return 8 * int64(len(types)) }

// globalBytes is what mutable globals take there. wazero keeps them like locals, and loads them anew behind each call.
func (m *module) globalBytes() int64 {
	const free = 8 // as many as Go has
	return 8 * max(0, m.mutable-free)
}

// endLoop hands what is known of a loop to its head's charge and to the loop around it.
func (p *planner) endLoop(f frame) {
	if len(f.sets) <= maxCarry {
		slices.Sort(f.sets)
		p.plan.charges[f.charge].carry = f.sets
	}
	p.plan.charges[f.charge].units += p.ahead[f.level].most
	p.ahead = p.ahead[:f.level]
	p.loops = p.loops[:len(p.loops)-1]
	if n := len(p.loops); n > 0 && p.plan.loops <= p.m.limits.Loops { // else it is refused, and each loop would get a list
		outer := &p.frames[p.loops[n-1]]
		outer.calls = outer.calls || f.calls
		for _, l := range f.sets {
			outer.set(l)
		}
	}
}

func (p *planner) branch(label uint32) {
	if p.r.err != nil {
		return
	}
	if uint64(label) >= uint64(len(p.frames)) {
		p.r.fail("label: want less than %d, got %d", len(p.frames), label)
		return
	}
	target := len(p.frames) - 1 - int(label)
	if p.targets = append(p.targets, target); p.frames[target].op == opLoop { // values that change places get new slots for each branch
		p.plan.repeats++
		p.plan.wide += slotBytes(p.operands.blocks[target].params) + p.m.globalBytes()
	}
}

// cut ends the current segment before offset and begins the next one; check
// says whether that is a loop's.
func (p *planner) cut(offset int, check bool) {
	s := p.seg
	s.units, p.copied = max(s.units, p.copied), 0
	p.seg = charge{offset: offset, check: check}
	h := &p.ahead[len(p.ahead)-1]
	switch {
	case check && len(p.plan.charges) == 0 && len(p.targets) == 0 && !p.plan.calls && s.units <= maxPending:
		// Every way from the entry comes to the loop's head, which looks.
		s.check = false
		h.now = maxAhead + 1
	case s.check:
		s.units = max(s.units, 1)
	case h.now+s.units <= maxAhead:
		h.now += s.units
		h.most = max(h.most, h.now)
		s.units = 0
	case p.pending+s.units > maxPending:
		s.check = true
	}
	// The look comes after the whole segment is charged.
	if p.pending += s.units; s.check {
		p.pending = 0
	}
	for _, t := range p.targets {
		if f := &p.frames[t]; f.op != opLoop {
			f.label = max(f.label, p.pending)
			f.ahead.label = max(f.ahead.label, p.ahead[f.level].now)
		}
	}
	p.targets = p.targets[:0]
	if s.units > 0 {
		p.plan.charges = append(p.plan.charges, s)
	}
}

// shape notes the function's shape and checks it.
func (p *planner) shape() error {
	s, l := &p.plan.shape, &p.m.limits
	locals := int(p.plan.locals)
	s.Locals = locals
	s.Nesting, s.Blocks, s.BlockLocals = p.nesting, p.blocks, p.blocks*locals
	s.BranchTargets, s.Loops, s.LoopNesting = p.branchTargets, p.plan.loops, p.loopNesting
	return allWithin("body",
		bound{"nesting", l.Nesting, s.Nesting},
		bound{"blocks", l.Blocks, s.Blocks},
		bound{"blocks times locals", l.BlockLocals, s.BlockLocals},
		bound{"branch targets", l.BranchTargets, s.BranchTargets},
		bound{"loops", l.Loops, s.Loops},
		bound{"loops within loops", l.LoopNesting, s.LoopNesting},
	)
}

// count adds a function's shape to the module's and checks what all have together.
func (m *module) count(i uint32, f *Shape) error {
	s, l := &m.shape, &m.limits
	s.Locals, s.Nesting, s.Blocks = max(s.Locals, f.Locals), max(s.Nesting, f.Nesting), max(s.Blocks, f.Blocks)
	s.BlockLocals, s.BranchTable = max(s.BlockLocals, f.BlockLocals), max(s.BranchTable, f.BranchTable)
	s.BranchTargets, s.Loops = max(s.BranchTargets, f.BranchTargets), max(s.Loops, f.Loops)
	s.LoopNesting = max(s.LoopNesting, f.LoopNesting)
	s.TotalBlockLocals += f.BlockLocals
	s.TotalBranchTargets += f.BranchTargets
	s.TotalLoops += f.Loops
	s.TotalLocals += f.Locals
	err := allWithin("all bodies",
		bound{"blocks times locals", l.TotalBlockLocals, s.TotalBlockLocals},
		bound{"branch targets", l.TotalBranchTargets, s.TotalBranchTargets},
		bound{"loops", l.TotalLoops, s.TotalLoops},
		bound{"locals", l.TotalLocals, s.TotalLocals},
	)
	if err != nil {
		return fmt.Errorf("%s: %w", m.funcName(i), err)
	}
	return nil
}
