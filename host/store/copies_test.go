// SPDX-License-Identifier: Apache-2.0

package store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes/fake"
	corev1 "k8s.io/client-go/kubernetes/typed/core/v1"
	clienttesting "k8s.io/client-go/testing"

	"github.com/berth-scheduler/berth/host/policy"
	"github.com/berth-scheduler/berth/host/source"
)

const (
	keyP = "configmap/ns/p"
	keyQ = "configmap/ns/q"
)

// save saves a version and waits until it is written.
func (f *fixture) save(c Copy) {
	f.t.Helper()
	f.Save(c)
	if err := f.saved(); err != nil {
		f.t.Fatal(err)
	}
}

func TestCopySurvivesRestart(t *testing.T) {
	client := fake.NewClientset()
	f := start(t, client)
	f.SetLeading(true)
	want := version(keyP, "u", "a")
	want.PolicyYAML = []byte(policyHead + "spec:\n  weight: 7\n")
	want.Needs = []policy.Permission{{Action: "evict"}, {Resource: "v1/pods"}}
	f.save(want)
	f.save(version(keyQ, "u2", "b"))

	restarted := start(t, client)
	got := restarted.load()
	if diff := cmp.Diff(want, got[keyP], cmpopts.IgnoreFields(Copy{}, "Policy", "Saved")); diff != "" {
		t.Errorf("-want +got\n%s", diff)
	}
	if got[keyP].Policy == nil || got[keyP].Policy.Weight != 7 || got[keyP].Saved.IsZero() {
		t.Errorf("want the policy parsed and the time, got %+v", got[keyP])
	}

	cm, err := client.CoreV1().ConfigMaps(DefaultNamespace).Get(f.ctx, copyName(stateLastGood, "test", keyP), metav1.GetOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if !strings.HasPrefix(cm.Name, "last-good-p-") {
		t.Errorf("want a name that says whose copy it is, got %s", cm.Name)
	}
	other := New(Options{Client: client, Owner: "other"})
	if copies, err := other.List(f.ctx); err != nil || len(copies) != 0 {
		t.Errorf("want another scheduler's copies left out, got %d, %v", len(copies), err)
	}
}

func TestUnknownNeeds(t *testing.T) {
	f, c := start(t, fake.NewClientset()), version(keyP, "u", "a")
	c.PolicyYAML = []byte(policyHead + "spec: {permissions: [{action: evict}]}")
	f.SetLeading(true)
	f.save(c)
	if err := f.patch(f.ctx, copyName(stateLastGood, "test", keyP), "annotations", annotationNeeds, nil); err != nil {
		t.Fatal(err)
	}
	if got := f.load()[keyP].Needs; len(got) != 1 {
		t.Errorf("want all permissions of the policy, got %v", got)
	}
	if f.save(c); len(f.load()[keyP].Needs) != 0 {
		t.Errorf("want no needs after the same version was saved, got %v", f.load()[keyP].Needs)
	}
}

// The version before doesn't stay the last good one while the module of the next can't be read again.
func TestUnreadSuccessor(t *testing.T) {
	f := start(t, fake.NewClientset())
	f.SetLeading(true)
	f.save(version(keyP, "u", "a"))
	next := version(keyP, "u", "b")
	next.Module, next.Read = nil, func(context.Context) ([]byte, error) { return nil, source.ErrUnread }
	f.SetLeading(false) // or a worker would write the same copy meanwhile
	f.Save(next)
	if err := f.writeCopy(f.ctx, keyP); err == nil || len(f.load()) > 0 {
		t.Errorf("want an error and no last good version, got %v and %d", err, len(f.load()))
	}
}

// Another leader stores a version while this one tries in vain to read its module.
func TestUnreadSuccessorSparesNewer(t *testing.T) {
	f := start(t, fake.NewClientset())
	client := exacting{f.Store.client}
	f.Store.client = client
	f.SetLeading(true)
	f.save(version(keyP, "u", "a"))
	next := version(keyP, "u", "b")
	next.Module, next.Read = nil, func(ctx context.Context) ([]byte, error) {
		_, err := client.Patch(ctx, copyName(stateLastGood, f.options.Owner, keyP), types.MergePatchType, []byte(`{"metadata": {"resourceVersion": "9"}}`), metav1.PatchOptions{})
		return nil, errors.Join(source.ErrUnread, err)
	}
	f.SetLeading(false)
	f.Save(next)
	if err := f.writeCopy(f.ctx, keyP); !apierrors.IsConflict(err) || len(f.load()) != 1 {
		t.Errorf("want a conflict and the other leader's copy, got %v and %d copies", err, len(f.load()))
	}
}

func TestSaveReplacesInPlace(t *testing.T) {
	f := start(t, fake.NewClientset())
	f.SetLeading(true)
	f.save(version(keyP, "u", "a"))
	f.save(version(keyP, "u", "b"))
	f.eventually("status", func() bool { return f.document() != nil })
	if got := f.load()[keyP]; got.ModuleDigest != version(keyP, "u", "b").ModuleDigest {
		t.Errorf("want the second version, got %s", got.ModuleDigest)
	}
	creates, updates := f.count("create"), f.count("update")
	if creates != 3 || updates != 2 { // copy, status and the version before; that one in vain, copy
		t.Errorf("want 3 creates and 2 updates, got %d and %d", creates, updates)
	}
	f.save(version(keyP, "u", "b"))
	if f.count("update") != updates {
		t.Error("want no write for the same content")
	}
	f.save(version(keyP, "u-again", "b"))
	if got := f.load()[keyP]; got.UID != "u-again" {
		t.Errorf("want the new source's UID, got %s", got.UID)
	}
}

// versions are the modules of the copies of p, the last good one first, by what
// version was given.
func (f *fixture) versions(contents ...string) (got string) {
	f.t.Helper()
	copies, err := f.Versions(f.ctx, keyP)
	if err != nil {
		f.t.Fatal(err)
	}
	for _, c := range copies {
		for _, content := range contents {
			if c.ModuleDigest == version(keyP, "u", content).ModuleDigest {
				got += content
			}
		}
	}
	return got
}

// The version before the last good one is kept as long as that one, and put back in
// force it takes its place.
func TestPreviousVersion(t *testing.T) {
	client := fake.NewClientset()
	f := start(t, client)
	f.SetLeading(true)
	want := func(when, versions string) {
		t.Helper()
		if got := f.versions("a", "b", "c"); got != versions {
			t.Errorf("%s: want %q, got %q", when, versions, got)
		}
	}
	f.save(version(keyP, "u", "a"))
	f.save(version(keyP, "u", "a"))
	want("one version, twice", "a")
	f.save(version(keyP, "u", "b"))
	want("another one", "ba")
	f.save(version(keyP, "u", "a"))
	want("rolled back", "ab")
	commented := version(keyP, "u", "a")
	commented.PolicyYAML, commented.Policy = append(commented.PolicyYAML, "\n# a comment"...), f.load()[keyP].Policy
	f.save(commented)
	want("with another comment", "ab")

	f = start(t, client)
	f.SetLeading(true)
	want("after a restart", "ab")
	f.save(version(keyP, "u", "c"))
	want("a third one after the restart", "ca")
	if got := f.load(); len(got) != 1 || got[keyP].ModuleDigest != version(keyP, "u", "c").ModuleDigest {
		t.Errorf("want the scheduler to know the last good version only, got %v", got)
	}

	f.retire()
	want("retired", "ca")
	f.save(version(keyP, "u", "c"))
	want("allowed again", "ca")
	f.retire()
	f.save(version(keyP, "u", "b"))
	want("the one after it", "bc")

	f.Delete(keyP, "u")
	f.eventually("source gone", func() bool { return f.versions("a", "b", "c") == "" })
	f.save(version(keyP, "u", "a"))
	f.save(version(keyP, "u2", "b"))
	want("a new source of the same name", "b")
	f.save(version(keyP, "u2", "c"))
	want("its second version", "cb")
	f.Prune(nil)
	f.eventually("source gone while no scheduler ran", func() bool { return f.versions("a", "b", "c") == "" })
}

func (f *fixture) retire() {
	f.t.Helper()
	f.Retire(keyP)
	f.eventually("retired", func() bool { return len(f.load()) == 0 })
}

// A retired copy isn't used, loses nothing if it is allowed again, and goes with its source.
func TestRetired(t *testing.T) {
	f := start(t, fake.NewClientset())
	f.SetLeading(true)
	f.save(version(keyP, "u", "a"))
	c := f.load()[keyP]
	f.SetQuarantine(keyP, &Quarantine{ModuleDigest: c.ModuleDigest, PolicyHash: c.Policy.Hash()})
	f.eventually("quarantined", func() bool { return f.load()[keyP].Quarantine != nil })

	f.retire()
	if all, err := f.List(f.ctx); err != nil || len(all) != 1 || !all[0].Retired {
		t.Errorf("want the copy listed as retired, got %v, %v", all, err)
	}
	if other, err := f.Contradicts(f.ctx, keyP, c.ModuleDigest, c.Policy); !other || err != nil {
		t.Errorf("want a standby to drop the version, got %t, %v", other, err)
	}
	f.save(version(keyP, "u", "a"))
	if got := f.load()[keyP]; got.Quarantine == nil {
		t.Errorf("want the copy back with its quarantine, got %+v", got)
	}

	f.retire()
	f.Prune(nil)
	f.eventually("source gone", func() bool { return f.versions("a") == "" })
}

// A standby learns late of a deletion, after the leader has stored the object's successor.
func TestDeleteSparesSuccessor(t *testing.T) {
	f := start(t, fake.NewClientset())
	f.SetLeading(true)
	f.save(version(keyP, "u2", "a"))
	f.Delete(keyP, "u")
	f.eventually("done", func() bool {
		defer f.mu.Unlock()
		return len(f.lock().pending) == 0
	})
	if got := f.versions("a"); got != "a" {
		t.Errorf("want the successor's copy, got %q", got)
	}
}

func TestHold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client := fake.NewClientset()
		before, f := start(t, client), start(t, client)
		before.SetLeading(true)
		before.save(version("unknown", "u", "a"))
		want := func(keys ...string) {
			t.Helper()
			synctest.Wait()
			if got := slices.Sorted(maps.Keys(f.load())); !slices.Equal(got, keys) {
				t.Errorf("want the copies %v, got %v", keys, got)
			}
		}
		f.Prune(nil)
		f.Save(version("earlier", "u", "a"))
		f.RetireIf("unknown", time.Time{}, func(*Copy) bool { return true })
		f.Hold(true)
		f.SetLeading(true)
		slow, later := version("slow to load", "u", "a"), version("later", "u", "a")
		slow.Seen, later.Seen = time.Now().Add(-time.Second), time.Now().Add(time.Second)
		f.Save(slow)
		f.Save(later)
		want("later", "unknown")
		before.save(version("revoked later", "u", "a"))
		f.RetireIf("revoked later", later.Seen, func(*Copy) bool { return true })
		want("later", "unknown")
		f.Hold(false)
		want("earlier", "later", "slow to load")
	})
}

