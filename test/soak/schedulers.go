// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/berth-scheduler/berth/host/policy"
	"github.com/berth-scheduler/berth/test/lab"
)

// scheduler is one replica, whose process is started again whenever it ends.
type scheduler struct {
	name  string
	proxy *lab.Proxy
	log   string
	binds bindings
	away  atomic.Bool // isn't started again while set

	mu     sync.Mutex
	proc   *lab.Scheduler // nil while it is away
	killed bool           // the end of proc was wanted
}

// Leases are short, so that a standby takes over in seconds.
const schedulerConfig = `
apiVersion: kubescheduler.config.k8s.io/v1
kind: KubeSchedulerConfiguration
leaderElection: {leaderElect: true, resourceName: soak, resourceNamespace: soak-state, leaseDuration: 4s, renewDeadline: 3s, retryPeriod: 500ms}
profiles:
- schedulerName: berth
  plugins:
    multiPoint: {enabled: [{name: Berth}]}
    postFilter: {enabled: [{name: Berth}]}
    bind: {enabled: [{name: Berth}]}
    score: {enabled: [{name: Berth}], disabled: [{name: "*"}]}
  pluginConfig:
  - name: Berth
    args:
      apiVersion: berth.dev/v1alpha1
      kind: BerthArgs
      policyNamespace: ` + policyNamespace + `
      stateNamespace: ` + stateNamespace + `
`

// config is that of the schedulers. Where none is killed a lease may last as long as
// usual: a busy machine costs none then.
func (s *soak) config() string {
	if s.TenantsOnly {
		return strings.Replace(schedulerConfig, "leaseDuration: 4s, renewDeadline: 3s", "leaseDuration: 60s, renewDeadline: 40s", 1)
	}
	return schedulerConfig
}

// By default a scheduler writes down which node it is about to bind a pod to. After its
// end, or a failure, the next attempt takes that node if it is still allowed, and asks
// nobody for scores: then a node tells nothing of the version that decided.
var schedulerArgs = []string{"--feature-gates=NominatedNodeNameForExpectation=false", memoryFlag + "=256Mi"}

// memoryFlag is also in the line that logs a restart for memory.
const memoryFlag = "--berth-policy-memory"

// keep runs a replica until ctx ends. The first start is told through ready.
func (s *soak) keep(ctx context.Context, sc *scheduler, ready chan<- error) {
	for first := true; ctx.Err() == nil; first = false {
		if sc.away.Load() {
			pauseFor(ctx, 100*time.Millisecond)
			continue
		}
		sc.binds.begin()
		proc, err := s.cluster.StartScheduler(ctx, lab.SchedulerOptions{Name: sc.name, Binary: s.binary, ConfigYAML: s.config(), Args: append(schedulerArgs[:len(schedulerArgs):len(schedulerArgs)], "--berth-cache-dir="+filepath.Join(s.dir, sc.name+"-cache")), Kubeconfig: sc.proxy.Kubeconfig, LogPath: sc.log})
		if first {
			ready <- err
		}
		if err != nil {
			pauseFor(ctx, time.Second) // the API server is away, or the lease was lost at once
			continue
		}
		sc.mu.Lock()
		sc.proc, sc.killed = proc, false
		sc.mu.Unlock()
		select {
		case <-proc.Done():
		case <-ctx.Done():
			return
		}
		sc.mu.Lock()
		wanted := sc.killed
		sc.proc = nil
		sc.mu.Unlock()
		s.ended(sc, wanted)
		pauseFor(ctx, 500*time.Millisecond)
	}
}

// ended counts the end of a process.
func (s *soak) ended(sc *scheduler, wanted bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.result.Restarts++
	if wanted {
		return
	}
	tail := tailOf(sc.log, 4<<10)
	if bytes.Contains(bytes.ToLower(tail), []byte("leaderelection lost")) {
		s.faults["leases lost"]++ // upstream ends a scheduler that can't renew its lease
		return
	}
	s.result.Crashes++
	s.result.problem("%s ended: %s", sc.name, tail)
}

