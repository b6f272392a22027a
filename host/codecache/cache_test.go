// SPDX-License-Identifier: Apache-2.0

package codecache

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/berth-scheduler/berth/host/engine"
)

func TestMain(m *testing.M) {
	Child()
	os.Exit(m.Run())
}

// log is what a cache observed.
type log struct {
	mu     sync.Mutex
	events []Event
}

func (l *log) add(e Event) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.events = append(l.events, e)
}

// take returns the results since it was last asked.
func (l *log) take() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	var results []string
	for _, e := range l.events {
		results = append(results, e.Result)
	}
	l.events = nil
	return strings.Join(results, " ")
}

func open(t *testing.T, opts Options) (*Cache, *log) {
	t.Helper()
	l := &log{}
	opts.Engine, opts.Observe = engine.NewWazero(), l.add
	c, err := Open(opts)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	})
	return c, l
}

// number compiles a module whose function n returns a number, and asks it.
func number(t *testing.T, c *Cache, n byte) {
	t.Helper()
	m, err := c.Compile(t.Context(), answering(n), engine.CompileOptions{})
	if err != nil {
		t.Error(err)
		return
	}
	defer func() {
		if err := m.Close(); err != nil {
			t.Error(err)
		}
	}()
	i, err := m.Instantiate(t.Context(), engine.InstanceOptions{})
	if err != nil {
		t.Error(err)
		return
	}
	f, _ := i.Func("n")
	stack := []uint64{0}
	if err := f.Call(stack); err != nil || stack[0] != uint64(n) {
		t.Errorf("want %d, got %d, %v", n, stack[0], err)
	}
	if err := i.Close(); err != nil {
		t.Error(err)
	}
}

// answering is a module whose function n returns a number below 64.
func answering(n byte) []byte {
	return []byte("\x00asm\x01\x00\x00\x00\x01\x05\x01\x60\x00\x01\x7f\x03\x02\x01\x00\x07\x05\x01\x01n\x00\x00\x0a\x06\x01\x04\x00\x41" + string(rune(n)) + "\x0b")
}

func TestEntries(t *testing.T) {
	for _, inProcess := range []bool{false, true} {
		dir := filepath.Join(t.TempDir(), "cache")
		c, l := open(t, Options{Dir: dir, InProcess: inProcess})
		number(t, c, 1)
		number(t, c, 1)
		number(t, c, 2)
		if got := l.take(); got != "compiled hit compiled" {
			t.Errorf("got %s", got)
		}
		later, l := open(t, Options{Dir: dir, InProcess: inProcess})
		number(t, later, 1)
		if got := l.take(); got != "hit" {
			t.Errorf("another process: got %s", got)
		}
		if left := later.entries(newPrefix); len(left) != 0 {
			t.Errorf("want nothing unfinished, got %v", left)
		}
	}
}

// A broken entry is compiled once more; the others stay.
func TestBrokenEntry(t *testing.T) {
	c, l := open(t, Options{Dir: filepath.Join(t.TempDir(), "cache")})
	number(t, c, 1)
	number(t, c, 2)
	entry := filepath.Join(c.opts.Dir, c.key(answering(1), engine.CompileOptions{}))
	files, err := filepath.Glob(filepath.Join(entry, "code", "*", "*"))
	if err != nil || len(files) != 1 {
		t.Fatalf("want one file, got %q, %v", files, err)
	}
	code, sumsFile := files[0], filepath.Join(entry, "sums")
	l.take()
	for name, breakIt := range map[string]func() error{
		"flipped bit": func() error {
			b, err := os.ReadFile(code)
			b[len(b)/2] ^= 1
			return errors.Join(err, os.WriteFile(code, b, 0o600))
		},
		"truncated": func() error { return os.Truncate(code, 10) },
		"removed":   func() error { return os.Remove(code) },
		"a link":    func() error { return errors.Join(os.Remove(code), os.Symlink("/dev/zero", code)) },
		"added":     func() error { return os.WriteFile(code+"x", nil, 0o600) },
		"no sums":   func() error { return os.Remove(sumsFile) },
		"no code":   func() error { return os.RemoveAll(filepath.Join(entry, "code")) },
		"a file":    func() error { return errors.Join(os.RemoveAll(entry), os.WriteFile(entry, nil, 0o600)) },
		"bad code, good sums": func() error {
			return errors.Join(os.WriteFile(code, []byte("garbage"), 0o600), seal(entry))
		},
	} {
		if err := breakIt(); err != nil {
			t.Fatal(err)
		}
		number(t, c, 1)
		number(t, c, 1)
		number(t, c, 2)
		if got := l.take(); got != "rebuilt hit hit" {
			t.Errorf("%s: got %s", name, got)
		}
	}
}

