// SPDX-License-Identifier: Apache-2.0

package run

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	fwk "k8s.io/kube-scheduler/framework"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/answers"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/metrics"
)

// MaxChunk is the most nodes that one guest call looks at: a garbage collection of the
// scheduler may have to wait for the call.
const MaxChunk = 64

// Filter answers for one node. Most answers are known, which takes one look-up and no lock
// and, where the node is accepted, allocates nothing.
func (cs *CycleState) Filter(ni fwk.NodeInfo) *fwk.Status {
	slot, generation, resident := cs.World.Index.Find(ni)
	if resident && cs.whole.accepts(slot, generation) && !cs.sampling.has(slot) {
		cs.filtered.Add(slot)
		return nil
	}
	status := cs.filterByEach(ni, slot, generation, resident && !cs.Simulated() && !cs.changed)
	cs.reprieve.filtered(status)
	return status
}

// filterByEach goes through the policies, from the first that isn't known to accept the node.
func (cs *CycleState) filterByEach(ni fwk.NodeInfo, slot uint32, generation int64, resident bool) *fwk.Status {
	if status := cs.outside(ni); status != nil {
		return status
	}
	for _, cp := range cs.shunning {
		if cp.avoids.on(abi.Filter, ni) {
			cp.Unsettle()
			return cs.Refuse(cp, fwk.NewStatus(fwk.Unschedulable, cp.aboutUnseen(cs.Pod, ni.Node().Name, avoidedReason)))
		}
	}
	cs.filtered.Add(slot)
	audited := resident && cs.sampling.has(slot)
	from, known := cs.joint.from(slot, generation)
	if !resident || audited {
		from = 0
	}
	var status *fwk.Status
	for i := min(from, cs.apart); i < len(cs.Policies) && status == nil; i++ {
		cp := cs.Policies[i]
		if cp.Blocked != nil {
			return cs.Refuse(cp, cp.Blocked.Clone())
		}
		if cp.skip || !cp.filters || i < from && cp.known.row != nil {
			continue
		}
		if resident && cp.rejected == nil {
			n, ok := cp.known.verdict(slot, generation)
			if ok && audited {
				cp.sample(&cs.Scene, slot, ni)
			}
			if ok && n == 0 {
				continue
			}
		}
		if status = cs.filterBy(i, ni, slot, resident); status != nil {
			cp.ended.Add(1)
		}
	}
	if !known && resident && cs.joint != nil {
		cs.join(slot, generation)
	}
	return status
}

// Rejects says whether Filter is known to reject a node, for which it would ask no policy.
func (cs *CycleState) Rejects(ni fwk.NodeInfo) bool {
	slot, generation, resident := cs.World.Index.Find(ni)
	if !resident || cs.changed {
		return false
	}
	from, _ := cs.joint.from(slot, generation)
	for _, cp := range cs.Policies[min(from, cs.apart):] {
		if cp.skip || !cp.filters {
			continue
		}
		if cp.known.row == nil {
			return false
		}
		if n, ok := cp.known.row.Verdict(slot, generation); !ok || n != 0 {
			return ok
		}
	}
	return false
}

// filterBy is one policy's answer for one node that it doesn't accept, or that
// it must be asked about.
func (cs *CycleState) filterBy(i int, ni fwk.NodeInfo, slot uint32, resident bool) *fwk.Status {
	cp := cs.Policies[i]
	verdict, f := cs.Part(i).filter(ni, slot, resident)
	if f != nil {
		return cmp.Or(cp.OnFault(abi.Filter, f), cs.ignoring(cp, ni, f))
	}
	switch {
	case verdict.Code == abi.Success:
		return nil
	case verdict.Code != abi.Error:
		if cs.Group == 0 && cp.refused.Load() { // once is enough, of thousands of nodes
			return Status(verdict)
		}
		cp.refused.Store(true)
		return cs.Refuse(cp, Status(verdict))
	case cp.ForgivesError(abi.Filter, verdict):
		return cs.ignoring(cp, ni, nil)
	}
	return Status(verdict)
}

// filter is one policy's verdict for one node. What isn't resident, a modified
// copy or a node in a state that AddPod or RemovePod changed, is asked anew.
func (x Part) filter(ni fwk.NodeInfo, slot uint32, resident bool) (guest.Verdict, *guest.Fault) {
	cp := x.Cp
	if cp.rejected != nil {
		cp.askedAt(abi.Filter).Add(1)
		return *cp.rejected, nil
	}
	if f := cp.failed.Load(); f != nil { // also where its answer is known
		return guest.Verdict{}, f
	}
	if !resident {
		t := x.talk(abi.Filter)
		defer t.end()
		cp.askedAt(abi.Filter).Add(1)
		return t.filterScratch(ni)
	}
	var verdict guest.Verdict
	known := func() bool {
		n, ok := cp.known.verdict(slot, ni.GetGeneration())
		verdict = cp.bounded(cp.known.verdicts.At(n))
		return ok
	}
	if known() || cp.refreshed(slot, ni) && known() {
		return verdict, nil
	}
	f := x.byNode(abi.Filter, cp.known.row != nil && cp.outlook.with(slot) == nil, known, func(t *Talk) (err error) {
		verdict, err = t.filterChunk(slot, ni)
		return err
	})
	return verdict, f
}

