// SPDX-License-Identifier: Apache-2.0

// Command queueing is a guest for tests: it gates pods, rejects them until a node
// is open, and says which events help.
package main

import "github.com/berth-scheduler/berth/guest-sdk/berth"

func main() {}

func init() {
	berth.Register(&berth.Policy{
		Name: "queueing", Version: "1",
		Reads:         []berth.Section{berth.PodLabels, berth.NodeLabels},
		ClusterEvents: []string{"node/label", "pod/label"},
	}, &queueing{})
}

type queueing struct {
	gate bool
	how  string
}

// Config implements berth.ConfigPlugin.
func (q *queueing) Config() berth.Properties {
	return berth.Properties{
		berth.Property("gate", &q.gate, berth.Bool()).Doc("gate pods with the label gated"),
		berth.Property("how", &q.how, berth.String()).Doc("what goes wrong: panic, loop, memory or error after gate, hint or key, as in gate panic"),
	}
}

var (
	_ berth.PreEnqueuePlugin   = &queueing{}
	_ berth.QueueingHintPlugin = &queueing{}
	_ berth.QueueKeyPlugin     = &queueing{}
	_ berth.FilterPlugin       = &queueing{}
)

var (
	gated = berth.NewSymbol("gated")
	open  = berth.NewSymbol("open")
	yes   = berth.NewSymbol("yes")

	waits  = berth.UnschedulableAndUnresolvable("told to wait")
	closed = berth.Unschedulable("the node isn't open")
)

var (
	sink int
	hold [][]byte
)

// fail does what goes wrong at a point, and says whether that is an answer.
func (q *queueing) fail(at string) (answered bool) {
	switch q.how {
	case at + "panic":
		panic("told to panic")
	case at + "loop":
		for {
			sink++
		}
	case at + "memory":
		for {
			hold = append(hold, make([]byte, 1<<20))
		}
	}
	return q.how == at+"error"
}

// QueueKey implements berth.QueueKeyPlugin.
func (q *queueing) QueueKey(_ *berth.Cycle, pod berth.Pod) int64 {
	q.fail("key ")
	return int64(pod.Priority())
}

// PreEnqueue implements berth.PreEnqueuePlugin.
func (q *queueing) PreEnqueue(_ *berth.Cycle, pod berth.Pod) *berth.Status {
	if q.fail("gate ") {
		return berth.Error("told to fail")
	}
	if q.gate && pod.HasLabel(gated) {
		return waits
	}
	return nil
}

// QueueingHint implements berth.QueueingHintPlugin.
func (q *queueing) QueueingHint(_ *berth.Cycle, _ berth.Pod, event berth.ClusterEvent) bool {
	q.fail("hint ")
	if event.Name() == "pod/label" {
		return true
	}
	before := event.Old().Get("metadata", "labels", "open").Text()
	after := event.New().Get("metadata", "labels", "open").Text()
	return before != "yes" && after == "yes"
}

// Filter implements berth.FilterPlugin.
func (q *queueing) Filter(_ *berth.Cycle, _ berth.Pod, node berth.Node) *berth.Status {
	if node.LabelIs(open, yes) {
		return nil
	}
	return closed
}
