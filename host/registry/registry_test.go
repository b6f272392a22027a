// SPDX-License-Identifier: Apache-2.0

package registry

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
	"oras.land/oras-go/v2/content"
	"oras.land/oras-go/v2/registry/remote/auth"

	fake "github.com/berth-scheduler/berth/test/lab/registry"
)

const most = 1 << 20 // bytes of a module in these tests

var module = []byte("\x00asm\x01\x00\x00\x00module")

// serve starts a registry, and returns its host.
func serve(t *testing.T, r *fake.Registry) string {
	t.Helper()
	server := httptest.NewServer(r)
	t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

func push(t *testing.T, ref string, wasm []byte) string {
	t.Helper()
	digested, err := (&Client{}).Push(t.Context(), ref, wasm, nil)
	if err != nil {
		t.Fatal(err)
	}
	return digested
}

func TestPushAndPull(t *testing.T) {
	r := &fake.Registry{User: "u", Password: "p"}
	host := serve(t, r)
	c := &Client{Credential: auth.StaticCredential(host, auth.Credential{Username: "u", Password: "p"})}
	ref := host + "/team/pools:v1"
	digested, err := c.Push(t.Context(), ref, module, map[string]string{ocispec.AnnotationVersion: "v1"})
	if err != nil {
		t.Fatal(err)
	}
	if !strings.HasPrefix(digested, ref+"@sha256:") {
		t.Errorf("want %s with its digest, got %s", ref, digested)
	}
	if again, err := c.Push(t.Context(), ref, module, map[string]string{ocispec.AnnotationVersion: "v1"}); again != digested || err != nil {
		t.Errorf("want %s again, got %s, %v", digested, again, err)
	}
	for _, ref := range []string{ref, digested, strings.Replace(digested, ":v1@", "@", 1)} {
		wasm, got, err := c.Pull(t.Context(), ref, most)
		if err != nil || !bytes.Equal(wasm, module) || !strings.HasSuffix(got, digested[strings.Index(digested, "@"):]) {
			t.Errorf("%s: want the module, got %q of %s, %v", ref, wasm, got, err)
		}
	}
	if _, _, err := (&Client{}).Pull(t.Context(), ref, most); err == nil || !strings.Contains(err.Error(), "wants a user and a password for team/pools, got none") {
		t.Errorf("without credentials: got %v", err)
	}
	c.Credential = auth.StaticCredential(host, auth.Credential{Username: "u", Password: "other"})
	if _, _, err := c.Pull(t.Context(), ref, most); err == nil || !strings.Contains(err.Error(), "refuses access to team/pools (status 401)") {
		t.Errorf("with another password: got %v", err)
	}
}

// The layout is what others expect, byte by byte.
func TestLayout(t *testing.T) {
	r := &fake.Registry{}
	host := serve(t, r)
	digested := push(t, host+"/p", module)
	get := func(path string) string {
		t.Helper()
		w := httptest.NewRecorder()
		r.ServeHTTP(w, httptest.NewRequest(http.MethodGet, path, nil))
		return w.Body.String()
	}
	_, digest, _ := strings.Cut(digested, "@")
	manifest := get("/v2/p/manifests/" + digest)
	var m ocispec.Manifest
	if err := json.Unmarshal([]byte(manifest), &m); err != nil {
		t.Fatal(err)
	}
	want := `{"schemaVersion":2,"mediaType":"application/vnd.oci.image.manifest.v1+json",` +
		`"config":{"mediaType":"application/vnd.wasm.config.v0+json","digest":"` + m.Config.Digest.String() + `","size":161},` +
		`"layers":[{"mediaType":"application/wasm","digest":"` + content.NewDescriptorFromBytes("", module).Digest.String() + `","size":14,` +
		`"annotations":{"org.opencontainers.image.title":"policy.wasm"}}]}`
	if diff := cmp.Diff(want, manifest); diff != "" {
		t.Errorf("manifest (-want +got):\n%s", diff)
	}
	want = `{"created":"1970-01-01T00:00:00Z","architecture":"wasm","os":"wasip1","layerDigests":["` + m.Layers[0].Digest.String() + `"]}`
	if diff := cmp.Diff(want, get("/v2/p/blobs/"+m.Config.Digest.String())); diff != "" {
		t.Errorf("config (-want +got):\n%s", diff)
	}
}

// image stores an image of others' making, and returns its digest.
func image(t *testing.T, host, mediaType string, m any, blobs ...[]byte) ocispec.Descriptor {
	t.Helper()
	repo, err := (&Client{}).repository(t.Context(), host+"/other")
	if err != nil {
		t.Fatal(err)
	}
	for _, blob := range blobs {
		if err := pushBlob(t.Context(), repo, content.NewDescriptorFromBytes("", blob), blob); err != nil {
			t.Fatal(err)
		}
	}
	text, err := json.Marshal(m)
	if err != nil {
		t.Fatal(err)
	}
	is := content.NewDescriptorFromBytes(mediaType, text)
	if err := repo.Push(t.Context(), is, bytes.NewReader(text)); err != nil {
		t.Fatal(err)
	}
	return is
}

func layers(types []string, blobs [][]byte) ocispec.Manifest {
	m := ocispec.Manifest{SchemaVersion: 2, MediaType: ocispec.MediaTypeImageManifest, Config: content.NewDescriptorFromBytes("application/vnd.oci.image.config.v1+json", []byte("{}"))}
	for i, t := range types {
		m.Layers = append(m.Layers, content.NewDescriptorFromBytes(t, blobs[i]))
	}
	return m
}

// archive is a tar of files with the same content.
func archive(t *testing.T, data []byte, names ...string) []byte {
	t.Helper()
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	for _, name := range names {
		err := w.WriteHeader(&tar.Header{Name: name, Typeflag: tar.TypeReg, Size: int64(len(data))})
		if _, err2 := w.Write(data); err != nil || err2 != nil {
			t.Fatal(err, err2)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

func zip(t *testing.T, data []byte) []byte {
	t.Helper()
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	_, err := w.Write(data)
	if err := errors.Join(err, w.Close()); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// sparse is an archive with one file that is a hole of so many bytes.
func sparse(t *testing.T, size int) []byte {
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	// Go's writer drops these records under their own names. They have no checksum.
	err := w.WriteHeader(&tar.Header{Name: "p.wasm", Format: tar.FormatPAX, PAXRecords: map[string]string{
		"XXX.sparse.major": "0", "XXX.sparse.minor": "1", "XXX.sparse.size": fmt.Sprint(size), "XXX.sparse.numblocks": "1", "XXX.sparse.map": "0,0",
	}})
	if err := errors.Join(err, w.Close()); err != nil {
		t.Fatal(err)
	}
	return bytes.ReplaceAll(b.Bytes(), []byte("XXX.sparse"), []byte("GNU.sparse"))
}

// The digest of an index pins the module: the index can't lead to a tag.
func TestIndexNamesTag(t *testing.T) {
	host := serve(t, &fake.Registry{})
	push(t, host+"/other:moving", module)
	index := image(t, host, ocispec.MediaTypeImageIndex, ocispec.Index{SchemaVersion: 2, MediaType: ocispec.MediaTypeImageIndex,
		Manifests: []ocispec.Descriptor{{MediaType: ocispec.MediaTypeImageManifest, Digest: "moving"}}})
	_, _, err := (&Client{}).Pull(t.Context(), host+"/other@"+index.Digest.String(), most)
	if want := ContentError(`want digests in the index, got "moving"`); !errors.Is(err, want) {
		t.Errorf("want %q, got %v", want, err)
	}
}

// Nor can a registry choose whether a manifest is an index or an image.
func TestIndexWithLayers(t *testing.T) {
	host := serve(t, &fake.Registry{})
	inner := image(t, host, ocispec.MediaTypeImageManifest, layers([]string{"application/wasm"}, [][]byte{module}), []byte("{}"), module)
	both := image(t, host, ocispec.MediaTypeImageIndex, map[string]any{
		"schemaVersion": 2, "manifests": []ocispec.Descriptor{inner},
		"layers": layers([]string{"application/wasm"}, [][]byte{[]byte("another module")}).Layers,
	})
	_, _, err := (&Client{}).Pull(t.Context(), host+"/other@"+both.Digest.String(), most)
	if want := ContentError("want an index or an image, got a manifest that is both"); !errors.Is(err, want) {
		t.Errorf("want %q, got %v", want, err)
	}
}

func TestPullLayouts(t *testing.T) {
	const gz, docker = ocispec.MediaTypeImageLayerGzip, "application/vnd.docker.image.rootfs.diff.tar.gzip"
	one := archive(t, module, "etc/motd", "plugin.wasm")
	for _, test := range []struct {
		name    string
		types   []string
		blobs   [][]byte
		wantErr string
	}{
		{"the CNCF's", []string{wasmType}, [][]byte{module}, ""},
		{"Kubewarden's", []string{"application/vnd.wasm.content.layer.v1+wasm"}, [][]byte{module}, ""},
		{"a module and something else", []string{"text/plain", wasmType}, [][]byte{[]byte("read me"), module}, ""},
		{"an image", []string{ocispec.MediaTypeImageLayer}, [][]byte{one}, ""},
		{"an image, gzipped", []string{gz}, [][]byte{zip(t, one)}, ""},
		{"Docker's", []string{docker}, [][]byte{zip(t, one)}, ""},

		{"two modules", []string{wasmType, wasmType}, [][]byte{module, module}, "want one module, got 2"},
		{"no layer", nil, nil, "want a module, or an image with one layer, got 0 layers"},
		{"an image of an application", []string{gz, gz}, [][]byte{one, one}, "want a module, or an image with one layer, got 2 layers"},
		{"an image without a module", []string{gz}, [][]byte{zip(t, archive(t, nil, "bin/sh"))}, "want one file *.wasm in the image, got 0"},
		{"an image with two", []string{gz}, [][]byte{zip(t, archive(t, module, "a.wasm", "b.wasm"))}, "want one file *.wasm in the image, got 2"},
		{"zstd", []string{ocispec.MediaTypeImageLayerZstd}, [][]byte{one}, "want a layer of type application/wasm, tar or tar+gzip, got "},
		{"not an archive", []string{gz}, [][]byte{zip(t, bytes.Repeat([]byte("x"), 1024))}, "layer: want an archive"},
		{"a module that is too large", []string{wasmType}, [][]byte{make([]byte, most+1)}, "want a module of at most 1048576 bytes, got a layer of 1048577"},
		{"a sparse bomb", []string{gz}, [][]byte{zip(t, sparse(t, 256*most))}, "layer: want an archive of at most 1048576 bytes: got a file of 268435456"},
		{"a bomb", []string{gz}, [][]byte{zip(t, archive(t, make([]byte, 2*most), "plugin.wasm"))}, "layer: want an archive of at most 1048576 bytes"},
	} {
		t.Run(test.name, func(t *testing.T) {
			host := serve(t, &fake.Registry{})
			is := image(t, host, ocispec.MediaTypeImageManifest, layers(test.types, test.blobs), test.blobs...)
			check := func(ref string) {
				t.Helper()
				wasm, digested, err := (&Client{}).Pull(t.Context(), ref, most)
				switch {
				case test.wantErr != "":
					if !errors.As(err, new(ContentError)) || !strings.Contains(err.Error(), test.wantErr) {
						t.Errorf("want a ContentError %q, got %v", test.wantErr, err)
					}
				case err != nil || !bytes.Equal(wasm, module) || digested != ref:
					t.Errorf("want the module of %s, got %q of %s, %v", ref, wasm, digested, err)
				}
			}
			check(fmt.Sprintf("%s/other@%s", host, is.Digest))

			// What docker buildx makes: an index with the image and an attestation.
			attestation := image(t, host, ocispec.MediaTypeImageManifest, layers([]string{"application/vnd.in-toto+json"}, [][]byte{[]byte("{}")}), []byte("{}"))
			attestation.Platform = &ocispec.Platform{Architecture: "unknown", OS: "unknown"}
			is.Platform = &ocispec.Platform{Architecture: "amd64", OS: "linux"}
			index := image(t, host, ocispec.MediaTypeImageIndex, ocispec.Index{SchemaVersion: 2, MediaType: ocispec.MediaTypeImageIndex, Manifests: []ocispec.Descriptor{attestation, is}})
			check(fmt.Sprintf("%s/other@%s", host, index.Digest))
		})
	}
}

// A manifest can't have another path of the registry requested.
func TestLayerDigest(t *testing.T) {
	host := serve(t, &fake.Registry{})
	m := layers([]string{wasmType}, [][]byte{module})
	m.Layers[0].Digest = "../../../secret/blobs/" + m.Layers[0].Digest
	is := image(t, host, ocispec.MediaTypeImageManifest, m)
	_, _, err := (&Client{}).Pull(t.Context(), fmt.Sprintf("%s/other@%s", host, is.Digest), most)
	if !errors.As(err, new(ContentError)) || !strings.Contains(err.Error(), "want the digest of a layer") {
		t.Errorf("want the digest refused, got %v", err)
	}
}

func TestReferences(t *testing.T) {
	for _, ref := range []string{"", "pools", "team/pools:v1", "Registry.example.com/Pools:v1", "registry.example.com/pools@sha256:12", "https://registry.example.com/pools:v1"} {
		if _, _, err := (&Client{}).Pull(t.Context(), ref, most); err == nil || !strings.Contains(err.Error(), "want HOST/REPOSITORY:TAG") {
			t.Errorf("%q: want it refused, got %v", ref, err)
		}
	}
	if _, _, err := (&Client{}).Pull(t.Context(), "localhost/pools", most); err == nil || !strings.Contains(err.Error(), "want a tag or a digest") {
		t.Errorf("want a reference without both refused, got %v", err)
	}
	for host, local := range map[string]bool{"localhost": true, "localhost:5000": true, "127.0.0.1:5000": true, "[::1]:5000": true, "[::1]": true, "registry.example.com": false, "10.0.0.1:5000": false} {
		if isLocal(host) != local {
			t.Errorf("%s: want local %t, got %t", host, local, !local)
		}
	}
}

// A registry that lies is found out, whatever it lies about.
func TestLies(t *testing.T) {
	other := append([]byte("\x00asm\x01\x00\x00\x00"), "MODULE"...)
	is := content.NewDescriptorFromBytes(wasmType, module).Digest.String()
	for _, test := range []struct {
		name string
		// instead answers requests for the blob, or with manifest for the manifest.
		instead  http.HandlerFunc
		manifest bool
		want     string
	}{
		{"a flipped byte", func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(other) }, false, "sent other bytes than the digest names"},
		{"a flipped byte, and the right digest in the header", func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Docker-Content-Digest", is)
			_, _ = w.Write(other)
		}, false, "sent other bytes than the digest names"},
		{"fewer bytes", func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(module[:9]) }, false, "mismatch Content-Length"},
		{"no end", func(w http.ResponseWriter, _ *http.Request) {
			w.(http.Flusher).Flush() // no length
			for {
				if _, err := w.Write(make([]byte, 64<<10)); err != nil {
					return
				}
			}
		}, false, "sent other bytes than the digest names"},
		{"another manifest", func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Type", ocispec.MediaTypeImageManifest)
			w.Header().Set("Docker-Content-Digest", r.URL.Path[strings.LastIndexByte(r.URL.Path, '/')+1:])
			_, _ = w.Write([]byte("{}"))
		}, true, "sent other bytes than the digest names"},
		{"a large manifest", func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Docker-Content-Digest", r.URL.Path[strings.LastIndexByte(r.URL.Path, '/')+1:])
			w.Header().Set("Content-Type", ocispec.MediaTypeImageManifest)
			w.Header().Set("Content-Length", fmt.Sprint(maxManifest+1))
		}, true, "want a manifest of at most 131072 bytes, got 131073"},
		{"a long header", func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Docker-Content-Digest", strings.Repeat("x", 1<<20))
			_, _ = w.Write(module)
		}, false, "xxx..."},
		{"an error with a secret", func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(http.StatusInternalServerError)
			_, _ = w.Write([]byte(`{"errors":[{"code":"UNKNOWN","message":"secret"}]}`))
		}, false, "want success, got status 500"},
		{"storage that fails", func(w http.ResponseWriter, r *http.Request) {
			if !r.URL.Query().Has("signature") {
				http.Redirect(w, r, r.URL.Path+"?signature=secret", http.StatusTemporaryRedirect)
			}
		}, false, "mismatch Content-Length"},
	} {
		t.Run(test.name, func(t *testing.T) {
			r := &fake.Registry{}
			host := serve(t, r)
			ref := push(t, host+"/p", module)
			r.Instead = func(w http.ResponseWriter, r *http.Request) bool {
				if test.manifest != strings.Contains(r.URL.Path, "/manifests/") {
					return false
				}
				test.instead(w, r)
				return true
			}
			_, _, err := (&Client{}).Pull(t.Context(), ref, most)
			if err == nil || !strings.Contains(err.Error(), test.want) || strings.Contains(err.Error(), "secret") || strings.Contains(err.Error(), "\n") {
				t.Errorf("want %q, got %v", test.want, err)
			}
		})
	}
}

