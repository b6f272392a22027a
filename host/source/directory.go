// SPDX-License-Identifier: Apache-2.0

package source

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/fsnotify/fsnotify"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/uuid"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/klog/v2"
)

// settle is how long a directory must be quiet before it is read, and
// maxUnsettled how long changes may put that off: a module is written in many
// small writes.
const (
	settle       = 100 * time.Millisecond
	maxUnsettled = 2 * time.Second
)

// rescan is how often a directory is looked at though nothing is heard of it. The
// system's watches follow files and not names, and lose track where directories are
// moved in each other's place, or files have several names.
const rescan = 10 * time.Second

// Directory is the source of the policies in a directory: one in each
// sub-directory, whose files are named like the keys of a ConfigMap. Hidden
// sub-directories and empty ones are left out. Symbolic links are followed, so
// that a volume of a ConfigMap, or a tree that is swapped by moving a link,
// works.
type Directory struct {
	root       string
	rescan     time.Duration
	newWatcher func(buffer uint) (*fsnotify.Watcher, error)
	firstList
	once sync.Once

	known   map[string]folder // what the sink was told, by key
	looked  [sha256.Size]byte // what it looked like when it was read
	missing bool              // root is gone; reported once
}

// folder is one from when it appears until it is gone.
type folder struct {
	uid     types.UID
	content [sha256.Size]byte
}

var _ Source = (*Directory)(nil)

// NewDirectory returns the source of the policies in root.
func NewDirectory(root string) *Directory {
	return &Directory{root: filepath.Clean(root), rescan: rescan, newWatcher: fsnotify.NewBufferedWatcher, firstList: make(firstList), known: map[string]folder{}}
}

// Run reads the directory and then follows its changes until ctx ends. It is an
// error if the directory can't be read at first. If it vanishes
// later, the policies stay until it is back: an empty directory says that they
// are gone, a missing one says nothing.
func (s *Directory) Run(ctx context.Context, sink Sink) error {
	logger := klog.FromContext(ctx).WithValues("source", "directory", "path", s.root)
	root, err := filepath.Abs(s.root)
	if err != nil {
		return fmt.Errorf("watch %s: %w", s.root, err)
	}
	const late = "Changes of policies may be noticed late"
	var (
		watched  watchlist
		events   <-chan fsnotify.Event
		failures <-chan error
		watch    = func() {}
	)
	if watcher, err := s.newWatcher(64); err != nil {
		logger.Error(err, late) // other pods on the node can use up the watchers
	} else {
		defer watcher.Close()
		events, failures = watcher.Events, listen(watcher)
		watch = func() {
			if watched, err = watchPolicies(watcher, root); err != nil && !s.missing {
				logger.Error(err, late)
			}
		}
	}
	watch() // before reading, so that no change falls between
	if err := s.scan(sink, logger); err != nil {
		return err
	}
	s.once.Do(func() { close(s.firstList) })

	var quiet <-chan time.Time // set while there are changes to read
	var deadline time.Time
	changed := func() {
		now := time.Now()
		if quiet == nil {
			deadline = now.Add(maxUnsettled)
		}
		quiet = time.After(min(settle, deadline.Sub(now)))
	}
	again := time.NewTicker(s.rescan)
	defer again.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-again.C:
			if s.look() != s.looked {
				changed()
			}
		case event, ok := <-events:
			if ok && watched.matters(event) {
				changed()
			}
		case err := <-failures:
			// Another one comes whenever a directory is gone before its watch.
			if errors.Is(err, fsnotify.ErrEventOverflow) {
				logger.Info("Changes may have been missed; reading all again", "err", err)
			}
			changed()
		case <-quiet:
			quiet = nil
			watch()
			if err := s.scan(sink, logger); err != nil && !s.missing {
				s.missing = true
				logger.Error(err, "Policies stay as they are")
			}
		}
	}
}

// listen hears of a watcher's errors until it is closed; of several one is enough.
// The watcher waits for somebody to listen, and changes of its watches wait for the
// watcher: who makes such changes can't be the one.
func listen(watcher *fsnotify.Watcher) <-chan error {
	failures := make(chan error, 1)
	go func() {
		for err := range watcher.Errors {
			select {
			case failures <- err:
			default:
			}
		}
	}()
	return failures
}

// WaitForSync implements Source.
func (s *Directory) WaitForSync(ctx context.Context) error {
	if err := s.wait(ctx); err != nil {
		return fmt.Errorf("read %s: %w", s.root, err)
	}
	return nil
}

// CatchUp implements Source. What is written is told soon, and nobody else knows of
// it earlier.
func (*Directory) CatchUp(context.Context) error { return nil }

// scan reads the directory and tells the sink what differs from what it was
// told.
func (s *Directory) scan(sink Sink, logger klog.Logger) error {
	s.looked = s.look()
	entries, err := os.ReadDir(s.root)
	if err != nil {
		return fmt.Errorf("policy directory: %w", err)
	}
	s.missing = false
	gone := make(map[string]bool, len(s.known))
	for key := range s.known {
		gone[key] = true
	}
	for _, e := range entries {
		d, ok := ReadEntry(s.root, e.Name())
		if !ok {
			continue
		}
		delete(gone, d.Key)
		hash := fingerprint(d)
		old := s.known[d.Key]
		if old.content == hash {
			continue
		}
		d.UID = cmp.Or(old.uid, uuid.NewUUID())
		s.known[d.Key] = folder{d.UID, hash}
		logger.V(2).Info("Policy found", "key", d.Key, "digest", d.ModuleDigest, "err", d.Err)
		sink.Set(d)
	}
	for key := range gone {
		if _, back := ReadEntry(s.root, strings.TrimPrefix(key, "file/")); back {
			continue // it was replaced while it was open, and the old one emptied: another scan follows
		}
		delete(s.known, key)
		logger.V(2).Info("Policy deleted", "key", key)
		sink.Delete(key)
	}
	return nil
}

