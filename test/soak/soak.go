// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/berth-scheduler/berth/test/lab"
)

// options are what a soak is told.
type options struct {
	Duration time.Duration
	Seed     uint64
	Logs     string
	// TenantsOnly leaves out all trouble but that of tenants.
	TenantsOnly bool
	Progress    func(format string, args ...any)
}

// soak is one run. Each actor has its fields to itself but for those that mu
// guards.
type soak struct {
	options
	ctx        context.Context // ends when the cluster breaks
	dir        string          // for files
	cluster    *lab.Cluster
	binary     string
	modules    modules
	schedulers []*scheduler
	replicas   sync.WaitGroup // that keep the schedulers running
	history    history

	pods    int // created; of the pods' actor
	nodes   int // ever added; of the nodes' actor
	extra   []string
	tag     int64 // of the policies' actor, as are sent and build
	sent    map[int64]bool
	build   int
	tenants tenants // of the tenants' actor

	mu     sync.Mutex
	faults map[string]int
	result Result
	cancel context.CancelCauseFunc
}

// How long the end may take: until the last pod has a node, until the last old
// version is gone.
const (
	settlePods      = 4 * time.Minute
	settleInstances = time.Minute
)

// run soaks. The result is nil if it didn't come to counting.
func run(ctx context.Context, opts options) (*Result, error) {
	s, err := open(ctx, opts)
	if err != nil {
		return nil, err
	}
	defer s.close()
	began := time.Now()
	if !s.TenantsOnly {
		if err := s.put(s.ctx, "leak", leakYAML, s.modules.stamper[0]); err != nil {
			return nil, err
		}
	}
	s.putEachLarge(s.ctx)
	s.disturb(s.ctx)
	if err := s.settle(s.ctx); err != nil {
		return nil, err
	}
	s.count(s.ctx)
	s.result.Seconds, s.result.Seed, s.result.TenantsOnly = time.Since(began).Seconds(), s.Seed, s.TenantsOnly
	return &s.result, nil
}

// open brings up a cluster, policies and two schedulers.
func open(ctx context.Context, opts options) (s *soak, err error) {
	s = &soak{options: opts, sent: map[int64]bool{}, faults: map[string]int{}}
	s.ctx, s.cancel = context.WithCancelCause(ctx)
	defer func() {
		if err != nil {
			s.close()
		}
	}()
	if s.dir, err = os.MkdirTemp("", "soak"); err != nil {
		return nil, err
	}
	s.Progress("build berth-scheduler and the policies")
	if s.binary, s.modules, err = buildAll(s.ctx, s.dir); err != nil {
		return nil, err
	}
	if s.Logs == "" {
		s.Logs = filepath.Join(s.dir, "logs")
	}
	s.Progress("start a cluster")
	if s.cluster, err = lab.Start(ctx, lab.Options{LogDir: s.Logs}); err != nil { // the schedulers end before it

		return nil, err
	}
	if err := s.prepare(s.ctx); err != nil {
		return nil, err
	}
	if err := s.startSchedulers(s.ctx); err != nil {
		return nil, err
	}
	return s, s.besiege(s.ctx)
}

// close ends everything. It is called once.
func (s *soak) close() {
	s.cancel(nil)
	s.replicas.Wait()
	if s.cluster != nil {
		_ = s.cluster.Stop()
	}
	_ = os.RemoveAll(s.dir) // the system removes it else
}

func (s *soak) prepare(ctx context.Context) error {
	for _, name := range []string{namespace, tenant, policyNamespace, stateNamespace} {
		ns := &corev1.Namespace{Name: name}
		if _, err := s.cluster.Client.CoreV1().Namespaces().Create(ctx, ns, metav1.CreateOptions{}); err != nil {
			return err
		}
	}
	if err := s.cluster.CreateNodes(ctx, nodesOf("node", nodesPerPlace)); err != nil {
		return err
	}
	if err := s.cluster.StartKubelet(lab.KubeletOptions{Heartbeat: 10 * time.Second}); err != nil {
		return err
	}
	if err := s.history.watch(ctx, s.cluster.Client, namespace); err != nil {
		return err
	}
	return s.goodPolicies(ctx)
}

func (s *soak) goodPolicies(ctx context.Context) error {
	return errors.Join(s.stamp(ctx, rand.New(rand.NewPCG(s.Seed, 0))), s.good(ctx, "gang"), s.good(ctx, "trouble"), s.good(ctx, "neighbour"))
}

