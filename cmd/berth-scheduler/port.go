// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"strings"
	"sync"

	"k8s.io/apiserver/pkg/authentication/authenticator"
	"k8s.io/klog/v2"
	"k8s.io/kubernetes/cmd/kube-scheduler/app/config"
)

// servePath adds a path, with all below it, to the port that has the scheduler's metrics. Upstream makes the server
// for it inside app.Run, with a handler that nothing can be added to. A request knows its server,
// though: the first connection is one of ours, and the listener accepts no other before the
// server has a handler that knows the path. The rest stays upstream's, except for the limits on connections and headers.
func servePath(cc *config.CompletedConfig, path string, handler http.Handler) {
	first := &firstRequest{Request: cc.Authentication.Authenticator, server: make(chan *http.Server, 1)}
	cc.Authentication.Authenticator = first
	cc.SecureServing.Listener = &portListener{Listener: &fairListener{Listener: cc.SecureServing.Listener}, first: first, add: func(s *http.Server) {
		upstreams := s.Handler
		s.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if strings.HasPrefix(r.URL.Path, path) {
				handler.ServeHTTP(w, r)
				return
			}
			upstreams.ServeHTTP(w, r)
		})
		limitRequests(s)
	}}
}

// portListener is for one goroutine, which is the server's.
type portListener struct {
	net.Listener
	first    *firstRequest
	add      func(*http.Server)
	accepted int
}

func (l *portListener) Accept() (net.Conn, error) {
	switch l.accepted++; l.accepted {
	case 1:
		client, server := net.Pipe()
		go l.first.send(client)
		return server, nil
	case 2:
		if s := <-l.first.server; s != nil {
			l.add(s) // no other request has begun
		} else {
			klog.Background().Error(nil, "The scheduler's record isn't served: want the server to answer its own request")
		}
	}
	return l.Listener.Accept()
}

// firstRequest finds the server.
type firstRequest struct {
	authenticator.Request
	once   sync.Once
	server chan *http.Server
}

// AuthenticateRequest is called for each request. Only a pipe has this address.
func (f *firstRequest) AuthenticateRequest(r *http.Request) (*authenticator.Response, bool, error) {
	if r.RemoteAddr != "pipe" {
		// A token's review outlives its request and keeps the context, whose logger can hold the client's certificates.
		bare, cancel := context.WithCancel(context.Background())
		defer cancel()
		stop := context.AfterFunc(r.Context(), cancel)
		defer stop()
		return f.Request.AuthenticateRequest(r.WithContext(bare))
	}
	server, _ := r.Context().Value(http.ServerContextKey).(*http.Server)
	f.found(server)
	return nil, false, nil
}

func (f *firstRequest) found(s *http.Server) { f.once.Do(func() { f.server <- s }) }

// send makes the request, whose answer doesn't matter.
func (f *firstRequest) send(conn net.Conn) {
	defer f.found(nil)
	defer conn.Close()
	secure := tls.Client(conn, &tls.Config{InsecureSkipVerify: true}) //nolint:gosec // both ends are this process
	r, err := http.NewRequest(http.MethodGet, "https://localhost/", nil)
	if err == nil && r.Write(secure) == nil {
		_, _ = secure.Read(make([]byte, 1))
	}
}
