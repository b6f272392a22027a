// SPDX-License-Identifier: Apache-2.0

//go:build !linux

package codecache

import (
	"os"
	"os/exec"
)

func isolate(*exec.Cmd) {}

// limitSelf does nothing: here only the deadline ends a child.
func limitSelf(order) error { return nil }

func ownResident() int64 { return 0 }

func maxResident(*os.ProcessState) int64 { return 0 }

func killed(*os.ProcessState) bool { return false }
