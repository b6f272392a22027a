// SPDX-License-Identifier: Apache-2.0

package shadow

import (
	"slices"

	"github.com/berth-scheduler/berth/host/metrics"
	"github.com/berth-scheduler/berth/host/pace"
	"github.com/berth-scheduler/berth/host/policy"
	"github.com/berth-scheduler/berth/host/run"
)

// window is how many pods a report is about.
const window = 1000

// tally is what a version said of the last pods.
type tally struct {
	time pace.Shares // that it took

	last     []judged             // the oldest first
	seen     int                  // pods in all
	counts   [run.Blind + 1]int64 // of last
	by       map[string]int       // pods of last, by namespace
	example  string
	exampled int  // seen at the example
	due      bool // the status is about to report it
}

// judged is a pod in a tally.
type judged struct {
	namespace string
	said      run.Judgement
	seen      int
}

func newTally() *tally {
	return &tally{time: pace.Shares{Most: burst, Share: share}, by: map[string]int{}}
}

func (t *tally) add(namespace string, said run.Judgement, example string) {
	t.seen++
	t.last = append(t.last, judged{namespace, said, t.seen})
	t.counts[said]++
	t.by[namespace]++
	if example != "" {
		t.example, t.exampled = example, t.seen
	}
	if len(t.last) > window {
		t.drop()
	}
}

// drop forgets the oldest pod: of the namespace that has more than half of them, or else of all.
func (t *tally) drop() {
	at := max(0, slices.IndexFunc(t.last, func(p judged) bool { return t.by[p.namespace] > window/2 }))
	p := t.last[at]
	t.last = slices.Delete(t.last, at, at+1)
	t.counts[p.said]--
	if t.by[p.namespace]--; t.by[p.namespace] == 0 {
		delete(t.by, p.namespace)
	}
	if p.seen == t.exampled {
		t.example = ""
	}
}

func (t *tally) report() *policy.ShadowReport {
	r := &policy.ShadowReport{WithoutNode: t.counts[run.RejectsPod], LostNode: t.counts[run.RejectsNode], NotCompared: t.counts[run.Blind], Example: t.example}
	r.Pods = t.counts[run.Agrees] + r.WithoutNode + r.LostNode
	return r
}

// results are the values of the label result of the metric.
var results = [...]string{run.Agrees: "same", run.RejectsPod: "without_node", run.RejectsNode: "lost_node", run.Blind: "not_compared"}

func count(policy string, said run.Judgement) {
	metrics.ShadowPods.WithLabelValues(policy, results[said]).Inc()
}
