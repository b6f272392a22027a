// SPDX-License-Identifier: Apache-2.0

package world

import (
	"slices"
	"sync"
	"sync/atomic"

	v1 "k8s.io/api/core/v1"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/data"
	"github.com/berth-scheduler/berth/host/metrics"
	"github.com/berth-scheduler/berth/host/policy"
)

// Client is a version of a policy as the world knows it: with what it may read and do.
type Client struct {
	Name   string
	Policy *policy.Policy // that it came with
	Desc   *abi.Description
	Log    func(namespace string, level uint32, line string) // for the sake of a namespace's pod; "" for none
	Rules  atomic.Pointer[policy.Policy]                     // the newest policy.yaml; nil is policy

	Suspended atomic.Bool // its policy is, or is in mode Shadow

	stopped  atomic.Bool
	orphaned atomic.Bool
	naming   sync.Mutex // see whileNamed
	Counts   []abi.PodCount
	own      map[string]*ownResource // declared resources that the scheduler has itself
	queries  queries                 // for lists of them
	Lease    *data.Lease             // the declared resources that are watched; nil without any
	DataSets map[string]*data.Feed   // by name
}

// Over counts what the policy was refused because it came to a limit.
func (c *Client) Over(limit string) { metrics.Limits.WithLabelValues(c.Name, limit).Inc() }

// LetGo gives back what the version reads.
func (c *Client) LetGo() {
	if c.Lease != nil {
		c.Lease.Release()
	}
	for _, o := range c.own {
		*o.catalogue.Lock() = catalogue{}
		o.catalogue.Unlock()
	}
	for _, d := range c.DataSets {
		d.Release()
	}
}

// Tidy drops the catalogues that weren't read since the last time. They would keep deleted pods in memory.
func (c *Client) Tidy() {
	for _, o := range c.own {
		x := o.catalogue.Lock()
		if !x.read {
			*x = catalogue{}
		}
		x.read = false
		o.catalogue.Unlock()
	}
}

// Stop ends a version's rights for good: its last cycles may still be under way.
func (c *Client) Stop() { c.stopped.Store(true) }

// Stopped says whether Stop was called.
func (c *Client) Stopped() bool { return c.stopped.Load() }

// Orphan is for a version whose policy is deleted or renamed. Its last calls do nothing under the name, and read no
// stored values or waiting pods: these may be another policy's by then.
func (c *Client) Orphan() { c.whileNamed(func() { c.orphaned.Store(true) }) }

// whileNamed changes what is kept under the policy's name, unless Orphan was called. Orphan waits for that.
func (c *Client) whileNamed(change func()) {
	c.naming.Lock()
	defer c.naming.Unlock()
	if !c.Orphaned() {
		change()
	}
}

// Orphaned says whether Orphan was called.
func (c *Client) Orphaned() bool { return c.orphaned.Load() }

// Off says whether the version's policy is suspended or gone.
func (c *Client) Off() bool { return c.Suspended.Load() || c.orphaned.Load() }

// granted says whether a version still has a right that its own policy.yaml gave it.
func (c *Client) granted(g policy.Permission) bool {
	newest := c.Rules.Load()
	return !c.stopped.Load() && (newest == nil || newest == c.Policy || newest.Allows(g))
}

// fed says whether a version may still read a data set of its policy.yaml.
func (c *Client) fed(name string) bool {
	if c.stopped.Load() {
		return false
	}
	newest := c.Rules.Load()
	return newest == nil || newest == c.Policy || slices.ContainsFunc(c.Policy.DataSets, func(d policy.DataSet) bool {
		return d.Name == name && newest.Gives(d)
	})
}

// mayRead says whether a version declares a resource, and has the right to it.
func (c *Client) mayRead(resource string) bool {
	return (c.own[resource] != nil || c.Lease != nil && c.Lease.Has(resource)) && c.granted(policy.Permission{Resource: resource})
}

// MaySee says whether an event may show a version an object. It may have come for an earlier version.
func (c *Client) MaySee(obj any) bool {
	o, _ := obj.(*data.Object)
	return o == nil || c.mayRead(o.Resource)
}

// NamespaceOf is "" where there is no pod.
func NamespaceOf(pod *v1.Pod) string {
	if pod == nil {
		return ""
	}
	return pod.Namespace
}
