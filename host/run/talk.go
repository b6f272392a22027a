// SPDX-License-Identifier: Apache-2.0

package run

import (
	"errors"
	"fmt"
	"time"

	v1 "k8s.io/api/core/v1"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/view"
	"github.com/berth-scheduler/berth/host/world"
)

// Part is a policy's part in one state of a cycle. AddPod and RemovePod change copies of it.
type Part struct {
	Cp    *CyclePolicy
	scene *world.Scene
	state *uint32     // handle of what the policy keeps for the cycle; 0 is nothing
	owned *bool       // *state was made for this copy
	moves world.Moves // by AddPod and RemovePod, if a policy counts pods

	preempts bool // see CycleState
}

// Talk is how one policy is asked at one point of a cycle. It has the policy's own
// instance until end: nobody else can call that meanwhile.
type Talk struct {
	*session
	Part
	turn     *turn // nil on a worker
	point    abi.Point
	lost     bool                     // the state is gone, which a point that is only told of something gets to know
	counted  time.Time                // when it began, if that counts for a group's attempt
	trying   bool                     // the calls count as time for preemption
	former   *former                  // the instance that the state is in, if that isn't the one of new cycles
	proposed []fwk.ProposedAssignment // by the placement that is being scored
	intake   *world.Intake            // by the conversation, if this is a step of one
}

// talk waits for the policy's instance.
func (x Part) talk(p abi.Point) *Talk { return x.with(x.Cp.lock(), p) }

// with is talk for who has the session.
func (x Part) with(s *session, p abi.Point) *Talk {
	s = x.session(s, p)
	turn := x.Cp.turn(s)
	s.talking = Talk{session: s, Part: x, turn: turn, point: p, former: s.visit(turn.gen)}
	if x.Cp.inGroup != nil && x.Cp.binding.Load() == nil {
		s.talking.counted = time.Now()
	}
	return &s.talking
}

// end gives the instance back.
func (t *Talk) end() {
	if t.countChores(); t.inst != nil {
		t.inst.EndTurn()
	}
	if !t.counted.IsZero() {
		took := time.Since(t.counted)
		t.Cp.inGroup.took(t.point, took)
		t.countOff(took)
	}
	if t.former != nil {
		t.former.swap(t.session)
	}
	if t.reading.Client != nil {
		t.reading.Begin(world.Reading{}) // or an idle policy would keep the pods that it has looked through
	}
	clear(t.nodes)
	t.nodes = t.nodes[:0]
	t.dismiss(false)
	s := t.session
	s.talking = Talk{}
	s.unlock()
}

// ask asks the policy if it has the point, as say does, and is what the pod gets for it. An
// error of say is a fault of the policy.
func (x Part) ask(p abi.Point, say func(t *Talk) (*fwk.Status, error)) *fwk.Status {
	if !x.Cp.Asked(p) {
		return nil
	}
	if f := x.Cp.failed.Load(); f != nil && !Rules[p].told { // without waiting for the instance
		return x.Cp.OnFault(p, f)
	}
	t := x.talk(p)
	defer t.end()
	if t.counted.IsZero() && t.abandons() { // in a group's attempt, enter has the fault
		if t.World.Closed.Load() {
			return fwk.AsStatus(ErrClosed)
		}
		t.Log(x.scene.Pod.Namespace, abi.LogWarning, p.String()+" is left out: the policy is off, and its last calls took too long")
		return nil
	}
	f := t.overran()
	if f == nil {
		f = t.enter()
	}
	if f == nil {
		status, err := say(t)
		if err == nil {
			return status
		}
		f = t.fail(err)
	}
	return x.Cp.OnFault(p, f)
}

// byNode is ask for Filter and Score, which the framework calls for many nodes at once. chunk asks
// about a node and those that go along, unless known says that somebody was quicker.
//
// If the policy's instance is busy and anywhere allows it, a worker answers. A fault there costs only
// the worker: faults are charged as if there were one instance.
func (x Part) byNode(p abi.Point, anywhere bool, known func() bool, chunk func(t *Talk) error) *guest.Fault {
	cp := x.Cp
	s := cp.tryLock()
	if s == nil {
		if f := cp.failed.Load(); f != nil {
			return f
		}
		if anywhere && x.onWorker(p, chunk) {
			cp.askedAt(p).Add(1)
			return nil
		}
		s = cp.lock()
	}
	t := x.with(s, p)
	defer t.end()
	if known() {
		return nil
	}
	cp.askedAt(p).Add(1)
	for {
		if f := t.enter(); f != nil {
			return f
		}
		switch err := chunk(t); {
		case err == nil:
			return nil
		case errors.Is(err, errStarved):
			cp.alone.Store(true)
		case len(t.pending) > 1: // one of the others may be to blame
			if cp.alone.Store(true); t.blameChunk(err) == nil {
				t.note(err)
			}
		case p == abi.Filter: // the next node may do
			return t.charge(err)
		default:
			return t.fail(err)
		}
	}
}

