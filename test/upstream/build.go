// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/berth-scheduler/berth/host/buildtags"
)

// guests are the policies of the configuration with policies, by the names of their
// folders.
var guests = []string{"neutral", "even"}

// build makes all that the tests need in dir: the binary, etcd and the policies.
func build(ctx context.Context, s *suite, dir string) error {
	root, err := output(ctx, "go", "list", "-m", "-f", "{{.Dir}}")
	if err != nil {
		return err
	}
	overlay, err := s.write(filepath.Join(dir, "cases"), strings.TrimSpace(root))
	if err != nil {
		return err
	}
	// With the flags of any other build: others would compile all of Kubernetes anew.
	if _, err := output(ctx, "go", "test", "-C", strings.TrimSpace(root), "-c", "-vet=off", "-overlay", overlay, "-o", filepath.Join(dir, "tests"), "./test/upstream/cases"); err != nil {
		return fmt.Errorf("%w\nif the hook doesn't fit upstream's tests any more, adapt test/upstream/hook", err)
	}
	if _, err := output(ctx, "go", "build", "-o", filepath.Join(dir, "etcd"), "go.etcd.io/etcd/server/v3"); err != nil {
		return err
	}
	for _, name := range guests {
		if err := buildPolicy(ctx, strings.TrimSpace(root), name, filepath.Join(dir, "policies", name)); err != nil {
			return err
		}
	}
	return os.Mkdir(filepath.Join(dir, "cache"), 0o700)
}

// buildPolicy compiles a guest to a policy's folder.
func buildPolicy(ctx context.Context, root, name, dir string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	pkg := "./test/upstream/guests/" + name
	text, err := os.ReadFile(filepath.Join(root, filepath.FromSlash(pkg), "policy.yaml"))
	if err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(dir, "policy.yaml"), text, 0o644); err != nil {
		return err
	}
	wasm, err := buildtags.Build(ctx, root, pkg, "")
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, "policy.wasm"), wasm, 0o644)
}

// output runs a command and returns what it writes to its standard output.
func output(ctx context.Context, name string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, name, args...)
	var said strings.Builder
	cmd.Stderr = &said
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s %s: %w\n%s", name, strings.Join(args, " "), err, strings.TrimSpace(said.String()))
	}
	return string(out), nil
}
