// SPDX-License-Identifier: Apache-2.0

package world

import (
	"time"

	v1 "k8s.io/api/core/v1"

	"github.com/berth-scheduler/berth/host/locked"
)

// Delays is how long an attempt has waited for a policy that was busy with pods past Permit. That is the time of
// their namespaces, and not of the attempt's. It is safe for concurrent use.
type Delays struct {
	byNamespace locked.Value[map[string]Delay]
}

// Delay is that of one namespace.
type Delay struct {
	Pod  *v1.Pod // the last one
	Took time.Duration
}

// Add notes that the attempt has waited for a pod.
func (d *Delays) Add(pod *v1.Pod, took time.Duration) {
	all := d.byNamespace.Lock()
	defer d.byNamespace.Unlock()
	if *all == nil {
		*all = map[string]Delay{}
	}
	(*all)[pod.Namespace] = Delay{pod, (*all)[pod.Namespace].Took + took}
}

// Take returns the delays since it was last called.
func (d *Delays) Take() (taken map[string]Delay) {
	all := d.byNamespace.Lock()
	defer d.byNamespace.Unlock()
	taken, *all = *all, nil
	return taken
}
