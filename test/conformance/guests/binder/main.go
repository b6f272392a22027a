// SPDX-License-Identifier: Apache-2.0

// Command binder is a guest for tests: it does what its config says, good or
// bad, at the points from Reserve to PostBind, and tells of each in an Event.
package main

import (
	"strings"

	"github.com/berth-scheduler/berth/guest-sdk/berth"
)

func main() {}

func init() {
	berth.Register(&berth.Policy{
		Name:    "binder",
		Version: "1",
		Reads:   []berth.Section{berth.PodIdentity, berth.PodLabels, berth.NodePods, berth.NodeLabels},
		Actions: []berth.Action{
			berth.ActionAllow, berth.ActionReject, berth.ActionEvent, berth.ActionMetric, berth.ActionPatch, berth.ActionBind,
		},
	}, &binder{})
}

type binder struct {
	tag     string
	reserve string
	permit  string
	timeout int64
	size    int64
	flight  string
	preBind string
	bind    string
	at, how string
	keeps   bool
	counts  bool
	notes   bool
}

// Config implements berth.ConfigPlugin.
func (b *binder) Config() berth.Properties {
	return berth.Properties{
		berth.Property("tag", &b.tag, berth.String()).Default("1").Doc("what the version calls itself"),
		berth.Property("reserve", &b.reserve, berth.String()).Doc("what Reserve answers"),
		berth.Property("permit", &b.permit, berth.String()).Doc("what Permit answers"),
		berth.Property("timeout", &b.timeout, berth.Int()).Doc("for how many nanoseconds it waits"),
		berth.Property("size", &b.size, berth.Int()).Doc("pods of a gang"),
		berth.Property("flight", &b.flight, berth.String()).Doc("what PreBindPreFlight answers"),
		berth.Property("preBind", &b.preBind, berth.String()).Doc("what PreBind does"),
		berth.Property("bind", &b.bind, berth.String()).Default("skip").Doc("what Bind does"),
		berth.Property("at", &b.at, berth.String()).Doc("the point where something goes wrong for pods with the label bad"),
		berth.Property("how", &b.how, berth.String()).Default("panic").Doc("how: panic, loop or error"),
		berth.Property("keeps", &b.keeps, berth.Bool()).Doc("PreFilter keeps a state, which the points from Reserve on need"),
		berth.Property("counts", &b.counts, berth.Bool()).Doc("counts Reserve and Unreserve by pod"),
		berth.Property("notes", &b.notes, berth.Bool()).Doc("Reserve keeps the node's zone, PreBind writes it to the pod"),
	}
}

var (
	bad    = berth.NewSymbol("bad")
	gang   = berth.NewSymbol("gang")
	opens  = berth.NewSymbol("opens")
	closes = berth.NewSymbol("closes")
)

var failed = berth.Error("told to fail")

// told tells of a call, which goes wrong if that is wanted.
func (b *binder) told(c *berth.Cycle, point string, pod berth.Pod) *berth.Status {
	c.RecordEvent(berth.EventNormal, point, b.tag)
	c.Count("calls", 1)
	if b.counts && (point == "Reserve" || point == "Unreserve") {
		c.Count(strings.ReplaceAll(strings.ToLower(point+"_"+pod.Name()), "-", "_"), 1)
	}
	return b.trouble(point, pod)
}

var sink int

func (b *binder) trouble(point string, pod berth.Pod) *berth.Status {
	if b.at != point || !pod.HasLabel(bad) {
		return nil
	}
	switch b.how {
	case "panic":
		panic("told to panic")
	case "loop":
		for {
			sink++
		}
	}
	return failed
}

type kept struct{ name string }

// Clone implements berth.State.
func (k *kept) Clone() berth.State { return k }

// PreFilter implements berth.PreFilterPlugin.
func (b *binder) PreFilter(c *berth.Cycle, pod berth.Pod) (*berth.NodeSet, *berth.Status) {
	if b.keeps {
		c.SetState(&kept{string([]byte(pod.Name()))})
	}
	return nil, nil
}

var _ berth.PreFilterPlugin = &binder{}

// state says whether the cycle's state is this pod's.
func (b *binder) state(c *berth.Cycle, pod berth.Pod) *berth.Status {
	if !b.keeps {
		return nil
	}
	if k, ok := c.State[*kept](); !ok || k.name != pod.Name() {
		return berth.Error("not the pod's state")
	}
	return nil
}

// answer is a status by its name.
func answer(what string) *berth.Status {
	switch what {
	case "reject":
		return berth.Unschedulable("told to reject")
	case "unresolvable":
		return berth.UnschedulableAndUnresolvable("told to reject for good")
	case "pending":
		return berth.Pending("told to be pending")
	case "error":
		return failed
	case "skip":
		return berth.Skip()
	}
	return nil
}

