// SPDX-License-Identifier: Apache-2.0

//go:build linux

package codecache

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/berth-scheduler/berth/host/engine"
)

// bomb is a module of one function with many locals, each of which is set in
// each of many blocks. Its size grows with their sum, and what the compiler takes
// with their product.
func bomb(locals, blocks int) []byte {
	uleb := func(n int) string { return string(binary.AppendUvarint(nil, uint64(n))) }
	sized := func(s string) string { return uleb(len(s)) + s }
	var code strings.Builder
	code.WriteString("\x01" + uleb(locals) + "\x7f")
	for range blocks {
		code.WriteString("\x03\x40\x20\x00\x0d\x00") // loop, local.get 0, br_if 0
	}
	for i := range locals {
		code.WriteString("\x20\x00\x21" + uleb(i)) // local.get 0, local.set i
	}
	code.WriteString(strings.Repeat("\x0b", blocks+1))
	return []byte("\x00asm\x01\x00\x00\x00\x01\x04\x01\x60\x00\x00\x03\x02\x01\x00" + "\x0a" + sized("\x01"+sized(code.String())))
}

// large is a module with a custom section of so many bytes, which a compiler
// reads into memory.
func large(n int) []byte {
	content := append([]byte("\x01x"), make([]byte, n)...)
	return append(binary.AppendUvarint([]byte("\x00asm\x01\x00\x00\x00\x00"), uint64(len(content))), content...)
}

// A module that would take the compiler minutes or gigabytes ends a child, and
// the parent neither compiles nor grows.
func TestBombs(t *testing.T) {
	for _, test := range []struct {
		name string
		wasm []byte
		opts Options
		want string
	}{
		{"time", bomb(20000, 20000), Options{Time: time.Second, MemoryBytes: 4 << 30}, "compile: processor time: want at most 1s, took more"},
		{"memory", large(160 << 20), Options{MemoryBytes: 192 << 20}, "compile: memory: want at most 192 MiB, took more"},
	} {
		t.Run(test.name, func(t *testing.T) {
			if test.name == "memory" && engine.Other() != engine.Names[0] {
				t.Skip("a program with C crashes in other words")
			}
			c, l := open(t, test.opts)
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			_, err := c.Compile(t.Context(), test.wasm, engine.CompileOptions{})
			runtime.ReadMemStats(&after)
			if test.name == "time" && errors.Is(err, engine.ErrShortage) && strings.Contains(err.Error(), "of processor time in") {
				t.Skipf("the machine is too busy: %v", err)
			}
			if limit, ok := errors.AsType[*LimitError](err); !ok || limit.Error() != test.want {
				t.Errorf("want %q, got %v", test.want, err)
			}
			if got := l.take(); got != test.name {
				t.Errorf("want an event %q, got %q", test.name, got)
			}
			if grown := after.TotalAlloc - before.TotalAlloc; grown > 8<<20 {
				t.Errorf("the parent allocated %d bytes", grown)
			}
			if files, err := os.ReadDir(c.opts.Dir); err != nil || len(files) != 0 {
				t.Errorf("want nothing left, got %v, %v", files, err)
			}
			entry := c.entry(test.wasm, engine.CompileOptions{})
			f := c.failed[entry]
			if f.spent == 0 {
				t.Error("want a pause for the module")
			}
			f.until = f.until.Add(time.Hour) // the real pause can end while the machine is busy
			c.failed[entry] = f
			if took, _, again := c.buildPaced(t.Context(), test.wasm, engine.CompileOptions{}, entry); took != 0 || !errors.Is(again, err) {
				t.Errorf("want the same error without a second child, got %v after %v", again, took)
			}
			number(t, c, 1)
		})
	}
}

// However many modules are compiled at once, and whatever they take, all children
// together stay within the limit; a module that needs more than half of it is compiled
// alone.
func TestCompileMemory(t *testing.T) {
	const most = 256 << 20
	c, l := open(t, Options{MemoryBytes: most})
	var wg sync.WaitGroup
	for i := range 4 {
		wg.Go(func() {
			wasm, want := large((12+i)<<20), error(nil)
			if i == 0 {
				wasm, want = large(180<<20), c.memoryError()
			}
			m, err := c.Compile(t.Context(), wasm, engine.CompileOptions{})
			if fmt.Sprint(err) != fmt.Sprint(want) {
				t.Errorf("module %d: want %v, got %v", i, want, err)
			}
			if err == nil {
				_ = m.Close()
			}
		})
	}
	done := make(chan struct{})
	go func() { wg.Wait(); close(done) }()
	var peak int64
	for running := true; running; {
		select {
		case <-done:
			running = false
		case <-time.After(time.Millisecond):
			peak = max(peak, childrenData(t))
		}
	}
	if peak == 0 || peak > most {
		t.Errorf("want the children to take at most %d bytes together, got %d", most, peak)
	}
	t.Logf("%d MiB at most, %s", peak>>20, l.take())
}

