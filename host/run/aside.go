// SPDX-License-Identifier: Apache-2.0

package run

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"
	basemetrics "k8s.io/component-base/metrics"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/intern"
	"github.com/berth-scheduler/berth/host/metrics"
	"github.com/berth-scheduler/berth/host/pace"
	"github.com/berth-scheduler/berth/host/view"
	"github.com/berth-scheduler/berth/host/world"
)

// AsideFuel is the most that a call beside the cycles may use: some of them hold up
// everyone who wants the queue.
const AsideFuel = 2_000_000

// All calls under the queue's lock may take LockBurst together, and in the long run
// LockShare of the time. Each policy that was asked there lately has an equal part of both,
// so that none uses up another's.
const (
	LockBurst = time.Millisecond
	LockShare = 0.25
)

// The queue doesn't wait for a policy for slowPause after one of these calls took SlowAnswer, or failed.
const (
	SlowAnswer = 2 * time.Millisecond
	slowPause  = time.Minute
)

// aside asks a version at the points that the queue asks at, on an instance of its own: with
// that of the cycles, which calls Activate and nominates, they could deadlock.
type aside struct {
	v    *Version
	Wait *fwk.Status // of a pod until its answer is there, which comes late
	late lazyCounter // such answers

	mu       sync.Mutex // one call at a time
	session  asideSession
	isolated asideSession     // for the namespaces of apart, which get late answers only
	apart    expiring[string] // their pods ended the instance of session: see isolationTime
}

// both are the sessions that the lock guards.
func (a *aside) both() [2]*asideSession { return [2]*asideSession{&a.session, &a.isolated} }

// of is the session for a namespace. The second one has no instance if nobody needs it.
func (a *aside) of(namespace string, now time.Time) *asideSession {
	if a.apart.has(namespace, now) {
		return &a.isolated
	}
	if a.isolated.Inst != nil && len(a.apart.all(now)) == 0 {
		a.isolated.drop()
	}
	return &a.session
}

// asideSession is the instance for these points, and what calls of it need. It holds no views
// of nodes and no cycle state. It is made when it is first needed, and anew after a fault.
type asideSession struct {
	v         *Version
	Inst      *guest.Instance
	strings   *intern.Table
	encoder   *view.Encoder
	podBuf    []byte
	calls     int
	namespace string    // of the last call's pod
	users     users     // of Inst
	started   time.Time // of Inst
	reading   world.Reading
	result    guest.Result
	closed    bool
	budget    pace.Budget // of LockBurst, in seconds
	Slow      time.Time   // until then the queue doesn't wait for answers

	Restarts restarts
}

// CountLate counts an answer that the queue doesn't wait for.
func (a *aside) CountLate() {
	a.late.add(1, func() basemetrics.CounterMetric { return metrics.Limits.WithLabelValues(a.v.Name, metrics.LimitQueue) })
}

// UsesAside says whether a version has any of the points.
func (v *Version) UsesAside() bool {
	return v.has(func(r *rule) bool { return r.queue })
}

// blocksQueue says whether the queue waits for answers of a version.
func (v *Version) blocksQueue() bool {
	return v.Points[abi.PreEnqueue] || v.Points[abi.QueueKey] || v.Points[abi.SignPod]
}

// live makes sure that there is an instance to call for a namespace.
func (s *asideSession) live(namespace string) error {
	if s.closed {
		return fmt.Errorf("the version is closed")
	}
	if s.Inst != nil && !s.Inst.Dead() && !s.strings.Crowded() {
		return nil
	}
	done, err := s.Restarts.begin(namespace)
	if err != nil {
		return err
	}
	defer done()
	s.drop()
	v := s.v
	metrics.Instances.WithLabelValues(v.Name).Inc()
	s.strings = intern.ForMemory(int64(v.Policy.Limits.Memory))
	s.encoder = view.NewEncoder(s.strings, v.Desc.Reads)
	inst, err := v.startInstance(context.Background(), guest.Options{
		Strings: s.strings, Budgets: guest.Budgets{Call: AsideFuel}, Log: v.logFor(&s.namespace), Dropped: v.dropped, Read: s.reading.Read,
	})
	if err != nil {
		return err
	}
	s.Inst, s.calls, s.users, s.started = inst, 0, users{}, v.World.Clock()
	return nil
}