func TestDeletedSource(t *testing.T) {
	client := fake.NewClientset()
	f := start(t, client)
	f.SetLeading(true)
	for _, key := range []string{keyP, keyQ, "configmap/ns/r", "configmap/ns/s"} {
		f.save(version(key, "u", "a"))
	}
	f.Delete("configmap/ns/s", "u")
	f.eventually("deleted", func() bool { return len(f.load()) == 3 })

	// While no scheduler runs, q is deleted and r is made again.
	restarted := start(t, client)
	live := map[string]types.UID{keyP: "u", "configmap/ns/r": "u2"}
	for key, want := range map[string]bool{keyP: true, keyQ: false, "configmap/ns/r": false} {
		c := restarted.load()[key]
		if got := c.Stands(live); got != want {
			t.Errorf("%s stands: want %t, got %t", key, want, got)
		}
	}
	restarted.Prune(live)
	restarted.SetLeading(true)
	restarted.eventually("pruned", func() bool { return len(restarted.load()) == 1 })
	if _, ok := restarted.load()[keyP]; !ok {
		t.Error("want the copy of p to stay")
	}

	// What is saved later stands, too.
	restarted.save(version("configmap/ns/new", "u3", "a"))
	restarted.do(restarted.ctx, task{kind: pruneCopies})
	if got := restarted.load(); len(got) != 2 {
		t.Errorf("want 2 copies, got %d", len(got))
	}
}

