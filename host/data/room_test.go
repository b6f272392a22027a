// SPDX-License-Identifier: Apache-2.0

package data

import (
	"encoding/json"
	"errors"
	"fmt"
	goruntime "runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/dynamic"
	clienttesting "k8s.io/client-go/testing"

	"github.com/berth-scheduler/berth/abi"
)

// A tenant who fills the memory for objects has his own shown by their names only. Others'
// come whole, and so do his new ones when there is room again.
func TestRoom(t *testing.T) {
	const size, many = 1000, 50
	large := func(namespace, name string) *unstructured.Unstructured {
		o := quota(namespace, name, 1, nil)
		o.Object["spec"] = map[string]any{"text": strings.Repeat("x", size)}
		return o
	}
	var objects []runtime.Object
	for i := range many {
		objects = append(objects, large("tenant", fmt.Sprintf("o-%02d", i)))
	}
	client := newClient(objects...)
	in := NewInformers(t.Context(), client, nil)
	in.most = many * size / 2
	l, err := in.Acquire(t.Context(), []abi.Resource{{Name: quotaName, Selector: "!none"}}, func(string, *Object, *Object) {})
	if err != nil {
		t.Fatal(err)
	}
	whole := func(namespace string) (n int) {
		for _, o := range l.List(quotaName, namespace) {
			if !IsIncomplete(o.Value) {
				n++
			}
		}
		return n
	}
	if n := whole("tenant"); n == 0 || n >= many/2 || len(l.List(quotaName, "tenant")) != many {
		t.Errorf("want all objects, and some of them whole, got %d of %d", n, len(l.List(quotaName, "tenant")))
	}
	api := client.Resource(quotas)
	create := func(namespace string) {
		t.Helper()
		before := whole(namespace)
		if _, err := api.Namespace(namespace).Create(t.Context(), large(namespace, "new"), metav1.CreateOptions{}); err != nil {
			t.Fatal(err)
		}
		eventually(t, "a whole object in "+namespace, func() bool { return whole(namespace) == before+1 })
	}
	create("other")
	for i := range many {
		if err := api.Namespace("tenant").Delete(t.Context(), fmt.Sprintf("o-%02d", i), metav1.DeleteOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	eventually(t, "no objects of the tenant", func() bool { return len(l.List(quotaName, "tenant")) == 0 })
	create("tenant")
}

// A tenant fills the room for a moment. Objects of others that had no room meanwhile come back, though they don't change.
func TestRoomComesBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size, early, late = 10_000, 72, 2*restoreEach + 1
		client := newClient()
		api := client.Resource(quotas)
		create := func(namespace string, from, n int) {
			for i := range n {
				o := quota(namespace, fmt.Sprintf("o-%03d", from+i), 1, nil)
				o.Object["spec"] = map[string]any{"text": strings.Repeat("x", size), "undeclared": "x"}
				if _, err := api.Namespace(namespace).Create(t.Context(), o, metav1.CreateOptions{}); err != nil {
					t.Fatal(err)
				}
				synctest.Wait()
			}
		}
		in := NewInformers(t.Context(), client, nil)
		in.most = 200 * size
		var told atomic.Int32
		l, err := in.Acquire(t.Context(), []abi.Resource{{Name: quotaName, Fields: []string{"spec.text"}}}, func(_ string, old, new *Object) {
			if old != nil && new != nil && IsIncomplete(old.Value) && !IsIncomplete(new.Value) {
				told.Add(1)
			}
		})
		if err != nil {
			t.Fatal(err)
		}
		want := func(when string, hidden, reads int) {
			t.Helper()
			client.ClearActions()
			time.Sleep(lookAgain + time.Second)
			got := slices.DeleteFunc(slices.Clone(l.List(quotaName, "honest")), func(o *Object) bool { return !IsIncomplete(o.Value) })
			if len(got) != hidden || len(client.Actions()) != reads {
				t.Fatalf("%s: want %d incomplete objects after %d requests, got %d after %d", when, hidden, reads, len(got), len(client.Actions()))
			}
		}
		create("honest", 0, early)
		create("tenant", 0, 100)
		create("honest", early, late)
		want("without room", late, 0)

		for i := range 100 {
			if err := api.Namespace("tenant").Delete(t.Context(), fmt.Sprintf("o-%03d", i), metav1.DeleteOptions{}); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
		}
		var failures atomic.Int32
		client.PrependReactor("list", "quotas", func(clienttesting.Action) (bool, runtime.Object, error) {
			return failures.Add(1) <= restoreEach+1, nil, errors.New("told to fail")
		})
		want("while requests fail", late, restoreEach)
		want("with room", 0, late+1)
		want("later", 0, 0)
		first, last := l.Get(quotaName, "honest", "o-000"), l.Get(quotaName, "honest", fmt.Sprintf("o-%03d", early))
		if told.Load() != late || sizeOf(last.Value) != sizeOf(first.Value) || l.sets[quotaName].room.counted() != (early+late)*sizeOf(first.Value) {
			t.Errorf("want %d changes, and objects that are trimmed and counted, got %d changes and %d bytes", late, told.Load(), l.sets[quotaName].room.counted())
		}
	})
}