// A module that needs all memory waits while others are loaded, but not without end.
func TestLargeModuleGivesWay(t *testing.T) {
	for others, want := range map[int]time.Duration{0: quietTime, 20: 8 * quietTime, 200: DefaultTime} {
		synctest.Test(t, func(t *testing.T) {
			c := &Cache{opts: Options{MemoryBytes: 100, Time: DefaultTime}, memory: semaphore.NewWeighted(100)}
			share := func(bytes int64) {
				release, err := c.Share(t.Context(), bytes)
				if err != nil {
					t.Error(err)
				}
				release()
			}
			var wg sync.WaitGroup
			defer wg.Wait()
			wg.Go(func() {
				for range others {
					time.Sleep(310 * time.Millisecond)
					share(50)
				}
			})
			begun := time.Now()
			if share(100); time.Since(begun) != want {
				t.Errorf("%d others: want a wait of %v, got %v", others, want, time.Since(begun))
			}
		})
	}
}

// What works on modules in this process has the children's memory, not more beside it.
func TestShare(t *testing.T) {
	const most = 256 << 20
	c, l := open(t, Options{MemoryBytes: most})
	if _, err := c.Share(t.Context(), most+1); fmt.Sprint(err) != fmt.Sprint(c.memoryError()) {
		t.Errorf("want %v, got %v", c.memoryError(), err)
	}
	release, err := c.Share(t.Context(), most/halves+1)
	if err != nil {
		t.Fatal(err)
	}
	for name, more := range map[string]func(context.Context) error{
		"a child": func(ctx context.Context) error {
			_, err := c.Compile(ctx, answering(1), engine.CompileOptions{})
			return err
		},
		"another share": func(ctx context.Context) error { _, err := c.Share(ctx, most/halves); return err },
	} {
		short, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
		err := more(short)
		cancel()
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("%s: want it to wait for memory, got %v", name, err)
		}
	}
	release()
	number(t, c, 1)
	if got, want := l.take(), "memory refused compiled"; got != want {
		t.Errorf("want %s, got %s", want, got)
	}
}

// childrenData is the private memory of this process's children that is in use.
func childrenData(t *testing.T) (total int64) {
	t.Helper()
	tasks, err := filepath.Glob("/proc/self/task/*/children")
	if err != nil {
		t.Fatal(err)
	}
	for _, task := range tasks {
		pids, _ := os.ReadFile(task) // the thread may be gone, and so may be the child
		for pid := range strings.FieldsSeq(string(pids)) {
			if name, _ := os.ReadFile(filepath.Join("/proc", pid, "cmdline")); !strings.HasPrefix(string(name), childName) {
				continue // not yet: its memory is still this process's
			}
			status, _ := os.ReadFile(filepath.Join("/proc", pid, "status"))
			_, after, _ := strings.Cut(string(status), "RssAnon:")
			line, _, _ := strings.Cut(after, "\n")
			if fields := strings.Fields(line); len(fields) == 2 {
				kib, err := strconv.ParseInt(fields[0], 10, 64)
				if err != nil {
					t.Fatal(err)
				}
				total += kib << 10
			}
		}
	}
	return total
}

// Linux counts the peak of a parent also for its child.
func TestChildsOwnMemory(t *testing.T) {
	const parents = 128 << 20
	c, l := open(t, Options{})
	touched := strings.Repeat("x", parents)
	number(t, c, 1)
	runtime.KeepAlive(touched)
	if got := l.events[0].Memory; got <= 0 || got >= parents {
		t.Errorf("want some memory, less than the parent's %d bytes, got %d", parents, got)
	}
}

func TestCodeSize(t *testing.T) {
	c, _ := open(t, Options{MaxBytes: 100})
	_, err := c.Compile(t.Context(), answering(1), engine.CompileOptions{})
	var limit *LimitError
	if !errors.As(err, &limit) || limit.Limit != "code" {
		t.Errorf("want the limit on code, got %v", err)
	}
}

// Nothing of the parent's environment is the child's.
func TestChildEnvironment(t *testing.T) {
	t.Setenv("GOMEMLIMIT", "bad") // ends a Go program
	c, _ := open(t, Options{})
	number(t, c, 1)
}

// A compiler's error may have megabytes. exec copies it by io.Copy, which prefers ReadFrom to Write.
func TestHead(t *testing.T) {
	var h head
	if _, err := io.Copy(&h, io.LimitReader(strings.NewReader(strings.Repeat("x", 1<<20)), 1<<20)); err != nil || len(h.String()) != 4096 {
		t.Errorf("want 4096 bytes, got %d, %v", len(h.String()), err)
	}
}
