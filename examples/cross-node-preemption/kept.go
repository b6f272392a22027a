// SPDX-License-Identifier: Apache-2.0

package main

import "github.com/berth-scheduler/berth/guest-sdk/berth"

// The scheduler keeps only the nominated node for a pod. Replacements of its victims would return to the
// other nodes of the zone, and be evicted in turn. So the host stores the zone for each victim's controller.

// label is what the nodes of a zone have in common.
type label struct{ key, value berth.ID }

// keyOf has the namespace, because users can name any owner.
func keyOf(namespace berth.ID, owner string) string { return namespace.String() + "/" + owner }

// keep stores where the replacements of victims would be in the way of a pod.
func keep(c *berth.PostFilterCycle, pod berth.Pod, nominated string, victims []berth.Victim) {
	all := rules(pod)
	values := make([]berth.ID, len(all))
	node, _ := c.Node(nominated)
	for i, r := range all {
		values[i], _ = node.Label(r.topologyKey)
	}
	zones := map[string]map[string]any{} // by key: victims mostly share their controllers, and each stored value costs much fuel
	for _, v := range victims {
		node, _ := c.Node(v.Node)
		for other := range node.Pods().All() {
			if other.UID() != v.UID || other.OwnerUID() == "" {
				continue
			}
			key := keyOf(other.Namespace(), other.OwnerUID())
			if zones[key] == nil {
				zones[key] = map[string]any{}
			}
			for i, r := range all {
				if node.LabelIs(r.topologyKey, values[i]) && r.matches(other) {
					zones[key][r.topologyKey.String()] = values[i].String()
				}
			}
		}
	}
	for key, labels := range zones {
		if len(labels) > 0 {
			c.Store(key, map[string]any{
				"labels": labels, "node": nominated, "namespace": pod.Namespace().String(), "uid": pod.UID(), "priority": int64(pod.Priority()),
			}, berth.Hour)
		}
	}
}

// keptFrom are the zones that a replacement must leave to a pod that is still nominated.
func keptFrom(c *berth.Cycle, pod berth.Pod) (kept []label) {
	for owner := range pod.Owners().All() {
		if !owner.Controller() {
			continue
		}
		stored, s := c.Stored(keyOf(pod.Namespace(), owner.UID()))
		if s != nil || !stored.Exists() || int64(pod.Priority()) >= stored.Get("priority").Int() || !stillNominated(c, stored) {
			return nil
		}
		for i, labels := 0, stored.Get("labels"); i < labels.Len(); i++ {
			kept = append(kept, label{berth.Intern(labels.Key(i)), berth.Intern(labels.At(i).Text())})
		}
	}
	return kept
}

func stillNominated(c *berth.Cycle, stored berth.Object) bool {
	pods, _ := c.NominatedIn(stored.Get("node").Text(), stored.Get("namespace").Text())
	for pod := range pods.All() {
		if pod.Get("uid").Text() == stored.Get("uid").Text() {
			return true
		}
	}
	return false
}