func TestQuarantine(t *testing.T) {
	client := fake.NewClientset()
	f := start(t, client)
	f.SetLeading(true)
	v := version(keyP, "u", "a")
	p, err := policy.ParseNamed(v.PolicyYAML, v.Name)
	if err != nil {
		t.Fatal(err)
	}
	q := &Quarantine{ModuleDigest: v.ModuleDigest, PolicyHash: p.Hash(), Times: 2, Until: time.Unix(1700000000, 0).UTC(), Reason: "trap: unreachable"}
	f.SetQuarantine(keyP, q) // no copy yet: nothing to note it with
	f.save(v)
	f.SetQuarantine(keyP, q)
	f.eventually("noted", func() bool { c := f.load()[keyP]; return c.Quarantine != nil })
	got := f.load()[keyP]
	if diff := cmp.Diff(q, got.Quarantine); diff != "" {
		t.Errorf("-want +got\n%s", diff)
	}

	f.save(v) // a replica that takes over knows nothing of it
	if c := f.load()[keyP]; c.Quarantine == nil {
		t.Error("want the quarantine to outlive a save of the same content")
	}
	f.SetQuarantine(keyP, nil)
	f.eventually("lifted", func() bool { c := f.load()[keyP]; return c.Quarantine == nil })

	f.SetQuarantine(keyP, q)
	f.eventually("noted again", func() bool { c := f.load()[keyP]; return c.Quarantine != nil })
	f.save(version(keyP, "u", "b"))
	if c := f.load()[keyP]; c.Quarantine != nil {
		t.Error("want another version to begin without")
	}
	f.SetQuarantine(keyP, q) // late news of the version before
	f.SetQuarantine(keyQ, q)
	f.eventually("patches", func() bool { return f.count("patch") >= 5 })
	if c := f.load()[keyP]; c.Quarantine != nil {
		t.Error("want the quarantine of another version left out")
	}
}

