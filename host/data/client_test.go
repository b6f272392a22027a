// SPDX-License-Identifier: Apache-2.0

package data

import (
	"encoding/json"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	appsv1 "k8s.io/api/apps/v1"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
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
		`[5e-324,-324,"5e-324",1e-30,1e-3,1e-299]`:   `[5e-3240,-324,"5e-324",1e-30,1e-3,1e-299]`,
		inLists(1, brackets+",1"):                    inLists(1, brackets+",1"),
		inLists(20_000, "1") + "\n" + `{"next":[1]}`: inLists(maxDepth+1, "") + "\n" + `{"next":[1]}`,
	} {
		got, err := io.ReadAll(iotest.OneByteReader(&shallowBody{ReadCloser: io.NopCloser(iotest.DataErrReader(strings.NewReader(text)))}))
		if err != nil || string(got) != want {
			t.Errorf("want %s, got %s, %v", want, got, err)
		}
	}
	tiny := 1.0
	if err := json.Unmarshal(new(cutter).cut(nil, []byte("9.9e-300")), &tiny); err != nil || tiny != 0 {
		t.Errorf("want 0, got %v, %v", tiny, err)
	}
}

// JSON stays JSON, wherever it is cut.
func FuzzCut(f *testing.F) {
	f.Add(`{"a":["\\",{"}":"\""}]}`, uint8(1))
	f.Fuzz(func(t *testing.T, text string, room uint8) {
		if out := (&cutter{depth: maxDepth - int(room%4)}).cut(nil, []byte(text)); json.Valid([]byte(text)) && !json.Valid(out) {
			t.Errorf("want JSON for %s, got %s", text, out)
		}
	})
}

func TestUnprintable(t *testing.T) {
	meta := metav1.ObjectMeta{Name: "x"}
	for kind, obj := range map[string]runtime.Object{
		"ControllerRevision": &appsv1.ControllerRevision{ObjectMeta: meta, Data: runtime.RawExtension{Raw: []byte("{")}},
		"SlowNumbers":        &appsv1.ControllerRevision{ObjectMeta: meta, Data: runtime.RawExtension{Raw: []byte(`{"a":[` + strings.Repeat("5e-324,", 1000) + `0]}`)}},
		"ResourceQuota":      &v1.ResourceQuota{ObjectMeta: meta, Spec: v1.ResourceQuotaSpec{Hard: v1.ResourceList{"cpu": resource.MustParse("1234567890123456789012e99999")}}},
	} {
		var u unstructured.Unstructured
		if err := untype(obj, v1.SchemeGroupVersion.WithKind(kind), &u); err != nil || !IsIncomplete(&u) || u.GetName() != "x" {
			t.Errorf("%s: want the object by name, got %.200v, %v", kind, u, err)
		}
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
