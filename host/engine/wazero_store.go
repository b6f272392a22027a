// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"
	"fmt"
	"path/filepath"

	"github.com/tetratelabs/wazero"
	"github.com/tetratelabs/wazero/experimental"
)

// smallest is a module of one function that does nothing.
var smallest = []byte("\x00asm\x01\x00\x00\x00\x01\x04\x01\x60\x00\x00\x03\x02\x01\x00\x0a\x04\x01\x02\x00\x0b")

// Target implements Storer. wazero names the file of a module's code after the
// module and the processor's features, and its folder after wazero's version, so
// the name that one and the same module gets says all.
func (e *Wazero) Target(scratch string) (string, error) {
	if err := e.Store(context.Background(), smallest, CompileOptions{}, scratch); err != nil {
		return "", fmt.Errorf("target: %w", err)
	}
	files, err := filepath.Glob(filepath.Join(scratch, "*", "*"))
	if err != nil || len(files) != 1 {
		return "", fmt.Errorf("target: want one file from wazero, got %q, %v", files, err)
	}
	return filepath.Rel(scratch, files[0])
}

// Store implements Storer.
func (e *Wazero) Store(ctx context.Context, wasm []byte, opts CompileOptions, dir string) error {
	if err := ctx.Err(); err != nil {
		return fmt.Errorf("compile: %w", err)
	}
	cache, err := wazero.NewCompilationCacheWithDir(dir)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrShortage, err) // wazero couldn't make a folder, and drops the errno
	}
	m, err := compile(experimental.WithCompilationWorkers(context.Background(), opts.Workers), cache, wasm, opts)
	if err != nil {
		return fmt.Errorf("compile: %w", err)
	}
	return m.Close()
}

// Load implements Storer. wazero decodes and validates the module again, and of
// the code it checks the version and a checksum, but not the functions' offsets.
func (e *Wazero) Load(ctx context.Context, wasm []byte, opts CompileOptions, dir string) (Module, error) {
	if err := ctx.Err(); err != nil {
		return nil, fmt.Errorf("load: %w", err)
	}
	cache, err := wazero.NewCompilationCacheWithDir(dir)
	if err != nil {
		return nil, fmt.Errorf("load: %w", err)
	}
	m, err := compile(compileNothing, cache, wasm, opts)
	if err != nil {
		return nil, fmt.Errorf("load: %w: %w", ErrCode, err)
	}
	if err := m.link(opts); err != nil {
		return nil, fmt.Errorf("load: %w", err)
	}
	return m, nil
}

// compileNothing makes wazero fail where it would compile: several workers, and
// only they, look at the context before each function.
var compileNothing = func() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return experimental.WithCompilationWorkers(ctx, 2)
}()
