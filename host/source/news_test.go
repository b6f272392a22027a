// SPDX-License-Identifier: Apache-2.0

package source

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"
	"k8s.io/klog/v2/ktesting"
)

// What a list tells, a watch that is behind it tells no more, nor does it bring back
// what came before.
func TestCatchUp(t *testing.T) {
	at := func(name, version, content string, uid types.UID) *v1.ConfigMap {
		cm := configMap(name, version, content)
		cm.UID = uid
		return cm
	}
	client, w := watched()
	var listed atomic.Pointer[v1.ConfigMapList]
	client.PrependReactor("list", "configmaps", func(clienttesting.Action) (bool, runtime.Object, error) {
		if l := listed.Load(); l != nil {
			return true, l.DeepCopy(), nil
		}
		return true, nil, errors.New("told to fail")
	})
	list := func(version string, items ...*v1.ConfigMap) {
		l := &v1.ConfigMapList{ResourceVersion: version}
		for _, cm := range items {
			l.Items = append(l.Items, *cm)
		}
		listed.Store(l)
	}
	list("10", at("p", "5", "a", "uid-1"), at("q", "6", "a", "uid-2"))
	s := NewConfigMaps(client, "ns")
	sink := run(t, s)
	const p, q = "configmap/ns/p", "configmap/ns/q"
	first := map[string]bool{sink.next().set.Key: true, sink.next().set.Key: true}
	if !first[p] || !first[q] {
		t.Fatalf("want both told, got %v", first)
	}
	catchUp := func() {
		t.Helper()
		if err := s.CatchUp(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	catchUp() // nothing is new

	list("30", at("p", "25", "c", "uid-1"))
	catchUp()
	if d := sink.wantSet(p); d.ResourceVersion != "25" {
		t.Errorf("want the version of the list, got %s", d.ResourceVersion)
	}
	sink.wantDelete(q)
	w.Modify(at("p", "20", "b", "uid-1")) // behind the list
	w.Modify(at("q", "21", "b", "uid-2"))
	w.Delete(at("q", "22", "b", "uid-2"))
	w.Modify(at("p", "25", "c", "uid-1"))
	w.Add(at("q", "31", "d", "uid-3")) // past it
	if d := sink.wantSet(q); d.UID != "uid-3" {
		t.Errorf("want what came after the list, got %s", d.UID)
	}

	list("50", at("p", "45", "e", "uid-4"), at("q", "31", "d", "uid-3"))
	catchUp()
	sink.wantDelete(p)
	if d := sink.wantSet(p); d.UID != "uid-4" {
		t.Errorf("want the one made anew, got %s", d.UID)
	}
	w.Delete(at("p", "40", "c", "uid-1"))
	w.Add(at("p", "41", "d", "uid-4"))
	w.Modify(at("p", "45", "e", "uid-4"))
	w.Modify(at("p", "51", "f", "uid-4"))
	if d := sink.wantSet(p); d.ResourceVersion != "51" {
		t.Errorf("want what came after the list, got %s", d.ResourceVersion)
	}
	list("49", at("p", "45", "e", "uid-4")) // a list that the watch has overtaken
	catchUp()
	w.Delete(at("p", "60", "f", "uid-4"))
	sink.wantDelete(q) // q of 31 isn't in it
	sink.wantDelete(p)

	listed.Store(nil)
	if err := s.CatchUp(t.Context()); err == nil || !strings.Contains(err.Error(), "list configmaps in ns: told to fail") {
		t.Errorf("want the reason that the list failed, got %v", err)
	}
}

// Names come and go for as long as a scheduler runs.
func TestNewsForgets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		logger, _ := ktesting.NewTestContext(t)
		n := &news{kind: NewConfigMaps(fake.NewClientset(), "ns").kind, sink: &calls{t: t, c: make(chan call, 10)}, logger: logger}
		n.set(configMap("stays", "1", "a"))
		for i, name := range []string{"first", "second", "third"} {
			cm := configMap(name, fmt.Sprint(i+2), "a")
			n.set(cm)
			n.delete(cm)
			time.Sleep(remembered*2/3 + time.Minute)
		}
		want := []string{"configmap/ns/second", "configmap/ns/stays", "configmap/ns/third"}
		if got := slices.Sorted(maps.Keys(n.told)); !slices.Equal(got, want) {
			t.Errorf("want %v known, got %v", want, got)
		}
	})
}

// After a list of its own, the sink ends up with what is there, whatever the watch missed or tells late.
func TestWatchAfterCatchUp(t *testing.T) {
	for name, c := range map[string]struct {
		then  func(w *watch.RaceFreeFakeWatcher, listed *v1.ConfigMapList)
		stays bool
	}{
		"its label was off before the list": {func(w *watch.RaceFreeFakeWatcher, _ *v1.ConfigMapList) {
			w.Add(configMap("p", "11", "a"))
			w.Delete(configMap("p", "12", "a"))
			w.Add(configMap("p", "13", "a"))
		}, true},
		"the watch is still behind": {func(*watch.RaceFreeFakeWatcher, *v1.ConfigMapList) {}, true},
		"the watch never tells of it": {func(_ *watch.RaceFreeFakeWatcher, listed *v1.ConfigMapList) {
			listed.ResourceVersion, listed.Items = "30", nil
		}, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				client, w := watched()
				listed := &v1.ConfigMapList{ResourceVersion: "10"}
				var served atomic.Pointer[v1.ConfigMapList]
				served.Store(listed.DeepCopy())
				client.PrependReactor("list", "configmaps", func(clienttesting.Action) (bool, runtime.Object, error) { return true, served.Load().DeepCopy(), nil })
				s := NewConfigMaps(client, "ns")
				sink := run(t, s)
				synctest.Wait()
				listed.ResourceVersion, listed.Items = "20", []v1.ConfigMap{*configMap("p", "13", "a")}
				served.Store(listed.DeepCopy())
				if err := s.CatchUp(t.Context()); err != nil {
					t.Fatal(err)
				}
				sink.next()
				c.then(w, listed)
				served.Store(listed)
				if time.Sleep(3 * recheckEvery); (len(sink.c) == 0) != c.stays {
					t.Errorf("want it to stay: %t, got %d more calls", c.stays, len(sink.c))
				}
			})
		})
	}
}
