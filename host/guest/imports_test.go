// SPDX-License-Identifier: Apache-2.0

package guest

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/engine/wasi"
	"github.com/berth-scheduler/berth/host/fuel"
	"github.com/berth-scheduler/berth/host/intern"
)

// Every host function takes any pointer and length. Each test is a stack with
// places for the first range of memory and, where there is one, the second.
func TestImportsAnyPointer(t *testing.T) {
	edges := []uint64{0, 1, 7, 8, 64, 4095, 4096, 4097, 1<<31 - 1, 1 << 31, 1<<32 - 8, 1<<32 - 1, 1<<64 - 1}
	stacks := map[string]func(ptr, n uint64) []uint64{
		"log":           func(ptr, n uint64) []uint64 { return []uint64{0, ptr, n} },
		"intern":        func(ptr, n uint64) []uint64 { return []uint64{ptr, n} },
		"read":          func(ptr, n uint64) []uint64 { return []uint64{0, ptr, n, 64, 8} },
		"read's buffer": func(ptr, n uint64) []uint64 { return []uint64{0, 64, 1, ptr, n} },
	}
	record := make([]byte, abi.ValueHeadSize)
	for _, f := range HostFuncs() {
		if stacks[f.Name] == nil {
			t.Errorf("%s: want a test, got none", f.Name)
		}
	}
	for name, make := range stacks {
		t.Run(name, func(t *testing.T) {
			g := &fakeGuest{}
			in := fake(t, g, Options{Strings: intern.New(1000, 16), LogBytes: 100, Read: func(abi.Read, string) ([]byte, int64, int64) { return record, 0, 0 }})
			in.calling = true
			for _, ptr := range edges {
				for _, n := range edges {
					in.meter.Grant(1 << 30)
					stack := make(ptr, n)
					importName, _, buffer := strings.Cut(name, "'")
					err := imports[importName](in, stack)
					size := uint64(min(uint32(n), abi.MaxLogBytes))
					if buffer {
						if size = uint64(len(record)); uint32(n) < uint32(size) { // not written
							size, ptr = 0, 0
						}
					}
					if inside := uint64(uint32(ptr))+size <= uint64(g.Size()); err == nil && !inside {
						t.Fatalf("%v: want an error", stack)
					}
					if err != nil && strings.Contains(err.Error(), "\n") {
						t.Fatalf("%v: want one line, got %q", stack, err)
					}
				}
			}
		})
	}
}

// Host calls cost fuel by their bytes, and end the call when there is none.
func TestImportsCharge(t *testing.T) {
	g := &fakeGuest{}
	in := fake(t, g, Options{Log: func(uint32, string) {}, LogBytes: 1 << 20})
	for name, c := range map[string]struct {
		stack []uint64
		want  int64
	}{
		"log":    {[]uint64{2, 64, 64}, fuel.Call + fuel.Line + 64*fuel.Clean},
		"intern": {[]uint64{64, 64}, fuel.Call + fuel.Intern + 64*fuel.InternByte},
		"read":   {[]uint64{0, 64, 64, 0, 0}, fuel.Call + 64*fuel.KeyByte},
	} {
		for _, short := range []int64{0, 1} {
			in.meter.Grant(c.want - short)
			stack := append([]uint64(nil), c.stack...)
			if err := imports[name](in, stack); (err != nil) != (short > 0) || short > 0 && !in.meter.OutOfFuel() || in.meter.Left() > 0 {
				t.Errorf("%s, %d units short: got %d left, %v", name, short, in.meter.Left(), err)
			}
		}
	}
}

// What the log won't take is refused before it is made fit for it, and costs a call. The prices are
// the same without a log: checks and repeated calls have none, and must fail where the scheduler's calls do.
func TestLogBeyondLimit(t *testing.T) {
	lines := 0
	for name, log := range map[string]func(uint32, string){"a log": func(uint32, string) { lines++ }, "no log": nil} {
		in := fake(t, &fakeGuest{}, Options{Log: log, LogBytes: 100})
		used := func() int64 {
			in.meter.Grant(1 << 30)
			if err := hostLog(in, []uint64{0, 64, 2000}); err != nil {
				t.Fatal(err)
			}
			return in.meter.Spent()
		}
		if first, more := used(), used(); first < 2000*fuel.Clean || more != fuel.Call {
			t.Errorf("%s: want the first line paid for by its length and the next by the call, got %d and %d units", name, first, more)
		}
	}
	if lines != 1 {
		t.Errorf("want 1 line, got %d", lines)
	}
}

