// SPDX-License-Identifier: Apache-2.0

package fleet

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"

	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/policy"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/source"
)

// What comes in, who decides then, and what is left to be done.
func TestDecisions(t *testing.T) {
	type input func(*policies) effects
	seen := hosttest.Now
	doc := func(name, spec string) *source.Document {
		seen = seen.Add(time.Second)
		return &source.Document{Key: "configmap/ns/" + name, Name: name, Policy: hosttest.Policy(t, name, spec), Seen: seen}
	}
	told := func(name, spec string, waits bool) input {
		return func(p *policies) effects { d := doc(name, spec); return p.told(d.Key, d, waits) }
	}
	// loaded has a version made of a document, unless that has an error.
	loaded := func(d *source.Document, err error) input {
		return func(p *policies) effects {
			p.plan(d)
			if err != nil {
				return p.loaded(d, nil, err)
			}
			v := testVersion(t, d.Policy.Name, "")
			v.Policy, v.Key = d.Policy, d.Key
			return p.loaded(d, v, nil)
		}
	}
	good := func(name, spec string) input { return loaded(doc(name, spec), nil) }
	bad := func(name, spec string) input { return loaded(doc(name, spec), errors.New("broken")) }
	current := func(p *policies, name string) *run.Version { return p.known["configmap/ns/"+name].current }
	unread := loaded(doc("a", ""), source.ErrUnread)
	pinned := "module: {digest: " + source.Digest(nil) + "}"
	garbled := &source.Document{Key: "configmap/ns/a", Name: "a", Err: errors.New("garbled")}
	tell := func(d *source.Document) input {
		return func(p *policies) effects { return p.told("configmap/ns/a", d, false) }
	}
	begin := func(p *policies) effects { p.begin("configmap/ns/a"); return effects{} }
	recreated := doc("a", "")
	recreated.UID = "2"
	alias := doc("b", "")
	alias.Name, alias.Policy = "a", hosttest.Policy(t, "a", "")
	second := doc("z", "")
	second.Name, second.Policy = "a", alias.Policy
	younger := doc("a", "")
	younger.Created = hosttest.Now
	waiting := func(d *source.Document) input { return func(p *policies) effects { return p.told(d.Key, d, true) } }

	for name, c := range map[string]struct {
		before  []input
		in      input
		decides string
		effects string
	}{
		"pods wait for the first policies":           {nil, told("a", "", true), "a without version", "changed a; load a"},
		"others are loaded first":                    {nil, told("a", "", false), "", "load a"},
		"a first version":                            {nil, good("a", ""), "a", "changed a; next a; report"},
		"another version":                            {[]input{good("a", "")}, good("a", "weight: 2"), "a", "changed a; next a; replaced a; report"},
		"fewer pods are left to it at once":          {[]input{good("a", "")}, told("a", "match: {schedulerNames: [x]}", false), "a narrowed", "changed a; load a"},
		"the same pods are left to it":               {[]input{good("a", "")}, told("a", "weight: 2", false), "a", "load a"},
		"a failed one blocks fewer pods at once":     {[]input{bad("a", "")}, told("a", "match: {schedulerNames: [x]}", false), "a without version", "changed a; load a"},
		"it isn't allowed any more":                  {[]input{good("a", "")}, told("a", "module: {digest: "+source.Digest(nil)+"}", false), "a", "load a; grace a"},
		"the next one takes too long":                {[]input{good("a", ""), told("a", "module: {digest: "+source.Digest(nil)+"}", false)}, func(p *policies) effects { return p.overdue(current(p, "a")) }, "a without version", "changed a; err module: want it loaded within 1m0s; replaced a; forbidden; report"},
		"it is turned off at once":                   {[]input{good("a", "")}, told("a", "suspend: true", false), "a off", "changed a; load a"},
		"it is turned on when it is loaded":          {[]input{good("a", "suspend: true")}, told("a", "", false), "a off", "load a"},
		"no version can be made":                     {nil, bad("a", ""), "a without version", "changed a; err broken; report"},
		"the version before stays":                   {[]input{good("a", "")}, bad("a", ""), "a", "changed a; err broken; report"},
		"the version before isn't allowed":           {[]input{good("a", "")}, bad("a", "module: {digest: "+source.Digest(nil)+"}"), "a without version", "changed a; err broken; replaced a; forbidden; report"},
		"a newer document may allow it":              {[]input{good("a", ""), told("a", "", false)}, bad("a", "module: {digest: "+source.Digest(nil)+"}"), "a", "changed a; err broken; report"},
		"its module can't be read now":               {nil, unread, "a without version", "changed a; retry 1s; err read the module; report"},
		"nor when it is tried again":                 {[]input{unread, unread}, unread, "a without version", "changed a; retry 4s; report"},
		"another policy has the name":                {[]input{good("a", "")}, loaded(alias, nil), "a, a_b without version", "changed a_b; err name: want one that no other policy has, got \"a\", which is configmap/ns/a; report"},
		"a broken policy gives its name up":          {[]input{bad("a", "")}, loaded(second, nil), "a, a_a without version", "changed a; changed a_z; forget a_z; load a; next a; report"},
		"also one that can't be read":                {[]input{loaded(garbled, garbled.Err), loaded(second, nil), begin}, loaded(garbled, garbled.Err), "a, a_a without version", "changed a_a; report"},
		"one whose next version is overdue keeps it": {[]input{good("a", ""), told("a", pinned, false), func(p *policies) effects { return p.overdue(current(p, "a")) }}, loaded(second, nil), "a without version, a_z without version", "changed a_z; err name: want one that no other policy has, got \"a\", which is configmap/ns/a; report"},
		"one that is still loading keeps it":         {[]input{told("a", "", true)}, loaded(second, nil), "a without version, a_z without version", "changed a_z; err name: want one that no other policy has, got \"a\", which is configmap/ns/a; report"},
		"until it is broken":                         {[]input{told("a", "", true), loaded(second, nil), begin}, bad("a", ""), "a without version, a_z without version", "changed a; load z; err broken; report"},
		"the older one gets it after a restart":      {[]input{waiting(younger), waiting(second), begin, loaded(younger, nil)}, loaded(second, nil), "a, a_a without version", "changed a; load a; next a; report"},
		"two broken ones come to rest":               {[]input{bad("a", ""), loaded(second, errors.New("broken"))}, bad("a", ""), "a without version, a_z without version", "changed a; err broken; report"},
		"its source is gone":                         {[]input{good("a", "")}, func(p *policies) effects { return p.removed("configmap/ns/a") }, "", "changed a; forget a; replaced a; removed a"},
		"the name that others want is free":          {[]input{good("a", ""), loaded(alias, nil)}, func(p *policies) effects { return p.removed("configmap/ns/a") }, "a_b without version", "changed a; forget a; load b; replaced a; removed a"},
		"it is in quarantine":                        {[]input{good("a", "")}, func(p *policies) effects { return p.quarantined(current(p, "a"), "faults") }, "a", "report"},
		"a version before it is in quarantine": {[]input{good("a", "")}, func(p *policies) effects {
			old := current(p, "a")
			good("a", "")(p)
			return p.quarantined(old, "faults")
		}, "a", ""},
		"a slow load gives no rights back": {
			[]input{good("a", ""), told("a", pinned, false), tell(garbled), good("a", "weight: 2"), begin},
			loaded(garbled, garbled.Err), "a without version", "changed a; err garbled; replaced a; forbidden; report",
		},
		"a slow load doesn't turn it on": {
			[]input{good("a", ""), told("a", "suspend: true", false), tell(garbled)},
			good("a", "weight: 2"), "a off", "changed a; next a; replaced a; report",
		},
		"a slow load is forbidden before it ends": {
			[]input{good("a", ""), told("a", pinned, false)},
			good("a", "weight: 2"), "a", "",
		},
		"the first load is forbidden before it ends": {
			[]input{told("a", pinned, false)},
			good("a", ""), "", "",
		},
		"another policy's change doesn't hold the pods of a first load": {
			[]input{told("a", "", false), begin, func(p *policies) effects { p.plan(doc("a", "")); return effects{} }},
			good("b", ""), "b", "changed b; next b; report",
		},
		"the last version of a name is closed":    {nil, func(p *policies) effects { return p.ended("a") }, "", "forget a"},
		"a loader is at a deletion meanwhile":     {[]input{tell(nil), begin}, func(p *policies) effects { return p.ended("a") }, "", "forget a"},
		"a namesake that loads keeps its metrics": {[]input{told("a", "", false), begin}, func(p *policies) effects { return p.ended("a") }, "", ""},
		"an update is taken back before it is loaded": {
			[]input{good("a", "mode: Shadow"), told("a", "mode: Shadow", false)},
			good("a", "weight: 2"), "", "",
		},
		"it is deleted at once":        {[]input{good("a", "")}, tell(nil), "a off", "changed a; load a"},
		"it is deleted during a load":  {[]input{good("a", ""), tell(nil)}, good("a", "weight: 2"), "a off", ""},
		"its deletion was overtaken":   {[]input{good("a", "")}, tell(recreated), "a off", "changed a; load a"},
		"it is replaced during a load": {[]input{good("a", ""), tell(recreated)}, good("a", "weight: 2"), "a off", ""},
		"its compiled code is gone":    {[]input{good("a", ""), good("b", "")}, func(p *policies) effects { return p.lost(current(p, "a")) }, "a, b", "load a"},
		"another object has the key":   {[]input{good("a", "")}, func(p *policies) effects { d := doc("a", ""); d.UID = "2"; return p.replaced(d) }, "", "changed a; forget a; replaced a; removed a"},
	} {
		t.Run(name, func(t *testing.T) {
			p := newPolicies(false)
			carryOut := func(in input) effects { // as far as the next decision sees it
				e := in(&p)
				if e.standing != nil {
					e.enforce()
				}
				return e
			}
			for _, in := range c.before {
				carryOut(in)
			}
			if got := carryOut(c.in).String(); got != c.effects {
				t.Errorf("want it done: %s\ngot %s", c.effects, got)
			}
			if got := deciding(&p); got != c.decides {
				t.Errorf("want it decided by %q, got %q", c.decides, got)
			}
		})
	}
}

