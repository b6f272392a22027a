// SPDX-License-Identifier: Apache-2.0

package view_test

import (
	"bytes"
	"fmt"
	"testing"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/berth-scheduler/berth/host/intern"
	"github.com/berth-scheduler/berth/host/view"
)

// What a policy didn't declare doesn't change a record, so kept answers stay good.
func TestOtherAnnotations(t *testing.T) {
	record := func(reads []string, islands, heartbeat string) []byte {
		meta := metav1.ObjectMeta{Name: "x", Annotations: map[string]string{"islands": islands, "heartbeat": heartbeat}}
		rec, err := view.NewEncoder(newTable(), reads).Node(nil, nodeInfo(&v1.Node{ObjectMeta: meta}, &v1.Pod{ObjectMeta: meta}))
		if err != nil {
			t.Fatal(err)
		}
		return rec
	}
	for _, tt := range []struct {
		reads  []string
		others bool // other annotations count, too
	}{
		{[]string{"node.annotations/islands"}, false},
		{[]string{"node.pods/islands"}, false},
		{[]string{"node.annotations"}, true},
	} {
		first := record(tt.reads, "4/4", "17:00")
		if bytes.Equal(first, record(tt.reads, "2/4", "17:00")) {
			t.Errorf("%v: want another record for another value", tt.reads)
		}
		if same := bytes.Equal(first, record(tt.reads, "4/4", "17:01")); same == tt.others {
			t.Errorf("%v: another annotation changed: want the same record %t, got %t", tt.reads, !tt.others, same)
		}
	}
}

// A namespace that has used up its strings can't hide the annotations that a policy declares. They may say which device a pod has.
func TestDeclaredKeysWithoutRoom(t *testing.T) {
	pod := &v1.Pod{Namespace: "evil", Annotations: map[string]string{"gpu": "the second"}}
	ni := nodeInfo(&v1.Node{}, pod)
	for reads, encode := range map[string]func(*view.Encoder) ([]byte, error){
		"node.pods/gpu": func(e *view.Encoder) ([]byte, error) { return e.Node(nil, ni) },
		"pod.annotations/gpu": func(e *view.Encoder) ([]byte, error) {
			return e.OtherPod(nil, view.Other{PodInfo: ni.GetPods()[0], On: ni})
		},
	} {
		table := intern.New(1<<20, 400)
		for i := range table.MaxLen() {
			table.IDOf(pod.Namespace, fmt.Sprint(i))
		}
		if record, err := encode(view.NewEncoder(table, []string{reads})); !bytes.Contains(record, []byte("the second")) {
			t.Errorf("%s: want the annotation, got %q and %v", reads, record, err)
		}
	}
}

// A promise is shown as if it were written, but only for this copy of the pod.
func TestPromise(t *testing.T) {
	pod := func(annotations map[string]string) *v1.Pod {
		return &v1.Pod{Annotations: annotations}
	}
	record := func(p *v1.Pod) string {
		rec, err := view.NewEncoder(newTable(), []string{"node.pods/a", "node.pods/b", "node.pods/c"}).Node(nil, nodeInfo(&v1.Node{}, p))
		if err != nil {
			t.Fatal(err)
		}
		return string(rec)
	}
	reserved := pod(map[string]string{"a": "old", "b": "old", "c": "old"})
	before := record(reserved)
	view.Promise(reserved, map[string]*string{"a": new("new"), "b": nil, "undeclared": new("new")})
	if record(reserved) != record(pod(map[string]string{"a": "new", "c": "old"})) || record(reserved.DeepCopy()) != before {
		t.Error("want the changes shown for this copy only")
	}
	if view.Promise(reserved, nil); record(reserved) != before {
		t.Error("want the promise taken back")
	}
}
