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
// the processes that compile. leaveRoom is told what instances take, and lowers the limit by what exceeds half of this quarter.
func limitHeap(system fs.FS) (leaveRoom func(instances int64)) {
	most := container.MemoryBytes(system)
	if most == math.MaxInt64 || os.Getenv("GOMEMLIMIT") != "" {
		return func(int64) {}
	}
	var set int64
	leaveRoom = func(instances int64) {
		// Each change stops the world. With too low a limit, Go would collect all the time.
		if limit := max(most/4*3-max(instances-most/8, 0), most/4); limit != set {
			set = limit
			debug.SetMemoryLimit(limit)
		}
	}
	leaveRoom(0)
	return leaveRoom
}

// policyBytes is what the instances of all policies may take, 0 for no limit.
func policyBytes(flag quantity, system fs.FS) int64 {
	if most := container.MemoryBytes(system); flag == 0 && most < math.MaxInt64 {
		return most / 2
	}
	return int64(flag)
}
