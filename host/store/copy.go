// SPDX-License-Identifier: Apache-2.0

package store

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/berth-scheduler/berth/host/policy"
	"github.com/berth-scheduler/berth/host/source"
)

// Labels and annotations of what the store writes.
const (
	labelManagedBy = "app.kubernetes.io/managed-by"
	managedBy      = "berth-scheduler"
	labelState     = "berth.dev/state"
	stateLastGood  = "last-good"
	stateRetired   = "retired" // the copy keeps the name of the last good one
	statePrevious  = "previous"
	stateRest      = "rest"
	stateStatus    = "status"
	labelOwner     = "berth.dev/owner-hash"

	// EmulatedVersion is an annotation of the status document: the Kubernetes version that
	// the scheduler emulates, as 1.35.
	EmulatedVersion = "berth.dev/emulated-version"

	annotationOwner        = "berth.dev/owner"
	annotationSource       = "berth.dev/source"
	annotationSourceUID    = "berth.dev/source-uid"
	annotationName         = "berth.dev/name"
	annotationModule       = "berth.dev/module-digest"
	annotationPolicy       = "berth.dev/policy-digest"
	annotationNeeds        = "berth.dev/needed-permissions"
	annotationSaved        = "berth.dev/saved"
	annotationQuarantine   = "berth.dev/quarantine"
	annotationRest         = "berth.dev/rest"
	maxConfigMapBytes      = 1 << 20 // the API server's limit on data and binaryData together
	maxQuarantineJSONBytes = 16 << 10
)

// Copy is the last good version of a policy.
type Copy struct {
	// Key and UID are those of the policy's source.Document. A copy stands only
	// while they name a source that exists.
	Key string
	UID types.UID
	// Name is the policy's name.
	Name string
	// PolicyYAML and Module (uncompressed) are the policy's bytes. Save keeps
	// them until they are written.
	PolicyYAML []byte
	Module     []byte
	// Read, if set, gives Module again: a process that doesn't write, as it doesn't
	// lead, then keeps none.
	Read func(context.Context) ([]byte, error)
	// ModuleDigest is source.Digest(Module).
	ModuleDigest string
	// Needs are the permissions that the module asks for. With them, a newer policy.yaml can bound the copy without compiling it.
	Needs []policy.Permission
	// Seen is that of the source.Document, for [Store.Hold]. It isn't stored.
	Seen time.Time

	// Policy is PolicyYAML parsed. Reading sets it. If Save has it, another spelling of the stored policy is no new version.
	Policy *policy.Policy
	// Retired says that the copy may not come back by itself. Reading sets it.
	Retired bool
	// Saved is when the copy was written. Reading sets it.
	Saved time.Time
	// Quarantine is why this very version is kept from running, or nil. Reading
	// sets it; it is changed by SetQuarantine.
	Quarantine *Quarantine
}

// Stands reports whether the source of the copy is still there. Live are the
// sources' UIDs by key.
func (c *Copy) Stands(live map[string]types.UID) bool {
	uid, ok := live[c.Key]
	return ok && uid == c.UID
}

// Quarantine says that a version of a policy has failed too often.
type Quarantine struct {
	// ModuleDigest and PolicyHash name the version; another one isn't concerned.
	ModuleDigest string `json:"moduleDigest"`
	PolicyHash   string `json:"policyHash"`
	// Times is how often in a row it was put in quarantine.
	Times int `json:"times"`
	// Until is when it is tried again.
	Until time.Time `json:"until"`
	// Namespaces has the one whose pods it is about; none: all.
	Namespaces []string `json:"namespaces,omitempty"`
	// Reason is the fault that led to it.
	Reason string `json:"reason"`
}

// shortHash is enough of a hash to tell names apart.
func shortHash(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:8])
}

// copyName is the name of the ConfigMap that holds the copy of key in a state:
// the last good version, or the one before it. There is one for each, overwritten in
// one step: with one for each version a crash between writing one and deleting another
// would leave the choice to clocks.
func copyName(state, owner, key string) string {
	name := state + "-"
	if base := key[strings.LastIndexByte(key, '/')+1:]; len(base) <= 200 && len(validation.IsDNS1123Subdomain(base)) == 0 {
		name += base + "-"
	}
	return name + shortHash(owner+"\n"+key)
}

// copySelector selects an owner's copies in any of some states.
func copySelector(owner string, states ...string) string {
	return labelState + " in (" + strings.Join(states, ",") + ")," + labelOwner + "=" + shortHash(owner)
}

// configMaps is encode for a copy whose module may have to be read again.
func (c *Copy) configMaps(ctx context.Context, namespace, owner string, now time.Time) (cm *v1.ConfigMap, rest []*v1.ConfigMap, err error) {
	whole := *c
	if c.Module == nil && c.Read != nil {
		if whole.Module, err = c.Read(ctx); err != nil {
			return nil, nil, err
		}
	}
	cm, rest = whole.encode(namespace, owner, now)
	return cm, rest, nil
}

