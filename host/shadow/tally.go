// SPDX-License-Identifier: Apache-2.0

package shadow

import (
	"cmp"
	"slices"

	"github.com/berth-scheduler/berth/host/clip"
	"github.com/berth-scheduler/berth/host/metrics"
	"github.com/berth-scheduler/berth/host/pace"
	"github.com/berth-scheduler/berth/host/policy"
	"github.com/berth-scheduler/berth/host/run"
)

const (
	window     = 1000 // pods that a report is about
	maxExample = 1024 // bytes; the status shows no more
)

// tally is what a version said of the last pods.
type tally struct {
	time pace.Shares // that it took

	last   []judged             // the oldest first
	counts [run.Blind + 1]int64 // of last
	by     map[string]int       // pods of last, by namespace
	due    bool                 // the status is about to report it
}

// judged is a pod in a tally.
type judged struct {
	namespace string
	said      run.Judgement
	example   string
}

func newTally() *tally {
	return &tally{time: pace.Shares{Most: burst, Share: share}, by: map[string]int{}}
}

func (t *tally) add(namespace string, said run.Judgement, example string) {
	t.last = append(t.last, judged{namespace, said, clip.Dotted(example, maxExample)})
	t.counts[said]++
	t.by[namespace]++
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
}

func (t *tally) report() *policy.ShadowReport {
	r := &policy.ShadowReport{WithoutNode: t.counts[run.RejectsPod], LostNode: t.counts[run.RejectsNode], NotCompared: t.counts[run.Blind]}
	for _, p := range t.last {
		r.Example = cmp.Or(p.example, r.Example)
	}
	r.Pods = t.counts[run.Agrees] + r.WithoutNode + r.LostNode
	return r
}

// results are the values of the label result of the metric.
var results = [...]string{run.Agrees: "same", run.RejectsPod: "without_node", run.RejectsNode: "lost_node", run.Blind: "not_compared"}

func count(policy string, said run.Judgement) {
	metrics.ShadowPods.WithLabelValues(policy, results[said]).Inc()
}