func (e effects) String() string {
	var list []string
	add := func(what string, is bool, about any) {
		if is {
			list = append(list, strings.TrimSpace(fmt.Sprintln(what, about)))
		}
	}
	names := func(what string, of []string) {
		for _, name := range of {
			add(what, true, path.Base(name))
		}
	}
	version := func(what string, v *run.Version) {
		if v != nil {
			add(what, true, v.Name)
		}
	}
	names("changed", e.changed)
	names("forget", e.forget)
	names("load", e.load)
	add("retry", e.retry > 0, e.retry)
	version("next", e.next)
	if e.err != nil {
		text, _, _ := strings.Cut(e.err.Error(), ";")
		add("err", true, text)
	}
	version("replaced", e.replaced)
	version("grace", e.grace)
	add("forbidden", e.forbidden, "")
	add("removed", e.removed != "", path.Base(e.removed))
	add("report", e.report, "")
	return strings.Join(list, "; ")
}

// deciding are the policies of the active set.
func deciding(p *policies) string {
	active, _ := p.entries()
	var list []string
	for _, e := range run.NewActiveSet(1, active).Entries {
		said := []string{e.Name}
		if e.Version == nil {
			said = append(said, "without version")
		}
		if e.Narrow != nil {
			said = append(said, "narrowed")
		}
		if e.Suspend {
			said = append(said, "off")
		}
		list = append(list, strings.Join(said, " "))
	}
	slices.Sort(list)
	return strings.Join(list, ", ")
}

