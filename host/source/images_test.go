// SPDX-License-Identifier: Apache-2.0

package source

import (
	"errors"
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"
	"oras.land/oras-go/v2/registry/remote/auth"

	"github.com/berth-scheduler/berth/host/policy"
	"github.com/berth-scheduler/berth/host/registry"
	labregistry "github.com/berth-scheduler/berth/test/lab/registry"
)

func TestDockerHubCredentials(t *testing.T) {
	images := &Images{Namespace: "ns", PullSecret: "s", Client: fake.NewClientset(&v1.Secret{
		Namespace: "ns", Name: "s", Type: v1.SecretTypeDockerConfigJson,
		Data: map[string][]byte{v1.DockerConfigJsonKey: []byte(`{"auths": {"https://index.docker.io/v1/": {"password": "hub"}, "named": {"password": "own"}}}`)},
	})}
	for host, want := range map[string]string{"docker.io": "hub", "named": "own", "localhost": "", "example.com": ""} {
		var got auth.Credential
		credential, err := images.credential(t.Context(), host+"/team/p:v1")
		if credential != nil {
			got, err = credential(t.Context(), host)
		}
		if err != nil || got.Password != want {
			t.Errorf("%s: want the password %q, got %q, %v", host, want, got.Password, err)
		}
	}
}

func TestImages(t *testing.T) {
	server := httptest.NewServer(&labregistry.Registry{User: "u", Password: "p"})
	defer server.Close()
	host := server.Listener.Addr().String()
	c := registry.Client{Credential: auth.StaticCredential(host, auth.Credential{Username: "u", Password: "p"})}
	wasm := module("a")
	ref, err := c.Push(t.Context(), host+"/team/p:v1", wasm, nil)
	if err != nil {
		t.Fatal(err)
	}

	secret := func(name, at, password string) *v1.Secret {
		return &v1.Secret{
			Namespace: "ns", Name: name, Type: v1.SecretTypeDockerConfigJson,
			Data: map[string][]byte{v1.DockerConfigJsonKey: fmt.Appendf(nil, `{"auths": {%q: {"username": "u", "password": %q}}}`, at, password)},
		}
	}
	client := fake.NewClientset(
		secret("good", host, "p"), secret("by-path", host+"/team", "p"), secret("old", host, "old"),
		secret("other-path", host+"/another", "p"), secret("other-registry", "registry.example.com", "p"),
		&v1.Secret{Namespace: "ns", Name: "opaque", Type: v1.SecretTypeOpaque},
	)
	client.PrependReactor("get", "secrets", func(action clienttesting.Action) (bool, runtime.Object, error) {
		if action.(clienttesting.GetAction).GetName() != "forbidden" {
			return false, nil, nil
		}
		return true, nil, apierrors.NewForbidden(schema.GroupResource{Resource: "secrets"}, "forbidden", nil)
	})
	const noneGiven = "wants a user and a password for team/p, got none"
	for _, test := range []struct {
		secret, limit string
		want          string
		lasts         bool
	}{
		{secret: "good"},
		{secret: "by-path"},
		{secret: "", want: noneGiven},
		{secret: "other-path", want: noneGiven},
		{secret: "other-registry", want: noneGiven},
		{secret: "old", want: "refuses access to team/p (status 401)"},
		{secret: "missing", want: `pull secret: secrets "missing" not found`},
		{secret: "opaque", want: "pull secret: want secret/opaque of type kubernetes.io/dockerconfigjson, as kubectl create secret docker-registry makes it, got type Opaque"},
		{secret: "forbidden", want: "pull secret: want the scheduler allowed to get secret/forbidden in namespace ns: apply config/pull-secret.yaml"},
		{secret: "good", limit: "8", want: "want a module of at most 8 bytes, got a layer of", lasts: true},
	} {
		t.Run(test.secret+test.limit, func(t *testing.T) {
			if test.limit == "" {
				test.limit = "1Mi"
			}
			p, err := policy.ParseNamed(fmt.Appendf(nil, "%sspec: {module: {image: %q}, limits: {module: %s}}\n", policyHead, ref, test.limit), "p")
			if err != nil {
				t.Fatal(err)
			}
			images := &Images{Client: client, Namespace: "ns", PullSecret: test.secret}
			d := Document{Key: "k", Name: "p", Policy: p}.Fetch(t.Context(), images)
			if test.want == "" {
				if d.Err != nil || d.ModuleDigest != Digest(wasm) {
					t.Errorf("want module %s, got %s, %v", Digest(wasm), d.ModuleDigest, d.Err)
				}
				return
			}
			if d.Err == nil || !strings.Contains(d.Err.Error(), test.want) || errors.Is(d.Err, ErrUnread) == test.lasts {
				t.Errorf("want %q, that it lasts %t, got %v", test.want, test.lasts, d.Err)
			}
		})
	}
}
