// SPDX-License-Identifier: Apache-2.0

package module

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/policy"
	"github.com/berth-scheduler/berth/host/weave"
)

// CheckDescription compares what a running guest says of itself with the
// module's section, which was read before the guest ran and rules what it is
// granted. The error names what differs.
func CheckDescription(section, live []byte) error {
	if bytes.Equal(section, live) {
		return nil
	}
	want, err := abi.OpenValue(section)
	if err != nil {
		return fmt.Errorf("section %s: %w", abi.DescribeSection, err)
	}
	got, err := abi.OpenValue(live)
	if err != nil {
		return fmt.Errorf("describe: %w", err)
	}
	for _, k := range abi.DescriptionKeys {
		w, _ := want.Get(k.Key)
		g, _ := got.Get(k.Key)
		if a, b := fmt.Sprint(w.Tree()), fmt.Sprint(g.Tree()); a != b {
			return fmt.Errorf("describe: %s: want %s as in section %s, got %s", k.Key, repeated(a), abi.DescribeSection, repeated(b))
		}
	}
	return fmt.Errorf("describe: want the %d bytes of section %s, got %d other bytes", len(section), abi.DescribeSection, len(live))
}

// checkDescription compares a description with what the module exports and
// what this
// version of the host serves.
func checkDescription(d *abi.Description, i *weave.Interface) Problems {
	var ps Problems
	for _, text := range []string{d.Name, d.Version} { // the status and Events have them
		if err := checkText(text); err != nil {
			ps.add("describe: name and version: %v", err)
		}
	}
	declared := slices.Concat(d.Reads, d.DataSets, d.Aggregates)
	for _, r := range d.Resources {
		declared = append(declared, r.Name)
	}
	for _, text := range declared { // errors repeat them
		if err := checkText(text); err != nil {
			ps.add("describe: %s: %v", repeated(text), err)
		}
	}
	exported := pointsOf(i)
	for _, name := range d.Points {
		switch p, _ := abi.PointByName(name); {
		case !slices.Contains(exported, p):
			ps.add("describe: point %s: want an export %q, got none", name, name)
		}
	}
	if d.Pure && slices.ContainsFunc(i.Imports, func(im weave.Import) bool { return im.Module == abi.Module && im.Name == "read" }) {
		ps.add("describe: pure: want no import read in a pure policy, got one")
	}
	if err := policy.CheckSchema(d.Schema); err != nil {
		ps.add("describe: %v", err)
	}
	return ps
}

// checkText refuses what must not reach an event or a terminal, or is longer than a reason.
func checkText(text string) error {
	if len(text) > abi.MaxReasonBytes {
		return fmt.Errorf("want at most %d bytes, got %d", abi.MaxReasonBytes, len(text))
	}
	for i, r := range text { // which is UTF-8, as all texts of a value
		if !strconv.IsPrint(r) {
			return fmt.Errorf("want printable text, got %U at byte %d", r, i)
		}
	}
	return nil
}
