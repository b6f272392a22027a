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

// A module that gets its child killed each time is tried ever more rarely, and no failure is final.
func TestPauseAfterFailure(t *testing.T) {
	c, _ := open(t, Options{MemoryBytes: 4 << 30})
	bad, good := bomb(20000, 20000), answering(1)
	entry := c.entry(bad, engine.CompileOptions{})
	c.failed[entry] = failure{spent: 30 * time.Second}
	go signalChild(t, c, syscall.SIGKILL)
	for try := range 2 { // nobody kills a second child
		_, err := c.Compile(t.Context(), bad, engine.CompileOptions{})
		if f := c.failed[entry]; !errors.Is(err, engine.ErrShortage) || f.spent <= 30*time.Second || time.Until(f.until) < 4*time.Minute {
			t.Fatalf("try %d: want a shortage and a longer pause, got %v and %+v", try, err, f)
		}
	}
	c.failed[c.entry(good, engine.CompileOptions{})] = failure{err: c.timeError(), spent: time.Hour, until: time.Now()}
	if number(t, c, 1); len(c.failed) != 1 {
		t.Errorf("want a module's failures forgotten when it compiles, got %v", c.failed)
	}
}
