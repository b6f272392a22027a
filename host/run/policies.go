// SPDX-License-Identifier: Apache-2.0

package run

import (
	"cmp"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	corelisters "k8s.io/client-go/listers/core/v1"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/policy"
)

// QuarantineReason is what pods hear of a policy in quarantine.
const QuarantineReason = "quarantined after repeated faults"

// ActiveSet is what decides from some moment on. It is never changed: a swap
// puts another one in its place.
type ActiveSet struct {
	Serial  uint64
	Entries []*Entry // by order, then name
	Asides  int      // of them, how many the queue asks
	all     indexed
	gates   indexed // those with pre_enqueue
	weights weights // at Score
	keys    *Entry  // see KeyGiver

	SelectsNamespaces bool                        // some policy goes by their labels
	Namespaces        corelisters.NamespaceLister // nil where there is no API server
}

// indexed are some policies in their order.
type indexed struct {
	entries []*Entry
	index   *policy.Index
}

func indexOf(entries []*Entry) indexed {
	policies := make([]*policy.Policy, len(entries))
	for i, e := range entries {
		policies[i] = e.Policy
	}
	return indexed{entries, policy.NewIndex(policies)}
}

// weights are sums of the weights of scoring policies.
type weights struct {
	everywhere int64
	more       map[string]int64 // by profile, of policies that name their profiles
}

// Entry is one policy in an ActiveSet.
type Entry struct {
	Name    string
	Order   int64
	Policy  *policy.Policy // nil if policy.yaml can't be read and there is no last good one
	Version *Version       // nil if none can run
	Narrow  *policy.Policy // policy, if a newer one leaves out some of the version's pods
	Suspend bool
	// Reason is why there is no version. With fail the pods that match are
	// unschedulable for it, else the policy is ignored.
	Reason string
	Fail   bool
	// Selector stands in for the policy's match where policy is nil.
	Selector labels.Selector
}

// NewActiveSet brings the policies into their order.
func NewActiveSet(serial uint64, entries []*Entry) *ActiveSet {
	slices.SortFunc(entries, func(a, b *Entry) int {
		return cmp.Or(cmp.Compare(a.Order, b.Order), cmp.Compare(a.Name, b.Name))
	})
	s := &ActiveSet{Serial: serial, Entries: entries}
	var gates []*Entry
	for _, e := range entries {
		s.SelectsNamespaces = s.SelectsNamespaces || e.Policy.SelectsNamespaces()
		if e.Version == nil || e.Suspend {
			continue
		}
		if e.Version.blocksQueue() {
			s.Asides++
		}
		if e.Version.Points[abi.PreEnqueue] {
			gates = append(gates, e)
		}
		if e.Version.Points[abi.QueueKey] {
			s.keys = cmp.Or(s.keys, e)
		}
		if e.Version.Points[abi.Score] {
			s.weights.add(e.Policy)
		}
	}
	s.all, s.gates = indexOf(entries), indexOf(gates)
	return s
}

func (w *weights) add(p *policy.Policy) {
	if len(p.Match.SchedulerNames) == 0 {
		w.everywhere += p.Weight
		return
	}
	if w.more == nil {
		w.more = map[string]int64{}
	}
	for _, profile := range p.Match.SchedulerNames {
		w.more[profile] += p.Weight
	}
}

// Matching appends the entries that have a say about a pod to a list, in their order.
func (s *ActiveSet) Matching(list []*Entry, profile string, pod *v1.Pod) []*Entry {
	return s.among(s.all, list, profile, pod)
}

// Gates is Matching for policies with pre_enqueue. The others take no time, however many of their labels a
// pod has. [measured: queue_lock_ms]
func (s *ActiveSet) Gates(list []*Entry, profile string, pod *v1.Pod) []*Entry {
	return s.among(s.gates, list, profile, pod)
}

func (s *ActiveSet) among(some indexed, list []*Entry, profile string, pod *v1.Pod) []*Entry {
	if len(some.entries) == 0 {
		return list
	}
	var buf [16]int
	namespace := s.namespaceOf(pod)
	for _, i := range some.index.Candidates(buf[:0], profile, pod, namespace) {
		if e := some.entries[i]; e.matches(profile, pod, namespace) {
			list = append(list, e)
		}
	}
	return list
}

