// SPDX-License-Identifier: Apache-2.0

package run

import (
	"context"
	"errors"
	"fmt"
	"time"

	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/answers"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/metrics"
	"github.com/berth-scheduler/berth/host/pace"
	"github.com/berth-scheduler/berth/host/world"
)

// session is a version's instance for cycles, and what calls of it need. Whoever has it got it
// from version.lock, and nobody else has it until unlock.
type session struct {
	*Version

	inst       *guest.Instance
	gen        uint64 // of inst; cycle states of another generation are lost
	age        int    // cycles of inst
	podCycle   uint64 // cycle whose pod is in inst
	Result     guest.Result
	talking    Talk          // that is under way
	reading    world.Reading // of the call that is under way
	refBuf     []guest.NodeRef
	pending    []pendingNode
	nodes      []fwk.NodeInfo // that were shown in the talk that is under way
	cycles     int
	trialCalls int       // see try
	shown      *views    // what inst was shown
	kept       *int      // cycles past Reserve whose states inst holds, unless it was lost
	formers    []*former // instances for such cycles alone
	group      uint64    // that the version last began a cycle of; 0 if that was of a pod by itself
	users      users     // of inst
	culprit    string    // the namespace whose pod ended the last instance
	closed     bool
	chores     time.Duration // of starts and of instances that are gone; see countChores
	restarts   restarts
	large      largePods
	searches   map[string]*largePods // by the policy that asks for dry runs
	epochs     epochs
}

// anyNamespace is the culprit if no namespace is to blame: all pods that have lost states are tried again.
const anyNamespace = "any namespace"

// newSession makes one without an instance. Generations count from first.
func newSession(v *Version, shown *views, memoised bool, first uint64) session {
	shown.records = records{meters: v.meters, memory: int64(v.Policy.Limits.Memory), memoised: memoised, versions: new(answers.Versions)}
	return session{
		Version: v, gen: first, shown: shown, kept: new(int), users: newUsers(), restarts: newRestarts(), epochs: newEpochs(),
		large: newLargePods(), searches: map[string]*largePods{},
	}
}

// both are the sessions that the lock guards.
func (s *session) both() [2]*session { return [2]*session{&s.own, &s.isolated} }

// vacate gives back the instance and its views.
func (s *session) vacate() {
	if s.inst == nil {
		return
	}
	_ = s.inst.Close()
	s.gen++ // states died with it
	s.restarts.excused = false
	s.shown.rest(s.Desc.Reads)
	s.inst, s.Result, s.reading = nil, guest.Result{}, world.Reading{}
	s.refBuf, s.pending, s.nodes = nil, nil, nil
}

// lock waits for the version's own instance.
func (v *Version) lock() *session {
	v.mu.Lock()
	return &v.own
}

// tryLock is lock if nobody has it, else nil.
func (v *Version) tryLock() *session {
	if !v.mu.TryLock() {
		return nil
	}
	return &v.own
}

// pendingNode is a node of the chunk that is being evaluated.
type pendingNode struct {
	slot uint32
	node fwk.NodeInfo
	pos  int // among the nodes that are scored
}

// newInstance makes the instance of a version, configured. In place of another one
// it begins with an empty intern table; after a rest the table is there, and new.
func (s *session) newInstance(ctx context.Context) error {
	if s.closed {
		return errors.New("the version is closed")
	}
	table := s.shown.table()
	if s.inst != nil || table == nil {
		table = s.shown.begin(s.Desc.Reads)
	}
	if s.inst != nil {
		s.chores += s.inst.Chores()
		_ = s.inst.Close()
		s.inst = nil
	}
	s.podCycle, s.age, s.users = 0, 0, newUsers()
	s.gen++
	begun := time.Now()
	inst, err := s.startInstance(ctx, guest.Options{
		Strings: table,
		Log:     s.logFor(&s.restarts.served),
		Dropped: s.dropped,
		Read:    s.reading.Read,
	})
	if s.chores += time.Since(begun); err != nil {
		return err
	}
	if s.inst = inst; s == &s.own {
		s.Resting.Store(false)
	}
	return nil
}