func TestSlow(t *testing.T) {
	r := &fake.Registry{}
	host := serve(t, r)
	ref := push(t, host+"/p", module)
	r.Instead = func(_ http.ResponseWriter, r *http.Request) bool {
		<-r.Context().Done()
		return true
	}
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
	defer cancel()
	if _, _, err := (&Client{}).Pull(ctx, ref, most); !errors.Is(err, context.DeadlineExceeded) || err.Error() != host+" took too long: context deadline exceeded" {
		t.Errorf("want the deadline, got %v", err)
	}
}

// A registry can send its clients elsewhere, but a guarded one not into the machine.
func TestGuard(t *testing.T) {
	storage := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(module) }))
	defer storage.Close()
	r := &fake.Registry{}
	host := serve(t, r)
	ref := push(t, host+"/p", module)
	if _, _, err := (&Client{Guard: true}).Pull(t.Context(), ref, most); err != nil {
		t.Errorf("want the registry itself reached, got %v", err)
	}
	r.Instead = func(w http.ResponseWriter, r *http.Request) bool {
		if !strings.Contains(r.URL.Path, "/blobs/") {
			return false
		}
		http.Redirect(w, r, storage.URL, http.StatusTemporaryRedirect)
		return true
	}
	if wasm, _, err := (&Client{}).Pull(t.Context(), ref, most); err != nil || !bytes.Equal(wasm, module) {
		t.Errorf("want the module from the storage, got %q, %v", wasm, err)
	}
	if _, _, err := (&Client{Guard: true}).Pull(t.Context(), ref, most); err == nil || !strings.Contains(err.Error(), "want no redirect to 127.0.0.1") {
		t.Errorf("want the redirect refused, got %v", err)
	}
	for address, allowed := range map[string]bool{"10.0.0.1:443": true, "[2001:db8::1]:443": true, "169.254.169.254:80": false, "[::1]:80": false, "[::ffff:127.0.0.1]:80": false, "[fe80::1%eth0]:80": false} {
		if err := checkAddress("tcp", address, nil); (err == nil) != allowed {
			t.Errorf("%s: want allowed %t, got %v", address, allowed, err)
		}
	}
	for name, allowed := range map[string]bool{"localhost": true, "LOCALHOST": false} { // the second is any name that leads here
		at := strings.Replace(storage.Listener.Addr().String(), "127.0.0.1", name, 1)
		response, err := guarded(t.Context(), at).Get("http://" + at)
		if err == nil {
			response.Body.Close()
		}
		if (err == nil) != allowed || err != nil && !strings.Contains(err.Error(), "name it by its address") {
			t.Errorf("%s: want allowed %t, got %v", name, allowed, err)
		}
	}
}

