// SPDX-License-Identifier: Apache-2.0

package host

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/component-helpers/scheduling/corev1"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/apis/scheduling"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/evictor"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/world"
)

// What an intent that evicts says about disruption budgets.
const (
	respectBudgets = "Respect"
	violateBudgets = "Violate"
)

// leave is what was asked about one victim.
type leave struct{ violate, reclaim bool }

// refusal is why the host doesn't evict what a policy asked for. The zero value is none.
type refusal struct {
	why       string
	protected []string // the namespaces of victims that disruption budgets protect
	node      string   // that an extender rejects
	temporary bool     // it can end without an event: see evictor.Victim.Uncounted
}

// victimsOf are the pods that intents evict or reclaim, each once. The error is a
// fault of the guest: a pod that isn't on the node. The refusal is what the host
// doesn't do for anyone: evict for a pod that mustn't preempt, evict a pod whose
// priority isn't lower, though a policy may reclaim what doesn't run the cluster,
// or, unless told to, violate a disruption budget or evict without checking them.
func victimsOf(e *evictor.Evictor, handle fwk.Handle, nodes fwk.NodeInfoLister, intents []guest.Intent, p *evictor.Preemption) (list []evictor.Victim, _ refusal, _ error) {
	asked, placed := map[types.UID]leave{}, world.PodFinder{Nodes: nodes}
	for _, in := range intents {
		if in.Kind != abi.IntentEvict && in.Kind != abi.IntentReclaim {
			continue
		}
		p.Reclaims = p.Reclaims || in.Kind == abi.IntentReclaim
		mode, _ := in.Value.Get("pdb")
		switch mode.Text() {
		case "", respectBudgets, violateBudgets:
		default:
			return nil, refusal{}, fmt.Errorf("%s: pdb: want %s or %s, got %q", in.Kind, respectBudgets, violateBudgets, mode.Text())
		}
		pods, _ := in.Value.Get("pods")
		for i := range pods.Len() {
			on, err := placed.Find(pods.At(i))
			if err != nil {
				return nil, refusal{}, fmt.Errorf("%s: %w", in.Kind, err)
			}
			pod := on.Pod.GetPod()
			l, known := asked[pod.UID]
			asked[pod.UID] = leave{l.violate || mode.Text() == violateBudgets, l.reclaim || in.Kind == abi.IntentReclaim}
			if known {
				continue
			}
			if list = append(list, evictor.Victim{Pod: pod, Node: on.Node.Node().Name}); len(list) > abi.MaxVictims {
				return nil, refusal{}, fmt.Errorf("%s: want at most %d pods, got more", in.Kind, abi.MaxVictims)
			}
		}
	}
	if len(list) == 0 {
		return nil, refusal{}, nil
	}
	if slices.ContainsFunc(p.Pods, neverPreempts) {
		return nil, refusal{why: "evict: want no victims for a pod with preemptionPolicy Never"}, nil
	}
	for _, v := range list {
		if n := corev1.PodPriority(v.Pod); n >= p.Priority && (!asked[v.Pod.UID].reclaim || n >= scheduling.SystemCriticalPriority) {
			why := fmt.Sprintf(": want a priority below %d, got %d", p.Priority, n)
			return nil, refusal{why: "evict: " + p.About(v.Pod, why, why)}, nil
		}
	}
	if f := handle.SharedInformerFactory(); f != nil {
		budgets, err := evictor.ListBudgets(f, list)
		if err != nil {
			return nil, refusal{why: "evict: list disruption budgets: " + err.Error()}, nil
		}
		e.Budget(f, budgets, list)
	}
	var r refusal
	for _, v := range list {
		if why := protection(p, v); why != "" && !asked[v.Pod.UID].violate {
			r.why, r.protected = cmp.Or(r.why, "evict: "+why), append(r.protected, v.Pod.Namespace)
			r.temporary = r.temporary || v.Uncounted
		}
	}
	if r.why != "" {
		return nil, r, nil
	}
	return list, r, nil
}

// permissionFor checks that a policy may still evict as its intents ask.
func permissionFor(c *world.Client, intents []guest.Intent) func() error {
	actions := slices.DeleteFunc([]string{abi.IntentEvict, abi.IntentReclaim}, func(action string) bool {
		return !slices.ContainsFunc(intents, func(in guest.Intent) bool { return in.Kind == action })
	})
	return func() error {
		if c.Off() { // one answer can name thousands of victims
			return errors.New("the policy was turned off or deleted")
		}
		return c.MayDo(actions...)
	}
}

// protection says how disruption budgets protect a victim, "" if they don't.
func protection(p *evictor.Preemption, v evictor.Victim) string {
	switch {
	case v.Unchecked:
		const why = " may be protected: its namespace has too many or too long PodDisruptionBudgets to check"
		return p.About(v.Pod, why, why)
	case v.Violates != "":
		return p.About(v.Pod, " is protected by PodDisruptionBudget "+v.Violates, " is protected by a PodDisruptionBudget")
	}
	return ""
}

// final says whether a policy that evicts wants nobody else asked where the host refuses.
func final(intents []guest.Intent) bool {
	return slices.ContainsFunc(intents, func(in guest.Intent) bool {
		last, _ := in.Value.Get("final")
		return (in.Kind == abi.IntentEvict || in.Kind == abi.IntentReclaim) && last.Bool()
	})
}

// remaining is the number of victims of the pod that haven't ended. After a
// restart they are known by their condition, which names the preemptor; as in
// DefaultPreemption any victim on the nominated node counts too. A nomination to
// a node that can't be had any more doesn't bind the pod.
func (q *postFilter) remaining(m fwk.NodeToStatusReader) int {
	nominated := q.pod.Status.NominatedNodeName
	if nominated != "" && m.Get(nominated).Code() == fwk.UnschedulableAndUnresolvable {
		return 0
	}
	reclaims := q.host.evictor.Reclaims(q.pod.UID) // it may have given up on victims that don't end
	n := q.remainingOf([]*v1.Pod{q.pod}, q.nodes)
	if n > 0 || nominated == "" || reclaims {
		return n
	}
	list, err := q.nodes.List()
	if err != nil {
		return 0
	}
	priority, suffix := corev1.PodPriority(q.pod), " "+string(q.pod.UID)
	for _, ni := range list {
		for _, p := range ni.GetPods() {
			pod := p.GetPod()
			if pod.DeletionTimestamp == nil {
				continue
			}
			lower := corev1.PodPriority(pod) < priority
			for _, c := range pod.Status.Conditions {
				if c.Type == v1.DisruptionTarget && c.Status == v1.ConditionTrue && c.Reason == v1.PodReasonPreemptionByScheduler &&
					(lower && ni.Node().Name == nominated || strings.HasSuffix(c.Message, suffix)) {
					n++
				}
			}
		}
	}
	return n
}

// remainingOf is the number of victims of pods that the snapshot still holds, as
// far as this process knows them.
func (b *Berth) remainingOf(pods []*v1.Pod, nodes fwk.NodeInfoLister) int {
	placed := world.PodFinder{Nodes: nodes}
	return b.host.evictor.Remaining(pods, func(node string, uid types.UID) *v1.Pod {
		if p := placed.On(node, uid).Pod; p != nil {
			return p.GetPod()
		}
		return nil
	})
}
