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
	uleb := func(n int) string { return string(binary.AppendUvarint(nil, uint64(n))) }
	sized := func(s string) string { return uleb(len(s)) + s }
	locals := "\x00"
	if strings.Contains(code, "\x21") { // local.set
		locals = "\x01\x19\x7f"
	}
	body := sized(locals + strings.Repeat(code, perFunction) + "\x0b")
	n := min(size/(len(body)+1)-1, weave.DefaultLimits().Functions)
	return []byte("\x00asm\x01\x00\x00\x00" +
		"\x01" + sized("\x01\x60\x00\x00") +
		"\x03" + sized(uleb(n)+strings.Repeat("\x00", n)) +
		"\x05\x03\x01\x00\x01" +
		"\x0a" + sized(uleb(n)+strings.Repeat(body, n)))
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
// made of, and if nothing is collected.
func TestWeavingMemory(t *testing.T) {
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
