// SPDX-License-Identifier: Apache-2.0

// Package points is the host's table of the extension points: how policies are asked at each,
// what it needs of a profile and of the SDK, and the words for berth points and docs/points.md.
// It imports nothing but the ABI, so that a command needn't hold a scheduler.
package points

import (
	"cmp"
	"slices"
	"strings"

	"github.com/berth-scheduler/berth/abi"
)

// Info is a row of the table.
type Info struct {
	Point     abi.Point
	Plugin    string // the framework plugin that has the method; Berth if left out
	Method    string // of the framework's interface; the point's GoName if left out
	Instance  string // of the module; Scheduling if left out
	Family    string // the part of the Go SDK that has it, if a build tag can leave that out
	Gate      string // the feature gate that it needs
	EnabledAt string // where a profile must enable the plugin, separated by spaces; preFilter begins a cycle
	State     State
	Outside   bool // the call can come after the scheduling cycle has ended
	PerNode   bool // the policy may be asked about each node, and preemption's share of the time doesn't bound that
	Told      bool // the policy is only told what has happened, also after a fault

	Use      string // an example of what a policy does there
	Called   string // when
	Parallel string // what runs at the same time
	Codes    []Code // in the order of abi.Points
	Default  Default
	Fail     string // what a failure leads to with failurePolicy Fail
	Ignore   string // and with Ignore
}

// State is what a point has to do with a policy's state in a cycle.
type State uint8

// Other points read the state at most.
const (
	Sets  State = iota + 1 // the state that the policy sets is the cycle's from then on
	Needs                  // in addition, the point fails if the state is lost
)

// Code is what a status code means at a point.
type Code struct {
	Code  abi.Code
	Means string
}

// Default is what the plugin answers if no policy applies.
type Default struct {
	Code abi.Code // Unset where the framework takes no status
	Text string
}

// Instances of a policy's version: one for scheduling and binding, and one for the
// points that run while the scheduling queue may be locked.
const (
	Scheduling = "scheduling"
	Queue      = "queue"
)

// Plugins and feature gates.
const (
	berth     = "Berth"
	queueSort = "BerthQueueSort"
	placement = "BerthPlacement"
	workload  = "GenericWorkload"
	topology  = "TopologyAwareWorkloadScheduling"
)

// Texts of more than one row.
const (
	queueCalls     = "one call at a time. If a call would delay the queue, the pod waits outside and the policy is called a moment later"
	onePod         = "one pod at a time"
	oneGroup       = "one group at a time"
	inParallel     = "up to 16 nodes at once. The calls of one module run one after the other, unless the policy is pure"
	parallelCopies = "up to 16 nodes at once, each with a copy of the policy's state"
	otherPlugins   = "in parallel with other plugins"
	binding        = "in parallel with other pods"

	asFailure    = "The call counts as a failure. The failure policy decides."
	rejected     = "The pod loses the node, and is tried again when an event helps."
	stayOut      = "The pod stays outside the queue. The policy is called again after 1 s, then less often, up to once per minute."
	retried      = "The attempt ends with an error, and is repeated after a pause."
	groupRetried = "The group's attempt ends with an error, and is repeated after a pause."
	unreserved   = "The pod loses the node, and is tried again after a pause."
	leftOut      = "The policy isn't consulted in this attempt."
	noScores     = "The policy's scores don't count in this attempt."
	noSetScores  = "The policy's scores don't count for this group."
)

// Unavailable are the framework's points that a policy can't have, with the reason.
var Unavailable = []struct{ Method, Why string }{
	{"PlacementFeasible", "The scheduler calls only its own plugin GangScheduling. To limit a group, use filter, reserve, permit or generate_placements."},
	{"Less (QueueSort)", "Sorting the queue must be fast. Use queue_key: the scheduler compares the keys."},
	{"EventsToRegister", "The scheduler asks for events once, at start, before policies are loaded. Use queueing_hint."},
}

// Table is the table, in the order of abi.Points, without the two calls of a
// policy's life.
func Table() []Info {
	rows := slices.Concat(queue(), scheduled(), bound(), grouped())
	for n := range rows {
		i := &rows[n]
		i.Plugin, i.Method, i.Instance = cmp.Or(i.Plugin, berth), cmp.Or(i.Method, GoName(i.Point.String())), cmp.Or(i.Instance, Scheduling)
	}
	return rows
}

// GoName is PreFilter for pre_filter and for preFilter.
func GoName(point string) (name string) {
	for part := range strings.SplitSeq(point, "_") {
		name += strings.ToUpper(part[:1]) + part[1:]
	}
	return name
}

// Of is the row of a point.
func Of(p abi.Point) (Info, bool) {
	for _, i := range Table() {
		if i.Point == p {
			return i, true
		}
	}
	return Info{}, false
}

// Actions are the kinds of actions that a result may request at the point.
func (i *Info) Actions() (kinds []string) {
	if !slices.Contains(abi.TakesIntents(), i.Point) {
		return nil
	}
	for _, in := range abi.Intents() {
		if in.Points == nil || slices.Contains(in.Points, i.Point) {
			kinds = append(kinds, in.Kind)
		}
	}
	return kinds
}

// Snapshot says whether the scheduler's snapshot may be read at the point.
func (i *Info) Snapshot() bool { return i.Instance == Scheduling && !i.Outside }

// Reads are the names of what the import read gives at the point, in addition to what the
// module has in its memory.
func (i *Info) Reads() (names []string) {
	for _, r := range abi.ReadTable() {
		switch {
		case r.Cycle && !i.Snapshot():
		case (r.Read == abi.ReadNodeStatus || r.Read == abi.ReadVictims) && i.Point != abi.PostFilter:
		case r.Read == abi.ReadGroupPods && i.Gate != workload && i.Gate != topology:
		case r.Read == abi.ReadAssignments && i.Point != abi.ScorePlacement:
		default:
			names = append(names, r.Name)
		}
	}
	return names
}
