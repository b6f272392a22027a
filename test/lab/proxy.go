// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"path/filepath"
	"strconv"
	"sync"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
)

// Answer is what a Proxy does with a request other than to hand it on. The zero
// value hands it on.
type Answer struct {
	// Delay is how long the request is held back first.
	Delay time.Duration
	// Code answers with this HTTP status and a Kubernetes Status, in place of the
	// API server; 0 asks the API server.
	Code int
	// RetryAfter is sent along with Code, in seconds; 0 is not sent.
	RetryAfter int
	// Lose hands the request on and cuts the connection in place of the answer: the
	// client can't know what happened.
	Lose bool
	// Expire answers a watch with one event: 410, the resource version is too old.
	// It is what a client sees that was away for longer than the API server's
	// history reaches back.
	Expire bool
}

// Proxy stands between one client and the API server, as the user that it was
// started for. Its methods may be called concurrently.
type Proxy struct {
	// Kubeconfig is the path of a file that leads through the proxy. Whoever can
	// connect to the loopback address in it has the user's rights.
	Kubeconfig string

	server  *http.Server
	reverse *httputil.ReverseProxy

	mu      sync.Mutex
	fault   func(*http.Request) Answer
	told    func(*http.Request, int)
	watches map[int]context.CancelFunc
	last    int
}

// StartProxy starts a proxy for a user of the given name and groups, which lives
// until the cluster stops.
func (c *Cluster) StartProxy(user string, groups ...string) (*Proxy, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, fmt.Errorf("proxy: %w", err)
	}
	p := &Proxy{watches: map[int]context.CancelFunc{}}
	if err := c.setUpProxy(p, listener.Addr().(*net.TCPAddr).Port, user, groups); err != nil {
		return nil, fmt.Errorf("proxy: %w", errors.Join(err, listener.Close()))
	}
	go func() { _ = p.server.Serve(listener) }()
	if !c.onStop(p.server.Close) {
		return nil, fmt.Errorf("proxy: %w", errors.Join(errStopped, p.server.Close()))
	}
	return p, nil
}

func (c *Cluster) setUpProxy(p *Proxy, port int, user string, groups []string) error {
	config := rest.CopyConfig(c.Config)
	config.Impersonate = rest.ImpersonationConfig{UserName: user, Groups: groups}
	transport, err := rest.TransportFor(config)
	if err != nil {
		return err
	}
	target, err := url.Parse(c.Config.Host)
	if err != nil {
		return err
	}
	p.reverse = &httputil.ReverseProxy{
		Rewrite:       func(r *httputil.ProxyRequest) { r.SetURL(target) },
		Transport:     transport,
		FlushInterval: -1, // watches
		ErrorLog:      log.New(io.Discard, "", 0),
		ErrorHandler: func(http.ResponseWriter, *http.Request, error) {
			panic(http.ErrAbortHandler) // as the connection to the API server broke, so does the client's
		},
	}
	p.server = &http.Server{Handler: p, ReadHeaderTimeout: 10 * time.Second}
	p.Kubeconfig = filepath.Join(c.dir, "proxy-"+strconv.Itoa(port)+".kubeconfig")
	return c.writeKubeconfig(p.Kubeconfig, "http://127.0.0.1:"+strconv.Itoa(port), clientcmdapi.NewAuthInfo())
}

// Fault has f say what becomes of each request from now on; nil hands all of them
// on. f is called concurrently.
func (p *Proxy) Fault(f func(*http.Request) Answer) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.fault = f
}

// Answered has f hear of each request to which the API server's answer was handed
// back, with its HTTP status; watches are left out. f is called concurrently.
func (p *Proxy) Answered(f func(r *http.Request, code int)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.told = f
}

// CutWatches ends the open watches, as a broken connection does, and says how
// many there were.
func (p *Proxy) CutWatches() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, cut := range p.watches {
		cut()
	}
	return len(p.watches)
}

// IsWatch says whether a request opens a watch.
func IsWatch(r *http.Request) bool {
	return r.URL.Query().Get("watch") == "true" || r.URL.Query().Get("watch") == "1"
}

// ServeHTTP implements http.Handler.
func (p *Proxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	p.mu.Lock()
	var a Answer
	fault, told := p.fault, p.told
	p.mu.Unlock()
	if fault != nil {
		a = fault(r)
	}
	select {
	case <-time.After(a.Delay):
	case <-r.Context().Done():
		return
	}
	switch {
	case a.Code != 0:
		if a.RetryAfter > 0 {
			w.Header().Set("Retry-After", strconv.Itoa(a.RetryAfter))
		}
		writeStatus(w, a.Code, metav1.StatusReasonUnknown)
	case a.Lose:
		p.reverse.ServeHTTP(discard{http.Header{}}, r)
		panic(http.ErrAbortHandler)
	case a.Expire:
		w.Header().Set("Content-Type", "application/json")
		status := metav1.Status{
			Kind: "Status", APIVersion: "v1", Status: metav1.StatusFailure,
			Code: http.StatusGone, Reason: metav1.StatusReasonExpired, Message: "too old resource version",
		}
		_ = json.NewEncoder(w).Encode(map[string]any{"type": "ERROR", "object": status})
	case IsWatch(r):
		p.watch(w, r)
	default:
		seen := &coded{w, http.StatusOK}
		p.reverse.ServeHTTP(seen, r)
		if told != nil {
			told(r, seen.code)
		}
	}
}

// watch hands a watch on until it ends or is cut.
func (p *Proxy) watch(w http.ResponseWriter, r *http.Request) {
	ctx, cut := context.WithCancel(r.Context())
	defer cut()
	p.mu.Lock()
	p.last++
	id := p.last
	p.watches[id] = cut
	p.mu.Unlock()
	defer func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		delete(p.watches, id)
	}()
	p.reverse.ServeHTTP(w, r.WithContext(ctx))
}

func writeStatus(w http.ResponseWriter, code int, reason metav1.StatusReason) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(code)
	_ = json.NewEncoder(w).Encode(metav1.Status{
		Kind: "Status", APIVersion: "v1", Status: metav1.StatusFailure,
		Code: int32(code), Reason: reason, Message: "told to fail by the lab's proxy",
	})
}

// coded is a response that knows its status.
type coded struct {
	http.ResponseWriter
	code int
}

func (c *coded) WriteHeader(code int) {
	c.code = code
	c.ResponseWriter.WriteHeader(code)
}

// Unwrap is for http.ResponseController.
func (c *coded) Unwrap() http.ResponseWriter { return c.ResponseWriter }

// discard is a response that nobody reads.
type discard struct{ header http.Header }

func (d discard) Header() http.Header         { return d.header }
func (d discard) Write(b []byte) (int, error) { return len(b), nil }
func (d discard) WriteHeader(int)             {}