// memory is what the instances of both sessions take, in bytes.
func (s *session) memory() (sum uint64) {
	for _, s := range s.both() {
		if s.inst != nil {
			sum += s.inst.Bytes()
		}
	}
	return sum
}

// An instance in place of one that faulted is started while a pod waits for it. That
// may take RestartBurst for the namespace whose pods make it fail, and in the long run this
// share of the time: a Go guest takes 5 ms, but one that means harm, seconds.
const (
	RestartBurst = 3 * time.Second
	restartShare = 0.05
)

// restarts are the starts of such instances.
type restarts struct {
	pace.Shares
	served  string // the namespace that the last instance worked for
	excused bool   // the last instance was ended for memory, which is no namespace's doing
}

func newRestarts() restarts {
	return restarts{Shares: pace.Shares{Most: RestartBurst, Share: restartShare}}
}

// begin is called before an instance is started for a namespace, and done after it. The error says
// that there is no time left.
func (r *restarts) begin(namespace string) (done func(), _ error) {
	begun, culprit := time.Now(), r.served
	switch {
	case r.excused:
		r.excused = false
		return func() {}, nil
	case r.Wait(namespace, begun) == 0:
		return func() { r.TookSince(culprit, begun) }, nil
	case r.Spent(namespace):
		return nil, noRestart()
	}
	return nil, guest.Unfit(errRestartsOfOthers)
}

// errRestartsOfOthers is left to the failure policy. If pods were tried again, a policy that is to be ignored could stop them all.
var errRestartsOfOthers = errors.New("restarts for other namespaces have taken too much time for now")

// costOthers says whether other namespaces pay if an instance ends: they have used it, or the time that all have is running out.
func (r *restarts) costOthers(u *users) bool { return u.several || r.HalfUsed(time.Now()) }

// noRestart is the fault of a namespace that has no time left for that. It gets no instance that was
// started for others either: it would end that one, too.
func noRestart() error {
	return &guest.Fault{Cause: guest.Fuel, Err: fmt.Errorf("want instances in place of faulty ones started within %v, got more", RestartBurst)}
}

// live makes sure that there is an instance to call for a namespace.
func (s *session) live(namespace string) error {
	if s.inst == nil || s.inst.Dead() {
		if s == &s.own && s.Resting.Load() { // no fault is the cause
			defer s.Resting.Store(false) // not earlier, or the next pod would wait for this start in its attempt
		} else {
			metrics.Instances.WithLabelValues(s.Name).Inc()
			done, err := s.restarts.begin(namespace)
			if err != nil {
				return err
			}
			defer done()
		}
		if err := s.newInstance(context.Background()); err != nil {
			return err
		}
	}
	s.restarts.served = namespace
	s.users.add(namespace)
	return nil
}

// startCycle does what belongs between cycles. No epoch begins within a pod group, whose
// states live till its end. An instance that cycles past Reserve need goes on for these alone.
func (s *session) startCycle(group uint64, namespace string) error {
	if s.restarts.Spent(namespace) {
		return noRestart()
	}
	if group == 0 || s.group != group {
		s.group = group
		s.age++
		s.endIsolation()
		if err := s.renew(namespace); err != nil {
			return err
		}
	}
	if err := s.live(namespace); err != nil {
		return err
	}
	s.shown.dropFrom(s.inst)
	s.cycles++
	if s.cycles >= gcEvery || s.inst.Litters() {
		s.cycles = 0
		if err := s.inst.GC(); err != nil { // this pod isn't to blame, and a new instance has no garbage
			s.Log("", abi.LogError, "gc: "+err.Error())
			s.NoteFault(InCycles, "last fault: the module crashed in gc and was restarted; the log has the cause")
			if !s.blameStates(HeavyText, "") {
				s.culprit = anyNamespace
			}
			return s.live(namespace)
		}
	}
	return nil
}

// setPod makes the cycle's pod the one that calls are about; a group's own points
// have none.
func (s *session) setPod(c *world.Scene) error {
	if s.podCycle == c.ID {
		return nil
	}
	if c.Pod == nil {
		s.podCycle = c.ID
		return s.inst.SetPod(nil)
	}
	if err := s.shown.setPod(s.inst, c); err != nil {
		return err
	}
	s.podCycle = c.ID
	return nil
}
