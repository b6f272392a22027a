// SPDX-License-Identifier: Apache-2.0

package berthtest

import (
	"fmt"
	"slices"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/guest-sdk/berth"
)

// Action is something that the policy asked the scheduler to do.
type Action struct {
	Kind string         // "event"
	Pod  string         // UID of the call's pod; empty where there is none
	Keys map[string]any // the others, as in the ABI's table: "reason"
}

// Actions are those of a kind that the policy asked for, in order; of an empty
// kind all.
func (h *Host) Actions(kind berth.Action) []Action {
	var list []Action
	for _, a := range h.asked {
		if kind == "" || a.Kind == string(kind) {
			list = append(list, a)
		}
	}
	return list
}

// waitingPod is a pod that waits in Permit.
type waitingPod struct {
	pod   *PodBuilder
	node  string
	since int64
	hold  string // the name that HoldAs gave
}

// Waiting are the UIDs of the pods that wait in Permit: those for which the
// policy returned Wait, less those that it allowed or rejected since.
func (h *Host) Waiting() []string {
	var uids []string
	for _, w := range h.waiting {
		uids = append(uids, w.pod.uid)
	}
	return uids
}

// heldAs are the pods that wait under a name.
func (h *Host) heldAs(name string) []any {
	list := []any{}
	for _, w := range h.waiting {
		if w.hold == name {
			list = append(list, map[string]any{"uid": w.pod.uid, "namespace": w.pod.namespace, "name": w.pod.name, "node": w.node, "since_ns": w.since})
		}
	}
	return list
}

// texts is a map of texts as a tree.
func texts(m map[string]string) map[string]any {
	tree := map[string]any{}
	for k, v := range m {
		tree[k] = v
	}
	return tree
}

// carryOut keeps the actions of a call, and does what reads show: values are
// stored, pods stop waiting. As in the scheduler, those of an error are dropped.
func (h *Host) carryOut(q request, r response) {
	if r.verdict.Code == Error || r.next {
		return
	}
	list, _ := r.reply.Get(abi.IntentsKey)
	for i := range list.Len() {
		keys := list.At(i).Tree().(map[string]any)
		a := Action{Kind: keys["kind"].(string), Keys: keys}
		delete(keys, "kind")
		if q.who != nil {
			a.Pod = q.who.uid
		}
		h.asked = append(h.asked, a)
		switch a.Kind {
		case abi.IntentAllow, abi.IntentReject:
			h.endHolds(keys)
		case abi.IntentState:
			h.store(keys)
		}
	}
}

func (h *Host) store(keys map[string]any) {
	key := keys["key"].(string)
	if key == "" || len(key) > abi.MaxStateKeyBytes {
		h.logs = append(h.logs, fmt.Sprintf("error: action state: key: want 1 to %d bytes, got %d", abi.MaxStateKeyBytes, len(key)))
		return
	}
	if keys["value"] == nil {
		delete(h.world.storage, key)
		return
	}
	until := int64(0)
	if ttl, _ := keys["ttl_ns"].(int64); ttl > 0 {
		until = h.now + ttl
	}
	put(&h.world.storage, key, storedValue{keys["value"], until})
}

// endHolds does what an allow or a reject asks for: about one pod, or all of a name.
func (h *Host) endHolds(keys map[string]any) {
	if name, all := keys["hold"]; all {
		h.waiting = slices.DeleteFunc(h.waiting, func(w waitingPod) bool { return w.hold == name })
		return
	}
	h.stopWaiting(keys["pod"].(string))
}

func (h *Host) stopWaiting(uid string) {
	h.waiting = slices.DeleteFunc(h.waiting, func(w waitingPod) bool { return w.pod.uid == uid })
}

// settled says whether a call allows or rejects a pod.
func (h *Host) settled(r response, uid string) bool {
	list, _ := r.reply.Get(abi.IntentsKey)
	for i := range list.Len() {
		if pod, ok := list.At(i).Get("pod"); ok && pod.Text() == uid {
			return true
		}
	}
	return false
}
