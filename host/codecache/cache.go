// SPDX-License-Identifier: Apache-2.0

package codecache

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/berth-scheduler/berth/host/engine"
)

// Defaults of Options.
const (
	DefaultMaxBytes    int64 = 1 << 30
	DefaultTime              = 30 * time.Second
	DefaultMemoryBytes int64 = 1 << 30
)

// Options are the settings of a Cache.
type Options struct {
	// Engine compiles and loads. The cache closes it.
	Engine engine.Storer
	// Dir is the folder, made if need be. Empty is a new one in the folder for
	// temporary files, which Close removes.
	Dir string
	// MaxBytes bounds what all entries take, and a quarter of it one of them. 0
	// is DefaultMaxBytes.
	MaxBytes int64
	// Time bounds the processor time of one compilation, and eight times as long
	// its wall time. 0 is DefaultTime.
	Time time.Duration
	// MemoryBytes bounds the writable memory of all compiling processes and Shares together. 0
	// is DefaultMemoryBytes, or half of the container's memory if that is less.
	MemoryBytes int64
	// InProcess compiles without a child, and so without the bounds on time and
	// memory. A program that doesn't call Child always does.
	InProcess bool
	// Observe, if set, is told how each Compile ended. It may be called from any
	// goroutine.
	Observe func(Event)
}

// Results of an Event.
const (
	Hit      = "hit"      // the entry was whole
	Compiled = "compiled" // there was none
	Rebuilt  = "rebuilt"  // it was broken
	TooLong  = "time"     // refused: it took too long
	TooLarge = "memory"   // refused: it took too much memory
	Refused  = "refused"  // anything else was wrong
)

// Results are all results of an Event.
var Results = []string{Hit, Compiled, Rebuilt, TooLong, TooLarge, Refused}

// Event says how a Compile ended.
type Event struct {
	Result string
	// Took and Memory are the processor time and the largest resident set of
	// the child; 0 if there was none. If the child failed, Memory can be the parent's.
	Took   time.Duration
	Memory int64
	// Bytes is what all entries take, and Evicted how many made room; both are 0
	// for a hit.
	Bytes   int64
	Evicted int
}

// Cache is an engine that compiles each module once. Its methods may be called
// from any goroutine.
type Cache struct {
	engine.Storer
	opts   Options
	target string
	temp   bool
	memory *semaphore.Weighted // of MemoryBytes
	modest atomic.Uint64       // how often half of it or less was asked for

	discarded atomic.Int64 // see Discarded

	mu     sync.Mutex
	busy   map[string]*sync.Mutex // by entry; they stay: one a module
	kept   map[string]int         // entries whose code is nowhere else, and of how many modules
	open   map[string]int         // modules, by entry
	failed map[string]failure     // by entry
}

// Open returns a cache. The error says why the folder can't be trusted or
// written to, and can be an engine.ErrShortage.
func Open(opts Options) (*Cache, error) {
	if opts.MaxBytes == 0 {
		opts.MaxBytes = DefaultMaxBytes
	}
	if opts.Time == 0 {
		opts.Time = DefaultTime
	}
	if opts.MemoryBytes == 0 {
		opts.MemoryBytes = memoryBytes(os.DirFS("/"))
	}
	if opts.MaxBytes < 0 || opts.Time < 0 || opts.MemoryBytes < 0 {
		return nil, fmt.Errorf("compile cache: want no negative limit, got %d bytes, %v, %d bytes of memory", opts.MaxBytes, opts.Time, opts.MemoryBytes)
	}
	if !children.Load() {
		opts.InProcess = true
	}
	c := &Cache{Storer: opts.Engine, opts: opts, memory: semaphore.NewWeighted(opts.MemoryBytes), busy: map[string]*sync.Mutex{}, kept: map[string]int{}, open: map[string]int{}, failed: map[string]failure{}}
	if err := c.openDir(); err != nil {
		return nil, fmt.Errorf("compile cache: %w", marked(err))
	}
	scratch, err := c.scratch()
	if err == nil {
		c.target, err = c.Target(scratch)
		err = errors.Join(err, os.RemoveAll(scratch))
	}
	if err != nil {
		_ = c.removeTemp() // the error at hand says more
		return nil, fmt.Errorf("compile cache: %w", marked(err))
	}
	return c, nil
}

// InProcess says whether the cache compiles without a child.
func (c *Cache) InProcess() bool { return c.opts.InProcess }

// Close closes the engine, and removes the folder if it was a temporary one.
func (c *Cache) Close() error {
	return errors.Join(c.Storer.Close(), c.removeTemp())
}

