// SPDX-License-Identifier: Apache-2.0

package main

import (
	"io/fs"
	"math"
	"os"
	"runtime/debug"

	"github.com/berth-scheduler/berth/host/container"
)

// limitHeap has Go collect garbage before the kernel ends the container. By default, the heap grows to twice
// what is in use. The last quarter is for what Go doesn't count: compiled code, the memory of instances, and
// the processes that compile. These can take more.
func limitHeap(system fs.FS) {
	if most := container.MemoryBytes(system); most < math.MaxInt64 && os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(most / 4 * 3)
	}
}
