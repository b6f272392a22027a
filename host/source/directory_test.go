// SPDX-License-Identifier: Apache-2.0

package source

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/fsnotify/fsnotify"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/klog/v2/ktesting"
)

func write(t *testing.T, content []byte, path ...string) {
	t.Helper()
	file := filepath.Join(path...)
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, content, 0o644); err != nil {
		t.Fatal(err)
	}
}

// replace writes a file beside and renames it.
func replace(t *testing.T, content []byte, path ...string) {
	t.Helper()
	file := filepath.Join(path...)
	write(t, content, filepath.Dir(file), ".tmp")
	if err := os.Rename(filepath.Join(filepath.Dir(file), ".tmp"), file); err != nil {
		t.Fatal(err)
	}
}

// link points path to target, replacing a link that is there in one step.
func link(t *testing.T, target string, path ...string) {
	t.Helper()
	file := filepath.Join(path...)
	if err := os.Symlink(target, file+".tmp"); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(file+".tmp", file); err != nil {
		t.Fatal(err)
	}
}

func has(content string) func(Document) bool {
	return func(d Document) bool { return d.Err == nil && d.ModuleDigest == Digest(module(content)) }
}

func TestDirectory(t *testing.T) {
	root := t.TempDir()
	write(t, []byte(policyHead), root, "p", PolicyFile)
	write(t, module("a"), root, "p", ModuleFile)
	write(t, []byte("x"), root, ".git", "config")
	write(t, []byte("x"), root, "README.md")
	if err := os.Mkdir(filepath.Join(root, "empty"), 0o755); err != nil {
		t.Fatal(err)
	}
	sink := run(t, NewDirectory(root))
	if d := sink.wantSet("file/p"); !has("a")(d) || d.Name != "p" || d.Ref != nil {
		t.Fatalf("want module a, got %+v", d)
	}

	replace(t, module("b"), root, "p", ModuleFile)
	if d := sink.wantSet("file/p"); !has("b")(d) {
		t.Fatalf("renamed over: want module b, got %v, %s", d.Err, d.ModuleDigest)
	}
	write(t, module("c"), root, "p", ModuleFile)
	sink.until("file/p", has("c"))

	write(t, []byte(policyHead+"spec:\n  weight: 5\n"), root, "p", PolicyFile)
	sink.until("file/p", func(d Document) bool { return d.Err == nil && d.Policy.Weight == 5 })

	replace(t, []byte(policyHead+"spec:\n  wait: 5\n"), root, "p", PolicyFile)
	if d := sink.wantSet("file/p"); d.Err == nil || !strings.Contains(d.Err.Error(), `unknown field "wait"`) {
		t.Fatalf("want the unknown field named, got %v", d.Err)
	}

	write(t, Gzip(module("d")), root, "q", ModuleFileGz)
	write(t, []byte(policyHead), root, "q", PolicyFile)
	first := sink.until("file/q", has("d"))
	replace(t, Gzip(module("D")), root, "q", ModuleFileGz)
	if d := sink.until("file/q", has("D")); d.UID != first.UID {
		t.Errorf("want the UID %s kept in an update, got %s", first.UID, d.UID)
	}

	if err := os.RemoveAll(filepath.Join(root, "q")); err != nil {
		t.Fatal(err)
	}
	for deleted := ""; deleted != "file/q"; { // errors about missing files may come before
		deleted = sink.next().deleted
	}
	write(t, []byte(policyHead), root, "q", PolicyFile)
	write(t, module("e"), root, "q", ModuleFile)
	if d := sink.until("file/q", has("e")); d.UID == first.UID {
		t.Error("want a new UID, so that the deleted policy can't come back as the last good version")
	}
}

