// SPDX-License-Identifier: Apache-2.0

package berth

import (
	"slices"

	"github.com/berth-scheduler/berth/abi"
)

// Action is a kind of what a policy asks the scheduler to do after a call. List
// the actions that the plugin may ask for in Policy.Actions. Those that need a
// permission must also be allowed in policy.yaml. A plugin may ask in PreEnqueue,
// QueueingHint, PreFilter, PostFilter, PreScore, and from Reserve to PostBind.
type Action string

// Kinds of actions.
const (
	ActionActivate Action = abi.IntentActivate // Activate; needs a permission
	ActionAllow    Action = abi.IntentAllow    // Allow, AllowAll
	ActionReject   Action = abi.IntentReject   // Reject, RejectAll
	ActionEvent    Action = abi.IntentEvent    // RecordEvent; needs a permission
	ActionMetric   Action = abi.IntentMetric   // Count, Gauge
	ActionStore    Action = abi.IntentState    // Store, Forget
	ActionPatch    Action = abi.IntentPatch    // PatchLabels, PatchAnnotations and their like; needs a permission
	ActionBind     Action = abi.IntentBind     // BindPod; needs a permission
	ActionEvict    Action = abi.IntentEvict    // victims of a Nomination, Evict; needs a permission
	ActionReclaim  Action = abi.IntentReclaim  // victims of a Nomination of AnyPriority; needs a permission
)

// action writes what is asked for into a map.
type action struct {
	keys  int
	write func(o *object)
}

// ask adds an action to the call's answer. It has that many keys, kind included;
// write writes all of them.
//
//go:noinline
func (c *Cycle) ask(kind Action, keys int, write func(o *object)) {
	if !slices.Contains(c.guest.policy.Actions, kind) {
		panic("berth: the policy asks for the action " + string(kind) + " without declaring it: add it to Policy.Actions")
	}
	if !takesActions(c.point) {
		panic("berth: actions can't be asked for in " + pointName(c.point))
	}
	if len(c.reply.actions) == abi.MaxIntents {
		panic("berth: too many actions in one call")
	}
	c.reply.actions = append(c.reply.actions, action{keys, write})
	c.finish = writeReply
}

// takesActions is abi.TakesIntents in fewer bytes.
func takesActions(p abi.Point) bool {
	const points = 1<<abi.PreEnqueue | 1<<abi.QueueingHint | 1<<abi.PreFilter | 1<<abi.PostFilter | 1<<abi.PreScore |
		1<<abi.Reserve | 1<<abi.Unreserve | 1<<abi.Permit | 1<<abi.PreBind | 1<<abi.Bind | 1<<abi.PostBind |
		1<<abi.PodGroupPostFilter
	return points>>p&1 == 1
}

// Activate tries rejected pods again, by "namespace/name".
func (c *Cycle) Activate(pods ...string) {
	pods = slices.Clone(pods)
	c.ask(ActionActivate, 2, func(o *object) {
		o.text("kind", abi.IntentActivate)
		o.strings("pods", pods)
	})
}

// Allow ends this policy's hold on a pod that waits in Permit, by UID.
// Use AllowAll for many: the default fuel of a call pays for only about 100 of these.
func (c *Cycle) Allow(uid string) {
	c.ask(ActionAllow, 2, func(o *object) {
		o.text("kind", abi.IntentAllow)
		o.text("pod", uid)
	})
}

// Reject rejects a pod that waits in Permit and that this policy holds. The
// reason is constant text.
func (c *Cycle) Reject(uid, reason string) {
	c.ask(ActionReject, 3, func(o *object) {
		o.text("kind", abi.IntentReject)
		o.text("pod", uid)
		o.text("reason", reason)
	})
}

// AllowAll is Allow for all pods that this policy holds by now under a name, which
// HoldAs gave.
func (c *Cycle) AllowAll(name string) {
	c.ask(ActionAllow, 2, func(o *object) {
		o.text("hold", name)
		o.text("kind", abi.IntentAllow)
	})
}

// RejectAll is Reject for all pods that this policy holds by now under a name,
// which HoldAs gave.
func (c *Cycle) RejectAll(name, reason string) {
	c.ask(ActionReject, 3, func(o *object) {
		o.text("hold", name)
		o.text("kind", abi.IntentReject)
		o.text("reason", reason)
	})
}

// Types of events.
const (
	EventNormal  = "Normal"
	EventWarning = "Warning"
)

// RecordEvent writes a Kubernetes event about the call's pod. The kind is EventNormal
// or EventWarning, the reason one word in CamelCase.
func (c *Cycle) RecordEvent(kind, reason, message string) {
	c.ask(ActionEvent, 4, func(o *object) {
		o.text("kind", abi.IntentEvent)
		o.text("message", cut(message, abi.MaxReasonBytes))
		o.text("reason", reason)
		o.text("type", kind)
	})
}