// Matches says whether one of the set's policies has a say about a pod.
func (s *ActiveSet) Matches(e *Entry, profile string, pod *v1.Pod) bool {
	return e.matches(profile, pod, s.namespaceOf(pod))
}

// matches is ActiveSet's with the labels of the pod's namespace at hand.
func (e *Entry) matches(profile string, pod *v1.Pod, namespace labels.Set) bool {
	switch {
	case e.Suspend:
		return false
	case e.Policy != nil:
		return e.Policy.Matches(profile, pod, namespace)
	case e.Selector != nil:
		return e.Selector.Matches(labels.Set(pod.Labels))
	}
	return true
}

// AvailableTo is the version to ask about a pod of a namespace, or, while none can run
// and the policy must not be ignored, the answer for the pod, which belongs to others, too.
// Both nil means to ignore it.
func (e *Entry) AvailableTo(namespace string, now time.Time) (*Version, *fwk.Status) {
	return e.AvailableAt(InCycles, namespace, now)
}

// AvailableAt is AvailableTo for a point of the queue.
func (e *Entry) AvailableAt(p abi.Point, namespace string, now time.Time) (*Version, *fwk.Status) {
	if e.Version == nil {
		if e.Fail {
			return nil, fwk.NewStatus(fwk.Unschedulable, e.Name+": "+e.Reason)
		}
		return nil, nil
	}
	out, alone := e.Version.Health.quarantinedFor(namespace, now)
	switch {
	case !out:
		return e.Version, nil
	case !e.Version.needed(p):
		return nil, nil
	case alone:
		return nil, e.Version.outAlone
	}
	return nil, e.Version.out
}

// needed says whether a pod must wait if the version can't be asked at all. It must also where only
// failurePolicies has Fail for the point, or with InCycles for any there: a tenant could else get around that.
func (v *Version) needed(at abi.Point) bool {
	for p := range abi.Point(len(abi.Points)) {
		if v.Points[p] && (p == at || at == InCycles && !Rules[p].queue) && v.Policy.OnFailure(p) == policy.Fail {
			return true
		}
	}
	return v.Policy.FailurePolicy == policy.Fail
}

// Has says whether the set has the policy of an entry as it was: what decides
// about a pod that matches it is the same.
func (s *ActiveSet) Has(e *Entry) bool { return e.DecidesLike(s.Entry(e.Name)) }

// DecidesLike compares with another entry of the same policy, which may be nil.
func (e *Entry) DecidesLike(x *Entry) bool {
	return x != nil && x.Version == e.Version && x.Narrow == e.Narrow && (x.Version != nil || x.Policy == e.Policy) &&
		x.Suspend == e.Suspend && x.Fail == e.Fail && x.Reason == e.Reason
}

// Entry is that of a policy, nil if the set has none.
func (s *ActiveSet) Entry(name string) *Entry {
	for _, e := range s.Entries {
		if e.Name == name {
			return e
		}
	}
	return nil
}

// Version is what decides for a policy, nil if none does.
func (s *ActiveSet) Version(name string) *Version {
	if e := s.Entry(name); e != nil {
		return e.Version
	}
	return nil
}

// ScoreWeights is the sum of the weights of a profile's policies that score nodes,
// whether they match a pod or not.
func (s *ActiveSet) ScoreWeights(profile string) int64 {
	return s.weights.everywhere + s.weights.more[profile]
}

// matchesAll says whether a policy has a say about all of some pods.
func (s *ActiveSet) matchesAll(e *Entry, profile string, pods []*v1.Pod) bool {
	for _, p := range pods {
		if !s.Matches(e, profile, p) {
			return false
		}
	}
	return true
}

// KeyGiver is the policy that gives sort keys: the first that can. Keys of two
// policies mean nothing to each other, so no other is ever asked, also not about
// pods that this one doesn't match.
func (s *ActiveSet) KeyGiver() *Entry { return s.keys }