func (s *soak) startSchedulers(ctx context.Context) error {
	s.Progress("start two schedulers")
	for i := range 2 {
		proxy, err := s.cluster.StartProxy("soak-scheduler", "system:masters")
		if err != nil {
			return err
		}
		name := fmt.Sprint("berth-", i+1)
		sc := &scheduler{name: name, proxy: proxy, log: filepath.Join(s.cluster.LogDir, name+".log")}
		proxy.Answered(sc.binds.answered)
		s.schedulers = append(s.schedulers, sc)
		ready := make(chan error, 1)
		s.replicas.Go(func() { s.keep(ctx, sc, ready) })
		if err := <-ready; err != nil {
			return err
		}
	}
	// On a busy machine they would else be killed again and again before they have compiled anything.
	for _, sc := range s.schedulers {
		err := wait.PollUntilContextTimeout(ctx, 200*time.Millisecond, settlePods, true, func(context.Context) (bool, error) {
			log, _ := os.ReadFile(sc.log)
			return bytes.Contains(log, []byte("Start gate open")), nil
		})
		if err != nil {
			return fmt.Errorf("wait for the first policies of %s: %w", sc.name, err)
		}
	}
	return nil
}

// disturb has pods come and go and everything fail for the wanted time.
func (s *soak) disturb(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, s.Duration)
	defer cancel()
	var actors sync.WaitGroup
	for i, a := range []struct {
		least, most float64 // seconds between two turns
		act         func(context.Context, *rand.Rand)
		fails       bool // something fails by it that isn't a tenant's
	}{
		{0.5, 1.5, s.churnPods, false},
		{2, 6, s.churnNodes, true},
		{0.3, 2, s.churnPolicies, true},
		{2, 8, s.breakNetwork, true},
		{8, 25, s.killSchedulers, true},
		{20, 120, s.restartAPIServer, true},
		{1, 8, s.churnTenants, false},
	} {
		if a.fails && s.TenantsOnly {
			continue
		}
		actors.Go(func() {
			dice := rand.New(rand.NewPCG(s.Seed, uint64(i+1)))
			for pause(ctx, dice, a.least, a.most) {
				a.act(ctx, dice)
			}
		})
	}
	actors.Go(func() {
		for pauseFor(ctx, 10*time.Second) {
			s.mu.Lock()
			s.Progress("%d pods seen, %d of them wait; faults %v", s.history.size(), s.history.waiting(), s.faults)
			s.mu.Unlock()
		}
	})
	actors.Go(func() {
		for seen := map[string]bool{}; pauseFor(ctx, 2*time.Second); {
			s.seeQuarantines(ctx, seen)
		}
	})
	actors.Wait()
}

// settle ends all trouble and waits until every pod has a node.
func (s *soak) settle(ctx context.Context) error {
	s.Progress("no more trouble; wait for the last pods")
	for _, sc := range s.schedulers {
		sc.proxy.Fault(nil)
	}
	end := time.Now().Add(settlePods)
	for err := s.goodPolicies(ctx); err != nil; err = s.goodPolicies(ctx) {
		if time.Now().After(end) {
			return fmt.Errorf("put the last policies: %w", err)
		}
		if !pauseFor(ctx, time.Second) {
			return context.Cause(ctx)
		}
	}
	end = time.Now().Add(settlePods)
	for s.history.waiting() > 0 && time.Now().Before(end) {
		if !pauseFor(ctx, 200*time.Millisecond) {
			return context.Cause(ctx)
		}
	}
	return nil
}

// count fills in the result.
func (s *soak) count(ctx context.Context) {
	dice := rand.New(rand.NewPCG(s.Seed, 99))
	policies := 4
	if !s.TenantsOnly {
		policies++ // the one that leaks
	}
	end := time.Now().Add(settleInstances)
	for _, sc := range s.schedulers {
		var p process
		var err error
		for {
			p, err = sc.inspect(ctx)
			if err == nil && p.Instances <= policies || time.Now().After(end) {
				break
			}
			s.createPods(ctx, dice) // a cycle that ended without a node is given up by the next one
			if !pauseFor(ctx, time.Second) {
				break
			}
		}
		if err != nil {
			s.result.Crashes++
			s.result.problem("%v", err)
			continue
		}
		s.result.Processes = append(s.result.Processes, p)
		if p.Instances > policies {
			s.result.LeakedInstances += p.Instances - policies
			s.result.problem("%s: %d instances, want at most %d", sc.name, p.Instances, policies)
		}
	}
	for end := time.Now().Add(settleInstances); s.history.waiting() > 0 && time.Now().Before(end); {
		if !pauseFor(ctx, 200*time.Millisecond) {
			break
		}
	}
	for _, sc := range s.schedulers {
		sc.binds.count(&s.result)
		for _, line := range readLog(sc.log, &s.result) {
			s.result.Crashes++
			s.result.problem("%s: %s", sc.name, line)
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.history.count(&s.result, s.sent)
	s.result.FaultsBy = maps.Clone(s.faults)
	for _, n := range s.faults {
		s.result.Faults += n
	}
}

// fault counts one that was injected.
func (s *soak) fault(what string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.faults[what]++
}

// broken ends the soak: the cluster itself failed.
func (s *soak) broken(err error) { s.cancel(err) }

// pause waits for a random time in seconds, and says whether ctx is still alive.
func pause(ctx context.Context, dice *rand.Rand, least, most float64) bool {
	return pauseFor(ctx, time.Duration((least+dice.Float64()*(most-least))*float64(time.Second)))
}

func pauseFor(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}
