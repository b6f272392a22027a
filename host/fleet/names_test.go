// SPDX-License-Identifier: Apache-2.0

package fleet

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/module"
	"github.com/berth-scheduler/berth/host/policy"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/source"
)

// Three objects compete for two names, in any order of operators and loaders. A policy that runs has its name
// and its stored values to itself.
func TestAnyNames(t *testing.T) {
	names, objects := []string{"a", "b"}, []string{"a", "x", "y"}
	kinds := []string{"good", brokenModule, "pinned", "unread", "garbled", "deleted"}
	plain, pinned := map[string]*policy.Policy{}, map[string]*policy.Policy{}
	for _, name := range names {
		plain[name], pinned[name] = hosttest.Policy(t, name, ""), hosttest.Policy(t, name, "module: {digest: "+source.Digest(nil)+"}")
	}
	random := rand.New(rand.NewPCG(1, 2))
	for n := range 100_000 {
		c := &contest{t: t, policies: newPolicies(false), loaders: map[string]func(){}, docs: map[string]*source.Document{}, stored: map[string]types.UID{}}
		for range 2 + n/5_000 { // short ones first, as they are easier to read
			key := objects[random.IntN(len(objects))]
			if s := c.known[key]; s != nil && s.current != nil && random.IntN(4) == 0 {
				c.steps = append(c.steps, "stop "+key)
				if c.carryOut(c.overdue(s.current)); s.current != nil && s.doc.Policy == nil {
					c.carryOut(c.restarted(s.current))
				}
				continue
			}
			if random.IntN(3) > 0 {
				c.load(key)
				continue
			}
			kind, name := kinds[random.IntN(len(kinds))], names[random.IntN(len(names))]
			c.steps = append(c.steps, fmt.Sprintf("%s=%s(%s)", key, kind, name))
			now := time.Unix(int64(len(c.steps)), 0)
			d := &source.Document{Key: key, Name: name, Policy: plain[name], ModuleDigest: kind, Seen: now, Created: time.Unix(random.Int64N(3), 0), UID: types.UID(fmt.Sprint(len(c.steps)))}
			if before := c.docs[key]; before != nil {
				d.Created, d.UID = before.Created, before.UID
			}
			switch kind {
			case "pinned":
				d.Policy, d.Err = pinned[name], errors.New("another digest")
			case "unread":
				d.Err = source.ErrUnread
			case "garbled":
				d.Name, d.Policy, d.Err = key, nil, errors.New("garbled")
			case "deleted":
				d = nil
			}
			c.docs[key] = d
			c.carryOut(c.told(key, d, random.IntN(2) == 0))
			c.carryOut(c.withdrawn(key))
		}
		for len(c.loaders)+len(c.pending) > 0 {
			c.want("the loaders to come to rest", len(c.steps) < 2000)
			c.load(objects[random.IntN(len(objects))])
		}
		c.rest()
	}
}

// contest is what happens to policies that want the same names.
type contest struct {
	t *testing.T
	policies
	steps   []string
	loaders map[string]func()           // their next steps
	docs    map[string]*source.Document // the newest
	stored  map[string]types.UID        // whose values are under a name
}

func (c *contest) want(what string, is bool) {
	if !is {
		c.t.Fatalf("want %s after: %.500s", what, strings.Join(c.steps, ", "))
	}
}

// load goes on with a policy to where its loader next gives up the lock.
func (c *contest) load(key string) {
	c.steps = append(c.steps, "load "+key)
	if next := c.loaders[key]; next != nil {
		delete(c.loaders, key)
		next()
		c.end(key)
		c.carryOut(c.withdrawn(key))
		return
	}
	switch d, known := c.begin(key); {
	case d != nil:
		c.carryOut(c.replaced(d))
		next, err := c.pretendBuild(d)
		c.loaders[key] = func() { c.carryOut(c.loaded(d, next, err)) }
	case known:
		c.loaders[key] = func() { c.carryOut(c.removed(key)) }
	}
}

// pretendBuild is what a loader makes of a document.
func (p *policies) pretendBuild(d *source.Document) (next *run.Version, err error) {
	_, build, err := p.plan(d)
	if d.ModuleDigest == brokenModule {
		err = errors.New("broken")
	} else if build {
		next = &run.Version{}
		next.Key, next.Name, next.Policy = d.Key, d.Name, d.Policy
		next.Module, next.Desc = &module.Module{}, &abi.Description{}
		next.Module.Digest = d.ModuleDigest
	}
	return next, err
}

func (c *contest) carryOut(e effects) {
	for _, name := range e.left {
		delete(c.stored, name)
	}
	if v := e.next; v != nil && c.stored[v.Name] == "" {
		c.stored[v.Name] = c.known[v.Key].doc.UID
	}
	for _, s := range c.known {
		for _, o := range c.known {
			c.want("a policy that runs alone under its name", s.current == nil || o == s || o.name != s.name)
		}
		c.want("its own stored values", s.current == nil || c.stored[s.name] == s.doc.UID)
	}
}

func (c *contest) rest() {
	holders := map[string]*standing{}
	for _, s := range c.known {
		c.want("different names", holders[s.name] == nil)
		holders[s.name] = s
	}
	for _, d := range c.docs {
		if d != nil && d.ModuleDigest == "good" {
			s := holders[d.Name]
			c.want("a good policy to run, unless another one does or may soon", s != nil && (s.current != nil || errors.Is(s.doc.Err, source.ErrUnread)))
		}
	}
}

// A policy that is refused a name gets another one, also if the name is as long as it can be.
func TestLongestNameRefused(t *testing.T) {
	name := strings.Repeat("a", 253)
	taken := map[string]bool{name: true}
	for _, object := range []string{"rival", name[1:] + "b", name[1:] + "c"} {
		got := refusedName(&source.Document{Key: "configmap/ns/" + object, Name: name})
		if taken[got] || len(got) > len(name) || !strings.Contains(got, "_") {
			t.Errorf("want a key of its own that no policy can choose, got %s", got)
		}
		taken[got] = true
	}
}