// Reserve implements berth.ReservePlugin.
func (b *binder) Reserve(c *berth.Cycle, pod berth.Pod, node berth.Node) *berth.Status {
	if s := b.told(c, "Reserve", pod); s != nil {
		return s
	}
	if s := b.state(c, pod); s != nil {
		return s
	}
	if node.Name() == "" {
		return berth.Error("no node")
	}
	if zone, _ := node.Label(berth.Zone); b.notes {
		c.SetState(&kept{zone.String()})
	}
	if b.reserve == "patch" {
		c.PatchAnnotations("node", "not yet", "reserve", b.tag)
	}
	return answer(b.reserve)
}

// Unreserve implements berth.ReservePlugin. One pod of a gang takes the others
// with it.
func (b *binder) Unreserve(c *berth.Cycle, pod berth.Pod, _ berth.Node) {
	b.told(c, "Unreserve", pod)
	if c.StateLost() {
		c.RecordEvent(berth.EventNormal, "Lost", b.tag)
	}
	if id, ok := pod.Label(gang); ok {
		c.RejectAll(id.String(), "another pod of the gang failed")
	}
}

// held are the pods that wait for this policy in no gang.
func held(c *berth.Cycle) (uids []string) {
	list, s := c.Waiting("")
	if s != nil {
		panic(s.Reason())
	}
	for p := range list.All() {
		uids = append(uids, p.Get("uid").Text())
	}
	return uids
}

// Permit implements berth.PermitPlugin.
func (b *binder) Permit(c *berth.Cycle, pod berth.Pod, _ berth.Node) (*berth.Status, berth.Duration) {
	if s := b.told(c, "Permit", pod); s != nil {
		return s, 0
	}
	if s := b.state(c, pod); s != nil {
		return s, 0
	}
	switch {
	case pod.HasLabel(opens):
		for _, uid := range held(c) {
			c.Allow(uid)
		}
		return nil, 0
	case pod.HasLabel(closes):
		for _, uid := range held(c) {
			c.Reject(uid, "told to reject "+b.tag)
		}
		return nil, 0
	}
	switch b.permit {
	case "wait":
		return berth.Wait("told to wait"), berth.Duration(b.timeout)
	case "both":
		c.Allow(pod.UID())
		return berth.Wait("told to wait"), berth.Duration(b.timeout)
	case "gang":
		id, _ := pod.Label(gang)
		others, s := c.Held(id.String())
		if s != nil {
			return s, 0
		}
		if others+1 < b.size {
			c.HoldAs(id.String())
			return berth.Wait("the gang is not complete"), berth.Duration(b.timeout)
		}
		c.AllowAll(id.String())
		return nil, 0
	}
	return answer(b.permit), 0
}

// PreBindPreFlight implements berth.PreBindPreFlightPlugin.
func (b *binder) PreBindPreFlight(c *berth.Cycle, pod berth.Pod, _ berth.Node) *berth.Status {
	if s := b.trouble("PreBindPreFlight", pod); s != nil {
		return s
	}
	if s := b.state(c, pod); s != nil {
		return s
	}
	return answer(b.flight)
}

// PreBind implements berth.PreBindPlugin.
func (b *binder) PreBind(c *berth.Cycle, pod berth.Pod, node berth.Node) *berth.Status {
	if b.preBind == "patch" {
		c.PatchLabels("pre-bind", b.tag)
		c.PatchAnnotations("node", node.Name())
		c.RemoveLabels("remove")
	}
	if b.notes {
		noted, _ := c.State[*kept]()
		zone, _ := node.Label(berth.Zone)
		c.PatchAnnotations("zone", noted.name+", "+zone.String())
	}
	if s := b.told(c, "PreBind", pod); s != nil {
		return s
	}
	if s := b.state(c, pod); s != nil {
		return s
	}
	return answer(b.preBind)
}

// Bind implements berth.BindPlugin.
func (b *binder) Bind(c *berth.Cycle, pod berth.Pod, _ berth.Node) *berth.Status {
	switch b.bind {
	case "bind":
		c.BindPod("bound-by", b.tag)
	case "overwrite":
		c.BindPod("reserve", b.tag)
	case "invalid":
		c.BindPod("!", b.tag)
	case "unconfined":
		c.BindPod("container.apparmor.security.beta.kubernetes.io/main", "unconfined")
	case "twice":
		c.BindPod()
		c.BindPod()
	case "both":
		c.BindPod()
		return berth.Skip()
	}
	if s := b.told(c, "Bind", pod); s != nil {
		return s
	}
	if s := b.state(c, pod); s != nil {
		return s
	}
	return answer(b.bind)
}

// PostBind implements berth.PostBindPlugin.
func (b *binder) PostBind(c *berth.Cycle, pod berth.Pod, _ berth.Node) {
	b.told(c, "PostBind", pod)
}
