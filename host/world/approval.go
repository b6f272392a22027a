// SPDX-License-Identifier: Apache-2.0

package world

import (
	"cmp"
	"errors"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/fuel"
	"github.com/berth-scheduler/berth/host/guest"
)

// MaxWaiting is how many pods that wait a policy is shown at once: of that many
// with the longest names a record holds 0.8 MB. Labels aren't shown, which have no
// limit in number: what a policy looks for it has in the names of its holds.
const MaxWaiting = 1000

// waitingUnits is more than an entry of them costs.
const waitingUnits = 9000

// HeldPod is a pod that waits in Permit.
type HeldPod struct {
	Pod   *v1.Pod
	Node  string
	Since time.Time
}

// readWaiting lists the pods that the policy holds under a name, by how long they
// wait: as many as the call pays for.
func readWaiting(r *Reading) readAnswer {
	if r.Client.Orphaned() {
		return readAnswer{tree: []any{}}
	}
	if !r.enterAny() {
		return tooLarge
	}
	most := int(min(MaxWaiting, r.purse.Left()/(fuel.Look+waitingUnits)))
	list := r.World.scheduler.Held(r.Client.Name, r.whole(), most)
	r.cut = r.cut || len(list) == most && most < MaxWaiting
	if err := r.pay(len(list), fuel.Look); err != nil {
		return r.broken(err)
	}
	slices.SortFunc(list, func(a, b HeldPod) int {
		return cmp.Or(a.Since.Compare(b.Since), cmp.Compare(a.Pod.Namespace, b.Pod.Namespace), cmp.Compare(a.Pod.Name, b.Pod.Name))
	})
	tree := make([]any, len(list))
	for i, w := range list {
		tree[i] = map[string]any{
			"uid": string(w.Pod.UID), "namespace": w.Pod.Namespace, "name": w.Pod.Name, "node": w.Node, "since_ns": w.Since.UnixNano(),
		}
	}
	return readAnswer{tree: tree}
}

func readHeld(r *Reading) readAnswer {
	if r.Client.Orphaned() {
		return readAnswer{tree: 0}
	}
	return readAnswer{tree: r.World.scheduler.CountHeld(r.Client.Name, r.whole())}
}

// checkHeld wants one pod named, or all of a name.
func checkHeld(_ *Asking, v abi.Value) error {
	_, one := v.Get("pod")
	_, all := v.Get("hold")
	if one == all {
		return errors.New("want either pod or hold")
	}
	return nil
}

func allow(a *Asking, v abi.Value) { a.endWait(v, true, "") }

func reject(a *Asking, v abi.Value) {
	why, _ := v.Get("reason")
	a.endWait(v, false, a.Client.Name+": "+cmp.Or(guest.Said(why.Text()), "rejected while it waited"))
}

// endWait ends the policy's hold on a pod, or all of a name. What a version that doesn't
// decide any more says outside of the scheduling cycle, maybe long after the swap, doesn't count.
func (a *Asking) endWait(v abi.Value, allow bool, reason string) {
	if a.Outside && !a.World.scheduler.Decides(a.Client) {
		return
	}
	if name, all := v.Get("hold"); all {
		a.World.scheduler.EndAll(a.Client.Name, name.Text(), allow, reason)
		return
	}
	uid, _ := v.Get("pod")
	a.World.scheduler.End(a.Client.Name, types.UID(uid.Text()), allow, reason)
}
