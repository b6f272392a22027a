// SPDX-License-Identifier: Apache-2.0

package child

import (
	"context"
	"fmt"
	"os"
	"os/exec"
)

// Processors is how many a child uses. With cgo, each thread takes 8 MiB of its memory.
const Processors = 2

// Command is this program under a name, without its arguments and environment.
func Command(ctx context.Context, name string) (*exec.Cmd, error) {
	self, err := executable()
	if err != nil {
		return nil, err
	}
	cmd := exec.CommandContext(ctx, self)
	cmd.Args = []string{name}
	cmd.Env = []string{"GOTRACEBACK=none", fmt.Sprint("GOMAXPROCS=", Processors), "MALLOC_ARENA_MAX=1"} // glibc reserves 64 MiB per arena
	return cmd, nil
}

// Is says whether this process was started under a name.
func Is(name string) bool { return len(os.Args) > 0 && os.Args[0] == name }
