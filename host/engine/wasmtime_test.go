// SPDX-License-Identifier: Apache-2.0

//go:build cgo && wasmtime && linux

package engine

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"testing"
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
