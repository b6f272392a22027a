// SPDX-License-Identifier: Apache-2.0

package main

import (
	"net"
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
