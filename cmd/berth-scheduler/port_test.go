// SPDX-License-Identifier: Apache-2.0

package main

import (
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"

	"k8s.io/apiserver/pkg/authentication/authenticator"
	"k8s.io/apiserver/pkg/authentication/user"
	"k8s.io/apiserver/pkg/endpoints/filters"
	"k8s.io/apiserver/pkg/server"
	"k8s.io/apiserver/pkg/server/options"
	"k8s.io/kubernetes/cmd/kube-scheduler/app/config"
)

// The added path is there from the first request on, over HTTP/1.1 and HTTP/2, and all others
// are upstream's as before. Requests are limited.
func TestServePath(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	serving := options.NewSecureServingOptions()
	serving.Listener, serving.ServerCert.CertDirectory = listener, ""
	if err := serving.MaybeDefaultWithSelfSignedCerts("localhost", nil, []net.IP{net.IPv4(127, 0, 0, 1)}); err != nil {
		t.Fatal(err)
	}
	var info *server.SecureServingInfo
	if err := serving.ApplyTo(&info); err != nil {
		t.Fatal(err)
	}
	cc := (&config.Config{SecureServing: info}).Complete()
	cc.Authentication.Authenticator = authenticator.RequestFunc(func(r *http.Request) (*authenticator.Response, bool, error) {
		if r.Context().Value(http.ServerContextKey) != nil {
			t.Error("want a token reviewed without the values of the request's context")
		}
		return &authenticator.Response{User: &user.DefaultInfo{Name: "somebody"}}, true, nil
	})
	says := func(text string) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, text) })
	}
	servePath(&cc, "/ours/", says("ours"))
	// As app.Run does.
	stop := make(chan struct{})
	stopped, _, err := cc.SecureServing.Serve(filters.WithAuthentication(says("upstream's"), cc.Authentication.Authenticator, http.NotFoundHandler(), nil, nil), 0, stop)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { close(stop); <-stopped })
	for _, http2 := range []bool{false, true} {
		client := &http.Client{Transport: &http.Transport{ForceAttemptHTTP2: http2, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
		for path, want := range map[string]string{"/ours/": "ours", "/ours/more": "ours", "/ourselves": "upstream's", "/metrics": "upstream's"} {
			answer, err := client.Get("https://" + listener.Addr().String() + path)
			if err != nil {
				t.Fatal(err)
			}
			got, err := io.ReadAll(answer.Body)
			_ = answer.Body.Close()
			if err != nil || string(got) != want || (answer.ProtoMajor == 2) != http2 {
				t.Errorf("%s with HTTP/%d: want %q, got %q, %v", path, answer.ProtoMajor, want, got, err)
			}
		}
		client.CloseIdleConnections()
	}
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
	for _, header := range [][]string{{strings.Repeat("a", maxHeaderBytes+5<<10)}, slices.Repeat([]string{"a"}, maxHeaders)} {
		r, err := http.NewRequest(http.MethodGet, "https://"+listener.Addr().String(), nil)
		if err != nil {
			t.Fatal(err)
		}
		r.Header["A"] = header
		answer, err := client.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		if _ = answer.Body.Close(); answer.StatusCode != http.StatusRequestHeaderFieldsTooLarge {
			t.Errorf("%d headers of %d bytes: want them refused, got %s", len(header), len(header[0]), answer.Status)
		}
	}
}
