// SPDX-License-Identifier: Apache-2.0

package world

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	apivalidation "k8s.io/apimachinery/pkg/api/validation"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/client-go/kubernetes"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/guest"
)

// Patch is changes of a pod's metadata; nil removes a key. Of two changes of
// one key the later counts.
type Patch struct {
	Labels      map[string]*string `json:"labels,omitempty"`
	Annotations map[string]*string `json:"annotations,omitempty"`
}

// add takes over what an intent patch asks for.
func (m *Patch) add(v abi.Value) error {
	for _, part := range []struct {
		key string
		to  *map[string]*string
	}{{"labels", &m.Labels}, {"annotations", &m.Annotations}} {
		values, _ := v.Get(part.key)
		for i := range values.Len() {
			var text *string
			switch x := values.At(i); x.Kind() {
			case abi.String:
				s := x.Text()
				text = &s
			case abi.Null:
			default:
				return fmt.Errorf("%s: key %q: want a string or null, got %s", part.key, values.Key(i), x.Kind())
			}
			if *part.to == nil {
				*part.to = map[string]*string{}
			}
			(*part.to)[values.Key(i)] = text
		}
	}
	return nil
}

// Merge takes over the changes of another patch.
func (m *Patch) Merge(later *Patch) {
	m.Labels, m.Annotations = merged(m.Labels, later.Labels), merged(m.Annotations, later.Annotations)
}

func merged(changes, later map[string]*string) map[string]*string {
	if changes == nil {
		return maps.Clone(later)
	}
	maps.Copy(changes, later)
	return changes
}

// Disputed names a key of m that two patches change in different ways; "" if there is none. own has all keys of m.
func (m *Patch) Disputed(own, other *Patch) string {
	return cmp.Or(disputed("label", m.Labels, own.Labels, other.Labels), disputed("annotation", m.Annotations, own.Annotations, other.Annotations))
}

func disputed(kind string, keys, own, other map[string]*string) string {
	if len(other) == 0 { // as for most policies
		return ""
	}
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		if value, changes := other[key]; changes && !reflect.DeepEqual(value, own[key]) {
			return fmt.Sprintf("%s %q", kind, key)
		}
	}
	return ""
}

// Promised is the patch that a policy asks for at reserve, nil if there is none. It is kept for each
// pod that waits or is simulated, so it must be small.
func Promised(r *guest.Result) (*Patch, error) {
	return patchOf(r, abi.IntentPatch, abi.MaxReservedKeys, abi.MaxReservedBytes, "request larger patches in pre_bind")
}

// Written is what a policy's intents patch or bind change later, nil without any. Thousands of such
// requests may wait for their turns, and JSON has six bytes for some characters.
func Written(r *guest.Result, intent string) (*Patch, error) {
	return patchOf(r, intent, abi.MaxPatchKeys, abi.MaxPatchBytes, "write less to the pod")
}

func patchOf(r *guest.Result, intent string, mostKeys, mostBytes int, advice string) (*Patch, error) {
	intents := IntentsOf(r, intent)
	if len(intents) == 0 || r.Code != abi.Success {
		return nil, nil
	}
	m, size := &Patch{}, 0
	for _, v := range intents {
		if err := m.add(v); err != nil {
			return nil, err
		}
	}
	for _, changes := range []map[string]*string{m.Labels, m.Annotations} {
		for key, value := range changes {
			if size += len(key); value != nil {
				size += len(*value)
			}
		}
	}
	if keys := len(m.Labels) + len(m.Annotations); keys > mostKeys || size > mostBytes {
		return nil, guest.Wrong("action %s: want at most %d keys and %d bytes, got %d and %d; %s", intent, mostKeys, mostBytes, keys, size, advice)
	}
	return m, nil
}