// An error of the API server doesn't make a large copy count as damaged.
func TestRestUnavailable(t *testing.T) {
	noise := make([]byte, 3<<19)
	_, _ = rand.NewChaCha8([32]byte{1}).Read(noise)
	large := version(keyP, "u", string(noise))
	cm, _ := large.encode(DefaultNamespace, DefaultOwner, time.Now())
	for _, busy := range []bool{true, false} { // else the rest is gone
		client := fake.NewClientset(cm)
		client.PrependReactor("get", "configmaps", func(a clienttesting.Action) (bool, runtime.Object, error) {
			return busy && slices.Contains(restOf(cm), a.(clienttesting.GetAction).GetName()), nil, apierrors.NewServiceUnavailable("busy")
		})
		s := New(Options{Client: client})
		if got, err := s.List(t.Context()); err != nil || (len(got) == 1) != busy {
			t.Errorf("busy: %t: want it listed only then, got %d copies, %v", busy, len(got), err)
		}
		if _, err := s.Versions(t.Context(), keyP); (err != nil) != busy {
			t.Errorf("busy: %t: want an error for the versions only then, got %v", busy, err)
		}
		if err := s.writeVersion(t.Context(), cm.Name, &pendingCopy{copy: new(version(keyP, "u", "next"))}); (err != nil) != busy {
			t.Errorf("busy: %t: want it replaced unless the server is, got %v", busy, err)
		}
	}
}

