// SPDX-License-Identifier: Apache-2.0

package why

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/berth-scheduler/berth/host/record"
	"github.com/berth-scheduler/berth/host/simulator"
)

// The scheduler makes pages in its own memory. A pod's owner decides how often it is tried, and gets a
// reason for each resource that it makes up. Neither is multiplied by the number of nodes.
func TestPageBounded(t *testing.T) {
	names := make([]string, 500)
	for i := range names {
		names[i] = fmt.Sprint("node-", i)
	}
	for _, c := range []struct {
		name              string
		attempts, reasons int
		want              string
	}{
		{"many attempts", 200, 1, "attempt 1: no node"},
		{"very many attempts", 5000, 1, "only the last 200 attempts"},
		{"many reasons", 1, 200, "192 more reasons"},
	} {
		t.Run(c.name, func(t *testing.T) {
			rejection := record.Rejection{Nodes: record.SetOf(names...)}
			for i := range c.reasons {
				rejection.Reasons = append(rejection.Reasons, record.Reason{Plugin: "NodeResourcesFit", Reason: fmt.Sprint("Insufficient example.com/r", i)})
			}
			var attempts []*record.Attempt
			for i := range c.attempts {
				attempts = append(attempts, &record.Attempt{Pod: "shop/web", Number: i + 1, Nodes: len(names), Rejected: []record.Rejection{rejection}})
			}
			var page bytes.Buffer
			if err := OfRecord(time.Time{}, attempts).WritePage(&page, ""); err != nil {
				t.Fatal(err)
			}
			if most := 1 << 20; page.Len() > most {
				t.Errorf("want at most %d bytes, got %d", most, page.Len())
			}
			for _, want := range []string{c.want, "node-499", "500 Insufficient example.com/r0"} {
				if !strings.Contains(page.String(), want) {
					t.Errorf("want %q on the page", want)
				}
			}
		})
	}
}

// The record is read after the explanation has begun, and comes from another machine.
func TestAttemptFromTheFuture(t *testing.T) {
	now := time.Now()
	e := OfRecord(now, []*record.Attempt{{Pod: "shop/web", Number: 2, Queued: now, Time: now.Add(4 * time.Second)}})
	if want := "attempt 2, 0s ago"; !strings.Contains(e.Answer, want) {
		t.Errorf("want %q, got %q", want, e.Answer)
	}
}

func TestLongReasonsOfManyNodes(t *testing.T) {
	names, got := make([]string, 5000), 0
	for i := range names {
		names[i] = fmt.Sprint("node-", i)
	}
	rejection := record.Rejection{Nodes: record.SetOf(names...), Reasons: []record.Reason{{Reason: strings.Repeat("&", 1024)}}}
	for _, r := range OfRecord(time.Time{}, []*record.Attempt{{Nodes: len(names), Rejected: []record.Rejection{rejection}}}).Decision.Rejected {
		got += strings.Count(r.Reasons[0].Reason, "&")
	}
	if got > allBytes || got < allBytes/2 {
		t.Errorf("want nearly %d bytes of reasons, got %d", allBytes, got)
	}
}

// An attempt that a policy's fault ended says nothing about nodes, although some were looked at.
func TestPastFailure(t *testing.T) {
	for _, framework := range []string{
		`running "Berth" filter plugin`, `running PreFilter plugin "Berth"`, `running Normalize on Score plugins: plugin "Berth" failed with`,
	} {
		failure := framework + ": tenant: fuel: used up"
		first := record.Rejection{Nodes: record.SetOf("n1"), Reasons: []record.Reason{{Plugin: "policy tenant", Reason: "fuel: used up"}}}
		e := OfRecord(time.Time{}, []*record.Attempt{{Pod: "a/p", Number: 1, Nodes: 9, Failure: failure, Rejected: []record.Rejection{first}}})
		want := "pod a/p has been pending for 0s: policy tenant fails for this pod (fuel: used up). That was attempt 1, 0s ago.\n\n" + failure + "\n"
		if got := e.Text(); got != want {
			t.Errorf("want %q, got %q", want, got)
		}
	}
}

// The list of attempts tells a failure from a quarantine, and both from a rejection.
func TestResultsOfAttempts(t *testing.T) {
	got := OfRecord(time.Time{}, []*record.Attempt{
		{Nodes: 1, Failure: `running "Berth" filter plugin: tenant: trap`},
		{Nodes: 1, PreFilter: "tenant: quarantined after repeated faults"},
		{Nodes: 1, PreFilter: "tenant: no room"},
	}).Text()
	for _, want := range []string{"no node: policy tenant failed\n", "no node: policy tenant was quarantined\n", "no node\n"} {
		if strings.Count(got, want) != 1 {
			t.Errorf("want %q once, got %q", want, got)
		}
	}
}

// The quarantine is also named for one node, and if the pod fits none.
func TestQuarantineNamed(t *testing.T) {
	for _, about := range []string{"", "n1"} {
		e := &Explanation{About: about, Decision: &simulator.Decision{Nodes: 1}, Pod: PodState{Message: "tenant: quarantined after repeated faults"}}
		if got, want := e.Sentence(), " The pod waits until the quarantine of policy tenant ends."; !strings.HasSuffix(got, want) {
			t.Errorf("node %q: want %q at the end, got %q", about, want, got)
		}
	}
}

// Only the name with which a reason begins is that of a policy.
func TestWhoseQuarantine(t *testing.T) {
	const said, none = "quota: quarantined after repeated faults", "0/2 nodes are available: "
	for message, want := range map[string]string{
		none + said + ".":                            "quota",
		none + "2 " + said + ".":                     "quota",
		none + "1 Insufficient cpu, 1 " + said + ".": "quota",
		none + "2 a: no room. " + said:               "quota",
		none + "2 a: no room for " + said + ".":      "",
		none + "a: " + said + ".":                    "",
		none + "a: " + none + said + ".":             "",
		"a: " + none + said:                          "",
	} {
		e := &Explanation{Pod: PodState{Message: message}}
		if got := e.quarantined(); got != want {
			t.Errorf("%s: want %q, got %q", message, want, got)
		}
	}
}

// A policy may have begun to fail since the last attempt.
func TestFailsNow(t *testing.T) {
	e := &Explanation{Decision: &simulator.Decision{Failure: `running "Berth" filter plugin: tenant: trap`}}
	e.Remember([]*record.Attempt{{Nodes: 1, PreFilter: "tenant: no room"}})
	if got, want := e.Sentence(), " In a new attempt, policy tenant fails for this pod (trap)."; !strings.HasSuffix(got, want) {
		t.Errorf("want %q at the end, got %q", want, got)
	}
}

// A pod that fits is tried again soon, unless it waits for the end of a quarantine.
func TestFitsNow(t *testing.T) {
	for reason, want := range map[string]string{
		"tenant: no room": " It fits node n1 now: the scheduler tries it again soon.",
		"tenant: quarantined after repeated faults with pods of this namespace": " It fits node n1 now. The pod waits until the quarantine of policy tenant ends.",
	} {
		e := &Explanation{Decision: &simulator.Decision{Node: "n1"}}
		e.Remember([]*record.Attempt{{Nodes: 1, PreFilter: reason}})
		if got := e.Sentence(); !strings.HasSuffix(got, want) {
			t.Errorf("%s: want %q at the end, got %q", reason, want, got)
		}
	}
}