func TestTrim(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "cache")
	c, l := open(t, Options{Dir: dir})
	number(t, c, 1)
	size := l.events[0].Bytes
	c, l = open(t, Options{Dir: dir, MaxBytes: 4 * size})
	for n := byte(1); n <= 4; n++ {
		number(t, c, n)
		past := time.Now().Add(-time.Duration(10-n) * time.Minute)
		if err := os.Chtimes(filepath.Join(dir, c.key(answering(n), engine.CompileOptions{})), past, past); err != nil {
			t.Fatal(err)
		}
	}
	number(t, c, 1) // used last
	number(t, c, 5)
	if e := l.events[len(l.events)-1]; e.Evicted != 1 || e.Bytes != 4*size {
		t.Errorf("want one entry removed and %d bytes, got %+v", 4*size, e)
	}
	l.take()
	for _, n := range []byte{1, 5, 3, 4, 2} {
		number(t, c, n)
	}
	if got := l.take(); got != "hit hit hit hit compiled" {
		t.Errorf("got %s", got)
	}
}

// meddled is an engine that has something happen just before it reads code.
type meddled struct {
	engine.Storer
	once func()
}

func (e *meddled) Load(ctx context.Context, wasm []byte, opts engine.CompileOptions, dir string) (engine.Module, error) {
	if do := e.once; do != nil {
		e.once = nil
		do()
	}
	return e.Storer.Load(ctx, wasm, opts, dir)
}

// Modules in use fill the cache, and another loader ends while an entry that was just built is read.
func TestNewEntryStays(t *testing.T) {
	const room = 4
	sample, _ := open(t, Options{})
	number(t, sample, 1)
	e := &meddled{Storer: engine.NewWazero()}
	c, err := Open(Options{Engine: e, Dir: filepath.Join(t.TempDir(), "cache"), MaxBytes: room * folderSize(sample.opts.Dir)})
	if err != nil {
		t.Fatal(err)
	}
	use := func(n byte) error {
		m, err := c.Compile(t.Context(), answering(n), engine.CompileOptions{})
		if err == nil {
			m.(engine.Rester).Rest() // so its entry must stay
			t.Cleanup(func() { _ = m.Close() })
		}
		return err
	}
	var other error
	for n := range byte(room + 1) {
		if n == room {
			e.once = func() { other = use(10) }
		}
		if err := errors.Join(use(n), other); err != nil {
			t.Fatalf("module %d: want it loaded, got %v", n, err)
		}
	}
	e.once = func() { _ = os.RemoveAll(c.entry(answering(20), engine.CompileOptions{})) }
	if err := use(20); !errors.Is(err, engine.ErrShortage) {
		t.Errorf("removed by another process: want an error that passes, got %v", err)
	}
}

// Two processes that share a folder are two caches.
func TestConcurrent(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "cache")
	a, _ := open(t, Options{Dir: dir, MaxBytes: 20000, InProcess: true})
	b, _ := open(t, Options{Dir: dir, MaxBytes: 20000, InProcess: true})
	var wg sync.WaitGroup
	for worker := range 8 {
		wg.Go(func() {
			for n := range byte(20) {
				number(t, []*Cache{a, b}[worker%2], n)
			}
		})
	}
	wg.Wait()
}

