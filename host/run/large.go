// SPDX-License-Identifier: Apache-2.0

package run

import (
	"errors"
	"time"

	"github.com/berth-scheduler/berth/host/guest"
)

// A large pod brings the fuel to read it into each call, and there may be a call for each node.
// Nobody else is scheduled meanwhile. So a policy's calls about the nodes of such pods may take LargeTime in one
// attempt, and in the long run LargeShare of the time for each namespace.
const (
	LargeTime  = 5 * time.Second
	LargeShare = 0.1
)

// ordinaryNode is how long any pod may take for a node. That doesn't count, so that large pods which are
// quick to look at come as fast as others.
const ordinaryNode = 20 * time.Microsecond

var errLarge = errors.New("the large pods of the namespace have taken too much time for now")

// callLarge is call for a large pod. The share is looked at only as an attempt begins: else many
// pods would each get a part of the time that they need, and none would be placed.
func (t *Talk) callLarge(call *guest.Call) error {
	namespace, begun := t.scene.Pod.Namespace, time.Now()
	if t.turn.large > t.large.Most || t.turn.large == 0 && t.large.Spent(namespace) {
		return t.Cp.giveUp(guest.Unfit(errLarge))
	}
	err := t.call(call)
	took := max(time.Since(begun)-time.Duration(len(call.Nodes))*ordinaryNode, 0)
	t.turn.large += took
	t.large.Took(namespace, took)
	return err
}
