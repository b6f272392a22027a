// SPDX-License-Identifier: Apache-2.0

package main

import (
	"encoding/json"
	"maps"
	"slices"

	"github.com/opencontainers/go-digest"
	"github.com/opencontainers/image-spec/specs-go"
	v1 "github.com/opencontainers/image-spec/specs-go/v1"
)

// blobs are the parts of images.
type blobs map[digest.Digest][]byte

func (b blobs) add(mediaType string, content []byte) v1.Descriptor {
	d := digest.FromBytes(content)
	b[d] = content
	return v1.Descriptor{MediaType: mediaType, Digest: d, Size: int64(len(content))}
}

func (b blobs) addJSON(mediaType string, value any) (v1.Descriptor, error) {
	content, err := json.Marshal(value)
	return b.add(mediaType, content), err
}

// blobPath is where a layout has a blob.
func blobPath(d digest.Digest) string { return "blobs/sha256/" + d.Encoded() }

// platformImage is the scheduler's image for one platform: the executable and what belongs to
// it, on nothing else.
func (r *release) platformImage(all blobs, scheduler *binary) (v1.Descriptor, *v1.Manifest, error) {
	files, err := executables(scheduler)
	if err != nil {
		return v1.Descriptor{}, nil, err
	}
	// Without --berth-cache-dir, modules are compiled in /tmp.
	layer, err := tarball(append(files, file{name: "tmp/", mode: 0o1777}), r.time)
	if err != nil {
		return v1.Descriptor{}, nil, err
	}
	small, err := gzipped(layer)
	if err != nil {
		return v1.Descriptor{}, nil, err
	}
	platform := v1.Platform{OS: scheduler.os, Architecture: scheduler.arch}
	config, err := all.addJSON(v1.MediaTypeImageConfig, v1.Image{
		Created:  &r.time,
		Platform: platform,
		Config: v1.ImageConfig{
			User:         "65532:65532",
			ExposedPorts: map[string]struct{}{"10259/tcp": {}},
			Entrypoint:   []string{"/" + scheduler.file()},
			Labels:       r.labels(),
		},
		RootFS:  v1.RootFS{Type: "layers", DiffIDs: []digest.Digest{digest.FromBytes(layer)}},
		History: []v1.History{{Created: &r.time, CreatedBy: "make release"}},
	})
	if err != nil {
		return v1.Descriptor{}, nil, err
	}
	manifest := &v1.Manifest{
		SchemaVersion: 2,
		MediaType:     v1.MediaTypeImageManifest,
		Config:        config,
		Layers:        []v1.Descriptor{all.add(v1.MediaTypeImageLayerGzip, small)},
	}
	d, err := all.addJSON(v1.MediaTypeImageManifest, manifest)
	d.Platform = &platform
	return d, manifest, err
}

func (r *release) labels() map[string]string {
	return map[string]string{
		v1.AnnotationTitle:       "berth-scheduler",
		v1.AnnotationDescription: "kube-scheduler with policies as WebAssembly modules",
		v1.AnnotationVersion:     r.version,
		v1.AnnotationRevision:    r.commit,
		v1.AnnotationSource:      source,
		v1.AnnotationLicenses:    "Apache-2.0",
	}
}

// imageName is what the image is called in a registry.
func (r *release) imageName() string { return r.image + ":" + r.version }

// writeImages writes an archive for each platform, and one for all.
func (r *release) writeImages(schedulers []*binary) error {
	index, together := v1.Index{SchemaVersion: 2, MediaType: v1.MediaTypeImageIndex}, blobs{}
	for _, scheduler := range schedulers {
		one := blobs{}
		image, manifest, err := r.platformImage(one, scheduler)
		if err != nil {
			return err
		}
		index.Manifests = append(index.Manifests, image)
		maps.Copy(together, one)
		if err := r.writeImage("berth-scheduler-image-"+scheduler.os+"-"+scheduler.arch+".tar", one, image, manifest); err != nil {
			return err
		}
	}
	image, err := together.addJSON(v1.MediaTypeImageIndex, index)
	if err != nil {
		return err
	}
	return r.writeImage("berth-scheduler-image.tar", together, image, nil)
}

// writeImage writes an OCI layout as an archive. If a manifest is given, docker load
// reads the archive, too.
func (r *release) writeImage(name string, parts blobs, image v1.Descriptor, manifest *v1.Manifest) error {
	image.Annotations = map[string]string{
		v1.AnnotationRefName:       r.version,
		"io.containerd.image.name": r.imageName(), // what containerd calls it
	}
	documents := map[string]any{
		v1.ImageLayoutFile: v1.ImageLayout{Version: v1.ImageLayoutVersion},
		v1.ImageIndexFile: v1.Index{
			Versioned: specs.Versioned{SchemaVersion: 2}, MediaType: v1.MediaTypeImageIndex, Manifests: []v1.Descriptor{image},
		},
	}
	if manifest != nil {
		documents["manifest.json"] = []map[string]any{{
			"Config":   blobPath(manifest.Config.Digest),
			"RepoTags": []string{r.imageName()},
			"Layers":   []string{blobPath(manifest.Layers[0].Digest)},
		}}
	}
	files := []file{{name: "blobs/", mode: 0o755}, {name: "blobs/sha256/", mode: 0o755}}
	for _, d := range slices.Sorted(maps.Keys(parts)) {
		files = append(files, file{name: blobPath(d), mode: 0o644, content: parts[d]})
	}
	for _, name := range slices.Sorted(maps.Keys(documents)) {
		content, err := json.Marshal(documents[name])
		if err != nil {
			return err
		}
		files = append(files, file{name: name, mode: 0o644, content: content})
	}
	archive, err := tarball(files, r.time)
	if err != nil {
		return err
	}
	return r.writeFile(name, archive)
}
