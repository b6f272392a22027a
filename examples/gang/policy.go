// SPDX-License-Identifier: Apache-2.0

// Gang places groups of pods as a whole or not at all.
package main

import "github.com/berth-scheduler/berth/guest-sdk/berth"

var policy = berth.Policy{
	Name:    "gang",
	Version: "1.0.0",
	Reads: []berth.Section{
		berth.PodLabels, berth.PodIdentity, berth.PodResources, berth.PodGroup, berth.PodNodeSelector, berth.PodNodeAffinity,
		berth.PodTolerations, berth.NodeLabels, berth.NodeTaints, berth.NodePods, berth.NodeResources,
	},
	Actions: []berth.Action{berth.ActionAllow, berth.ActionReject, berth.ActionStore, berth.ActionEvict},
}

func init() { berth.Register(&policy, &gang{}) }

// gang is the plugin; its fields are its config.
type gang struct {
	nameLabel berth.Symbol
	sizeLabel berth.Symbol
	timeout   int64
	pause     int64
	loans     bool
}

var (
	_ berth.PreEnqueuePlugin     = &gang{}
	_ berth.QueueKeyPlugin       = &gang{}
	_ berth.PreFilterNodesPlugin = &gang{}
	_ berth.PostFilterPlugin     = &gang{}
	_ berth.ReservePlugin        = &gang{}
	_ berth.PermitPlugin         = &gang{}
)

// Reasons.
var (
	badSize  = berth.UnschedulableAndUnresolvable("the gang's size is not a number above 0")
	pausing  = berth.UnschedulableAndUnresolvable("the gang could not be placed as a whole a moment ago") // nobody evicts for it meanwhile
	noRoom   = berth.Unschedulable("there is no room for the whole gang")
	neverFit = berth.UnschedulableAndUnresolvable("there is no room for the whole gang, even without pods of lower priority")
	waiting  = berth.Wait("waits for the rest of its gang")
	resting  = berth.UnschedulableAndUnresolvable("the gang could not start after its evictions, and can evict again within five minutes")
	tooSlow  = berth.UnschedulableAndUnresolvable("the evicted pods don't end") // this ends the nomination
	noHelp   = berth.Unschedulable("no pods of lower priority make room for the gang")
)

const apart = "the gang can't be placed as a whole"

// Config is the policy's config.
func (p *gang) Config() berth.Properties {
	return berth.Properties{
		berth.Property("nameLabel", &p.nameLabel, berth.Name()).Default(berth.NewSymbol("example.com/gang")).
			Doc("pod label with the name of the pod's gang in its namespace"),
		berth.Property("sizeLabel", &p.sizeLabel, berth.Name()).Default(berth.NewSymbol("example.com/gang-size")).
			Doc("pod label with the number of pods that must have a node before any of them starts"),
		berth.Property("timeoutSeconds", &p.timeout, berth.IntBetween(1, 900)).Default(60).
			Doc("how long placed pods hold their nodes for the rest of the gang"),
		berth.Property("pauseSeconds", &p.pause, berth.IntBetween(1, 900)).Default(5).
			Doc("how long a gang that gave its nodes back lets others go first"),
		berth.Property("loans", &p.loans, berth.Bool()).Default(false).
			Doc("whether another policy, such as quota, can take room back from other namespaces"),
	}
}

// Keys of what is kept in the host.
const (
	gaveUp  = "gave up"  // the gang that gave its nodes back a moment ago
	paused  = "paused/"  // and the gang: it lets others go first
	gathers = "gathers/" // and the gang: a pod was nominated just now, so victims may not be terminating yet
	trails  = "trails/"  // and the gang: see trail
	evicted = "evicted/" // and the gang: whether it has evicted in this try, if this policy has nominated its pods
	patient = "patient/" // and the gang: it began to evict less than longestWait ago
	rests   = "rests/"   // and the gang: nobody evicts for it
	rested  = "rested/"  // and the gang: how long its last rest was
	since   = "since/"   // and the gang: when its first pod came
	started = "started/" // and the gang: when its pods were last approved
	stuck   = "stuck/"   // and the gang: when it first kept its nodes because another gave up
)

// isSet says whether a key is stored.
func isSet(c *berth.Cycle, key string) bool {
	value, s := c.Stored(key)
	return s == nil && value.Exists()
}

// identity names a pod's gang: namespace and name; empty where it is in none.
func (p *gang) identity(pod berth.Pod) string {
	name := pod.Group()
	if label, ok := pod.Label(p.nameLabel); ok {
		name = label.String()
	}
	if name == "" {
		return ""
	}
	return pod.Namespace().String() + "/" + name
}

