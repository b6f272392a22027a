// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	utilversion "k8s.io/apimachinery/pkg/util/version"
	"k8s.io/apimachinery/pkg/util/wait"
	apiversion "k8s.io/apimachinery/pkg/version"
	"k8s.io/client-go/discovery"
	clientfeatures "k8s.io/client-go/features"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	basecompatibility "k8s.io/component-base/compatibility"
	"k8s.io/component-base/featuregate"
	"k8s.io/klog/v2"
	"k8s.io/kubernetes/cmd/kube-scheduler/app/options"
	"k8s.io/kubernetes/pkg/features"
)

const (
	versionTimeout = 5 * time.Second // of one request
	versionRetry   = 2 * time.Second

	gateSection   = "feature gate" // upstream's section of flags
	emulationFlag = "emulated-version"

	// maxLag is how many minor versions the API server may be older. It is the range of
	// kube-scheduler's --emulated-version.
	maxLag = 3
)

// matchServer asks the API server for its version. The scheduler emulates that version if
// the server is up to maxLag minor versions older, as if --emulated-version were given: it
// then needs no API that the server lacks. It is an error if the scheduler can't run with
// the server's version.
//
// While the server can't be asked, the scheduler starts all the same, as kube-scheduler
// does. If it turns out later that another version should be emulated, end gets the
// error: feature gates can't change while the scheduler runs.
func matchServer(ctx context.Context, server discovery.DiscoveryInterface, opts *options.Options, end func(error)) error {
	gate := opts.ComponentGlobalsRegistry.FeatureGateFor(basecompatibility.DefaultKubeComponent)
	got, err := serverVersion(ctx, server)
	if err == nil {
		if err := emulate(got, opts); err != nil {
			return err
		}
		return checkServed(server, gate)
	}
	flags := opts.Flags.FlagSet(gateSection)
	effective := opts.ComponentGlobalsRegistry.EffectiveVersionFor(basecompatibility.DefaultKubeComponent)
	given, binary := flags.Changed(emulationFlag), effective.BinaryVersion()
	own := effective.EmulationVersion()
	go func() {
		_ = wait.PollUntilContextCancel(ctx, versionRetry, false, func(ctx context.Context) (bool, error) {
			got, err := serverVersion(ctx, server)
			if err != nil {
				return false, nil
			}
			want, err := versionFor(got, binary, own, given)
			if err == nil && !want.EqualTo(own) {
				err = fmt.Errorf("the API server is %s and didn't answer before this scheduler had started as Kubernetes %s: start it again, and it will emulate %s", got, own, want)
			}
			if err == nil {
				err = checkServed(server, gate)
			}
			if err != nil {
				end(err)
			}
			return true, nil
		})
	}()
	return nil
}

// emulate sets the version that fits the API server, and with it the feature gates.
func emulate(server apiversion.Info, opts *options.Options) error {
	flags, registry := opts.Flags.FlagSet(gateSection), opts.ComponentGlobalsRegistry
	effective := registry.EffectiveVersionFor(basecompatibility.DefaultKubeComponent)
	own := effective.EmulationVersion()
	want, err := versionFor(server, effective.BinaryVersion(), own, flags.Changed(emulationFlag))
	if err != nil || want.EqualTo(own) {
		return err
	}
	if err := flags.Set(emulationFlag, basecompatibility.DefaultKubeComponent+"="+want.String()); err != nil {
		return err
	}
	if err := registry.Set(); err != nil {
		return fmt.Errorf("the API server is %s, and as Kubernetes %s this scheduler can't start: %w", server, want, err)
	}
	klog.InfoS("The API server is older than this scheduler, which emulates its version", "server", server.String(), "emulated", want.String(), "scheduler", own.String())
	return nil
}

// streamLists has informers trim each object as it arrives, instead of decoding whole lists. API servers can
// stream since 1.34, but a scheduler that emulates 1.34 wouldn't ask for it.
func streamLists(gate featuregate.MutableVersionedFeatureGate) error {
	const streams = featuregate.Feature(clientfeatures.WatchListClient)
	if gate.ExplicitlySet(streams) || gate.Enabled(streams) {
		return nil
	}
	return gate.SetFromMap(map[string]bool{string(streams): true})
}

