// SPDX-License-Identifier: Apache-2.0

package run

import (
	"bytes"
	"errors"
	"hash/maphash"
	"math"
	"math/bits"
	"slices"
	"sync"
	"time"
	"weak"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/answers"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/intern"
	"github.com/berth-scheduler/berth/host/nodes"
	"github.com/berth-scheduler/berth/host/view"
	"github.com/berth-scheduler/berth/host/world"
)

// views are the records of a version, as its instances have them or will: of the
// nodes and of the cycle's pod. It is safe for concurrent use.
type views struct {
	mu      sync.Mutex
	records records
}

// records are what views keep. Who has them got them from lock.
type records struct {
	meters   *meters
	memory   int64 // of an instance at most
	memoised bool  // answers are kept, so a view is seldom needed twice

	strings     *intern.Table
	encoder     *view.Encoder
	nodes       []nodeView        // by slot
	gone        sets.Set[uint32]  // slots whose views an instance may still have
	versions    *answers.Versions // of nodes
	packer      *view.Packer      // of nodes
	buf, spare  []byte
	pod         []byte
	podCycle    uint64 // cycle whose pod is in pod
	podGroup    uint64 // of that cycle
	counts      []abi.PodCount
	copiedBytes uint64 // of views, into all instances

	checked time.Time // see lingers
	overdue bool
}

func (x *views) lock() *records {
	x.mu.Lock()
	return &x.records
}

// nodeView is the last record of a node.
type nodeView struct {
	object   weak.Pointer[v1.Node]
	packed   []byte // nil: none
	pods     view.Stamps
	misleads bool
	stale    bool // the last sweep found it outdated, and nobody has needed it since
}

// begin starts an epoch: an empty table of strings, no records. Versions of views
// count on.
func (x *views) begin(reads []string) *intern.Table {
	r := x.lock()
	defer x.mu.Unlock()
	r.begin(intern.ForMemory(r.memory), reads)
	return r.strings
}

func (r *records) begin(strings *intern.Table, reads []string) {
	r.strings, r.encoder, r.counts = strings, view.NewEncoder(strings, reads), abi.ParseReads(reads).Counts
	r.nodes, r.gone, r.packer, r.podCycle = nil, nil, new(view.Packer), 0
	r.checked, r.overdue = time.Time{}, false
}

// rest is begin for a policy that nobody asks: no answer needs the versions of views.
func (x *views) rest(reads []string) {
	x.begin(reads)
	r := x.lock()
	defer x.mu.Unlock()
	r.nodes = nil // a record that was made meanwhile would have no version
	r.buf, r.spare, r.pod, r.podCycle = nil, nil, nil, 0
	r.versions.Forget()
}

// size is what rest gives back of the records, in bytes.
func (x *views) size() uint64 {
	r := x.lock()
	defer x.mu.Unlock()
	sum := cap(r.buf) + cap(r.spare) + cap(r.pod)
	for i := range r.nodes {
		sum += cap(r.nodes[i].packed)
	}
	return uint64(sum)
}

// close drops what may be large.
func (x *views) close() {
	r := x.lock()
	defer x.mu.Unlock()
	r.nodes, r.strings, r.encoder, r.packer = nil, nil, nil, nil
	r.buf, r.spare, r.pod = nil, nil, nil
	r.versions.Forget()
}

// endTrials lets go of the pods of simulations, which the version's next pod would do, too.
func (x *views) endTrials() {
	r := x.lock()
	defer x.mu.Unlock()
	if r.encoder != nil {
		r.encoder.EndTrials()
	}
}

// table is the table of strings of this epoch.
func (x *views) table() *intern.Table {
	r := x.lock()
	defer x.mu.Unlock()
	return r.strings
}

// crowded says whether the table of strings is.
func (x *views) crowded() bool {
	r := x.lock()
	defer x.mu.Unlock()
	return r.strings != nil && r.strings.Crowded()
}

// largeView is the size above which a view is worth dropping, in bytes.
const largeView = 2 << 10

// sweep finds the slots of large views that have been outdated since the last sweep. They may be of pods that were deleted long ago:
// tenants choose the nodes that their attempts look at, and no other attempt may come there. The views of busy nodes
// are often outdated, too, but must stay: the next record is made of them.
func (x *views) sweep(index *nodes.Index) (slots []uint32) {
	r := x.lock()
	defer x.mu.Unlock()
	if r.nodes == nil {
		return nil
	}
	for place := range int32(index.Nodes()) {
		slot, ni := index.At(place)
		if int(slot) >= len(r.nodes) || cap(r.nodes[slot].packed) <= largeView || r.versions.Of(slot, ni.GetGeneration()) != 0 {
			continue
		}
		if r.nodes[slot].stale {
			slots = append(slots, slot)
		}
		r.nodes[slot].stale = true
	}
	return slots
}

