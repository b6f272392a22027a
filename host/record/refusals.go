// SPDX-License-Identifier: Apache-2.0

package record

import (
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"unsafe"

	fwk "k8s.io/kube-scheduler/framework"
)

// refusals are those of the nodes in one attempt. Filter's goroutines note them for different nodes
// at once. Most nodes are refused in one of a few ways, which takes no lock and writes to nothing
// shared.
type refusals struct {
	of    []uint16                      // by slot: 1 + the place in all; 0 is none
	first [8]atomic.Pointer[fwk.Status] // of all

	mu     sync.Mutex
	all    []*fwk.Status // each in other words
	places map[refusalKey]uint16
	size   int // of the reasons of all, in bytes
}

// maxReasons is the most bytes of reasons that are kept of an attempt. A pod may request a thousand resources, which
// NodeResourcesFit lists in another order for each node.
const (
	maxReasons = 1 << 20
	notKept    = "reasons aren't recorded: the attempt has too many"
)

type refusalKey struct {
	plugin, reasons string
	code            fwk.Code
}

func keyOf(s *fwk.Status) refusalKey {
	return refusalKey{s.Plugin(), strings.Join(s.Reasons(), "\n"), s.Code()}
}

func (r *refusals) note(slot uint32, s *fwk.Status) {
	for i := range r.first {
		if f := r.first[i].Load(); f != nil && f.Plugin() == s.Plugin() && f.Code() == s.Code() && slices.Equal(f.Reasons(), s.Reasons()) {
			r.of[slot] = uint16(i + 1)
			return
		}
	}
	key := keyOf(s)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.places[key] == 0 {
		if size := len(key.reasons) + len(s.Reasons())*int(unsafe.Sizeof(Reason{})); r.size+size <= maxReasons {
			r.size += size
		} else {
			s = fwk.NewStatus(s.Code(), notKept).WithPlugin(s.Plugin())
			key = keyOf(s)
		}
	}
	if r.places == nil {
		r.places = map[refusalKey]uint16{}
	}
	if r.places[key] == 0 && len(r.all) < math.MaxUint16 {
		if len(r.all) < len(r.first) {
			r.first[len(r.all)].Store(s)
		}
		r.all = append(r.all, s)
		r.places[key] = uint16(len(r.all))
	}
	r.of[slot] = r.places[key]
}
