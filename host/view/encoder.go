// SPDX-License-Identifier: Apache-2.0

package view

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/intern"
)

// MaxRecordBytes is the largest record that an Encoder writes. A node with 110
// pods of ten labels takes about 40 KiB.
const MaxRecordBytes = 1 << 20

// SizeError is the error of an object whose record would have more than
// MaxRecordBytes.
type SizeError struct{ Bytes uint32 }

func (e *SizeError) Error() string {
	return fmt.Sprintf("want at most %d bytes, got %d", MaxRecordBytes, e.Bytes)
}

// ErrStringsFull says that a record needs strings which the table has no room for, or
// which the object's namespace may not add: in a new epoch there may be room.
var ErrStringsFull = errors.New("string table is full")

// Encoder writes the view records of one policy version: the sections that it
// declared. It keeps scratch buffers, so it must not be used concurrently;
// several Encoders may share a Strings.
type Encoder struct {
	strings  *intern.Table
	reads    *abi.Declared
	usualIDs [usualResources]uint32 // 0 until they are needed

	w              writer
	last           []byte // see NodeAgain
	before, stamps stamps // of last, and of this record
	next           int    // see entriesBefore
	owner          string // namespace whose share of the strings is used; "" for the cluster's own
	full           bool   // a string didn't fit
	whole          bool   // the record is of no use without all of its strings

	trying     bool // see Trial
	tried      map[*v1.Pod]podLists
	moved      map[*v1.Pod][]byte // records of OtherPod, until EndTrials
	movedBytes int

	pairs   []pair
	amounts []amount
	rows    []row
	ports   []hostPort
	images  []image
	names   []string
	idents  []uint32
	chosen  map[string]string // annotations with declared keys
	counts  []PodCount        // of the pod that is written
}

// NewEncoder makes an Encoder of the sections in reads, which must be known to
// package abi (ParseDescription sees to it); the meta sections are always
// written.
func NewEncoder(strings *intern.Table, reads []string) *Encoder {
	return &Encoder{strings: strings, reads: abi.ParseReads(reads)}
}

// Node appends the record of a node, as the framework passed it, to dst. The
// record's offsets count from its own start. A section that has no room lacks entries, and
// the record says so. On an error, which names the node, the result is dst as it was.
func (e *Encoder) Node(dst []byte, ni fwk.NodeInfo) ([]byte, error) {
	return e.NodeAgain(dst, ni, nil, nil)
}

// NodeAgain is Node for a node of which this Encoder made the record last, when
// the Node object was the same and only its pods may have been others: what follows
// from the object alone is taken from there, and so are the lists and terms of unchanged pods. last isn't
// changed, and must not overlap dst's free space. pods are the stamps of last, and become those of the new record.
func (e *Encoder) NodeAgain(dst []byte, ni fwk.NodeInfo, last []byte, pods *Stamps) ([]byte, error) {
	if ni == nil || ni.Node() == nil {
		return dst, errors.New("view of a node: want a node, got a node info without one")
	}
	head := nodeHead(last)
	e.owner, e.last, e.stamps = "", last, stamps{pods: e.stamps.pods[:0], terms: e.stamps.terms[:0]}
	if last != nil && pods.kept != nil {
		e.before = *pods.kept
	}
	record, err := e.record(dst, abi.NodeRecord, abi.NodeSections, head, "node", ni.Node(), func() { e.nodeSections(ni, head != nil) })
	if err == nil && pods != nil {
		pods.keep(&e.stamps)
	}
	return record, err
}

// Pod appends the record of a pod to dst. It is whole, or there is an error: a policy
// must not decide about a pod by a part of it. counts are those that the policy
// declared, in their order, or none.
func (e *Encoder) Pod(dst []byte, pod *v1.Pod, counts ...PodCount) ([]byte, error) {
	if pod == nil {
		return dst, errors.New("view of a pod: want a pod, got none")
	}
	e.owner, e.counts, e.whole = pod.Namespace, counts, true
	defer func() { e.counts, e.whole = nil, false }()
	return e.record(dst, abi.PodRecord, abi.PodSections, nil, "pod", pod, func() { e.podSections(pod) })
}

// Incomplete says which sections of a record lack entries because they have no room: bit i
// is section i.
func Incomplete(record []byte) uint32 {
	return binary.LittleEndian.Uint32(record[abi.RecordIncomplete:])
}

// Misleads says whether a node looks emptier by its record than it is, or has lost what
// its owner says of it.
func Misleads(node []byte) bool { return Incomplete(node)&^harmless != 0 }

// harmless are the sections of a node that may be missing, as ports in use: the scheduler's own plugins
// check them, too. A single pod can fill most of them, so none may take more than maxHarmless from the others.
const (
	harmless    = 1<<abi.NodePorts | 1<<abi.NodeImages | 1<<abi.NodePVCs | 1<<abi.NodePodAffinity
	maxHarmless = MaxRecordBytes / 8
)