// The start function runs before there is anything to serve it.
func TestImportsBeforeStart(t *testing.T) {
	for _, f := range HostFuncs() {
		if err := f.Call(&fakeGuest{data: &Instance{}}, make([]uint64, 5)); err == nil || !strings.Contains(err.Error(), "start function") {
			t.Errorf("%s: want an error that says why, got %v", f.Name, err)
		}
	}
}

func TestLog(t *testing.T) {
	var lines []string
	g := &fakeGuest{}
	in := fake(t, g, Options{LogBytes: 20, Log: func(level uint32, line string) { lines = append(lines, fmt.Sprint(level, " ", line)) }})
	say := func(level uint32, text string) {
		t.Helper()
		in.meter.Grant(1 << 20)
		copy(g.memory[64:], text)
		if err := hostLog(in, []uint64{uint64(level), 64, uint64(len(text))}); err != nil {
			t.Fatal(err)
		}
	}
	say(0, "a\nb\x00\u009bc")
	say(77, "d\xff")
	dropped := 0
	in.opts.Dropped = func() { dropped++ }
	say(2, "0123456789")
	say(2, "more")
	say(2, "and more")
	want := []string{"0 a b  c", "3 d\ufffd", "2 0123456789", "2 [output dropped: want at most 20 bytes a call]"}
	if diff := cmp.Diff(want, lines); diff != "" {
		t.Errorf("-want +got\n%s", diff)
	}
	if dropped != 1 {
		t.Errorf("want it told once a call that output was dropped, got %d times", dropped)
	}
	lines, in.logged, in.cut, in.opts.LogBytes = nil, 0, false, 1<<20
	g.memory = append(g.memory, make([]byte, 1<<16)...)
	say(2, strings.Repeat("x", abi.MaxLogBytes+1))
	if want := "2 " + strings.Repeat("x", abi.MaxLogBytes) + " [cut]"; len(lines) != 1 || lines[0] != want {
		t.Errorf("want a line that is cut, got %d bytes", len(strings.Join(lines, "")))
	}
	if dropped != 2 {
		t.Errorf("want it told that the line was cut, got %d times in all", dropped)
	}
	// What it prints comes by another way.
	printed := strings.Repeat("y", wasi.MaxLineBytes+1) + "\n"
	at := copy(g.memory[64:], printed) + 64
	set(g.memory, uint32(at), 64, uint32(at)+4, uint32(len(printed)))
	for _, f := range wasi.HostFuncs() {
		if f.Name != "fd_write" {
			continue
		}
		for range 2 {
			in.cut = false // a call each
			if err := f.Call(g, []uint64{1, uint64(at), 1, uint64(at + 8)}); err != nil {
				t.Fatal(err)
			}
		}
	}
	if dropped != 4 {
		t.Errorf("want it told that a printed line was cut, got %d times in all", dropped)
	}
}

func TestIntern(t *testing.T) {
	table := intern.New(1000, 3)
	g := &fakeGuest{}
	in := fake(t, g, Options{Strings: table})
	id := func(text string) (uint64, error) {
		in.meter.Grant(1 << 20)
		copy(g.memory[64:], text)
		stack := []uint64{64, uint64(len(text))}
		err := hostIntern(in, stack)
		return stack[0], err
	}
	for _, c := range []struct {
		text string
		want uint64
	}{{"", 0}, {"zone", 1}, {"pool", 2}, {"zone", 1}} {
		if got, err := id(c.text); err != nil || got != c.want {
			t.Errorf("%q: want id %d, got %d, %v", c.text, c.want, got, err)
		}
	}
	if _, err := id("one more"); err == nil || !strings.Contains(err.Error(), "full") {
		t.Errorf("want a full table, got %v", err)
	}
}

// What a guest interns for one tenant's pods counts for that tenant, which isolates it. The
// cluster's need for room would begin new tables without end.
func TestInternShares(t *testing.T) {
	table := intern.New(1<<20, 1000)
	g := &fakeGuest{}
	in := fake(t, g, Options{Strings: table})
	g.answer = func(_ *fakeGuest, frame []byte) uint32 {
		for i := range 600 {
			if err := hostIntern(in, []uint64{64, uint64(copy(g.memory[64:], fmt.Sprint(i)))}); err != nil {
				t.Fatal(err)
			}
		}
		set(g.result(frame), abi.ResultCode, uint32(abi.Success))
		return abi.Answered
	}
	if err := in.Call(&Call{Point: abi.PreFilter, Owner: "evil"}, new(Result)); err != nil {
		t.Fatal(err)
	}
	if evil, victim, all := table.CrowdedFor("evil"), table.CrowdedFor("victim"), table.CrowdedFor(""); !evil || victim || all {
		t.Errorf("want the table crowded for evil alone, got %t, for victim %t, for the cluster %t", evil, victim, all)
	}
}