// Count counts a metric of the policy's own up. The name is in snake_case.
// Don't build the name from a pod's data: names beyond abi.MaxMetrics are dropped.
func (c *Cycle) Count(name string, delta float64) {
	c.ask(ActionMetric, 3, func(o *object) {
		o.w.Float(o.cell("add"), delta)
		o.text("kind", abi.IntentMetric)
		o.text("name", name)
	})
}

// Gauge sets a metric of the policy's own.
func (c *Cycle) Gauge(name string, value float64) {
	c.ask(ActionMetric, 3, func(o *object) {
		o.text("kind", abi.IntentMetric)
		o.text("name", name)
		o.w.Float(o.cell("set"), value)
	})
}

// Store puts a value into the policy's storage, which outlives the call, the
// instance and the version of the policy; Stored reads it, from the next call on.
// The value is a Time, a Duration, or a tree of bool, int, int64, float64, string,
// []string, []any and map[string]any, which mustn't change before the call ends.
// It is deleted after ttl, or with 0 when the policy is. If the key is empty or longer than
// abi.MaxStateKeyBytes, the scheduler logs an error and stores nothing.
func (c *Cycle) Store(key string, value any, ttl Duration) {
	switch v := value.(type) {
	case Time:
		value = int64(v)
	case Duration:
		value = int64(v)
	}
	c.ask(ActionStore, 4, func(o *object) {
		o.text("key", key)
		o.text("kind", abi.IntentState)
		o.w.Int(o.cell("ttl_ns"), int64(ttl))
		if err := o.w.Tree(o.cell("value"), value); err != nil {
			panic("berth: Store \"" + key + "\": " + err.Error())
		}
	})
}

// Forget deletes what Store stored.
func (c *Cycle) Forget(key string) {
	c.ask(ActionStore, 3, func(o *object) {
		o.text("key", key)
		o.text("kind", abi.IntentState)
		o.w.Null(o.cell("value"))
	})
}

// PatchLabels sets labels of the pod, key after value, before it is bound: in
// Reserve or PreBind. docs/limits.md has the limits on their number and size.
func (c *Cycle) PatchLabels(pairs ...string) { c.patch("labels", pairsOf(pairs)) }

// PatchAnnotations is PatchLabels for annotations. NodePod.Annotation shows those of
// Reserve at once, also while the pod waits.
func (c *Cycle) PatchAnnotations(pairs ...string) { c.patch("annotations", pairsOf(pairs)) }

// RemoveLabels removes labels of the pod before it is bound: in Reserve or PreBind.
func (c *Cycle) RemoveLabels(keys ...string) { c.patch("labels", removed(keys)) }

// RemoveAnnotations is RemoveLabels for annotations.
func (c *Cycle) RemoveAnnotations(keys ...string) { c.patch("annotations", removed(keys)) }

// BindPod binds the pod to the node, in Bind, and adds annotations to it, key
// after value. Return nil with it. Keys of kubernetes.io and k8s.io fail the attempt: patch these in PreBind.
func (c *Cycle) BindPod(annotations ...string) {
	if c.point != abi.Bind {
		panic("berth: BindPod in " + pointName(c.point) + ": want it in bind")
	}
	pairs := pairsOf(annotations)
	c.ask(ActionBind, 2, func(o *object) {
		writePairs(o.w, o.cell("annotations"), pairs)
		o.text("kind", abi.IntentBind)
	})
}

func (c *Cycle) patch(what string, pairs []pair) {
	if c.point != abi.Reserve && c.point != abi.PreBind {
		panic("berth: a patch in " + pointName(c.point) + ": want it in reserve or pre_bind")
	}
	c.ask(ActionPatch, 2, func(o *object) {
		if what == "annotations" {
			writePairs(o.w, o.cell(what), pairs)
		}
		o.text("kind", abi.IntentPatch)
		if what == "labels" {
			writePairs(o.w, o.cell(what), pairs)
		}
	})
}

// pair is an entry of a map of texts.
type pair struct {
	key, value string
	remove     bool // null in place of the value
}

func pairsOf(list []string) []pair {
	if len(list)%2 != 0 {
		panic("berth: want pairs of a key and a value, got a key without one")
	}
	var pairs []pair
	for i := 0; i < len(list); i += 2 {
		pairs = putPair(pairs, pair{key: list[i], value: list[i+1]})
	}
	return pairs
}

func removed(keys []string) (pairs []pair) {
	for _, k := range keys {
		pairs = putPair(pairs, pair{key: k, remove: true})
	}
	return pairs
}

// putPair keeps pairs in ascending order of their keys, each once.
func putPair(pairs []pair, p pair) []pair {
	at := 0
	for at < len(pairs) && pairs[at].key < p.key {
		at++
	}
	if at < len(pairs) && pairs[at].key == p.key {
		pairs[at] = p
		return pairs
	}
	pairs = append(pairs, pair{})
	copy(pairs[at+1:], pairs[at:])
	pairs[at] = p
	return pairs
}

func writePairs(w *abi.ValueWriter, cell int, pairs []pair) {
	o := newObject(w, cell, len(pairs))
	for _, p := range pairs {
		if at := o.cell(p.key); !p.remove {
			w.String(at, p.value)
		}
	}
}
