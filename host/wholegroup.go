// SPDX-License-Identifier: Apache-2.0

package host

import "sync"

// wholeGroup keeps lone pods from returning to the queue while a pod group is out of it. With each of them, the queue
// of Kubernetes 1.37 forgets which group that is, and splits it: pods that have failed so far stay behind, and the
// others are tried without them. Policies reject waiting pods all the time, so a gang might never be whole again.
//
// A pod can still slip in between the queue's Pop and popped, because Pop blocks. The group then misses one back-off,
// and its next attempt lacks a member that arrived in the same moment.
type wholeGroup struct {
	lone sync.RWMutex // is read by each pod that returns
	out  bool         // for the scheduling goroutine
}

// enter waits until no group is out. The pod may then return, until leave.
func (g *wholeGroup) enter() (waited bool) {
	if waited = !g.lone.TryRLock(); waited {
		g.lone.RLock()
	}
	return waited
}

func (g *wholeGroup) leave() { g.lone.RUnlock() }

func (g *wholeGroup) popped() {
	g.lone.Lock()
	g.out = true
}

// returned lets the lone pods in, before the next group is popped. It may be called without a group.
func (g *wholeGroup) returned() {
	if !g.out {
		return
	}
	g.lone.Unlock()
	g.lone.Lock() // waits until they are in
	g.out = false
	g.lone.Unlock()
}
