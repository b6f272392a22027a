// SPDX-License-Identifier: Apache-2.0

package codecache

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"strconv"
	"strings"
	"syscall"

	"github.com/berth-scheduler/berth/host/child"
)

// niceness of a child: scheduling goes first.
const niceness = 5

// isolate makes a child end with its parent, and keeps the terminal's signals
// from it.
func isolate(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setpgid: true}
}

// limitSelf bounds the processor time, the files and all writable memory of this process.
func limitSelf(o order) error {
	signal.Ignore(syscall.SIGXFSZ) // a write that is too long is an error
	if err := errors.Join(child.Limit(syscall.RLIMIT_CPU, o.Seconds), child.Limit(syscall.RLIMIT_FSIZE, o.FileBytes), child.Limit(syscall.RLIMIT_DATA, o.MemoryBytes)); err != nil {
		return err
	}
	// Linux has a niceness for each thread; new ones take it from their makers.
	tasks, err := os.ReadDir("/proc/self/task")
	if err != nil {
		return err
	}
	for _, task := range tasks {
		if id, err := strconv.Atoi(task.Name()); err == nil {
			_ = syscall.Setpriority(syscall.PRIO_PROCESS, id, niceness) // the thread may be gone
		}
	}
	return nil
}

// ownResident is the largest resident set of this program, in bytes; 0 if unknown.
func ownResident() int64 {
	status, _ := os.ReadFile("/proc/self/status")
	_, after, _ := strings.Cut(string(status), "VmHWM:")
	var kib int64
	_, _ = fmt.Sscan(after, &kib)
	return kib << 10
}

// maxResident is the largest resident set of a process that ended, or of its parent if that was larger, in bytes.
func maxResident(s *os.ProcessState) int64 {
	if usage, ok := s.SysUsage().(*syscall.Rusage); ok {
		return usage.Maxrss << 10
	}
	return 0
}

// killed says whether the kernel ended a process.
func killed(s *os.ProcessState) bool {
	status, ok := s.Sys().(syscall.WaitStatus)
	return ok && status.Signaled() && (status.Signal() == syscall.SIGKILL || status.Signal() == syscall.SIGXCPU)
}
