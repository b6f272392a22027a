// SPDX-License-Identifier: Apache-2.0

package host

import (
	"fmt"
	"strings"
	"testing"

	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/host/hosttest"
)

func TestReadPlacements(t *testing.T) {
	parent := &fwk.Placement{Nodes: hosttest.Nodes("a", "b")}
	one := func(name string, nodes ...string) any { return map[string]any{"name": name, "nodes": nodes} }
	var most, many []any
	for i := range maxPlacements + 1 {
		many = append(many, one(fmt.Sprint(i), "a"))
	}
	most = many[1:]
	for name, c := range map[string]struct {
		list []any
		want string // part of the error
		n    int
	}{
		"none":               {[]any{}, "", 0},
		"overlapping":        {[]any{one("x", "a", "b"), one("y", "b")}, "", 2},
		"as many as may be":  {most, "", maxPlacements},
		"too many":           {many, "placements: want at most 256, got 257", 0},
		"without a name":     {[]any{one("", "a")}, "name: want 1 to", 0},
		"a long name":        {[]any{one(strings.Repeat("x", 300), "a")}, "name: want 1 to", 0},
		"a name twice":       {[]any{one("x", "a"), one("x", "b")}, "want one of the name, got two", 0},
		"without nodes":      {[]any{one("x")}, "want nodes, got none", 0},
		"an unknown node":    {[]any{one("x", "a", "c")}, `want nodes of the frame, got "c"`, 0},
		"a node twice":       {[]any{one("x", "a", "a")}, `want each node once, got "a" twice`, 0},
		"something else too": {[]any{map[string]any{"name": "x", "nodes": []string{"a"}, "score": 1}}, "score", 0},
	} {
		t.Run(name, func(t *testing.T) {
			got, err := readPlacements(hosttest.Value(t, map[string]any{"placements": c.list}).At(0), parent)
			if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
				t.Errorf("want the error %q, got %v", c.want, err)
			}
			if len(got) != c.n {
				t.Errorf("want %d placements, got %d", c.n, len(got))
			}
		})
	}
}
