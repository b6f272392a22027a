// SPDX-License-Identifier: Apache-2.0

package codecache

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/berth-scheduler/berth/host/engine"
)

// layout is the version of what an entry looks like.
const layout = "berth-code-1"

// sumsFile is where an entry has the sums of its code.
const sumsFile = "sums"

// errBroken says that an entry is there but isn't what was stored.
var errBroken = errors.New("entry is broken")

// broken is the error of an entry that can't be read, unless that is the machine's fault.
func broken(err error) error {
	if shortage(err) {
		return err
	}
	return fmt.Errorf("%w: %w", errBroken, err)
}

// sum is what an entry says of one of its files.
type sum struct {
	Name   string // below code/, with slashes
	Size   int64
	SHA256 string
}

// sums reads all files below a folder.
func sums(code string) ([]sum, error) {
	var list []sum
	err := filepath.WalkDir(code, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		if !d.Type().IsRegular() {
			return fmt.Errorf("%s: want a regular file", path)
		}
		f, err := os.Open(path)
		if err != nil {
			return err
		}
		defer func() { _ = f.Close() }() // it was read only
		h := sha256.New()
		n, err := io.Copy(h, f)
		if err != nil {
			return err
		}
		name, err := filepath.Rel(code, path)
		list = append(list, sum{filepath.ToSlash(name), n, hex.EncodeToString(h.Sum(nil))})
		return err
	})
	return list, err
}

// seal writes the sums of an entry's code.
func seal(entry string) error {
	list, err := sums(filepath.Join(entry, "code"))
	if err != nil {
		return err
	}
	if len(list) == 0 {
		return errors.New("the engine stored nothing")
	}
	text, err := json.Marshal(list)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(entry, sumsFile), text, 0o600)
}

// load makes a module of an entry; wasm is its module, or nil for the one that is there. size is that of both, unpacked.
// The error is errBroken, a shortage, or os.ErrNotExist if there is no entry.
func (c *Cache) load(ctx context.Context, wasm []byte, opts engine.CompileOptions, entry string) (_ engine.Module, size int64, _ error) {
	if _, err := os.Lstat(entry); err != nil {
		return nil, 0, err
	}
	list, err := sums(filepath.Join(entry, "code"))
	if err != nil {
		return nil, 0, broken(err)
	}
	now, err := json.Marshal(list)
	if err != nil {
		return nil, 0, err
	}
	then, err := os.ReadFile(filepath.Join(entry, sumsFile))
	if err != nil {
		return nil, 0, broken(err)
	}
	if !bytes.Equal(now, then) {
		return nil, 0, fmt.Errorf("%w: its files aren't what its sums say", errBroken)
	}
	at, done, err := c.unpacked(entry)
	if err != nil {
		return nil, 0, broken(err)
	}
	defer done()
	own, err := os.ReadFile(filepath.Join(at, moduleFile))
	if err != nil {
		return nil, 0, broken(err)
	}
	if wasm != nil && !bytes.Equal(own, wasm) || wasm == nil && c.entry(own, opts) != entry {
		return nil, 0, fmt.Errorf("%w: its module isn't there", errBroken)
	}
	m, err := c.Load(ctx, own, opts, filepath.Join(at, "code"))
	if errors.Is(err, engine.ErrCode) {
		return nil, 0, broken(err)
	}
	if err != nil {
		return nil, 0, err
	}
	used := time.Now()
	_ = os.Chtimes(entry, used, used) // else it is removed sooner than it should be
	return m, int64(len(own)) + folderSize(filepath.Join(at, "code")), nil
}
