// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bufio"
	"crypto/tls"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
)

// caller is a listener whose next connection comes from an address, and that connection.
type caller struct {
	net.Listener
	next *call
}

type call struct {
	net.Conn
	from   string
	closed bool
}

func (l *caller) Accept() (net.Conn, error) { return l.next, nil }
func (c *call) RemoteAddr() net.Addr        { return &net.TCPAddr{IP: net.ParseIP(c.from), Port: 1} }
func (c *call) Close() error                { c.closed = true; return nil }

// An address with very many connections loses its own, the oldest first.
func TestConnectionsOfOthers(t *testing.T) {
	callers := &caller{}
	l := &fairListener{Listener: callers}
	dial := func(from string) (*call, net.Conn) {
		callers.next = &call{from: from}
		conn, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		return callers.next, conn
	}
	before, _ := dial("10.0.0.1")
	for range maxConnections {
		_, conn := dial("10.0.0.1")
		_ = conn.Close() // and so doesn't count
	}
	var flood []*call
	for range 2 * maxConnections {
		c, _ := dial("10.0.0.2")
		flood = append(flood, c)
	}
	if after, _ := dial("10.0.0.3"); before.closed || after.closed {
		t.Errorf("want the connections of others open, got the older one closed: %t, the newer one: %t", before.closed, after.closed)
	}
	for i, c := range flood {
		if want := i < len(flood)-(maxConnections-2); c.closed != want {
			t.Fatalf("connection %d of the flood: want it closed: %t", i, want)
		}
	}
}

// limited starts a server with the port's limits. dial makes a connection, and ask returns the status of a request on it.
func limited(t *testing.T, handler http.HandlerFunc) (_ *fairListener, dial func(certificates int) (ask func(header string) string)) {
	s := httptest.NewUnstartedServer(handler)
	l := &fairListener{Listener: s.Listener}
	s.Listener, s.TLS, s.Config.ErrorLog = l, &tls.Config{ClientAuth: tls.RequestClientCert}, log.New(io.Discard, "", 0)
	limitRequests(s.Config)
	s.StartTLS()
	t.Cleanup(s.Close)
	return l, func(certificates int) func(string) string {
		chain := s.TLS.Certificates[0]
		chain.Certificate = slices.Repeat(chain.Certificate, certificates)
		raw, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		conn := tls.Client(raw, &tls.Config{InsecureSkipVerify: true, Certificates: []tls.Certificate{chain}})
		t.Cleanup(func() { _ = conn.Close() })
		answers := bufio.NewReader(conn)
		return func(header string) string {
			_, _ = io.WriteString(conn, "GET / HTTP/1.1\r\nHost: a\r\n"+header+"\r\n\r\n")
			answer, err := http.ReadResponse(answers, nil)
			if err != nil {
				return "none"
			}
			return answer.Status
		}
	}
}

// A connection can have a chain of certificates, a large token and many requests, but no more of the first two.
func TestFirstBytes(t *testing.T) {
	_, dial := limited(t, func(http.ResponseWriter, *http.Request) {})
	ask, token := dial(5), "Authorization: "+strings.Repeat("a", maxHeaderBytes)
	for i := range 3 {
		if got := ask(token); got != "200 OK" {
			t.Fatalf("request %d: got %s", i, got)
		}
	}
	if got := ask(token + token); got == "200 OK" {
		t.Error("want long headers refused")
	}
	if got := dial(50)("A: b"); got != "none" {
		t.Errorf("want a long handshake ended, got %s", got)
	}
}

// A request that still waits for its body or its token's review ends with its connection.
func TestRequestEndsWithConnection(t *testing.T) {
	begun, ended := make(chan struct{}), make(chan struct{})
	l, dial := limited(t, func(_ http.ResponseWriter, r *http.Request) {
		close(begun)
		<-r.Context().Done()
		close(ended)
	})
	go dial(1)("Content-Length: 1")
	<-begun
	l.mu.Lock()
	c := l.open[0]
	l.mu.Unlock()
	_ = c.Close()
	<-ended
}
