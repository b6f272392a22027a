// SPDX-License-Identifier: Apache-2.0

package weave

import (
	"math"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"testing"
)

// opcodes are those of a module's first function, as it is woven.
func opcodes(t *testing.T, s sections) (ops []byte) {
	m, err := parse(s.wasm(), DefaultLimits())
	if err != nil {
		t.Fatal(err)
	}
	p, err := m.plan(0, new(planner))
	if err != nil {
		t.Fatal(err)
	}
	r := &reader{data: m.rewrite(0, p, new(m.added()), new(code))}
	r.bytes(2 * r.u32())
	for in := (instruction{}); r.more() && r.err == nil; ops = append(ops, in.op) {
		r.next(&in)
	}
	return ops
}

// Each detour gives what its instruction gives, bit for bit, and traps in the same cases.
func TestDetours(t *testing.T) {
	const a, b, odd = "\x20\x00", "\x20\x01", "\x20\x02\x41\x01\x71"
	edges := []uint64{
		0, 1, 2, 7, 1 << 31, math.MaxInt32, math.MaxUint32, 1 << 63, math.MaxInt64, math.MaxUint64, math.MaxUint64 - 6,
		0x7ff00000_7f800001,          // NaNs
		1<<63 + 1<<10, 1<<63 + 1<<39, // half way between two floats
	}
	reference := interpreter(t)
	for _, c := range []struct {
		typ, code string
		bits      int
		by        byte // an instruction of the detour
	}{
		{"\x7f", "\x6f", 32, opI32Mul}, {"\x7f", "\x70", 32, opI32Mul}, {"\x7e", "\x81", 64, opI64Mul}, {"\x7e", "\x82", 64, opI64Mul},
		{"\x7d", "\x98", 32, opI32Or}, {"\x7c", "\xa6", 64, opI64Or},
		{"\x7e", "\x7c\xb5\xbc\xad", 64, opF32Mul}, {"\x7e", "\x7c\xba\xbd", 64, opF64Mul}, // the bits of float(a+b)
		{"\x7f", "\xd0\x70\xd0\x70" + odd + "\x1c\x01\x70\xd1\x0f", 32, opSelectType},                                                               // of references
		{"\x7c", "\x0f\x1b", 64, opUnreachable}, {"\x7c", "\x0c\x00\x1b", 64, opUnreachable}, {"\x7c", odd + "\x0e\x00\x00\x1b", 64, opUnreachable}, // in dead code
		{"\x7f", "\x67\x6a", 32, opSelect}, {"\x7f", "\x68\x6a", 32, opSelect}, {"\x7e", "\x79\x7c", 64, opSelect}, {"\x7e", "\x7a\x7c", 64, opSelect},
		{"\x7f", "\x69\x6a", 32, opI64Popcnt},
		{"\x7d", odd + "\x1b", 32, opF32FromI32}, {"\x7d", odd + "\x1c\x01\x7d", 32, opF32FromI32},
		{"\x7c", odd + "\x1b", 64, opF64FromI64}, {"\x7c", odd + "\x1c\x01\x7c", 64, opF64FromI64},
	} {
		s := recursion("", a+b+c.code).with(secType, vec("\x60\x00\x00", "\x60"+str(c.typ+c.typ+"\x7f")+str(c.typ)))
		if ops := opcodes(t, s); !slices.Contains(ops, c.by) {
			t.Errorf("%x: want a detour, got %x", c.code, ops)
		}
		plain, err := reference.Instantiate(t.Context(), s.wasm())
		if err != nil {
			t.Fatal(err)
		}
		woven, _ := instanceOf(t, s)
		run, _ := woven.Func("run")
		mask := uint64(math.MaxUint64) >> (64 - c.bits)
		for i := range 2 * len(edges) * len(edges) {
			params := []uint64{edges[i/2%len(edges)] & mask, edges[i/2/len(edges)] & mask, uint64(i)}
			got := slices.Clone(params)
			want, trap := plain.ExportedFunction("run").Call(t.Context(), params...)
			if err := run.Call(got); (err == nil) != (trap == nil) || err == nil && got[0]&mask != want[0]&mask {
				t.Errorf("%x of %x: want %x and %v, got %x and %v", c.code, params, want, trap, got[0], err)
			}
		}
	}
}

