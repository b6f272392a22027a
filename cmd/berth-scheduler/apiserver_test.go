// SPDX-License-Identifier: Apache-2.0

package main

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	utilversion "k8s.io/apimachinery/pkg/util/version"
	apiversion "k8s.io/apimachinery/pkg/version"
	"k8s.io/apiserver/pkg/util/compatibility"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/kubernetes/cmd/kube-scheduler/app/options"
)

func TestVersionFor(t *testing.T) {
	const current = "1.37"
	for _, tt := range []struct {
		server, emulation string // what the API server says
		given             string // --emulated-version
		want, refused     string
	}{
		{server: "v1.37.0", want: current},
		{server: "v1.37.2-eks-1a2b3c4", want: current},
		{server: "v1.38.1+k3s1", want: current},
		{server: "v1.36.8", want: "1.36"},
		{server: "v1.35.12-gke.100", want: "1.35"},
		{server: "v1.34.4", want: "1.34"},
		{server: "v1.33.9", refused: "Kubernetes 1.34 to 1.38, but the API server is v1.33.9: upgrade the cluster"},
		{server: "v1.39.0-alpha.1", refused: "but the API server is v1.39.0-alpha.1: upgrade Berth"},
		{server: "v1.37.3", emulation: "36", want: "1.36"},
		{server: "v0.0.0-master+$Format:%H$", emulation: "35", want: "1.35"},
		{server: "v0.0.0-master+$Format:%H$", want: current},
		{server: "(devel)", want: current},
		{server: "", want: current},
		{server: "v1.36.8", given: "1.35", want: "1.35"},
		{server: "v1.38.0", given: "1.35", want: "1.35"},
		{server: "v1.35.12", given: "1.36", refused: "--emulated-version: want at most 1.35, the version of the API server (v1.35.12), got 1.36"},
	} {
		server := apiversion.Info{GitVersion: tt.server}
		if tt.emulation != "" {
			server.EmulationMajor, server.EmulationMinor = "1", tt.emulation
		}
		own := current
		if tt.given != "" {
			own = tt.given
		}
		got, err := versionFor(server, utilversion.MustParse("1.37.2"), utilversion.MustParse(own), tt.given != "")
		if tt.refused != "" {
			if err == nil || !strings.Contains(err.Error(), tt.refused) {
				t.Errorf("%+v: want it refused, got %v, %v", tt, got, err)
			}
			continue
		}
		if err != nil || got.String() != tt.want {
			t.Errorf("%+v: got %v, %v", tt, got, err)
		}
	}
}

// The range is that of kube-scheduler's own flag.
func TestEmulationRange(t *testing.T) {
	effective := compatibility.DefaultBuildEffectiveVersion()
	if got, want := effective.AllowedEmulationVersionRange(), effective.BinaryVersion().SubtractMinor(maxLag).String()+".."; !strings.HasPrefix(got, want) {
		t.Errorf("want %s as kube-scheduler's range, got %s", want, got)
	}
}

// versionServer is an API server that knows its version and no API, after some requests
// that fail.
func versionServer(t *testing.T, version string, failures int32) *httptest.Server {
	t.Helper()
	var asked atomic.Int32
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case asked.Add(1) <= failures:
			http.Error(w, "not ready", http.StatusBadGateway)
		case r.URL.Path == "/version":
			_, _ = fmt.Fprintf(w, `{"major": "1", "gitVersion": %q}`, version)
		default:
			http.NotFound(w, r)
		}
	}))
	t.Cleanup(s.Close)
	return s
}

// The command ends with one sentence where it can't run with the API server.
func TestUnfitServer(t *testing.T) {
	for _, tt := range []struct{ name, version, gates, want string }{
		{"too old", "v1.30.1", "", "but the API server is v1.30.1: upgrade the cluster"},
		{"a gate that the emulated version hasn't got", "v1.35.2", "InterPodAffinityHostnameFastPath=true",
			"the API server is v1.35.2, and as Kubernetes 1.35 this scheduler can't start: cannot set feature gate InterPodAffinityHostnameFastPath"},
		{"an API that isn't served", "v1.35.2", "", "feature gate DynamicResourceAllocation needs resourceclaims of resource.k8s.io/v1, which the API server doesn't serve"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			_, stderr, code := execute(t, "--master="+versionServer(t, tt.version, 0).URL, "--secure-port=0", "--leader-elect=false", "--feature-gates="+tt.gates)
			lines := strings.Split(strings.TrimSpace(stderr), "\n")
			if last := lines[len(lines)-1]; code != 1 || !strings.HasPrefix(last, "berth-scheduler: ") || !strings.Contains(last, tt.want) {
				t.Errorf("want it to end with %q, got exit code %d and\n%s", tt.want, code, stderr)
			}
		})
	}
}

// A server that doesn't answer yet is asked again. What was emulated until then can't change.
func TestServerNotReady(t *testing.T) {
	for version, want := range map[string]string{"v1.30.1": "upgrade the cluster", "v1.35.2": "start it again, and it will emulate 1.35"} {
		client, err := kubernetes.NewForConfig(&rest.Config{Host: versionServer(t, version, 2).URL})
		if err != nil {
			t.Fatal(err)
		}
		ended := make(chan error, 1)
		if err := matchServer(t.Context(), client.Discovery(), options.NewOptions(), func(err error) { ended <- err }); err != nil {
			t.Fatalf("want the start not to fail, got %v", err)
		}
		if err := <-ended; !strings.Contains(err.Error(), version) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: want it named and %q, got %v", version, want, err)
		}
	}
}

// A scheduler that emulates 1.34 streams its lists too, unless the operator says otherwise.
func TestStreamLists(t *testing.T) {
	for given, want := range map[string]bool{"": true, "WatchListClient=false": false} {
		gate := utilfeature.DefaultMutableFeatureGate.DeepCopyAndReset()
		if err := errors.Join(gate.SetEmulationVersion(utilversion.MajorMinor(1, 34)), gate.Set(given), streamLists(gate)); err != nil {
			t.Fatal(err)
		}
		if got := gate.Enabled("WatchListClient"); got != want {
			t.Errorf("--feature-gates=%s: want streams: %t", given, want)
		}
	}
}