// A record that doesn't fit is read by the host once and written when there is
// room; refusals and outsiders are answered with numbers.
func TestRead(t *testing.T) {
	record, err := abi.EncodeValue(map[string]any{"a": 1})
	if err != nil {
		t.Fatal(err)
	}
	var asked []string
	g := &fakeGuest{}
	in := fake(t, g, Options{Read: func(what abi.Read, key string) ([]byte, int64, int64) {
		asked = append(asked, fmt.Sprint(what, " ", key))
		if what == abi.ReadState {
			return nil, abi.ReadNotReady, 0
		}
		return record, 0, 0
	}})
	read := func(what abi.Read, key string, room int) int64 {
		t.Helper()
		in.meter.Grant(1 << 20)
		copy(g.memory[64:], key)
		stack := []uint64{uint64(what), 64, uint64(len(key)), 128, uint64(room)}
		if err := hostRead(in, stack); err != nil {
			t.Fatal(err)
		}
		return int64(stack[0])
	}
	if got := read(abi.ReadPod, "", 1<<10); got != abi.ReadRefused {
		t.Errorf("outside a call: want it refused, got %d", got)
	}
	in.calling = true
	for _, room := range []int{0, len(record) - 1, len(record)} {
		if got := read(abi.ReadObject, "a\x00b", room); got != int64(len(record)) {
			t.Errorf("room %d: want %d, got %d", room, len(record), got)
		}
		if written := string(g.memory[128:128+len(record)]) == string(record); written != (room == len(record)) {
			t.Errorf("room %d: written %t", room, written)
		}
	}
	if got := read(abi.ReadState, "k", 8); got != abi.ReadNotReady {
		t.Errorf("state: want %d, got %d", abi.ReadNotReady, got)
	}
	if got := read(abi.ReadObject, strings.Repeat("k", abi.MaxReadKeyBytes+1), 8); got != abi.ReadAbsent {
		t.Errorf("a long key: want %d, got %d", abi.ReadAbsent, got)
	}
	if hostRead(in, []uint64{uint64(abi.ReadObjects), 64, abi.MaxReadKeyBytes + 1, 128, 8}) == nil {
		t.Error("a long selector: want a trap, got none")
	}
	if diff := cmp.Diff([]string{fmt.Sprint(abi.ReadObject, " a\x00b"), fmt.Sprint(abi.ReadState, " k")}, asked); diff != "" {
		t.Errorf("asked: want (-), got (+):\n%s", diff)
	}
}

func TestOwnWords(t *testing.T) {
	for text, want := range map[string]string{
		"":                             "",
		"the node is 95% full, want 9": "the node is 95% full, want 9",
		"no room, 2 quota: no budget":  "no room; 2 quota - no budget",
		"no room. 2 quota: a, 3 b: c":  "no room; 2 quota - a; 3 b - c",
		"needs 4 GPUs, 2 are free":     "needs 4 GPUs; 2 are free",
		"nominated: a, status: 2 b":    "nominated: a, status: 2 b",
		", 2 ":                         "; 2 ",
		"a, 12":                        "a, 12",

		"ok,  2  quota: no budget":     "ok;  2  quota - no budget",
		"a, quota: quarantined":        "a, quota - quarantined",
		"a.  b.c: quarantined; 2 e: f": "a.  b.c - quarantined; 2 e - f",
		"a), quota (b":                 "a], quota [b",
		"a) Policy quota (b)":          "a] Policy quota [b]",
		"(a, quota (b)":                "[a, quota [b]",
		"want f(a), got g(b)":          "want f(a), got g(b)",

		"preemption: 2 node(s) are full (cpu, memory)":               "preemption: 2 node(s) are full (cpu, memory)",
		"panic: runtime error: index out of range [3] with length 3": "panic: runtime error: index out of range [3] with length 3",
	} {
		if got := OwnWords(text); got != want {
			t.Errorf("%q: want %q, got %q", text, want, got)
		}
	}
}