// A branch on each comparison of a&b with 0, in both orders, and with whatever stands between them.
func TestMaskedComparisons(t *testing.T) {
	reference := interpreter(t)
	for typ, x := range map[string]width{"\x7f": width32, "\x7e": width64} {
		const comparisons, masked = 10, "\x20\x01"
		zero, mask := string([]byte{x.constant, 0}), string([]byte{opLocalGet, 0, x.constant, 0x7d, x.and, opLocalSet, 1}) // with -3
		for op := x.eq; op < x.eq+comparisons; op++ {
			code := "\x41\x00"
			for _, between := range []string{"", "\x02\x40\x0b", "\x03\x40\x0b", "\x41\x00\x0d\x00", "\x41\x00\x04\x40\x0b"} {
				for _, operands := range []string{zero + masked, masked + zero} { // one bit of the result for each
					code += "\x41\x01\x74" + mask + between + operands + string(op) + "\x04\x7f\x41\x01\x05\x41\x00\x0b\x72"
				}
			}
			s := recursion(vec("\x01"+typ), code).with(secType, vec("\x60\x00\x00", "\x60"+str(typ)+str("\x7f")))
			plain, err := reference.Instantiate(t.Context(), s.wasm())
			if err != nil {
				t.Fatal(err)
			}
			woven, _ := instanceOf(t, s)
			run, _ := woven.Func("run")
			for _, n := range []uint64{2, 5, 1 << (x.bits - 1)} {
				want, _ := plain.ExportedFunction("run").Call(t.Context(), n)
				if got := []uint64{n}; run.Call(got) != nil || uint32(got[0]) != uint32(want[0]) {
					t.Errorf("%#x of %#x: want %b, got %b", op, n, uint32(want[0]), uint32(got[0]))
				}
			}
		}
	}
}

// A 0 stays 0 after its zeros were counted, however many other values there are.
func TestCountKeepsOperand(t *testing.T) {
	const merge = "\x20\x00\x04\x40\x05\x0b"
	for _, op := range []string{"\x67", "\x68"} {
		for others := uint32(8); others < 22; others++ {
			var loads, stores string
			for i := range others {
				loads += "\x41\x00\x28\x00\x00\x21" + uleb(2+i)
				stores += "\x41\x10\x20" + uleb(2+i) + "\x36\x00\x00"
			}
			for at := 0; at < len(loads); at += len(loads) / int(others) {
				code := loads[:at] + "\x41\x08\x28\x00\x00\x21\x01" + loads[at:] + merge + // local 1 is the 0
					strings.Repeat("\x20\x02\x69", 8) + "\x20\x01" + op + strings.Repeat("\x6a", 8) + "\x21\x00" +
					"\x20\x01\x41\x00\x72" + merge + stores + "\x20\x01\x72"
				i, _ := instanceOf(t, recursion(vec(uleb(1+others)+"\x7f"), code))
				run, _ := i.Func("run")
				if got := []uint64{0}; run.Call(got) != nil || got[0] != 0 {
					t.Fatalf("%x with %d other values: want 0, got %#x", op, others, got[0])
				}
			}
		}
	}
}

// One constant is the first argument on the stack and the last. With one more parameter, this fails on arm64.
func TestMostParams(t *testing.T) {
	const constant, inRegisters = "\x20\x01", 6
	l := DefaultLimits()
	code := "\x42\x2a\x21\x01" + strings.Repeat("\x42\x01", inRegisters) + constant + strings.Repeat("\x20\x00\xad", l.Params-inRegisters-2) + constant + "\x10\x01\x0f"
	callee := "\x60" + str(strings.Repeat("\x7e", l.Params)) + str(strings.Repeat("\x7e", l.Results))
	i, _ := instanceOf(t, recursion("", "").with(secType, vec(callee, "\x60\x01\x7f\x01\x7e")).with(secFunction, vec("\x01", "\x00")).
		with(secCode, vec(fn(vec("\x01\x7e"), code), fn("", strings.Repeat("\x20"+uleb(inRegisters), l.Results)))))
	run, _ := i.Func("run")
	if got := []uint64{7}; run.Call(got) != nil || got[0] != 42 {
		t.Errorf("want 42, got %#x", got[0])
	}
}

