// SPDX-License-Identifier: Apache-2.0

package view_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	v1 "k8s.io/api/core/v1"
	resourceapi "k8s.io/api/resource/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/apimachinery/pkg/util/json"
	"sigs.k8s.io/randfill"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/fuel"
	"github.com/berth-scheduler/berth/host/intern"
	"github.com/berth-scheduler/berth/host/view"
)

// withoutNumbers is a tree with quantities as text, as Kubernetes' own converter has them, and
// with text as UTF-8.
func withoutNumbers(v any) any {
	switch v := v.(type) {
	case string:
		return intern.UTF8(v)
	case abi.Quantity:
		return v.Text
	case []any:
		out := make([]any, len(v))
		for i := range v {
			out[i] = withoutNumbers(v[i])
		}
		return out
	case map[string]any:
		out := make(map[string]any, len(v))
		for k := range v {
			out[intern.UTF8(k)] = withoutNumbers(v[k])
		}
		return out
	}
	return v
}

// Random objects have the record that Kubernetes' converter would make of them.
func TestWriterAgrees(t *testing.T) {
	seed := time.Now().UnixNano()
	filler := randfill.NewWithSeed(seed).NilChance(0.4).NumElements(0, 3).MaxDepth(12).Funcs(
		func(x *metav1.Time, c randfill.Continue) { *x = metav1.Unix(c.Int63n(1<<32), 0) },
		func(x *metav1.MicroTime, c randfill.Continue) {
			*x = metav1.NewMicroTime(time.Unix(c.Int63n(1<<32), 1000))
		},
		func(x *resource.Quantity, c randfill.Continue) {
			*x = resource.MustParse(fmt.Sprint(c.Int63n(1<<20), []string{"", "m", "Ki", "G"}[c.Intn(4)]))
		},
		func(x *runtime.RawExtension, c randfill.Continue) {
			x.Raw = fmt.Appendf(nil, `{"a":[%d,1.5,"x"]}`, c.Int31())
		},
		func(x *intstr.IntOrString, c randfill.Continue) { *x = intstr.FromInt32(c.Int31()) },
		func(x *[]metav1.ManagedFieldsEntry, _ randfill.Continue) { *x = nil },
	)
	var w view.Writer
	for i := range 300 {
		obj := []runtime.Object{&v1.Pod{}, &v1.Node{}, &v1.PersistentVolume{}, &resourceapi.ResourceClaim{}, &v1.ConfigMap{}}[i%5]
		filler.Fill(obj)
		want, err := runtime.DefaultUnstructuredConverter.ToUnstructured(obj)
		if err != nil {
			t.Fatal(err)
		}
		purse := fuel.NewPurse(1 << 40)
		record, err := w.Write(obj, abi.MaxValueBytes, &purse)
		if err != nil {
			t.Fatalf("seed %d, %T: %v", seed, obj, err)
		}
		v, err := abi.OpenValue(record)
		if err != nil {
			t.Fatalf("seed %d, %T: %v", seed, obj, err)
		}
		if diff := cmp.Diff(withoutNumbers(want), withoutNumbers(v.Tree())); diff != "" {
			t.Fatalf("seed %d, %T: -want +got\n%s", seed, obj, diff)
		}
		if least := int64(len(record)) * fuel.Byte; purse.Spent() < least {
			t.Errorf("%T: want at least %d units for %d bytes, got %d", obj, least, len(record), purse.Spent())
		}
	}
}

// A field is left out only if JSON leaves it out, whichever of its bytes are 0.
func TestWriterOmitsAsJSON(t *testing.T) {
	type Inline struct {
		Deep string `json:"deep,omitempty"`
	}
	type fields struct {
		*Inline `json:",inline"`
		Flag    bool     `json:"flag,omitempty"`
		Short   int32    `json:"short,omitempty"`
		Long    int64    `json:"long,omitempty"`
		Always  int64    `json:"always"`
		Zero    *int64   `json:"zero,omitempty"`
		List    []string `json:"list,omitempty"`
	}
	for _, x := range []*fields{{}, {Inline: &Inline{"d"}}, {Flag: true}, {Short: 1 << 24}, {Long: 1 << 56}, {Zero: new(int64)}, {List: []string{}}} {
		var want any
		text, _ := json.Marshal(x)
		record, err := view.ValueOf(x)
		if err = errors.Join(err, json.Unmarshal(text, &want)); err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(want, abi.TrustValue(record).Tree()); diff != "" {
			t.Errorf("%s: -want +got\n%s", text, diff)
		}
	}
}

