// SPDX-License-Identifier: Apache-2.0

package codecache

import (
	"context"
	"fmt"
	"io/fs"
	"time"

	"github.com/berth-scheduler/berth/host/container"
)

// containerShare is the part of the container's memory that working on modules may take. The
// kernel may end the whole container, and not the child, where memory runs out.
const containerShare = 2

// memoryBytes is what all of it may take together, where nobody says it: the
// default, or half of a smaller container.
func memoryBytes(system fs.FS) int64 {
	return min(DefaultMemoryBytes, container.MemoryBytes(system)/containerShare)
}

// Share waits until work on a module in this process, such as weaving, can have so much of
// the children's memory. The caller calls release when it is done. The error is a
// *LimitError if that is more than all of it.
func (c *Cache) Share(ctx context.Context, bytes int64) (release func(), err error) {
	if c.opts.InProcess {
		return func() {}, nil
	}
	if bytes > c.opts.MemoryBytes {
		c.observe(Event{Result: TooLarge})
		return nil, c.memoryError()
	}
	if bytes > c.opts.MemoryBytes/halves {
		c.giveWay(ctx)
	} else {
		c.modest.Add(1)
	}
	if err := c.memory.Acquire(ctx, bytes); err != nil {
		return nil, fmt.Errorf("compile: %w", err)
	}
	return func() { c.memory.Release(bytes) }, nil
}

// quietTime is how long after one module the next is expected, while many are loaded.
const quietTime = time.Second

// giveWay waits while other modules are loaded, for as long as one may be compiled at most. All would wait
// for one that takes most of the memory, and might miss the deadline of the scheduler's start.
func (c *Cache) giveWay(ctx context.Context) {
	for until := time.Now().Add(c.opts.Time); ctx.Err() == nil && time.Now().Before(until); {
		before := c.modest.Load()
		if time.Sleep(quietTime); c.modest.Load() == before && c.memory.TryAcquire(c.opts.MemoryBytes) {
			c.memory.Release(c.opts.MemoryBytes)
			return
		}
	}
}