// The real client refuses some names itself, with an error that isn't NotFound. No later try would help.
func TestRestMisnamed(t *testing.T) {
	cm, _ := new(version(keyP, "u", "a")).encode(DefaultNamespace, DefaultOwner, time.Now())
	cm.Annotations[annotationRest] = "a/b"
	client := fake.NewClientset(cm)
	client.PrependReactor("get", "configmaps", func(a clienttesting.Action) (bool, runtime.Object, error) {
		return a.(clienttesting.GetAction).GetName() == "a/b", nil, errors.New("invalid resource name")
	})
	if err := New(Options{Client: client}).writeVersion(t.Context(), cm.Name, &pendingCopy{copy: new(version(keyP, "u", "next"))}); err != nil {
		t.Errorf("want the damaged copy replaced, got %v", err)
	}
}

// A module that is too large for one ConfigMap is kept like others, in several. They go
// when no copy needs them any more.
func TestLargeCopy(t *testing.T) { synctest.Test(t, largeCopy) }

func largeCopy(t *testing.T) {
	f := start(t, fake.NewClientset())
	f.SetLeading(true)
	noise := make([]byte, 5<<19)
	random := rand.NewChaCha8([32]byte{1})
	_, _ = random.Read(noise)
	large := version(keyP, "u", string(noise))
	f.save(large)
	if got := f.load()[keyP]; !bytes.Equal(got.Module, large.Module) {
		t.Errorf("want the module as it was, got %d bytes of %d", len(got.Module), len(large.Module))
	}
	rests := func() int {
		l, err := f.client.CoreV1().ConfigMaps(DefaultNamespace).List(f.ctx, metav1.ListOptions{LabelSelector: copySelector("test", stateRest)})
		if err != nil {
			t.Fatal(err)
		}
		return len(l.Items)
	}
	f.Prune(map[string]types.UID{keyP: "u"})
	for _, next := range []struct {
		version string
		want    int
	}{{"a", 2}, {"b", 0}} { // the version before is kept, too
		f.save(version(keyP, "u", next.version))
		time.Sleep(restAge)
		f.do(f.ctx, task{kind: pruneCopies})
		if got := rests(); got != next.want {
			t.Errorf("version %s: want %d ConfigMaps with the rest of a module, got %d", next.version, next.want, got)
		}
	}
}

func TestListLeavesOutDamage(t *testing.T) {
	damage := map[string]func(*v1.ConfigMap){
		"module changed": func(cm *v1.ConfigMap) {
			cm.BinaryData[source.ModuleFileGz] = source.Gzip([]byte("\x00asm\x01\x00\x00\x00x"))
		},
		"module cut short": func(cm *v1.ConfigMap) { cm.BinaryData[source.ModuleFileGz] = cm.BinaryData[source.ModuleFileGz][:9] },
		"module gone":      func(cm *v1.ConfigMap) { cm.BinaryData = nil },
		"only a rest":      func(cm *v1.ConfigMap) { cm.BinaryData, cm.Annotations[annotationRest] = nil, cm.Name },
		"policy changed":   func(cm *v1.ConfigMap) { cm.Data[source.PolicyFile] += "weight: 100\n" },
		"policy refused": func(cm *v1.ConfigMap) {
			cm.Data[source.PolicyFile] = "kind: Other\n"
			cm.Annotations[annotationPolicy] = source.Digest([]byte("kind: Other\n"))
		},
		"no source": func(cm *v1.ConfigMap) { delete(cm.Annotations, annotationSource) },
	}
	for name, change := range damage {
		t.Run(name, func(t *testing.T) {
			bad, good := version(keyP, "u", "a"), version(keyQ, "u", "a")
			cms := make([]*v1.ConfigMap, 2)
			for i, c := range []Copy{bad, good} {
				cms[i], _ = c.encode(DefaultNamespace, "test", time.Now())
			}
			change(cms[0])
			f := start(t, fake.NewClientset(cms[0], cms[1]))
			got := f.load()
			if _, ok := got[keyQ]; !ok || len(got) != 1 {
				t.Errorf("want only the good copy, got %v", got)
			}
			f.SetLeading(true)
			f.save(bad)
			if c := f.load()[keyP]; !bytes.Equal(c.Module, bad.Module) && name != "no source" {
				t.Error("want a save to repair it")
			}
		})
	}
	t.Run("forbidden", func(t *testing.T) {
		client := fake.NewClientset()
		fail(client, "list").err.Store(apierrors.NewForbidden(configMaps, "", errors.New("no rule")))
		_, err := New(Options{Client: client}).List(context.Background())
		if !apierrors.IsForbidden(err) || !strings.Contains(err.Error(), "list last working copies in berth-state") {
			t.Errorf("want the API server's error, got %v", err)
		}
	})
}

