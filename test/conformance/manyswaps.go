// SPDX-License-Identifier: Apache-2.0

package conformance

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	apiruntime "k8s.io/apimachinery/pkg/runtime"
	clienttesting "k8s.io/client-go/testing"
)

// How many versions the case goes through: a few, or as many as the environment
// says (make swaps).
const (
	fewSwaps = 40
	swapsEnv = "BERTH_SWAPS"
)

// What there may be more of at the end than after the first versions.
const (
	moreGoroutines = 20
	moreFiles      = 5
	moreMiB        = 128 // a leaked instance of this policy holds more than 4
)

// swapping is a policy that is replaced while its pods come.
type swapping struct {
	*World
	name    string
	tag     int64
	pods    map[string]*v1.Pod // not bound yet
	created int
	tags    map[int64]bool // that decided about a pod

	mu       sync.Mutex
	bindings map[string]int
}

// testManySwaps is C11: a policy is replaced again and again while pods come, at
// random moments and now and then by something broken. Each pod is bound once, by
// one version, and in the end nothing is left of those before.
func testManySwaps(t *testing.T, e Engine) {
	want := fewSwaps
	if text := os.Getenv(swapsEnv); text != "" {
		n, err := strconv.Atoi(text)
		if err != nil || n < 1 {
			t.Fatalf("%s: want a number above 0, got %q", swapsEnv, text)
		}
		want = n
	}
	var nodes []*v1.Node
	for i := range 12 {
		n := node(fmt.Sprintf("p%d-s%d", i%4, i%3), "a", 64)
		n.Labels["soak.example.com/pool"], n.Labels["soak.example.com/shard"] = fmt.Sprint("p", i%4), fmt.Sprint("s", i%3)
		nodes = append(nodes, n)
	}
	x := &swapping{
		World: e.NewWorld(t, Setting{Run: true, Objects: objects(nodes...)}),
		pods:  map[string]*v1.Pod{}, tags: map[int64]bool{}, bindings: map[string]int{},
	}
	x.react("create", "pods", func(a clienttesting.Action) (bool, apiruntime.Object, error) {
		if b, ok := a.(clienttesting.CreateAction).GetObject().(*v1.Binding); ok {
			x.mu.Lock()
			defer x.mu.Unlock()
			x.bindings[b.Name]++
		}
		return false, nil, nil
	})
	x.name = x.Load(x.version())
	dice := rand.New(rand.NewPCG(1, 2))
	x.play(dice, 10)
	before := x.measure()
	x.play(dice, want)
	x.write(x.version())
	x.Eventually("the last version decides", func() bool {
		x.Bound(x.create())
		x.reap()
		return x.tags[x.tag]
	})
	after := x.measure()

	broken := int(swaps(t, x.name, "failed"))
	t.Logf("%d versions, of which %d decided about a pod, and %d broken updates; %d pods; before %+v, after %+v",
		int(swaps(t, x.name, "active")), len(x.tags), broken, x.created, before, after)
	for name, n := range x.bindings {
		if n != 1 {
			t.Errorf("pod %s was bound %d times", name, n)
		}
	}
	if len(x.bindings) != x.created || len(x.tags) < 5 || broken == 0 {
		t.Errorf("want %d pods bound, by several versions, and broken updates: got %d, %d, %d", x.created, len(x.bindings), len(x.tags), broken)
	}
	if after.goroutines > before.goroutines+moreGoroutines || after.files > before.files+moreFiles || after.mib > before.mib+moreMiB {
		t.Errorf("want what there was, got %+v before and %+v after", before, after)
	}
}

// version is the next one of the policy. Now and then its module is another, too.
func (x *swapping) version() Policy {
	x.tag++
	module := goGuest(x, stamper)
	if x.tag%8 == 0 {
		module = append(slices.Clone(module), 0, 3, 1, 'x', byte(x.tag)) // a custom section
	}
	return Policy{Name: "stamper", Module: module, Config: fmt.Sprintf("{tag: %d, pools: 4, shards: 3}", x.tag), Fields: "permissions: [{action: patch}]"}
}

// play replaces the policy so many times while pods come.
func (x *swapping) play(dice *rand.Rand, n int) {
	x.Helper()
	until := swaps(x, x.name, "active") + float64(n)
	for i := 0; swaps(x, x.name, "active") < until; i++ {
		for range 3 {
			x.create()
		}
		p := x.version()
		switch i % 6 { // some that come too soon after each other are never seen
		case 2:
			p.Module = p.Module[:dice.IntN(len(p.Module))]
		case 4:
			p.Fields += "\nunknown: field"
		}
		x.write(p)
		time.Sleep(time.Duration(dice.IntN(150)) * time.Millisecond)
		x.reap()
	}
}

func (x *swapping) create() *v1.Pod {
	x.created++
	p := pod(fmt.Sprintf("pod-%05d", x.created)).Obj()
	x.pods[p.Name] = p
	x.Create(p)
	return p
}

// reap deletes the pods that are bound, after a look at who decided.
func (x *swapping) reap() {
	x.Helper()
	for _, name := range slices.Sorted(maps.Keys(x.pods)) {
		p := x.live(x.pods[name])
		if p.Spec.NodeName == "" {
			continue
		}
		stamps := strings.Fields(p.Annotations["soak.example.com/stamps"])
		tag := int64(-1)
		if len(stamps) > 0 {
			_, number, _ := strings.Cut(stamps[0], "=")
			tag, _ = strconv.ParseInt(number, 10, 64)
		}
		want := fmt.Sprintf("pre_filter=%[1]d reserve=%[1]d permit=%[1]d pre_bind=%[1]d", tag)
		if got := strings.Join(stamps, " "); got != want || p.Spec.NodeName != fmt.Sprintf("p%d-s%d", tag%4, tag%3) {
			x.Fatalf("pod %s is on %s and was decided about by several versions: %q", name, p.Spec.NodeName, got)
		}
		x.tags[tag] = true
		delete(x.pods, name)
		if err := x.Client.Tracker().Delete(podResource, p.Namespace, p.Name); err != nil {
			x.Fatal(err)
		}
	}
	x.Client.ClearActions() // they are kept for ever else
}

// footprint is what a process holds.
type footprint struct{ goroutines, files, mib int }

// measure waits until all is quiet and one version is left.
func (x *swapping) measure() footprint {
	x.Helper()
	x.Eventually("all pods are bound", func() bool { x.reap(); return len(x.pods) == 0 })
	x.Eventually("one version is left", func() bool {
		if liveInstances(x.World, x.name) == 1 {
			return true
		}
		x.Bound(x.create()) // a cycle that ended without a node is given up by the next one
		x.reap()
		return false
	})
	debug.FreeOSMemory()
	debug.FreeOSMemory() // what finalizers freed
	f := footprint{goroutines: runtime.NumGoroutine()}
	if fds, err := os.ReadDir("/proc/self/fd"); err == nil {
		f.files = len(fds)
	}
	if text, err := os.ReadFile("/proc/self/statm"); err == nil {
		pages, _ := strconv.Atoi(strings.Fields(string(text))[1])
		f.mib = pages * os.Getpagesize() >> 20
	}
	return f
}
