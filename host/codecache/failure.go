// SPDX-License-Identifier: Apache-2.0

package codecache

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/berth-scheduler/berth/host/engine"
)

// errDisturbed is the shortage of a child that was starved or killed. Its module may still be to blame.
var errDisturbed = fmt.Errorf("%w", engine.ErrShortage)

// failure is what is known of a module that didn't compile.
type failure struct {
	limit  error         // that it exceeds
	wasted time.Duration // by disturbed children
}

// buildOnce is build for callers that try again and again. A module that has exceeded a limit isn't compiled
// again, and disturbed children share the processor time of one.
func (c *Cache) buildOnce(ctx context.Context, wasm []byte, opts engine.CompileOptions, entry string) (took time.Duration, memory int64, err error) {
	c.mu.Lock()
	f := c.failed[entry]
	c.mu.Unlock()
	if f.limit != nil {
		return 0, 0, f.limit
	}
	took, memory, err = c.build(ctx, wasm, opts, entry)
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.failed, entry)
	if _, exceeded := errors.AsType[*LimitError](err); exceeded {
		c.failed[entry] = failure{limit: err}
	} else if errors.Is(err, errDisturbed) {
		if f.wasted += took; f.wasted >= c.opts.Time {
			return took, memory, c.timeError() // which isn't remembered: an operator can have it tried again
		}
		c.failed[entry] = f
	}
	return took, memory, err
}
