// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/spf13/pflag"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	utilerrors "k8s.io/apimachinery/pkg/util/errors"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/util/keyutil"
	"k8s.io/kubernetes/cmd/kube-apiserver/app"
	"k8s.io/kubernetes/cmd/kube-apiserver/app/options"
)

// apiServerTimeout bounds the time until /readyz answers: about four seconds
// when the machine is idle, several times that while it compiles.
const apiServerTimeout = 120 * time.Second

// drainTime is how long open requests may take when the server is to end. By
// itself it would wait a minute for clients that stay connected.
const drainTime = 2 * time.Second

// cutListener can close what it accepted.
type cutListener struct {
	net.Listener
	mu   sync.Mutex
	open map[net.Conn]struct{} // nil after cut
}

// Accept implements net.Listener.
func (l *cutListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.open == nil {
		_ = conn.Close()
	} else {
		l.open[conn] = struct{}{}
	}
	return &cutConn{conn, l}, nil
}

// cut closes all connections, also later ones. A busy server still accepts some, and would
// answer them "apiserver is shutting down" for ever: no process ends here.
func (l *cutListener) cut() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for conn := range l.open {
		_ = conn.Close()
	}
	l.open = nil
}

// cutConn is a connection that its listener can close.
type cutConn struct {
	net.Conn
	l *cutListener
}

// Close implements net.Conn.
func (c *cutConn) Close() error {
	c.l.mu.Lock()
	delete(c.l.open, c.Conn)
	c.l.mu.Unlock()
	return c.Conn.Close()
}

type apiServer struct {
	url  string
	done <-chan struct{} // closed when the server has ended, wanted or not
	stop func() error
}

// apiServerSetup is what an API server of a cluster is started with, also again after it
// was stopped.
type apiServerSetup struct {
	dir, etcdURL string
	ca           *authority
	workloads    bool
}

// start starts kube-apiserver in this process, on a loopback address, of which port 0 is
// any that is free.
func (u apiServerSetup) start(ctx context.Context, address string) (*apiServer, error) {
	plain, err := net.Listen("tcp", address)
	if err != nil {
		return nil, fmt.Errorf("kube-apiserver: %w", err)
	}
	listener := &cutListener{Listener: plain, open: map[net.Conn]struct{}{}}
	// Not derived from ctx's cancellation: clients are stopped first.
	runCtx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	run, err := u.prepare(runCtx, listener)
	if err != nil {
		cancel()
		listener.Close()
		return nil, fmt.Errorf("kube-apiserver: %w", err)
	}
	done := make(chan struct{})
	var runErr error
	go func() {
		defer close(done)
		runErr = run(runCtx)
	}()
	return &apiServer{
		url:  "https://" + listener.Addr().String(),
		done: done,
		stop: func() error {
			cancel()
			select {
			case <-done:
			case <-time.After(drainTime):
			}
			listener.cut()
			<-done
			if runErr != nil {
				return fmt.Errorf("kube-apiserver: %w", runErr)
			}
			return nil
		},
	}, nil
}

// prepare does what kube-apiserver's command does until the call that serves, which it
// returns.
func (u apiServerSetup) prepare(ctx context.Context, listener net.Listener) (func(context.Context) error, error) {
	_, port, err := net.SplitHostPort(listener.Addr().String())
	if err != nil {
		return nil, err
	}
	args, err := u.flags(port)
	if err != nil {
		return nil, err
	}
	s := options.NewServerRunOptions()
	flags := pflag.NewFlagSet("kube-apiserver", pflag.ContinueOnError)
	for _, section := range s.Flags().FlagSets {
		flags.AddFlagSet(section)
	}
	if err := flags.Parse(args); err != nil {
		return nil, err
	}
	s.SecureServing.Listener = listener
	if err := s.GenericServerRunOptions.ComponentGlobalsRegistry.Set(); err != nil {
		return nil, err
	}
	completed, err := s.Complete(ctx)
	if err != nil {
		return nil, err
	}
	if errs := completed.Validate(); len(errs) > 0 {
		return nil, utilerrors.NewAggregate(errs)
	}
	config, err := app.NewConfig(completed)
	if err != nil {
		return nil, err
	}
	full, err := config.Complete()
	if err != nil {
		return nil, err
	}
	server, err := app.CreateServerChain(full)
	if err != nil {
		return nil, err
	}
	prepared, err := server.PrepareRun()
	if err != nil {
		return nil, err
	}
	return prepared.Run, nil
}

