// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/berth-scheduler/berth/test/lab"
)

// On the oldest API server that it supports the scheduler emulates its version, and says so. berth explain
// decides as it does.
func TestOlderServer(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	oldest := fmt.Sprint("1.", max(34, minor-3)) // an API server emulates three minor versions
	c, err := lab.Start(ctx, lab.Options{Emulate: oldest})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := c.Stop(); err != nil {
			t.Error(err)
		}
	}()
	w := &world{t, ctx, "default"}
	w.check(c.CreateNodes(ctx, lab.Nodes("node", 1)))
	_, err = c.Client.CoreV1().Namespaces().Create(ctx, &corev1.Namespace{Name: w.state()}, metav1.CreateOptions{})
	w.check(err)
	s, err := c.StartScheduler(ctx, lab.SchedulerOptions{Name: "berth", Binary: scheduler, ConfigYAML: w.config(noElection), Kubeconfig: c.Kubeconfig})
	w.check(err)
	w.check(c.CreatePods(ctx, []*corev1.Pod{w.pod("app", "")}))
	_, err = c.WaitPods(ctx, "default", "team", 1, lab.Bound)
	w.check(err)
	metrics, err := s.Get(ctx, "/metrics")
	w.check(err)
	log, err := os.ReadFile(s.LogPath)
	w.check(err)
	for what, text := range map[string][2]string{
		"metrics": {string(metrics), `emulation="` + oldest + `"`},
		"log":     {string(log), `which emulates its version" server="`},
	} {
		if !strings.Contains(text[0], text[1]) {
			t.Errorf("%s: want %s", what, text[1])
		}
	}

	command, err := berth()
	w.check(err)
	config := filepath.Join(t.TempDir(), "scheduler.yaml")
	w.check(os.WriteFile(config, []byte(w.config(noElection)), 0o600))
	says := func(text string, args ...string) bool {
		cmd := exec.CommandContext(ctx, command, args...)
		cmd.Env = append(os.Environ(), "KUBECONFIG="+c.Kubeconfig)
		out, err := cmd.CombinedOutput()
		t.Logf("berth %s: %v\n%s", args[0], err, out)
		return err == nil && strings.Contains(string(out), text)
	}
	if !says("runs on node node-0", "explain", "pod", "app", "-n", "default", "--config", config, "--scheduler", s.URL) {
		t.Error("berth explain: want the pod's node")
	}
	w.until("berth status to name the version", func() bool {
		return says("emulates Kubernetes "+oldest, "status", "--state-namespace", w.state())
	})
}
