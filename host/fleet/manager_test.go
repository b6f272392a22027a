// SPDX-License-Identifier: Apache-2.0

package fleet

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/klog/v2"

	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/metrics"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/run/runtest"
	"github.com/berth-scheduler/berth/host/source"
	"github.com/berth-scheduler/berth/host/store"
)

// A ConfigMap deleted and made anew may be seen as one change. What the new one
// replaces is gone, also when the new one can't be used.
func TestRecreatedSource(t *testing.T) {
	metrics.Register()
	m, _ := testManager(t, klog.Logger{})
	m.store = store.New(store.Options{Client: fake.NewClientset()})
	*m.copies.Lock() = []store.Copy{{Key: "configmap/ns/p", UID: "1"}, {Key: "configmap/ns/q", UID: "2"}}
	m.copies.Unlock()
	old := testVersion(t, "p", "")
	m.peek().known["configmap/ns/p"] = &standing{
		key: "configmap/ns/p", name: "p", current: old,
		doc: &source.Document{Key: "configmap/ns/p", Name: "p", UID: "1", Policy: old.Policy},
	}
	m.change(func(p *policies) effects { return p.told("configmap/ns/p", nil, false) }) // as during a load
	m.Set(source.Document{Key: "configmap/ns/p", Name: "p", UID: "3", Err: errors.New("broken")})
	m.process("configmap/ns/p")
	if s := m.peek().known["configmap/ns/p"]; s == nil || s.current != nil || s.doc.UID != "3" || s.outcome.State != store.Failed {
		t.Errorf("want the new source without a version, got %+v", s)
	}
	if old.Retain() {
		t.Error("want the old version closed")
	}
	if copies := *m.copies.RLock(); len(copies) != 1 || copies[0].Key != "configmap/ns/q" {
		t.Errorf("want the old source's last good copy forgotten, got %v", copies)
	}
}

// activate has a version decide, for which a pod waits.
func (m *Manager) activate(v *run.Version) {
	v.Retain()
	d := &source.Document{Key: v.Key, Name: v.Name, Policy: v.Policy}
	m.change(func(p *policies) effects { p.plan(d); return p.loaded(d, v, nil) })
}

// A deleted policy needs no further turn of a loader, so its rights end in time however busy those are.
func TestDeletedWithoutLoader(t *testing.T) {
	metrics.Register()
	for _, c := range []struct{ loading, again bool }{{false, false}, {true, false}, {true, true}} {
		synctest.Test(t, func(t *testing.T) {
			m, _ := testManager(t, klog.Logger{})
			defer m.queue.ShutDown()
			v := testVersion(t, "a", "permissions: [{action: patch}]")
			if m.activate(v); c.loading {
				m.Set(source.Document{Key: v.Key, Name: v.Name, Policy: v.Policy})
				m.peek().begin(v.Key)
			}
			if m.Delete(v.Key); c.again {
				m.Set(source.Document{Key: v.Key, Name: v.Name, Policy: v.Policy, UID: "2"})
			}
			if c.loading {
				m.done(v.Key)
			}
			if time.Sleep(LongestGrace + time.Second); !v.Stopped() || (len(m.peek().pending) > 0) != c.again {
				t.Errorf("%+v: want its rights ended and only a successor left to load, got %t and %v", c, v.Stopped(), m.peek().pending)
			}
		})
	}
}

// A version that pods still wait for can't act under a name that another policy has taken.
func TestDisplacedIsOrphan(t *testing.T) {
	metrics.Register()
	synctest.Test(t, func(t *testing.T) {
		m, _ := testManager(t, klog.Logger{})
		defer m.queue.ShutDown()
		v, rival := testVersion(t, "a", ""), testVersion(t, "a", "")
		m.activate(v)
		pin := &source.Document{Key: v.Key, Name: "a", Policy: hosttest.Policy(t, "a", "module: {digest: "+source.Digest(nil)+"}")}
		m.change(func(p *policies) effects { return p.loaded(pin, nil, errors.New("another digest")) })
		rival.Key = "configmap/ns/rival"
		before := v.Off()
		if m.activate(rival); before || !v.Off() {
			t.Errorf("want it off only once the name is taken, got %t and %t", before, v.Off())
		}
	})
}

// No pod waits for a policy that is slow to load, once it is turned off.
func TestOffHoldsNoPods(t *testing.T) {
	m, scheduler := testManager(t, klog.Logger{})
	scheduler.waits = true
	d := source.Document{Key: "configmap/ns/p", Name: "p", Policy: hosttest.Policy(t, "p", "")}
	if m.Set(d); !scheduler.waits || m.undecided(runs) != 1 {
		t.Fatal("want pods to wait for a policy that is loading")
	}
	d.Suspend = true
	if m.Set(d); scheduler.waits || m.undecided(runs) != 0 || len(m.Failed()) != 0 {
		t.Errorf("want no wait and no failure, got a wait %t and %v", scheduler.waits, m.Failed())
	}
}

// The end of a version may wait for a running call. Its source has the changes of other policies to deliver.
func TestDeleteDoesNotWait(t *testing.T) {
	metrics.Register()
	synctest.Test(t, func(t *testing.T) {
		m, _ := testManager(t, klog.Logger{})
		defer m.queue.ShutDown()
		x, begun := runtest.Loaded(t, "a", ""), time.Now()
		x.Close = func() { time.Sleep(time.Second) }
		v := run.NewVersion(m.World, m, x)
		m.activate(v)
		v.Release()
		m.Delete(v.Key)
		waited := time.Since(begun)
		if m.World.Closing.Wait(); waited != 0 || time.Since(begun) != time.Second {
			t.Errorf("want no wait and the version closed after 1s, got %s and %s", waited, time.Since(begun))
		}
	})
}