// The error of a load may repeat a module's text, and pods hear it.
func TestLoadErrorInReason(t *testing.T) {
	p, d := newPolicies(false), &source.Document{Key: "configmap/ns/a", Name: "a"}
	p.plan(d)
	p.loaded(d, nil, errors.New("x, 3 quota: over\n\x1b[2J"+strings.Repeat("y", 1<<20)))
	got := p.known[d.Key].entry(false).Reason
	if !strings.HasPrefix(got, "no version can run: x; 3 quota - over ?[2Jyyy") || len(got) > 2<<10 {
		t.Errorf("want one short line in which no other policy speaks, got %d bytes: %.100q", len(got), got)
	}
}

// No version works, and only the config can't be read.
func TestUnreadableConfig(t *testing.T) {
	for _, c := range []struct {
		field, label policy.FailurePolicy
		holds        bool
	}{{policy.Fail, "", true}, {policy.Ignore, "", false}, {policy.Ignore, policy.Fail, true}, {policy.Fail, policy.Ignore, false}} {
		d, p := source.FromConfigMap(&v1.ConfigMap{Name: "p", Data: map[string]string{
			source.PolicyFile: fmt.Sprintf("%sspec: {failurePolicy: %s, config: {tag: yes}}", head, c.field),
		}}), newPolicies(false)
		d.FailurePolicy = c.label
		_, _, err := p.plan(&d)
		p.loaded(&d, nil, err)
		if active, _ := p.entries(); active[0].Fail != c.holds {
			t.Errorf("%+v: got pods held: %t", c, active[0].Fail)
		}
	}
}
