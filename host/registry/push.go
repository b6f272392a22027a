// SPDX-License-Identifier: Apache-2.0

package registry

import (
	"bytes"
	"context"
	"encoding/json"
	"time"

	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
	"oras.land/oras-go/v2/content"
	"oras.land/oras-go/v2/registry/remote"
)

// Media types of the layout.
const (
	configType = "application/vnd.wasm.config.v0+json"
	wasmType   = "application/wasm"
)

// config is the config of the layout. A core module is for wasip1, also without WASI.
type config struct {
	Created      time.Time `json:"created"`
	Architecture string    `json:"architecture"`
	OS           string    `json:"os"`
	LayerDigests []string  `json:"layerDigests"`
}

// Push stores a module under a reference, whose tag moves there if it has one. It
// returns the reference with the digest. The annotations are the manifest's.
func (c *Client) Push(ctx context.Context, ref string, wasm []byte, annotations map[string]string) (string, error) {
	repo, err := c.repository(ctx, ref)
	if err != nil {
		return "", err
	}
	layer := content.NewDescriptorFromBytes(wasmType, wasm)
	layer.Annotations = map[string]string{ocispec.AnnotationTitle: "policy.wasm"} // the name that oras gives the file
	// The time is the same for all, and so is the digest.
	settings, err := json.Marshal(config{time.Unix(0, 0).UTC(), "wasm", "wasip1", []string{layer.Digest.String()}})
	if err != nil {
		return "", err
	}
	manifest := ocispec.Manifest{
		SchemaVersion: 2,
		MediaType:     ocispec.MediaTypeImageManifest,
		Config:        content.NewDescriptorFromBytes(configType, settings),
		Layers:        []ocispec.Descriptor{layer},
		Annotations:   annotations,
	}
	text, err := json.Marshal(manifest)
	if err != nil {
		return "", err
	}
	for _, blob := range []struct {
		is   ocispec.Descriptor
		data []byte
	}{{manifest.Config, settings}, {layer, wasm}} {
		if err := pushBlob(ctx, repo, blob.is, blob.data); err != nil {
			return "", problem(repo, err)
		}
	}
	is := content.NewDescriptorFromBytes(manifest.MediaType, text)
	tag := repo.Reference.Reference
	if tag == "" {
		tag = is.Digest.String()
	}
	if err := repo.PushReference(ctx, is, bytes.NewReader(text), tag); err != nil {
		return "", problem(repo, err)
	}
	return pinned(ref, is.Digest.String()), nil
}

func pushBlob(ctx context.Context, repo *remote.Repository, is ocispec.Descriptor, data []byte) error {
	there, err := repo.Blobs().Exists(ctx, is)
	if there || err != nil {
		return err
	}
	return repo.Blobs().Push(ctx, is, bytes.NewReader(data))
}
