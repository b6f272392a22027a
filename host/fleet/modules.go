// SPDX-License-Identifier: Apache-2.0

package fleet

import (
	"context"
	"sync"
	"time"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/engine"
	"github.com/berth-scheduler/berth/host/module"
	"github.com/berth-scheduler/berth/host/policy"
	"github.com/berth-scheduler/berth/host/weave"
)

// ModuleKey says when two policies can share compiled code.
type ModuleKey struct {
	Digest string
	Limits weave.Limits
}

// SharedModule is compiled code in use by refs versions.
type SharedModule struct {
	key    ModuleKey
	Module *module.Module
	Desc   *abi.Description
	Refs   int
}

// moduleCache keeps compiled modules while a version uses them: a change of config, or a second
// policy with the same bytes, compiles nothing. It is safe for concurrent use.
type moduleCache struct {
	engine engine.Engine
	Check  func(p *policy.Policy, digest string) error // whether the module may be used
	mu     sync.Mutex
	Mods   map[ModuleKey]*SharedModule

	lingering map[attempt]*time.Timer
}

// get loads a module and asks it what it is, or takes it from the cache. The
// caller gives it back with put.
func (c *moduleCache) get(ctx context.Context, wasm []byte, digest string, p *policy.Policy) (*SharedModule, error) {
	if err := c.Check(p, digest); err != nil {
		return nil, err
	}
	key := ModuleKey{digest, module.LimitsFor(p)}
	c.mu.Lock()
	if s := c.Mods[key]; s != nil {
		s.Refs++
		c.mu.Unlock()
		module.CollectCode(ctx, c.engine) // it may rest
		return s, nil
	}
	c.mu.Unlock()
	mod, err := module.Load(ctx, wasm, module.Options{Engine: c.engine, Limits: module.LimitsFor(p)})
	if err != nil {
		return nil, err
	}
	desc, _, err := mod.Describe(ctx)
	if err != nil {
		_ = mod.Close()
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if s := c.Mods[key]; s != nil { // another loader was quicker
		_ = mod.Close()
		s.Refs++
		return s, nil
	}
	if c.Mods == nil {
		c.Mods = map[ModuleKey]*SharedModule{}
	}
	s := &SharedModule{key, mod, desc, 1}
	c.Mods[key] = s
	return s, nil
}

// put gives a module back; the last one closes it.
func (c *moduleCache) put(s *SharedModule) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s.Refs--; s.Refs > 0 {
		return
	}
	if c.Mods[s.key] == s {
		delete(c.Mods, s.key)
	}
	_ = s.Module.Close()
}

// forget has the next get load the module anew.
func (c *moduleCache) forget(s *SharedModule) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.Mods[s.key] == s {
		delete(c.Mods, s.key)
	}
}

// linger keeps a module for a while though no version uses it: one will be tried soon. Then it calls release. It
// takes the place of the same attempt's last one, or each update would add its code and what it lists.
func (c *moduleCache) linger(key attempt, s *SharedModule, release func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s.Refs++
	if c.lingering == nil {
		c.lingering = map[attempt]*time.Timer{}
	}
	if last := c.lingering[key]; last != nil && last.Stop() {
		last.Reset(0)
	}
	var timer *time.Timer
	timer = time.AfterFunc(2*lastReload, func() {
		release()
		c.put(s)
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.lingering[key] == timer {
			delete(c.lingering, key)
		}
	})
	c.lingering[key] = timer
}
