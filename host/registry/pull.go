// SPDX-License-Identifier: Apache-2.0

package registry

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"

	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
	"oras.land/oras-go/v2/content"
	"oras.land/oras-go/v2/registry/remote"
)

// maxManifest bounds a manifest, in bytes. Those of modules have about 500.
// Parsing can take 200 times as much memory.
const maxManifest = 1 << 17

// Media types of manifests that list manifests, and of those that list layers.
var (
	indexTypes = []string{ocispec.MediaTypeImageIndex, "application/vnd.docker.distribution.manifest.list.v2+json"}
	imageTypes = []string{ocispec.MediaTypeImageManifest, "application/vnd.docker.distribution.manifest.v2+json"}
)

// Pull gets the module of an image, which has at most so many bytes. The reference names
// a tag or a digest; the one that it returns has the digest. The error is a
// [ContentError] if the registry isn't at fault.
func (c *Client) Pull(ctx context.Context, ref string, most int) (wasm []byte, digested string, err error) {
	ctx, done := context.WithCancel(ctx)
	defer done()
	repo, err := c.repository(ctx, ref)
	if err != nil {
		return nil, "", err
	}
	if repo.Reference.Reference == "" {
		return nil, "", fmt.Errorf("want a tag or a digest after the repository, got %q", ref)
	}
	failed := func(err error) error { return problem(repo, cmp.Or(ctx.Err(), err)) } // its end also closes connections
	top, manifest, err := pullManifest(ctx, repo, repo.Reference.Reference)
	if err != nil {
		return nil, "", failed(err)
	}
	layer, err := chooseLayer(manifest)
	if err != nil {
		return nil, "", err
	}
	if layer.Digest.Validate() != nil { // it becomes a part of a URL
		return nil, "", ContentError(fmt.Sprintf("want the digest of a layer, got %.100q", layer.Digest))
	}
	if layer.Size > int64(most) {
		return nil, "", ContentError(fmt.Sprintf("want a module of at most %d bytes, got a layer of %d", most, layer.Size))
	}
	body, err := repo.Blobs().Fetch(ctx, layer)
	if err != nil {
		return nil, "", failed(err)
	}
	defer func() { _ = body.Close() }() // it was read only
	data, err := content.ReadAll(body, layer)
	if err != nil {
		return nil, "", failed(err)
	}
	wasm, err = unpack(layer.MediaType, data, most)
	return wasm, pinned(ref, top.Digest.String()), err
}

// pullManifest gets the manifest of an image, and what a tag or a digest names: the
// same, or an index that leads to it.
func pullManifest(ctx context.Context, repo *remote.Repository, name string) (top ocispec.Descriptor, m ocispec.Manifest, err error) {
	top, text, err := pullText(ctx, repo, name)
	if err != nil {
		return top, m, err
	}
	is := top
	if slices.Contains(indexTypes, is.MediaType) {
		var index struct {
			ocispec.Index
			Layers []json.RawMessage `json:"layers"`
		}
		if err := json.Unmarshal(text, &index); err != nil {
			return top, m, ContentError("want an index in JSON, got something else")
		}
		if len(index.Layers) > 0 { // the type is from a header, so the registry could choose between two modules for one digest
			return top, m, ContentError("want an index or an image, got a manifest that is both")
		}
		one, err := chooseManifest(index.Index)
		if err != nil {
			return top, m, err
		}
		if is, text, err = pullText(ctx, repo, one.Digest.String()); err != nil {
			return top, m, err
		}
	}
	if !slices.Contains(imageTypes, is.MediaType) {
		return top, m, ContentError(fmt.Sprintf("want the manifest of an image, got %.100q", is.MediaType))
	}
	if err := json.Unmarshal(text, &m); err != nil {
		return top, m, ContentError("want a manifest in JSON, got something else")
	}
	return top, m, nil
}

// pullText gets a manifest of any kind, and checks its digest.
func pullText(ctx context.Context, repo *remote.Repository, name string) (ocispec.Descriptor, []byte, error) {
	is, body, err := repo.FetchReference(ctx, name)
	if err != nil {
		return is, nil, err
	}
	defer func() { _ = body.Close() }() // it was read only
	if is.Size > maxManifest {
		return is, nil, ContentError(fmt.Sprintf("want a manifest of at most %d bytes, got %d", maxManifest, is.Size))
	}
	text, err := content.ReadAll(body, is)
	return is, text, err
}
