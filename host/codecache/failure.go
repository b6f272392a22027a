// SPDX-License-Identifier: Apache-2.0

package codecache

import (
	"context"
	"errors"
	"time"

	"github.com/berth-scheduler/berth/host/engine"
)

// After a failure, a module waits pauseFactor times the processor time of all its failures.
// No failure is final, because a machine in trouble can make a good module look bad.
const (
	pauseFactor  = 10
	longestPause = 10 * time.Minute
)

// failure is what is known of a module that didn't compile.
type failure struct {
	err   error
	spent time.Duration
	until time.Time
}

// buildPaced is build for callers that try again and again. During a module's pause, it returns the last error.
func (c *Cache) buildPaced(ctx context.Context, wasm []byte, opts engine.CompileOptions, entry string) (took time.Duration, memory int64, err error) {
	c.mu.Lock()
	last := c.failed[entry]
	c.mu.Unlock()
	if time.Now().Before(last.until) {
		return 0, 0, last.err
	}
	took, memory, err = c.build(ctx, wasm, opts, entry)
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, exceeded := errors.AsType[*LimitError](err); exceeded || errors.Is(err, errDisturbed) {
		spent := last.spent + took
		c.failed[entry] = failure{err, spent, time.Now().Add(min(pauseFactor*spent, longestPause))}
	} else if err == nil {
		delete(c.failed, entry)
	}
	return took, memory, err
}