func TestFolder(t *testing.T) {
	parent := t.TempDir()
	file := filepath.Join(parent, "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	shared := filepath.Join(parent, "shared")
	if err := os.Mkdir(shared, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(shared, 0o750); err != nil {
		t.Fatal(err)
	}
	link := filepath.Join(parent, "link")
	if err := os.Symlink(parent, link); err != nil {
		t.Fatal(err)
	}
	for dir, want := range map[string]string{file: "not a directory", shared: "want mode 0700, got 0750", link: "want a folder"} {
		if _, err := Open(Options{Engine: engine.NewWazero(), Dir: dir}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: want %q, got %v", dir, want, err)
		}
	}
}

func TestTemporaryFolder(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	left := filepath.Join(os.TempDir(), fmt.Sprintf("%s%d-x", tempPrefix, 1<<30)) // no such process
	if err := os.Mkdir(left, 0o700); err != nil {
		t.Fatal(err)
	}
	c, err := Open(Options{Engine: engine.NewWazero()})
	if err != nil {
		t.Fatal(err)
	}
	other, err := Open(Options{Engine: engine.NewWazero()})
	if err != nil {
		t.Fatal(err)
	}
	number(t, c, 1)
	if err := os.RemoveAll(c.opts.Dir); err != nil { // as who tidies /tmp does
		t.Fatal(err)
	}
	number(t, c, 1)
	if err := errors.Join(c.Close(), other.Close()); err != nil {
		t.Error(err)
	}
	if files, err := os.ReadDir(os.TempDir()); err != nil || len(files) != 0 {
		t.Errorf("want nothing left, got %v, %v", files, err)
	}
}

func TestKey(t *testing.T) {
	c, _ := open(t, Options{})
	key := c.key(answering(1), engine.CompileOptions{})
	if other := c.key(answering(2), engine.CompileOptions{}); other == key {
		t.Error("two modules have one key")
	}
	if other := c.key(answering(1), engine.CompileOptions{MemoryPages: 1}); other == key {
		t.Error("two limits of memory have one key")
	}
	c.target += "x"
	if other := c.key(answering(1), engine.CompileOptions{}); other == key {
		t.Error("two targets have one key")
	}
	c.target = strings.TrimSuffix(c.target, "x")
	c.Storer = updated{c.Storer}
	if other := c.key(answering(1), engine.CompileOptions{}); other == key {
		t.Error("two versions of the engine have one key")
	}
}

// updated is an engine of another version.
type updated struct{ engine.Storer }

func (u updated) Version() string { return u.Storer.Version() + "1" }

func TestRefused(t *testing.T) {
	c, l := open(t, Options{})
	if _, err := c.Compile(t.Context(), bytes.Repeat([]byte("x"), 1<<20), engine.CompileOptions{}); err == nil || !strings.HasPrefix(err.Error(), "compile: invalid magic number") {
		t.Errorf("want the compiler's words, got %v", err)
	}
	if got := l.take(); got != Refused {
		t.Errorf("got %s", got)
	}
}

// full is an engine on a disk that can be full.
type full struct {
	engine.Storer
	err error
}

func (f *full) Store(ctx context.Context, wasm []byte, opts engine.CompileOptions, dir string) error {
	if f.err != nil {
		return f.err
	}
	return f.Storer.Store(ctx, wasm, opts, dir)
}

func (f *full) Load(ctx context.Context, wasm []byte, opts engine.CompileOptions, dir string) (engine.Module, error) {
	if f.err != nil {
		return nil, errors.Join(engine.ErrCode, f.err)
	}
	return f.Storer.Load(ctx, wasm, opts, dir)
}

// A full disk is no error of a module, and doesn't make its entry count as broken.
func TestFullDisk(t *testing.T) {
	c, l := open(t, Options{InProcess: true})
	resting, err := c.Compile(t.Context(), answering(1), engine.CompileOptions{})
	if err != nil {
		t.Fatal(err)
	}
	defer resting.Close()
	resting.(engine.Rester).Rest()
	disk := &full{c.Storer, &os.PathError{Op: "write", Path: "code", Err: syscall.ENOSPC}}
	c.Storer = disk
	if _, err := asked(t, resting); !errors.Is(err, engine.ErrShortage) {
		t.Errorf("a module that rests: want a shortage, got %v", err)
	}
	for n := range byte(2) {
		if _, err := c.Compile(t.Context(), answering(n), engine.CompileOptions{}); !errors.Is(err, engine.ErrShortage) {
			t.Errorf("module %d: want a shortage, got %v", n, err)
		}
	}
	disk.err = nil
	if got, err := asked(t, resting); got != 1 || err != nil {
		t.Errorf("want 1, got %d, %v", got, err)
	}
	number(t, c, 1)
	if got := l.take(); got != "compiled refused refused hit" {
		t.Errorf("want the entry kept, got %s", got)
	}
}
