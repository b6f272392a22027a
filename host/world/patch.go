// SPDX-License-Identifier: Apache-2.0

package world

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"

	"github.com/berth-scheduler/berth/abi"
)

// Patch is changes of a pod's metadata; nil removes a key. Of two changes of
// one key the later counts.
type Patch struct {
	Labels      map[string]*string `json:"labels,omitempty"`
	Annotations map[string]*string `json:"annotations,omitempty"`
}

// Add takes over what an intent patch asks for.
func (m *Patch) Add(v abi.Value) error {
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

// ErrBound is why a pod that has a node isn't patched.
var ErrBound = errors.New("it is already assigned to a node")

// Send patches the pod, and only this one: not another of its name, and not once it has a node. If the
// answer to a binding is lost, the scheduler tries the pod again, and this patch is for another node.
func (m *Patch) Send(ctx context.Context, client kubernetes.Interface, pod *v1.Pod) error {
	if len(m.Labels)+len(m.Annotations) == 0 {
		return nil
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
	}
	if err != nil {
		return fmt.Errorf("patch pod: %w", err)
	}
	return nil
}

// Annotations are those of an intent bind.
func Annotations(v abi.Value) (map[string]string, error) {
	values, _ := v.Get("annotations")
	m := make(map[string]string, values.Len())
	for i := range values.Len() {
		x := values.At(i)
		if x.Kind() != abi.String {
			return nil, fmt.Errorf("annotations: key %q: want a string, got %s", values.Key(i), x.Kind())
		}
		m[values.Key(i)] = x.Text()
	}
	return m, nil
}