// look is what the directory looks like without opening a file: names, sizes and
// times.
func (s *Directory) look() [sha256.Size]byte {
	h := sha256.New()
	see := func(path string) bool {
		info, err := os.Stat(path)
		if err != nil {
			fmt.Fprintf(h, "%q %v\n", path, err)
			return false
		}
		fmt.Fprintf(h, "%q %v %d %d\n", path, info.Mode(), info.Size(), info.ModTime().UnixNano())
		return info.IsDir()
	}
	entries, err := os.ReadDir(s.root)
	fmt.Fprintln(h, err)
	for _, e := range entries {
		path := filepath.Join(s.root, e.Name())
		if hidden(e.Name()) || !see(path) {
			continue
		}
		for _, name := range directoryFiles(path).Names() {
			see(filepath.Join(path, name))
		}
	}
	return [sha256.Size]byte(h.Sum(nil))
}

// ReadEntry makes the document of an entry of a directory of policies; false if there is
// nothing to say about it.
func ReadEntry(root, entry string) (Document, bool) {
	path := filepath.Join(root, entry)
	if entry == PolicyFile {
		// Easily done by mounting one policy's ConfigMap as the directory.
		return Document{
			Key: "file/.", Name: KeyName(filepath.Base(root)), Seen: time.Now(),
			Err: fmt.Errorf("want %s, got %s", filepath.Join(root, "NAME", PolicyFile), path),
		}, true
	}
	if hidden(entry) || !isDir(path) {
		return Document{}, false
	}
	files := directoryFiles(path)
	if len(files.Names()) == 0 {
		return Document{}, false
	}
	d := assembleFolder(entry, files)
	d.Key, d.Seen = "file/"+entry, time.Now()
	d.Again = func(context.Context) (Document, error) { return Assemble(entry, files), nil }
	return d, true
}

// assembleFolder is Assemble for a folder, whose name may be none for a policy: then
// policy.yaml must give one.
func assembleFolder(folder string, files Files) Document {
	if len(validation.IsDNS1123Subdomain(folder)) == 0 {
		return Assemble(folder, files)
	}
	d := Assemble("", files)
	if d.Name != "" {
		return d
	}
	d.Name, d.Policy = KeyName(folder), nil
	if d.Err == nil {
		d.Err = fmt.Errorf("metadata.name: want a DNS subdomain (lower case letters, digits, '-' and '.'), got the folder's, %q: rename it, or give one in %s", folder, PolicyFile)
	}
	return d
}

// KeyName makes of any name one that the status document can have as a key. What it
// replaces it replaces by '_', which no policy's name has.
func KeyName(name string) string {
	name = strings.Map(func(r rune) rune {
		if r < 0x80 && (r == '-' || r == '.' || r >= '0' && r <= '9' || r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z') {
			return r
		}
		return '_'
	}, name)
	if strings.HasPrefix(name, ".") { // "..data" can't be a key
		name = "_" + name
	}
	return name[:min(len(name), validation.DNS1123SubdomainMaxLength)]
}

// fingerprint identifies what a document of a directory says.
func fingerprint(d Document) [sha256.Size]byte {
	h := sha256.New()
	fmt.Fprintf(h, "%d %s %s %v", len(d.PolicyYAML), d.PolicyYAML, d.ModuleDigest, d.Err)
	return [sha256.Size]byte(h.Sum(nil))
}

func hidden(name string) bool { return strings.HasPrefix(name, ".") }

func isDir(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

// directoryFiles are the files of a directory.
type directoryFiles string

func (dir directoryFiles) Names() []string {
	entries, _ := os.ReadDir(string(dir))
	var names []string
	for _, e := range entries {
		if !hidden(e.Name()) {
			names = append(names, e.Name())
		}
	}
	slices.Sort(names)
	return names
}

func (dir directoryFiles) Read(name string, limit int) ([]byte, error) {
	regular := func(info fs.FileInfo, err error) error {
		switch {
		case errors.Is(err, fs.ErrNotExist):
			return fs.ErrNotExist
		case err == nil && !info.Mode().IsRegular():
			return fmt.Errorf("%s: want a file, got %s", name, info.Mode())
		}
		return err
	}
	path := filepath.Join(string(dir), name)
	if err := regular(os.Stat(path)); err != nil { // opening a device may have effects
		return nil, err
	}
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0) // it may be a pipe by now, which would wait for a writer
	if err != nil {
		return nil, err
	}
	defer f.Close()
	if err := regular(f.Stat()); err != nil {
		return nil, err
	}
	data, err := io.ReadAll(io.LimitReader(f, int64(limit)+1))
	switch {
	case err != nil:
		return nil, err
	case len(data) > limit:
		return nil, fmt.Errorf("%s: want at most %d bytes, got more", name, limit)
	}
	return data, nil
}
