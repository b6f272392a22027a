// SPDX-License-Identifier: Apache-2.0

package queue

import (
	"slices"
	"time"

	"github.com/berth-scheduler/berth/host/locked"
	"github.com/berth-scheduler/berth/host/run"
)

// A fault in queueing_hint costs an instance, with all that the policy remembers of pending pods. Either
// the event or the pod may be the cause. So for suspectFor the policy isn't asked about that sender's events
// for that namespace's pods. A party that was in suspectAfter such pairs is taken for the cause, and isn't
// asked about at all.
const (
	suspectFor   = 10 * time.Minute
	suspectAfter = 3
)

// suspect is a version that is asked about the events of one namespace, for the pods of one.
type suspect struct {
	v            *run.Version
	sends, waits string
	at           time.Time
}

// suspects are the recent faults, which are few: each has taken the time to start an instance. It is
// safe for concurrent use.
type suspects struct{ list locked.Value[[]suspect] }

func (x *suspects) add(s suspect) {
	list := x.list.Lock()
	defer x.list.Unlock()
	*list = append(*list, s)
}

// include says whether a call isn't to be made.
func (x *suspects) include(call suspect) bool {
	list := x.list.Lock()
	defer x.list.Unlock()
	*list = slices.DeleteFunc(*list, func(s suspect) bool { return call.at.Sub(s.at) >= suspectFor })
	var sent, waited int
	for _, s := range *list {
		switch {
		case s.v != call.v:
		case s.sends == call.sends && s.waits == call.waits:
			return true
		case s.sends == call.sends:
			sent++
		case s.waits == call.waits:
			waited++
		}
	}
	return max(sent, waited) >= suspectAfter
}

func (x *suspects) forget(policy string) {
	list := x.list.Lock()
	defer x.list.Unlock()
	*list = slices.DeleteFunc(*list, func(s suspect) bool { return s.v.Name == policy })
}
