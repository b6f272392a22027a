// SPDX-License-Identifier: Apache-2.0

//go:build cgo && wasmtime && linux

package engine

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"testing"

	"github.com/bytecodealliance/wasmtime-go/v48"
)

// What isn't wasmtime's, or another wasmtime's, is refused.
func TestWasmtimeLoad(t *testing.T) {
	e, err := NewWasmtime()
	if err != nil {
		t.Fatal(err)
	}
	defer e.Close()
	for name, content := range map[string]string{"empty": "", "garbage": "of another wasmtime"} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, codeFile), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		if m, err := e.Load(t.Context(), guest(t, "engine"), CompileOptions{Host: hostFuncs()}, dir); !errors.Is(err, ErrCode) {
			t.Errorf("%s: want %v, got %v, %v", name, ErrCode, m, err)
		}
	}
}

// The error of a start function has a backtrace, which would keep the closed module's code until Go collects it.
func TestWasmtimeFailedStartFreesCode(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	e, err := NewWasmtime()
	if err != nil {
		t.Fatal(err)
	}
	defer e.Close()
	wasm, err := wasmtime.Wat2Wasm(`(module (func $start unreachable) (start $start))`)
	if err != nil {
		t.Fatal(err)
	}
	executable := func() int {
		maps, err := os.ReadFile("/proc/self/maps")
		if err != nil {
			t.Fatal(err)
		}
		return bytes.Count(maps, []byte(" r-xp "))
	}
	const modules = 20
	before := executable()
	for range modules {
		m, err := e.Compile(t.Context(), wasm, CompileOptions{})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := m.Instantiate(t.Context(), InstanceOptions{}); err == nil {
			t.Fatal("want a trap, got an instance")
		}
		_ = m.Close()
	}
	if kept := executable() - before; kept > modules/2 {
		t.Errorf("want the code of closed modules freed, got %d of %d kept", kept, modules)
	}
}

func TestWasmtimeVersion(t *testing.T) {
	mod, err := os.ReadFile("../../go.mod")
	if err != nil {
		t.Fatal(err)
	}
	want := regexp.MustCompile(`github.com/bytecodealliance/wasmtime-go/v48 (\S+)`).FindSubmatch(mod)
	if want == nil || string(want[1]) != wasmtimeVersion {
		t.Errorf("want the version of go.mod, %s, got %s", want, wasmtimeVersion)
	}
}
