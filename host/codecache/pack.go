// SPDX-License-Identifier: Apache-2.0

package codecache

import (
	"compress/gzip"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// packedExt ends the names of files in an entry that is packed. Code takes a quarter
// so: that of 200 policies fits the folder. To unpack it takes 50 ms, which is why only
// entries of modules that rest are packed.
const packedExt = ".gz"

// pack replaces an entry by a packed one, unless it is one.
func (c *Cache) pack(entry string) error {
	unlock := c.lock(entry)
	defer unlock()
	if isPacked(entry) {
		return nil
	}
	scratch, err := c.scratch()
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(scratch) }() // the next start tries again
	made := filepath.Join(scratch, "entry")
	if err := convert(made, entry, func(to io.Writer, from io.Reader) error {
		z, err := gzip.NewWriterLevel(to, gzip.BestSpeed)
		if err != nil {
			return err
		}
		_, err = io.Copy(z, from)
		return errors.Join(err, z.Close())
	}, func(name string) string { return name + packedExt }); err != nil {
		return err
	}
	if err := seal(made); err != nil {
		return err
	}
	if err := c.remove(entry); err != nil {
		return err
	}
	return os.Rename(made, entry)
}

func isPacked(entry string) bool {
	_, err := os.Lstat(filepath.Join(entry, moduleFile+packedExt))
	return err == nil
}

// unpacked is where an entry's files are to be read. The caller calls done when it has
// read them.
func (c *Cache) unpacked(entry string) (at string, done func(), err error) {
	if !isPacked(entry) {
		return entry, func() {}, nil
	}
	scratch, err := c.scratch()
	if err != nil {
		return "", nil, err
	}
	at = filepath.Join(scratch, "entry")
	err = convert(at, entry, func(to io.Writer, from io.Reader) error {
		z, err := gzip.NewReader(from)
		if err != nil {
			return err
		}
		_, err = io.Copy(to, z)
		return err
	}, func(name string) string { return strings.TrimSuffix(name, packedExt) })
	if err != nil {
		_ = os.RemoveAll(scratch) // the next start tries again
		return "", nil, err
	}
	return at, func() { _ = os.RemoveAll(scratch) }, nil
}

// convert copies the module and the code of an entry.
func convert(to, from string, copied func(io.Writer, io.Reader) error, rename func(string) string) error {
	return filepath.WalkDir(from, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		name, err := filepath.Rel(from, path)
		switch {
		case err != nil:
			return err
		case d.IsDir():
			return os.MkdirAll(filepath.Join(to, name), 0o700)
		case name == sumsFile:
			return nil
		}
		source, err := os.Open(path)
		if err != nil {
			return err
		}
		defer func() { _ = source.Close() }() // it was read only
		target, err := os.OpenFile(filepath.Join(to, rename(name)), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		if err != nil {
			return err
		}
		return errors.Join(copied(target, source), target.Close())
	})
}
