// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/portforward"
	"k8s.io/kubernetes/pkg/scheduler/apis/config"

	"github.com/berth-scheduler/berth/host/clip"
	"github.com/berth-scheduler/berth/host/record"
)

// defaultRecord is the file that berth record writes.
const defaultRecord = "berth-record.gz"

type recordOptions struct {
	file   string
	hash   bool
	config string
	access schedulerAccess
}

func newRecord(io streams) *cobra.Command {
	var where connection
	var opts recordOptions
	cmd := &cobra.Command{
		Use:   "record",
		Short: "Save the scheduler's record of its recent attempts",
		Long: `Save the scheduler's record of its recent attempts.

The scheduler always keeps a record of its last attempts to place pods, in at most 64 MiB of
memory: why each node was rejected, the best nodes with their scores, and the policies with
their versions. This command writes the record to a file, together with the cluster's nodes and
pods, the scheduler's configuration and the policies. berth explain -f, berth replay and
berth test --record read the file, without a cluster.

The command finds the scheduler that holds the lease and connects to it through the API server,
as kubectl port-forward does. For a scheduler that doesn't run in a pod, give --scheduler.

You need permission to list pods and nodes in all namespaces, and to create pods/portforward in
the scheduler's namespace. Be careful to whom you give the file. With --hash-names it has no objects,
and hashes for the names of the pods, nodes and namespaces of its attempts. Reasons can still contain
other names. Such a file is for berth explain -f only.

` + moreFlags,
		Example: `  berth record
  berth record --hash-names -f for-support.gz
  berth record -f - | zcat | jq 'select(.attempt.node == null) | .attempt.pod // empty'
  berth record --scheduler https://127.0.0.1:10259`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			l, err := where.connect()
			if err != nil {
				return err
			}
			return l.save(cmd.Context(), opts, io)
		},
	}
	where.addTo(cmd, "namespace of the scheduler's configuration (default: "+policyNamespace+")")
	cmd.Flags().StringVarP(&opts.file, "file", "f", defaultRecord, "file to write, - for standard output")
	cmd.Flags().BoolVar(&opts.hash, "hash-names", false, "leave out the cluster's objects, and replace names by hashes, which differ from file to file")
	cmd.Flags().StringVar(&opts.config, "config", "", "file with the scheduler's KubeSchedulerConfiguration (default: the one in the cluster)")
	opts.access.addTo(cmd)
	return cmd
}

// save writes the record to a file.
func (l *liveCluster) save(ctx context.Context, o recordOptions, to streams) error {
	done := to.meanwhile("reading the scheduler's record; a full one takes some seconds")
	defer done()
	body, err := l.record(ctx, o.access, url.Values{"cluster": {strconv.FormatBool(!o.hash)}})
	if err != nil {
		return err
	}
	defer body.Close()
	r, err := record.Read(body, "")
	if err != nil {
		return err
	}
	var file bytes.Buffer
	if o.hash {
		err = r.WriteHashed(&file)
	} else if err = l.complete(ctx, r, o.config, to); err == nil {
		err = r.Write(&file)
	}
	if err != nil {
		return err
	}
	if err := writeFile(o.file, file.Bytes(), to.out); err != nil || o.file == "-" {
		return err
	}
	_, err = fmt.Fprintf(to.out, "%s: %d attempts\n", o.file, len(r.Attempts))
	return err
}

// schedulerAccess says how to reach the scheduler's own port.
type schedulerAccess struct{ url string }

func (a *schedulerAccess) addTo(cmd *cobra.Command) {
	cmd.Flags().StringVar(&a.url, "scheduler", "", "URL of the scheduler's port, such as https://127.0.0.1:10259 (default: found by the scheduler's lease)")
}

// errNoScheduler is for a cluster whose scheduler can't be found.
var errNoScheduler = errors.New("the scheduler's pod can't be found")