// Compile implements engine.Engine. The error is a *LimitError if the module
// takes the compiler too long or too much memory, and can be an engine.ErrShortage. The end of ctx ends
// the child. The module is an engine.Rester.
func (c *Cache) Compile(ctx context.Context, wasm []byte, opts engine.CompileOptions) (engine.Module, error) {
	entry := c.entry(wasm, opts)
	c.count(c.open, entry, 1) // from now on, other loaders trim it last
	code, size, err := c.compile(ctx, wasm, opts, entry)
	if err != nil {
		c.count(c.open, entry, -1)
		return nil, marked(err)
	}
	return &module{cache: c, entry: entry, opts: opts, code: code, bytes: size}, nil
}

// shortage reports whether the machine has run out of something that other programs may give back.
func shortage(err error) bool {
	errno, _ := errors.AsType[syscall.Errno](err)
	return errors.Is(err, engine.ErrShortage) || slices.Contains([]syscall.Errno{syscall.ENOSPC, syscall.EDQUOT, syscall.EMFILE, syscall.ENFILE, syscall.EAGAIN}, errno)
}

// marked adds engine.ErrShortage to an error that is one.
func marked(err error) error {
	if shortage(err) && !errors.Is(err, engine.ErrShortage) {
		return fmt.Errorf("%w: %w", engine.ErrShortage, err)
	}
	return err
}

var _ engine.Discarder = (*Cache)(nil)

// Discarded implements engine.Discarder.
func (c *Cache) Discarded(most int64) bool {
	return c.discarded.Load() > most && c.discarded.Swap(0) > most
}

// entry is the folder of a module.
func (c *Cache) entry(wasm []byte, opts engine.CompileOptions) string {
	return filepath.Join(c.opts.Dir, c.key(wasm, opts))
}

func (c *Cache) compile(ctx context.Context, wasm []byte, opts engine.CompileOptions, entry string) (engine.Module, int64, error) {
	if err := ctx.Err(); err != nil {
		return nil, 0, fmt.Errorf("compile: %w", err)
	}
	unlock := c.lock(entry)
	defer unlock()

	e := Event{Result: Compiled}
	m, size, err := c.load(ctx, wasm, opts, entry)
	switch {
	case err == nil:
		c.observe(Event{Result: Hit})
		return m, size, nil
	case errors.Is(err, errBroken):
		e.Result = Rebuilt
		if err := c.remove(entry); err != nil {
			return nil, 0, fmt.Errorf("compile cache: %w", err)
		}
	case !errors.Is(err, os.ErrNotExist):
		c.observe(Event{Result: Refused})
		return nil, 0, err
	}
	c.count(c.kept, entry, 1) // or another loader could trim it before it is read
	e.Took, e.Memory, err = c.buildPaced(ctx, wasm, opts, entry)
	if err == nil {
		if m, size, err = c.load(ctx, wasm, opts, entry); err != nil && removed(entry) { // which says nothing about the module
			err = fmt.Errorf("%w: another process has removed the compiled code from the cache folder", engine.ErrShortage)
		}
	}
	c.count(c.kept, entry, -1)
	if err != nil {
		e.Result = Refused
		if limit, ok := errors.AsType[*LimitError](err); ok {
			e.Result = limit.result
		}
	}
	e.Bytes, e.Evicted = c.trim(entry)
	c.observe(e)
	return m, size, err
}

// removed says whether an entry is gone. Its folder may be there all the same, because wazero makes the one that it reads.
func removed(entry string) bool {
	_, err := os.Lstat(filepath.Join(entry, sumsFile))
	return errors.Is(err, os.ErrNotExist)
}

func (c *Cache) observe(e Event) {
	if c.opts.Observe != nil {
		c.opts.Observe(e)
	}
}

// key names the entry of a module.
func (c *Cache) key(wasm []byte, opts engine.CompileOptions) string {
	digest := sha256.Sum256(wasm)
	h := sha256.New()
	for _, part := range []string{layout, c.Name(), c.Version(), c.target} {
		h.Write(binary.LittleEndian.AppendUint32(nil, uint32(len(part))))
		h.Write([]byte(part))
	}
	h.Write(binary.LittleEndian.AppendUint32(nil, opts.MemoryPages))
	h.Write(digest[:])
	return hex.EncodeToString(h.Sum(nil))
}

// lock makes one goroutine at a time see to an entry. It returns the unlocking.
func (c *Cache) lock(entry string) func() {
	c.mu.Lock()
	mu := c.busy[entry]
	if mu == nil {
		mu = &sync.Mutex{}
		c.busy[entry] = mu
	}
	c.mu.Unlock()
	mu.Lock()
	return mu.Unlock
}