// versionFor is the version to emulate for an API server. binary is the scheduler's own
// version, own the one that it emulates so far; a given one is kept.
//
// Kubernetes' version skew policy allows a scheduler to be as old as the API server or one
// minor version older. Builds without a version of their own, as v0.0.0-master, are let
// through.
func versionFor(server apiversion.Info, binary, own *utilversion.Version, given bool) (*utilversion.Version, error) {
	v, err := utilversion.ParseGeneric(server.GitVersion)
	if server.EmulationMinor != "" { // what the server serves, which may be less than it could
		v, err = utilversion.ParseGeneric(server.EmulationMajor + "." + server.EmulationMinor)
	}
	if err != nil || v.Major() != binary.Major() {
		return own, nil
	}
	oldest, newest := binary.SubtractMinor(maxLag), binary.AddMinor(1)
	todo := ""
	switch {
	case v.Minor() < oldest.Minor():
		todo = "upgrade the cluster"
	case v.Minor() > newest.Minor():
		todo = "upgrade Berth"
	case v.Minor() >= own.Minor():
		return own, nil
	case given:
		return nil, fmt.Errorf("--%s: want at most %d.%d, the version of the API server (%s), got %s: leave the flag out, and Berth chooses the version",
			emulationFlag, v.Major(), v.Minor(), server, own)
	default:
		return utilversion.MajorMinor(v.Major(), v.Minor()), nil
	}
	return nil, fmt.Errorf("this scheduler is built for an API server of Kubernetes %d.%d to %d.%d, but the API server is %s: %s",
		oldest.Major(), oldest.Minor(), newest.Major(), newest.Minor(), server, todo)
}

// watched are the resources that kube-scheduler watches if a feature gate is on. It
// schedules nothing before it has listed them, and doesn't say what it waits for.
var watched = []struct {
	gate               featuregate.Feature
	version, resources string
}{
	{features.DynamicResourceAllocation, "resource.k8s.io/v1", "resourceclaims"},
	{features.DRADeviceTaintRules, "resource.k8s.io/v1", "devicetaintrules"},
	{features.GenericWorkload, "scheduling.k8s.io/v1beta1", "podgroups"},
	{features.CompositePodGroup, "scheduling.k8s.io/v1alpha3", "compositepodgroups"},
}

// checkServed returns an error if the API server doesn't serve what the feature gates need.
func checkServed(server discovery.DiscoveryInterface, gate featuregate.FeatureGate) error {
	for _, w := range watched {
		if !gate.Enabled(w.gate) {
			continue
		}
		list, err := server.ServerResourcesForGroupVersion(w.version)
		if err != nil && !apierrors.IsNotFound(err) {
			return nil // no answer: the scheduler asks again, and logs why it can't list
		}
		if list == nil || !slices.ContainsFunc(list.APIResources, func(r metav1.APIResource) bool { return r.Name == w.resources }) {
			return fmt.Errorf("feature gate %s needs %s of %s, which the API server doesn't serve: turn the gate off, or serve the API (kube-apiserver's --runtime-config)",
				w.gate, w.resources, w.version)
		}
	}
	return nil
}

func serverVersion(ctx context.Context, server discovery.DiscoveryInterface) (info apiversion.Info, err error) {
	ctx, cancel := context.WithTimeout(ctx, versionTimeout)
	defer cancel()
	body, err := server.RESTClient().Get().AbsPath("/version").Do(ctx).Raw()
	if err != nil {
		return info, err
	}
	return info, json.Unmarshal(body, &info)
}

// serverClient connects as the scheduler will. Upstream makes its connection only after
// the feature gates are set, which depend on the server.
func serverClient(opts *options.Options) (discovery.DiscoveryInterface, error) {
	kubeconfig := opts.Deprecated.Kubeconfig
	if opts.ConfigFile != "" {
		file, err := configFile(opts.ConfigFile)
		if err != nil {
			return nil, err
		}
		kubeconfig = file.ClientConnection.Kubeconfig
	}
	var config *rest.Config
	var err error
	if kubeconfig == "" && opts.Master == "" {
		config, err = rest.InClusterConfig()
	} else {
		config, err = clientcmd.BuildConfigFromFlags(opts.Master, kubeconfig)
	}
	if err != nil {
		return nil, err
	}
	config.Timeout = versionTimeout
	return discovery.NewDiscoveryClientForConfig(config)
}
