// SPDX-License-Identifier: Apache-2.0

package registry

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"syscall"
	"time"

	"oras.land/oras-go/v2/registry/remote/auth"
)

// Bounds of a guarded client's connections.
const (
	connectTime = 10 * time.Second
	answerTime  = 15 * time.Second
	headerBytes = 64 << 10 // of a response. Go allows 10 MB, of which the parser of a challenge makes a gigabyte
)

// forbidden are the addresses that a registry may not send a guarded client to: this
// machine, its neighbours on the link, and where clouds serve a machine's credentials.
var forbidden = auth.DefaultBlockedRealmPrefixes()

// guarded is a client for one registry. Registries send their clients elsewhere for
// modules and tokens, and who runs one may not be who runs this process. Its connections
// end with pull: a server that doesn't read can keep one of HTTP/2, and its request, for ever.
func guarded(pull context.Context, registry string) *http.Client {
	var own []string
	if fixed(registry) {
		own = []string{registry, registry + ":443", registry + ":80"}
	}
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.ResponseHeaderTimeout = answerTime
	transport.IdleConnTimeout = answerTime
	transport.MaxResponseHeaderBytes = headerBytes
	transport.DialContext = func(ctx context.Context, network, addr string) (net.Conn, error) {
		d := net.Dialer{Timeout: connectTime}
		if !slices.Contains(own, addr) {
			d.Control = checkAddress // once the name is an address: a check before that could be fooled
		}
		conn, err := d.DialContext(ctx, network, addr)
		if err == nil {
			context.AfterFunc(pull, func() { _ = conn.Close() })
		}
		return conn, err
	}
	return &http.Client{Transport: transport}
}

// fixed says whether a registry's name gives its address. With any other, the registry's owner could change it in DNS.
func fixed(registry string) bool {
	host := (&url.URL{Host: registry}).Hostname()
	_, err := netip.ParseAddr(host)
	return err == nil || host == "localhost"
}

func checkAddress(_, address string, _ syscall.RawConn) error {
	at, err := netip.ParseAddrPort(address)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(forbidden, func(p netip.Prefix) bool { return p.Contains(at.Addr().Unmap().WithZone("")) }) {
		return fmt.Errorf("want no redirect to %s, which only this machine reaches; if your registry is there, name it by its address", at.Addr())
	}
	return nil
}
