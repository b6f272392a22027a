// SPDX-License-Identifier: Apache-2.0

package store

import (
	"context"
	"reflect"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"

	"github.com/berth-scheduler/berth/host/policy"
)

// reported is as much of a status as a custom resource shows.
type reported struct {
	uid                                     types.UID
	generation                              int64
	state, reason, message, version, digest string
	mode                                    policy.Mode
	shadow                                  policy.ShadowReport
}

func (st *Status) reported() reported {
	r := reported{st.Ref.UID, st.Generation, st.State, st.Reason, st.Message, st.Version, st.Digest, st.Mode, policy.ShadowReport{}}
	if st.Shadow != nil {
		r.shadow = *st.Shadow
	}
	return r
}

// conditionsChanged has the status of a policy's custom resource written soon, if it is
// one.
func (s lockedStore) conditionsChanged(name string) {
	st := s.status[name].status
	if s.leading && s.options.Resources != nil && st.Ref != nil && st.Ref.Kind == policy.Kind && s.reported[name] != st.reported() {
		s.queue.AddAfter(task{writeConditions, name}, statusInterval)
	}
}

// writeConditions writes the status of a policy's custom resource.
func (s *Store) writeConditions(ctx context.Context, name string) error {
	s.mu.Lock()
	entry, ok := s.status[name]
	s.mu.Unlock()
	if !ok || entry.status.Ref == nil { // another policy has the name by now
		return nil
	}
	if err := s.updateResource(ctx, &entry.status); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reported[name] = entry.status.reported()
	return nil
}

// updateResource writes a status, unless the custom resource has it already. The resource
// version keeps two leaders from overwriting each other.
func (s *Store) updateResource(ctx context.Context, st *Status) error {
	client := s.options.Resources.Resource(policy.Resource).Namespace(st.Ref.Namespace)
	obj, err := client.Get(ctx, st.Ref.Name, metav1.GetOptions{})
	if err != nil || obj.GetUID() != st.Ref.UID {
		return ignoreNotFound(err)
	}
	var before policy.Status
	if old, ok := obj.Object["status"].(map[string]any); ok {
		// What can't be read is written anew.
		_ = runtime.DefaultUnstructuredConverter.FromUnstructured(old, &before)
	}
	after := resourceStatus(st, before.Conditions)
	if reflect.DeepEqual(before, after) {
		return nil
	}
	if obj.Object["status"], err = runtime.DefaultUnstructuredConverter.ToUnstructured(&after); err != nil {
		return err
	}
	_, err = client.UpdateStatus(ctx, obj, metav1.UpdateOptions{})
	return ignoreNotFound(err)
}

// resourceStatus is the status of a custom resource that had some conditions before.
func resourceStatus(st *Status, conditions []metav1.Condition) policy.Status {
	conditions = slices.Clone(conditions)
	set := func(kind string, is bool, reason, message string) {
		c := metav1.Condition{Type: kind, Status: metav1.ConditionFalse, ObservedGeneration: st.Generation, Reason: reason, Message: message}
		if is {
			c.Status = metav1.ConditionTrue
		}
		meta.SetStatusCondition(&conditions, c)
	}
	if st.State == Outdated {
		set(policy.Ready, true, Activated, "an earlier version decides")
	} else {
		set(policy.Ready, st.Decides(), st.Reason, st.Message)
	}
	set(policy.UpToDate, st.Decides(), st.Reason, st.Message)
	if st.State == Outdated || st.State == Failed {
		set(policy.Stalled, true, st.Reason, st.Message)
	} else {
		meta.RemoveStatusCondition(&conditions, policy.Stalled)
	}
	return policy.Status{ObservedGeneration: st.Generation, Version: st.Version, Digest: st.Digest, Mode: st.Mode, Shadow: st.Shadow, Conditions: conditions}
}