// begin is what there is to know of a pod's gang before the nodes are looked at: how
// many pods must be placed together, 0 if that can't be read, and of a PodGroup how
// many have a node. Of others the nodes tell.
func (p *gang) begin(c *berth.Cycle, pod berth.Pod, name string) (*attempt, *berth.Status) {
	a := &attempt{name: name, namespace: pod.Namespace(), label: name[len(pod.Namespace().String())+1:]}
	text, sized := pod.Label(p.sizeLabel)
	a.size = number(text.String())
	named := pod.HasLabel(p.nameLabel)
	if named && sized {
		return a, nil
	}
	group, s := c.GroupSize(pod.Namespace().String(), pod.Group())
	if !sized {
		a.size = group.Get("spec", "schedulingPolicy", "gang", "minCount").Int()
	}
	if !named {
		a.placed = group.Get("placed").Int()
	}
	return a, s
}

// number reads decimal digits. It is 0 for other texts, and from 2^31 on. (Package strconv would add much to the module.)
func number(text string) (n int64) {
	for _, digit := range []byte(text) {
		if n = 10*n + int64(digit-'0'); digit < '0' || digit > '9' || n >= 1<<31 {
			return 0
		}
	}
	return n
}

// PreEnqueue notes when a gang's first pod came.
func (p *gang) PreEnqueue(c *berth.Cycle, pod berth.Pod) *berth.Status {
	name := p.identity(pod)
	if name == "" {
		return nil
	}
	if first, s := c.Stored(since + name); s == nil && !first.Exists() {
		c.Store(since+name, pod.Created(), berth.Hour)
	}
	return nil
}

// longestTurn is after how long a pod or a gang counts as new again. Pods that never fit return to the
// queue again and again: if they always came first, they could keep the scheduler from all others.
const longestTurn = 5 * berth.Minute

// QueueKey puts pods of higher priority first, then those whose gang came first,
// so that the pods of a gang come one after another.
func (p *gang) QueueKey(c *berth.Cycle, pod berth.Pod) int64 {
	came := pod.Created()
	if name := p.identity(pod); name != "" {
		if first, s := c.Stored(since + name); s == nil && first.Exists() {
			came = berth.Time(first.Int())
		}
	}
	if age := c.Now().Sub(came); age > 0 {
		came = c.Now().Add(-(age % longestTurn))
	}
	return (1<<31-1-int64(pod.Priority()))<<31 | came.Unix()&(1<<31-1)
}

// attempt is what one attempt to place a pod knows of its gang.
type attempt struct {
	name      string // see identity
	namespace berth.ID
	label     string // the name without the namespace

	size   int64
	placed int64    // pods of the gang on nodes, assumed ones included
	room   int64    // how many pods like this one fit at most
	soon   int64    // the same without pods that end soon; 0 unless the pod is nominated
	most   int64    // the same without pods that may be evicted
	hosts  []string // nodes with pods of other gangs that have a lower priority
	others jobs     // these pods, once a search has needed them

	history
	permitted bool // the pod has come as far as Permit
}

// lacksRoom says that the gang needs evictions.
func (a *attempt) lacksRoom() bool { return a.placed+a.room < a.size }

// Clone copies what AddPod and RemovePod could change, were there any.
func (a *attempt) Clone() berth.State { copied := *a; return &copied }

// PreFilterBegin turns the pod away while its gang lets others go first.
func (p *gang) PreFilterBegin(c *berth.Cycle, pod berth.Pod) *berth.Status {
	name := p.identity(pod)
	if name == "" {
		return berth.Skip()
	}
	a, s := p.begin(c, pod, name)
	if s != nil {
		return s
	} else if a.size < 1 {
		return badSize
	}
	if pause, s := c.Stored(paused + name); s != nil {
		return s
	} else if pause.Exists() && !nominated(c, pod) { // it would lose the room that it has evicted for
		return pausing
	}
	if !p.loans { // else the other policy chooses again
		a.history = recall(c, pod, name)
	}
	c.SetState(a)
	return nil
}

// nominated says whether the scheduler keeps a node for a pod. The pod's own
// field also names the node that it has just given back, until the API server is told.
func nominated(c *berth.Cycle, pod berth.Pod) bool {
	if pod.NominatedNode() == "" {
		return false
	}
	pods, _ := c.NominatedIn(pod.NominatedNode(), pod.Namespace().String())
	for other := range pods.All() {
		if other.Get("uid").Text() == pod.UID() {
			return true
		}
	}
	return false
}