// floodPause is how long an instance that others use is safe from the strings of one namespace: with
// it goes what the policy remembers about everybody's pods. It ends, since honest namespaces fill
// tables, too, only slowly.
const floodPause = 10 * time.Minute

var errFlood = errors.New("the pods of the namespace have too many different labels and other texts for now")

// ofHints owns the strings that a guest interns in queueing_hint. They may be of anybody's event, so the
// namespace of the pod that waits mustn't pay for them. No namespace has a dot.
const ofHints = "queue.hints"

// A namespace may have a third of the table, and hints a sixth. Together they don't crowd it.
const namespaceParts, hintParts = 3, 6

// floods says whether a call isn't made, so that it doesn't crowd the table.
func (s *asideSession) floods(p abi.Point, pod *v1.Pod) bool {
	if !s.users.several || s.v.World.Clock().Sub(s.started) >= floodPause {
		return false
	}
	return p == abi.QueueingHint && s.strings.Floods(ofHints, hintParts, 0, 0) ||
		s.strings.Floods(s.namespace, namespaceParts, 2*view.Entries(pod), view.TextBytes(pod)) // a key and a value
}

// Warm makes the instance ready before it is needed.
func (a *aside) Warm() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.session.tidy("")
}

// ready says whether the instance can be asked at once, which is under the queue's
// lock: nothing has to be started or tidied first, and there is time left.
func (s *asideSession) ready(now time.Time, policies int) bool {
	if s.Inst == nil || s.Inst.Dead() || s.strings.Crowded() || s.calls >= 2*s.gcEvery() || now.Before(s.Slow) {
		return false
	}
	n := float64(max(policies, 1))
	return !s.budget.Spent(now, LockBurst.Seconds()/n, LockShare/n)
}

// gcEvery is after how many calls the guest may collect its garbage, for which a pod has to wait.
func (s *asideSession) gcEvery() int {
	if s.Inst.Litters() {
		return gcEvery / 32
	}
	return gcEvery
}

// pay notes how long a call took that the queue waited for, and whether it failed, which takes longer than
// an answer.
func (s *asideSession) pay(now time.Time, took time.Duration, failed bool) {
	s.budget.Used += took.Seconds()
	if took >= SlowAnswer || failed {
		s.Slow = now.Add(slowPause)
	}
}

// Worn says whether half of the time is used in which instances may be started in place of
// those that faulted.
func (a *aside) Worn() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.session.Restarts.HalfUsed(time.Now())
}

// tidy makes sure that there is an instance, without much garbage.
func (s *asideSession) tidy(namespace string) error {
	if err := s.live(namespace); err != nil {
		return err
	}
	if s.calls < s.gcEvery() {
		return nil
	}
	s.calls = 0
	if err := s.Inst.GC(); err != nil {
		s.v.Log("", abi.LogError, "gc: "+err.Error())
		return s.live(namespace)
	}
	return nil
}

// ask makes one call about a pod and hands the result, which is the instance's
// own, to use. The error is a *guest.Fault, or says why there is no answer.
func (s *asideSession) ask(p abi.Point, pod *v1.Pod, arg []byte, use func(r *guest.Result)) error {
	s.calls++
	s.namespace = world.NamespaceOf(pod)
	if s.Restarts.served = s.namespace; p == abi.QueueingHint {
		s.Restarts.served += "/hints" // somebody else's event may be to blame, which mustn't close the gate
	}
	if s.Restarts.Spent(s.Restarts.served) {
		return noRestart()
	}
	if err := view.Fits(pod); err != nil {
		return guest.Unfit(err)
	}
	if s.users.add(s.namespace); s.floods(p, pod) {
		return guest.Unfit(errFlood)
	}
	record, err := s.encoder.Pod(s.podBuf[:0], pod)
	if err != nil {
		return guest.Unfit(err)
	}
	s.podBuf = record
	if err := s.Inst.SetPod(record); err != nil {
		return err
	}
	s.reading.Begin(world.Reading{World: s.v.World, Client: &s.v.Client, Point: p, Pod: pod, Inst: s.Inst})
	defer s.reading.Begin(world.Reading{}) // or an idle policy would keep the pod
	call := guest.Call{Point: p, Arg: arg}
	if !s.v.Desc.Pure {
		call.Now = s.v.World.Clock().UnixNano()
	}
	if _, err := s.v.invoke(s.Inst, pod, s.namespace, &call, &s.result); err != nil {
		return err
	}
	use(&s.result)
	return nil
}