// Invalid is the first thing that no pod may have. The API server takes much memory to report all of a patch.
func (m *Patch) Invalid() error {
	for _, key := range slices.Sorted(maps.Keys(m.Labels)) {
		if value := m.Labels[key]; value != nil && len(validation.IsQualifiedName(key))+len(validation.IsValidLabelValue(*value)) > 0 {
			return fmt.Errorf("want a valid label, got %.100q: %.100q", key, *value)
		}
	}
	for _, key := range slices.Sorted(maps.Keys(m.Annotations)) {
		if m.Annotations[key] != nil && len(validation.IsQualifiedName(strings.ToLower(key))) > 0 {
			return fmt.Errorf("want a valid annotation key, got %.100q", key)
		}
	}
	return nil
}

// Unbindable is Invalid for the annotations of a pod's binding, which passes neither the validation nor the admission
// of pods. With Kubernetes' own keys it could turn off AppArmor, and a pod with too many bytes can't be preempted.
// The pod may not show yet what was sent before.
func (m *Patch) Unbindable(pod *v1.Pod, sent Patch) error {
	all := maps.Collect(maps.All(pod.Annotations))
	for key, value := range sent.Annotations {
		if delete(all, key); value != nil {
			all[key] = *value
		}
	}
	for _, key := range slices.Sorted(maps.Keys(m.Annotations)) {
		if ofKubernetes.MatchString(key) {
			return fmt.Errorf("want no annotation of kubernetes.io or k8s.io in a binding, got %.100q; set it with a patch in pre_bind", key)
		}
		all[key] = *m.Annotations[key] // see checkBind
	}
	if err := apivalidation.ValidateAnnotationsSize(all); err != nil {
		return fmt.Errorf("with the binding: %w; shorten the pod's annotations", err)
	}
	return m.Invalid()
}

var ofKubernetes = regexp.MustCompile(`(?i)(^|\.)(kubernetes|k8s)\.io/`)

// ErrBound is why a pod that has a node isn't patched.
var ErrBound = errors.New("it is already assigned to a node")

// MaxTolerations is how many a pod may have to be patched. The API server compares each with all others, and goes on after
// the request has timed out. [measured] In the soak, the patches of pods with 50,000 piled up for minutes.
const MaxTolerations = 512

// Send patches the pod, and only this one: not another of its name, and not once it has a node. If the
// answer to a binding is lost, the scheduler tries the pod again, and this patch is for another node.
func (m *Patch) Send(ctx context.Context, client kubernetes.Interface, pod *v1.Pod) error {
	if len(m.Labels)+len(m.Annotations) == 0 {
		return nil
	}
	if n := len(pod.Spec.Tolerations); n > MaxTolerations {
		return fmt.Errorf("patch pod: want at most %d tolerations, got %d; use fewer", MaxTolerations, n)
	}
	body, err := json.Marshal(map[string]any{ // the API server refuses to change the UID or the node
		"metadata": struct {
			UID types.UID `json:"uid"`
			*Patch
		}{pod.UID, m},
		"spec": map[string]any{"nodeName": nil},
	})
	if err != nil {
		return err
	}
	_, err = client.CoreV1().Pods(pod.Namespace).Patch(ctx, pod.Name, types.MergePatchType, body, metav1.PatchOptions{})
	if cause, ok := apierrors.StatusCause(err, metav1.CauseTypeForbidden); ok && cause.Field == "spec" && strings.Contains(cause.Message, "NodeName") {
		err = ErrBound // in place of a page about its spec
	} else if apierrors.IsForbidden(err) && strings.Contains(err.Error(), "cannot patch") { // by RBAC, not by admission
		err = fmt.Errorf("%w; apply config/patch-pods.yaml, or set rbac.patchPods in the chart", err)
	}
	if err != nil {
		return fmt.Errorf("patch pod: %w", err)
	}
	return nil
}

// checkBind refuses annotations that a binding can't have.
func checkBind(_ *Asking, v abi.Value) error {
	values, _ := v.Get("annotations")
	for i := range values.Len() {
		if kind := values.At(i).Kind(); kind != abi.String {
			return fmt.Errorf("annotations: key %q: want a string, got %s", values.Key(i), kind)
		}
	}
	return nil
}