// PreFilterNode counts the gang's pods on a node, and how many more fit.
func (p *gang) PreFilterNode(c *berth.Cycle, pod berth.Pod, node berth.Node) *berth.Status {
	a, _ := c.State[*attempt]()
	hosts := false
	for other := range node.Pods().All() {
		if other.Namespace() == a.namespace && a.isFor(p.jobOf(other)) {
			a.placed++
		} else if !hosts && other.Priority() < pod.Priority() {
			hosts = other.HasLabel(p.nameLabel)
		}
	}
	if hosts {
		a.hosts = append(a.hosts, clone(node.Name()))
	}
	if !suits(pod, node) {
		return nil
	}
	a.room += fits(pod, node, nil)
	if pod.NominatedNode() != "" {
		soon := fits(pod, node, func(other berth.NodePod) bool { return other.Terminating() && !a.lingers(c, other) })
		if a.chooses && node.Name() == pod.NominatedNode() && soon == 0 && fits(pod, node, berth.NodePod.Terminating) > 0 { // it needs a pod that lingers
			p.rest(c, a.name)
			return tooSlow
		}
		a.soon += soon
	}
	a.most += fits(pod, node, func(other berth.NodePod) bool {
		if a.wary && a.lingers(c, other) {
			return false
		}
		return other.Priority() < pod.Priority() || p.loans && other.Namespace() != pod.Namespace()
	})
	return nil
}

// suits says whether a pod selects a node and tolerates its taints.
func suits(pod berth.Pod, node berth.Node) bool {
	_, tainted := pod.UntoleratedTaint(node)
	return !tainted && pod.Selects(node)
}

// clone keeps a text over the call.
func clone(s string) string { return string([]byte(s)) }

// job is a gang by its namespace and label. Numbers keep a map of many gangs cheap.
type job struct{ namespace, name berth.ID }

// jobOf is the gang of a pod on a node. Without one its name is 0.
func (p *gang) jobOf(pod berth.NodePod) job {
	name, _ := pod.Label(p.nameLabel)
	return job{pod.Namespace(), name}
}

// isFor says whether the attempt is for a gang.
func (a *attempt) isFor(j job) bool { return j.namespace == a.namespace && j.name.String() == a.label }

// fits is how many pods that ask for what the pod asks for a node has room for.
// The room of pods that may go counts as free; with nil none may.
func fits(pod berth.Pod, node berth.Node, mayGo func(berth.NodePod) bool) int64 {
	slots := node.Resource(berth.PodCount).Free()
	if mayGo != nil {
		for other := range node.Pods().All() {
			if mayGo(other) {
				slots++
			}
		}
	}
	for r := range pod.Resources().All() {
		if r.Request() > 0 {
			slots = min(slots, max(free(node, r.Name(), mayGo), 0)/r.Request())
		}
	}
	return max(slots, 0)
}

// free is what a node has free of a resource.
func free(node berth.Node, name berth.ID, mayGo func(berth.NodePod) bool) (amount int64) {
	amount = node.Resource(name).Free()
	if mayGo == nil {
		return amount
	}
	for other := range node.Pods().All() {
		if mayGo(other) {
			amount += other.Requests().Get(name)
		}
	}
	return amount
}

// PreFilterEnd turns the pod away if its gang can't be placed as a whole. The room is an
// upper bound: not all that keeps a pod off a node is known yet. A nominated pod keeps its node meanwhile.
func (p *gang) PreFilterEnd(c *berth.Cycle, pod berth.Pod) *berth.Status {
	a, _ := c.State[*attempt]()
	switch {
	case a.placed+a.most < a.size:
		if pod.NominatedNode() != "" { // it loses its node without giving up
			p.rest(c, a.name)
		}
		return neverFit
	case pod.NominatedNode() != "" && !a.expectsRoom(c):
		// It would keep its nominated node without end, if the other pods differ from it or are missing. Permit has a timeout.
	case a.lacksRoom() && !p.loans: // loans are taken back pod by pod
		if pod.NominatedNode() == "" && isSet(c, rests+a.name) {
			return resting
		}
		return noRoom
	}
	return nil
}

// expectsRoom says whether evictions are about to make room for the whole gang. If it has
// only taken free nodes, the terminating pods aren't its victims.
func (a *attempt) expectsRoom(c *berth.Cycle) bool {
	if isSet(c, gathers+a.name) {
		return true
	}
	if a.placed+a.soon < a.size {
		return false
	}
	did, s := c.Stored(evicted + a.name)
	return s != nil || !did.Exists() || did.Bool()
}

