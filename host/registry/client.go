// SPDX-License-Identifier: Apache-2.0

package registry

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"

	"github.com/distribution/reference"
	oras "oras.land/oras-go/v2/registry"
	"oras.land/oras-go/v2/registry/remote"
	"oras.land/oras-go/v2/registry/remote/auth"
)

// Client reaches registries. It may be used by any number of goroutines.
type Client struct {
	// Credential gives the user and the password for a registry, by its host and port. Nil
	// has none.
	Credential auth.CredentialFunc
	// PlainHTTP are the registries that are reached without TLS, as they are written in
	// references. One on this machine always is.
	PlainHTTP []string
	// Guard is for registries that others choose: they can't send the client to addresses
	// that only this machine reaches, and have to answer soon.
	Guard bool
}

// repository is where a reference leads. What comes back of ref is a tag, a digest or
// empty.
func (c *Client) repository(ctx context.Context, ref string) (*remote.Repository, error) {
	named, err := reference.ParseNamed(ref)
	if err != nil {
		return nil, fmt.Errorf("want HOST/REPOSITORY:TAG or HOST/REPOSITORY@sha256:DIGEST, got %q", ref)
	}
	at := oras.Reference{Registry: reference.Domain(named), Repository: reference.Path(named)}
	if tagged, ok := named.(reference.Tagged); ok {
		at.Reference = tagged.Tag()
	}
	if digested, ok := named.(reference.Digested); ok {
		at.Reference = digested.Digest().String()
	}
	client := http.DefaultClient
	if c.Guard {
		client = guarded(ctx, at.Registry)
	}
	return &remote.Repository{
		Reference:        at,
		PlainHTTP:        slices.Contains(c.PlainHTTP, at.Registry) || isLocal(at.Registry),
		MaxMetadataBytes: maxManifest,
		Client:           &auth.Client{Client: client, Credential: c.Credential, Cache: auth.NewCache(), Header: http.Header{"User-Agent": {"berth"}}},
	}, nil
}

// isLocal says whether a registry is on this machine, which has no certificate for that
// name.
func isLocal(registry string) bool {
	host, _, err := net.SplitHostPort(registry)
	if err != nil {
		host = strings.Trim(registry, "[]")
	}
	ip := net.ParseIP(host)
	return host == "localhost" || ip != nil && ip.IsLoopback()
}

// pinned is a reference with a digest. The tag stays, for people.
func pinned(ref, digest string) string {
	ref, _, _ = strings.Cut(ref, "@")
	return ref + "@" + digest
}

// Repository is a reference without its tag and its digest.
func Repository(ref string) string {
	ref, _, _ = strings.Cut(ref, "@")
	if tag := strings.LastIndexByte(ref, ':'); tag > strings.LastIndexByte(ref, '/') {
		ref = ref[:tag]
	}
	return ref
}
