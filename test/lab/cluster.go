// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	utilversion "k8s.io/apimachinery/pkg/util/version"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	baseversion "k8s.io/component-base/version"
)

// Options configures Start. The zero value is a cluster that leaves nothing
// behind.
type Options struct {
	// LogDir receives the logs of everything the cluster runs. It is created
	// if missing and kept by Stop. Empty means a directory that Stop removes.
	LogDir string
	// Workloads serves scheduling.k8s.io/v1beta1 and v1alpha3, whose pod groups
	// are scheduled as a whole. Feature gates are one set a process: with it they
	// stay on for the clusters that are started later.
	// An API server that is older than 1.37 hasn't got them: see Cluster.Workloads.
	Workloads bool
	// APIServer is the path of a kube-apiserver that runs as a process of its own, in
	// place of the one in this process. Default: what APIServerVariable says.
	APIServer string
	// Emulate is the Kubernetes version, for example 1.35, whose API is served. The API
	// server is then this executable started again: its main function must call MainHook.
	Emulate string
}

// WorkloadGates are the feature gates that Options.Workloads turns on in the API
// server, as a scheduler's flag --feature-gates takes them.
const WorkloadGates = "GenericWorkload=true,TopologyAwareWorkloadScheduling=true"

// Cluster is a running etcd and kube-apiserver. Its methods may be called
// concurrently.
type Cluster struct {
	// Config is the administrator's client configuration, without rate limit.
	Config *rest.Config
	// Client is a clientset made of Config.
	Client kubernetes.Interface
	// Kubeconfig is the path of a file equivalent to Config.
	Kubeconfig string
	// LogDir holds apiserver.log, etcd.log and a log for each scheduler.
	LogDir string
	// Workloads says whether Options.Workloads was asked for and is served.
	Workloads bool

	dir     string // private files; removed by Stop
	ca      *authority
	etcdURL string
	binary  *apiServerBinary // nil: the API server is in this process
	emulate string           // what the stock scheduler emulates; empty is its own version

	serverMu sync.Mutex // held while the API server is restarted
	server   *apiServer

	mu      sync.Mutex
	stops   []func() error // run last to first by Stop
	stopped bool

	stopOnce sync.Once
	stopErr  error
}

// errStopped is returned by whatever would start something in a cluster that
// has ended.
var errStopped = errors.New("cluster is stopped")

// Start brings up etcd and the API server and returns when /readyz answers and
// the namespaces of a new cluster exist, which takes about four seconds. The
// cluster ends when ctx does; call Stop also then, to wait for the end.
//
// The log of the API server is what this process writes with klog, which is
// one stream a process: while any cluster runs, klog is written to the
// apiserver.log of every running cluster, and never to the terminal.
func Start(ctx context.Context, opts Options) (_ *Cluster, err error) {
	dir, err := os.MkdirTemp("", "berth-lab-")
	if err != nil {
		return nil, fmt.Errorf("start cluster: %w", err)
	}
	c := &Cluster{dir: dir, LogDir: opts.LogDir, Workloads: opts.Workloads}
	c.onStop(func() error { return os.RemoveAll(dir) })
	defer func() {
		if err != nil {
			err = fmt.Errorf("start cluster: %w", errors.Join(err, c.Stop()))
		}
	}()

	if c.LogDir == "" {
		c.LogDir = filepath.Join(dir, "logs")
	}
	if err := os.MkdirAll(c.LogDir, 0o700); err != nil {
		return nil, err
	}
	detach, err := klogTo(filepath.Join(c.LogDir, "apiserver.log"))
	if err != nil {
		return nil, err
	}
	c.onStop(detach)

	if c.ca, err = newAuthority("berth-lab"); err != nil {
		return nil, err
	}
	etcd, err := startEtcd(ctx, dir, filepath.Join(c.LogDir, "etcd.log"))
	if err != nil {
		return nil, err
	}
	c.onStop(etcd.stop)

	c.etcdURL = etcd.url

	if path := cmp.Or(opts.APIServer, os.Getenv(APIServerVariable)); path != "" || opts.Emulate != "" {
		c.binary = &apiServerBinary{path: path, emulate: opts.Emulate, logPath: filepath.Join(c.LogDir, "apiserver.log")}
		version, err := c.binary.version(ctx)
		if err != nil {
			return nil, err
		}
		c.Workloads = opts.Workloads && version.AtLeast(workloadsSince)
		if version.LessThan(utilversion.MustParse(baseversion.DefaultKubeBinaryVersion)) {
			c.emulate = utilversion.MajorMinor(version.Major(), version.Minor()).String()
		}
	}
	if c.server, err = c.startAPIServer(ctx, "127.0.0.1:0"); err != nil {
		return nil, err
	}
	c.onStop(c.stopAPIServer)

	if err := c.connect(c.server.url); err != nil {
		return nil, err
	}
	// An API server that is stopped before its hooks have run ends the process,
	// so it is let come up whether or not it is still wanted.
	if err := c.waitReady(context.WithoutCancel(ctx)); err != nil {
		return nil, err
	}
	if err := context.Cause(ctx); err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { _ = c.Stop() })
	return c, nil
}

// RestartAPIServer ends the API server as SIGTERM does and starts another on the
// same address and the same etcd. It is away for some seconds: open requests
// and watches end, new ones are refused. It returns when /readyz answers again.
func (c *Cluster) RestartAPIServer(ctx context.Context) error {
	c.serverMu.Lock()
	defer c.serverMu.Unlock()
	if c.server == nil {
		return errStopped
	}
	address := strings.TrimPrefix(c.server.url, "https://")
	err := c.server.stop()
	c.server = nil
	if err != nil {
		return fmt.Errorf("restart: %w", err)
	}
	if c.server, err = c.startAPIServer(ctx, address); err != nil {
		return fmt.Errorf("restart: %w", err)
	}
	return c.waitReady(context.WithoutCancel(ctx))
}

func (c *Cluster) waitReady(ctx context.Context) error {
	err := waitReady(ctx, c.Client, c.server.done)
	if err != nil && c.binary != nil {
		return fmt.Errorf("%w; %s", err, logTail(c.binary.logPath))
	}
	return err
}

func (c *Cluster) startAPIServer(ctx context.Context, address string) (*apiServer, error) {
	setup := apiServerSetup{dir: c.dir, etcdURL: c.etcdURL, ca: c.ca, workloads: c.Workloads}
	if c.binary != nil {
		return c.binary.start(setup, address)
	}
	return setup.start(ctx, address)
}

func (c *Cluster) stopAPIServer() error {
	c.serverMu.Lock()
	defer c.serverMu.Unlock()
	if c.server == nil {
		return nil // a restart failed
	}
	err := c.server.stop()
	c.server = nil
	return err
}

// Stop ends the schedulers, the kubelet, the API server and etcd in that order,
// removes the cluster's files and returns what went wrong. Later calls wait for
// the first and return the same.
func (c *Cluster) Stop() error {
	c.stopOnce.Do(func() {
		c.mu.Lock()
		c.stopped = true
		stops := c.stops
		c.mu.Unlock()
		var errs []error
		for _, stop := range slices.Backward(stops) {
			errs = append(errs, stop())
		}
		c.stopErr = errors.Join(errs...)
	})
	return c.stopErr
}

// onStop registers what Stop has to undo and reports whether there is still a
// cluster to register with; when there isn't, the caller undoes it.
func (c *Cluster) onStop(f func() error) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stopped {
		return false
	}
	c.stops = append(c.stops, f)
	return true
}