// PostFilter evicts pods of lower priority, of gangs all pods or none. Without
// any the pods of this gang that have a node give it back.
func (p *gang) PostFilter(c *berth.PostFilterCycle, pod berth.Pod) (*berth.Nomination, *berth.Status) {
	a, ok := c.State[*attempt]()
	if !ok && p.identity(pod) == "" {
		return nil, berth.Skip()
	} else if !ok {
		return nil, noHelp // it isn't its turn
	}
	if s := c.MayPreempt(); s != nil {
		return nil, s
	}
	refusal := resting
	if !isSet(c.Cycle, rests+a.name) {
		if best := p.nominate(c, pod, a); best != nil {
			return best, nil
		}
		refusal = noHelp
	}
	if held, s := c.Held(a.name); s != nil {
		return nil, s
	} else if held == 0 {
		return nil, refusal
	}
	if keeps, s := p.keepsNodes(c.Cycle, a.name); s != nil {
		return nil, s
	} else if !keeps {
		p.disband(c.Cycle, a.name)
	}
	return nil, refusal
}

// moment is how long it takes until the nodes that a gang gave back are free.
const moment = berth.Second

// keepsNodes says whether a gang that is stuck goes on waiting. One gang gives up at a time: what it
// held may be all that another lacks. That counts for one moment only, because a tenant's gangs
// can give up without end.
func (p *gang) keepsNodes(c *berth.Cycle, name string) (bool, *berth.Status) {
	if other, s := c.Stored(gaveUp); s != nil || !other.Exists() || other.Text() == name {
		return false, s
	}
	if first, s := c.Stored(stuck + name); s != nil || first.Exists() {
		return berth.Duration(c.Now()-berth.Time(first.Int())) < moment, s
	}
	c.Store(stuck+name, c.Now(), berth.Duration(p.timeout)*berth.Second)
	return true, nil
}

// Reserve lets go of the list of nodes, which each pod would else keep while it waits. It has nothing
// to note: the scheduler counts the pod as placed.
func (p *gang) Reserve(c *berth.Cycle, _ berth.Pod, _ berth.Node) *berth.Status {
	if a, ok := c.State[*attempt](); ok {
		a.hosts = nil
	}
	return nil
}

// Unreserve follows when a pod of the gang could not keep its node: its time was
// over, or it was rejected. Then none keeps one, unless the gang was approved.
// It also ends each simulation of a PodGroup, which gives nothing up.
func (p *gang) Unreserve(c *berth.Cycle, pod berth.Pod, _ berth.Node) {
	if a, ok := c.State[*attempt](); ok && !a.permitted && pod.Group() != "" {
		return
	}
	if name := p.identity(pod); name != "" && !approved(c, name) {
		p.disband(c, name)
	}
}

// approved says whether the gang was approved since the pod's cycle began. If such a pod can't be bound, the others
// start anyway. During a pause, they would run without it, and other gangs would take its room.
func approved(c *berth.Cycle, name string) bool {
	at, s := c.Stored(started + name)
	return s == nil && at.Exists() && berth.Time(at.Int()) >= c.Now()
}

// disband gives back the nodes that the gang's waiting pods hold, and lets other
// gangs go first for a while.
func (p *gang) disband(c *berth.Cycle, name string) {
	c.RejectAll(name, apart)
	c.Store(paused+name, true, berth.Duration(p.pause)*berth.Second)
	c.Store(gaveUp, name, moment)
	c.Forget(stuck + name)
	p.rest(c, name)
}

// longestRest is as long as the kubelet waits for a container that keeps crashing.
const longestRest = 5 * berth.Minute

// rest keeps a gang that has evicted in vain from evicting, twice as long each time. A gang
// that can never start would otherwise evict after each pause.
func (p *gang) rest(c *berth.Cycle, name string) {
	c.Forget(trails + name) // the nodes that it gives back are free
	did := hasEvicted(c, name)
	if c.Forget(evicted + name); !did {
		return
	}
	last, s := c.Stored(rested + name)
	if s != nil {
		return
	}
	length := min(max(2*berth.Duration(last.Int()), berth.Duration(p.pause)*berth.Second), longestRest)
	c.Store(rests+name, true, length)
	c.Store(rested+name, length, berth.Hour)
}

// longestBinding is more than kube-scheduler waits for volumes or devices by default.
const longestBinding = 15 * berth.Minute

// Permit holds the pod until enough of its gang have a node.
func (p *gang) Permit(c *berth.Cycle, pod berth.Pod, _ berth.Node) (*berth.Status, berth.Duration) {
	name := p.identity(pod)
	if name == "" {
		return nil, 0
	}
	a, _ := c.State[*attempt]()
	a.permitted = true
	if a.placed+1 < a.size {
		c.HoldAs(name)
		return waiting, berth.Duration(p.timeout) * berth.Second
	}
	c.AllowAll(name)
	c.Store(started+name, c.Now(), longestBinding)
	c.Forget(evicted + name)
	c.Forget(rests + name)
	c.Forget(rested + name)
	return nil, 0
}

func main() {}
