// SPDX-License-Identifier: Apache-2.0

package weave_test

import (
	"encoding/binary"
	"fmt"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"strings"
	"testing"
	"time"

	"github.com/berth-scheduler/berth/host/weave"
)

// repeated is a module of functions with so much of some code, of at most so many bytes.
func repeated(code string, perFunction, size int) []byte {
	uleb := func(n int) string { return string(binary.AppendUvarint(nil, uint64(n))) }
	sized := func(s string) string { return uleb(len(s)) + s }
	body := sized("\x00" + strings.Repeat(code, perFunction) + "\x0b")
	n := min(size/(len(body)+1)-1, weave.DefaultLimits().Functions)
	return []byte("\x00asm\x01\x00\x00\x00" +
		"\x01" + sized("\x01\x60\x00\x00") +
		"\x03" + sized(uleb(n)+strings.Repeat("\x00", n)) +
		"\x05\x03\x01\x00\x01" +
		"\x0a" + sized(uleb(n)+strings.Repeat(body, n)))
}

// heap is how many bytes the heap holds. Asking stops no goroutine, as runtime.ReadMemStats does.
func heap() uint64 {
	sample := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}

// Weaving takes memory in the scheduler's own process: at most so much, whatever the module is
// made of.
func TestWeavingMemory(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(20))
	for _, test := range []struct {
		name, code  string
		perFunction int
	}{
		{"blocks", "\x02\x40\x0b", 4000},
		{"ifs", "\x41\x00\x04\x40\x05\x0b", 4000},
		{"fills", "\x41\x00\x41\x00\x41\x00\xfc\x0b\x00", 10000},
		{"loops", "\x03\x40\x0b", 500},
		{"calls", "\x10\x00", 60000},
		{"growing", "\x41\x00\x40\x00\x1a", 10000},
		{"detours", "\xa6", 100000},
	} {
		for _, part := range []int{1, 3, 14, 64} { // a smaller one may grow more
			module := repeated(test.code, test.perFunction, weave.DefaultLimits().ModuleBytes/part)
			runtime.GC()
			before := heap()
			done := make(chan string)
			go func() {
				woven, err := weave.Weave(module, weave.DefaultLimits())
				if err != nil {
					done <- err.Error()
					return
				}
				done <- fmt.Sprintf("%d MiB", len(woven.Wasm)>>20)
			}()
			var peak uint64
			for said := ""; said == ""; {
				select {
				case said = <-done:
				case <-time.After(time.Millisecond):
				}
				now := heap()
				peak = max(peak, now-min(before, now))
				if said != "" {
					t.Logf("%s: %d MiB for a module of %d MiB: %s", test.name, peak>>20, len(module)>>20, said)
				}
			}
			if most := uint64(weave.Memory(len(module))); peak > most {
				t.Errorf("%s: want at most %d bytes, got %d", test.name, most, peak)
			}
		}
	}
}
