// SPDX-License-Identifier: Apache-2.0

package policy

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/berth-scheduler/berth/host/hosttest/reference"
)

const referenceFile = "../../docs/policy-yaml.md"

// TestReference compares the table in the documentation to the structs, their
// doc comments and the defaults that Parse fills in.
func TestReference(t *testing.T) {
	p, err := Parse([]byte(head))
	if err != nil {
		t.Fatal(err)
	}
	var defaults map[string]any
	decoder := json.NewDecoder(bytes.NewReader(p.Effective()))
	decoder.UseNumber()
	if err := decoder.Decode(&defaults); err != nil {
		t.Fatal(err)
	}
	delete(defaults, "apiVersion") // required
	delete(defaults, "kind")

	var want strings.Builder
	want.WriteString("| Field | Meaning | Type | Default |\n|---|---|---|---|\n")
	referenceRows(t, &want, "", reflect.TypeFor[Policy](), reference.Comments(t, "policy.go"), defaults)

	reference.Compare(t, referenceFile, "fields", want.String())
}

func referenceRows(t *testing.T, out *strings.Builder, prefix string, typ reflect.Type, comments map[string]string, defaults map[string]any) {
	for f := range typ.Fields() {
		name := fieldName(f)
		if name == "" {
			continue
		}
		comment := comments[typ.Name()+"."+f.Name]
		if comment == "" {
			t.Errorf("%s.%s has no doc comment", typ.Name(), f.Name)
		}
		value, kind := "", ""
		if v, ok := defaults[name]; ok && f.Type.Kind() != reflect.Struct {
			value = fmt.Sprintf("`%v`", v)
		}
		ft := f.Type
		if ft.Kind() == reflect.Pointer && ft != reflect.TypeFor[*metav1.LabelSelector]() {
			ft = ft.Elem()
		}
		switch {
		case ft == bytesType:
			kind = "quantity"
		case ft == configType, ft.Kind() == reflect.Struct:
			kind = "object"
		case ft == reflect.TypeFor[*metav1.LabelSelector]():
			kind = "label selector"
		case ft.Kind() == reflect.Slice && ft.Elem().Kind() == reflect.Struct:
			kind = "list of objects"
		case ft.Kind() == reflect.Slice:
			kind = "list of strings"
		case ft.Kind() == reflect.Map:
			kind = "object of strings"
		case ft.Kind() == reflect.Int64:
			kind = "integer"
		default:
			kind = ft.Kind().String()
		}
		fmt.Fprintf(out, "| `%s%s` | %s | %s | %s |\n", prefix, name, reference.Meaning(f.Name, comment), kind, value)
		switch {
		case ft.Kind() == reflect.Struct:
			inner, _ := defaults[name].(map[string]any)
			referenceRows(t, out, prefix+name+".", ft, comments, inner)
		case ft.Kind() == reflect.Slice && ft.Elem().Kind() == reflect.Struct:
			referenceRows(t, out, prefix+name+"[].", ft.Elem(), comments, nil)
		}
	}
}