// encode makes the ConfigMap of a copy, and those of the rest of a module that is too
// large for one.
func (c *Copy) encode(namespace, owner string, now time.Time) (_ *v1.ConfigMap, rest []*v1.ConfigMap) {
	gz := source.QuickGzip(c.Module)
	first := min(len(gz), maxConfigMapBytes-len(c.PolicyYAML))
	cm := &v1.ConfigMap{
		Namespace: namespace,
		Name:      copyName(stateLastGood, owner, c.Key),
		Labels:    map[string]string{labelManagedBy: managedBy, labelState: stateLastGood, labelOwner: shortHash(owner)},
		Annotations: map[string]string{
			annotationOwner:     owner,
			annotationSource:    c.Key,
			annotationSourceUID: string(c.UID),
			annotationName:      c.Name,
			annotationModule:    c.ModuleDigest,
			annotationPolicy:    source.Digest(c.PolicyYAML),
			annotationNeeds:     c.needsText(),
			annotationSaved:     now.UTC().Format(time.RFC3339),
		},
		Data:       map[string]string{source.PolicyFile: string(c.PolicyYAML)},
		BinaryData: map[string][]byte{source.ModuleFileGz: gz[:first]},
	}
	if gz = gz[first:]; len(gz) == 0 {
		return cm, nil
	}
	names := make([]string, 0, 1)
	for part := range slices.Chunk(gz, maxConfigMapBytes) {
		name := stateRest + "-" + shortHash(owner+"\n"+string(part))
		names = append(names, name)
		rest = append(rest, &v1.ConfigMap{
			Namespace: namespace, Name: name,
			Labels:      map[string]string{labelManagedBy: managedBy, labelState: stateRest, labelOwner: shortHash(owner)},
			Annotations: map[string]string{annotationSaved: cm.Annotations[annotationSaved]},
			BinaryData:  map[string][]byte{source.ModuleFileGz: part},
		})
	}
	cm.Annotations[annotationRest] = strings.Join(names, ",")
	return cm, rest
}

func (c *Copy) needsText() string {
	text, _ := json.Marshal(c.Needs) // only strings
	return string(text)
}

// restOf are the names of the ConfigMaps with the rest of a copy's module. They are made
// of the content, so that neither a new version nor a crash changes that of another copy.
func restOf(cm *v1.ConfigMap) []string {
	return strings.FieldsFunc(cm.Annotations[annotationRest], func(r rune) bool { return r == ',' })
}

// errRest says that a copy may be sound, but the API server hasn't given all of it.
var errRest = errors.New("read the rest of the module")

// read is decode for a copy of any size.
func (s *Store) read(ctx context.Context, cm *v1.ConfigMap) (*Copy, error) {
	if names := restOf(cm); len(names) > 0 {
		s.mu.Lock()
		s.rest = true
		s.mu.Unlock()
		if cm = cm.DeepCopy(); cm.BinaryData == nil {
			cm.BinaryData = map[string][]byte{}
		}
		for _, name := range names {
			part, err := s.client.Get(ctx, name, metav1.GetOptions{})
			switch {
			case err == nil:
			case apierrors.IsNotFound(err), len(validation.IsDNS1123Subdomain(name)) > 0: // the copy is damaged
				return nil, fmt.Errorf("rest of the module: %w", err)
			default:
				return nil, fmt.Errorf("%w: %w", errRest, err)
			}
			cm.BinaryData[source.ModuleFileGz] = append(cm.BinaryData[source.ModuleFileGz], part.BinaryData[source.ModuleFileGz]...)
		}
	}
	return decode(cm)
}

// decode reads the ConfigMap of a copy and checks that its bytes are those that
// were saved: anyone who may write in the namespace could have changed them.
func decode(cm *v1.ConfigMap) (*Copy, error) {
	c, err := outline(cm)
	if err != nil {
		return nil, err
	}
	if c.Module, err = source.Gunzip(cm.BinaryData[source.ModuleFileGz], source.MaxModuleBytes); err != nil {
		return nil, fmt.Errorf("%s: %w", source.ModuleFileGz, err)
	}
	if got := source.Digest(c.Module); got != c.ModuleDigest {
		return nil, fmt.Errorf("%s: want digest %s, got %s", source.ModuleFileGz, c.ModuleDigest, got)
	}
	return c, nil
}

// outline is decode without the module.
func outline(cm *v1.ConfigMap) (_ *Copy, err error) {
	a := cm.Annotations
	c := &Copy{
		Key:          a[annotationSource],
		UID:          types.UID(a[annotationSourceUID]),
		Name:         a[annotationName],
		PolicyYAML:   []byte(cm.Data[source.PolicyFile]),
		ModuleDigest: a[annotationModule],
		Retired:      cm.Labels[labelState] == stateRetired,
	}
	if c.Key == "" {
		return nil, fmt.Errorf("no annotation %s", annotationSource)
	}
	if got := source.Digest(c.PolicyYAML); got != a[annotationPolicy] {
		return nil, fmt.Errorf("%s: want digest %s, got %s", source.PolicyFile, a[annotationPolicy], got)
	}
	if c.Policy, err = policy.ParseNamed(c.PolicyYAML, c.Name); err != nil {
		return nil, err
	}
	if json.Unmarshal([]byte(a[annotationNeeds]), &c.Needs) != nil {
		c.Needs = c.Policy.Permissions // it can't need more
	}
	c.Saved, _ = time.Parse(time.RFC3339, a[annotationSaved]) // only informative
	if text := a[annotationQuarantine]; text != "" && len(text) <= maxQuarantineJSONBytes {
		var q Quarantine
		if json.Unmarshal([]byte(text), &q) == nil && q.ModuleDigest == c.ModuleDigest && q.PolicyHash == c.Policy.Hash() {
			c.Quarantine = &q
		}
	}
	return c, nil
}
