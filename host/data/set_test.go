// SPDX-License-Identifier: Apache-2.0

package data

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/cache"

	"github.com/berth-scheduler/berth/host/fuel"
	"github.com/berth-scheduler/berth/host/view"
)

func testSet() *set {
	return &set{selector: labels.Everything(), room: newRoom(MaxBytes), objects: map[types.NamespacedName]*Object{}}
}

// probe is called when it is encoded.
type probe func()

func (p probe) MarshalJSON() ([]byte, error) {
	p()
	return []byte("1"), nil
}

// An object's owner decides how long it takes to compare it. Readers don't wait for that.
func TestReadWhileComparing(t *testing.T) {
	s, o, free := testSet(), quota("tenant", "a", 1, nil), false
	o.Object["spec"] = probe(func() {
		if free = s.mu.TryLock(); free {
			s.mu.Unlock()
		}
	})
	s.put(o, false)
	s.put(o, false)
	if !free {
		t.Error("want objects compared without the lock")
	}
}

// Others' changes wait while two objects are compared. If that would take long, the object counts as changed.
func TestCompareBounded(t *testing.T) {
	for values, want := range map[int]int{1000: 1, MaxCompareWork / fuel.Value: 2} {
		s, o, changes := testSet(), quota("tenant", "a", 1, nil), 0
		s.watchers = map[*Lease]Change{nil: func(string, *Object, *Object) { changes++ }}
		o.Object["spec"] = make([]any, values)
		s.put(o, false)
		if s.put(o, false); changes != want {
			t.Errorf("%d values: want %d changes, got %d", values, want, changes)
		}
	}
}

// An object that lacks declared fields is the same as itself. A view.Writer wants room for them all the same.
func TestSameWithAbsentFields(t *testing.T) {
	fields, _ := ParseFields(strings.Fields("status.a status.b status.c"))
	if o, err := NewObject(quota("tenant", "a", 1, nil), fields); err != nil || !o.same(o) {
		t.Errorf("want no change, got one, %v", err)
	}
}

// A policy sees of a trimmed Go type what it would see of the whole one, and the rest takes no memory.
func TestTrimTyped(t *testing.T) {
	large := strings.Repeat("x", 1<<20)
	whole := &v1.Pod{
		Name: "p", Annotations: map[string]string{"a": "b", "large": large}, CreationTimestamp: metav1.Unix(1, 0),
		Spec: v1.PodSpec{
			Containers: []v1.Container{{Name: "c", Image: large, Resources: v1.ResourceRequirements{Limits: v1.ResourceList{"cpu": resource.MustParse("1"), "memory": {}}}}},
			Volumes:    []v1.Volume{{Name: large, HostPath: &v1.HostPathVolumeSource{Path: "/"}}, {}},
		},
		Status: v1.PodStatus{Message: large},
	}
	s := testSet()
	s.fields, _ = ParseFields(strings.Fields(`metadata.annotations.a metadata.annotations.none metadata.creationTimestamp.x spec.nodeSelector.x
		spec.containers.name spec.containers.resources.limits.cpu spec.volumes.hostPath.path spec.affinity.podAffinity none.at.all`))
	kept, _ := s.transform()(whole.DeepCopy())
	want, _ := view.Tree(view.Object{Value: whole, Keep: s.fields.root})
	got, err := view.Tree(view.Object{Value: kept.(*v1.Pod), Keep: s.fields.root})
	if diff := cmp.Diff(want, got); err != nil || diff != "" || s.room.counted() > len(large) {
		t.Errorf("want few bytes and no error, got %d and %v (-want +got):\n%s", s.room.counted(), err, diff)
	}
	s.room = newRoom(1)
	if kept, _ = s.transform()(whole); !IsIncomplete(kept) || kept.(runtime.Object).GetObjectKind().GroupVersionKind().Kind != "Pod" {
		t.Errorf("without room: want kind and name, got %.200v", kept)
	}
}

// However long one update takes, the set catches up at once with the others of that object.
func TestOutdatedUpdates(t *testing.T) {
	s, store := testSet(), cache.NewStore(cache.MetaNamespaceKeyFunc)
	var heard []*Object
	s.watchers = map[*Lease]Change{nil: func(_ string, _, o *Object) { heard = append(heard, o) }}
	first, second, third := quota("tenant", "a", 1, nil), quota("tenant", "a", 2, nil), quota("tenant", "a", 3, nil)
	_ = store.Add(third)
	events := s.events(store)
	events.OnAdd(first, true) // the first list must be complete
	events.OnUpdate(first, second)
	events.OnUpdate(second, third)
	if len(heard) != 2 || heard[0].Value != first || heard[1].Value != third {
		t.Errorf("want the first and the third version, got %v", heard)
	}
}

func TestLabelsOf(t *testing.T) {
	many := map[string]any{"a": "b", "empty": ""}
	for i := range 1000 {
		many[fmt.Sprint(i)] = ""
	}
	o := quota("tenant", "a", 1, many)
	for text, want := range map[string]bool{"a=b": true, "a=c": false, "empty": true, "none": false, "!none": true, "a in (b),empty=": true} {
		selector, _ := labels.Parse(text)
		if got := selector.Matches(LabelsOf(o)); got != want {
			t.Errorf("%s: want %t, got %t", text, want, got)
		}
	}
	if n := testing.AllocsPerRun(10, func() { LabelsOf(o) }); n > 0 {
		t.Errorf("want nothing copied, got %v allocations", n)
	}
}
