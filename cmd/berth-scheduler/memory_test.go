// SPDX-License-Identifier: Apache-2.0

package main

import (
	"math"
	"runtime/debug"
	"testing"
	"testing/fstest"
)

func TestLimitHeap(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(math.MaxInt64))
	for _, c := range []struct {
		container, variable string
		want                int64
	}{{"2147483648", "", 1536 << 20}, {"2147483648", "off", math.MaxInt64}, {"max", "", math.MaxInt64}} {
		t.Setenv("GOMEMLIMIT", c.variable)
		limitHeap(fstest.MapFS{"proc/self/cgroup": {Data: []byte("0::/\n")}, "sys/fs/cgroup/memory.max": {Data: []byte(c.container)}})
		if got := debug.SetMemoryLimit(math.MaxInt64); got != c.want {
			t.Errorf("container %s, GOMEMLIMIT=%s: want the limit %d, got %d", c.container, c.variable, c.want, got)
		}
	}
}
