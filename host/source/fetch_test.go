// SPDX-License-Identifier: Apache-2.0

package source

import (
	"context"
	"runtime"
	"testing"
	"weak"

	"github.com/berth-scheduler/berth/host/policy"
)

type emptyModules struct{}

func (emptyModules) Fetch(context.Context, *policy.Policy) ([]byte, error) {
	return append(make([]byte, 0, 1024), "\x00asm\x01\x00\x00\x00"...), nil
}

// A document is kept as long as its policy, but its module only until that is loaded.
func TestFetchedModuleFreed(t *testing.T) {
	p, err := policy.ParseNamed([]byte(policyHead+"spec: {module: {configMap: {name: m}}}"), "p")
	if err != nil {
		t.Fatal(err)
	}
	d := Document{Policy: p}.Fetch(t.Context(), emptyModules{})
	if d.Err != nil {
		t.Fatal(d.Err)
	}
	module := weak.Make(&d.Module[0])
	d.Module = nil
	runtime.GC()
	if module.Value() != nil {
		t.Error("want the module freed")
	}
	if again, err := d.Again(t.Context()); err != nil || again.ModuleDigest != d.ModuleDigest {
		t.Errorf("want the module again, got %s, %v", again.ModuleDigest, err)
	}
}
