// SPDX-License-Identifier: Apache-2.0

package store

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	apiequality "k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/apiserver/pkg/util/compatibility"
	basecompatibility "k8s.io/component-base/compatibility"
	"k8s.io/klog/v2"

	"github.com/berth-scheduler/berth/host/clip"
	"github.com/berth-scheduler/berth/host/policy"
)

// States of a policy.
const (
	Active      = "Active"
	Outdated    = "Outdated" // the newest version was rejected, and the last working one decides
	Failed      = "Failed"   // no version runs
	Quarantined = "Quarantined"
	Suspended   = "Suspended"
)

// Reasons other than the state: see Status.Reason.
const (
	Activated      = "Activated"      // of Active
	UpdateRejected = "UpdateRejected" // of Outdated
	NotAsked       = "NotAsked"       // of Active: the scheduler's configuration keeps it from being asked
	Failing        = "Failing"        // of Active: its last fault is in the message
)

// Status is the entry of a policy in the status document.
type Status struct {
	// Name is the policy's name and the entry's key.
	Name string `json:"name"`
	// Source is the Key of its source.Document.
	Source string `json:"source"`
	// ResourceVersion is that of the ConfigMap that this is about, Generation that of the
	// custom resource: while the object has another one, the scheduler hasn't decided on it
	// yet.
	ResourceVersion string `json:"resourceVersion,omitempty"`
	Generation      int64  `json:"generation,omitempty"`
	// State is Active, Outdated, Failed, Quarantined or Suspended.
	State string `json:"state"`
	// Reason is a CamelCase word for what happened last. The default is that of the
	// State. The Event has it, too: see eventReason.
	Reason string `json:"reason"`
	// Mode is Shadow if the policy decides nothing, and Shadow is what it would have changed.
	Mode   policy.Mode          `json:"mode,omitempty"`
	Shadow *policy.ShadowReport `json:"shadow,omitempty"`
	// Digest and PolicyHash name the version that runs; empty if none does.
	Digest     string `json:"digest,omitempty"`
	PolicyHash string `json:"policyHash,omitempty"`
	// Version is what the module says of itself.
	Version string `json:"version,omitempty"`
	// Points are the wire names of the points that it serves.
	Points []string `json:"points,omitempty"`
	// Weight is that of policy.yaml; EffectiveWeights are what it amounts to
	// beside the other policies, by profile.
	Weight           int64              `json:"weight"`
	EffectiveWeights map[string]float64 `json:"effectiveWeights,omitempty"`
	// QuarantinedNamespaces is how many namespaces have a quarantine of their own. Message names the first few.
	QuarantinedNamespaces int `json:"quarantinedNamespaces,omitempty"`
	// Message is for people, one line. It is cut after 1 KiB.
	Message string `json:"message,omitempty"`
	// Since is when the policy came into this state. In the document the time
	// stays while the entry says the same, over fail-overs too.
	Since time.Time `json:"since,omitzero"`

	// Ref is the object that Events are written on; nil for none.
	Ref *v1.ObjectReference `json:"-"`
}

// Decides says whether the newest version of the policy decides: not an older one in its
// place, not none, and not one that the scheduler never asks.
func (st *Status) Decides() bool {
	return st.State == Active && st.Reason != NotAsked
}

type statusEntry struct {
	status Status
	said   string // what an Event would say
}

// same reports whether two entries differ only in time.
func (st Status) same(other Status) bool {
	return st.State == other.State && st.Reason == other.Reason &&
		st.Digest == other.Digest && st.PolicyHash == other.PolicyHash
}

// maxMessage is the API's limit on an event's note.
const maxMessage = 1024

// Line is a text that a policy may have written in part, fit for a status, an Event and a terminal.
func Line(text string) string { return line(text, maxMessage) }

// line makes one line of at most limit bytes of such a text.
func line(text string, limit int) string {
	if text = clip.Printable(clip.OneLine(text)); len(text) > limit {
		return clip.Dotted(text, limit-len("..."))
	}
	return text
}

// SetStatus makes st the entry of its policy, and writes an Event if state,
// reason, message or version are others than before.
func (s *Store) SetStatus(st Status) {
	if st.Reason == "" {
		switch st.Reason = st.State; st.State {
		case Active:
			st.Reason = Activated
		case Outdated:
			st.Reason = UpdateRejected
		}
	}
	st.Message = Line(st.Message)
	if st.Shadow != nil {
		st.Shadow = new(*st.Shadow)
		st.Shadow.Example = Line(st.Shadow.Example)
	}
	st.Since = st.Since.UTC().Truncate(time.Second)
	l := s.lock()
	defer s.mu.Unlock()
	s.status[st.Name] = statusEntry{st, said(st)}
	delete(s.deleted, st.Name)
	l.announce(st.Name)
	l.statusChanged()
	l.conditionsChanged(st.Name)
}

// DeleteStatus removes the entry of a policy that is gone.
func (s *Store) DeleteStatus(name string) {
	l := s.lock()
	defer s.mu.Unlock()
	delete(s.status, name)
	delete(s.announced, name)
	delete(s.reported, name)
	s.deleted[name] = true
	l.statusChanged()
}

// statusChanged has the document written soon. Changes until then are written
// with it.
func (s lockedStore) statusChanged() {
	if s.leading {
		s.queue.AddAfter(task{kind: writeStatus}, time.Until(s.writtenAt.Add(statusInterval)))
	}
}