func TestCopyName(t *testing.T) {
	names := map[string]bool{}
	for _, key := range []string{keyP, "file/p", "file/My_Policy", "configmap/ns/" + strings.Repeat("a", 253)} {
		name := copyName(stateLastGood, "owner", key)
		if len(name) > 253 || names[name] || name == copyName(stateLastGood, "other", key) {
			t.Errorf("want a valid name of its own for %s, got %s", key, name)
		}
		names[name] = true
	}
}

// exacting refuses a deletion whose time is over or whose version is outdated, as a real client and server do.
type exacting struct{ corev1.ConfigMapInterface }

func (c exacting) Delete(ctx context.Context, name string, o metav1.DeleteOptions) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if cm, err := c.Get(ctx, name, metav1.GetOptions{}); err == nil && o.Preconditions != nil {
		if want := o.Preconditions.ResourceVersion; want != nil && *want != cm.ResourceVersion {
			return apierrors.NewConflict(v1.Resource("configmaps"), name, nil)
		}
	}
	return c.ConfigMapInterface.Delete(ctx, name, o)
}

// A registry that hangs doesn't delay the revocation of another policy. The versions before its own modules don't stay.
func TestRegistryHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, slow := start(t, fake.NewClientset()), []string{"a", "b", "c", "d"}
		f.Store.client = exacting{f.Store.client}
		f.SetLeading(true)
		for _, key := range append(slow, "other") {
			f.Save(version(key, "1", "old"))
		}
		synctest.Wait()
		for _, key := range slow {
			c := version(key, "1", "new")
			c.Module, c.Read = nil, func(ctx context.Context) ([]byte, error) {
				<-ctx.Done()
				return nil, source.ErrUnread
			}
			f.Save(c)
		}
		f.Retire("other")
		synctest.Wait()
		if has, err := f.Has(f.ctx, "other"); has || err != nil {
			t.Errorf("want the revocation stored, got %t, %v", has, err)
		}
		if time.Sleep(10 * requestTimeout); len(f.load()) > 0 {
			t.Errorf("want no older version for a restart, got %d", len(f.load()))
		}
	})
}

// After a takeover all modules are read again, from a registry that has only so much bandwidth.
func TestModulesReadInTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const policies, each = 10, requestTimeout - time.Second
		f := start(t, fake.NewClientset())
		var reading atomic.Int32
		for i := range policies {
			c := version(fmt.Sprint("p", i), "1", "a")
			module := c.Module
			c.Read = func(ctx context.Context) ([]byte, error) {
				defer reading.Add(-1)
				if reading.Add(1) > readers {
					t.Errorf("want at most %d reads at once, got more", readers)
				}
				time.Sleep(each)
				return module, ctx.Err()
			}
			f.Save(c)
		}
		f.SetLeading(true)
		if time.Sleep(policies * each); len(f.load()) != policies {
			t.Errorf("want %d copies, got %d", policies, len(f.load()))
		}
	})
}
