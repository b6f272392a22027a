// SPDX-License-Identifier: Apache-2.0

//go:build !linux

package child

import (
	"os"
	"runtime/debug"
	"time"
)

func executable() (string, error) { return os.Executable() }

// LimitMemory only has the collector work harder here.
func LimitMemory(bytes uint64) error {
	debug.SetMemoryLimit(int64(bytes / 4 * 3))
	return nil
}

var began = time.Now()

// Used goes by the clock here.
func Used() time.Duration { return time.Since(began) }
