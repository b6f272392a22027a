// SPDX-License-Identifier: Apache-2.0

package registry

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"path"
	"strings"

	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
)

// ContentError says why an image can't be used, whatever its registry does next.
type ContentError string

func (e ContentError) Error() string { return string(e) }

// chooseManifest is the image of an index. Tools that build for several platforms make
// one, also for a module, which is the same on all. Attestations are beside it, for the
// platform "unknown".
func chooseManifest(index ocispec.Index) (ocispec.Descriptor, error) {
	var chosen *ocispec.Descriptor
	for i := range index.Manifests {
		one := &index.Manifests[i]
		switch p := one.Platform; {
		case one.Digest.Validate() != nil: // it would be taken for a tag, which can be moved
			return *one, ContentError(fmt.Sprintf("want digests in the index, got %.100q", one.Digest))
		case p != nil && p.Architecture == "unknown":
		case p != nil && p.Architecture == "wasm":
			return *one, nil
		case chosen == nil:
			chosen = one
		}
	}
	if chosen == nil {
		return ocispec.Descriptor{}, ContentError("want an image in the index, got none")
	}
	return *chosen, nil
}

// chooseLayer is the layer with the module: the only one of a WebAssembly type, or the
// only one of all.
func chooseLayer(m ocispec.Manifest) (ocispec.Descriptor, error) {
	var modules []ocispec.Descriptor
	for _, layer := range m.Layers {
		if isWasm(layer.MediaType) {
			modules = append(modules, layer)
		}
	}
	switch {
	case len(modules) == 1:
		return modules[0], nil
	case len(modules) > 1:
		return ocispec.Descriptor{}, ContentError(fmt.Sprintf("want one module, got %d", len(modules)))
	case len(m.Layers) != 1:
		return ocispec.Descriptor{}, ContentError(fmt.Sprintf("want a module, or an image with one layer, got %d layers", len(m.Layers)))
	}
	layer := m.Layers[0]
	if t := layer.MediaType; !strings.HasSuffix(t, "tar") && !strings.HasSuffix(t, "gzip") {
		return layer, ContentError(fmt.Sprintf("want a layer of type %s, tar or tar+gzip, got %.100q", wasmType, t))
	}
	return layer, nil
}

// isWasm says whether a layer is a module as it is. Kubewarden's type, and older ones,
// end so.
func isWasm(mediaType string) bool {
	return mediaType == wasmType || strings.HasSuffix(mediaType, "+wasm")
}

// unpack is the module in a layer.
func unpack(mediaType string, data []byte, most int) ([]byte, error) {
	if isWasm(mediaType) {
		return data, nil
	}
	var r io.Reader = bytes.NewReader(data)
	if bytes.HasPrefix(data, []byte{0x1f, 0x8b}) {
		z, err := gzip.NewReader(r)
		if err != nil {
			return nil, ContentError("layer: " + err.Error())
		}
		r = z
	}
	const heads = 64 << 10 // of the archive's entries
	archive := tar.NewReader(io.LimitReader(r, int64(most)+heads))
	var wasm []byte
	modules := 0
	for {
		file, err := archive.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err == nil && file.Typeflag == tar.TypeReg && path.Ext(file.Name) == ".wasm" {
			if modules++; file.Size > int64(most) { // the reader makes up the holes of a sparse file
				err = fmt.Errorf("got a file of %d", file.Size)
			} else if modules == 1 {
				wasm, err = io.ReadAll(archive)
			}
		}
		if err != nil {
			return nil, ContentError(fmt.Sprintf("layer: want an archive of at most %d bytes: %v", most, err))
		}
	}
	if modules != 1 {
		return nil, ContentError(fmt.Sprintf("want one file *.wasm in the image, got %d", modules))
	}
	return wasm, nil
}
