// SPDX-License-Identifier: Apache-2.0

package codecache

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/berth-scheduler/berth/host/engine"
)

// signalChild sends a signal to a child that compiles into a cache's folder, as soon as there is one.
func signalChild(t *testing.T, c *Cache, signal syscall.Signal) {
	for t.Context().Err() == nil {
		processes, _ := filepath.Glob("/proc/[0-9]*") // the pattern is valid
		for _, p := range processes {
			dir, _ := os.Readlink(p + "/cwd") // the process may be gone
			name, _ := os.ReadFile(p + "/cmdline")
			if strings.HasPrefix(dir, c.opts.Dir) && strings.HasPrefix(string(name), childName) {
				pid, _ := strconv.Atoi(filepath.Base(p))
				_ = syscall.Kill(pid, signal)
				return
			}
		}
	}
}

// A child that gets no processor time, or that the kernel ends for others' sake, says nothing about its module.
func TestDisturbedChild(t *testing.T) {
	for _, signal := range []syscall.Signal{syscall.SIGSTOP, syscall.SIGKILL} {
		c, _ := open(t, Options{Time: time.Second, MemoryBytes: 4 << 30})
		go signalChild(t, c, signal)
		if _, err := c.Compile(t.Context(), bomb(20000, 20000), engine.CompileOptions{}); !errors.Is(err, engine.ErrShortage) {
			t.Errorf("%v: want a shortage, got %v", signal, err)
		}
	}
}

// A module that gets its child killed each time isn't tried for ever.
func TestDisturbedTooOften(t *testing.T) {
	c, _ := open(t, Options{Time: time.Minute, MemoryBytes: 4 << 30})
	wasm := bomb(20000, 20000)
	c.failed[c.entry(wasm, engine.CompileOptions{})] = failure{wasted: time.Minute}
	for _, passes := range []bool{false, true} {
		go signalChild(t, c, syscall.SIGKILL)
		if _, err := c.Compile(t.Context(), wasm, engine.CompileOptions{}); err == nil || errors.Is(err, engine.ErrShortage) != passes {
			t.Errorf("want a shortage: %t, got %v", passes, err)
		}
	}
}