// flags are the server's. Its certificates come from the cluster's authority, which also
// signs clients; service account tokens can be requested and are accepted; authorization
// is RBAC.
func (u apiServerSetup) flags(port string) ([]string, error) {
	// Schedulers look both authorities up in kube-system's ConfigMap
	// extension-apiserver-authentication, and log a warning for a missing one.
	frontProxy, err := newAuthority("berth-lab-front-proxy")
	if err != nil {
		return nil, err
	}
	caFile := filepath.Join(u.dir, clientCAFile)
	frontProxyFile := filepath.Join(u.dir, "front-proxy-ca.crt")
	if err := errors.Join(
		os.WriteFile(caFile, u.ca.certPEM, 0o600),
		os.WriteFile(frontProxyFile, frontProxy.certPEM, 0o600),
	); err != nil {
		return nil, err
	}
	certFile, keyFile, err := u.ca.issueServing(u.dir, "kube-apiserver")
	if err != nil {
		return nil, err
	}
	tokenFile, err := tokenKey(u.dir)
	if err != nil {
		return nil, err
	}
	flags := []string{
		"--secure-port=" + port,
		"--bind-address=127.0.0.1",
		"--advertise-address=127.0.0.1",
		"--endpoint-reconciler-type=none",
		"--service-cluster-ip-range=10.0.0.0/24",
		"--etcd-servers=" + u.etcdURL,
		"--tls-cert-file=" + certFile,
		"--tls-private-key-file=" + keyFile,
		"--client-ca-file=" + caFile,
		"--requestheader-client-ca-file=" + frontProxyFile,
		"--requestheader-allowed-names=front-proxy",
		"--requestheader-username-headers=X-Remote-User",
		"--requestheader-group-headers=X-Remote-Group",
		"--requestheader-extra-headers-prefix=X-Remote-Extra-",
		"--service-account-signing-key-file=" + tokenFile,
		"--service-account-key-file=" + tokenFile,
		"--service-account-issuer=https://kubernetes.default.svc",
		"--authorization-mode=RBAC",
		// Both wait for work of the controller manager: a default ServiceAccount in
		// each namespace, and the removal of a new node's not-ready taint.
		"--disable-admission-plugins=ServiceAccount,TaintNodesByCondition",
	}
	if u.workloads {
		flags = append(flags, "--feature-gates="+WorkloadGates, "--runtime-config=scheduling.k8s.io/v1beta1=true,scheduling.k8s.io/v1alpha3=true")
	}
	return flags, nil
}

// tokenKey is the file of the key that signs service account tokens: the one that
// is there, so that tokens outlive a restart, or a new one.
func tokenKey(dir string) (string, error) {
	file := filepath.Join(dir, "service-account.key")
	if _, err := os.Stat(file); err == nil {
		return file, nil
	}
	key, err := newKey()
	if err != nil {
		return "", err
	}
	pem, err := keyutil.MarshalPrivateKeyToPEM(key)
	if err != nil {
		return "", err
	}
	return file, os.WriteFile(file, pem, 0o600)
}

// waitReady returns when the API server is ready to be used by a test: it is
// healthy, and what it creates in the background exists: namespaces, and the authority of
// clients, which a scheduler looks up once, when it starts.
func waitReady(ctx context.Context, client kubernetes.Interface, done <-chan struct{}) error {
	ended := errors.New("kube-apiserver ended before it was ready")
	last := errors.New("no answer yet")
	err := wait.PollUntilContextTimeout(ctx, 50*time.Millisecond, apiServerTimeout, true, func(ctx context.Context) (bool, error) {
		select {
		case <-done:
			return false, ended
		default:
		}
		var code int
		answer := client.Discovery().RESTClient().Get().AbsPath("/readyz").Do(ctx).StatusCode(&code)
		if code != http.StatusOK {
			last = fmt.Errorf("/readyz answered %d: %w", code, answer.Error())
			return false, nil
		}
		for _, name := range []string{metav1.NamespaceDefault, metav1.NamespaceSystem} {
			_, err := client.CoreV1().Namespaces().Get(ctx, name, metav1.GetOptions{})
			if apierrors.IsNotFound(err) {
				last = err
				return false, nil
			}
			if err != nil {
				return false, err
			}
		}
		authorities, err := client.CoreV1().ConfigMaps(metav1.NamespaceSystem).Get(ctx, "extension-apiserver-authentication", metav1.GetOptions{})
		if apierrors.IsNotFound(err) || err == nil && authorities.Data["client-ca-file"] == "" {
			last = errors.New("want the authority of clients in kube-system, got none yet")
			return false, nil
		}
		return err == nil, err
	})
	if wait.Interrupted(err) {
		return fmt.Errorf("kube-apiserver not ready: %w (%w)", err, last)
	}
	return err
}
