// SPDX-License-Identifier: Apache-2.0

package queue

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/berth-scheduler/berth/host/hosttest"
)

// Faults for one tenant's pods or events cost few instances, and the policy is still asked for others.
func TestHintFaultsOfOthers(t *testing.T) { synctest.Test(t, testHintFaultsOfOthers) }

func testHintFaultsOfOthers(t *testing.T) {
	h, _ := testHost()
	h.world.Clock = time.Now
	v, started := runningVersion(t, &h.world) // each hint is a fault, so each call has a new instance
	events := map[string]*happening{}
	for _, c := range []struct {
		sends, waits string
		asked        bool
	}{
		{"a", "evil", true}, {"a", "evil", false}, {"a", "victim", true},
		{"b", "evil", true}, {"c", "evil", true}, {"d", "evil", false},
		{"evil", "a", true}, {"evil", "b", true}, {"evil", "c", true}, {"evil", "d", false},
		{"b", "c", true},
	} {
		if events[c.sends] == nil {
			events[c.sends] = &happening{event: "assigned_pod/add", arg: new(argument), after: hosttest.PodOn("n", c.sends, "p", nil)}
		}
		time.Sleep(30 * time.Second)
		before := started.count
		h.desk.helps(v, hosttest.PodOn("", c.waits, "p", nil), events[c.sends])
		if got := started.count != before; got != c.asked {
			t.Errorf("event of %s, pod of %s: want asked %t, got %t", c.sends, c.waits, c.asked, got)
		}
	}
	before := started.count
	time.Sleep(suspectFor)
	if h.desk.helps(v, hosttest.PodOn("", "evil", "p", nil), events["a"]); started.count == before {
		t.Error("want the policy asked again after a while")
	}
}
