// SPDX-License-Identifier: Apache-2.0

package guest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/engine"
	"github.com/berth-scheduler/berth/host/engine/wasi"
	"github.com/berth-scheduler/berth/host/weave"
)

// Strings is the policy's intern table (host/intern.Table): ids only grow.
type Strings interface {
	IDBytesFor(owner string, b []byte) (id uint32, ok bool)
	Len() int
	MaxLen() int
	Text(id uint32) string
}

// Budgets are fuel, in units of about one WebAssembly instruction.
type Budgets struct {
	Life    uint64 // a whole start: _initialize, abi_version, and describe or configure
	GC      uint64 // one gc call
	Call    uint64 // one call of a point ...
	PerNode uint64 // ... and for each node of its frame
}

// restOfStart stands for what is left of Budgets.Life. The calls of a start share it, because a pod may wait for them all.
const restOfStart = ^uint64(0)

// AllocFuel is the budget of an alloc, beside a unit for each byte that it is asked
// for: the host may need many in one cycle. A Go guest takes 300,000 units for the
// usual 128 KiB when its heap grows.
const AllocFuel = 5_000_000

// Options is what an instance needs besides its module.
type Options struct {
	Strings Strings
	Budgets Budgets
	// Stack is what calls within calls may take, in bytes; 0 is weave.StackBytes,
	// which is the most.
	Stack uint32
	// ReasonPrefix is put before each reason of a verdict, as "team-pools: ".
	ReasonPrefix string
	// Log takes lines from the import log (level 0..3) and from stdout and
	// stderr (level abi.LogInfo). It may be nil.
	Log func(level uint32, line string)
	// Read answers the import read: a value record that stays as it is until the next
	// one, or nil and a negative number of abi; and the fuel that its work takes, which
	// is at most LeftFuel. It is asked during Call only. It may be nil.
	Read func(what abi.Read, key string) (record []byte, answer, work int64)
	// LogBytes is how much of one call's output reaches Log; the rest is
	// dropped, which a last line says.
	LogBytes int
	// HostBytes is how much of the guest's memory the host may use for strings and
	// views. Past five twelfths of it further views are written for each call that
	// needs them: the rest is for strings that come later. 0 is no limit.
	HostBytes uint64
	// TightBytes is from which size on the guest's memory shouldn't grow for garbage.
	TightBytes uint64
	// Dropped is told, once a call, that a part of its output was dropped: of a
	// line that is too long, of what it printed, or of all. It may be nil.
	Dropped func()
	// Grown is told by how many bytes the instance's memory and call stacks have changed, after each
	// call that has changed them. Close takes all of them back. It may be nil.
	Grown func(bytes int64)
}

// Instance is one running copy of a module. It is not for concurrent use.
type Instance struct {
	opts Options
	inst engine.Instance
	mem  engine.Memory
	wasi *wasi.State

	meter       weave.Meter
	points      [64]engine.Func
	alloc, gc   engine.Func
	clone, free engine.Func // of states
	endCyc      engine.Func

	heap    heap
	started uint64 // bytes of memory when it was ready for calls
	weight  int64  // that Options.Grown knows of
	dead    bool
	failed  *Fault // why it is dead

	copies, copiesPerGC int // of states: since the last gc, and 0 until memory is tight

	frame, refs, result, arg, pod, scratch region

	podRef  region // what the frame's pod fields say
	index   region // string_ref array in the guest
	shadow  []byte // its content, kept here
	text    region // where the next texts go
	textLen uint32

	slots   []slot
	passing passing
	given   uint64 // bytes of the views that were got ready for the next call
	// Of Call: what goes through an interface would be allocated each time.
	frameBuf [abi.FrameSize]byte
	stack    [1]uint64
	reasons  reasonCache

	calling  bool   // Call is under way
	owner    string // of that call
	lastRead reading

	now       int64  // what the clock stands at
	logged    int    // bytes of this call's output
	cut       bool   // a part of it was dropped
	panicLine string // of this call
	spent     uint64 // fuel of all calls
	calls     int
	budget    uint64 // of the last call
	lastFuel  uint64 // fuel of the last call
	chores    time.Duration
}

