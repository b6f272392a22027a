// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"os/exec"
	"strings"

	utilversion "k8s.io/apimachinery/pkg/util/version"
)

// APIServerVariable is the environment variable with the path of a kube-apiserver, of
// whatever version, that all clusters run. See Options.APIServer.
const APIServerVariable = "BERTH_LAB_APISERVER"

// TooOld begins the reason of a test that is skipped because the API server's version lacks an API. make compat counts each other skip as a failure.
const TooOld = "the API server is too old"

// workloadsSince is the first version of Kubernetes with the APIs of Options.Workloads.
var workloadsSince = utilversion.MajorMinor(1, 37)

// apiServerBinary is a kube-apiserver that runs as a process of its own.
type apiServerBinary struct {
	path    string // empty is this executable, started again
	emulate string // version of Kubernetes, empty is its own
	logPath string
}

// command is the server's, without its flags.
func (b apiServerBinary) command() (*exec.Cmd, error) {
	if b.path == "" {
		return selfCommand(execAPIServer)
	}
	return exec.Command(b.path), nil
}

// version is what the server will behave as.
func (b apiServerBinary) version(ctx context.Context) (*utilversion.Version, error) {
	if b.emulate != "" {
		return utilversion.Parse(b.emulate)
	}
	out, err := exec.CommandContext(ctx, b.path, "--version").Output()
	if err != nil {
		return nil, fmt.Errorf("%s --version: %w", b.path, err)
	}
	version := strings.TrimSpace(strings.TrimPrefix(string(out), "Kubernetes "))
	v, err := utilversion.ParseGeneric(version)
	if err != nil {
		return nil, fmt.Errorf("%s --version: %w", b.path, err)
	}
	return v, nil
}

// start starts the process on a loopback address, of which port 0 is any that is free.
func (b apiServerBinary) start(u apiServerSetup, address string) (*apiServer, error) {
	_, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	if port == "0" {
		if port, err = freePort(); err != nil {
			return nil, err
		}
	}
	args, err := u.flags(port)
	if err != nil {
		return nil, err
	}
	cmd, err := b.command()
	if err != nil {
		return nil, err
	}
	cmd.Args = append(cmd.Args, args...)
	if b.emulate != "" {
		cmd.Args = append(cmd.Args, "--emulated-version="+b.emulate)
	}
	process, err := startProcess(cmd, b.logPath)
	if err != nil {
		return nil, fmt.Errorf("kube-apiserver %s: %w", cmp.Or(b.path, b.emulate), err)
	}
	return &apiServer{
		url:  "https://127.0.0.1:" + port,
		done: process.Done(),
		stop: func() error { // it would wait a minute for clients that stay connected
			if process.terminate(drainTime) == nil {
				return nil
			}
			return process.Kill()
		},
	}, nil
}