// onWorker says whether a worker has answered. A policy that may keep a state for the cycle has none.
func (x Part) onWorker(p abi.Point, chunk func(t *Talk) error) bool {
	v := x.Cp.Version
	if v.keepsState() || x.Cp.tooSlow() {
		return false
	}
	w := v.pool.take(v, x.scene)
	if w == nil {
		return false
	}
	if w.inst.LargePod() { // its time is kept by one session
		v.pool.give(w)
		return false
	}
	w.nodes = w.nodes[:0]
	err := chunk(&Talk{session: &w.session, Part: x, point: p})
	if err != nil && !errors.Is(err, errStarved) { // which leaves the instance as it was
		v.pool.lose(w)
		return false
	}
	v.pool.give(w)
	return err == nil
}

// Blame charges the policy with what went wrong between two calls.
func (x Part) Blame(p abi.Point, err error) *guest.Fault {
	t := x.talk(p)
	defer t.end()
	return t.fail(err)
}

// enter makes ready for calls: if there is no fault, there is a live instance that knows
// the pod.
func (t *Talk) enter() *guest.Fault {
	cp, told := t.Cp, Rules[t.point].told
	if f := cp.failed.Load(); f != nil && !told {
		return f
	}
	if !Rules[t.point].Outside && t.World.Closed.Load() { // the cycle's states may be freed, on which the policy would crash
		return cp.giveUp(&guest.Fault{Cause: guest.LostState, Point: t.point, Strict: true, Err: ErrClosed})
	}
	if !t.counted.IsZero() && t.abandons() {
		return t.offFault()
	}
	if t.countChores(); Rules[t.point].perNode && cp.tooSlow() {
		return t.outOfTime(guest.Unfit(errSlow))
	}
	namespace := world.NamespaceOf(t.scene.About())
	if !t.turn.started {
		t.turn.started = true
		if !Rules[t.point].Outside {
			if err := t.startCycle(t.scene.Group, namespace); err != nil {
				return t.fail(err)
			}
		}
	}
	if err := t.live(namespace); err != nil {
		return t.fail(err)
	}
	switch {
	case !Rules[t.point].Outside && cp.group.died(t.session): // later the group's cycle may be over
		return t.lose()
	case t.gen == t.turn.gen:
	case !t.turn.states:
		t.turn.gen = t.gen // what is set from here on is in this instance
	case told:
		t.lost = true
	default:
		return t.lose()
	}
	var err error
	t.trying = t.preempts                                                                   // never on a worker
	if (t.scene.Heavy || t.trying) && t.podCycle != t.scene.ID && !Rules[t.point].Outside { // a group's pods take turns
		err = t.inTime(ordinaryView, func() error { return t.setPod(t.scene) })
	} else {
		err = t.setPod(t.scene)
	}
	if err != nil {
		return t.fail(err)
	}
	return nil
}

// call makes one call in the cycle. The answer is in Result.
func (t *Talk) call(call *guest.Call) error {
	c, cp := t.scene, t.Cp
	call.Point, call.Cycle, call.Group, call.Pods, call.Listed = t.point, c.ID, cp.group.handle(t.session), len(c.Pods), c.Listed
	if t.lost {
		call.Lost = *t.state != 0
	} else {
		call.State = *t.state
	}
	if !t.Desc.Pure { // else it has no clock, and can't read
		call.Now, call.Total = c.Now.UnixNano(), c.Nodes
		next := world.Reading{World: c.World, Client: &t.Client, Point: t.point, Pod: c.Pod, Inst: t.inst, Proposed: t.proposed, Kept: t.intake, Withheld: cp.withheld}
		if !Rules[t.point].Outside {
			next.Scene = c
		}
		t.reading.Begin(next)
	}
	if err := t.invokeInTime(call); err != nil {
		return err
	}
	t.meters.answered(t.point, t.Result.Verdicts, cp.known.row != nil)
	if t.Result.Next {
		t.turn.states = true // a conversation dies with the instance, and ends with the cycle
	}
	if s := t.Result.State; s != 0 && Rules[t.point].sets {
		*t.state, t.turn.states = s, true
		t.users.states[t.turn] = stateOwner{world.NamespaceOf(c.About()), t.inst.PodBytes() + len(c.Pods)*guest.PaidView}
		if Rules[t.point].needs {
			t.keep()
		}
	}
	return nil
}

