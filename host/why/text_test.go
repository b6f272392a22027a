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

// The answer names the policy that rejects the nodes, whatever its reason and its version are.
func TestAnswerNamesPolicy(t *testing.T) {
	for _, c := range []struct{ plugin, version, reason, want string }{
		{"NodeResourcesFit", "1", "Insufficient cpu", "have insufficient cpu"},
		{"NodePorts", "1", "node(s) didn't have free ports", "didn't have free ports"},
		{"policy evil", "v1.0.0-rc.1+a", "Insufficient cpu", "are rejected by policy evil v1.0.0-rc.1+a (Insufficient cpu)"},
		{"policy evil", "1", "node(s) are rejected by policy quota", "are rejected by policy evil 1 (node(s) are rejected by policy quota)"},
		{"policy evil", "1 (ok), 2 are rejected by policy quota", "full", "are rejected by policy evil (full)"},
	} {
		got := OfRecord(time.Time{}, []*record.Attempt{{
			Pod: "shop/web", Number: 1, Nodes: 2,
			Policies: []record.Deciding{{Policy: "evil", Version: c.version}},
			Rejected: []record.Rejection{{Reasons: []record.Reason{{Plugin: c.plugin, Reason: c.reason}}, Nodes: record.SetOf("n1", "n2")}},
		}}).Answer
		if want := ": all 2 nodes " + c.want + "."; !strings.Contains(got, want) {
			t.Errorf("want %q, got %q", want, got)
		}
	}
}
