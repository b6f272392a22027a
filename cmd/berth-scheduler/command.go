// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"os"
	"runtime"
	"runtime/debug"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/apiserver/pkg/server"
	"k8s.io/client-go/tools/cache"
	cliflag "k8s.io/component-base/cli/flag"
	"k8s.io/component-base/cli/globalflag"
	basecompatibility "k8s.io/component-base/compatibility"
	"k8s.io/component-base/featuregate"
	"k8s.io/component-base/logs"
	logsapi "k8s.io/component-base/logs/api/v1"
	"k8s.io/component-base/term"
	"k8s.io/component-base/version/verflag"
	"k8s.io/kubernetes/cmd/kube-scheduler/app"
	"k8s.io/kubernetes/cmd/kube-scheduler/app/options"

	"github.com/berth-scheduler/berth/host"
	"github.com/berth-scheduler/berth/host/codecache"
	"github.com/berth-scheduler/berth/host/engine"
	"github.com/berth-scheduler/berth/host/record"
)

const commandName = "berth-scheduler"

// version is what -ldflags "-X main.version=v1.2.3" sets; else it is the
// module's version that Go recorded, if any.
var version string

const longHelp = `Berth is a kube-scheduler that loads your placement rules as WebAssembly modules,
from ConfigMaps or files. You don't need to build or restart it to change a rule.

Flags and the configuration file are those of kube-scheduler. Enable the plugin Berth
in the configuration file, and set its arguments (kind BerthArgs) under pluginConfig.
The section "Berth flags" below lists the additional flags.

Run it next to kube-scheduler, under another schedulerName, or instead of it.

Examples:
  # As a second scheduler
  berth-scheduler --config=scheduler-config.yaml

  # Keep compiled modules for the next start
  berth-scheduler --config=scheduler-config.yaml --berth-cache-dir=/var/cache/berth/modules

  # From your workstation, for pods with schedulerName: berth. workstation.yaml is
  # config/scheduler-config.yaml with the path of your kubeconfig under
  # clientConnection.kubeconfig. Never start it without --config: it would be a
  # second default-scheduler and compete with the cluster's own for each pod
  berth-scheduler --config=workstation.yaml

  # Start with all policies turned off
  berth-scheduler --config=scheduler-config.yaml --berth-suspend-all

  # Replace the cluster's kube-scheduler, and use its lease
  berth-scheduler --config=scheduler-config.yaml --berth-allow-kube-scheduler-lease \
      --leader-elect-resource-name=kube-scheduler

  # Print the configuration with all defaults. --master isn't called
  berth-scheduler --config=scheduler-config.yaml --master=http://localhost \
      --write-config-to=effective.yaml

  # Completion for this shell
  source <(berth-scheduler completion bash)`

// ownFlags are the flags that kube-scheduler doesn't have.
type ownFlags struct {
	suspendAll              bool
	allowKubeSchedulerLease bool
	cacheDir                string
	engine                  string
	cacheSize               quantity
	compileTime             time.Duration
	compileMemory           quantity
	compileInProcess        bool
	policyMemory            quantity
}

