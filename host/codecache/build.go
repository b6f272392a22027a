// SPDX-License-Identifier: Apache-2.0

package codecache

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"time"

	"github.com/berth-scheduler/berth/host/child"
	"github.com/berth-scheduler/berth/host/engine"
)

// wallFactor is how much longer than its processor time a child may take: it is
// nice, and gives way to scheduling.
const wallFactor = 8

// errDisturbed is the shortage of a child that was starved or killed. Its module may still be to blame.
var errDisturbed = fmt.Errorf("%w", engine.ErrShortage)

// LimitError says that a module was refused because compiling it takes too much.
type LimitError struct {
	Limit string // the limit's name, such as "processor time"
	Want  string // the most that is allowed

	result string
}

func (e *LimitError) Error() string {
	return fmt.Sprintf("compile: %s: want at most %s, took more", e.Limit, e.Want)
}

// build makes an entry.
func (c *Cache) build(ctx context.Context, wasm []byte, opts engine.CompileOptions, entry string) (took time.Duration, memory int64, err error) {
	scratch, err := c.scratch()
	if err != nil {
		return 0, 0, fmt.Errorf("compile cache: %w", err)
	}
	defer func() { _ = os.RemoveAll(scratch) }() // the next start tries again
	made := filepath.Join(scratch, "entry")
	code := filepath.Join(made, "code")
	if err := os.MkdirAll(code, 0o700); err != nil {
		return 0, 0, fmt.Errorf("compile cache: %w", err)
	}
	if c.opts.InProcess {
		err = c.Store(ctx, wasm, opts, code)
	} else {
		took, memory, err = c.runChildren(ctx, wasm, opts, code)
	}
	if err != nil {
		return took, memory, err
	}
	if size := folderSize(code); size > c.maxCode() {
		return took, memory, c.codeError()
	}
	if err := errors.Join(os.WriteFile(filepath.Join(made, moduleFile), wasm, 0o600), seal(made)); err != nil {
		return took, memory, fmt.Errorf("compile cache: %w", err)
	}
	if err := os.Rename(made, entry); err != nil {
		if _, statErr := os.Stat(entry); statErr != nil { // else another process was quicker
			return took, memory, fmt.Errorf("compile cache: %w", err)
		}
	}
	return took, memory, nil
}

// maxCode bounds the code of one module.
func (c *Cache) maxCode() int64 { return c.opts.MaxBytes / 4 }

func (c *Cache) codeError() error {
	return &LimitError{Limit: "code", Want: mebibytes(c.maxCode()) + ", a quarter of the cache", result: Refused}
}

func (c *Cache) timeError() error {
	return &LimitError{Limit: "processor time", Want: c.opts.Time.String(), result: TooLong}
}

func (c *Cache) memoryError() error {
	return &LimitError{Limit: "memory", Want: mebibytes(c.opts.MemoryBytes), result: TooLarge}
}

func mebibytes(n int64) string { return fmt.Sprintf("%d MiB", n>>20) }

// order is what a child is told, on a line before the module.
type order struct {
	Engine      string
	Dir         string // where the code goes
	MemoryPages uint32
	Seconds     uint64 // of processor time
	MemoryBytes uint64
	FileBytes   uint64
}

// halves are the shares of MemoryBytes. Two modules are compiled at a time, each in
// one half; one that needs more is compiled once more, alone, in both. [measured: two
// children with all of it each took 1,507 MB together, where a container has 2 GiB]
const halves = 2

// runChildren has a child compile a module into a folder, in half of the memory if
// that does.
func (c *Cache) runChildren(ctx context.Context, wasm []byte, opts engine.CompileOptions, dir string) (took time.Duration, memory int64, err error) {
	for shares := int64(1); shares <= halves; shares++ {
		most := c.opts.MemoryBytes * shares / halves
		var release func()
		if release, err = c.Share(ctx, most); err != nil {
			return took, memory, err
		}
		var again time.Duration
		again, memory, err = c.runChild(ctx, wasm, opts, dir, most)
		release()
		took += again
		var limit *LimitError
		if !errors.As(err, &limit) || limit.result != TooLarge {
			break
		}
		if err := errors.Join(os.RemoveAll(dir), os.Mkdir(dir, 0o700)); err != nil {
			return took, memory, fmt.Errorf("compile cache: %w", err)
		}
	}
	return took, memory, err
}