// The headers of a response take many times their size in memory.
func TestHeadersBounded(t *testing.T) {
	r := &fake.Registry{}
	ref := push(t, serve(t, r)+"/p", module)
	for size, refused := range map[int]bool{headerBytes / 2: false, 2 * headerBytes: true} {
		r.Instead = func(w http.ResponseWriter, _ *http.Request) bool {
			w.Header().Set("Padding", strings.Repeat("x", size))
			return false
		}
		if _, _, err := (&Client{Guard: true}).Pull(t.Context(), ref, most); (err != nil) != refused {
			t.Errorf("%d bytes: want it refused: %t, got %v", size, refused, err)
		}
	}
}

// A registry keeps no connection beyond the pull.
func TestConnectionsEndWithPull(t *testing.T) {
	closed := make(chan struct{}, 1)
	s := httptest.NewUnstartedServer(http.NotFoundHandler())
	s.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		if state == http.StateClosed {
			closed <- struct{}{}
		}
	}
	s.Start()
	defer s.Close()
	if _, _, err := (&Client{Guard: true}).Pull(t.Context(), s.Listener.Addr().String()+"/p:1", most); err == nil {
		t.Fatal("want an error, got none")
	}
	select {
	case <-closed:
	case <-time.After(answerTime * 2 / 3): // after which an idle one would end by itself
		t.Error("want the connection closed, got it open")
	}
}