// ask is that of a session. A namespace whose pod ends an instance is isolated if others pay for it. In a
// hint somebody else's event may be to blame.
func (a *aside) ask(s *asideSession, p abi.Point, pod *v1.Pod, arg []byte, use func(r *guest.Result)) error {
	err := s.ask(p, pod, arg, use)
	if err != nil && s.Inst.Dead() && p != abi.QueueingHint && (s.Restarts.costOthers(&s.users) || s == &a.isolated) {
		s.v.isolate(&a.apart, s.namespace, s.v.World.Clock())
	}
	return err
}

// AskAside asks a version about a pod at a point beside the cycles and accounts for
// what goes wrong. It takes as long as the policy may take, so it isn't called under
// the queue's lock. The caller has retained the version.
func (v *Version) AskAside(p abi.Point, pod *v1.Pod, arg []byte, use func(r *guest.Result)) *guest.Fault {
	a := &v.Aside
	a.mu.Lock()
	namespace := world.NamespaceOf(pod)
	s := a.of(namespace, v.World.Clock())
	err := s.tidy(namespace)
	if err == nil {
		err = a.ask(s, p, pod, arg, use)
	}
	if errors.Is(err, view.ErrStringsFull) { // by other pods: a new instance has room
		if err = s.tidy(namespace); err == nil {
			err = a.ask(s, p, pod, arg, use)
		}
	}
	a.mu.Unlock()
	return v.answered(p, pod, err)
}

// AtOnce takes the instance for a call that the queue waits for, and ask is AskAside with that instance. It
// must be called once. It is nil if the call could hold up the queue, which is no fault of anybody's.
// policies is how many share the time.
func (v *Version) AtOnce(policies int, p abi.Point, pod *v1.Pod) (ask func(use func(r *guest.Result)) *guest.Fault) {
	a := &v.Aside
	if Heavy(pod) || !a.mu.TryLock() {
		return nil
	}
	if a.apart.has(pod.Namespace, v.World.Clock()) || !a.session.ready(time.Now(), policies) {
		a.mu.Unlock()
		return nil
	}
	return func(use func(r *guest.Result)) *guest.Fault {
		begun := time.Now()
		err := a.ask(&a.session, p, pod, nil, use)
		now := time.Now()
		a.session.pay(now, now.Sub(begun), err != nil && !guest.IsUnfit(err))
		a.mu.Unlock()
		return v.answered(p, pod, err)
	}
}

// answered accounts for the outcome of a call.
func (v *Version) answered(p abi.Point, pod *v1.Pod, err error) *guest.Fault {
	if err == nil {
		v.Health.okOf(p, world.NamespaceOf(pod), v.World.Clock())
		v.worked(p)
		return nil
	}
	f, own := v.fault(p, pod, err)
	if own {
		v.FaultedAt(p, f, pod)
	}
	return f
}

// HeavyEntries is how many labels and the like a pod may have to be looked at under
// the queue's lock.
const HeavyEntries = 1024

// HeavyText is how many bytes they may have. New strings are copied into the table and into the
// guest, whose memory may have to grow for them.
const HeavyText = 64 << 10

// Heavy says whether a pod has so much in it that to show it takes long.
func Heavy(pod *v1.Pod) bool {
	return view.Entries(pod) > HeavyEntries || view.TextBytes(pod) > HeavyText
}

// GiveBack releases a version where others wait, as under the queue's lock: what it costs to
// close the last instance isn't paid there.
func (v *Version) GiveBack() {
	if v.Refs.Add(-1) > 0 {
		return
	}
	v.World.Closing.Go(v.end)
}

// close ends the instance for good.
func (a *aside) close() {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, s := range a.both() {
		s.closed = true
		s.drop()
	}
}

// drop ends the instance and forgets what may be large.
func (s *asideSession) drop() {
	if s.Inst != nil {
		_ = s.Inst.Close()
	}
	s.Inst, s.strings, s.encoder, s.podBuf, s.result, s.reading = nil, nil, nil, nil, guest.Result{}, world.Reading{}
}
