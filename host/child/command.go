// SPDX-License-Identifier: Apache-2.0

package child

import (
	"context"
	"os"
	"os/exec"
)

// Command is this program under a name, without its arguments and environment.
func Command(ctx context.Context, name string) (*exec.Cmd, error) {
	self, err := executable()
	if err != nil {
		return nil, err
	}
	cmd := exec.CommandContext(ctx, self)
	cmd.Args, cmd.Env = []string{name}, []string{"GOTRACEBACK=none"}
	return cmd, nil
}

// Is says whether this process was started under a name.
func Is(name string) bool { return len(os.Args) > 0 && os.Args[0] == name }
