// SPDX-License-Identifier: Apache-2.0

package codecache

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/berth-scheduler/berth/host/engine"
)

// asked is what a module's function n answers.
func asked(t *testing.T, m engine.Module) (uint64, error) {
	t.Helper()
	i, err := m.Instantiate(t.Context(), engine.InstanceOptions{})
	if err != nil {
		return 0, err
	}
	defer func() { _ = i.Close() }()
	f, _ := i.Func("n")
	stack := []uint64{0}
	err = f.Call(stack)
	return stack[0], err
}

// A module without instances gives its code back, and has it again when it is needed.
func TestModuleRests(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "cache")
	c, l := open(t, Options{Dir: dir})
	compiled, err := c.Compile(t.Context(), answering(7), engine.CompileOptions{})
	if err != nil {
		t.Fatal(err)
	}
	m := compiled.(*module)
	i, err := m.Instantiate(t.Context(), engine.InstanceOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if m.Rest(); m.CodeBytes() == 0 {
		t.Error("want the code of a running instance kept")
	}
	_, _ = i.Close(), i.Close() // the second does nothing
	for range 2 {
		if m.Rest(); m.CodeBytes() != 0 {
			t.Errorf("want no code, got %d bytes", m.CodeBytes())
		}
		if got, err := asked(t, m); got != 7 || err != nil {
			t.Errorf("want 7, got %d, %v", got, err)
		}
	}
	number(t, c, 7) // the packed entry is good for others
	if got := l.take(); got != "compiled hit" {
		t.Errorf("got %s", got)
	}
	m.Rest()
	if err := os.RemoveAll(m.entry); err != nil {
		t.Fatal(err)
	}
	if _, err := asked(t, m); !errors.Is(err, engine.ErrCode) {
		t.Errorf("want ErrCode, got %v", err)
	}
	if err := m.Close(); err != nil {
		t.Error(err)
	}
	if _, err := asked(t, m); err == nil {
		t.Error("want a closed module refused")
	}
}

// Code counts with its unpacked size, whether it rests or is closed.
func TestDiscardedCode(t *testing.T) {
	c, _ := open(t, Options{Dir: filepath.Join(t.TempDir(), "cache")})
	var size int64
	for _, rests := range []bool{true, false} { // the second finds a packed entry
		compiled, err := c.Compile(t.Context(), answering(7), engine.CompileOptions{})
		if err != nil {
			t.Fatal(err)
		}
		m := compiled.(*module)
		if rests {
			size = m.CodeBytes()
			m.Rest()
		}
		_ = m.Close()
		if c.Discarded(size) || !c.Discarded(size-1) || c.Discarded(0) {
			t.Errorf("rests %t: want %d bytes discarded once, got a module of %d", rests, size, m.bytes)
		}
	}
}

// Closed versions of a policy stay reachable for a while. Their code doesn't.
func TestClosedModuleHasNoCode(t *testing.T) {
	c, _ := open(t, Options{Dir: filepath.Join(t.TempDir(), "cache")})
	m, err := c.Compile(t.Context(), answering(7), engine.CompileOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if err := m.Close(); err != nil || m.(*module).CodeBytes() != 0 {
		t.Errorf("want no error and no code, got %v and %d bytes", err, m.(*module).CodeBytes())
	}
}

// The code of a module that rests is nowhere else: others make room for it, and one
// that finds no room stays in memory.
func TestTrimKeeps(t *testing.T) {
	c, _ := open(t, Options{Dir: filepath.Join(t.TempDir(), "cache"), InProcess: true})
	var resting []engine.Module
	for n := range byte(3) {
		m, err := c.Compile(t.Context(), answering(n), engine.CompileOptions{})
		if err != nil {
			t.Fatal(err)
		}
		m.(*module).Rest()
		resting = append(resting, m)
	}
	c.opts.MaxBytes = 1
	if _, evicted := c.trim(""); evicted != 0 {
		t.Errorf("want all kept, got %d removed", evicted)
	}
	c.opts.MaxBytes = DefaultMaxBytes
	late, err := c.Compile(t.Context(), answering(9), engine.CompileOptions{})
	if err != nil {
		t.Fatal(err)
	}
	c.opts.MaxBytes = 1
	if _, evicted := c.trim(late.(*module).entry); evicted != 1 {
		t.Errorf("want the last removed, got %d", evicted)
	}
	if late.(*module).Rest(); late.(*module).CodeBytes() == 0 {
		t.Error("want the code kept that isn't on disk")
	}
	for n, m := range append(resting, late) {
		want := uint64(n)
		if n == 3 {
			want = 9
		}
		if got, err := asked(t, m); got != want || err != nil {
			t.Errorf("want %d, got %d, %v", want, got, err)
		}
	}
}

// The updates of one policy don't take the entry with which another would rest.
func TestTrimClosedFirst(t *testing.T) {
	c, l := open(t, Options{Dir: filepath.Join(t.TempDir(), "cache"), InProcess: true})
	m, err := c.Compile(t.Context(), answering(0), engine.CompileOptions{})
	if err != nil {
		t.Fatal(err)
	}
	c.opts.MaxBytes = 4 * l.events[0].Bytes
	for n := range byte(8) {
		number(t, c, 1+n)
	}
	if m.(*module).Rest(); m.(*module).CodeBytes() != 0 {
		t.Error("want the code given back, got it kept")
	}
}
