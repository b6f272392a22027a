// SPDX-License-Identifier: Apache-2.0

package data

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	goruntime "runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	dynamicfake "k8s.io/client-go/dynamic/fake"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"

	"github.com/berth-scheduler/berth/abi"
)

// If streams end early, at once or after an object, all objects are read in small pages.
func TestBrokenStream(t *testing.T) {
	const things, count = "example.com/v1/things", 2*smallPage + 1
	thing := func(i int) string {
		return fmt.Sprintf(`{"apiVersion":"example.com/v1","kind":"Thing","metadata":{"namespace":"a","name":"t%d","resourceVersion":"1"}}`, i)
	}
	for _, streamed := range []string{"", `{"type":"ADDED","object":` + thing(0) + "}"} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			switch q := r.URL.Query(); {
			case q.Has("sendInitialEvents"):
				fmt.Fprint(w, streamed)
			case q.Has("watch"):
				w.(http.Flusher).Flush()
				<-r.Context().Done()
			case q.Get("limit") != strconv.Itoa(smallPage) || q.Has("resourceVersion") || q.Get("labelSelector") != "!a":
				t.Errorf("want a small page of the selected objects, got a request for %s", r.URL.RawQuery)
			default:
				from, _ := strconv.Atoi(q.Get("continue")) // 0 for the first
				var items []string
				for i := from; i < min(from+smallPage, count); i++ {
					items = append(items, thing(i))
				}
				next := ""
				if from+smallPage < count {
					next = strconv.Itoa(from + smallPage)
				}
				fmt.Fprintf(w, `{"apiVersion":"example.com/v1","kind":"ThingList","metadata":{"resourceVersion":"1","continue":%q},"items":[%s]}`, next, strings.Join(items, ","))
			}
		}))
		t.Cleanup(server.Close)
		client, err := NewClient(&rest.Config{Host: server.URL})
		if err != nil {
			t.Fatal(err)
		}
		lease, err := NewInformers(t.Context(), client, nil).Acquire(t.Context(), []abi.Resource{{Name: things, Selector: "!a"}}, func(string, *Object, *Object) {})
		if err != nil {
			t.Fatal(err)
		}
		if got := len(lease.List(things, "a")); got != count {
			t.Errorf("want %d objects, got %d", count, got)
		}
		lease.Release()
	}
}

// A watch that gets nowhere is followed by a list, also if it took some seconds.
func TestBrokenWatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &customSource{api: dynamicfake.NewSimpleDynamicClient(runtime.NewScheme()).Resource(schema.GroupVersionResource{Resource: "things"})}
		for i, step := range []struct {
			after   time.Duration
			version string
			refused bool
		}{
			{0, "1", false}, {0, "1", false}, {0, "1", false},
			{0, "2", false}, {0, "2", false}, {0, "2", false},
			{shortWatch, "2", false}, {5 * time.Second, "2", false}, {5 * time.Second, "2", false}, {5 * time.Second, "2", true},
			{0, "2", false},
		} {
			time.Sleep(step.after)
			if _, err := c.watch(t.Context(), metav1.ListOptions{ResourceVersion: step.version}); (err != nil) != step.refused {
				t.Errorf("watch %d: want it refused: %t, got %v", i, step.refused, err)
			}
		}
	})
}

// A list that outlasts its version goes on, and the watch after it begins at its first page.
func TestLongList(t *testing.T) {
	page := func(version, next string) string {
		return fmt.Sprintf(`{"apiVersion":"a/v1","kind":"ThingList","metadata":{"resourceVersion":%q,"continue":%q},"items":[{}]}`, version, next)
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		switch r.URL.Query().Get("continue") {
		case "":
			fmt.Fprint(w, page("1", "old"))
		case "old":
			w.WriteHeader(http.StatusGone)
			fmt.Fprint(w, `{"apiVersion":"v1","kind":"Status","status":"Failure","reason":"Expired","code":410,"metadata":{"continue":"new"}}`)
		case "new":
			fmt.Fprint(w, page("2", ""))
		}
	}))
	t.Cleanup(server.Close)
	got, err := thingSource(t, server.URL, func(o any) (any, error) { return o, nil }).list(t.Context(), metav1.ListOptions{})
	if l, _ := got.(*metav1.List); err != nil || len(l.Items) != 2 || l.GetResourceVersion() != "1" || l.Items[1].Object.GetObjectKind().GroupVersionKind().Kind != "Thing" {
		t.Errorf("want 2 things at version 1, got %v, %v", got, err)
	}
}

func thingSource(t *testing.T, server string, keep cache.TransformFunc) *customSource {
	t.Helper()
	c, err := NewClient(&rest.Config{Host: server})
	if err != nil {
		t.Fatal(err)
	}
	return &customSource{keep: keep, request: func() *rest.Request {
		return c.(client).get(schema.GroupVersionResource{Group: "a", Version: "v1", Resource: "things"}, "")
	}}
}

// A page's objects aren't all decoded before the first is trimmed. Small maps take 70 times the size of their JSON.
func TestListMemory(t *testing.T) {
	chain := strings.Repeat(`{"":`, 200) + "0" + strings.Repeat("}", 200)
	thing := `{"junk":[` + strings.Repeat(chain+",", 100) + `0]}`
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"apiVersion":"a/v1","kind":"ThingList","items":[%s]}`, strings.Join(slices.Repeat([]string{thing}, smallPage), ","))
	}))
	t.Cleanup(server.Close)
	heap := func() int64 {
		var m goruntime.MemStats
		goruntime.GC()
		goruntime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	before, peak := heap(), int64(0)
	trim := func(o any) (any, error) {
		peak = max(peak, heap())
		delete(o.(*unstructured.Unstructured).Object, "junk")
		return o, nil
	}
	_, err := thingSource(t, server.URL, trim).list(t.Context(), metav1.ListOptions{})
	if most := int64(3 * 70 * len(thing)); err != nil || peak == 0 || peak-before > most {
		t.Errorf("want at most %d bytes in use, got %d, %v", most, peak-before, err)
	}
}
