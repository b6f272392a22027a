// SPDX-License-Identifier: Apache-2.0

package fleet

import (
	"errors"
	"strings"
	"testing"

	"k8s.io/klog/v2"

	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/metrics"
	"github.com/berth-scheduler/berth/host/policy"
	"github.com/berth-scheduler/berth/host/source"
	"github.com/berth-scheduler/berth/host/store"
)

// A policy decides nothing from the moment that its newest policy.yaml says so, also while no
// version of it can run. Until a version can be made that decides, the one that doesn't stays.
func TestShadow(t *testing.T) {
	metrics.Register()
	broken := errors.New("module: truncated")
	for name, c := range map[string]struct {
		running, newest string // modes; no version runs without the first
		decides, warned bool   // has a part in the active set; after the newest version failed
		state           string
	}{
		"turned to Shadow":          {"Enforce", "Shadow", false, true, store.Failed},
		"turned to Enforce":         {"Shadow", "Enforce", false, false, store.Outdated},
		"never ran":                 {"", "Shadow", false, false, store.Failed},
		"never ran, but is to fail": {"", "Enforce", true, false, store.Failed},
		"stays":                     {"Enforce", "Enforce", true, false, store.Outdated},
	} {
		t.Run(name, func(t *testing.T) {
			m, _ := testManager(t, klog.Logger{})
			const key = "configmap/ns/p"
			if c.running != "" {
				v := testVersion(t, "p", "mode: "+c.running)
				m.peek().known[key] = &standing{key: key, name: "p", current: v, rules: v.Policy, doc: &source.Document{Key: key, Name: "p", Policy: v.Policy}}
				m.publish(m.peek())
			}
			m.Set(source.Document{Key: key, Name: "p", Policy: hosttest.Policy(t, "p", "mode: "+c.newest), Err: broken})
			if c.running != "" && (len(m.Cycles.Active.Load().Entries) > 0) != c.decides {
				t.Errorf("before it is loaded: want it to decide: %t", c.decides)
			}
			m.process(key)
			if (len(m.Cycles.Active.Load().Entries) > 0) != c.decides {
				t.Errorf("want it to decide: %t", c.decides)
			}
			s := m.policies.Lock().known[key]
			defer m.policies.Unlock() // a report is on its way
			if mode := m.Status(s).Mode; s.outcome.State != c.state || (mode == policy.Shadow) == c.decides {
				t.Errorf("want state %s, got %s in mode %q", c.state, s.outcome.State, mode)
			}
			if strings.Contains(s.outcome.message, "spec.mode") != c.warned {
				t.Errorf("got message %q", s.outcome.message)
			}
		})
	}
}

// Commands that show what a policy would decide have it decide.
func TestInsteadDecides(t *testing.T) {
	for _, all := range []bool{false, true} {
		m, _ := testManager(t, klog.Logger{})
		p := hosttest.Policy(t, "new", "mode: Shadow")
		m.Instead, m.Enforce = []source.Document{{Key: "file/new", Name: "new"}}, all
		for _, name := range []string{"new", "other"} {
			m.Set(source.Document{Key: "file/" + name, Name: name, Policy: p})
		}
		if got := m.peek().pending["file/new"].Policy.Mode; got != policy.Enforce {
			t.Errorf("all %t: want the new version to decide, got mode %s", all, got)
		}
		if got := m.peek().pending["file/other"].Policy.Mode; (got == policy.Enforce) != all {
			t.Errorf("all %t: got the other policy in mode %s", all, got)
		}
	}
}
