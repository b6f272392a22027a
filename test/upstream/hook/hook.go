// SPDX-License-Identifier: Apache-2.0

// Package hook puts Berth into the schedulers that Kubernetes' own tests make. The copies
// of those tests call it in the place of scheduler.New.
package hook

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/dynamic/dynamicinformer"
	"k8s.io/client-go/informers"
	clientset "k8s.io/client-go/kubernetes"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler"
	frameworkruntime "k8s.io/kubernetes/pkg/scheduler/framework/runtime"
	"k8s.io/kubernetes/pkg/scheduler/profile"

	"github.com/berth-scheduler/berth/host"
)

// The environment says what is tested.
var (
	// configuration is Stock, NoPolicies or Policies.
	configuration = os.Getenv("BERTH_UPSTREAM")
	// dir has the policies, and keeps their compiled modules: each test makes schedulers.
	dir = os.Getenv("BERTH_UPSTREAM_DIR")
)

// Configurations, as BERTH_UPSTREAM names them.
const (
	Stock      = "stock"       // the scheduler without Berth
	NoPolicies = "no-policies" // Berth as config/scheduler-config.yaml enables it
	Policies   = "policies"    // all plugins of Berth, with the policies of a folder
)

// ending is how long a scheduler may take to end: a test says only when it should.
const ending = 2 * time.Second

// New is scheduler.New with Berth in every profile. Policies are there when it returns.
func New(ctx context.Context, client clientset.Interface, informerFactory informers.SharedInformerFactory, dynInformerFactory dynamicinformer.DynamicSharedInformerFactory,
	recorderFactory profile.RecorderFactory, opts ...scheduler.Option) (*scheduler.Scheduler, error) {
	switch configuration {
	case Stock:
		return scheduler.New(ctx, client, informerFactory, dynInformerFactory, recorderFactory, opts...)
	case NoPolicies, Policies:
	default:
		return nil, fmt.Errorf("want BERTH_UPSTREAM to be %s, %s or %s, got %q", Stock, NoPolicies, Policies, configuration)
	}
	args := "apiVersion: berth.dev/v1alpha1\nkind: BerthArgs\npolicyNamespace: berth-system\nstateNamespace: berth-state\n"
	if configuration == Policies {
		args += "policyDir: " + filepath.Join(dir, "policies") + "\n"
	}
	for _, ns := range []string{"berth-system", "berth-state"} {
		_, err := client.CoreV1().Namespaces().Create(ctx, &v1.Namespace{Name: ns}, metav1.CreateOptions{})
		if err != nil && !apierrors.IsAlreadyExists(err) { // an API server may have several schedulers
			return nil, fmt.Errorf("create namespace %s: %w", ns, err)
		}
	}
	given := read(opts)
	h := host.New(host.Options{CacheDir: filepath.Join(dir, "cache"), CompileInProcess: true})
	var plugin *host.Berth
	registry := frameworkruntime.Registry{}
	for name, factory := range h.Registry() {
		registry[name] = func(ctx context.Context, obj runtime.Object, handle fwk.Handle) (fwk.Plugin, error) {
			p, err := factory(ctx, obj, handle)
			if name == host.Name && err == nil {
				plugin = p.(*host.Berth)
			}
			return p, err
		}
	}
	if err := registry.Merge(given.registry); err != nil {
		return nil, err
	}
	profiles := withBerth(given.profiles, args)
	s, err := scheduler.New(ctx, client, informerFactory, dynInformerFactory, recorderFactory,
		append(slices.Clone(opts), scheduler.WithProfiles(profiles...), scheduler.WithFrameworkOutOfTreeRegistry(registry))...)
	if err != nil {
		return nil, err
	}
	if err := h.SetProfiles(profiles); err != nil {
		return nil, err
	}
	host.Wrap(h, s)
	h.SetLeading(true)
	context.AfterFunc(ctx, func() { time.AfterFunc(ending, h.Close) })
	return s, ready(ctx, plugin)
}

// ready waits until pods may pass, which Berth holds until its policies are loaded, and
// looks whether the policies are really asked.
func ready(ctx context.Context, plugin *host.Berth) error {
	if plugin == nil {
		return errors.New("no profile has the plugin " + host.Name)
	}
	probe := &v1.Pod{Name: "probe", UID: "probe"}
	end := time.Now().Add(time.Minute)
	for s := plugin.PreEnqueue(ctx, probe); !s.IsSuccess(); s = plugin.PreEnqueue(ctx, probe) {
		if time.Now().After(end) {
			return fmt.Errorf("want pods let through within a minute, got %q", s.Message())
		}
		time.Sleep(5 * time.Millisecond)
	}
	// A pod isn't signed if a policy matches it that isn't pure, as neutral.
	if _, s := plugin.SignPod(ctx, probe); s.IsSuccess() == (configuration == Policies) {
		return fmt.Errorf("want policies active: %t, but a pod is signed: %t", configuration == Policies, s.IsSuccess())
	}
	return nil
}