// New instantiates m, runs _initialize and checks abi_version. The error is a
// *Fault, or says what m lacks.
func New(ctx context.Context, m engine.Module, opts Options) (_ *Instance, err error) {
	in := &Instance{opts: opts}
	in.reasons.prefix = opts.ReasonPrefix
	in.wasi = wasi.NewState(wasi.Options{
		Line: func(_ wasi.Stream, line string) {
			if in.panicLine == "" && panics(line) {
				in.panicLine = line
			}
			in.log(abi.LogInfo, line)
		},
		Cut: in.outputCut,
	})
	in.inst, err = m.Instantiate(ctx, engine.InstanceOptions{Data: in})
	if err != nil {
		return nil, in.fault(abi.Describe, err)
	}
	defer func() {
		if err != nil {
			_ = in.Close()
		}
	}()
	in.mem = in.inst.Memory()
	for _, g := range []struct {
		name string
		cell *weave.Cell
	}{{weave.FuelExport, &in.meter.Fuel}, {weave.BudgetExport, &in.meter.Budget}, {weave.StackExport, &in.meter.Stack}} {
		cell, ok := in.inst.Global(g.name)
		if !ok {
			return nil, fmt.Errorf("global %q: the module is not woven", g.name)
		}
		*g.cell = cell
	}
	if opts.Stack > 0 {
		in.meter.Stack.Set(uint64(opts.Stack)) // nothing of it is in use between calls
	}
	var ok bool
	for i := range abi.Points {
		in.points[i], _ = in.inst.Func(abi.Points[i].Name)
	}
	in.gc, _ = in.inst.Func("gc")
	in.clone, _ = in.inst.Func("state_clone")
	in.free, _ = in.inst.Func("state_free")
	in.endCyc, _ = in.inst.Func("cycle_end")
	if in.alloc, ok = in.inst.Func("alloc"); !ok {
		return nil, errors.New(`export "alloc": want a function, got none`)
	}
	in.heap.alloc = in.guestAlloc
	if start, ok := in.inst.Func("_initialize"); ok {
		if err := in.run(start, nil, restOfStart, abi.Describe); err != nil {
			return nil, err
		}
	}
	version, ok := in.inst.Func("abi_version")
	if !ok {
		return nil, errors.New(`export "abi_version": want a function, got none`)
	}
	var stack [1]uint64
	if err := in.run(version, stack[:], restOfStart, abi.Describe); err != nil {
		return nil, err
	}
	if err := abi.CheckVersion(uint32(stack[0])); err != nil {
		return nil, err
	}
	in.started = in.MemoryBytes()
	return in, in.prepare()
}

// prepare allocates what every call uses.
func (in *Instance) prepare() error {
	for _, r := range []struct {
		to   *region
		size uint32
	}{{&in.frame, abi.FrameSize}, {&in.result, abi.ResultSize + 64*abi.ScoreSize}, {&in.refs, 64 * abi.NodeRefSize}, {&in.pod, 4096}, {&in.text, 16 << 10}} {
		if err := in.heap.grow(r.to, r.size); err != nil {
			return in.kill(abi.Describe, Memory, err)
		}
	}
	return nil
}

// Close frees the instance. It may be called twice.
func (in *Instance) Close() error {
	in.dead = true
	if in.inst == nil {
		return nil
	}
	inst := in.inst
	in.inst = nil
	defer in.weigh()
	return inst.Close()
}

// weigh tells Options.Grown what it doesn't know yet.
func (in *Instance) weigh() {
	now := int64(in.Bytes())
	if grown := now - in.weight; grown != 0 && in.opts.Grown != nil {
		in.weight = now
		in.opts.Grown(grown)
	}
}

// WASI is the instance's side of the WASI shim, for its host functions.
func (in *Instance) WASI() *wasi.State { return in.wasi }

// Shares says whether the instance has this table of strings.
func (in *Instance) Shares(table Strings) bool { return in.opts.Strings == table }

// Dead says whether a fault ended the instance.
func (in *Instance) Dead() bool { return in.dead }

// Has says whether the guest exports a point.
func (in *Instance) Has(p abi.Point) bool { return in.points[p] != nil }

// MemoryBytes is the size of the guest's linear memory.
func (in *Instance) MemoryBytes() uint64 {
	if in.inst == nil {
		return 0
	}
	return uint64(in.mem.Size())
}

// Bytes is the size of the guest's linear memory and of the call stacks that it keeps.
func (in *Instance) Bytes() uint64 {
	if in.inst == nil {
		return 0
	}
	return in.MemoryBytes() + uint64(in.inst.StackBytes())
}

// StartBytes is what MemoryBytes was when the guest was ready for calls.
func (in *Instance) StartBytes() uint64 { return in.started }