// drop forgets the views of nodes.
func (x *views) drop(slots []uint32) {
	r := x.lock()
	defer x.mu.Unlock()
	for _, slot := range slots {
		if int(slot) < len(r.nodes) {
			r.nodes[slot] = nodeView{}
			if r.gone == nil {
				r.gone = sets.New[uint32]()
			}
			r.gone.Insert(slot)
		}
	}
}

// dropFrom has an instance forget them, too.
func (x *views) dropFrom(in *guest.Instance) {
	r := x.lock()
	defer x.mu.Unlock()
	if len(r.gone) == 0 {
		return
	}
	for _, slot := range sets.List(r.gone) { // in order, so that each run gives the same addresses
		in.DropNode(slot)
	}
	r.gone = nil
}

// simulatedGeneration stands for a node's generation in the cycle of a pod group, where the scheduler puts
// pods on nodes and leaves their generations alone. It is negative, which no real one is.
func simulatedGeneration(ni fwk.NodeInfo, group uint64) int64 {
	sum := maphash.Comparable(seed, [2]uint64{group, uint64(ni.GetGeneration())})
	for _, p := range ni.GetPods() {
		pod := p.GetPod() // each set of nodes has another copy, maybe with another view.Promise
		sum = bits.RotateLeft64(sum, 1) + maphash.String(seed, string(pod.UID)) + maphash.Comparable(seed, pod)
	}
	return int64(sum) | math.MinInt64
}

var seed = maphash.MakeSeed()

// node brings the record of a snapshot node up to date, and returns it with its version. group is
// that of the cycle, if any.
func (r *records) node(slot uint32, ni fwk.NodeInfo, group uint64) (*nodeView, uint64, error) {
	if grow := int(slot) + 1 - len(r.nodes); grow > 0 {
		r.nodes = slices.Grow(r.nodes, grow)[:slot+1]
	}
	nv, generation := &r.nodes[slot], ni.GetGeneration()
	nv.stale = false
	if group != 0 {
		generation = simulatedGeneration(ni, group)
	}
	if version := r.versions.Of(slot, generation); version != 0 && nv.packed != nil {
		return nv, version, nil
	}
	var last []byte
	if nv.object.Value() == ni.Node() { // as mostly: pods came or went
		last = r.record(nv)
	} else {
		nv.object = weak.Make(ni.Node())
	}
	record, err := r.encoder.NodeAgain(r.buf[:0], ni, last, &nv.pods)
	if err != nil {
		*nv = nodeView{}
		return nil, 0, guest.Unfit(err)
	}
	r.buf, r.spare = record, r.packer.Pack(r.spare[:0], record)
	change := answers.Unchanged
	if !bytes.Equal(nv.packed, r.spare) {
		nv.packed, nv.misleads = view.Refill(nv.packed, r.spare), view.Misleads(record)
		r.meters.encoded.Inc()
		if change = answers.WhollyChanged; last != nil && !nv.misleads {
			change = answers.LoadChanged
		}
	}
	return nv, r.versions.Show(slot, generation, change), nil
}

// record is that of a view, good until the next one.
func (r *records) record(nv *nodeView) []byte { return r.packer.Unpack(&r.spare, nv.packed) }

// refresh brings the view of a snapshot node up to date. If the node has changed in nothing that
// the policy reads, all answers about it hold again.
func (x *views) refresh(slot uint32, ni fwk.NodeInfo) {
	r := x.lock()
	defer x.mu.Unlock()
	_, _, _ = r.node(slot, ni, 0) // whoever asks the policy gets the error
}

// resident makes the view of a snapshot node current in an instance, and says whether it
// misleads. One that does is left out, unless it is wanted anyway.
func (x *views) resident(in *guest.Instance, slot uint32, ni fwk.NodeInfo, group uint64, anyway bool) (_ guest.NodeRef, misleads bool, _ error) {
	r := x.lock()
	defer x.mu.Unlock()
	if !in.Shares(r.strings) { // a worker, while the version's own instance was replaced
		return guest.NodeRef{}, false, errors.New("the instance has an old table of strings")
	}
	nv, version, err := r.node(slot, ni, group)
	if err != nil {
		return guest.NodeRef{}, false, err
	}
	if misleads = nv.misleads; misleads && !anyway {
		return guest.NodeRef{}, true, nil
	}
	if in.Resident(slot, version) {
		return in.Ref(slot), misleads, nil
	}
	record := r.record(nv)
	r.copiedBytes += uint64(len(record))
	r.meters.bytes.Add(float64(len(record)))
	put := in.SetNode
	if r.memoised && len(record) <= guest.PaidView { // to copy it again takes less than to look at it
		put = in.PassNode
	}
	ref, err := put(slot, version, record)
	return ref, misleads, err
}

