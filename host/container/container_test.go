// SPDX-License-Identifier: Apache-2.0

package container

import (
	"testing"
	"testing/fstest"
)

func TestKilledTogether(t *testing.T) {
	for _, c := range []struct {
		groups, setting string
		want            bool
	}{{"0::/\n", "1\n", true}, {"0::/pod/container\n", "1\n", true}, {"0::/\n", "0\n", false}, {"4:memory:/\n", "1\n", false}} {
		system := fstest.MapFS{"proc/self/cgroup": {Data: []byte(c.groups)}, "sys/fs/cgroup/memory.oom.group": {Data: []byte(c.setting)}}
		if got := KilledTogether(system); got != c.want {
			t.Errorf("groups %q, memory.oom.group %q: want %t", c.groups, c.setting, c.want)
		}
	}
}
