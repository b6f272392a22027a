// SPDX-License-Identifier: Apache-2.0

package codecache

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	tempPrefix = "berth-code-" // of temporary folders; the process's id follows
	newPrefix  = "new-"        // of entries that are being made or removed
	staleAge   = time.Hour     // of such an entry whose process must be gone
)

// openDir makes the folder, and checks that it is ours alone.
func (c *Cache) openDir() error {
	if c.opts.Dir == "" {
		sweepTemp()
		dir, err := os.MkdirTemp("", tempPrefix+strconv.Itoa(os.Getpid())+"-")
		if err != nil {
			return err
		}
		c.opts.Dir, c.temp = dir, true
		return nil
	}
	dir, err := filepath.Abs(c.opts.Dir)
	if err != nil {
		return err
	}
	c.opts.Dir = dir
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	info, err := os.Lstat(dir)
	switch {
	case err != nil:
		return err
	case !info.IsDir():
		return fmt.Errorf("%s: want a folder, got %v", dir, info.Mode().Type())
	case info.Mode().Perm()&0o077 != 0:
		return fmt.Errorf("%s: want mode 0700, got %#o", dir, info.Mode().Perm())
	case !owned(info):
		return fmt.Errorf("%s: want a folder of this process's user, got another's", dir)
	}
	for _, e := range c.entries(newPrefix) {
		if time.Since(e.used) > staleAge {
			_ = os.RemoveAll(e.path) // the next start tries again
		}
	}
	return nil
}

// sweepTemp removes the temporary folders of processes that were killed.
func sweepTemp() {
	dirs, _ := filepath.Glob(filepath.Join(os.TempDir(), tempPrefix+"*")) // the pattern is good
	for _, dir := range dirs {
		id, _, _ := strings.Cut(strings.TrimPrefix(filepath.Base(dir), tempPrefix), "-")
		pid, err := strconv.Atoi(id)
		info, statErr := os.Lstat(dir)
		if err == nil && statErr == nil && info.IsDir() && owned(info) && gone(pid) {
			_ = os.RemoveAll(dir) // the next start tries again
		}
	}
}

func (c *Cache) removeTemp() error {
	if !c.temp {
		return nil
	}
	return os.RemoveAll(c.opts.Dir)
}

// scratch makes a folder for an entry to be.
func (c *Cache) scratch() (string, error) {
	if c.temp { // someone may tidy the folder for temporary files
		if err := os.MkdirAll(c.opts.Dir, 0o700); err != nil {
			return "", err
		}
	}
	return os.MkdirTemp(c.opts.Dir, newPrefix)
}

// remove takes an entry away in one step.
func (c *Cache) remove(entry string) error {
	aside, err := c.scratch()
	if err != nil {
		return err
	}
	err = os.Rename(entry, filepath.Join(aside, "old"))
	if errors.Is(err, fs.ErrNotExist) { // another process was quicker
		err = nil
	}
	return errors.Join(err, os.RemoveAll(aside))
}

// stored is an entry as its folder shows it.
type stored struct {
	path string
	used time.Time
	size int64
}

// entries lists those whose names begin so, without their sizes.
func (c *Cache) entries(prefix string) []stored {
	dirs, _ := os.ReadDir(c.opts.Dir) // without entries there is nothing to do
	var list []stored
	for _, d := range dirs {
		info, err := d.Info()
		if err == nil && d.IsDir() && strings.HasPrefix(d.Name(), prefix) {
			list = append(list, stored{path: filepath.Join(c.opts.Dir, d.Name()), used: info.ModTime()})
		}
	}
	return list
}

// trim removes the entries used longest ago until the rest is within the limit, first those of no
// open module: one without its entry can't rest. The one that was just made, whose code is in memory,
// goes last, and those of modules that rest stay.
func (c *Cache) trim(but string) (size int64, evicted int) {
	list := slices.DeleteFunc(c.entries(""), func(e stored) bool {
		return strings.HasPrefix(filepath.Base(e.path), newPrefix)
	})
	for i := range list {
		list[i].size = folderSize(list[i].path)
		size += list[i].size
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	slices.SortFunc(list, func(a, b stored) int {
		return cmp.Or(min(c.open[a.path], 1)-min(c.open[b.path], 1), a.used.Compare(b.used))
	})
	if i := slices.IndexFunc(list, func(e stored) bool { return e.path == but }); i >= 0 {
		list = append(slices.Delete(slices.Clone(list), i, i+1), list[i])
	}
	for _, e := range list {
		if size <= c.opts.MaxBytes {
			break
		}
		if c.kept[e.path] == 0 && c.remove(e.path) == nil {
			size -= e.size
			evicted++
		}
	}
	return size, evicted
}

func folderSize(dir string) (size int64) {
	_ = filepath.WalkDir(dir, func(_ string, d fs.DirEntry, err error) error {
		if err == nil && d.Type().IsRegular() {
			if info, err := d.Info(); err == nil {
				size += info.Size()
			}
		}
		return nil // another process may remove it meanwhile
	})
	return size
}