// refreshed brings the view of a node up to date if the memo has an older answer about it, which
// may then hold again.
func (cp *CyclePolicy) refreshed(slot uint32, ni fwk.NodeInfo) bool {
	if cp.known.row == nil || !cp.known.row.Has(slot) {
		return false
	}
	cp.views.refresh(slot, ni)
	return true
}

// goAlong is how many nodes are looked at, for each that a chunk has room for, to
// find those that go along: those of most may be known.
const goAlong = 4

// pick fills pending with a node and those that go along in its call: they will
// be asked for next, being behind it in the list, or left by PreFilter.
func (t *Talk) pick(slot uint32, ni fwk.NodeInfo) {
	c, cp, x := t.scene, t.Cp, &t.scene.World.Index
	t.pending = append(t.pending[:0], pendingNode{slot: slot, node: ni})
	want := cp.chunk.of(cp)
	take := func(s uint32, other fwk.NodeInfo) {
		if s != slot && len(t.pending) < want && cp.lacks(s, other) {
			t.pending = append(t.pending, pendingNode{slot: s, node: other})
		}
	}
	switch look := (want - 1) * goAlong; {
	case c.Order != nil:
		for ; len(t.pending) < want && look > 0; look-- {
			if next := int(cp.next.Add(1)); next <= len(c.Order) {
				take(x.At(c.Order[next-1]))
			}
		}
	case cp.known.looked > 0 && want > 1:
		for _, n := range cp.outlook.from(t.pending[0], cp, x) {
			take(n.slot, n.node)
		}
	default:
		for s, other := range x.Behind(slot, look) {
			if len(t.pending) == want {
				break
			}
			take(s, other)
		}
	}
}

// filterChunk evaluates a node and those that go along. It returns the node's
// verdict.
func (t *Talk) filterChunk(slot uint32, ni fwk.NodeInfo) (guest.Verdict, error) {
	t.pick(slot, ni)
	var verdict guest.Verdict
	err := t.askPending(func(n pendingNode) {
		if n.node == ni { // of the others it is said when they are asked for
			verdict = t.Cp.unseen(t.scene.Pod, ni)
		}
	})
	if err != nil {
		return guest.Verdict{}, err
	}
	for j, n := range t.pending {
		if said := t.Cp.keepVerdict(n.slot, t.refBuf[j].Version(), &t.Result, j); n.node == ni {
			verdict = said
		}
	}
	t.Cp.chunk.grow(len(t.pending), 2)
	return verdict, nil
}

// askPending asks about as many pending nodes as one call has room for. These stay pending. A
// node whose view misleads is handed to unseen instead; if that is the first, none is asked about.
func (t *Talk) askPending(unseen func(pendingNode)) error {
	t.refBuf = t.refBuf[:0]
	seen := t.pending[:0]
	for j, n := range t.pending {
		ref, misleads, err := t.show(n.slot, n.node)
		if err != nil {
			return err
		}
		if misleads {
			unseen(n)
		} else {
			seen, t.refBuf = append(seen, n), append(t.refBuf, ref)
		}
		if misleads && j == 0 || t.inst.Enough() {
			break
		}
	}
	if t.pending = seen; len(seen) == 0 {
		return nil
	}
	return t.succeeds(&guest.Call{Nodes: t.refBuf})
}

// succeeds makes a call that the policy must not refuse as a whole.
func (t *Talk) succeeds(call *guest.Call) error {
	if err := t.callAbout(call); err != nil {
		return err
	}
	if t.Result.Code != abi.Success {
		return guest.Wrong("%w", t.Cp.callRefused(t.Result.Verdict))
	}
	return nil
}

// keepVerdict keeps what a call said of a node: over cycles, unless the pod is
// to hear other reasons, the policy failed, or it asked for something that has to
// be done each time.
func (cp *CyclePolicy) keepVerdict(slot uint32, view uint64, r *guest.Result, j int) guest.Verdict {
	said, whole := cp.bound(r.Verdicts[j])
	n, ok := cp.known.verdicts.Number(said, cp.Name)
	cp.known.keepVerdict(slot, view, n, ok && whole && said.Code != abi.Error && len(r.Intents) == 0, r.Static)
	return cp.known.verdicts.At(n) // the scheduler keeps it for each node, and said has texts of its own
}

// filterScratch evaluates a node info that isn't the snapshot's, or a state
// that AddPod or RemovePod changed: nothing of it is kept.
func (t *Talk) filterScratch(ni fwk.NodeInfo) (guest.Verdict, *guest.Fault) {
	if f := t.enter(); f != nil {
		return guest.Verdict{}, f
	}
	var ref guest.NodeRef
	var misleads bool
	err := t.try()
	if err == nil {
		err = t.encodeInTime(func() (err error) {
			ref, misleads, err = t.show(noSlot, ni)
			return err
		})
	}
	if misleads {
		return t.Cp.unseen(t.scene.Pod, ni), nil
	}
	if err == nil {
		t.refBuf = append(t.refBuf[:0], ref)
		err = t.succeeds(&guest.Call{Nodes: t.refBuf})
	}
	if err != nil {
		return guest.Verdict{}, t.charge(err)
	}
	return t.Cp.shared(t.Result.Verdicts[0]), nil
}

