// SPDX-License-Identifier: Apache-2.0

// Package runtest makes versions of policies for the tests of the packages above run.
package runtest

import (
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/module"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/world"
)

// Nobody loaded a version.
type Nobody struct{}

// Report does nothing.
func (Nobody) Report(*run.Version) {}

// LogFault does nothing.
func (Nobody) LogFault(*run.Version, *guest.Fault, *v1.Pod) {}

// Quarantine does nothing.
func (Nobody) Quarantine(*run.Version, run.Quarantine, string) {}

// Loaded is what a version is made from that has no module.
func Loaded(t testing.TB, name, spec string) run.Loaded {
	return run.Loaded{
		Policy: hosttest.Policy(t, name, spec), Module: &module.Module{}, Desc: &abi.Description{},
		Instances: 1, Log: func(string, uint32, string) {}, Close: func() {},
	}
}

// Version is a version without an instance: what it answers must be known before it is asked.
func Version(t testing.TB, name, spec string, points ...abi.Point) *run.Version {
	t.Helper()
	x := Loaded(t, name, spec)
	for _, p := range points {
		x.Desc.Points = append(x.Desc.Points, p.String())
	}
	return run.NewVersion(&world.World{Clock: func() time.Time { return hosttest.Now }}, Nobody{}, x)
}

// Entry is a version in an active set.
func Entry(v *run.Version) *run.Entry {
	return &run.Entry{Name: v.Name, Order: v.Policy.Order, Policy: v.Policy, Version: v}
}
