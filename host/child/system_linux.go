// SPDX-License-Identifier: Apache-2.0

package child

import (
	"errors"
	"fmt"
	"os"
	"runtime/debug"
	"syscall"
	"time"

	"github.com/berth-scheduler/berth/host/container"
)

// executable is the program that runs, also after its file was replaced.
func executable() (string, error) { return "/proc/self/exe", nil }

// LimitMemory has this process end if its address space grows by more. RLIMIT_DATA would let one allocation
// of any size pass, because Go maps it over address space that it has reserved.
func LimitMemory(bytes uint64) error {
	debug.SetMemoryLimit(int64(bytes / 4 * 3)) // the collector works harder before the kernel says no
	// Where memory runs out in spite of the limit, the child goes first, unless the scheduler would go with it.
	if !container.KilledTogether(os.DirFS("/")) {
		_ = os.WriteFile("/proc/self/oom_score_adj", []byte("1000"), 0) // not in every sandbox
	}
	statm, err := os.ReadFile("/proc/self/statm")
	var pages uint64
	if err == nil {
		_, err = fmt.Sscan(string(statm), &pages)
	}
	if err != nil {
		return err
	}
	return errors.Join(Limit(syscall.RLIMIT_AS, pages*uint64(os.Getpagesize())+bytes), Limit(syscall.RLIMIT_CORE, 0))
}

// Limit lowers the soft and the hard limit of a resource.
func Limit(resource int, limit uint64) error {
	var now syscall.Rlimit
	if err := syscall.Getrlimit(resource, &now); err != nil {
		return os.NewSyscallError("getrlimit", err)
	}
	limit = min(limit, now.Max)
	return os.NewSyscallError("setrlimit", syscall.Setrlimit(resource, &syscall.Rlimit{Cur: limit, Max: limit}))
}

// Used is the processor time of this process so far.
func Used() time.Duration {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u) // it fails only for wrong arguments
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