// writeStatus makes the document say what is wanted. The document belongs to the
// leader as a whole; an update tells a conflict, where server-side apply would
// let two leaders overwrite each other.
func (s *Store) writeStatus(ctx context.Context) error {
	cm, found, err := s.readStatus(ctx)
	if err != nil {
		s.announceAll(nil) // better twice than never
		return err
	}
	before := ParseStatus(cm)
	s.announceAll(before)
	data, err := s.statusData(ctx, cm, before)
	if err != nil {
		return err
	}
	next := cm.DeepCopy()
	next.Data, next.BinaryData = data, nil
	metav1.SetMetaDataAnnotation(&next.ObjectMeta, annotationOwner, s.options.Owner)
	if version := emulatedVersion(); version != "" {
		metav1.SetMetaDataAnnotation(&next.ObjectMeta, EmulatedVersion, version)
	} else {
		delete(next.Annotations, EmulatedVersion)
	}
	metav1.SetMetaDataLabel(&next.ObjectMeta, labelManagedBy, managedBy)
	metav1.SetMetaDataLabel(&next.ObjectMeta, labelState, stateStatus)
	if found && apiequality.Semantic.DeepEqual(cm, next) {
		s.wrote(cm)
		return nil
	}
	if found {
		next, err = s.client.Update(ctx, next, metav1.UpdateOptions{})
	} else {
		next, err = s.client.Create(ctx, next, metav1.CreateOptions{})
	}
	if err != nil {
		s.wrote(nil)
		return err
	}
	if existed := s.wrote(next); existed && !found {
		s.restore(ctx)
	}
	return nil
}

// emulatedVersion is the Kubernetes version that this scheduler emulates, "" for none.
func emulatedVersion() string {
	v := compatibility.DefaultComponentGlobalsRegistry.EffectiveVersionFor(basecompatibility.DefaultKubeComponent)
	if v == nil || v.EmulationVersion().Minor() == v.BinaryVersion().Minor() {
		return ""
	}
	return v.EmulationVersion().String()
}

// readStatus returns the document as it was written last, or as it is on the API
// server; false if there is none.
func (s *Store) readStatus(ctx context.Context) (*v1.ConfigMap, bool, error) {
	s.mu.Lock()
	cm := s.written
	s.mu.Unlock()
	if cm != nil {
		return cm, true, nil
	}
	cm, err := s.client.Get(ctx, s.options.StatusName, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return &v1.ConfigMap{Namespace: s.options.Namespace, Name: s.options.StatusName}, false, nil
	}
	if err != nil {
		return nil, false, err
	}
	if owner := cm.Annotations[annotationOwner]; owner != "" && owner != s.options.Owner {
		return nil, false, fmt.Errorf("configmap %s/%s: want owner %s, got %s; give each scheduler a state namespace of its own",
			s.options.Namespace, s.options.StatusName, s.options.Owner, owner)
	}
	return cm, true, nil
}

// statusData makes the content of the document, of which before is the content
// until now. An entry of a policy that isn't loaded yet, as after a start, stays
// unless its source is known to be gone. The API server would refuse the whole
// document for a name that can't be a key: such entries are logged and left out.
func (s *Store) statusData(ctx context.Context, cm *v1.ConfigMap, before map[string]Status) (map[string]string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	data := make(map[string]string, len(s.status))
	sources := make(map[string]bool, len(s.status))
	for name, entry := range s.status {
		st := entry.status
		if problems := validation.IsConfigMapKey(name); len(problems) > 0 {
			if !s.nameless[name] {
				s.nameless[name] = true
				klog.FromContext(ctx).Error(errors.New(strings.Join(problems, "; ")), "Status of a policy can't be written", "policy", name, "source", st.Source)
			}
			continue
		}
		sources[st.Source] = true
		if old, ok := before[name]; ok && old.same(st) && !old.Since.IsZero() {
			st.Since = old.Since
		}
		var text strings.Builder
		encoder := json.NewEncoder(&text)
		encoder.SetEscapeHTML(false) // with six bytes for each <, the messages of 200 policies wouldn't fit the document
		if err := encoder.Encode(st); err != nil {
			return nil, fmt.Errorf("status of policy %s: %w", name, err)
		}
		data[name] = strings.TrimSpace(text.String())
	}
	for name, old := range before {
		_, live := s.live[old.Source]
		if _, ok := data[name]; !ok && !s.deleted[name] && !sources[old.Source] && (live || s.live == nil) {
			data[name] = cm.Data[name]
		}
	}
	return data, nil
}

// wrote notes the document as it is now, nil if that isn't known, and says whether there
// has been one before.
func (s *Store) wrote(cm *v1.ConfigMap) (existed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	existed, s.existed = s.existed, s.existed || cm != nil
	if !s.leading {
		cm = nil
	}
	s.written = cm
	s.writtenAt = time.Now()
	if cm == nil {
		return existed
	}
	for name := range s.deleted {
		if _, ok := cm.Data[name]; !ok {
			delete(s.deleted, name)
		}
	}
	return existed
}

// ParseStatus reads the status document's entries, by the policies' names. One that
// can't be read is as if it weren't there: it is overwritten.
func ParseStatus(cm *v1.ConfigMap) map[string]Status {
	entries := make(map[string]Status, len(cm.Data))
	for name, text := range cm.Data {
		var st Status
		if json.Unmarshal([]byte(text), &st) == nil {
			entries[name] = st
		}
	}
	return entries
}

// sortedNames are the policies that have a status.
func (s *Store) sortedNames() []string { return slices.Sorted(maps.Keys(s.status)) }
