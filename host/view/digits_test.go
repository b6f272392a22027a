// SPDX-License-Identifier: Apache-2.0

package view

import (
	"bytes"
	"testing"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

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
