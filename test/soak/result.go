// SPDX-License-Identifier: Apache-2.0

package main

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// Result is what a soak counted. All but Pods, Late, Swaps, Faults and what follows
// them must be 0; Late, too, where only tenants mean harm.
type Result struct {
	Pods            int `json:"pods"`            // created
	PodsLost        int `json:"podsLost"`        // not bound in the end, or gone without having been deleted
	DoubleBinds     int `json:"doubleBinds"`     // whose node changed, or that a scheduler asked to bind again after it had been told that they are
	Crashes         int `json:"crashes"`         // ends of a scheduler that nobody asked for but the loss of its lease
	MixedVersions   int `json:"mixedVersions"`   // pods on which several versions had a say in one attempt, or none
	LeakedInstances int `json:"leakedInstances"` // versions that hold an instance beside the policies in force
	Late            int `json:"late"`            // pods of others that waited for more than two minutes for a node
	Quarantines     int `json:"quarantines"`     // of policies that do nothing wrong
	SmallRestarted  int `json:"smallRestarted"`  // restarts of small policies for the memory of all
	Swaps           int `json:"swaps"`           // versions that decided about a pod
	Faults          int `json:"faults"`          // injected, of all kinds

	LargeRestarted int `json:"largeRestarted"` // restarts of the other policies for the memory of all

	// Seconds that pods of others waited for a node.
	WaitMedian float64 `json:"waitMedian"`
	Wait99     float64 `json:"wait99"`
	WaitMost   float64 `json:"waitMost"`

	FaultsBy  map[string]int `json:"faultsBy"`
	Restarts  int            `json:"restarts"`  // of schedulers: after kills and lost leases
	Trapped   int            `json:"trapped"`   // faults of guests that the logs tell of
	Bound     int            `json:"bound"`     // pods
	Processes []process      `json:"processes"` // the schedulers at the end
	Seconds   float64        `json:"seconds"`

	LargePods map[string]largePods `json:"largePods"` // of the tenant, by kind

	TenantsOnly bool     `json:"tenantsOnly,omitempty"` // nothing else was to go wrong
	Seed        uint64   `json:"seed"`
	Problems    []string `json:"problems,omitempty"` // the first ones
}

// process is a scheduler at the end, when all is quiet.
type process struct {
	Name       string  `json:"name"`
	RSSMiB     float64 `json:"rssMiB"`
	Goroutines int     `json:"goroutines"`
	FDs        int     `json:"fds"`
	Instances  int     `json:"instances"`
}

// largePods is what the API server made of the large pods of one kind.
type largePods struct {
	Tried    int    `json:"tried"`
	Accepted int    `json:"accepted"`
	Error    string `json:"error,omitempty"` // the first one, since later ones may be due to faults
}

func (r *Result) noteLarge(kind string, err error) {
	if r.LargePods == nil {
		r.LargePods = map[string]largePods{}
	}
	n := r.LargePods[kind]
	if n.Tried++; err == nil {
		n.Accepted++
	} else if n.Error == "" {
		n.Error = fmt.Sprintf("%.300v", err) // it may list each container
	}
	r.LargePods[kind] = n
}

const maxProblems = 20

func (r *Result) problem(format string, args ...any) {
	if len(r.Problems) < maxProblems {
		r.Problems = append(r.Problems, fmt.Sprintf(format, args...))
	}
}

// verdict is an error if something went wrong, or if so little happened that
// nothing could.
func (r *Result) verdict() error {
	var errs []error
	for _, c := range []struct {
		what string
		n    int
	}{
		{"pods lost", r.PodsLost}, {"pods bound twice", r.DoubleBinds}, {"crashes", r.Crashes},
		{"pods with mixed versions", r.MixedVersions}, {"leaked instances", r.LeakedInstances},
		{"quarantines of policies that do nothing wrong", r.Quarantines}, {"restarts of small policies for memory", r.SmallRestarted},
	} {
		if c.n > 0 {
			errs = append(errs, fmt.Errorf("%d %s", c.n, c.what))
		}
	}
	if r.TenantsOnly && r.Late > 0 { // else whoever has no scheduler for minutes waits so long
		errs = append(errs, fmt.Errorf("%d pods of others waited too long", r.Late))
	}
	for _, kind := range slices.Sorted(maps.Keys(r.LargePods)) {
		if n := r.LargePods[kind]; n.Accepted == 0 {
			errs = append(errs, fmt.Errorf("pods with %s: want some accepted, got none of %d: %s", kind, n.Tried, n.Error))
		}
	}
	if r.Bound == 0 || (r.Swaps < 2 || r.LargeRestarted == 0) && !r.TenantsOnly || r.Faults == 0 {
		errs = append(errs, errors.New("next to nothing happened: want pods bound, versions replaced, restarts for memory and faults"))
	}
	return errors.Join(errs...)
}

func (r *Result) text() string {
	var b strings.Builder
	fmt.Fprintf(&b, "pods %d (bound %d), lost %d, bound twice %d, with mixed versions %d\n", r.Pods, r.Bound, r.PodsLost, r.DoubleBinds, r.MixedVersions)
	fmt.Fprintf(&b, "crashes %d, leaked instances %d\n", r.Crashes, r.LeakedInstances)
	fmt.Fprintf(&b, "restarts for the memory of all policies: %d of large policies, %d of small ones\n", r.LargeRestarted, r.SmallRestarted)
	fmt.Fprintf(&b, "waits for a node: median %.1f s, 99 of 100 %.1f s, longest %.1f s, too long %d; quarantines of honest policies %d\n",
		r.WaitMedian, r.Wait99, r.WaitMost, r.Late, r.Quarantines)
	fmt.Fprintf(&b, "versions that decided %d, faults injected %d %v, schedulers started again %d, in %v, seed %d\n",
		r.Swaps, r.Faults, r.FaultsBy, r.Restarts, time.Duration(r.Seconds*float64(time.Second)).Round(time.Second), r.Seed)
	for _, kind := range slices.Sorted(maps.Keys(r.LargePods)) {
		fmt.Fprintf(&b, "pods with %s: %d of %d accepted\n", kind, r.LargePods[kind].Accepted, r.LargePods[kind].Tried)
	}
	for _, p := range r.Processes {
		fmt.Fprintf(&b, "%s: %.0f MiB resident, %d goroutines, %d file descriptors, %d instances\n", p.Name, p.RSSMiB, p.Goroutines, p.FDs, p.Instances)
	}
	for _, p := range r.Problems {
		fmt.Fprintln(&b, p)
	}
	return b.String()
}
