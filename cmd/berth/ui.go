// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/berth-scheduler/berth/host/why"
)

func newUI(io streams) *cobra.Command {
	var where connection
	var port uint16
	opts := explainOptions{output: "html"}
	cmd := &cobra.Command{
		Use:   "ui",
		Short: "Show the pending pods in your browser, and why they are pending",
		Long: `Show the pending pods in your browser, and why they are pending.

The command prints an address that only your machine can open. It runs until you press
ctrl-C. The page of a pod is the same as that of berth explain pod NAME -o html.

The pages show what you can read with your kubeconfig. They change nothing in the cluster.
Don't share the address: it has a secret, which is a new one each time.

` + moreFlags,
		Example: `  berth ui
  berth ui -n ml --port 8080`,
		Args: argCount(0, 0, "no arguments"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			l, err := where.connect()
			if err != nil {
				return err
			}
			if _, err := l.pending(cmd.Context()); err != nil {
				return err
			}
			listener, err := net.Listen("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(int(port))))
			if err != nil {
				return err
			}
			s := newSite(l, opts, io, listener.Addr())
			fmt.Fprintln(io.err, "Open this address in your browser. Press ctrl-C to stop.")
			fmt.Fprintln(io.out, s.url())
			return s.serve(cmd.Context(), listener)
		},
	}
	where.addTo(cmd, "namespace of the pods (default: all)")
	cmd.Flags().Uint16Var(&port, "port", 0, "port on 127.0.0.1 (default: a free one)")
	cmd.Flags().StringVar(&opts.config, "config", "", "file with the scheduler's KubeSchedulerConfiguration (default: the one in the cluster)")
	opts.access.addTo(cmd)
	return cmd
}

// site serves the pages to one user. Other users of the machine and pages of other sites don't
// know the token. A name that an attacker's DNS points to this machine isn't one of the hosts.
type site struct {
	cluster *liveCluster
	options explainOptions
	io      streams
	hosts   []string
	token   string
	pages   *why.Pages
	turn    chan struct{} // a large cluster takes much memory: one decision at a time
}

func newSite(l *liveCluster, o explainOptions, io streams, address net.Addr) *site {
	_, port, _ := net.SplitHostPort(address.String())
	s := &site{cluster: l, options: o, io: io, hosts: []string{"127.0.0.1:" + port, "localhost:" + port}, token: rand.Text(), turn: make(chan struct{}, 1)}
	s.pages = &why.Pages{Pods: l.pending, Explain: s.explain}
	return s
}

func (s *site) url() string { return "http://" + s.hosts[0] + "/" + s.token + "/" }

func (s *site) serve(ctx context.Context, listener net.Listener) error {
	server := &http.Server{Handler: s, ReadHeaderTimeout: 10 * time.Second, BaseContext: func(net.Listener) context.Context { return ctx }}
	stop := context.AfterFunc(ctx, func() { _ = server.Close() })
	defer stop()
	if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// ServeHTTP lets in who has the address that was printed.
func (s *site) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	why.Protect(w.Header())
	token, _, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
	if !slices.Contains(s.hosts, r.Host) || subtle.ConstantTimeCompare([]byte(token), []byte(s.token)) == 0 {
		http.Error(w, "want the address that berth ui printed", http.StatusForbidden)
		return
	}
	http.StripPrefix("/"+token, s.pages).ServeHTTP(w, r)
}

// explain is the answer for one pod.
func (s *site) explain(ctx context.Context, namespace, name string) (*why.Explanation, error) {
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	o := s.options
	o.pod = name
	return s.cluster.explain(ctx, namespace, o, s.io)
}

// pending are the pods that wait for a node.
func (l *liveCluster) pending(ctx context.Context) ([]*v1.Pod, error) {
	found, err := l.client.CoreV1().Pods(l.namespaces).List(ctx, metav1.ListOptions{FieldSelector: "spec.nodeName=,status.phase=" + string(v1.PodPending)})
	if err != nil {
		return nil, err
	}
	pods := make([]*v1.Pod, len(found.Items))
	for i := range pods {
		pods[i] = &found.Items[i]
	}
	return pods, nil
}
