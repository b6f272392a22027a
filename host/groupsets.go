// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"fmt"
	"math"
	"reflect"
	"time"

	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"
	pluginnames "k8s.io/kubernetes/pkg/scheduler/framework/plugins/names"

	"github.com/berth-scheduler/berth/host/data"
	"github.com/berth-scheduler/berth/host/run"
)

// For each set of nodes that fits a group, kube-scheduler keeps a copy of each pod and the states of all plugins. A topology
// constraint on the host name makes a set of each node. [measured] 200 pods on 300 nodes took over 2 GiB.
//
// Beyond maxSetBytes, a set is kept only if it places more pods than all before it. To stop there wouldn't do: a set
// that takes one pod can fit, and the group would then evict others for the rest. The sets of a topology come in random
// order, so few are better than all before. A policy's may all be, so none is kept beyond maxBetterBytes.
// The memory is estimated, because others can make the heap grow.
const (
	maxSetBytes    = 256 << 20
	maxBetterBytes = 3 * maxSetBytes

	cycleBytes = 4 << 10 // of a pod in a set, in addition to its copy
	nodeBytes  = 128     // for a node of the set: of a rejected pod's status, and of the result for each volume claim
	scoreBytes = 32      // for a node of the set, if policies decide about the pod
	entryBytes = 56      // in a map of a plugin's state, which can be as large as the cluster
)

// fittingSets is the memory and the time of a group's sets. It belongs to the scheduling goroutine, and is nil if there is no limit.
type fittingSets struct {
	begun time.Time
	limit time.Duration

	each  int // bytes of any set, without the states of its pods
	nodes int // of a set, on average
	kept  int // bytes of the sets that fit
	most  int // pods that one of them places

	pods   []fwk.CycleState // in the set that is being tried
	before int              // pods of the group that had a node before it
}

const (
	fittingSetsKey fwk.StateKey = "berth-fitting-sets"
	enoughSets                  = "enough other sets of nodes fit the group"
)

func (s *fittingSets) Clone() fwk.StateData { return s }

func setsOf(group fwk.PodGroupCycleState) *fittingSets {
	if group == nil {
		return nil
	}
	noted, _ := group.Read(fittingSetsKey)
	s, _ := noted.(*fittingSets)
	return s
}

// RunPlacementGeneratePlugins begins the count of a group's sets.
func (f *wrapped) RunPlacementGeneratePlugins(ctx context.Context, state fwk.PodGroupCycleState, group fwk.PodGroupInfo, nodes []fwk.NodeInfo) ([]*fwk.Placement, *fwk.Status) {
	sets, status := f.Framework.RunPlacementGeneratePlugins(ctx, state, group, nodes)
	if len(sets) < 2 || group.GetPodGroup() == nil || !f.cycles.HasPolicies() {
		return sets, status
	}
	listed := 0
	for _, set := range sets {
		listed += len(set.Nodes)
	}
	s := &fittingSets{begun: time.Now(), limit: timeOfGroup(len(group.GetUnscheduledPods())), nodes: listed / len(sets)}
	for _, pod := range group.GetUnscheduledPods() {
		bytes, _ := data.Weigh(pod, math.MaxInt)
		s.each += cycleBytes + bytes + nodeBytes*countClaims(pod)*s.nodes
	}
	state.Write(fittingSetsKey, s)
	return sets, status
}

// begin is called before the first pod of a set, and refuses the set if the time is over. The memory limit isn't enough:
// a set that fails at its last pod takes time, but no memory. If no set has placed a pod, the attempt ends with an error, because
// a rejection would start preemption although another set may fit. The next attempt has the sets in another order.
func (s *fittingSets) begin(p framework.PlacementProgress) *fwk.Status {
	if s == nil {
		return nil
	}
	s.pods, s.before = s.pods[:0], p.Scheduled
	switch {
	case time.Since(s.begun) <= s.limit:
		return nil
	case s.most > p.Scheduled:
		return fwk.NewStatus(fwk.Unschedulable, enoughSets)
	}
	return run.AsForeign(fmt.Sprintf("want a set of nodes for the group within %s, got none; wait for the next attempt, or use a topology key with fewer values", s.limit))
}

// tries is called for each pod.
func (s *fittingSets) tries(pod fwk.CycleState) {
	if s != nil {
		s.pods = append(s.pods, pod)
	}
}

// admit rejects a set as soon as it is known that it won't be kept.
func (s *fittingSets) admit(p framework.PlacementProgress) *fwk.Status {
	if s != nil && (s.kept > maxBetterBytes || s.kept > maxSetBytes && p.Scheduled+p.Remaining <= s.most) {
		return fwk.NewStatus(fwk.Unschedulable, enoughSets)
	}
	return nil
}

// keep is called after the last pod of a set that fits.
func (s *fittingSets) keep(p framework.PlacementProgress) {
	if s == nil {
		return
	}
	s.kept, s.most = s.kept+s.each, max(s.most, p.Scheduled)
	s.kept += nodeBytes * s.nodes * (len(s.pods) - (p.Scheduled - s.before)) // the rejected pods
	for _, pod := range s.pods {
		if run.StateOf(pod) != nil {
			s.kept += scoreBytes * s.nodes
		}
		for _, claim := range unboundOf(volumeClaimsIn(pod)) { // Reserve has copied them, and the state keeps the copies
			bytes, _ := data.Weigh(claim, math.MaxInt)
			s.kept += bytes
		}
		for _, key := range searchKeys {
			state, _ := pod.Read(key)
			s.kept += entryBytes * entriesIn(reflect.ValueOf(state))
		}
		for _, f := range searchFields {
			s.kept += entryBytes * entriesIn(reflect.ValueOf(valueOf[any](privateField(pod, f.key, f.unused))))
			if f.key == pluginnames.DynamicResources { // the other results for volumes point to objects that all share
				results, _ := data.Weigh(valueOf[any](privateField(pod, f.key, f.byNode)), math.MaxInt)
				s.kept += results
			}
		}
	}
}

// entriesIn counts the entries of the maps in a plugin's state. It follows no pointers in it, which lead to what states share.
func entriesIn(state reflect.Value) (n int) {
	switch v := reflect.Indirect(state); v.Kind() {
	case reflect.Struct:
		for _, field := range v.Fields() {
			if field.Kind() != reflect.Pointer {
				n += entriesIn(field)
			}
		}
	case reflect.Map, reflect.Slice:
		if inner := v.Type().Elem().Kind(); inner == reflect.Map || inner == reflect.Slice {
			for _, entries := range v.Seq2() {
				n += entries.Len()
			}
		} else if v.Kind() == reflect.Map {
			n = v.Len()
		}
	}
	return n
}