// Calls is how often the guest was called, whatever for.
func (in *Instance) Calls() int { return in.calls }

// SpentFuel is the fuel of all calls so far, LastFuel that of the last one.
func (in *Instance) SpentFuel() uint64 { return in.spent }

// LastFuel is the fuel that the last call used.
func (in *Instance) LastFuel() uint64 { return in.lastFuel }

// logs says whether the call may still say something: what it may not needn't be
// made fit for the log. It doesn't depend on Options.Log, because a call must cost the same when it is checked or repeated.
func (in *Instance) logs() bool { return in.logged <= in.opts.LogBytes }

// LeftFuel is what a call that is under way has left.
func (in *Instance) LeftFuel() int64 { return max(in.meter.Left(), 0) }

// log hands a line on, within the call's limit.
func (in *Instance) log(level uint32, line string) {
	if !in.logs() {
		return
	}
	if in.logged += len(line); in.logged > in.opts.LogBytes {
		line = fmt.Sprintf("[output dropped: want at most %d bytes a call]", in.opts.LogBytes)
		in.outputCut()
	}
	if in.opts.Log != nil {
		in.opts.Log(level, line)
	}
}

// outputCut tells that a part of the call's output is dropped, once a call.
func (in *Instance) outputCut() {
	if in.cut || in.opts.Dropped == nil {
		return
	}
	in.cut = true
	in.opts.Dropped()
}

// chore is run for a function that answers nothing. Its time counts for Chores.
func (in *Instance) chore(f engine.Func, stack []uint64, budget uint64, p abi.Point) error {
	begun := time.Now()
	err := in.run(f, stack, budget, p)
	in.chores += time.Since(begun)
	return err
}

// Chores is the time of alloc, gc, state_clone and state_free since it was asked for last.
func (in *Instance) Chores() (took time.Duration) {
	took, in.chores = in.chores, 0
	return took
}

// run calls f under a budget. On any error the instance is dead.
func (in *Instance) run(f engine.Func, stack []uint64, budget uint64, p abi.Point) error {
	if in.dead {
		return in.deadError(p)
	}
	in.logged, in.cut, in.panicLine = 0, false, ""
	in.budget, in.lastFuel = budget, 0
	if life := in.opts.Budgets.Life; budget == restOfStart {
		in.budget, budget = life, life-min(in.spent, life)
	}
	in.meter.Grant(int64(min(budget, weave.MaxBudget)))
	memory := in.MemoryBytes()
	err := f.Call(stack)
	in.account()
	in.weigh()
	in.calls++
	if err == nil {
		return nil
	}
	in.dead = true
	in.failed = in.fault(p, err)
	switch {
	case in.meter.OutOfFuel() && in.panicLine == "": // else it used them up by saying why
		in.failed.Cause, in.failed.Err = Fuel, in.usedUp(in.budget, in.MemoryBytes()-memory, err)
	case in.meter.StackExhausted():
		in.failed.Err = fmt.Errorf("want at most %d bytes of call stack, used them up", cmp.Or(in.opts.Stack, weave.StackBytes))
	}
	return in.failed
}

// usedUp says that a call took all its fuel: which limit that is, in which function
// it was where the module has names, and how much memory it took, which may be what
// never ends.
func (in *Instance) usedUp(budget, memory uint64, err error) error {
	limit, where, took := "", "", ""
	if in.calling {
		limit = " (limits.fuel)"
	}
	if t := (*engine.Trap)(nil); errors.As(err, &t) {
		innermost, _, _ := strings.Cut(t.Stack, "\n")
		if types := strings.LastIndexByte(innermost, '('); types > 0 && !strings.Contains(innermost, "$") {
			where = " in " + strings.TrimPrefix(innermost[:types], ".")
		}
	}
	if memory >= 1<<20 {
		took = fmt.Sprintf(", and took %d MiB more memory", memory>>20)
	}
	return fmt.Errorf("want at most %d units%s, used them up%s%s", budget, limit, where, took)
}

// account notes what was used since the call began.
func (in *Instance) account() {
	used := uint64(max(in.meter.Spent(), 0))
	in.spent += used - in.lastFuel
	in.lastFuel = used
}

// pay takes fuel for what the host does with the answer of a call, from what the
// call has left. The error is a *Fault.
func (in *Instance) pay(p abi.Point, units int64) error {
	paid := in.meter.Charge(units)
	in.account()
	if !paid {
		return in.kill(p, Fuel, fmt.Errorf("want at most %d units (limits.fuel), the answer's work included, got more", in.budget))
	}
	return nil
}

