// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/test/lab"
)

// What TestMain makes for all tests.
var (
	cluster   *lab.Cluster
	minor     int    // of the API server's version
	scheduler string // path of the berth-scheduler binary
	compiled  string // the code cache of berth, and of the schedulers that worlds start
	// team-pools in two builds: the same source under other versions.
	modules = map[string][]byte{}
)

const (
	v1 = "1.0.0-e2e"
	v2 = "2.0.0-e2e"
)

func TestMain(m *testing.M) {
	lab.MainHook()
	code, err := run(m)
	if err != nil {
		fmt.Fprintln(os.Stderr, "e2e:", err)
		code = 1
	}
	os.Exit(code)
}

func run(m *testing.M) (int, error) {
	dir, err := os.MkdirTemp("", "e2e")
	if err != nil {
		return 0, err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	compiled = filepath.Join(dir, "compiled")
	if err := os.Setenv("BERTH_CACHE_DIR", compiled); err != nil {
		return 0, err
	}
	scheduler = filepath.Join(dir, "berth-scheduler")
	if err := goBuild("-o", scheduler, "../../cmd/berth-scheduler"); err != nil {
		return 0, err
	}
	for _, version := range []string{v1, v2} {
		modules[version], err = hosttest.BuildGuest("../../examples/team-pools", "-X github.com/berth-scheduler/berth/guest-sdk/berth.BuildVersion="+version)
		if err != nil {
			return 0, err
		}
	}
	cluster, err = lab.Start(context.Background(), lab.Options{LogDir: os.Getenv("E2E_LOG_DIR"), Workloads: true})
	if err != nil {
		return 0, err
	}
	code := 1
	if err = prepare(); err == nil {
		code = m.Run()
	}
	if stop := cluster.Stop(); err == nil {
		err = stop
	}
	return code, err
}

// prepare finds the version, and makes the nodes that all tests share: six pools of five nodes.
func prepare() error {
	ctx := context.Background()
	version, err := cluster.Client.Discovery().ServerVersion()
	if err != nil {
		return err
	}
	if minor, err = strconv.Atoi(strings.TrimSuffix(version.Minor, "+")); err != nil {
		return err
	}
	nodes := lab.Nodes("node", 30, lab.Zones("zone-a", "zone-b", "zone-c"),
		lab.Label("example.com/pool", "pool-a", "pool-b", "pool-c", "pool-d", "shared", "reserve"))
	if err := cluster.CreateNodes(ctx, nodes); err != nil {
		return err
	}
	return cluster.StartKubelet(lab.KubeletOptions{Reject: func(p *corev1.Pod) string { return p.Annotations[rejectAnnotation] }})
}

// goBuild leaves out the tables for debuggers, as go test does. That saves a third of the linker's time.
func goBuild(args ...string) error {
	cmd := exec.Command("go", append([]string{"build", "-ldflags=-s -w"}, args...)...)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("go build %s: %w: %s", strings.Join(args, " "), err, out)
	}
	return nil
}