// invokeInTime is invoke for a call of a cycle, within the limits of large.go.
func (t *Talk) invokeInTime(call *guest.Call) error {
	if len(call.Nodes) == 0 || !Rules[t.point].perNode {
		_, err := t.invokeNow(call)
		return err
	}
	if t.countChores(); t.turn != nil && t.Cp.tooSlow() {
		return t.outOfTime(guest.Unfit(errSlow))
	}
	free := func() time.Duration {
		if t.trying { // the same node comes for each of its pods
			return ordinaryView
		}
		return ordinaryView * time.Duration(len(call.Nodes)+(call.ViewBytes()+len(call.Arg))/guest.PaidView)
	}
	if t.inst.LargePod() || t.trying {
		return t.inTime(free(), func() error {
			_, err := t.invokeNow(call)
			return err
		})
	}
	took, err := t.invokeNow(call)
	if took > ordinaryView { // seldom
		t.Cp.slow.Add(int64(max(took-free(), 0)))
	}
	return err
}

func (t *Talk) invokeNow(call *guest.Call) (time.Duration, error) {
	return t.invoke(t.inst, t.scene.Pod, world.NamespaceOf(t.scene.About()), call, &t.Result)
}

// invoke calls the policy, and does what its answer asks for. Every call that decides anything
// comes here: of cycles and of the queue, on any instance.
func (v *Version) invoke(inst *guest.Instance, pod *v1.Pod, namespace string, call *guest.Call, r *guest.Result) (took time.Duration, _ error) {
	if call.Owner = namespace; call.Point == abi.QueueingHint {
		call.Owner = ofHints
	}
	start := time.Since(v.meters.made) // which reads one clock; Now reads two
	err := inst.Call(call, r)
	took = time.Since(v.meters.made) - start
	v.meters.called(call.Point, took, inst.LastFuel())
	if err != nil || len(r.Intents) == 0 {
		return took, err
	}
	asks := world.Asking{World: v.World, Client: &v.Client, Point: call.Point, Pod: pod, Namespace: namespace, Outside: Rules[call.Point].Outside}
	return took, asks.CarryOut(r)
}

// InPhases asks about nodes in several calls: one to begin, the nodes in chunks, and one
// to end. It is over with the first answer that isn't success. took looks at the answer of
// each call before it, with the nodes that the call was about.
func (t *Talk) InPhases(nodes []fwk.NodeInfo, arg []byte, took func(part []fwk.NodeInfo) error) error {
	ask := func(call *guest.Call, part []fwk.NodeInfo) (done bool, err error) {
		if err = t.callAbout(call); err == nil && t.Result.Code == abi.Success && took != nil {
			err = took(part)
		}
		if err != nil && len(part) > 1 {
			if f := t.blameChunk(err); f != nil {
				err = t.Cp.giveUp(f)
			}
		}
		return err != nil || t.Result.Code != abi.Success, err
	}
	if done, err := ask(&guest.Call{Phase: abi.Begin, Arg: arg}, nil); done {
		return err
	}
	for first := true; len(nodes) > 0; first = false {
		next := nodes
		if first || t.Cp.alone.Load() { // an endless loop shows at the first node, where blameChunk doesn't excuse it
			next = nodes[:1]
		}
		refs, err := t.refs(next)
		if err != nil {
			return err
		}
		if done, err := ask(&guest.Call{Phase: abi.Chunk, Nodes: refs}, nodes[:len(refs)]); done {
			return err
		}
		nodes = nodes[len(refs):]
	}
	_, err := ask(&guest.Call{Phase: abi.End}, nil)
	return err
}

// refs are the views of nodes of the snapshot: of as many as are enough for one call.
func (t *Talk) refs(nodes []fwk.NodeInfo) ([]guest.NodeRef, error) {
	t.refBuf = t.refBuf[:0]
	for _, ni := range nodes {
		slot, ok := t.scene.World.Index.SlotOf(ni)
		if !ok {
			return nil, fmt.Errorf("node %q is not in the snapshot", ni.Node().Name)
		}
		ref, _, err := t.show(slot, ni)
		if err != nil {
			return nil, err
		}
		if t.refBuf = append(t.refBuf, ref); len(t.refBuf) == MaxChunk || t.inst.Enough() {
			break
		}
	}
	return t.refBuf, nil
}

