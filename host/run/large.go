// SPDX-License-Identifier: Apache-2.0

package run

import (
	"errors"
	"time"

	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/pace"
	"github.com/berth-scheduler/berth/host/world"
)

// A large pod brings the fuel to read it into each call, and there may be a call for each node.
// Nobody else is scheduled meanwhile. So a policy's calls about the nodes of such pods may take LargeTime in one
// attempt, and in the long run LargeShare of the time for each namespace. The same holds for any pod
// while preemption is simulated, which takes calls for each pod that might be evicted.
const (
	LargeTime  = 5 * time.Second
	LargeShare = 0.1
)

// ordinaryView is how long any pod may take for a node, and for each guest.PaidView of it. That doesn't count:
// large pods that are quick to look at come as fast as others, and none pays for what others put on nodes.
// Preemption shows a node again for each of its pods, and gets it once per call.
const ordinaryView = 20 * time.Microsecond

// ordinaryEncoding is about what a node's view takes without its pods.
const ordinaryEncoding = ordinaryView / 4

var (
	errLarge = errors.New("large pods or preemptions of the namespace have taken too much time for now")
	errSlow  = errors.New("the nodes of this attempt have taken too much time")
)

// tooSlow says whether a policy has had LargeTime for one pod, on all instances together. Each call has its fuel,
// and by failing in chunks a module gets a call for each node. The namespace has no share: all pods may be so slow.
func (cp *CyclePolicy) tooSlow() bool { return time.Duration(cp.slow.Load()) > LargeTime }

// countChores adds what happened between calls, which may be for each node, too. That includes new instances.
func (t *Talk) countChores() {
	if t.inst != nil {
		t.chores += t.inst.Chores()
	}
	if t.chores > ordinaryView {
		t.Cp.slow.Add(int64(t.chores))
	}
	t.chores = 0
}

// largePods is the time that a session has taken for them.
type largePods struct {
	pace.Shares
	attempt attemptID // the last one that was let in
	took    time.Duration
}

func newLargePods() largePods {
	return largePods{Shares: pace.Shares{Most: LargeTime, Share: LargeShare}}
}

// account is whose time a call takes. Each policy has its own for its dry runs, or it could
// use up that of pods which it doesn't match.
func (s *session) account(c *world.Scene) *largePods {
	searcher := c.World.Searcher.Load()
	if searcher == nil {
		return &s.large
	}
	if s.searches[*searcher] == nil {
		s.searches[*searcher] = new(newLargePods())
	}
	return s.searches[*searcher]
}

// attemptID is that of a pod group, or else of a pod's cycle.
type attemptID struct{ group, cycle uint64 }

func attemptOf(c *world.Scene) attemptID {
	if c.Group == 0 {
		return attemptID{cycle: c.ID}
	}
	return attemptID{group: c.Group}
}

// admits says whether there is time for a call. The share is looked at only as an attempt begins: else many
// pods would each get a part of the time that they need, and none would be placed.
func (l *largePods) admits(c *world.Scene) bool {
	if id := attemptOf(c); id != l.attempt {
		if l.Spent(c.Pod.Namespace) {
			return false
		}
		l.attempt, l.took = id, 0
	}
	return l.took <= l.Most
}

// OutOfTime is the status of preemption for the cycle's pod if a policy has had no time for it, else nil. wait is
// until there is time for another attempt, or 0 if that wouldn't help.
func (cs *CycleState) OutOfTime() (_ *fwk.Status, wait time.Duration) {
	for i := 0; cs != nil && i < len(cs.Policies); i++ {
		if f := cs.Policies[i].failed.Load(); f != nil && f.Strict {
			return cs.Policies[i].OnFault(f.Point, f), f.Wait
		}
	}
	return nil, 0
}

// outOfTime ends the policy's part in the attempt.
func (t *Talk) outOfTime(f *guest.Fault) *guest.Fault {
	f.Strict = t.preempts // without the policy, pods would be evicted from a node that it rejects
	return t.fail(f)
}

// openMemo finds a cycle's answers. For a large pod that takes time, also if the policy is never asked.
func (cp *CyclePolicy) openMemo(c *world.Scene, shown *views, likely *row) {
	if !c.Heavy {
		cp.memo.open(&cp.known, c, shown, likely, true)
		return
	}
	s, begun := cp.lock(), time.Now()
	defer s.unlock()
	account := s.account(c)
	cp.memo.open(&cp.known, c, shown, likely, account.admits(c))
	account.Took(c.Pod.Namespace, begun, max(time.Since(begun)-ordinaryView, 0))
}

// encodeInTime makes the views for a call. In preemption that is most of the time: a node is encoded anew for each pod that leaves it.
func (t *Talk) encodeInTime(encode func() error) error {
	if !t.trying {
		return encode()
	}
	return t.inTime(ordinaryEncoding, encode)
}

// inTime does work that is repeated for many nodes, if there is time for it. What it takes
// up to free doesn't count. For an ordinary pod that preempts nobody there is always time.
func (t *Talk) inTime(free time.Duration, work func() error) error {
	if !t.trying && !t.inst.LargePod() && !t.scene.Heavy {
		return work()
	}
	account := t.account(t.scene)
	if !account.admits(t.scene) {
		f := guest.Unfit(errLarge)
		if account.attempt != attemptOf(t.scene) { // else it was let in, and would take too long again
			f.Wait = account.OwnWait(t.scene.Pod.Namespace, time.Now())
		}
		return t.outOfTime(f)
	}
	defer account.spent(t.scene.Pod.Namespace, time.Now(), free)
	return work()
}

// spent counts work that has just ended.
func (l *largePods) spent(namespace string, begun time.Time, free time.Duration) {
	took := max(time.Since(begun)-free, 0)
	l.took += took
	l.Took(namespace, begun, took)
}
