// SPDX-License-Identifier: Apache-2.0

package fleet

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"path"
	"time"
	"weak"

	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/data"
	"github.com/berth-scheduler/berth/host/engine"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/pace"
	"github.com/berth-scheduler/berth/host/policy"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/source"
	"github.com/berth-scheduler/berth/host/store"
)

// standing is how a policy stands: what its source says, and the version that decides.
type standing struct {
	key         string
	name        string // of current; without one, what the source says
	doc         *source.Document
	current     *run.Version   // the last good one; nil if there is none that may run
	building    *run.Version   // that a loader makes
	rules       *policy.Policy // the newest policy.yaml that could be read: see heed
	narrow      *policy.Policy // that of current, if rules leaves it fewer pods
	off         bool           // the operator turned the policy off
	firstLoad   bool           // its first load hasn't ended, and pods don't wait for that
	outcome     Report         // of the last document
	config      bool           // which failed because the config was refused
	broken      bool           // it has its name but no version, and only another document can change that
	tries       int            // to read what may be readable later
	putBack     time.Time      // when the document was seen whose module had changed
	quarantined string         // why current is in quarantine; empty when it isn't
	lost        bool           // current has no code any more
	retired     bool           // the stored copy was retired, so a restart would find none
	changes     uint64         // of what there is to report
	shown       store.Status   // what was reported last, as far as the document matters

	earlier []weak.Pointer[run.Version] // that were replaced, and may still have cycles
}

// take notes what the source says. While policy.yaml can't be read the policy
// keeps the name that it had, unless another one has taken it, and while it can't be used that of the version
// that decides. namesake is the policy that has the name already, "" for none.
func (s *standing) take(d *source.Document, namesake string) {
	s.doc = d
	switch {
	case s.current != nil:
		s.name = s.current.Name
	case s.name != "" && d.Policy == nil && (s.name != d.Name || namesake == ""):
	case namesake != "":
		s.name = refusedName(d)
	default:
		s.name = d.Name
	}
}

// refusedName is what a policy is called while another one has its name. No
// policy can have given itself this name.
func refusedName(d *source.Document) string {
	name := d.Name + "_" + path.Base(d.Key)
	if len(name) > validation.DNS1123SubdomainMaxLength { // KeyName would cut off what tells it from others
		name = fmt.Sprintf("%.200s_%.16x", name, sha256.Sum256([]byte(d.Key)))
	}
	return source.KeyName(name)
}

// entry is the policy's part of the active set.
func (s *standing) entry(suspendAll bool) *run.Entry {
	e := &run.Entry{Name: s.name, Order: policy.DefaultOrder, Suspend: suspendAll || s.off, Version: s.current}
	switch {
	case s.current != nil:
		e.Name, e.Policy, e.Order, e.Narrow = s.current.Name, cmp.Or(s.narrow, s.current.Policy), s.current.Policy.Order, s.narrow
		return e
	case s.rules != nil && (s.doc.Policy != nil || s.doc.FailurePolicy == ""):
		e.Policy, e.Order = s.rules, s.rules.Order
		onFailure := e.Policy.OnLoadFailure()
		if s.config {
			onFailure = e.Policy.OnFailure(abi.Configure)
		}
		e.Fail = onFailure == policy.Fail
	default:
		e.Fail = s.doc.FailurePolicy == policy.Fail
		e.Selector = s.doc.Match
	}
	e.Reason = "no version can run: " + guest.OwnWords(store.Line(s.outcome.message)) // which may quote the module
	return e
}

// A policy whose resources or module can't be read or stored is tried again by itself, ever more
// rarely: someone may grant the right, apply the CustomResourceDefinition, or make room on the disk.
const (
	firstReload = time.Second
	lastReload  = 30 * time.Second
)

func mayPass(err error) bool {
	return errors.As(err, new(*data.Unready)) || errors.Is(err, source.ErrUnread) || errors.Is(err, engine.ErrShortage)
}

// retryIn is how long to wait before the next try, 0 if what is wrong won't pass.
func (s *standing) retryIn(err error) time.Duration {
	if !mayPass(err) {
		s.tries = 0
		return 0
	}
	s.tries++
	return pace.Backoff(firstReload, lastReload, s.tries-1)
}