// shared is a verdict as it may be kept for each node: bounded, and with the texts of equal ones.
func (cp *CyclePolicy) shared(said guest.Verdict) guest.Verdict {
	n, _ := cp.known.verdicts.Number(cp.bounded(said), cp.Name)
	return cp.known.verdicts.At(n)
}

const (
	unseenReason  = "the node's data exceeds the policy's limit of 1 MiB"
	avoidedReason = "the policy fails on pods of another namespace on the node"
)

// unseen is the verdict for a node whose view misleads: it has many times the pods that
// it may run, or those of a neighbour. An error would end the attempt of every pod.
func (cp *CyclePolicy) unseen(pod *v1.Pod, ni fwk.NodeInfo) guest.Verdict {
	cp.Version.hidden(nil, "node "+ni.Node().Name)
	reason := unseenReason
	if cp.avoids.on(abi.Filter, ni) {
		reason = avoidedReason
	}
	if cp.ForgivesError(abi.Filter, guest.Verdict{Code: abi.Error, Reasons: []string{abi.Filter.String() + ": " + reason}}) {
		return guest.Verdict{}
	}
	return guest.Verdict{Code: abi.Unschedulable, Reasons: []string{cp.aboutUnseen(pod, ni.Node().Name, reason)}}
}

// maxUnseenNamed is how many such nodes a policy's reasons name in an attempt: each is an entry of its
// own in the pod's event. These reasons are the host's, so limits.reasons doesn't count them.
const maxUnseenNamed = 8

// aboutUnseen is a reason that names the node, if it is among the first that can't be shown. Nodes
// come in another order in each attempt, so those that the pod's condition names go first: the
// scheduler patches the pod whenever the message changes.
func (cp *CyclePolicy) aboutUnseen(pod *v1.Pod, node, reason string) string {
	cp.reasonsMu.Lock()
	defer cp.reasonsMu.Unlock()
	if cp.named == nil && pod != nil {
		cp.named = cp.namedBefore(pod)
	}
	if !slices.Contains(cp.named, node) {
		if len(cp.named) == maxUnseenNamed {
			return cp.Name + ": " + reason
		}
		cp.named = append(cp.named, node)
	}
	return cp.Name + ": node " + node + ": " + reason
}

// namedBefore are the nodes that aboutUnseen named in the pod's last attempt.
func (cp *CyclePolicy) namedBefore(pod *v1.Pod) (nodes []string) {
	_, scheduled := podutil.GetPodCondition(&pod.Status, v1.PodScheduled)
	if scheduled == nil {
		return nil
	}
	for entry := range strings.SplitSeq(scheduled.Message, " "+cp.Name+": node ") {
		node, reason, _ := strings.Cut(entry, ": ")
		ours := strings.HasPrefix(reason, unseenReason) || strings.HasPrefix(reason, avoidedReason)
		if ours && len(nodes) < maxUnseenNamed && !strings.Contains(node, " ") && !slices.Contains(nodes, node) {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// bounded replaces the reasons of a verdict for which the policy has given too
// many different ones in this cycle. Reasons count, not lists of them: a policy
// may give any of a few reasons together.
func (cp *CyclePolicy) bounded(v guest.Verdict) guest.Verdict {
	v, _ = cp.bound(v)
	return v
}

// bound is bounded, and whole says that nothing was replaced.
func (cp *CyclePolicy) bound(v guest.Verdict) (_ guest.Verdict, whole bool) {
	if v.Code == abi.Success {
		return v, true
	}
	cp.reasonsMu.Lock()
	defer cp.reasonsMu.Unlock()
	kept := 0
	for _, r := range v.Reasons {
		if !slices.Contains(cp.reasons, r) {
			if len(cp.reasons) == int(cp.Policy.Limits.Reasons) {
				if !cp.silenced { // once an attempt
					cp.silenced = true
					cp.Version.Over(metrics.LimitReasons)
				}
				continue
			}
			cp.reasons = append(cp.reasons, r)
		}
		kept++
	}
	if kept == len(v.Reasons) {
		return v, true
	}
	reasons := make([]string, 0, kept+1)
	for _, r := range v.Reasons {
		if slices.Contains(cp.reasons, r) {
			reasons = append(reasons, r)
		}
	}
	v.Reasons = append(reasons, cp.Name+": "+answers.OtherReasons)
	return v, false
}

// callRefused is the error of a call that the guest answered with a code of
// its own where the verdicts were wanted.
func (cp *CyclePolicy) callRefused(v guest.Verdict) error {
	if len(v.Reasons) > 0 { // they name the policy, as the error will
		return fmt.Errorf("the call ended with %s: %s", v.Code, strings.TrimPrefix(v.Reasons[0], cp.Name+": "))
	}
	return fmt.Errorf("the call ended with %s", v.Code)
}