// An object that is read again never takes the place or the room of another version.
func TestRestoreOvertaken(t *testing.T) {
	version := func(v string) *unstructured.Unstructured {
		o := quota("tenant", "a", 1, nil)
		o.SetResourceVersion(v)
		return o
	}
	for name, c := range map[string]struct {
		meanwhile func(s *set)
		read      string
		want      bool
	}{
		"nothing":                   {func(*set) {}, "1", true},
		"transformed twice":         {func(s *set) { s.room.fit(byName(quotas.GroupVersion().WithKind("Quota"), version("1"))) }, "1", true},
		"the read is ahead":         {func(*set) {}, "2", false},
		"the informer is ahead":     {func(s *set) { s.room.fit(version("2")) }, "1", false},
		"only the set is behind":    {func(s *set) { s.room.limit(1); s.room.fit(version("2")); s.room.limit(MaxBytes) }, "2", false},
		"deleted":                   {func(s *set) { s.put(s.room.fit(version("2")), true) }, "1", false},
		"the room is taken already": {func(s *set) { s.room.limit(1) }, "1", false},
	} {
		s := testSet()
		s.room.limit(1)
		s.put(s.room.fit(version("1")), false)
		s.room.limit(MaxBytes)
		c.meanwhile(s)
		before := s.room.counted()
		got := s.restore(version(c.read))
		o := s.get("tenant", "a")
		if whole := o != nil && !IsIncomplete(o.Value); got != c.want || whole != c.want || (s.room.counted() != before) != c.want {
			t.Errorf("%s: want it restored and counted: %t, got %t, whole: %t, %d more bytes", name, c.want, got, whole, s.room.counted()-before)
		}
	}
}

// A new list has refused an object, which is restored before the informer has passed it on.
func TestRestoredDuringList(t *testing.T) {
	s, o := testSet(), quota("honest", "a", 1, nil)
	s.room.limit(1)
	s.put(s.room.fit(o), false)
	listed := s.room.fit(o)
	s.room.limit(MaxBytes)
	s.restore(o)
	s.put(s.room.fit(listed), false) // a streamed list is transformed twice
	if got := s.get("honest", "a"); IsIncomplete(got.Value) || s.room.counted() != sizeOf(o) {
		t.Errorf("want it whole with %d bytes counted, got %v with %d", sizeOf(o), got.Value, s.room.counted())
	}
}

// Only a list that broke has shown these objects, so the set hears nothing of them.
func TestGoneObjectsReadOnce(t *testing.T) {
	changed := quota("tenant", "changed", 1, nil)
	s, client := testSet(), newClient(changed)
	s.gvr, s.room = quotas, newRoom(1)
	changed.SetResourceVersion("0")
	s.room.fit(changed)
	s.room.fit(quota("tenant", "deleted", 1, nil))
	s.room.limit(MaxBytes)
	for range 2 {
		if restored, err := NewInformers(t.Context(), client, nil).restoreSome(t.Context(), s); restored || err != nil || len(client.Actions()) != 2 {
			t.Errorf("want two requests and nothing restored, got %d, %t, %v", len(client.Actions()), restored, err)
		}
	}
}

// An object is deleted between a stream that breaks and the list after it. Another one is still on its way to the store.
func TestBrokenListFreesRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kept, deleted, coming := quota("honest", "kept", 1, nil), quota("tenant", "deleted", 1, nil), quota("honest", "coming", 1, nil)
		coming.SetResourceVersion("3")
		list := &unstructured.UnstructuredList{Items: []unstructured.Unstructured{*kept}}
		list.SetResourceVersion("2")
		trial, broken, quiet := watch.NewRaceFreeFake(), watch.NewRaceFreeFake(), watch.NewRaceFreeFake()
		broken.Add(deleted)
		broken.Stop()
		client, watches := newClient(), []watch.Interface{trial, broken, quiet}
		client.PrependReactor("list", "quotas", func(clienttesting.Action) (bool, runtime.Object, error) { return true, list, nil })
		client.PrependWatchReactor("quotas", func(clienttesting.Action) (_ bool, next watch.Interface, _ error) {
			next, watches = watches[0], watches[1:]
			return true, next, nil
		})
		streaming := struct{ dynamic.Interface }{client} // the fake itself asks for plain lists
		l, err := NewInformers(t.Context(), streaming, nil).Acquire(t.Context(), []abi.Resource{{Name: quotaName}}, nil)
		if err != nil {
			t.Fatal(err)
		}
		room := l.sets[quotaName].room
		room.fit(coming)
		time.Sleep(lookAgain + time.Second)
		if want := sizeOf(kept) + sizeOf(coming); room.counted() != want {
			t.Errorf("want %d bytes counted, got %d", want, room.counted())
		}
	})
}