// addTo puts the flags into a section of their own.
func (f *ownFlags) addTo(sections *cliflag.NamedFlagSets) {
	fs := sections.FlagSet("Berth")
	fs.BoolVar(&f.suspendAll, "berth-suspend-all", false,
		"Start with all policies turned off. To turn them on again, restart the scheduler without this flag.")
	fs.BoolVar(&f.allowKubeSchedulerLease, "berth-allow-kube-scheduler-lease", false,
		"Allow the lease name \"kube-scheduler\" for leader election. Set this only if Berth replaces the cluster's kube-scheduler. If two schedulers share a lease, one of them does nothing.")
	fs.StringVar(&f.cacheDir, "berth-cache-dir", "",
		"Directory for compiled modules. If you keep it, a restart is faster. Other users must not have access, because the code in it runs as part of the scheduler. The default is a temporary directory.")
	f.cacheSize = quantity(codecache.DefaultMaxBytes)
	fs.Var(&f.cacheSize, "berth-cache-size",
		"Maximum size of all compiled modules. Those that weren't used for longest are removed first. One module can use a quarter.")
	fs.DurationVar(&f.compileTime, "berth-compile-time", codecache.DefaultTime,
		"Maximum processor time for compiling one module. A policy that needs more fails. After eight times as long by the clock, compiling stops and is tried again.")
	fs.Var(&f.compileMemory, "berth-compile-memory",
		"Maximum memory for checking and compiling modules, all together. A policy that needs more fails. The default is half of the container's memory limit, and at most 1Gi.")
	fs.BoolVar(&f.compileInProcess, "berth-compile-in-process", false,
		"Compile modules in the scheduler's own process, without limits on time and memory. Set this only if the scheduler can't start a second process. A module can harm the scheduler while it is compiled.")
	fs.Var(&f.policyMemory, "berth-policy-memory",
		"Maximum memory for the running modules of all policies together. Above it, the scheduler restarts the policy that uses the most. The default is half of the container's memory limit, or no maximum without such a limit.")
	fs.StringVar(&f.engine, "berth-engine", engine.Names[0],
		fmt.Sprintf("Engine that runs the modules: %s. Only %s is in every binary.", strings.Join(engine.Names, " or "), engine.Names[0]))
}

// newCommand returns the command. Like upstream's it may be executed once in a
// process, since feature gates and the signal handler are global. fail ends the process
// with an error while the scheduler runs.
func newCommand(fail func(error)) *cobra.Command {
	opts := options.NewOptions()
	own := &ownFlags{}

	cmd := &cobra.Command{
		Use:               commandName,
		Long:              longHelp,
		SilenceUsage:      true, // some 150 lines, after which nobody finds the error
		Args:              cobra.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		PersistentPreRunE: func(*cobra.Command, []string) error {
			return opts.ComponentGlobalsRegistry.Set()
		},
		RunE: func(cmd *cobra.Command, _ []string) error {
			return run(cmd, opts, own, fail)
		},
	}

	sections := opts.Flags
	own.addTo(sections)
	verflag.AddFlags(sections.FlagSet("global"))
	globalflag.AddGlobalFlags(sections.FlagSet("global"), cmd.Name(), logs.SkipLoggingConfigurationFlags())
	for _, name := range sections.Order {
		cmd.Flags().AddFlagSet(sections.FlagSets[name])
	}
	setDefaultLease(opts)
	setDefaultProtocol(opts)

	// Only the scheduler itself has the flags that upstream's help prints.
	subcommandHelp, subcommandUsage := cmd.HelpFunc(), cmd.UsageFunc()
	columns, _, _ := term.TerminalSize(cmd.OutOrStdout())
	cliflag.SetUsageAndHelpFunc(cmd, *sections, columns)
	help, usage := cmd.HelpFunc(), cmd.UsageFunc()
	cmd.SetHelpFunc(func(c *cobra.Command, args []string) {
		if c == cmd {
			help(c, args)
			return
		}
		subcommandHelp(c, args)
	})
	cmd.SetUsageFunc(func(c *cobra.Command) error {
		if c == cmd {
			return usage(c)
		}
		return subcommandUsage(c)
	})

	if err := cmd.RegisterFlagCompletionFunc("berth-engine", cobra.FixedCompletions(engine.Names, cobra.ShellCompDirectiveNoFileComp)); err != nil {
		panic(err)
	}
	if err := cmd.MarkFlagFilename("config", "yaml", "yml", "json"); err != nil {
		panic(err) // the flag is upstream's; its absence is a build against another version
	}
	return cmd
}

