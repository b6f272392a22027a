// SPDX-License-Identifier: Apache-2.0

package policy

import (
	"testing"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
)

func TestMatches(t *testing.T) {
	pod := func(namespace string, labels map[string]string) *v1.Pod {
		return &v1.Pod{Namespace: namespace, Labels: labels}
	}
	web := map[string]string{"app": "web"}
	for _, test := range []struct {
		name, match, profile string
		pod                  *v1.Pod
		want                 bool
	}{
		{"all", "", "any", pod("a", nil), true},
		{"profile", "{schedulerNames: [berth]}", "berth", pod("a", nil), true},
		{"other profile", "{schedulerNames: [berth]}", "default", pod("a", nil), false},
		{"namespace", "{namespaces: [a, b]}", "berth", pod("b", nil), true},
		{"other namespace", "{namespaces: [a, b]}", "berth", pod("c", nil), false},
		{"label", "{podSelector: {matchLabels: {app: web}}}", "berth", pod("a", web), true},
		{"other label", "{podSelector: {matchLabels: {app: db}}}", "berth", pod("a", web), false},
		{"no label", "{podSelector: {matchLabels: {app: db}}}", "berth", pod("a", nil), false},
		{"empty selector", "{podSelector: {}}", "berth", pod("a", nil), true},
		{"expression", "{podSelector: {matchExpressions: [{key: app, operator: NotIn, values: [db]}]}}", "berth", pod("a", nil), true},
		{"all of them", "{schedulerNames: [berth], namespaces: [a], podSelector: {matchLabels: {app: web}}}", "berth", pod("a", web), true},
		{"all but one", "{schedulerNames: [berth], namespaces: [a], podSelector: {matchLabels: {app: web}}}", "berth", pod("b", web), false},
	} {
		t.Run(test.name, func(t *testing.T) {
			text := head
			if test.match != "" {
				text += "spec: {match: " + test.match + "}\n"
			}
			p, err := Parse([]byte(text))
			if err != nil {
				t.Fatal(err)
			}
			if got := p.Matches(test.profile, test.pod, nil); got != test.want {
				t.Errorf("want %t, got %t", test.want, got)
			}
			if n := testing.AllocsPerRun(100, func() { p.Matches(test.profile, test.pod, nil) }); n != 0 {
				t.Errorf("want no allocations, got %v", n)
			}
			if p.Matches(test.profile, test.pod, nil) && !p.MatchesProfile(test.profile) {
				t.Error("MatchesProfile must hold where Matches does")
			}
		})
	}
}

// A namespaceSelector goes by the labels of the pod's namespace, in addition to all else.
// Without them nothing escapes the policy on their account.
func TestMatchesNamespaceLabels(t *testing.T) {
	prod, test, none := labels.Set{"tier": "prod"}, labels.Set{"tier": "test"}, labels.Set{}
	for name, c := range map[string]struct {
		match     string
		namespace labels.Set
		want      bool
	}{
		"label":               {"{namespaceSelector: {matchLabels: {tier: prod}}}", prod, true},
		"other label":         {"{namespaceSelector: {matchLabels: {tier: prod}}}", test, false},
		"no label":            {"{namespaceSelector: {matchLabels: {tier: prod}}}", none, false},
		"expression":          {"{namespaceSelector: {matchExpressions: [{key: tier, operator: NotIn, values: [prod]}]}}", none, true},
		"empty selector":      {"{namespaceSelector: {}}", none, true},
		"not known":           {"{namespaceSelector: {matchLabels: {tier: prod}}}", nil, true},
		"and its name":        {"{namespaces: [a], namespaceSelector: {matchLabels: {tier: prod}}}", prod, true},
		"but not its name":    {"{namespaces: [b], namespaceSelector: {matchLabels: {tier: prod}}}", prod, false},
		"but not the pod's":   {"{podSelector: {matchLabels: {app: db}}, namespaceSelector: {matchLabels: {tier: prod}}}", prod, false},
		"its name, not known": {"{namespaces: [b], namespaceSelector: {matchLabels: {tier: prod}}}", nil, false},
	} {
		t.Run(name, func(t *testing.T) {
			p, pod := matching(t, c.match)[0], podOf("a", map[string]string{"app": "web"})
			if got := p.Matches("berth", pod, c.namespace); got != c.want {
				t.Errorf("want %t, got %t", c.want, got)
			}
			if n := testing.AllocsPerRun(100, func() { p.Matches("berth", pod, c.namespace) }); n != 0 {
				t.Errorf("want no allocations, got %v", n)
			}
		})
	}
}

// While a newer policy.yaml waits for its module, the pods that it leaves out are free.
func TestWithinNamespaceLabels(t *testing.T) {
	list := matching(t, "{namespaceSelector: {matchLabels: {tier: prod}}}", "{namespaceSelector: {matchExpressions: [{key: team, operator: Exists}]}}", "{}")
	pod := podOf("a", nil)
	for _, c := range []struct {
		old, newer *Policy
		namespace  labels.Set
		want       bool
	}{
		{list[0], list[1], labels.Set{"tier": "prod", "team": "x"}, true},
		{list[0], list[1], labels.Set{"tier": "prod"}, false},
		{list[0], list[1], labels.Set{"team": "x"}, false},
		{list[2], list[0], labels.Set{"team": "x"}, false},
		{list[0], list[2], labels.Set{"tier": "prod"}, true},
	} {
		if got := c.old.Within(c.newer).Matches("berth", pod, c.namespace); got != c.want {
			t.Errorf("%s within %s, labels %v: want %t, got %t", c.old.Effective(), c.newer.Effective(), c.namespace, c.want, got)
		}
	}
}