// The informer may take in a new object before the set hears that the old one of its name is gone.
func TestRoomOfReplaced(t *testing.T) {
	s, old, again := testSet(), quota("tenant", "a", 1, nil), quota("tenant", "a", 1, nil)
	again.SetResourceVersion("2")
	s.put(s.room.fit(old), false)
	s.room.fit(again)
	s.put(old, true)
	s.put(again, false)
	if want := sizeOf(again); s.room.counted() != want {
		t.Errorf("want %d bytes counted, got %d", want, s.room.counted())
	}
	s.put(again, true)
	if l := s.room.Lock(); l.all+len(l.sizes)+len(l.by)+len(l.lacking) != 0 {
		t.Errorf("want nothing counted, got %+v", l)
	}
}

// A namespace can still change what it has, however much another one has taken since.
func TestRoomStaysWritable(t *testing.T) {
	object := func(namespace string, i int) runtime.Object {
		return quota(namespace, fmt.Sprintf("o-%03d", i), 1, nil)
	}
	r := newRoom(100 * sizeOf(quota("aaa", "o-000", 1, nil)))
	for i := range 50 {
		r.fit(object("aaa", i))
	}
	for i := range 100 {
		r.fit(object("bbb", i))
	}
	if IsIncomplete(r.fit(object("aaa", 0))) {
		t.Error("want an update of the same size whole, got its name only")
	}
}

// Each namespace takes what it may.
func TestRoomReserve(t *testing.T) {
	r, size := newRoom(MaxBytes).Lock(), Reserve/4
	for namespace := range 100 {
		n := 0
		for r.resize(quota(fmt.Sprint("ns-", namespace), fmt.Sprint("o-", n), 1, nil), size) {
			n++
		}
		if namespace < reserves && n*size < Reserve || r.all > MaxBytes+reserves*Reserve {
			t.Fatalf("namespace %d: want its reserve and the sum bounded, got %d of %d bytes", namespace, n*size, r.all)
		}
	}
}

func (r *room) limit(most int) {
	r.Lock().most = most
	r.Unlock()
}

func (r *room) counted() int {
	defer r.RUnlock()
	return r.RLock().all
}

func heap() int {
	var m goruntime.MemStats
	goruntime.GC()
	goruntime.ReadMemStats(&m)
	return int(m.HeapAlloc)
}

// Whatever shape a tenant gives an object, it takes about the memory that is counted.
func TestSizeOfShapes(t *testing.T) {
	for _, item := range []string{`{}`, `[]`, `[[[]]]`, `"a"`, `1.5`, `{"a":{"a":{"a":null}}}`, `{"a":1,"b":1,"c":1,"d":1,"e":1,"f":1,"g":1,"h":1,"i":1}`} {
		text := []byte("[" + strings.Repeat(item+",", 100_000) + item + "]")
		var tree any
		before := heap()
		if err := json.Unmarshal(text, &tree); err != nil {
			t.Fatal(err)
		}
		if took, counted := heap()-before, sizeOf(tree); took > 2*counted {
			t.Errorf("list of %s: want about the %d bytes that are counted, got %d", item, counted, took)
		}
		goruntime.KeepAlive(text)
	}
}

// A container of which no field is left still has its whole Go type. A key that no policy sees still takes memory.
func TestRoomCountsWhatIsKept(t *testing.T) {
	const deployment = `"apiVersion":"apps/v1","kind":"Deployment","spec":{"template":{"spec":{"containers":[%s{}]}}}`
	const custom = `"apiVersion":"example.com/v1","kind":"Quota"`
	const others = `{"1":0,"2":0,"3":0,"4":0,"5":0,"6":0,"7":0,"8":0,"9":0},`
	for name, versions := range map[string][]string{
		"many containers": {fmt.Sprintf(deployment, strings.Repeat(`{"name":"a"},`, 8000))},
		"a hidden key":    {custom + `,"incomplete":"` + strings.Repeat("x", 1<<20) + `"`, custom},
		"other keys":      {custom + `,"l":[` + strings.Repeat(others, 8000) + `{}]`},
	} {
		s, before := testSet(), heap()
		s.fields, _ = ParseFields(strings.Fields("spec.template.spec.containers.ports l.a l.b l.c l.d l.e l.f l.g l.h l.i"))
		for i := range 10 {
			for _, text := range versions {
				u := &unstructured.Unstructured{}
				if err := json.Unmarshal(fmt.Appendf(nil, `{"metadata":{"name":"o-%d"},%s}`, i, text), u); err != nil {
					t.Fatal(err)
				}
				kept, _ := s.transform()(u)
				s.put(kept, false)
			}
		}
		if took := heap() - before; took > 2*s.room.counted()+4<<20 || len(s.objects) != 10 {
			t.Errorf("%s: want about the %d bytes that are counted, got %d in %d objects", name, s.room.counted(), took, len(s.objects))
		}
	}
}

// The informer transforms each object of a streamed list twice.
func TestIncompleteStays(t *testing.T) {
	s, large := testSet(), quota("tenant", "a", 1, nil)
	s.room, large.Object["spec"] = newRoom(10_000), strings.Repeat("x", 20_000)
	s.fields, _ = ParseFields([]string{"spec"})
	once, _ := s.transform()(large)
	if twice, _ := s.transform()(once); !IsIncomplete(twice) {
		t.Errorf("want it marked as incomplete, got %v", twice)
	}
}
