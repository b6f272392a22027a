// SPDX-License-Identifier: Apache-2.0

package module

import (
	"slices"
	"testing"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/intern"
	"github.com/berth-scheduler/berth/host/policy"
)

// The probe reads the same in a scheduler as in berth check.
func TestProbeReadsNoCluster(t *testing.T) {
	a := newAssembly(t, &description)
	a.imports = []assemblyImport{{"berth", "read", slices.Repeat([]byte{i32}, 5), []byte{byte(abi.I64)}}}
	read := append(slices.Repeat(constant(0), 5), 0x10, 0, 0x1a) // call, drop
	m, err := load(t, a.with(assemblyFunc{"filter", []byte{i32}, []byte{i32}, append(read, answer(0, 0)...)}).wasm())
	if err != nil {
		t.Fatal(err)
	}
	p, err := policy.ParseNamed([]byte("apiVersion: berth.dev/v1alpha1\nkind: SchedulerPolicy\n"), "p")
	if err != nil {
		t.Fatal(err)
	}
	var in *guest.Instance
	reads := 0
	cluster := func(abi.Read, string) ([]byte, int64, int64) { reads++; return nil, abi.ReadAbsent, 0 }
	err = Admit(&description, p, func(config []byte) (_ *guest.Instance, _ *intern.Table, err error) {
		strings := intern.New(1<<10, 1<<10)
		in, err = m.Start(t.Context(), p, config, guest.Options{Strings: strings, Read: cluster})
		return in, strings, err
	})
	if err != nil || reads > 0 {
		t.Fatalf("want a probe without the cluster, got %d reads, %v", reads, err)
	}
	defer func() { _ = in.Close() }()
	if err := in.Call(&guest.Call{Point: abi.Filter}, new(guest.Result)); err != nil || reads != 1 {
		t.Errorf("want the next call to read it, got %d reads, %v", reads, err)
	}
}

// berth check has the same room for strings as a scheduler.
func TestTryHasTableOfPolicy(t *testing.T) {
	a := newAssembly(t, &description)
	a.imports = []assemblyImport{{"berth", "intern", []byte{i32, i32}, []byte{i32}}}
	var body []byte
	for n := range 100 { // 400 KB of different strings
		body = append(slices.Concat(body, constant(0), constant(int32(3900+n))), 0x10, 0, 0x1a) // call, drop
	}
	m, err := load(t, a.with(assemblyFunc{"filter", []byte{i32}, []byte{i32}, append(body, answer(0, 0)...)}).wasm())
	if err != nil {
		t.Fatal(err)
	}
	for memory, full := range map[string]bool{"1Mi": true, "64Mi": false} {
		p, err := policy.ParseNamed([]byte("apiVersion: berth.dev/v1alpha1\nkind: SchedulerPolicy\nspec: {limits: {memory: "+memory+", fuel: {base: 50000000}}}\n"), "p")
		if err != nil {
			t.Fatal(err)
		}
		if err := m.Try(t.Context(), &description, p); (err != nil) != full {
			t.Errorf("%s: want the table full: %t, got %v", memory, full, err)
		}
	}
}
