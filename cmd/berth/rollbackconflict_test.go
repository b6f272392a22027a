// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/dynamic"

	"github.com/berth-scheduler/berth/host/policy"
)

// contested is a custom resource that somebody else writes just before the first update.
type contested struct {
	dynamic.ResourceInterface
	generation, then int64
	updates          int
}

func (c *contested) Get(context.Context, string, metav1.GetOptions, ...string) (*unstructured.Unstructured, error) {
	u := &unstructured.Unstructured{}
	u.SetGeneration(c.generation)
	return u, nil
}

func (c *contested) Update(_ context.Context, u *unstructured.Unstructured, _ metav1.UpdateOptions, _ ...string) (*unstructured.Unstructured, error) {
	if c.updates++; c.updates == 1 {
		c.generation = c.then
		return nil, apierrors.NewConflict(policy.Resource.GroupResource(), "p", errors.New("modified"))
	}
	return u, nil
}

// A new status doesn't stop a rollback. A new spec does.
func TestRollbackConflict(t *testing.T) {
	for generation, written := range map[int64]bool{1: true, 2: false} {
		c := &contested{generation: 1, then: generation}
		read, _ := c.Get(t.Context(), "p", metav1.GetOptions{})
		if err := replaceSpec(t.Context(), c, read, nil); (err == nil) != written || (c.updates == 2) != written {
			t.Errorf("generation %d: want it written: %t, got %d updates, %v", generation, written, c.updates, err)
		}
	}
}
