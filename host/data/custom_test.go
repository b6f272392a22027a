// SPDX-License-Identifier: Apache-2.0

package data

import (
	"fmt"
	"net/http"
	"net/http/httptest"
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
		c.streams.Store(true)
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
		return fmt.Sprintf(`{"apiVersion":"a/v1","kind":"ThingList","metadata":{"resourceVersion":%q,"continue":%q},"items":[{"apiVersion":"a/v1","kind":"Thing"}]}`, version, next)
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
	client, err := NewClient(&rest.Config{Host: server.URL})
	if err != nil {
		t.Fatal(err)
	}
	c := &customSource{api: client.Resource(schema.GroupVersionResource{Group: "a", Version: "v1", Resource: "things"}), keep: func(o any) (any, error) { return o, nil }}
	c.streams.Store(true)
	got, err := c.list(t.Context(), metav1.ListOptions{})
	if l, _ := got.(*unstructured.UnstructuredList); err != nil || len(l.Items) != 2 || l.GetResourceVersion() != "1" {
		t.Errorf("want 2 objects at version 1, got %v, %v", got, err)
	}
}
