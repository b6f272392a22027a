// SPDX-License-Identifier: Apache-2.0

package main

import (
	"slices"

	"github.com/spf13/pflag"
	"k8s.io/apiserver/pkg/server"
	basecompatibility "k8s.io/component-base/compatibility"
	logsapi "k8s.io/component-base/logs/api/v1"
	"k8s.io/kubernetes/cmd/kube-scheduler/app"
	"k8s.io/kubernetes/cmd/kube-scheduler/app/options"
	schedulerconfig "k8s.io/kubernetes/pkg/scheduler/apis/config"

	"github.com/berth-scheduler/berth/host"
	"github.com/berth-scheduler/berth/host/record"
	"github.com/berth-scheduler/berth/test/bench/macro/twin"
)

// schedulerName is the executable's name as a scheduler.
const schedulerName = "scheduler"

// runScheduler is a scheduler with Berth and the native twin built in, of which
// its configuration enables one or none. It does what berth-scheduler does,
// which is in a command and so can't be linked into this one.
func runScheduler(args []string) error {
	opts := options.NewOptions()
	flags := pflag.NewFlagSet(schedulerName, pflag.ContinueOnError)
	for _, f := range opts.Flags.FlagSets {
		flags.AddFlagSet(f)
	}
	if err := flags.Parse(args); err != nil {
		return err
	}
	if err := opts.ComponentGlobalsRegistry.Set(); err != nil {
		return err
	}
	gate := opts.ComponentGlobalsRegistry.FeatureGateFor(basecompatibility.DefaultKubeComponent)
	if err := logsapi.ValidateAndApply(opts.Logs, gate); err != nil {
		return err
	}
	ctx := server.SetupSignalContext()
	h := host.New(host.Options{})
	defer h.Close()
	plugins := []app.Option{app.WithPlugin(twin.Name, twin.Factory(twin.Name))}
	for _, name := range tenTwins() {
		plugins = append(plugins, app.WithPlugin(name, twin.Factory(name)))
	}
	for name, factory := range h.Registry() {
		plugins = append(plugins, app.WithPlugin(name, factory))
	}
	config, scheduler, err := app.Setup(ctx, opts, plugins...)
	if err != nil {
		return err
	}
	if err := h.SetProfiles(config.ComponentConfig.Profiles); err != nil {
		return err
	}
	if slices.ContainsFunc(config.ComponentConfig.Profiles[0].PluginConfig, func(c schedulerconfig.PluginConfig) bool { return c.Name == host.Name }) {
		host.Wrap(h, scheduler)
		recorder := record.New(ctx, record.DefaultBytes)
		recorder.Watch(scheduler)
		if err := recorder.Follow(config.InformerFactory); err != nil {
			return err
		}
	}
	h.SetLeading(true)
	err = app.Run(ctx, config, scheduler)
	if ctx.Err() != nil {
		return nil // asked to end
	}
	return err
}
