// SPDX-License-Identifier: Apache-2.0

package source

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/berth-scheduler/berth/host/policy"
)

// Names of a policy's files, or keys of its ConfigMap.
const (
	PolicyFile   = "policy.yaml"
	ModuleFile   = "policy.wasm"
	ModuleFileGz = "policy.wasm.gz"
)

// MaxModuleBytes bounds a module after decompression; a policy.yaml may want less.
// Real Go guests have 1.8 to 3.3 MB.
const MaxModuleBytes = policy.MaxModule

// Files are the named bytes that a policy is assembled from.
type Files interface {
	// Names lists the files.
	Names() []string
	// Read returns a file, which the caller must not change. A file that isn't
	// there is fs.ErrNotExist; one of more than limit bytes is an error, too.
	Read(name string, limit int) ([]byte, error)
}

// Assemble makes a document from files: Name, PolicyYAML, Policy, Module,
// ModuleDigest and Err. The name is used unless policy.yaml gives one. The module of a
// policy.yaml that has it elsewhere is missing: see Document.Away.
func Assemble(name string, files Files) Document {
	d := Document{Name: name}
	d.Err = d.assemble(files)
	return d
}

func (d *Document) assemble(files Files) error {
	names := files.Names()
	slices.Sort(names)
	text, err := files.Read(PolicyFile, policy.MaxBytes)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("want %s, got %s", PolicyFile, list(names))
	case err != nil:
		return err
	}
	d.PolicyYAML = text
	p, err := policy.ParseNamed(text, d.Name)
	if err != nil {
		return err
	}
	d.Name, d.Policy = p.Name, p

	if p.Module.Apart() {
		if i := slices.IndexFunc(names, func(name string) bool { return name == ModuleFile || name == ModuleFileGz }); i >= 0 {
			return fmt.Errorf("want no module with %s, whose spec.module names another place, got %s", PolicyFile, names[i])
		}
		return nil
	}
	file, err := moduleFile(p.Module.File, names, "spec.module.file in "+PolicyFile)
	if err != nil {
		return err
	}
	raw, err := files.Read(file, int(p.Limits.Module))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("module: want %s, got %s", file, list(names))
	case err != nil:
		return err
	}
	if strings.HasSuffix(file, ".gz") {
		if raw, err = Gunzip(raw, int(p.Limits.Module)); err != nil {
			return fmt.Errorf("%s: %w", file, err)
		}
	}
	if err := d.setModule(raw); err != nil {
		return fmt.Errorf("%s: %w", file, err)
	}
	return nil
}

// setModule takes the module, if it is one that policy.yaml allows.
func (d *Document) setModule(wasm []byte) error {
	if most := int(d.Policy.Limits.Module); len(wasm) > most {
		return fmt.Errorf("want at most %d bytes, got %d", most, len(wasm))
	}
	if err := CheckWasm(wasm); err != nil {
		return err
	}
	digest := Digest(wasm)
	if !d.Policy.Module.Admits(digest) {
		return fmt.Errorf("want digest %s, got %s", d.Policy.Module.Digest, digest)
	}
	d.Module, d.ModuleDigest = wasm, digest
	return nil
}

// moduleFile finds the file that holds the module, unless it was chosen. choose is the
// field for that.
func moduleFile(chosen string, names []string, choose string) (string, error) {
	if chosen != "" {
		return chosen, nil
	}
	plain, gz := slices.Contains(names, ModuleFile), slices.Contains(names, ModuleFileGz)
	switch {
	case plain && gz:
		return "", fmt.Errorf("want %s or %s, got both; choose one by %s", ModuleFile, ModuleFileGz, choose)
	case plain:
		return ModuleFile, nil
	case gz:
		return ModuleFileGz, nil
	}
	return "", fmt.Errorf("want %s or %s, got %s", ModuleFile, ModuleFileGz, list(names))
}

// list names files for a message, odd names in quotes. It may change names.
func list(names []string) string {
	const most = 8
	for i, name := range names {
		if quoted := strconv.Quote(name); quoted != `"`+name+`"` {
			names[i] = quoted
		}
	}
	switch {
	case len(names) == 0:
		return "no files"
	case len(names) > most:
		return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), len(names)-most)
	}
	return strings.Join(names, ", ")
}

// Digest is "sha256:" and the hex SHA-256 of a module.
func Digest(module []byte) string {
	sum := sha256.Sum256(module)
	return "sha256:" + hex.EncodeToString(sum[:])
}

// CheckWasm catches what isn't a module at all, where the message can be
// clearer than the compiler's. It quotes nothing: a link may lead to a secret, and the error reaches pods' events.
func CheckWasm(data []byte) error {
	switch {
	case bytes.HasPrefix(data, []byte{0x1f, 0x8b}):
		return errors.New("want a wasm module, got gzip; name it with .gz at the end")
	case bytes.HasPrefix(data, []byte("AGFzbQ")):
		return errors.New("want a wasm module, got its base64 text")
	case bytes.HasPrefix(data, []byte("\x00asm\x0d\x00\x01\x00")):
		return errors.New("want a core wasm module, got a component")
	case bytes.HasPrefix(data, []byte("version https://git-lfs")):
		return errors.New("want a wasm module, got a pointer of Git LFS")
	case len(data) > 0 && utf8.Valid(data) && !bytes.ContainsRune(data, 0):
		return fmt.Errorf("want a wasm module, got %d bytes of text", len(data))
	case !bytes.HasPrefix(data, []byte("\x00asm\x01\x00\x00\x00")):
		return fmt.Errorf("want a wasm module, got %d bytes without its header", len(data))
	}
	return nil
}