// A volume of a ConfigMap is a directory of links through a link that is swapped.
func TestDirectoryOfVolume(t *testing.T) {
	root := t.TempDir()
	volume := filepath.Join(root, "p")
	write(t, []byte(policyHead), volume, "..1", PolicyFile)
	write(t, module("a"), volume, "..1", ModuleFile)
	link(t, "..1", volume, "..data")
	link(t, "..data/"+PolicyFile, volume, PolicyFile)
	link(t, "..data/"+ModuleFile, volume, ModuleFile)
	sink := run(t, NewDirectory(root))
	if d := sink.wantSet("file/p"); !has("a")(d) {
		t.Fatalf("want module a, got %v", d.Err)
	}
	for _, content := range []string{"b", "c"} {
		write(t, []byte(policyHead), volume, ".."+content, PolicyFile)
		write(t, module(content), volume, ".."+content, ModuleFile)
		link(t, ".."+content, volume, "..data")
		if d := sink.wantSet("file/p"); !has(content)(d) {
			t.Fatalf("want module %s in one step, got %v, %s", content, d.Err, d.ModuleDigest)
		}
	}
}

// A checked out tree is swapped by a link above the directory.
func TestDirectoryBehindLinks(t *testing.T) {
	top := t.TempDir()
	for _, content := range []string{"a", "b", "c"} {
		write(t, []byte(policyHead), top, "trees", content, "policies", "p", PolicyFile)
		write(t, module(content), top, "trees", content, "policies", "p", ModuleFile)
	}
	link(t, "trees/a", top, "current")
	sink := run(t, NewDirectory(filepath.Join(top, "current", "policies")))
	sink.until("file/p", has("a"))

	link(t, "trees/b", top, "current")
	sink.until("file/p", has("b"))

	replace(t, module("d"), top, "trees", "b", "policies", "p", ModuleFile)
	sink.until("file/p", has("d"))

	// A link to a file that is built elsewhere.
	write(t, module("e"), top, "out", "built.wasm")
	link(t, filepath.Join(top, "out", "built.wasm"), top, "trees", "b", "policies", "p", ModuleFile)
	sink.until("file/p", has("e"))
	replace(t, module("f"), top, "out", "built.wasm")
	sink.until("file/p", has("f"))

	link(t, "trees/c", top, "current")
	sink.until("file/p", has("c"))
}

// While the directory is away nothing is said; what differs when it is back is.
func TestDirectoryVanishes(t *testing.T) {
	root := filepath.Join(t.TempDir(), "policies")
	for _, name := range []string{"p", "q"} {
		write(t, []byte(policyHead), root, name, PolicyFile)
		write(t, module("a"), root, name, ModuleFile)
	}
	sink := run(t, NewDirectory(root))
	sink.wantSet("file/p")
	sink.wantSet("file/q")
	if err := os.Rename(root, root+".away"); err != nil {
		t.Fatal(err)
	}
	write(t, module("b"), root+".away", "p", ModuleFile)
	if err := os.RemoveAll(filepath.Join(root+".away", "q")); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(root+".away", root); err != nil {
		t.Fatal(err)
	}
	if d := sink.wantSet("file/p"); !has("b")(d) {
		t.Fatalf("want module b, got %v", d.Err)
	}
	sink.wantDelete("file/q")
}

// A change that no watch tells of, here by a file's other name, is found by reading
// all again.
func TestDirectoryReadAgain(t *testing.T) {
	dir := t.TempDir()
	root, other := filepath.Join(dir, "policies"), filepath.Join(dir, "other")
	write(t, []byte(policyHead), root, "p", PolicyFile)
	write(t, module("a"), dir, "other")
	if err := os.Link(other, filepath.Join(root, "p", ModuleFile)); err != nil {
		t.Fatal(err)
	}
	s := NewDirectory(root)
	s.rescan = 20 * time.Millisecond
	sink := run(t, s)
	if d := sink.wantSet("file/p"); !has("a")(d) {
		t.Fatalf("want module a, got %v", d.Err)
	}
	write(t, module("b"), dir, "other")
	if d := sink.wantSet("file/p"); !has("b")(d) {
		t.Fatalf("want module b, got %v", d.Err)
	}
}

