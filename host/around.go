// SPDX-License-Identifier: Apache-2.0

package host

import (
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/berth-scheduler/berth/host/fleet"
	"github.com/berth-scheduler/berth/host/hold"
	"github.com/berth-scheduler/berth/host/policy"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/world"
)

// around is the scheduler as the rooms below need it: the world that its policies read, and the
// fleet that loads them.
type around struct{ h *Host }

var (
	_ world.Scheduler = around{}
	_ fleet.Scheduler = around{}
	_ hold.Scheduler  = around{}
)

// Leads says whether this process may write.
func (a around) Leads() bool { return a.h.leads() }

// Decides says whether this version is the one that decides for its policy.
func (a around) Decides(c *world.Client) bool {
	return slices.ContainsFunc(a.h.cycles.Active.Load().Entries, func(e *run.Entry) bool { return e.Version != nil && &e.Version.Client == c && !e.Suspend })
}

// Changed tells of something that a policy reads. A policy that asks for the event is asked
// which pods it helps; else all that it turned down are tried again.
func (a around) Changed(policy string, before, after any) {
	a.h.desk.ResourceChanged(policy, before, after)
}

// Wake has pods tried again, by namespace/name, if the policy matches them.
func (a around) Wake(policy, namespace string, pods []string) {
	a.h.desk.Waker.WakeNamed(policy, namespace, pods)
}

// Held are the first of the pods that wait in Permit for a policy under a name.
func (a around) Held(policy, name string, most int) []world.HeldPod {
	return a.h.holds.List(policy, name, most)
}

// CountHeld is how many pods wait in Permit for a policy under a name.
func (a around) CountHeld(policy, name string) int { return a.h.holds.Count(policy, name) }

// End ends the wait of a pod for a policy.
func (a around) End(policy string, pod types.UID, allow bool, reason string) {
	a.h.holds.Decide(pod, hold.Decision{Allow: allow, Policy: policy, Reason: reason})
}

// EndAll ends the waits of all pods that a policy holds under a name.
func (a around) EndAll(policy, name string, allow bool, reason string) {
	a.h.holds.DecideAll(name, hold.Decision{Allow: allow, Policy: policy, Reason: reason})
}

// Rejected notes which policy rejected a pod that waited in Permit. It may be called with
// a version's lock held, so the pod of a policy that is another one by now comes back elsewhere.
func (a around) Rejected(pod *v1.Pod, e *run.Entry) {
	if a.h.desk.Rejections.Add(pod, e) && !a.h.cycles.Active.Load().Has(e) {
		go a.h.desk.Activate([]*v1.Pod{pod})
	}
}

// Waits says whether pods wait for the first policies.
func (a around) Waits() bool { return !a.h.gate.isOpen() }

// Ready lets the pods go that wait for the first policies.
func (a around) Ready(why string) { a.h.openGate(why) }

// Swapped ends the holds of policies that have no say any more.
func (a around) Swapped(namespace string) { a.h.holds.Review(namespace) }

// TryAgain has the pods tried again that a policy turned down.
func (a around) TryAgain(policy, namespace string) {
	a.h.desk.Activate(a.h.desk.Rejections.OfPolicy(policy, namespace))
}

// TryOutdated leaves the pods alone that the new version has turned down meanwhile.
func (a around) TryOutdated(policy string) {
	a.h.desk.Activate(a.h.desk.Rejections.Outdated(policy, a.h.cycles.Active.Load()))
}

// TryPending has the pods tried again that have no node and that a policy may match.
func (a around) TryPending(p *policy.Policy, namespace string) {
	a.h.desk.Activate(slices.DeleteFunc(a.h.desk.Pending(namespace), func(pod *v1.Pod) bool {
		var ns *v1.Namespace // one that isn't known matches
		if a.h.namespaces != nil && p.SelectsNamespaces() {
			ns, _ = a.h.namespaces.Get(pod.Namespace)
		}
		return !p.Matches(pod.Spec.SchedulerName, pod, run.LabelsOf(ns))
	}))
}

// Unasked says why the scheduler's configuration keeps a policy from being asked.
func (a around) Unasked(p *policy.Policy, points [64]bool) (why string, never bool) {
	return a.h.unasked(p, points)
}

// OrdersQueue says whether the queue is ordered by keys that a policy gives.
func (a around) OrdersQueue() bool { return a.h.keys.enabled.Load() }

// Unmatched are the profiles that a policy doesn't match.
func (a around) Unmatched(p *policy.Policy) []string {
	a.h.mu.Lock()
	defer a.h.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(a.h.profiles), p.MatchesProfile)
}

// Weights is what a scoring policy's weight amounts to, by profile.
func (a around) Weights(p *policy.Policy) map[string]float64 { return a.h.effectiveWeights(p) }

// Forget drops what is kept for a policy that is gone.
func (a around) Forget(policy string) { a.h.forgetRates(policy) }
