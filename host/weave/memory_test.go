// SPDX-License-Identifier: Apache-2.0

package weave_test

import (
	"encoding/binary"
	"runtime"
	"strings"
	"testing"

	"github.com/berth-scheduler/berth/host/weave"
)

// repeated is a module of functions with so much of some code, of at most so many bytes.
func repeated(code string, perFunction, size int) []byte {
	locals := "\x00"
	if strings.Contains(code, "\x21") { // local.set
		locals = "\x01\x19\x7f"
	}
	body := sized(locals + strings.Repeat(code, perFunction) + "\x0b")
	n := min(size/(len(body)+1)-1, weave.DefaultLimits().Functions)
	return withBodies(n, strings.Repeat(body, n))
}

// apart is a module with so many functions of some code, and enough empty ones between them that each could have a worker.
func apart(code string, functions int) []byte {
	return withBodies(64*functions, strings.Repeat(sized("\x00"+code+"\x0b")+strings.Repeat(sized("\x00\x0b"), 63), functions))
}

func uleb(n int) string     { return string(binary.AppendUvarint(nil, uint64(n))) }
func sized(s string) string { return uleb(len(s)) + s }

func withBodies(n int, bodies string) []byte {
	return []byte("\x00asm\x01\x00\x00\x00" +
		"\x01" + sized("\x01\x60\x00\x00") +
		"\x03" + sized(uleb(n)+strings.Repeat("\x00", n)) +
		"\x05\x03\x01\x00\x01" +
		"\x0a" + sized(uleb(n)+bodies))
}

// scattered is a module with so many data segments of one byte, and gaps of some bytes between them.
func scattered(segments, gap int) []byte {
	data := binary.AppendUvarint(nil, uint64(segments))
	for i := range segments {
		at := 1<<21 + i*(1+gap) // takes four bytes, and has no sign in them
		data = append(binary.AppendUvarint(append(data, 0, 0x41), uint64(at)), 0x0b, 1, 'x')
	}
	return append(binary.AppendUvarint([]byte("\x00asm\x01\x00\x00\x00\x05\x03\x01\x00\x01\x0b"), uint64(len(data))), data...)
}

// allocated is how many bytes the process has allocated so far.
func allocated() int64 {
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int64(stats.TotalAlloc)
}

// Weaving takes memory in the scheduler's own process: at most so much, whatever the module is
// made of, on any number of processors, and if nothing is collected.
func TestWeavingMemory(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(16))
	nest := func(loops int) string { // each of them hands on what the innermost sets
		var sets []byte
		for i := range byte(25) {
			sets = append(sets, 0x21, i)
		}
		return strings.Repeat("\x03\x40", loops) + string(sets) + strings.Repeat("\x0b", loops)
	}
	check := func(name string, module []byte) {
		before := allocated()
		_, err := weave.Weave(module, weave.DefaultLimits())
		took := allocated() - before
		t.Logf("%s: %d MiB for a module of %d MiB: %v", name, took>>20, len(module)>>20, err)
		if most := weave.Memory(len(module)); took > most {
			t.Errorf("%s: want at most %d bytes, got %d", name, most, took)
		}
	}
	check("detours apart", apart(strings.Repeat("\xa6", 131000), 16))
	check("open loops apart", apart(strings.Repeat("\x03\x40", 65000), 8))
	check("names that are missing", append(apart("", 512), strings.Repeat("\x00"+sized(sized("name")+"\x01"+sized(uleb(64*512))), 250)...))
	for _, gap := range []int{64, 65} {
		check("data", scattered(weave.DefaultLimits().DataSegments, gap))
	}
	for _, test := range []struct {
		name, code  string
		perFunction int
	}{
		{"blocks", "\x02\x40\x0b", 4000},
		{"ifs", "\x41\x00\x04\x40\x05\x0b", 4000},
		{"fills", "\x41\x00\x41\x00\x41\x00\xfc\x0b\x00", 10000},
		{"loops", "\x03\x40\x0b", 500},
		{"nested loops", nest(32), 16},
		{"too many loops", nest(43000), 1},
		{"calls", "\x10\x00", 60000},
		{"growing", "\x41\x00\x40\x00\x1a", 10000},
		{"detours", "\xa6", 100000},
	} {
		for _, part := range []int{1, 2, 3, 14, 64} { // a smaller one may grow more
			check(test.name, repeated(test.code, test.perFunction, weave.DefaultLimits().ModuleBytes/part))
		}
	}
}