// Pods on the scheduler's node can take all of the system's watchers.
func TestDirectoryUnwatched(t *testing.T) {
	root := t.TempDir()
	write(t, []byte(policyHead), root, "p", PolicyFile)
	write(t, module("a"), root, "p", ModuleFile)
	s := NewDirectory(root)
	s.rescan, s.newWatcher = 20*time.Millisecond, func(uint) (*fsnotify.Watcher, error) { return nil, errors.New("too many open files") }
	sink := run(t, s)
	if d := sink.wantSet("file/p"); !has("a")(d) {
		t.Fatalf("want module a, got %v", d.Err)
	}
	write(t, module("longer"), root, "p", ModuleFile)
	if d := sink.wantSet("file/p"); !has("longer")(d) {
		t.Fatalf("want the new module, got %v", d.Err)
	}
}

func TestDirectoryMisused(t *testing.T) {
	t.Run("missing", func(t *testing.T) {
		_, ctx := ktesting.NewTestContext(t)
		root := filepath.Join(t.TempDir(), "none")
		s := NewDirectory(root)
		err := s.Run(ctx, &calls{t: t})
		if !errors.Is(err, fs.ErrNotExist) || !strings.Contains(err.Error(), root) {
			t.Errorf("want the missing directory named, got %v", err)
		}
		ctx, cancel := context.WithCancel(ctx)
		cancel()
		if err := s.WaitForSync(ctx); !errors.Is(err, context.Canceled) {
			t.Errorf("WaitForSync: want %v, got %v", context.Canceled, err)
		}
	})
	t.Run("policy.yaml in the directory itself", func(t *testing.T) {
		root := t.TempDir()
		write(t, []byte(policyHead), root, PolicyFile)
		d := run(t, NewDirectory(root)).wantSet("file/.")
		if want := filepath.Join(root, "NAME", PolicyFile); d.Err == nil || !strings.Contains(d.Err.Error(), want) {
			t.Errorf("want %s in the error, got %v", want, d.Err)
		}
	})
	t.Run("a pipe", func(t *testing.T) {
		root := t.TempDir()
		write(t, []byte(policyHead), root, "p", PolicyFile)
		if err := syscall.Mkfifo(filepath.Join(root, "p", ModuleFile), 0o644); err != nil {
			t.Skip(err)
		}
		d := run(t, NewDirectory(root)).wantSet("file/p")
		if d.Err == nil || !strings.Contains(d.Err.Error(), "policy.wasm: want a file, got p") {
			t.Errorf("want an error about the pipe, got %v", d.Err)
		}
	})
	t.Run("name that can't be a policy's", func(t *testing.T) {
		root := t.TempDir()
		write(t, []byte(policyHead), root, "My_Policy", PolicyFile)
		write(t, module("a"), root, "My_Policy", ModuleFile)
		d := run(t, NewDirectory(root)).wantSet("file/My_Policy")
		if d.Err == nil || !strings.Contains(d.Err.Error(), `name: want a DNS subdomain`) {
			t.Errorf("want an error about the name, got %v", d.Err)
		}
	})
}

// A look is enough to see that there is something to read.
func TestDirectoryLook(t *testing.T) {
	root := filepath.Join(t.TempDir(), "policies")
	s := NewDirectory(root)
	logger, _ := ktesting.NewTestContext(t)
	place, link := filepath.Join(root, "p"), filepath.Join(root, "q")
	long := time.Now().Add(-time.Hour)
	for _, step := range []struct {
		what   string
		do     func() error
		unseen bool
	}{
		{"made", func() error { return os.MkdirAll(place, 0o700) }, false},
		{"nothing", func() error { return nil }, true},
		{"a file", func() error { return os.WriteFile(filepath.Join(place, PolicyFile), []byte("a"), 0o600) }, false},
		{"a hidden one", func() error { return os.WriteFile(filepath.Join(place, ".x"), []byte("a"), 0o600) }, false}, // the directory's own time
		{"another time", func() error { return os.Chtimes(filepath.Join(place, PolicyFile), long, long) }, false},
		{"another content", func() error { return os.WriteFile(filepath.Join(place, PolicyFile), []byte("b"), 0o600) }, false},
		{"a link", func() error { return os.Symlink(place, link) }, false},
		{"a link to nothing", func() error { return os.RemoveAll(place) }, false},
		{"it reads", func() error { return s.scan(&calls{t: t, c: make(chan call, 10)}, logger) }, true},
		{"gone", func() error { return os.RemoveAll(root) }, false},
	} {
		before := s.look()
		if err := step.do(); err != nil {
			t.Fatal(err)
		}
		if seen := s.look() != before; seen == step.unseen {
			t.Errorf("%s: want it seen %t, got %t", step.what, !step.unseen, seen)
		}
	}
}