// misleads says whether the last view of a snapshot node does.
func (x *views) misleads(slot uint32) bool {
	r := x.lock()
	defer x.mu.Unlock()
	return int(slot) < len(r.nodes) && r.nodes[slot].misleads
}

// scratch writes a node info as it is, for one call of an instance, and says whether its
// view misleads. trial says that it may come again with other pods.
func (x *views) scratch(in *guest.Instance, slot uint32, ni fwk.NodeInfo, trial bool) (_ guest.NodeRef, misleads bool, _ error) {
	r := x.lock()
	defer x.mu.Unlock()
	encode := r.encoder.Node
	if trial {
		encode = r.encoder.Trial
	}
	record, err := encode(r.buf[:0], ni)
	if err != nil {
		return guest.NodeRef{}, false, guest.Unfit(err)
	}
	r.buf = record
	ref, err := in.ScratchNode(slot, record)
	return ref, view.Misleads(record), err
}

// partial writes a node of which pods are left out, for one call of an instance.
func (x *views) partial(in *guest.Instance, slot uint32, ni fwk.NodeInfo) (guest.NodeRef, error) {
	r := x.lock()
	defer x.mu.Unlock()
	record, err := r.encoder.Part(r.buf[:0], ni)
	if err != nil {
		return guest.NodeRef{}, guest.Unfit(err)
	}
	r.buf = record
	return in.PassNode(slot, 0, record)
}

// setPod makes a cycle's pod the one that an instance's calls are about.
func (x *views) setPod(in *guest.Instance, c *world.Scene) error {
	r := x.lock()
	defer x.mu.Unlock()
	record, err := r.podOf(c)
	if err != nil {
		return err
	}
	return in.SetPod(record)
}

// podOf is the record of a cycle's pod, good until the lock is given back.
func (r *records) podOf(c *world.Scene) ([]byte, error) {
	if r.podCycle == c.ID {
		return r.pod, nil
	}
	r.turnTo(c)
	counts, err := c.PodCounts(r.counts)
	if err != nil {
		return nil, err
	}
	r.podCycle = 0 // what fails leaves half a record in the place of the last one
	record, err := r.encoder.Pod(r.pod[:0], c.Pod, counts...)
	if err != nil {
		return nil, guest.Unfit(err)
	}
	r.pod, r.podCycle = record, c.ID
	return record, nil
}

// turnTo ends the trials of other attempts. A group's search for victims turns to each member for each pod that it puts back.
func (r *records) turnTo(c *world.Scene) {
	if c.Group == 0 || c.Group != r.podGroup {
		r.encoder.EndTrials()
	}
	r.podGroup = c.Group
}

// recallPod takes a record that is known to be that of a cycle's pod.
func (r *records) recallPod(c *world.Scene, record string) {
	r.turnTo(c)
	r.pod, r.podCycle = append(r.pod[:0], record...), c.ID
}

// setMoved is setPod for a state in which other pods came or went.
func (x *views) setMoved(in *guest.Instance, c *world.Scene, moves world.Moves, declared []abi.PodCount) error {
	counts, err := c.PodCounts(declared)
	if err != nil {
		return err
	}
	r := x.lock()
	defer x.mu.Unlock()
	record, err := r.encoder.Pod(r.buf[:0], c.Pod, moves.Applied(counts)...)
	if err != nil {
		return guest.Unfit(err)
	}
	r.buf = record
	return in.SetPod(record)
}

// otherPod encodes a pod that isn't the cycle's, as far as there is room for it.
func (x *views) otherPod(pod view.Other) ([]byte, error) {
	r := x.lock()
	defer x.mu.Unlock()
	record, err := r.encoder.OtherPod(nil, pod)
	if err != nil {
		return nil, guest.Unfit(err)
	}
	return record, nil
}

// other is a pod that comes to a node or leaves it. A group's simulation begins without the pods that it may evict.
func (v *Version) other(c *world.Scene, pod fwk.PodInfo, on fwk.NodeInfo) view.Other {
	o := view.Other{PodInfo: pod, On: on, Aggregates: v.Desc.Aggregates}
	if slot, ok := c.World.Index.Slot(pod.GetPod().Spec.NodeName); ok && !c.Simulated() {
		o.Among = c.World.Index.In(slot).GetPods()
		if i := slices.IndexFunc(o.Among, func(p fwk.PodInfo) bool { return p.GetPod().UID == pod.GetPod().UID }); i >= 0 {
			o.PodInfo = o.Among[i] // it has its sum, which can take seconds. For the pods of a group, preemption makes new ones.
		}
	}
	return o
}
