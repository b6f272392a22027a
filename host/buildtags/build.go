// SPDX-License-Identifier: Apache-2.0

package buildtags

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

// Build compiles a package main, as seen from a folder, to a reactor with its tags. It is berth build
// without the checks, for tests. flags are the linker's.
func Build(ctx context.Context, from, pkg, flags string) ([]byte, error) {
	dir, err := os.MkdirTemp("", "berth-guest-")
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	out := filepath.Join(dir, "guest.wasm")
	tags, err := For(ctx, from, pkg, "")
	if err != nil {
		return nil, err
	}
	cmd := exec.CommandContext(ctx, "go", "build", "-C", from, "-trimpath", "-tags", tags, "-ldflags=-s -w "+flags, "-buildmode=c-shared", "-o", out, pkg)
	cmd.Env = append(os.Environ(), "GOOS=wasip1", "GOARCH=wasm", "CGO_ENABLED=0", "GOFLAGS=", "GOWORK=off")
	if text, err := cmd.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("build %s: %w\n%s", pkg, err, text)
	}
	return os.ReadFile(out)
}
