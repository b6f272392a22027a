// SPDX-License-Identifier: Apache-2.0

// Preemption-toleration lets pods of a PriorityClass run for a time before pods
// of a higher priority may evict them.
package main

import (
	"math"
	"strconv"

	"github.com/berth-scheduler/berth/guest-sdk/berth"
)

const (
	priorityClasses = "scheduling.k8s.io/v1/priorityclasses"
	placedPods      = "v1/pods"
)

var policy = berth.Policy{
	Name:    "preemption-toleration",
	Version: "1.0.0",
	Reads:   []berth.Section{berth.PodIdentity, berth.NodePods},
	Actions: []berth.Action{berth.ActionEvict, berth.ActionStore},
	Resources: []berth.Resource{
		{Name: priorityClasses, Fields: []string{"value", "metadata.annotations"}},
		{Name: placedPods, Fields: []string{"spec.priorityClassName"}},
		berth.BudgetResource,
	},
}

func init() { berth.Register(&policy, &preemptionToleration{}) }

// preemptionToleration is the plugin; its fields are its config.
type preemptionToleration struct {
	minimum    string
	seconds    string
	budgets    string
	candidates int64
}

var (
	_ berth.PostFilterPlugin         = &preemptionToleration{}
	_ berth.PodGroupPostFilterPlugin = &preemptionToleration{}
)

// What becomes of victims that a disruption budget protects.
const (
	respect = "Respect"
	violate = "Violate"
)

// All answers but a nomination end the search: the scheduler's own preemption
// knows nothing of tolerations, so it must not be asked.
var (
	noVictims  = berth.UnschedulableAndUnresolvable("preemption: no node fits without pods of a lower priority")
	guarded    = berth.UnschedulableAndUnresolvable("preemption: disruption budgets protect the pods in the way")
	tolerating = berth.UnschedulableAndUnresolvable("preemption: the pods in the way still tolerate it")
	noGroups   = berth.UnschedulableAndUnresolvable("preemption: pod groups can't evict pods")
)

// Config is the policy's config.
func (p *preemptionToleration) Config() berth.Properties {
	return berth.Properties{
		berth.Property("minimumPriorityAnnotation", &p.minimum, berth.String()).Default("preemption-toleration.scheduling.x-k8s.io/minimum-preemptable-priority").
			Doc("annotation of a PriorityClass: from this priority on pods evict its pods at once"),
		berth.Property("tolerationSecondsAnnotation", &p.seconds, berth.String()).Default("preemption-toleration.scheduling.x-k8s.io/toleration-seconds").
			Doc("annotation of a PriorityClass: for how long its pods may run before others evict them; below 0 for ever"),
		berth.Property("disruptionBudgets", &p.budgets, berth.Enum(respect, violate)).Default(respect).
			Doc("Violate evicts pods that a PodDisruptionBudget protects, too, where nothing else helps"),
		berth.Property("candidates", &p.candidates, berth.IntBetween(1, 1000)).Default(20).
			Doc("after how many nodes with victims the search ends"),
	}
}

// toleration is what a PriorityClass says of its pods.
type toleration struct {
	class   string
	value   int64
	minimum int64 // of a pod that evicts them at once
	seconds int64 // below 0 is for ever
	// strictest is for pods of this value whose class isn't known; nil if only this class has the value.
	strictest *toleration
}

// PostFilter finds the node where preemption hurts least, among victims that
// don't tolerate it any more.
func (p *preemptionToleration) PostFilter(c *berth.PostFilterCycle, pod berth.Pod) (*berth.Nomination, *berth.Status) {
	if s := c.MayPreempt(); s != nil {
		return nil, berth.UnschedulableAndUnresolvable(s.Reason())
	}
	tolerations, s := p.tolerations(c)
	if s != nil {
		return nil, s
	}
	budgets, s := c.Budgets()
	if s != nil {
		return nil, s
	}
	search := search{c: c, now: c.Now(), priority: int64(pod.Priority()), tolerations: tolerations, budgets: budgets}
	nomination := p.choose(&search)
	switch {
	case nomination != nil:
		return nomination, nil
	case search.spared == 0 && search.guarded:
		return nil, guarded
	case search.spared == 0:
		return nil, noVictims
	}
	if search.end != never {
		// What is kept for a time wakes the pods that this policy turned down when
		// the time is over.
		c.Store("end/"+pod.UID(), search.end, search.end.Sub(search.now))
	}
	return nil, tolerating
}

// PodGroupPostFilter keeps the scheduler from making room for a pod group. Otherwise a group of one
// pod would evict what this pod alone may not.
func (p *preemptionToleration) PodGroupPostFilter(*berth.PodGroupCycle, berth.Group) (map[string]string, *berth.Status) {
	return nil, noGroups
}

