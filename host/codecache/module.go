// SPDX-License-Identifier: Apache-2.0

package codecache

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"

	"github.com/berth-scheduler/berth/host/engine"
)

// moduleFile is where an entry has the module that its code was made of: engines need
// it to load the code.
const moduleFile = "module.wasm"

// module is a module whose code can be given back while it has no instance, since it
// is on disk.
type module struct {
	cache *Cache
	entry string
	opts  engine.CompileOptions
	bytes int64 // of module and code

	mu        sync.Mutex
	code      engine.Module // nil while it rests, and when it is closed
	instances int
	closed    bool
}

var _ engine.Rester = (*module)(nil)

// Instantiate implements engine.Module. After a rest it loads the code first.
func (m *module) Instantiate(ctx context.Context, opts engine.InstanceOptions) (engine.Instance, error) {
	code, err := m.enter(ctx)
	if err != nil {
		return nil, err
	}
	inst, err := code.Instantiate(ctx, opts)
	if err != nil {
		m.leave()
		return nil, err
	}
	return &instance{Instance: inst, leave: sync.OnceFunc(m.leave)}, nil
}

// enter makes sure that there is code, and that it stays.
func (m *module) enter(ctx context.Context) (engine.Module, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closed {
		return nil, errors.New("instantiate: the module is closed")
	}
	if m.code == nil {
		code, err := m.cache.wake(ctx, m)
		if err != nil {
			return nil, fmt.Errorf("instantiate: %w: %w", engine.ErrCode, marked(err))
		}
		m.code = code
	}
	m.instances++
	return m.code, nil
}

func (m *module) leave() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.instances--
}

// Rest implements engine.Rester.
func (m *module) Rest() {
	if m.CodeBytes() == 0 || m.cache.pack(m.entry) != nil {
		return // the code stays in memory
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.code == nil || m.instances > 0 || !m.cache.keep(m.entry) {
		return
	}
	_ = m.discard() // there is no instance
}

// discard closes the code and lets go of it: records of pods keep closed versions reachable.
func (m *module) discard() error {
	code := m.code
	m.code = nil
	defer m.cache.discarded.Add(m.bytes)
	return code.Close()
}

// CodeBytes implements engine.Rester.
func (m *module) CodeBytes() int64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.code == nil {
		return 0
	}
	return m.bytes
}

// Close implements engine.Module.
func (m *module) Close() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closed {
		return nil
	}
	m.closed = true
	m.cache.count(m.cache.open, m.entry, -1)
	if m.code == nil {
		m.cache.count(m.cache.kept, m.entry, -1)
		return nil
	}
	return m.discard()
}

// instance tells its module when it is closed.
type instance struct {
	engine.Instance
	leave func()
}

// Close implements engine.Instance.
func (i *instance) Close() error {
	defer i.leave()
	return i.Instance.Close()
}

// keep has an entry stay on disk, since its code is nowhere else. It is false if it
// isn't there any more.
func (c *Cache) keep(entry string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, err := os.Lstat(entry); err != nil {
		return false
	}
	c.kept[entry]++
	return true
}

// count changes the number of an entry's modules in kept or open.
func (c *Cache) count(modules map[string]int, entry string, by int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if modules[entry] += by; modules[entry] == 0 {
		delete(modules, entry)
	}
}

// wake loads the code of a module that rests.
func (c *Cache) wake(ctx context.Context, m *module) (engine.Module, error) {
	code, _, err := c.load(ctx, nil, m.opts, m.entry)
	if err != nil {
		return nil, err
	}
	c.count(c.kept, m.entry, -1)
	return code, nil
}
