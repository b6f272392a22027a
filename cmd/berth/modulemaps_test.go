// SPDX-License-Identifier: Apache-2.0

package main

import (
	"testing"

	"github.com/berth-scheduler/berth/host/source"
)

// An immutable ConfigMap gets another name if Go compresses the same module differently.
func TestModuleMapName(t *testing.T) {
	maps, where := moduleMaps("berth-system", "p", []byte("module"))
	if want := "p-" + shortDigest(source.Digest(maps[0].BinaryData[source.ModuleFileGz])); maps[0].Name != want || where.Name != want {
		t.Errorf("want the name %s, got %s, and %s in policy.yaml", want, maps[0].Name, where.Name)
	}
}
