// SPDX-License-Identifier: Apache-2.0

package run

import (
	"slices"

	"github.com/berth-scheduler/berth/host/answers"
	"github.com/berth-scheduler/berth/host/guest"
)

// maxFormers is how many instances a version may have that serve only pods on their way
// to a node.
const maxFormers = 2

// former is an instance with a crowded table of strings. It serves the cycles past Reserve
// that have states in it, till they end; new cycles have another instance with a table of
// their own. Under load some pod is always on its way to its node, and whoever fills the
// table would else have new pods of others refused.
type former struct {
	inst     *guest.Instance
	gen      uint64
	podCycle uint64
	shown    *views
	kept     *int
	users    users
}

// part has the instance serve as a former one, so that another can be made. It is false if
// there are too many.
func (s *session) part() bool {
	if len(s.formers) >= maxFormers {
		return false
	}
	s.formers = append(s.formers, &former{s.inst, s.gen, s.podCycle, s.shown.part(), s.kept, s.users})
	s.inst, s.kept = nil, new(int)
	s.shown.begin(s.Desc.Reads)
	return true
}

// visit makes the instance of a generation the one that is asked, if it serves as a former
// one: until it is swapped again.
func (s *session) visit(gen uint64) *former {
	for _, f := range s.formers {
		if f.gen == gen && !f.inst.Dead() {
			f.swap(s)
			return f
		}
	}
	return nil
}

// lives says whether the instance of a generation does.
func (s *session) lives(gen uint64) bool {
	return gen == s.gen && s.inst != nil && !s.inst.Dead() ||
		slices.ContainsFunc(s.formers, func(f *former) bool { return f.gen == gen && !f.inst.Dead() })
}

func (f *former) swap(s *session) {
	s.inst, f.inst = f.inst, s.inst
	s.gen, f.gen = f.gen, s.gen
	s.podCycle, f.podCycle = f.podCycle, s.podCycle
	s.shown, f.shown = f.shown, s.shown
	s.kept, f.kept = f.kept, s.kept
	s.users, f.users = f.users, s.users
}

// dismiss ends the former instances that nobody needs any more, or all.
func (s *session) dismiss(all bool) {
	s.formers = slices.DeleteFunc(s.formers, func(f *former) bool {
		if !all && *f.kept > 0 && !f.inst.Dead() {
			return false
		}
		_ = f.inst.Close()
		return true
	})
}

// part leaves the table of strings to an instance that goes on alone: what it is shown is
// written anew.
func (x *views) part() *views {
	r := x.lock()
	defer x.mu.Unlock()
	r.encoder.EndTrials()
	return &views{records: records{meters: r.meters, memory: r.memory, strings: r.strings, encoder: r.encoder, counts: r.counts, packer: r.packer, versions: new(answers.Versions)}}
}
