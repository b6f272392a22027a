// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"
	"errors"
	"fmt"

	"github.com/tetratelabs/wazero"
	"github.com/tetratelabs/wazero/api"
	"github.com/tetratelabs/wazero/experimental"
)

// wazeroVersion is that of go.mod; a test compares them.
const wazeroVersion = "v1.12.0"

// Wazero is the engine on wazero, in pure Go.
type Wazero struct {
	listen experimental.FunctionListenerFactory // may be nil
}

// NewWazero returns the engine. Each module has its code for itself.
func NewWazero() *Wazero { return &Wazero{} }

// NewListeningWazero returns an engine that tells of every call inside the modules
// that it compiles, at several times their usual cost: it is for profiles. Nothing
// is told of modules that Load made.
func NewListeningWazero(listen experimental.FunctionListenerFactory) *Wazero {
	return &Wazero{listen: listen}
}

// Name is "wazero".
func (*Wazero) Name() string { return "wazero" }

// Version is wazero's version.
func (*Wazero) Version() string { return wazeroVersion }

// Close implements Engine. Modules keep all that there is to free.
func (*Wazero) Close() error { return nil }

// Compile implements Engine.
func (e *Wazero) Compile(ctx context.Context, wasm []byte, opts CompileOptions) (Module, error) {
	if err := ctx.Err(); err != nil {
		return nil, fmt.Errorf("compile: %w", err)
	}
	compiling := context.Background()
	if e.listen != nil {
		compiling = experimental.WithFunctionListenerFactory(compiling, e.listen)
	}
	m, err := compile(compiling, nil, wasm, opts)
	if err == nil {
		err = m.link(opts)
	}
	if err != nil {
		return nil, fmt.Errorf("compile: %w", err)
	}
	return m, nil
}

const maxPages = 65536 // 4 GiB

// compile makes a runtime for one module: wazero keeps host functions and the
// memory limit by runtime. A cache, which may be nil, is the module's.
func compile(ctx context.Context, cache wazero.CompilationCache, wasm []byte, opts CompileOptions) (m *wazeroModule, err error) {
	config := wazero.NewRuntimeConfig().
		WithCoreFeatures(api.CoreFeaturesV2 &^ api.CoreFeatureSIMD).
		WithMemoryCapacityFromMax(true).
		WithDebugInfoEnabled(false)
	if cache != nil {
		config = config.WithCompilationCache(cache)
	}
	m = &wazeroModule{cache: cache}
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("panic in the compiler: %v", r)
		}
		if err != nil {
			_ = m.Close() // the error at hand says more
			m = nil
		}
	}()
	if opts.MemoryPages > maxPages {
		return m, fmt.Errorf("memory pages: want at most %d, got %d", maxPages, opts.MemoryPages)
	}
	if opts.MemoryPages > 0 {
		config = config.WithMemoryLimitPages(opts.MemoryPages)
	}
	m.runtime = wazero.NewRuntimeWithConfig(ctx, config)
	m.compiled, err = m.runtime.CompileModule(ctx, wasm)
	return m, err
}

// link checks a compiled module against its host. It closes the module if they
// don't fit.
func (m *wazeroModule) link(opts CompileOptions) (err error) {
	defer func() {
		if err != nil {
			_ = m.Close() // the error at hand says more
		}
	}()
	if opts.MemoryPages == 0 {
		for _, mem := range m.compiled.ExportedMemories() {
			if _, ok := mem.Max(); !ok {
				return errors.New("memory: want a maximum, got none")
			}
		}
	}
	return m.addHost(context.Background(), opts.Host)
}

// addHost instantiates the host functions that the module imports.
func (m *wazeroModule) addHost(ctx context.Context, host []HostFunc) error {
	type key struct{ module, name string }
	have := make(map[key]*HostFunc, len(host))
	for i := range host {
		have[key{host[i].Module, host[i].Name}] = &host[i]
	}
	builders := make(map[string]wazero.HostModuleBuilder)
	done := make(map[key]bool)
	for _, def := range m.compiled.ImportedFunctions() {
		module, name, _ := def.Import()
		h := have[key{module, name}]
		if h == nil {
			return fmt.Errorf("import %q %q: the host has no such function", module, name)
		}
		want := signature(h.Params, h.Results)
		if got := signature(fromAPI(def.ParamTypes()), fromAPI(def.ResultTypes())); got != want {
			return fmt.Errorf("import %q %q: want %s, got %s", module, name, want, got)
		}
		if done[key{module, name}] {
			continue
		}
		done[key{module, name}] = true
		b := builders[module]
		if b == nil {
			b = m.runtime.NewHostModuleBuilder(module)
			builders[module] = b
		}
		b.NewFunctionBuilder().
			WithGoModuleFunction(hostCall(h.Call), toAPI(h.Params), toAPI(h.Results)).
			Export(name)
	}
	for module, b := range builders {
		if _, err := b.Instantiate(ctx); err != nil {
			return fmt.Errorf("host module %q: %w", module, err)
		}
	}
	return nil
}

func toAPI(types []ValueType) []api.ValueType {
	list := make([]api.ValueType, len(types))
	for i, t := range types {
		list[i] = api.ValueType(t)
	}
	return list
}

func fromAPI(types []api.ValueType) []ValueType {
	list := make([]ValueType, len(types))
	for i, t := range types {
		list[i] = ValueType(t)
	}
	return list
}