// choose finds the node where the victims hurt least: as few as possible that a
// budget protects, then as PickNode says. It is nil if there is none.
func (p *preemptionToleration) choose(s *search) *berth.Nomination {
	start := 0
	if n := s.c.CandidateCount(); n > 0 {
		start = int(s.now.Unix() % int64(n)) // not always the same nodes first
	}
	var nodes []string
	var choices [][]berth.Victim
	fewest := 0 // violations of budgets on each of these nodes
	for node := range s.c.CandidatesFrom(start) {
		name := string([]byte(node.Name()))
		victims, violations, status := s.c.SelectVictimsWithin(s.budgets, node, func(v berth.NodePod) bool { return s.mayGo(v) })
		if !status.IsSuccess() {
			continue
		}
		switch {
		case violations > 0 && p.budgets == respect:
			s.guarded = true
			continue
		case len(nodes) == 0 || violations < fewest:
			nodes, choices, fewest = nodes[:0], choices[:0], violations
		case violations > fewest:
			continue
		}
		nodes, choices = append(nodes, name), append(choices, victims)
		if violations == 0 && int64(len(choices)) >= p.candidates {
			break
		}
	}
	best := berth.PickNode(choices)
	if best < 0 {
		return nil
	}
	return &berth.Nomination{Node: nodes[best], Victims: choices[best], ViolatePDBs: p.budgets == violate, Final: true}
}

// tolerations are those of all PriorityClasses that have both annotations, as
// numbers.
func (p *preemptionToleration) tolerations(c *berth.PostFilterCycle) ([]toleration, *berth.Status) {
	classes, s := c.Objects(priorityClasses, "", "")
	if s != nil {
		return nil, s
	}
	var list []toleration
	values := map[int64]int{0: 1} // pods without a class have 0
	for class := range classes.All() {
		values[class.Get("value").Int()]++
		annotations := class.Get("metadata", "annotations")
		minimum, seconds := annotations.Get(p.minimum), annotations.Get(p.seconds)
		if !minimum.Exists() || !seconds.Exists() {
			continue
		}
		t := toleration{class: class.Get("metadata", "name").Text(), value: class.Get("value").Int()}
		var err, err2 error
		t.minimum, err = strconv.ParseInt(minimum.Text(), 10, 64)
		t.seconds, err2 = strconv.ParseInt(seconds.Text(), 10, 64)
		if err != nil || err2 != nil {
			berth.LogWarning("a PriorityClass whose annotations aren't whole numbers tolerates nothing", "class", t.class)
			continue
		}
		list = append(list, t)
	}
	for i := range list {
		if values[list[i].value] > 1 {
			list[i].strictest = strictest(list[i], list)
		}
	}
	return list, nil
}

// strictest tolerates whatever a class of t's value does.
func strictest(t toleration, all []toleration) *toleration {
	for _, o := range all {
		if o.value == t.value {
			t.minimum = max(t.minimum, o.minimum)
			t.seconds = int64(max(uint64(t.seconds), uint64(o.seconds))) // below 0 is the longest
		}
	}
	return &t
}

// never is after all other times. longest is the most seconds that are less than that, from
// now on.
const (
	never   = berth.Time(math.MaxInt64)
	longest = 1 << 32
)

// search is one pod's search for victims.
type search struct {
	c           *berth.PostFilterCycle
	now         berth.Time
	priority    int64 // of the pod
	tolerations []toleration
	budgets     *berth.Budgets

	reads   int        // of pods
	spared  int        // pods that tolerate preemption yet
	end     berth.Time // when the first of them doesn't any more
	guarded bool       // a node was left out because of budgets
}

// mayGo says whether a pod of a lower priority may be evicted now.
func (s *search) mayGo(v berth.NodePod) bool {
	if int64(v.Priority()) >= s.priority {
		return false
	}
	t := s.tolerationOf(v)
	if t == nil || s.priority >= t.minimum {
		return true
	}
	end, lasts := never, berth.Duration(t.seconds)*berth.Second
	switch {
	case t.seconds < 0, t.seconds > longest:
	case v.Started() == 0: // about to start
		end = s.now.Add(max(lasts, berth.Second))
	default:
		end = v.Started().Add(lasts)
	}
	if end <= s.now {
		return true
	}
	if s.spared++; s.spared == 1 || end < s.end {
		s.end = end
	}
	return false
}

// maxReads is how many pods a search reads: each may take 500,000 units of fuel.
const maxReads = 64

// tolerationOf is what the PriorityClass of a pod says; nil if it says nothing.
// Where the priority doesn't tell, the class is read, and not the whole pod: a dozen large
// ones would use up all fuel. Labels come with every read, so a pod with very many isn't read.
func (s *search) tolerationOf(v berth.NodePod) *toleration {
	class := ""
	for i := range s.tolerations {
		t := &s.tolerations[i]
		if t.value != int64(v.Priority()) {
			continue
		}
		if class == "" {
			if t.strictest == nil {
				return t
			}
			if s.reads++; s.reads > maxReads || v.Incomplete() {
				return t.strictest
			}
			pod, status := s.c.Object(placedPods, v.Namespace().String(), v.Name())
			if status != nil || pod.Get("metadata", "uid").Text() != v.UID() {
				return t.strictest
			}
			class = pod.Get("spec", "priorityClassName").Text()
		}
		if t.class == class {
			return t
		}
	}
	return nil
}

func main() {}
