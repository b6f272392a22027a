// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bufio"
	"bytes"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// A closed terminal and an impatient user leave no files, and a second lab doesn't
// take the kubeconfig of one that runs.
func TestUpLeavesNothing(t *testing.T) {
	if signal.Ignored(syscall.SIGHUP) { // as under nohup. The lab would inherit that, but not a handler.
		signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP)
	}
	for name, signals := range map[string][]os.Signal{
		"hangup": {syscall.SIGHUP},
		"twice":  {syscall.SIGINT, syscall.SIGTERM}, // two of one kind may arrive as one
	} {
		t.Run(name, func(t *testing.T) {
			tmp, kubeconfig := t.TempDir(), filepath.Join(t.TempDir(), "lab.kubeconfig")
			var stderr bytes.Buffer
			cmd := exec.CommandContext(t.Context(), os.Args[0], "up", "--berth=false", "--nodes=1", "--kubeconfig", kubeconfig)
			cmd.Env = append(os.Environ(), asCommand+"=1", "TMPDIR="+tmp)
			cmd.Stderr = &stderr
			stdout, err := cmd.StdoutPipe()
			if err != nil {
				t.Fatal(err)
			}
			if err := cmd.Start(); err != nil {
				t.Fatal(err)
			}
			if line, err := bufio.NewReader(stdout).ReadString('\n'); err != nil || line != kubeconfig+"\n" {
				_ = cmd.Wait()
				t.Fatalf("want the kubeconfig's path, got %q and %v\n%s", line, err, &stderr)
			}
			if len(signals) == 1 {
				err := mayWriteKubeconfig(t.Context(), kubeconfig)
				if err == nil || !strings.Contains(err.Error(), "belongs to a lab that is running (https://127.0.0.1:") {
					t.Errorf("want the file refused to a second lab, got %v", err)
				}
			}
			for _, s := range signals {
				if err := cmd.Process.Signal(s); err != nil {
					t.Error(err)
				}
			}
			_ = cmd.Wait() // the exit code may be either: the clean-up may be done before the second signal
			if left, err := os.ReadDir(tmp); err != nil || len(left) > 0 {
				t.Errorf("want no temporary files left, got %v and %v", left, err)
			}
			if _, err := os.Stat(kubeconfig); !errors.Is(err, fs.ErrNotExist) {
				t.Errorf("want the kubeconfig removed, got %v", err)
			}
			for _, want := range []string{"no controller manager", "curl -k https://127.0.0.1:"} {
				if !strings.Contains(stderr.String(), want) {
					t.Errorf("want %q among what the lab says, got %s", want, &stderr)
				}
			}
		})
	}
}