func (in *Instance) deadError(p abi.Point) error {
	if in.failed != nil {
		return &Fault{Cause: in.failed.Cause, Point: p, Err: in.failed.Err}
	}
	return &Fault{Cause: Trap, Point: p, Err: errors.New("the instance is closed")}
}

// fault classifies an engine's error.
func (in *Instance) fault(p abi.Point, err error) *Fault {
	f := &Fault{Cause: Trap, Point: p, Err: err}
	if t, ok := errors.AsType[*engine.Trap](err); ok {
		f.Err = trapped{t}
	}
	if in.wasi != nil {
		f.Output, f.Panic = in.wasi.Tail(), OwnWords(in.panicLine)
	}
	return f
}

// trapped is a trap without the word, which the fault's cause says.
type trapped struct{ trap *engine.Trap }

func (t trapped) Error() string { return strings.TrimPrefix(t.trap.Error(), "trap: ") }

func (t trapped) Unwrap() error { return t.trap }

// kill ends the instance for a reason found by the host.
func (in *Instance) kill(p abi.Point, c Cause, err error) *Fault {
	in.dead = true
	in.failed = &Fault{Cause: c, Point: p, Err: err, Output: in.wasi.Tail()}
	return in.failed
}

// SetPod writes the pod record of the cycle's pod; later calls use it. A nil
// record means no pod.
func (in *Instance) SetPod(record []byte) error {
	if len(record) == 0 {
		in.podRef = region{}
		return nil
	}
	if err := in.place(abi.Configure, &in.pod, record); err != nil {
		return err
	}
	in.podRef = region{in.pod.ptr, uint32(len(record))}
	return nil
}

// PodBytes is the size of the record that SetPod wrote.
func (in *Instance) PodBytes() int { return int(in.podRef.cap) }

// fewestCopies are made between two collections: memory may also grow for data that is in use.
const fewestCopies = 8

// CloneState copies the cycle state behind handle. It returns 0 where the
// guest has none.
//
// Others decide how many copies there are, and a freed one may be garbage. Its size shows only
// when memory grows. If that is tight, the guest may collect after half as many copies from then on.
func (in *Instance) CloneState(handle uint32) (uint32, error) {
	if in.clone == nil || handle == 0 {
		return 0, nil
	}
	if in.copiesPerGC > 0 && in.copies >= in.copiesPerGC {
		if err := in.GC(); err != nil {
			return 0, err
		}
	}
	stack, before := [1]uint64{uint64(handle)}, in.MemoryBytes()
	if err := in.chore(in.clone, stack[:], in.opts.Budgets.Call, abi.AddPod); err != nil {
		return 0, err
	}
	if in.copies++; in.MemoryBytes() > max(before, in.opts.TightBytes) {
		in.copiesPerGC = max(in.copies/2, fewestCopies)
	}
	return uint32(stack[0]), nil
}

// FreeState frees a copy that CloneState made, if the guest can.
func (in *Instance) FreeState(handle uint32) error {
	if in.free == nil {
		return nil
	}
	stack := [1]uint64{uint64(handle)}
	return in.chore(in.free, stack[:], in.opts.Budgets.Call, abi.RemovePod)
}

// EndCycle frees the cycle's states in the guest.
func (in *Instance) EndCycle(cycle uint64) error {
	if in.endCyc == nil {
		return nil
	}
	stack := [1]uint64{cycle}
	in.wasi.SetClock(in.now)
	return in.run(in.endCyc, stack[:], in.opts.Budgets.Call, abi.Unreserve)
}

// gcGrowth is how much memory a guest may take after its start before it counts as littering.
const gcGrowth = 8 << 20

// Litters says whether the guest should be offered a collection as often as possible. Memory
// never shrinks, so once it has grown, its size says nothing about the garbage in it.
func (in *Instance) Litters() bool {
	return in.gc != nil && in.MemoryBytes() > in.started+in.heap.total+gcGrowth
}

// GC lets the guest collect its garbage.
func (in *Instance) GC() error {
	if in.gc == nil {
		return nil
	}
	in.copies = 0
	in.wasi.SetClock(in.now) // begins a call: its output and its naps count anew
	err := in.chore(in.gc, nil, in.opts.Budgets.GC, abi.Describe)
	if f, ok := AsFault(err); ok {
		f.InGC = true
	}
	return err
}
