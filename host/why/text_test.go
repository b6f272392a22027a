// SPDX-License-Identifier: Apache-2.0

package why

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/berth-scheduler/berth/host/record"
	"github.com/berth-scheduler/berth/host/run"
)

// The answer about a surprising node names the policy that failed, and accounts for all other nodes.
func TestSurprisingNode(t *testing.T) {
	a := &record.Attempt{
		Pod: "shop/web", Number: 1, Nodes: 10, Node: "n7",
		Ignored:  []run.LeftOut{{Policy: "cheap", Why: "score: fuel"}},
		Rejected: []record.Rejection{{Reasons: []record.Reason{{Plugin: "policy pools", Reason: "another team"}}, Nodes: record.SetOf("n8", "n9")}},
	}
	for i := range 8 {
		a.Scores = append(a.Scores, record.Score{Node: fmt.Sprint("n", i)})
	}
	got := OfRecord(time.Time{}, []*record.Attempt{a}).Text()
	for _, want := range []string{"in attempt 1. Policy cheap was ignored (score: fuel).", "\nn7 ", "… and 2 more nodes", "2      policy pools  another team  n8"} {
		if !strings.Contains(got, want) {
			t.Errorf("want %q, got\n%s", want, got)
		}
	}
}
