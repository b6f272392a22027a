// SPDX-License-Identifier: Apache-2.0

package module

import (
	"context"
	"runtime/debug"
	"sync"
	"time"

	"github.com/berth-scheduler/berth/host/engine"
	"github.com/berth-scheduler/berth/host/weave"
)

// sharer is an engine whose memory for compiling is shared with what comes before.
type sharer interface {
	Share(ctx context.Context, bytes int64) (release func(), err error)
}

const (
	// freeGarbage is how much weaving may leave to the next ordinary collection. A Go policy of 4 MB leaves half of it.
	freeGarbage = 32 << 20
	// freeRefused is the size of a module that can't leave more if weaving refuses it.
	freeRefused = 512 << 10
	// freeCode is how much code of closed modules may wait for the next ordinary collection.
	// [measured] 18 loads of a module of 8 KB took 2 GiB.
	freeCode = 128 << 20
	// collectPause is how many times as long as a collection took the next one waits.
	collectPause = 9
)

// inspectWithin is Inspect within the memory that compiling may take.
func inspectWithin(ctx context.Context, wasm []byte, opts Options) (*Info, error) {
	s, ok := opts.Engine.(sharer)
	if !ok {
		return Inspect(wasm, opts.Limits)
	}
	release, err := s.Share(ctx, weave.Memory(len(wasm)))
	if err != nil {
		return nil, err
	}
	defer release()
	info, err := Inspect(wasm, opts.Limits)
	if err == nil && (info.garbage > freeGarbage || info.woven == nil && len(wasm) > freeRefused) {
		collect(ctx) // else the compiler gets memory that is still resident
	}
	return info, err
}

// collections are those of the process.
var collections struct {
	sync.Mutex
	next time.Time
}

// CollectCode comes before an engine maps more code, by Load or for a module that rests.
func CollectCode(ctx context.Context, e engine.Engine) {
	if d, ok := e.(engine.Discarder); ok && d.Discarded(freeCode) {
		collect(ctx)
	}
}

// collect gives garbage back to the system. It waits for its turn, so that whoever may write
// policies can't keep the collector busy.
func collect(ctx context.Context) {
	collections.Lock()
	defer collections.Unlock()
	select {
	case <-ctx.Done():
	case <-time.After(time.Until(collections.next)):
		begun := time.Now()
		debug.FreeOSMemory()
		collections.next = time.Now().Add(collectPause * time.Since(begun))
	}
}