// spareBytes of a record are for what may follow a full section: empty ones, and a pod's identity
// with its three names and its UID.
const spareBytes = 32*2*abi.ListEntries + abi.PodIdentitySize + 4*abi.MaxNameBytes

// settle takes back a section that began at and has no room: it is empty then, and the
// record says so.
func (e *Encoder) settle(section *abi.Section, at int) {
	if !e.overflows() {
		return
	}
	e.takeBack(section.Index, at)
	e.listSection(section.Index, 0, section.Entry.Size)
}

// room is how many more bytes a record's sections may take.
func (e *Encoder) room() int { return MaxRecordBytes - spareBytes - (len(e.w.b) - e.w.base) }

func (e *Encoder) overflows() bool { return e.full || e.room() < 0 }

func (e *Encoder) takeBack(section uint32, at int) {
	e.w.b, e.full = e.w.b[:at], false
	e.lacks(section)
}

// lacks has the record say that a section is incomplete.
func (e *Encoder) lacks(section uint32) {
	e.w.u32(abi.RecordIncomplete, Incomplete(e.w.b[e.w.base:])|1<<section)
}

// record writes one. It begins with head, if there is one.
func (e *Encoder) record(dst []byte, kind uint32, sections []abi.Section, head []byte, what string, obj metav1.Object, fill func()) ([]byte, error) {
	e.w = writer{b: append(dst, head...), base: len(dst)}
	e.full = false
	defer e.release()
	if head == nil {
		e.w.reserve(abi.RecordTable + 4*len(sections))
	}
	e.w.u32(abi.RecordKind, kind)
	e.w.u32(abi.RecordSections, uint32(len(sections)))
	fill()
	size := e.w.reserve(0)
	e.w.u32(abi.RecordSizeField, size)
	switch {
	case size > MaxRecordBytes:
		return e.w.b[:len(dst)], fmt.Errorf("%s %q is too large for the policy: %w", what, obj.GetName(), &SizeError{size})
	case e.full:
		return e.w.b[:len(dst)], fmt.Errorf("data of %s %q: %w", what, obj.GetName(), ErrStringsFull)
	}
	return e.w.b, nil
}

// tooLarge says whether there is no use in going on: record will say that it is.
// What an object has in excess is then neither sorted nor interned.
func (e *Encoder) tooLarge() bool { return len(e.w.b)-e.w.base > MaxRecordBytes }

// release lets go of the object's strings and of the caller's buffer.
func (e *Encoder) release() {
	e.pairs, e.amounts, e.rows = emptied(e.pairs), emptied(e.amounts), emptied(e.rows)
	e.ports, e.images, e.names = emptied(e.ports), emptied(e.images), emptied(e.names)
	clear(e.chosen)
	e.w, e.last, e.before = writer{}, nil, stamps{}
}

// emptied is a scratch buffer for the next record. That of a very large object is dropped: all
// later records would pay for clearing it.
func emptied[T any](scratch []T) []T {
	if cap(scratch) > 512 {
		return nil
	}
	clear(scratch[:cap(scratch)])
	return scratch
}

// id interns s. Where the table is full it notes that, and the record fails.
func (e *Encoder) id(s string) uint32 {
	id, ok := e.strings.IDOf(e.owner, s)
	if !ok && e.whole {
		id, ok = e.strings.FromReserve(e.owner, s)
	}
	// No tenant may hide a key that the policy chose. Once full, the list is dropped anyway, and may have thousands more.
	if !ok && !e.full && (slices.Contains(e.reads.OnNode, s) || slices.Contains(e.reads.PodAnnotations, s)) {
		id, ok = e.strings.ID(s)
	}
	if !ok {
		e.full = true
	}
	return id
}

// section starts a section of one entry and returns the entry's offset.
func (e *Encoder) section(index uint32, size uint32) uint32 {
	off := e.w.reserve(int(size))
	e.w.u32(abi.RecordTable+4*index, off)
	return off
}

// listSection starts a section of n entries and returns the first one's offset.
func (e *Encoder) listSection(index uint32, n int, stride uint32) uint32 {
	off := e.w.reserve(abi.ListEntries + n*int(stride))
	e.w.u32(abi.RecordTable+4*index, off)
	e.w.u32(off+abi.ListCount, uint32(n))
	e.w.u32(off+abi.ListStride, stride)
	return off + abi.ListEntries
}

// idList writes a list of interned strings at, in their order.
func (e *Encoder) idList(at uint32, list []string) {
	off := e.w.list(at, len(list), 4)
	for i, s := range list {
		e.w.u32(off+uint32(i)*4, e.id(s))
	}
}

// seconds is t in Unix seconds, 0 for none.
func seconds(t *metav1.Time) int64 {
	if t.IsZero() { // of nil too
		return 0
	}
	return t.Unix()
}