// record asks the scheduler for its record. See record.Path for what can be asked.
func (l *liveCluster) record(ctx context.Context, a schedulerAccess, ask url.Values) (io.ReadCloser, error) {
	to := rest.CopyConfig(l.config)
	to.APIPath, to.Timeout = "", 0
	stop := func() {}
	if to.Host = a.url; a.url == "" {
		port, end, err := l.forward(ctx)
		if err != nil {
			return nil, err
		}
		stop = end
		to.Host = fmt.Sprintf("https://127.0.0.1:%d", port)
		// The scheduler makes its own certificate. The API server and the kubelet, who carry the
		// connection, know that it is the scheduler's pod.
		to.TLSClientConfig.Insecure, to.TLSClientConfig.CAFile, to.TLSClientConfig.CAData, to.TLSClientConfig.ServerName = true, "", nil, ""
	}
	client, err := rest.HTTPClientFor(to)
	if err != nil {
		stop()
		return nil, err
	}
	address := strings.TrimSuffix(to.Host, "/") + record.Path + "?" + ask.Encode()
	q, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		stop()
		return nil, usageError{fmt.Errorf("--scheduler: %w", err)}
	}
	q.Header.Set("Accept-Encoding", "identity") // it is compressed
	answer, err := client.Do(q)
	if err != nil {
		stop()
		return nil, fmt.Errorf("read the scheduler's record: %w", err)
	}
	body := &closing{answer.Body, stop}
	if answer.StatusCode == http.StatusOK {
		return body, nil
	}
	defer body.Close()
	why, _ := io.ReadAll(io.LimitReader(answer.Body, 1<<10)) // the status says enough
	if answer.StatusCode == http.StatusNotFound {
		return nil, fmt.Errorf("%s: want a scheduler that keeps a record, got one without %s", to.Host, record.Path)
	}
	return nil, fmt.Errorf("read the scheduler's record: %s: %s", answer.Status, clip.Printable(clip.OneLine(string(why))))
}

// closing is a body whose connection ends with it.
type closing struct {
	io.ReadCloser
	stop func()
}

func (c *closing) Close() error {
	defer c.stop()
	return c.ReadCloser.Close()
}

// forward opens a local port that leads to the leading scheduler's own port.
func (l *liveCluster) forward(ctx context.Context) (port uint16, stop func(), _ error) {
	pod, err := l.leader(ctx)
	if err != nil {
		return 0, nil, err
	}
	to := l.client.CoreV1().RESTClient().Post().Resource("pods").Namespace(pod.Namespace).Name(pod.Name).SubResource("portforward").URL()
	dialer, err := portforward.NewSPDYOverWebsocketDialer(to, l.config)
	if err != nil {
		return 0, nil, err
	}
	end, ready := make(chan struct{}), make(chan struct{})
	f, err := portforward.NewOnAddresses(dialer, []string{"127.0.0.1"}, []string{fmt.Sprintf("0:%d", securePort(pod))}, end, ready, nil, io.Discard)
	if err != nil {
		return 0, nil, err
	}
	failed := make(chan error, 1)
	go func() { failed <- f.ForwardPorts() }()
	select {
	case <-ctx.Done():
		close(end)
		return 0, nil, ctx.Err()
	case err := <-failed:
		return 0, nil, fmt.Errorf("connect to pod %s/%s: %w", pod.Namespace, pod.Name, err)
	case <-ready:
	}
	ports, err := f.GetPorts()
	if err != nil {
		close(end)
		return 0, nil, err
	}
	return ports[0].Local, func() { close(end) }, nil
}

// leader is the pod that holds the scheduler's lease.
func (l *liveCluster) leader(ctx context.Context) (*v1.Pod, error) {
	cfg, _, err := l.schedulerConfig(ctx, "")
	if err != nil {
		return nil, err
	}
	namespace, name := leaseOf(cfg)
	lease, err := l.client.CoordinationV1().Leases(namespace).Get(ctx, name, metav1.GetOptions{})
	switch {
	case apierrors.IsNotFound(err):
		return nil, fmt.Errorf("%w: want the lease %s/%s, got no lease; pass the scheduler's URL with --scheduler", errNoScheduler, namespace, name)
	case err != nil:
		return nil, err
	case lease.Spec.HolderIdentity == nil || *lease.Spec.HolderIdentity == "":
		return nil, fmt.Errorf("%w: want a holder of the lease %s/%s, got a free lease: no scheduler works", errNoScheduler, namespace, name)
	}
	host, _, _ := strings.Cut(*lease.Spec.HolderIdentity, "_")
	pods, err := l.client.CoreV1().Pods(namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, err
	}
	for i, p := range pods.Items {
		// In the node's network the host name is the node's.
		if p.Name == host || p.Spec.HostNetwork && p.Spec.NodeName == host && strings.Contains(p.Name, "scheduler") {
			return &pods.Items[i], nil
		}
	}
	return nil, fmt.Errorf("%w: want pod %s, which holds the lease %s/%s, got no such pod in the namespace; pass the scheduler's URL with --scheduler", errNoScheduler, host, namespace, name)
}

func leaseOf(cfg *config.KubeSchedulerConfiguration) (namespace, name string) {
	return cmp.Or(cfg.LeaderElection.ResourceNamespace, metav1.NamespaceSystem), cmp.Or(cfg.LeaderElection.ResourceName, "berth-scheduler")
}

// securePort is that of the scheduler's container.
func securePort(pod *v1.Pod) int32 {
	for _, c := range pod.Spec.Containers {
		for _, p := range c.Ports {
			if p.Name == "https" {
				return p.ContainerPort
			}
		}
	}
	return 10259 // kube-scheduler's default
}
