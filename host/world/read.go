// SPDX-License-Identifier: Apache-2.0

package world

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"strings"
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/fuel"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/metrics"
	"github.com/berth-scheduler/berth/host/view"
)

// Reading is a guest's call of the import read.
type Reading struct {
	World    *World
	Client   *Client // nil: not in a call
	Point    abi.Point
	Pod      *v1.Pod                  // of the call; nil where there is none
	Scene    *Scene                   // nil at points outside of a scheduling cycle: no snapshot may be read
	Inst     *guest.Instance          // that calls; nil has fuel without end
	Proposed []fwk.ProposedAssignment // of the placement that is being scored
	Kept     *Intake                  // bytes of all steps of a conversation, whose guest keeps what it reads; nil outside of one
	Withheld []string                 // namespaces whose declared objects the policy fails on: they read as too large
	Screen   *Screen                  // nil unless the call is played again
	at       time.Time                // see now
	what     abi.Read
	key      []string
	purse    fuel.Purse      // what the read may take
	writer   *view.Writer    // kept from call to call
	status   abi.ValueWriter // for the reads of one call

	foreign     bool   // others than the pod's namespace decide what the read costs
	owner       string // the one of them whose objects are read, if there is one
	withholds   bool   // these, which no smaller call would change
	fuel, bytes Intake // of the call
	cut         bool   // a read of the call was too large, or a list incomplete

	searched fwk.NodeInfo // the last node of the call on which a pod was read
	placed   PodFinder
}

// Intake is how much foreign reads have taken of something.
type Intake struct {
	all int64
	by  map[string]int64 // owner
}

func (x *Intake) add(owner string, n int64) {
	if x.all += n; owner != "" {
		x.owners()[owner] += n
	}
}

func (x *Intake) owners() map[string]int64 {
	if x.by == nil {
		x.by = map[string]int64{}
	}
	return x.by
}

// writers are those that wrote large records. What they have of memory is worth using again:
// [measured] where each page is new, a record takes five times as long.
var writers = sync.Pool{New: func() any { return new(view.Writer) }}

// Begin is for the reads of another call.
func (r *Reading) Begin(next Reading) {
	switch {
	case r.writer == nil:
	case r.writer.Large():
		writers.Put(r.writer)
	default:
		next.writer = r.writer
	}
	*r = next
}

// readAnswer is a tree for a view.Writer or a finished record; without either, code says
// why.
type readAnswer struct {
	tree   any
	record []byte
	code   int64
	given  bool // a part of what the call is about: limits.read doesn't concern it, and its reader pays for it
}

var (
	absent   = readAnswer{code: abi.ReadAbsent}
	notReady = readAnswer{code: abi.ReadNotReady}
	refused  = readAnswer{code: abi.ReadRefused}
	tooLarge = readAnswer{code: abi.ReadTooLarge}
)

// readers answer the reads, by abi.Read. What they look through they pay for.
var readers = map[abi.Read]func(r *Reading) readAnswer{
	abi.ReadGroup:       readGroup,
	abi.ReadGroupSize:   readGroupSize,
	abi.ReadNominated:   readNominated,
	abi.ReadNodeStatus:  readNodeStatus,
	abi.ReadPod:         readPod,
	abi.ReadNode:        readNode,
	abi.ReadPodOnNode:   readPodOnNode,
	abi.ReadObject:      readObject,
	abi.ReadObjects:     readObjects,
	abi.ReadState:       readState,
	abi.ReadDataSet:     readDataSet,
	abi.ReadAggregate:   readAggregate,
	abi.ReadGroupPods:   readGroupPods,
	abi.ReadAssignments: readAssignments,
	abi.ReadWaiting:     readWaiting,
	abi.ReadHeld:        readHeld,
	abi.ReadVictims:     readVictims,
}

var readTable = abi.ReadTable()

// maxParts is the most that a key has.
const maxParts = 3

// Read answers the import read of an instance in a call, for at most half of the fuel
// that it has left: whoever makes the object that is read, or many of them, can't end
// the call by it.
func (r *Reading) Read(what abi.Read, key string) (record []byte, code, work int64) {
	r.purse, r.foreign, r.owner, r.withholds = fuel.Purse{}, false, "", false
	if r.Inst != nil {
		r.purse = fuel.NewPurse(r.Inst.LeftFuel() / 2)
	}
	record, code = r.answer(what, key)
	r.cut = r.cut || code == abi.ReadTooLarge && !r.withholds
	if r.foreign {
		r.fuel.add(r.owner, r.purse.Spent()+int64(len(record))*fuel.Byte)
		r.kept().add(r.owner, int64(len(record)))
	}
	return record, code, r.purse.Spent()
}

func (r *Reading) kept() *Intake { return cmp.Or(r.Kept, &r.bytes) }

// CutShort says whether a read of the call has got less than it asked for.
func (r *Reading) CutShort() bool { return r.cut }

// The objects of other namespaces than the pod's may take so many times as much of a call's fuel
// as they leave: else a dozen halves would end the call.
const (
	oneOtherTakes = 2
	allOthersTake = 4
)

// enter keeps the read within the share of a namespace, and within that of all others together.
// It is false if one is used up.
func (r *Reading) enter(namespace string) bool {
	if r.Inst == nil || namespace == "" || namespace == r.namespace() || len(namespace) > abi.MaxNameBytes {
		return true
	}
	r.owner = strings.Clone(namespace)
	return r.enterAny() && r.within(oneOtherTakes, r.fuel.by[namespace])
}

// enterAny is enter for a read that goes through the objects of any namespaces.
func (r *Reading) enterAny() bool {
	if r.Inst == nil {
		return true
	}
	r.foreign = true
	return r.within(allOthersTake, r.fuel.all)
}