// wazero makes other code for a processor without BMI, as many virtual machines show it.
func TestOlderProcessors(t *testing.T) {
	if runtime.GOARCH != "amd64" {
		t.Skip("only amd64 has such code")
	}
	tests := exec.CommandContext(t.Context(), os.Args[0], "-test.run=TestDetours|TestCountKeepsOperand")
	tests.Env = append(os.Environ(), "GODEBUG=cpu.bmi1=off")
	if out, err := tests.CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, out)
	}
}

// The type of a select is known behind any instruction that goes on. wazero's validation says what each one takes and leaves.
func TestOperands(t *testing.T) {
	codes := []string{
		"\x01", "\x1a", "\x20\x00", "\x21\x00", "\x22\x00", "\x23\x00", "\x24\x00", "\x25\x00", "\x26\x00", "\x3f\x00", "\x40\x00",
		"\x41\x00", "\x42\x00", "\x43abcd", "\x44abcdefgh", "\xd0\x70", "\x25\x00\xd1", "\x1b", "\x10\x00", "\x11\x00\x00", "\x10\x02", "\x11\x02\x00",
		"\xfc\x08\x00\x00", "\xfc\x09\x00", "\xfc\x0a\x00\x00", "\xfc\x0b\x00", "\xfc\x0c\x00\x00", "\xfc\x0d\x00", "\xfc\x0e\x00\x00", "\xfc\x0f\x00", "\xfc\x10\x00", "\xfc\x11\x00",
		"\x02\x02\xb2\x0b", "\x03\x02\xb2\x0b", "\x04\x02\xb2\x05\xb3\x0b", "\x04\x40\x0b", "\x02\x7c\x41\x00\x00\x1a\x1a\x0b", "\x02\x02\xb2\x41\x00\x0d\x00\x0b",
	}
	for op := opLoadFirst; op <= opStoreLast; op++ {
		codes = append(codes, string([]byte{op, 0, 0}))
	}
	for _, code := range append(codes, numeric()...) {
		op := operationOf(t, code)
		takes, leaves := pushes(op.takes), op.leaves
		// One select is about its result, and the next about the value below its operands.
		body, want := "\xd0\x6f"+takes+code, leaves+"\x6f"
		if leaves != "" {
			body = "\xd0\x6f\x41\x00" + takes + code + "\x41\x00\x1b\x1a"
		}
		m, _ := parse(withAllTypes("", body+"\x41\x00\x1b").wasm(), DefaultLimits())
		if p, err := m.plan(0, new(planner)); err != nil || !strings.HasSuffix(string(p.selects), want) {
			t.Errorf("%x: want selects of %x, got %+v and %v", code, want, p, err)
		}
	}
}

const allTypes = numberTypes + "\x70"

// withAllTypes has a function with a parameter of each type. Type 2 and function 2 are (i32) -> (f32).
func withAllTypes(results, code string) sections {
	return valid().with(secType, vec("\x60\x00\x00", "\x60"+str(allTypes)+str(results), "\x60\x01\x7f\x01\x7d")).
		with(secFunction, vec("\x01", "\x02")).with(secCode, vec(fn("", code), fn("", "\x00")))
}

// pushes is code of that function which pushes values of some types.
func pushes(types string) string {
	var c code
	for _, t := range []byte(types) {
		c.local(uint32(strings.IndexByte(allTypes, t)))
	}
	return string(c)
}

// numeric are the instructions that compute.
func numeric() (codes []string) {
	for op := opNumFirst; op <= opNumLast; op++ {
		codes = append(codes, string([]byte{op}))
	}
	for sub := range byte(miscTruncLast + 1) {
		codes = append(codes, string([]byte{opMisc, sub}))
	}
	return codes
}

// operation is some code with the types of its operands and of its result.
type operation struct{ code, takes, leaves string }

// operationOf finds the fewest operands with which some code is valid.
func operationOf(t testing.TB, code string) operation {
	engine, types := interpreter(t), strings.Split(allTypes, "")
	for tries := []string{""}; len(tries[0]) <= 3; tries = tries[1:] {
		for _, result := range append([]string{""}, types...) {
			if _, err := engine.CompileModule(t.Context(), withAllTypes(result, pushes(tries[0])+code).wasm()); err == nil {
				return operation{code, tries[0], result}
			}
		}
		for _, next := range types {
			tries = append(tries, tries[0]+next)
		}
	}
	t.Fatalf("%x: want it valid with at most three operands", code)
	return operation{}
}
