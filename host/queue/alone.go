// SPDX-License-Identifier: Apache-2.0

package queue

import (
	"slices"
	"sync"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/host/run"
)

// For each event the queue goes through all unschedulable pods, and new pods wait. That takes 2 µs for each, and 7 µs for
// one that moves, whatever the hints do. So it passes over pods that wait for policies alone, if these are more
// than MaxMoved, and the policies have a hearing about them. [measured: queue_lock_ms]

// MaxWalked is how many of these pods the queue still goes through, since others may overtake a pod that it passes
// over. Each namespace has an equal part. One that stays within it isn't passed over, however many pods others have.
const MaxWalked = 64

// Crowd are the pods that the queue passes over for one event.
type Crowd struct {
	of        *rejections
	spared    sets.Set[string]   // namespaces within their part of MaxWalked
	concerned func(*v1.Pod) bool // by the event; nil for all
}

// Crowd is nil unless over MaxMoved pods wait for policies alone.
func (r *rejections) Crowd(concerned func(*v1.Pod) bool) *Crowd {
	p := r.pool.RLock()
	defer r.pool.RUnlock()
	if p.count <= MaxMoved {
		return nil
	}
	c := &Crowd{r, sets.New[string](), concerned}
	for namespace, pods := range p.counts {
		if pods*len(p.counts) <= MaxWalked {
			c.spared.Insert(namespace)
		}
	}
	return c
}

func (c *Crowd) concerns(pod *v1.Pod) bool { return c.concerned == nil || c.concerned(pod) }

// Walks says whether the queue has to ask its hints about a pod.
func (c *Crowd) Walks(pod *v1.Pod) bool {
	alone := c.of.pool.RLock().has(pod)
	c.of.pool.RUnlock()
	return (!alone || c.spared.Has(pod.Namespace)) && c.concerns(pod)
}

// Hears is false if a pod or group has a gate that the event can't open. It needs the queue's lock.
func Hears(e framework.QueuedEntityInfo, event fwk.ClusterEvent) bool {
	return !e.Gated() || framework.MatchAnyClusterEvent(event, e.GetGatingPluginEvents())
}

// Others are the queue's keys of the pods and groups outside the crowd. It takes the queue's lock, without which
// some may have left for a moment.
func (c *Crowd) Others(event fwk.ClusterEvent, queue sync.Locker) []string {
	n := len(c.of.pool.RLock().others)
	c.of.pool.RUnlock()
	others := make([]fwk.EntityKey, 0, n+MaxWalked)
	queue.Lock()
	p := c.of.pool.RLock()
	for namespace := range c.spared {
		for _, rec := range p.alone[namespace] {
			if w := rec.wait; w.entry != nil && !slices.Contains(others, w.key) {
				others = append(others, w.key)
			}
		}
	}
	for key, e := range p.others {
		if Hears(e, event) {
			others = append(others, key)
		}
	}
	c.of.pool.RUnlock()
	queue.Unlock()
	keys := make([]string, len(others))
	for i, key := range others {
		keys[i] = key.String()
	}
	return keys
}

// Audiences are the pods of a crowd that each interested policy has turned down.
type Audiences map[*run.Entry]*audience

// HearOfAll is Hear for pods that the queue has passed over, and isn't called under its lock. None moves at once.
// A pod that has left the crowd since is tried, and sees what the event is about. more says that further events are left out.
func (d *Desk) HearOfAll(all Audiences, name string, before, after any, more bool) {
	x := d.Hearings.docket.Lock()
	defer d.Hearings.docket.Unlock()
	for e, a := range all {
		r := x.summon(d, e.Name, name, before, after)
		r.invite(a)
		r.full = r.full || more
	}
}

// Audiences lists them for one kind of event.
// New pods of all namespaces reach the queue behind an event, so this time counts, too. [measured: queue_event_vs_gates]
func (c *Crowd) Audiences(interests func(*run.Version) bool) Audiences {
	c.of.records.RLock() // for the pods and their policies
	defer c.of.records.RUnlock()
	p := c.of.pool.RLock()
	defer c.of.pool.RUnlock()
	all := Audiences{}
	var by []*run.Entry // of the last pod, and mostly of the next
	var theirs []*audience
	for namespace, pods := range p.alone {
		if c.spared.Has(namespace) {
			continue
		}
		for _, rec := range pods {
			if !c.concerns(rec.pod) {
				continue
			}
			if !slices.Equal(rec.by, by) {
				by, theirs = rec.by, theirs[:0]
				for _, e := range by {
					if all[e] == nil && e.Version != nil && interests(e.Version) {
						all[e] = &audience{}
					}
					if a := all[e]; a != nil {
						theirs = append(theirs, a)
					}
				}
			}
			for _, a := range theirs {
				a.pods = append(a.pods, rec.pod.UID)
			}
		}
	}
	return all
}
