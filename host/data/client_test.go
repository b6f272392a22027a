// SPDX-License-Identifier: Apache-2.0

package data

import (
	"encoding/json"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
)

func inLists(levels int, text string) string {
	return strings.Repeat("[", levels) + text + strings.Repeat("]", levels)
}

func TestCut(t *testing.T) {
	brackets := `"` + strings.Repeat("{[", maxDepth) + `\"\\"`
	for text, want := range map[string]string{
		inLists(maxDepth, "1"):                       inLists(maxDepth, "1"),
		inLists(maxDepth, `1,{"a":["]}\""]},2,[3]`):  inLists(maxDepth, "1,{},2,[]"),
		inLists(1, brackets+",1"):                    inLists(1, brackets+",1"),
		inLists(20_000, "1") + "\n" + `{"next":[1]}`: inLists(maxDepth+1, "") + "\n" + `{"next":[1]}`,
	} {
		got, err := io.ReadAll(&shallowBody{ReadCloser: io.NopCloser(iotest.OneByteReader(strings.NewReader(text)))})
		if err != nil || string(got) != want {
			t.Errorf("want %s, got %s, %v", want, got, err)
		}
	}
}

// JSON stays JSON, wherever it is cut.
func FuzzCut(f *testing.F) {
	f.Add(`{"a":["\\",{"}":"\""}]}`, uint8(1))
	f.Fuzz(func(t *testing.T, text string, room uint8) {
		if out := (&nesting{depth: maxDepth - int(room%4)}).cut([]byte(text)); json.Valid([]byte(text)) && !json.Valid(out) {
			t.Errorf("want JSON for %s, got %s", text, out)
		}
	})
}

func TestWithoutJSON(t *testing.T) {
	revision := &appsv1.ControllerRevision{ObjectMeta: metav1.ObjectMeta{Name: "x"}, Data: runtime.RawExtension{Raw: []byte("{")}}
	var u unstructured.Unstructured
	if err := untype(revision, appsv1.SchemeGroupVersion.WithKind("ControllerRevision"), &u); err != nil || !isIncomplete(&u) || u.GetName() != "x" || !Broken(&u) {
		t.Errorf("want the object by name, got %v, %v", u, err)
	}
}

func TestIsBuiltIn(t *testing.T) {
	for name, want := range map[string]bool{
		"v1/configmaps": true, "v1/endpoints": true, "networking.k8s.io/v1/ingresses": true, "networking.k8s.io/v1/networkpolicies": true,
		quotaName: false, "networking.k8s.io/v1/others": false,
	} {
		if gvr, _ := ParseResource(name); isBuiltIn(gvr) != want {
			t.Errorf("%s: want %t, got %t", name, want, !want)
		}
	}
}