// A folder's name that can't be a policy's is refused with a clear error, under a name
// that the status document can have as a key, unless policy.yaml gives one.
func TestDirectoryNames(t *testing.T) {
	for _, test := range []struct{ folder, policy, name, err string }{
		{"my-policy", policyHead, "my-policy", ""},
		{"My policy", policyHead, "My_policy", `got the folder's, "My policy"`},
		{"My policy", policyHead + "metadata: {name: mine}\n", "mine", ""},
		{"My policy", policyHead + "spec:\n  wait: 5\n", "My_policy", `unknown field "wait"`},
		{"größe", policyHead, "gr__e", "name: want a DNS subdomain"},
		{strings.Repeat("a", 255), policyHead, strings.Repeat("a", 253), "name: want a DNS subdomain"},
	} {
		root := t.TempDir()
		write(t, []byte(test.policy), root, test.folder, PolicyFile)
		write(t, module("a"), root, test.folder, ModuleFile)
		d, _ := ReadEntry(root, test.folder)
		if d.Name != test.name || (d.Err == nil) != (test.err == "") || d.Err != nil && !strings.Contains(d.Err.Error(), test.err) {
			t.Errorf("%.20s: want name %.20s and error %q, got %.20s, %v", test.folder, test.name, test.err, d.Name, d.Err)
		}
		if problems := validation.IsConfigMapKey(d.Name); len(problems) > 0 {
			t.Errorf("%.20s: %v", test.folder, problems)
		}
	}
}

// meddler is a sink that does something in the middle of a scan.
type meddler struct {
	meanwhile func()
	deleted   []string
}

func (m *meddler) Set(Document)      { m.meanwhile() }
func (m *meddler) Delete(key string) { m.deleted = append(m.deleted, key) }

// A folder that is replaced while it is listed looks empty. Pods would be scheduled without its policy.
func TestDirectoryEmptyForAMoment(t *testing.T) {
	root := t.TempDir()
	logger, _ := ktesting.NewTestContext(t)
	s, sink := NewDirectory(root), &meddler{meanwhile: func() {}}
	write(t, []byte(policyHead), root, "a", PolicyFile)
	if err := s.scan(sink, logger); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(filepath.Join(root, "a"), filepath.Join(root, "b")); err != nil {
		t.Fatal(err)
	}
	sink.meanwhile = func() { write(t, []byte(policyHead), root, "a", PolicyFile) }
	if err := s.scan(sink, logger); err != nil || len(sink.deleted) > 0 {
		t.Errorf("want nothing deleted, got %q, %v", sink.deleted, err)
	}
}

// A folder that can't be watched, such as lost+found, takes no policy away.
func TestDirectoryUnwatchable(t *testing.T) {
	root := t.TempDir()
	write(t, []byte(policyHead), root, "p", PolicyFile)
	write(t, module("a"), root, "p", ModuleFile)
	if os.Getuid() == 0 {
		t.Skip("root can watch any folder")
	}
	if err := os.Mkdir(filepath.Join(root, "x"), 0); err != nil {
		t.Fatal(err)
	}
	if d := run(t, NewDirectory(root)).wantSet("file/p"); !has("a")(d) {
		t.Errorf("want module a, got %+v", d)
	}
}