// A writer stops where the record is too large or isn't paid for: the price is that of
// what was done, whatever the object's size.
func TestWriterStops(t *testing.T) {
	pod := func(labels int) *v1.Pod {
		p := &v1.Pod{Name: "p", Labels: map[string]string{}}
		for i := range labels {
			p.Labels[fmt.Sprint("label-", i)] = "yes"
		}
		return p
	}
	deep := any("leaf")
	for range 100 {
		deep = []any{deep}
	}
	var w view.Writer
	for name, c := range map[string]struct {
		v     any
		bytes int
		units int64
		want  string
		cost  int64 // at most
	}{
		"fits":         {pod(10), 10_000, 1 << 40, "", 200_000},
		"many labels":  {pod(50_000), 1 << 20, 1 << 40, "want at most 1048576 bytes", 200_000},
		"a long text":  {strings.Repeat("x", 1<<20), 1000, 1 << 40, "want at most 1000 bytes", 0},
		"not paid for": {pod(1000), 1 << 20, 100_000, "half of the call's fuel", 100_000},
		"deep":         {deep, 1 << 20, 1 << 40, "64 levels", 200_000},
	} {
		purse := fuel.NewPurse(c.units)
		record, err := w.Write(c.v, c.bytes, &purse)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) || len(record) > c.bytes {
			t.Errorf("%s: want an error with %q, got %d bytes, %v", name, c.want, len(record), err)
		}
		if purse.Spent() > c.cost {
			t.Errorf("%s: want at most %d units, got %d", name, c.cost, purse.Spent())
		}
	}
}

// What is kept is written at no price for the rest.
func TestWriterKeeps(t *testing.T) {
	p := &v1.Pod{Name: "p", Annotations: map[string]string{"long": strings.Repeat("x", 1<<21)}, ManagedFields: []metav1.ManagedFieldsEntry{{Manager: "m"}}}
	p.Spec.Containers = []v1.Container{{Name: "a", Image: "i"}, {Name: "b"}}
	record, err := view.ValueOf(view.Object{Value: p, APIVersion: "v1", Kind: "Pod", Keep: view.Keep{
		"kind": {}, "metadata": {"name": {}, "managedFields": {}}, "spec": {"containers": {"name": {}}},
	}})
	if err != nil {
		t.Fatal(err)
	}
	want := map[string]any{"kind": "Pod", "metadata": map[string]any{"name": "p"}, "spec": map[string]any{"containers": []any{map[string]any{"name": "a"}, map[string]any{"name": "b"}}}}
	if diff := cmp.Diff(any(want), abi.TrustValue(record).Tree()); diff != "" {
		t.Errorf("-want +got\n%s", diff)
	}
}

// Text is paid for before it is checked or repaired, in values and in keys.
func TestWriterPaysForRepairs(t *testing.T) {
	var w view.Writer
	for text, perByte := range map[string]int64{"ab": fuel.Byte, "é": fuel.Byte + fuel.Wide, "a\xff": fuel.Byte + fuel.Wide + fuel.Clean} {
		long := strings.Repeat("a", 7) + strings.Repeat(text, 10_000)
		for _, v := range []any{long, map[string]any{long: true}} {
			purse := fuel.NewPurse(1 << 30)
			if _, err := w.Write(v, abi.MaxValueBytes, &purse); err != nil || purse.Spent()/int64(len(long)) != perByte {
				t.Errorf("%q in a %T: want %d units per byte, got %d for %d bytes, %v", text, v, perByte, purse.Spent(), len(long), err)
			}
		}
	}
}

// What is slow to parse is paid for before it is parsed. What can't be parsed doesn't fit, which isn't the same as absent.
func TestWriterPaysForParsing(t *testing.T) {
	const tinyInCBOR = "\xfb\x00\x00\x00\x00\x00\x00\x00\x01"
	for raw, fits := range map[string]bool{
		`{"a":[` + strings.Repeat("5e-004,", 1000) + `0]}`:         true,
		`{"a":[` + strings.Repeat("5e-324,", 1000) + `0]}`:         false,
		"\xa1\x61a\x81" + tinyInCBOR:                               true,
		"\xa1\x61a\x99\x03\xe8" + strings.Repeat(tinyInCBOR, 1000): false,
		`{"a"`: false,
	} {
		set, purse := &appsv1.ReplicaSet{}, fuel.NewPurse(10_000_000)
		set.Spec.Template.ManagedFields = []metav1.ManagedFieldsEntry{{FieldsV1: metav1.NewFieldsV1(raw)}}
		if _, err := new(view.Writer).Write(set, abi.MaxValueBytes, &purse); fits && err != nil || !fits && !errors.As(err, new(abi.ValueError)) {
			t.Errorf("%.20q: want it to fit: %t, got %v", raw, fits, err)
		}
	}
}
