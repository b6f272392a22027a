// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"os"
	"os/exec"
	"runtime"
	"strings"
)

// Machine says where the numbers come from.
type Machine struct {
	CPU        string `json:"cpu"`
	Cores      int    `json:"cores"`
	GOMAXPROCS int    `json:"gomaxprocs"`
	Memory     string `json:"memory"`
	Kernel     string `json:"kernel"`
	// Load is the load average at the start, over 1, 5 and 15 minutes: on a
	// machine that does other things, trust ratios and not times.
	Load string `json:"load"`
}

// is says whether two are the same machine, whatever its load.
func (m Machine) is(other Machine) bool {
	other.Load = m.Load
	return m == other
}

func thisMachine() Machine {
	return Machine{
		CPU: field("/proc/cpuinfo", "model name"), Cores: runtime.NumCPU(), GOMAXPROCS: runtime.GOMAXPROCS(0),
		Memory: field("/proc/meminfo", "MemTotal"), Kernel: file("/proc/sys/kernel/osrelease"), Load: loadAverage(),
	}
}

func loadAverage() string {
	return strings.Join(strings.Fields(file("/proc/loadavg") + " ? ? ?")[:3], " ")
}

func file(name string) string {
	data, err := os.ReadFile(name)
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(data))
}

// field is what stands behind a name and a colon in a file of the proc file
// system, or nothing.
func field(name, key string) string {
	for line := range strings.Lines(file(name)) {
		if k, v, ok := strings.Cut(line, ":"); ok && strings.TrimSpace(k) == key {
			return strings.Join(strings.Fields(v), " ")
		}
	}
	return ""
}

// versions are those of what is measured.
func versions(ctx context.Context) map[string]string {
	v := map[string]string{"go": runtime.Version()}
	for name, module := range map[string]string{
		"kubernetes": "k8s.io/kubernetes", "wazero": "github.com/tetratelabs/wazero", "wasmtime": "github.com/bytecodealliance/wasmtime-go/v48",
	} {
		out, err := exec.CommandContext(ctx, "go", "list", "-m", "-f", "{{.Version}}", module).Output()
		if err == nil {
			v[name] = strings.TrimSpace(string(out))
		}
	}
	if out, err := exec.CommandContext(ctx, "git", "describe", "--always", "--dirty", "--abbrev=12").Output(); err == nil {
		v["berth"] = strings.TrimSpace(string(out))
	}
	return v
}