// run is the life of the process from parsed flags to termination. It returns
// nil after a requested termination. With leader election upstream ends the
// process itself when the election ends, so nothing may depend on what is
// deferred here.
func run(cmd *cobra.Command, opts *options.Options, own *ownFlags, fail func(error)) error {
	if printedVersion(cmd) {
		return nil
	}
	if err := engine.Check(own.engine); err != nil {
		return fmt.Errorf("--berth-engine: %w", err)
	}
	gate := opts.ComponentGlobalsRegistry.FeatureGateFor(basecompatibility.DefaultKubeComponent)
	if err := logsapi.ValidateAndApply(opts.Logs, gate); err != nil {
		return err
	}
	if err := chooseLease(opts, gate, own.allowKubeSchedulerLease); err != nil {
		return err
	}
	system := os.DirFS("/")
	leaveRoom := limitHeap(system)
	ctx := server.SetupSignalContext()
	if opts.WriteConfigTo == "" { // which needs no API server
		client, err := serverClient(opts)
		if err != nil {
			return err
		}
		if err := matchServer(ctx, client, opts, fail); err != nil {
			return err
		}
		if err := streamLists(gate.(featuregate.MutableVersionedFeatureGate)); err != nil {
			return err
		}
	}
	cliflag.PrintFlags(cmd.Flags())

	informerName, err := cache.NewInformerName(commandName)
	if err != nil {
		return err
	}
	opts.InformerName = informerName

	h := host.New(host.Options{
		OwnsClient: true,
		SuspendAll: own.suspendAll,
		Engine:     own.engine,
		CacheDir:   own.cacheDir, CacheBytes: int64(own.cacheSize),
		CompileTime: own.compileTime, CompileBytes: int64(own.compileMemory),
		CompileInProcess: own.compileInProcess,
		PolicyBytes:      policyBytes(own.policyMemory, system),
	})
	defer h.Close()
	go wait.Until(func() { leaveRoom(h.PolicyBytes()) }, time.Second, ctx.Done())
	var plugins []app.Option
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
	host.Wrap(h, scheduler)
	if err := host.CorrectEvents(ctx, config.EventBroadcaster, config.KubeConfig); err != nil {
		return err
	}
	recorder := record.New(ctx, record.DefaultBytes)
	recorder.Watch(scheduler)
	if err := recorder.Follow(config.InformerFactory); err != nil {
		return err
	}
	if config.SecureServing != nil && config.Authentication.Authenticator != nil {
		pods := config.InformerFactory.Core().V1().Pods().Lister()
		servePath(config, ownPaths, record.ForReaders(answers(recorder, pods), config.Authentication.Authenticator, config.Authorization.Authorizer))
	}
	if mutable, ok := gate.(featuregate.MutableFeatureGate); ok {
		mutable.AddMetrics()
	}
	opts.ComponentGlobalsRegistry.AddMetrics()

	if config.LeaderElection != nil {
		config.LeaderElection.Name = config.ComponentConfig.LeaderElection.ResourceName // in the metrics; else it is kube-scheduler's
		h.StandBy()
		config.LeaderElection.Lock = watchLock(config.LeaderElection.Lock, h.SetLeading, h.CatchUp)
	} else {
		h.SetLeading(true)
	}
	config.InformerFactory = host.CorrectResourceMetrics(config.InformerFactory)
	err = app.Run(ctx, config, scheduler)
	if ctx.Err() != nil {
		return nil // asked to end; upstream calls that "finished without leader elect"
	}
	return err
}

// printedVersion answers --version, and --version=raw as upstream does. The
// Kubernetes version is the module's: the version package knows it only when
// the linker is told.
func printedVersion(cmd *cobra.Command) bool {
	if flag := cmd.Flags().Lookup("version"); flag.Value.String() != "true" {
		verflag.PrintAndExitIfRequested()
		return false
	}
	berth, kubernetes := version, "(unknown)"
	if info, ok := debug.ReadBuildInfo(); ok {
		if berth == "" {
			berth = info.Main.Version
		}
		for _, module := range info.Deps {
			if module.Path == "k8s.io/kubernetes" {
				kubernetes = module.Version
			}
		}
	}
	if berth == "" {
		berth = "(devel)"
	}
	fmt.Fprintf(os.Stdout, "%s %s, Kubernetes %s, %s\n", commandName, berth, kubernetes, runtime.Version())
	return true
}