// keep has the instance live on beyond the scheduling cycle, for the state that it holds.
func (t *Talk) keep() {
	if t.turn.keeps == nil {
		t.turn.keeps = t.kept
		*t.turn.keeps++
	}
}

// setMoved makes the cycle's pod the one that calls are about as it is in a state that
// AddPod and RemovePod changed: with the counts of pods there.
func (t *Talk) setMoved() error {
	if len(t.moves) == 0 || len(t.Counts) == 0 {
		return nil
	}
	t.podCycle = 0 // the next call wants the pod as it is
	return t.inTime(ordinaryView, func() error { return t.shown.setMoved(t.inst, t.scene, t.moves, t.Counts) })
}

// change tells a policy of a pod that is taken to be on a node, or to have left it. What
// it keeps for the cycle is copied before the first change.
func (t *Talk) change(pod fwk.PodInfo, ni fwk.NodeInfo) (*fwk.Status, error) {
	if err := t.try(); err != nil {
		return nil, err
	}
	if *t.state != 0 && !*t.owned {
		var handle uint32
		err := t.inTime(ordinaryView, func() (err error) {
			handle, err = t.inst.CloneState(*t.state)
			return err
		})
		if err != nil {
			return nil, err
		}
		if handle == 0 {
			return nil, &guest.Fault{Cause: guest.LostState, Err: fmt.Errorf("state_clone: want the handle of a copy, got none")}
		}
		*t.state, *t.owned = handle, true
	}
	var other []byte
	var ref guest.NodeRef
	if err := t.encodeInTime(func() (err error) {
		if other, err = t.shown.otherPod(t.other(t.scene, pod, ni)); err == nil {
			ref, _, err = t.show(noSlot, ni)
		}
		return err
	}); err != nil {
		return nil, err
	}
	t.refBuf = append(t.refBuf[:0], ref)
	if err := t.call(&guest.Call{Nodes: t.refBuf, Arg: other}); err != nil {
		t.nodes = append(t.nodes, view.Sketch(ni.Node(), nil, []fwk.PodInfo{pod})) // it was shown, too
		return nil, err
	}
	said := t.Result.Verdict // the framework keeps it for each node, and logs and joins the errors
	if said.Code == abi.Error {
		said.Reasons = said.Reasons[:min(len(said.Reasons), 1)]
	}
	t.Result.Verdict = t.Cp.shared(said)
	return t.Judge(), nil
}

// About asks about the node that the pod was given: ni, or with nil the copy.
func (t *Talk) About(ni fwk.NodeInfo) (*fwk.Status, error) {
	slot := noSlot
	if ni == nil {
		ni = t.scene.Node.Info()
	} else if own, ok := t.scene.SlotOf(ni); ok {
		slot = own
	}
	ref, _, err := t.show(slot, ni)
	if err != nil {
		return nil, err
	}
	t.refBuf = append(t.refBuf[:0], ref)
	if err := t.call(&guest.Call{Nodes: t.refBuf}); err != nil {
		return nil, err
	}
	return t.Judge(), nil
}

// show puts the view of a node into the instance, and says whether it misleads. Filter and Score
// aren't asked about such a node. With noSlot the node isn't as the snapshot has it.
func (t *Talk) show(slot uint32, ni fwk.NodeInfo) (ref guest.NodeRef, misleads bool, err error) {
	c, p, avoids := t.scene, t.point, t.Cp.avoids
	resident, anyway, avoided := slot != noSlot, p != abi.Filter && p != abi.Score, avoids.on(p, ni)
	if avoided && !anyway {
		return ref, true, nil
	}
	if !resident && !anyway && c.Simulated() { // the group's next pod needs the view again
		slot, resident = c.World.Index.SlotOf(ni)
	}
	if Rules[p].Outside {
		slot = c.Slot
	} else if !resident {
		slot, _ = c.World.Index.Slot(ni.Node().Name)
	}
	t.nodes = append(t.nodes, ni)
	switch {
	case avoided:
		ref, err = t.shown.partial(t.inst, slot, avoids.from(p, ni))
		return ref, true, err
	case resident:
		return t.shown.resident(t.inst, slot, ni, c.Group, anyway)
	}
	searches := c.Absent != nil // a group's search also reserves each member for each pod that it puts back
	return t.shown.scratch(t.inst, slot, ni, searches || p == abi.AddPod || p == abi.RemovePod || p == abi.Filter && !c.Simulated())
}