func tailOf(file string, n int64) []byte {
	data, err := os.ReadFile(file)
	if err != nil {
		return []byte(err.Error())
	}
	return data[max(0, int64(len(data))-n):]
}

// readLog finds the lines of a log by which Go says that a process broke, and
// counts the faults and restarts of guests that it tells of.
func readLog(file string, r *Result) (panics []string) {
	data, err := os.ReadFile(file)
	if err != nil {
		return []string{err.Error()}
	}
	for line := range strings.Lines(string(data)) {
		restarted := strings.Contains(line, `"Policy says"`) && strings.Contains(line, memoryFlag)
		switch {
		case strings.Contains(line, `"Policy fault"`):
			r.Trapped++
		case restarted && (strings.Contains(line, ` policy="stamper"`) || strings.Contains(line, ` policy="gang"`)):
			r.SmallRestarted++
			r.problem("%s", strings.TrimSpace(line))
		case restarted:
			r.LargeRestarted++
		}
		for _, mark := range []string{"panic: ", "fatal error: ", "WARNING: DATA RACE", "Observed a panic"} {
			if strings.HasPrefix(line, mark) || mark == "Observed a panic" && strings.Contains(line, mark) {
				panics = append(panics, strings.TrimSpace(line))
			}
		}
	}
	return panics
}

// kill ends a replica as a crash does, and says whether it was there.
func (sc *scheduler) kill() bool {
	sc.mu.Lock()
	defer sc.mu.Unlock()
	if sc.proc == nil || !sc.proc.Alive() {
		return false
	}
	sc.killed = true
	return sc.proc.Kill() == nil
}

// knows says whether a version of the stamper is the last that a replica logged as
// active.
func (sc *scheduler) knows(tag int64) bool {
	p, err := policy.ParseNamed([]byte(stamperYAML(tag)), "stamper")
	if err != nil {
		return false
	}
	data, err := os.ReadFile(sc.log)
	if err != nil {
		return false
	}
	last := ""
	for line := range strings.Lines(string(data)) {
		if strings.Contains(line, `"Policy active"`) && strings.Contains(line, ` policy="stamper"`) {
			last = line
		}
	}
	return strings.Contains(last, p.Hash())
}

// inspect reads what a replica has in the end.
func (sc *scheduler) inspect(ctx context.Context) (process, error) {
	sc.mu.Lock()
	proc := sc.proc
	sc.mu.Unlock()
	if proc == nil {
		return process{}, fmt.Errorf("%s: not running", sc.name)
	}
	p := process{Name: sc.name}
	metrics, err := proc.Get(ctx, "/metrics")
	if err != nil {
		return p, err
	}
	p.Goroutines = int(sum(metrics, "go_goroutines"))
	p.Instances = int(sum(metrics, "berth_live_versions"))
	statm, err := os.ReadFile(filepath.Join("/proc", strconv.Itoa(proc.PID()), "statm"))
	if err != nil {
		return p, err
	}
	pages, err := strconv.ParseFloat(strings.Fields(string(statm))[1], 64)
	if err != nil {
		return p, err
	}
	p.RSSMiB = pages * float64(os.Getpagesize()) / (1 << 20)
	fds, err := os.ReadDir(filepath.Join("/proc", strconv.Itoa(proc.PID()), "fd"))
	p.FDs = len(fds)
	return p, err
}

// sum adds up the series of a metric.
func sum(metrics []byte, name string) (total float64) {
	for line := range strings.Lines(string(metrics)) {
		rest, ok := strings.CutPrefix(line, name)
		if !ok || rest[0] != '{' && rest[0] != ' ' {
			continue
		}
		fields := strings.Fields(rest)
		if v, err := strconv.ParseFloat(fields[len(fields)-1], 64); err == nil {
			total += v
		}
	}
	return total
}