// runChild has a child compile a module into a folder, in so much memory.
func (c *Cache) runChild(ctx context.Context, wasm []byte, opts engine.CompileOptions, dir string, most int64) (time.Duration, int64, error) {
	line, err := json.Marshal(order{
		Engine: c.Name(), Dir: dir, MemoryPages: opts.MemoryPages,
		Seconds: uint64(max(1, (c.opts.Time+time.Second-1)/time.Second)), MemoryBytes: uint64(most), FileBytes: uint64(c.maxCode()),
	})
	if err != nil {
		return 0, 0, err
	}
	wall := wallFactor * c.opts.Time
	limited, cancel := context.WithTimeout(ctx, wall)
	defer cancel()
	cmd, err := child.Command(limited, childName)
	if err != nil {
		return 0, 0, fmt.Errorf("compile: %w", err)
	}
	stdout, stderr := &head{}, &head{}
	cmd.Dir, cmd.Env = dir, append(cmd.Env, "TMPDIR="+dir)
	cmd.Stdin = io.MultiReader(bytes.NewReader(append(line, '\n')), bytes.NewReader(wasm))
	cmd.Stdout, cmd.Stderr = stdout, stderr
	cmd.WaitDelay = time.Second
	isolate(cmd)
	runtime.LockOSThread() // the child ends with the thread that made it
	defer runtime.UnlockOSThread()
	err = cmd.Run()
	var took time.Duration
	var memory int64
	if s := cmd.ProcessState; s != nil {
		took, memory = s.UserTime()+s.SystemTime(), maxResident(s)
	}
	if err == nil {
		_, _ = fmt.Sscan(stdout.String(), &memory) // or the system's number stays
		return took, memory, nil
	}
	switch said := stderr.String(); {
	case ctx.Err() != nil:
		return took, memory, fmt.Errorf("compile: %w", ctx.Err())
	case limited.Err() != nil && took < c.opts.Time:
		return took, memory, fmt.Errorf("%w: the compiler got %s of processor time in %s", errDisturbed, took.Round(time.Millisecond), wall)
	case limited.Err() != nil:
		return took, memory, &LimitError{Limit: "time", Want: wall.String(), result: TooLong}
	case cmd.ProcessState == nil:
		return took, memory, fmt.Errorf("compile: start a child process: %w", err)
	case cmd.ProcessState.ExitCode() == exitShortage:
		return took, memory, fmt.Errorf("%w: %s", engine.ErrShortage, strings.TrimPrefix(strings.TrimSpace(stdout.String()), engine.ErrShortage.Error()+": "))
	case noThreads.MatchString(said):
		return took, memory, fmt.Errorf("%w: the compiler's process couldn't start a thread", engine.ErrShortage)
	case cmd.ProcessState.ExitCode() == exitError && strings.Contains(stdout.String(), "file too large"):
		return took, memory, c.codeError()
	case noMemory(stdout.String()) || noMemory(said):
		return took, memory, c.memoryError()
	case cmd.ProcessState.ExitCode() == exitError:
		return took, memory, errors.New(strings.TrimSpace(stdout.String()))
	case killed(cmd.ProcessState) && took >= c.opts.Time/2: // the kernel counts whole ticks, which is more on a busy machine
		return took, memory, c.timeError()
	case killed(cmd.ProcessState): // the child's own limit on memory doesn't kill it
		return took, memory, fmt.Errorf("%w: the compiler's process was killed", errDisturbed)
	case memory >= most*3/4: // where memory is refused to a thread's start, the process just crashes
		return took, memory, c.memoryError()
	default:
		lines := strings.SplitN(strings.TrimSpace(said), "\n", 3) // Rust names the cause in the second
		return took, memory, fmt.Errorf("compile: child process: %w: %s", err, strings.Join(lines[:min(len(lines), 2)], " "))
	}
}

// noThreads is how Go's runtime ends if the machine has no more processes. A panic, which can quote a module, begins otherwise.
var noThreads = regexp.MustCompile(`^runtime: failed to create new OS thread .*\nruntime: may need to increase max user processes`)

// noMemory finds the words of Go's and Rust's runtimes and of the system.
func noMemory(said string) bool {
	return strings.Contains(said, "out of memory") || strings.Contains(said, "cannot allocate") ||
		strings.Contains(said, "memory allocation of") || strings.Contains(said, "failed to create new OS thread")
}

// head keeps the first bytes of what is written to it.
type head struct{ kept []byte }

func (h *head) Write(p []byte) (int, error) {
	h.kept = append(h.kept, p[:min(4096-len(h.kept), len(p))]...)
	return len(p), nil
}

func (h *head) String() string { return string(h.kept) }
