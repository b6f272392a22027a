// SPDX-License-Identifier: Apache-2.0

package policy

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
)

// matching are policies with these lines for match.
func matching(t *testing.T, match ...string) []*Policy {
	t.Helper()
	var list []*Policy
	for _, m := range match {
		p, err := Parse([]byte(head + "spec: {match: " + m + "}\n"))
		if err != nil {
			t.Fatal(err)
		}
		list = append(list, p)
	}
	return list
}

func podOf(namespace string, labels map[string]string) *v1.Pod {
	return &v1.Pod{Namespace: namespace, Labels: labels}
}

// Of many policies a pod is compared with few, by whatever tells them apart.
func TestIndexFindsFew(t *testing.T) {
	for match, pod := range map[string]*v1.Pod{
		"{podSelector: {matchLabels: {team: t%d}}}":                                                     podOf("a", map[string]string{"team": "t7"}),
		"{podSelector: {matchLabels: {app: web, team: t%d}}}":                                           podOf("a", map[string]string{"app": "web", "team": "t7"}),
		"{namespaces: [n%d], podSelector: {matchLabels: {app: web}}}":                                   podOf("n7", map[string]string{"app": "web"}),
		"{namespaceSelector: {matchLabels: {owner: o%d}}}":                                              podOf("a", nil),
		"{schedulerNames: [berth], namespaces: [n%d]}":                                                  podOf("n7", nil),
		"{podSelector: {matchExpressions: [{key: team, operator: In, values: [t%[1]d, other-%[1]d]}]}}": podOf("a", map[string]string{"team": "t7"}),
	} {
		var lines []string
		for i := range 200 {
			lines = append(lines, fmt.Sprintf(match, i))
		}
		x := NewIndex(matching(t, lines...))
		if got := x.Candidates(nil, "berth", pod, labels.Set{"owner": "o7"}); !slices.Equal(got, []int{7}) {
			t.Errorf("%s: want policy 7 alone, got %v", match, got)
		}
		if got := x.Candidates(nil, "berth", podOf("elsewhere", nil), labels.Set{}); len(got) != 0 {
			t.Errorf("%s: want no policy for another pod, got %v", match, got)
		}
	}
}

// Whatever the policies are, no one that matches is left out, and their order stays.
func TestIndexLeavesNoneOut(t *testing.T) {
	list := matching(t, "{}", "{schedulerNames: [berth]}", "{schedulerNames: [berth, other]}", "{namespaces: [a, b]}",
		"{podSelector: {matchLabels: {app: web}}}", "{podSelector: {matchLabels: {app: web, team: x}}}",
		"{podSelector: {matchExpressions: [{key: app, operator: NotIn, values: [web]}]}}",
		"{podSelector: {matchExpressions: [{key: app, operator: Exists}]}}",
		"{podSelector: {matchExpressions: [{key: app, operator: In, values: [web, db]}, {key: team, operator: DoesNotExist}]}}",
		"{schedulerNames: [other], namespaces: [b], podSelector: {matchLabels: {team: x}}}",
		"{namespaceSelector: {matchLabels: {app: web}}}", "{schedulerNames: [berth], namespaceSelector: {matchExpressions: [{key: team, operator: In, values: [x, db]}]}}",
		"{namespaceSelector: {matchExpressions: [{key: app, operator: DoesNotExist}]}}")
	dice := rand.New(rand.NewPCG(1, 2))
	pick := func(of ...string) string { return of[dice.IntN(len(of))] }
	for range 500 {
		some := []*Policy{nil}
		for range dice.IntN(12) {
			some = append(some, list[dice.IntN(len(list))])
		}
		x := NewIndex(some)
		anyLabels := func() labels.Set {
			set := labels.Set{}
			for _, key := range []string{"app", "team"} {
				if value := pick("", "web", "db", "x"); value != "" {
					set[key] = value
				}
			}
			return set
		}
		pod, profile, namespace := podOf(pick("a", "b", "c"), anyLabels()), pick("berth", "other", "third"), anyLabels()
		if dice.IntN(4) == 0 {
			namespace = nil // not known
		}
		got := x.Candidates(nil, profile, pod, namespace)
		if !slices.IsSorted(got) || len(slices.Compact(slices.Clone(got))) != len(got) {
			t.Fatalf("want each once and in order, got %v", got)
		}
		for i, p := range some {
			if (p == nil || p.Matches(profile, pod, namespace)) && !slices.Contains(got, i) {
				t.Fatalf("policy %d matches %v of profile %s in a namespace with %v, but isn't among %v", i, pod.Labels, profile, namespace, got)
			}
		}
	}
}