// leaveAny ends what enterAny began: the rest of the read is paid from the purse as it was before.
func (r *Reading) leaveAny(before fuel.Purse) {
	took := r.purse.Spent() - before.Spent()
	r.purse, r.foreign, r.fuel.all = before, false, r.fuel.all+took
	r.purse.Pay(took)
}

// share is the fuel that a read may take, so that it and what was taken before are at most so many times
// the fuel that stays.
func (r *Reading) share(times, taken int64) int64 {
	if r.Inst == nil {
		return math.MaxInt64
	}
	return (times*r.Inst.LeftFuel() - taken) / (times + 1)
}

// within cuts the purse to a share.
func (r *Reading) within(times, taken int64) bool {
	spent := r.purse.Spent()
	share := r.share(times, taken) - spent
	if share >= r.purse.Left() {
		return true
	}
	if share < fuel.Refusal { // which wouldn't pay for the line in the log
		r.Client.Over(metrics.LimitRead)
		return false
	}
	r.purse = fuel.NewPurse(spent + share)
	return r.purse.Pay(spent)
}

// answer is read for what is in the purse.
func (r *Reading) answer(what abi.Read, key string) (record []byte, code int64) {
	f := readers[what]
	if f == nil || r.Client == nil || readTable[what].Cycle && r.Scene == nil {
		return nil, abi.ReadRefused
	}
	r.what, r.key = what, strings.SplitN(key, "\x00", maxParts+1)
	if r.World.Shadow && !r.lasts() {
		r.World.Unseen.Store(true)
		return nil, abi.ReadNotReady
	}
	a := f(r)
	if a.record == nil && a.tree != nil {
		if r.writer == nil {
			r.writer = writers.Get().(*view.Writer)
		}
		most, purse := r.most(), &r.purse
		if a.given {
			most, purse = abi.MaxValueBytes, new(fuel.Purse)
		} else if r.foreign { // the guest pays for the bytes again
			most = min(most, int(purse.Left()/fuel.Byte/2))
		}
		var err error
		if a.record, err = r.writer.Write(a.tree, most, purse); err != nil {
			a = r.broken(err)
		}
		if l, ok := a.tree.(*view.List); ok && l.Incomplete > 0 {
			r.cut = true
			r.purse.Pay(fuel.Refusal)
			r.Client.Over(metrics.LimitRead)
			r.log(abi.LogWarning, fmt.Sprintf("read objects %.60s: incomplete: %d namespaces or objects exceed their share", r.part(0), l.Incomplete))
		}
	}
	if len(a.record) > r.most() && !a.given {
		r.Client.Over(metrics.LimitRead)
		return nil, abi.ReadTooLarge
	}
	return a.record, a.code
}

// lasts says whether what is read is there after the cycle, too, and for a policy that doesn't
// decide.
func (r *Reading) lasts() bool {
	switch r.what {
	case abi.ReadPod, abi.ReadDataSet:
		return true
	case abi.ReadObject, abi.ReadObjects:
		return !r.Client.own[r.part(0)].inSnapshot()
	}
	return false
}

// log writes a line about the read.
func (r *Reading) log(level uint32, line string) { r.Client.Log(NamespaceOf(r.Pod), level, line) }

// othersPart is the part of a policy's memory that one call or conversation may fill with objects of other namespaces, and one
// namespace half of it. Fuel doesn't bound that: it grows with the nodes' data, which tenants make large.
const othersPart = 8

func (r *Reading) room() (all, each int64) {
	limits := &r.Client.Policy.Limits
	all = max(int64(limits.Memory)/othersPart, 2*int64(limits.Read))
	return all, all / 2
}

// most is how many bytes an answer may have.
func (r *Reading) most() int {
	most := int64(r.Client.Policy.Limits.Read)
	if !r.foreign {
		return int(most)
	}
	all, each := r.room()
	return int(max(min(most, all-r.kept().all, each-r.kept().by[r.owner]), 0))
}

// namespace is that of the call's pod or group.
func (r *Reading) namespace() string {
	if r.Pod == nil && r.Scene != nil {
		return NamespaceOf(r.Scene.About())
	}
	return NamespaceOf(r.Pod)
}

// now is the time by which ages are told: in a cycle that of its begin, and else that of the call's first
// such read. With a running time, ages and times to live would be a clock.
func (r *Reading) now() time.Time {
	if r.Scene != nil {
		return r.Scene.Now
	}
	if r.at.IsZero() {
		r.at = r.World.Clock()
	}
	return r.at
}

// part is part i of the key, empty where it has fewer.
func (r *Reading) part(i int) string {
	if i < len(r.key) {
		return r.key[i]
	}
	return ""
}

// whole is a key that has no parts. A policy may have made it of a tenant's text, with any bytes.
func (r *Reading) whole() string { return strings.Join(r.key, "\x00") }

// errWork is what is answered as too large because of the work that it takes.
var errWork = abi.ValueError("want less to look through than takes half of the call's fuel, got more")

// pay takes fuel for n of what costs so many units each.
func (r *Reading) pay(n int, units int64) error {
	if !r.purse.Pay(int64(n) * units) {
		return errWork
	}
	return nil
}

// broken answers a reading that went wrong, which the log says.
func (r *Reading) broken(err error) readAnswer {
	r.purse.Pay(fuel.Refusal)
	r.log(abi.LogError, fmt.Sprintf("read %s %.60s %.60s %.60s: %.200s", readTable[r.what].Name, r.part(0), r.part(1), r.part(2), err))
	if errors.As(err, new(abi.ValueError)) {
		r.Client.Over(metrics.LimitRead)
		return tooLarge
	}
	return absent
}
