// SPDX-License-Identifier: Apache-2.0

// Package container finds the limits of the container that this process runs in.
package container

import (
	"bytes"
	"io/fs"
	"math"
	"path"
	"slices"
	"strconv"
	"strings"
)

// MemoryBytes is the memory limit of this process's control groups, of either
// version; math.MaxInt64 where there is none. A group can't have more than those
// above it. system is the root of all files.
func MemoryBytes(system fs.FS) int64 {
	return slices.Min(append(settings(system, "memory.limit_in_bytes", "memory.max"), math.MaxInt64))
}

// KilledTogether reports whether the kernel ends all processes of the container if it ends one for lack of memory.
// The kubelet sets that with version 2 of control groups.
func KilledTogether(system fs.FS) bool { return len(settings(system, "", "memory.oom.group")) > 0 }

// settings are the positive numbers in a file of this process's control groups for memory, and of those above them.
// v1 and v2 are the file's names in the two versions.
func settings(system fs.FS, v1, v2 string) (found []int64) {
	groups, err := fs.ReadFile(system, "proc/self/cgroup")
	if err != nil {
		return nil
	}
	for line := range strings.Lines(string(groups)) {
		parts := strings.SplitN(strings.TrimSpace(line), ":", 3) // number:controllers:path
		if len(parts) != 3 {
			continue
		}
		mount, file := "sys/fs/cgroup", v2
		switch {
		case parts[1] == "":
		case v1 != "" && strings.Contains(","+parts[1]+",", ",memory,"):
			mount, file = "sys/fs/cgroup/memory", v1
		default:
			continue
		}
		// In a container the path may be the host's, of which only the root is mounted.
		for group := path.Clean("/" + parts[2]); ; group = path.Dir(group) {
			text, err := fs.ReadFile(system, path.Join(mount, group, file))
			if n, bad := strconv.ParseInt(string(bytes.TrimSpace(text)), 10, 64); err == nil && bad == nil && n > 0 { // not "max"
				found = append(found, n)
			}
			if group == "/" {
				break
			}
		}
	}
	return found
}
