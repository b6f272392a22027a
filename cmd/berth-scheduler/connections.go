// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"crypto/tls"
	"fmt"
	"maps"
	"net"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"

	"k8s.io/kubernetes/cmd/kube-scheduler/app/options"
)

// Limits of the scheduler's port. kube-scheduler has none, but usually listens on localhost only.
// Any pod can reach the port of a Deployment, and needs no credentials to have requests kept in memory.
const (
	maxConnections = 128
	maxHeaderBytes = 16 << 10 // net/http allows 4 KiB more
	maxHeaders     = 100
	// maxFirstBytes is for the handshake and the first headers. A client's certificate can take 80 times its size in memory.
	maxFirstBytes = 28 << 10
)

const http2Flag = "disable-http2-serving"

// setDefaultProtocol has the port speak HTTP/1.1. One connection of HTTP/2 can have 100 requests, and 25 MiB of their bodies.
func setDefaultProtocol(opts *options.Options) {
	opts.SecureServing.DisableHTTP2Serving = true
	f := opts.Flags.FlagSet("secure serving").Lookup(http2Flag)
	f.DefValue, f.Usage = "true", "Serve only HTTP/1.1. With HTTP/2, each connection can take much more memory."
}

// fairListener keeps at most maxConnections open. One more ends the oldest connection of the
// address that has the most. Refusing new ones instead would let anybody make the kubelet's probes fail.
type fairListener struct {
	net.Listener
	mu   sync.Mutex
	open []*fairConn // the oldest first
}

type fairConn struct {
	net.Conn
	of      *fairListener
	from    string
	end     context.CancelFunc // its requests
	first   int                // bytes that were read
	greeted atomic.Bool        // the first request has reached the handler
}

type connKey struct{}

// limitRequests has a server with a fairListener bound what each connection takes. No request may have begun.
func limitRequests(s *http.Server) {
	s.MaxHeaderBytes, s.MaxHeaderValueCount = maxHeaderBytes, maxHeaders
	s.ConnContext = func(ctx context.Context, secure net.Conn) context.Context {
		c := secure.(*tls.Conn).NetConn().(*fairConn)
		ctx, c.end = context.WithCancel(ctx) // by itself, the server notices a close only after a request's body
		return context.WithValue(ctx, connKey{}, c)
	}
	next := s.Handler
	s.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if c, ok := r.Context().Value(connKey{}).(*fairConn); ok {
			c.greeted.Store(true)
		}
		next.ServeHTTP(w, r)
	})
}

func (l *fairListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	from, _, _ := net.SplitHostPort(conn.RemoteAddr().String()) // it is TCP
	c := &fairConn{Conn: conn, of: l, from: from, end: func() {}}
	if surplus := l.add(c); surplus != nil {
		_ = surplus.Close() // the server finds out when it next uses it
	}
	return c, nil
}

// add returns the connection that must go, if any.
func (l *fairListener) add(c *fairConn) *fairConn {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.open = append(l.open, c); len(l.open) <= maxConnections {
		return nil
	}
	count := map[string]int{}
	for _, c := range l.open {
		count[c.from]++
	}
	most := slices.Max(slices.Collect(maps.Values(count)))
	return l.open[slices.IndexFunc(l.open, func(c *fairConn) bool { return count[c.from] == most })]
}

func (c *fairConn) Read(p []byte) (int, error) {
	if c.greeted.Load() {
		return c.Conn.Read(p)
	}
	if c.first == maxFirstBytes {
		return 0, fmt.Errorf("want a request within %d bytes, got none", maxFirstBytes)
	}
	n, err := c.Conn.Read(p[:min(len(p), maxFirstBytes-c.first)])
	c.first += n
	return n, err
}

func (c *fairConn) Close() error {
	c.end()
	c.of.mu.Lock()
	c.of.open = slices.DeleteFunc(c.of.open, func(x *fairConn) bool { return x == c })
	c.of.mu.Unlock()
	return c.Conn.Close()
}
