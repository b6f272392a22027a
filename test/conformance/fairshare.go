// SPDX-License-Identifier: Apache-2.0

package conformance

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// testFairShareFlood has a pod with too many labels to be shown to examples/fair-share. With the
// example's failure policies it doesn't get the key 0, which is before all teams.
func testFairShareFlood(t *testing.T, e Engine) {
	example, err := os.ReadFile("../../examples/fair-share/policy.yaml")
	if err != nil {
		t.Fatal(err)
	}
	failure := regexp.MustCompile(`failurePolic(y|ies): .*`).FindAllString(string(example), -1)
	w := e.NewWorld(t, Setting{Sort: true})
	name := w.Load(Policy{Name: "fair-share", Module: goGuest(t, fairShare), Config: `{capacity: {cpu: "4"}}`, Fields: strings.Join(failure, "\n")})
	w.Eventually("the start gate opens", w.gateOpen)
	if got := w.queued(labelled("flood", "tenant", 70_000)); !strings.Contains(got, name) || !strings.Contains(got, `pod "flood" is too large for the policy`) {
		t.Errorf("want the pod kept out of the queue, with the reason, got %q", got)
	}
	for _, namespace := range []string{"tenant", "other"} {
		if got := w.queued(labelled("usual-"+namespace, namespace, 1)); got != "" {
			t.Errorf("%s: want a usual pod queued, got %q", namespace, got)
		}
	}
}
