// SPDX-License-Identifier: Apache-2.0

package view

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	diff "github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/fuel"
)

// made are n objects of a namespace with a text of so many bytes.
func made(namespace string, n, bytes int) (list []*v1.ConfigMap) {
	for i := range n {
		list = append(list, &v1.ConfigMap{
			Namespace: namespace, Name: fmt.Sprintf("o%05d", i), Labels: map[string]string{"n": fmt.Sprint(i % 2)},
			Data: map[string]string{"text": strings.Repeat("x", bytes)},
		})
	}
	return list
}

// shown is how many objects a list shows by namespace, or by name where there is one
// namespace; an incomplete part has a plus.
func shown(t *testing.T, record []byte) map[string]string {
	t.Helper()
	root, err := abi.OpenValue(record)
	if err != nil {
		t.Fatal(err)
	}
	got, last := map[string]int{}, ""
	more := map[string]bool{}
	for i := range root.Len() {
		meta, _ := root.At(i).Get("metadata")
		namespace, _ := meta.Get("namespace")
		name, named := meta.Get("name")
		if place := namespace.Text() + "/" + name.Text(); place < last && named {
			t.Errorf("want them by namespace and name, got %s after %s", place, last)
		} else {
			last = place
		}
		if incomplete, _ := root.At(i).Get("incomplete"); incomplete.Bool() {
			key := namespace.Text()
			if named {
				key = name.Text()
			}
			more[key] = true
			continue
		}
		got[namespace.Text()]++
	}
	out := map[string]string{}
	for namespace, n := range got {
		out[namespace] = fmt.Sprint(n)
	}
	for key := range more {
		out[key] += "+"
	}
	return out
}

// Who makes many or large objects has some of his own left out, and of nobody else's.
func TestList(t *testing.T) {
	var others []*v1.ConfigMap
	for i := range 8 {
		others = append(others, made(fmt.Sprint("n", i), 3, 1000)...)
	}
	all := func(each string, more map[string]string) map[string]string {
		for i := range 8 {
			more[fmt.Sprint("n", i)] = each
		}
		return more
	}
	const room, units = 100_000, 2_000_000
	for name, c := range map[string]struct {
		objects []*v1.ConfigMap
		room    int
		units   int64
		odd     bool              // only every second object is asked for
		want    map[string]string // nil: too large
	}{
		"none":                    {nil, room, units, false, map[string]string{}},
		"all fit":                 {append(made("a", 20, 1000), others...), room, units, false, all("3", map[string]string{"a": "20"})},
		"a large one":             {append(made("a", 1, 200_000), others...), room, units, false, all("3", map[string]string{"a": "+"})},
		"two large ones":          {append(append(made("a", 1, 200_000), made("z", 1, 200_000)...), others...), room, units, false, all("3", map[string]string{"a": "+", "z": "+"})},
		"many":                    {append(made("a", 5000, 1000), others...), room, units, false, all("3", map[string]string{"a": "many+"})},
		"many that take work":     {append(made("a", 5000, 1), others...), 1 << 20, units, false, all("3", map[string]string{"a": "many+"})},
		"many that aren't wanted": {append(made("a", 5000, 1), others...), 1 << 20, units, true, all("1", map[string]string{"a": "many+"})},
		"by a selector":           {made("a", 4, 1), room, units, true, map[string]string{"a": "2"}},
		"of one namespace":        {append(made("a", 9, 1000), &v1.ConfigMap{Namespace: "a", Name: "p", Data: map[string]string{"x": strings.Repeat("x", room)}}), room, units, false, map[string]string{"a": "9", "p": "+"}},
		"all are large":           {made("a", 20, 10_000), room, units, false, nil},
		"one that is large":       {made("a", 1, room), room, units, false, map[string]string{"o00000": "+"}},
		"too little fuel for any": {others, room, 50_000, false, all("+", map[string]string{})},
		"too little fuel":         {others, room, 5_000, false, nil},
		"one too many of three":   {append(append(made("a", 60, 1000), made("b", 1, 1000)...), made("z", 100, 1000)...), room, units, false, map[string]string{"a": "many+", "b": "1", "z": "many+"}},
	} {
		t.Run(name, func(t *testing.T) {
			slices.SortFunc(c.objects, func(a, b *v1.ConfigMap) int {
				return cmp.Or(cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name))
			})
			l := &List{
				Len:       len(c.objects),
				Namespace: func(i int) string { return c.objects[i].Namespace },
				Meta:      func(i int) metav1.Object { return c.objects[i] },
				Object:    func(i int) Object { return Object{Value: c.objects[i]} },
			}
			if c.odd {
				l.Look, l.Matches = fuel.Look, func(o metav1.Object) bool { return o.GetLabels()["n"] == "1" }
			}
			var w Writer
			purse := fuel.NewPurse(c.units)
			record, err := w.Write(l, c.room, &purse)
			if err != nil {
				if c.want != nil {
					t.Fatal(err)
				}
				return
			}
			if len(record) > c.room || purse.Spent() > c.units {
				t.Errorf("want at most %d bytes and %d units, got %d and %d", c.room, c.units, len(record), purse.Spent())
			}
			got := shown(t, record)
			for namespace, want := range c.want {
				if n := strings.TrimSuffix(got[namespace], "+"); want == "many+" && len(n) > 1 && len(n) < 4 {
					got[namespace] = "many+" // but not all
				}
			}
			if d := diff.Diff(c.want, got); d != "" {
				t.Errorf("-want +got:\n%s", d)
			}
			incomplete := 0
			for _, n := range got {
				if strings.HasSuffix(n, "+") {
					incomplete++
				}
			}
			if l.Incomplete != incomplete {
				t.Errorf("want %d parts incomplete, got %d", incomplete, l.Incomplete)
			}
		})
	}
}

// If the entry for what is left out cost more than the list keeps for it, one namespace could make the whole list fail.
func TestMarkIsPaidFor(t *testing.T) {
	meta := map[string]any{"namespace": strings.Repeat("n", 63), "name": strings.Repeat("n", abi.MaxNameBytes)}
	purse := fuel.NewPurse(markUnits)
	if _, err := new(Writer).Write(map[string]any{"incomplete": true, "metadata": meta}, abi.MaxValueBytes, &purse); err != nil {
		t.Errorf("want at most %d units, got %v", markUnits, err)
	}
}
