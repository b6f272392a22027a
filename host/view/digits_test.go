// SPDX-License-Identifier: Apache-2.0

package view

import (
	"bytes"
	"runtime"
	"strings"
	"testing"

	batchv1 "k8s.io/api/batch/v1"
	v1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/berth-scheduler/berth/host/fuel"
)

// A short quantity can have very many digits in memory. To print them takes quadratic time.
func TestManyDigits(t *testing.T) {
	claim := &v1.PersistentVolumeClaim{}
	claim.Spec.Resources.Requests = v1.ResourceList{v1.ResourceStorage: resource.MustParse("1234567890123456789012e99999")}
	purse := fuel.NewPurse(1_000_000)
	if record, err := new(Writer).Write(claim, 1<<20, &purse); err != nil || bytes.Contains(record, []byte("1234567890")) {
		t.Errorf("want a record without these digits, got %q, %v", record, err)
	}
}

// What the API server takes in any length isn't copied for less than that costs.
func TestMillionDigits(t *testing.T) {
	claim, budget, job := &v1.PersistentVolumeClaim{}, &policyv1.PodDisruptionBudget{}, &batchv1.Job{}
	many := strings.Repeat("7", 200_000)
	claim.Spec.Resources.Requests = v1.ResourceList{v1.ResourceStorage: resource.MustParse(many)}
	budget.Spec.MinAvailable = new(intstr.FromString(many + "%"))
	job.Spec.Template.ManagedFields = []metav1.ManagedFieldsEntry{{FieldsV1: metav1.NewFieldsV1(`{"` + many + `": {}}`)}}
	for _, object := range []any{claim, budget, job} {
		var w Writer
		var before, after runtime.MemStats
		for range 2 { // the first fills caches of types
			purse := fuel.NewPurse(100_000)
			runtime.ReadMemStats(&before)
			_, _ = w.Write(object, 1<<20, &purse)
			runtime.ReadMemStats(&after)
		}
		if n := after.TotalAlloc - before.TotalAlloc; n > 32<<10 {
			t.Errorf("%T: want little memory taken, got %d bytes", object, n)
		}
	}
}

func TestPriceOfQuantities(t *testing.T) {
	for text, dear := range map[string]bool{"100m": false, "1536Mi": false, "10Ti": false, "1P": false, "100Ti": true, "7Ei": true, "9e18": true} {
		var w Writer
		purse := fuel.NewPurse(fuel.Digits)
		if _, err := w.Write(v1.ResourceList{"a": resource.MustParse(text)}, 1<<20, &purse); (err != nil) != dear {
			t.Errorf("%s: want it too dear: %t, got %v", text, dear, err)
		}
	}
}
