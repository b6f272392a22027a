// SPDX-License-Identifier: Apache-2.0

package main

import (
	"math"
	"runtime/debug"
	"testing"
	"testing/fstest"
)

func containerOf(memory string) fstest.MapFS {
	return fstest.MapFS{"proc/self/cgroup": {Data: []byte("0::/\n")}, "sys/fs/cgroup/memory.max": {Data: []byte(memory)}}
}

func TestLimitHeap(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(math.MaxInt64))
	for _, c := range []struct {
		container, variable string
		want                int64
	}{{"2147483648", "", 1536 << 20}, {"2147483648", "off", math.MaxInt64}, {"max", "", math.MaxInt64}} {
		t.Setenv("GOMEMLIMIT", c.variable)
		limitHeap(containerOf(c.container))
		if got := debug.SetMemoryLimit(math.MaxInt64); got != c.want {
			t.Errorf("container %s, GOMEMLIMIT=%s: want the limit %d, got %d", c.container, c.variable, c.want, got)
		}
	}
}

func TestHeapLeavesRoom(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(math.MaxInt64))
	t.Setenv("GOMEMLIMIT", "")
	leaveRoom := limitHeap(containerOf("2147483648"))
	for _, c := range []struct{ instances, want int64 }{{256, 1536}, {1024, 768}, {2000, 512}, {0, 1536}} {
		if leaveRoom(c.instances << 20); debug.SetMemoryLimit(-1) != c.want<<20 {
			t.Errorf("instances of %d MiB: want a limit of %d MiB, got %d", c.instances, c.want, debug.SetMemoryLimit(-1)>>20)
		}
	}
}

func TestPolicyBytes(t *testing.T) {
	for _, c := range []struct {
		flag      quantity
		container string
		want      int64
	}{{0, "2147483648", 1 << 30}, {0, "max", 0}, {3 << 29, "2147483648", 3 << 29}, {5, "max", 5}} {
		if got := policyBytes(c.flag, containerOf(c.container)); got != c.want {
			t.Errorf("flag %d, container %s: want %d, got %d", c.flag, c.container, c.want, got)
		}
	}
}
