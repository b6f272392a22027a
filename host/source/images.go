// SPDX-License-Identifier: Apache-2.0

package source

import (
	"context"
	"errors"
	"fmt"
	"strings"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/kubernetes/pkg/credentialprovider/secrets"
	"oras.land/oras-go/v2/registry/remote/auth"

	"github.com/berth-scheduler/berth/host/policy"
	"github.com/berth-scheduler/berth/host/registry"
)

// Images fetches modules from registries: those that spec.module.image names.
type Images struct {
	// Client reads the pull secret.
	Client kubernetes.Interface
	// Namespace and PullSecret name a Secret like those for the images of pods. It is read
	// for each fetch, so that a new password needs no restart. Without a name there is none.
	Namespace, PullSecret string
	// PlainHTTP are the registries without TLS.
	PlainHTTP []string
}

var _ Fetcher = (*Images)(nil)

// Fetch implements Fetcher.
func (s *Images) Fetch(ctx context.Context, p *policy.Policy) ([]byte, error) {
	c := registry.Client{PlainHTTP: s.PlainHTTP, Guard: true}
	if s.PullSecret != "" {
		credential, err := s.credential(ctx, p.Module.Image)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", ErrUnread, err)
		}
		c.Credential = credential
	}
	wasm, _, err := c.Pull(ctx, p.Module.Image, int(p.Limits.Module))
	switch {
	case errors.As(err, new(registry.ContentError)):
		return nil, fmt.Errorf("%s: %w", p.Module.Image, err)
	case err != nil:
		return nil, fmt.Errorf("%w: %w", ErrUnread, err)
	}
	return wasm, nil
}

// credential finds the credentials for an image by the kubelet's rules.
func (s *Images) credential(ctx context.Context, image string) (auth.CredentialFunc, error) {
	secret, err := s.Client.CoreV1().Secrets(s.Namespace).Get(ctx, s.PullSecret, metav1.GetOptions{})
	switch {
	case apierrors.IsForbidden(err):
		return nil, fmt.Errorf("pull secret: want the scheduler allowed to get secret/%s in namespace %s: apply config/pull-secret.yaml", s.PullSecret, s.Namespace)
	case err != nil:
		return nil, fmt.Errorf("pull secret: %w", err)
	}
	keys, err := secrets.MakeDockerKeyring([]v1.Secret{*secret}, nil)
	if err != nil || keys == nil {
		return nil, fmt.Errorf("pull secret: want secret/%s of type %s, as kubectl create secret docker-registry makes it, got type %s", s.PullSecret, v1.SecretTypeDockerConfigJson, secret.Type)
	}
	host, path, _ := strings.Cut(registry.Repository(image), "/")
	if !strings.ContainsAny(host, ".:") { // the kubelet would take it for a user of Docker Hub, and hand out Docker Hub's credentials
		host += ":"
	}
	found, _ := keys.Lookup(host + "/" + path)
	if len(found) == 0 {
		return nil, nil
	}
	c := auth.Credential{Username: found[0].Username, Password: found[0].Password, RefreshToken: found[0].IdentityToken, AccessToken: found[0].RegistryToken}
	return func(context.Context, string) (auth.Credential, error) { return c, nil }, nil
}
