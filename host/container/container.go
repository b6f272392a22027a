// SPDX-License-Identifier: Apache-2.0

// Package container finds the limits of the container that this process runs in.
package container

import (
	"bytes"
	"io/fs"
	"math"
	"path"
	"strconv"
	"strings"
)

// MemoryBytes is the memory limit of this process's control groups, of either
// version; math.MaxInt64 where there is none. A group can't have more than those
// above it. system is the root of all files.
func MemoryBytes(system fs.FS) int64 {
	least := int64(math.MaxInt64)
	groups, err := fs.ReadFile(system, "proc/self/cgroup")
	if err != nil {
		return least
	}
	for line := range strings.Lines(string(groups)) {
		parts := strings.SplitN(strings.TrimSpace(line), ":", 3) // number:controllers:path
		if len(parts) != 3 {
			continue
		}
		mount, file := "sys/fs/cgroup", "memory.max"
		switch {
		case parts[1] == "":
		case strings.Contains(","+parts[1]+",", ",memory,"):
			mount, file = "sys/fs/cgroup/memory", "memory.limit_in_bytes"
		default:
			continue
		}
		// In a container the path may be the host's, of which only the root is mounted.
		for group := path.Clean("/" + parts[2]); ; group = path.Dir(group) {
			text, err := fs.ReadFile(system, path.Join(mount, group, file))
			if n, bad := strconv.ParseInt(string(bytes.TrimSpace(text)), 10, 64); err == nil && bad == nil && n > 0 { // not "max"
				least = min(least, n)
			}
			if group == "/" {
				break
			}
		}
	}
	return least
}
