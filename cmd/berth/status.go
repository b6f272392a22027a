// SPDX-License-Identifier: Apache-2.0

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/berth-scheduler/berth/host/clip"
)

// statusInterval is between two looks of --wait.
const statusInterval = 500 * time.Millisecond

type statusOptions struct {
	names   []string
	wait    bool
	timeout time.Duration
	output  string
}

func newStatus(io streams) *cobra.Command {
	var where connection
	var opts statusOptions
	cmd := &cobra.Command{
		Use:   "status [NAME...]",
		Short: "Show the state of a cluster's policies, or wait until they are active",
		Long: `Show the state of the policies in a cluster: the active version, and what is wrong.

NAME is the name of a policy or of its ConfigMap. Without a name, the command lists
all policies. It also lists the ConfigMaps that look like a policy but that the
scheduler ignores, because the label is missing or they are in another namespace.

--wait waits until the newest version of each policy is active. The newest version is
the one in the ConfigMap, so you can run the command right after kubectl apply. The
command ends as soon as the scheduler has accepted or rejected this version.

You need permission to get ConfigMaps in the namespace that the scheduler writes to,
and to list ConfigMaps in the namespace of the policies.
` + moreFlags + `

Exit codes if you give a NAME or --wait:
  0  the newest version of each policy is active
  1  the cluster can't be reached, or a permission is missing
  2  the command line is wrong
  3  a policy isn't active: it is Failed, Quarantined or Suspended, the scheduler never
     asks it, or the scheduler rejected the newest version and still uses an older one
  4  the scheduler hasn't decided on the newest version, with --wait: within --timeout
  5  there is no policy with this name`,
		Example: `  berth status
  berth pack policy.yaml team-pools.wasm | kubectl apply --server-side -f - && berth status team-pools --wait
  berth status -o json | jq -r '.policies[] | select(.state != "Active") | .name'`,
		ValidArgsFunction: where.completeNames,
		RunE: func(cmd *cobra.Command, args []string) error {
			switch {
			case !slices.Contains(statusFormats, opts.output):
				return usageError{fmt.Errorf("--output: want %s, got %q", joinOr(statusFormats), opts.output)}
			case cmd.Flags().Changed("timeout") && !opts.wait:
				return usageError{errors.New("--timeout: want --wait with it")}
			case opts.timeout <= 0:
				return usageError{fmt.Errorf("--timeout: want more than 0s, got %s", opts.timeout)}
			}
			opts.names = args
			l, err := where.connect()
			if err != nil {
				return err
			}
			return l.status(cmd.Context(), opts, io)
		},
	}
	where.addTo(cmd, namespaceHelp)
	cmd.Flags().BoolVar(&opts.wait, "wait", false, "wait until the newest version of each policy is active")
	cmd.Flags().DurationVar(&opts.timeout, "timeout", time.Minute, "how long --wait waits")
	outputFlag(cmd, &opts.output, statusFormats...)
	return cmd
}

// status prints how policies are, once that is what was asked for. The error has the
// exit code.
func (l *liveCluster) status(ctx context.Context, o statusOptions, io streams) error {
	var r statusReport
	var said string
	begun := time.Now()
	look := func(ctx context.Context) (done bool, err error) {
		now, err := l.report(ctx, o.names)
		if err != nil {
			return false, err // and what was seen last is what can be shown
		}
		r = now
		waits := r.waitsFor()
		if time.Since(begun) > quiet && waits != said && waits != "" {
			said = waits
			fmt.Fprintln(io.err, "waiting for "+waits)
		}
		return !o.wait || waits == "" || len(r.missing) > 0, nil
	}
	err := wait.PollUntilContextTimeout(ctx, statusInterval, o.timeout, true, look)
	late := o.wait && ctx.Err() == nil && wait.Interrupted(err)
	if err != nil && !late {
		return err
	}
	if len(o.names) == 0 {
		if r.Ignored, err = l.ignored(ctx); err != nil {
			fmt.Fprintf(io.err, "ConfigMaps that are ignored aren't shown: %s\n", clip.OneLine(err.Error()))
		}
	}
	if len(r.missing) == 0 || len(r.Policies) > 0 {
		if err := r.write(io, o.output); err != nil {
			return err
		}
	}
	switch {
	case len(r.missing) > 0:
		return exitError{exitNotFound, l.notFound(ctx, r.missing[0])}
	case late:
		return exitError{exitTimeout, fmt.Errorf("timed out after %s waiting for %s; is the scheduler running?", o.timeout, r.waitsFor())}
	case o.wait || len(o.names) > 0:
		return r.notActive()
	}
	return nil
}

// notFound says that there is no policy of a name, and what may have been meant.
func (l *liveCluster) notFound(ctx context.Context, name string) error {
	err := fmt.Errorf("want a policy in namespace %s, got none that is called %q", l.policyNamespace, name)
	like, _ := l.ignored(ctx) // without an answer there is no hint
	for _, i := range like {
		if i.Name == name {
			return fmt.Errorf("%w; %s/%s in namespace %s is %s", err, strings.ToLower(i.Kind), i.Name, i.Namespace, i.Message)
		}
	}
	return err
}

// waitsFor names the policies that the scheduler hasn't decided on; "" for none.
func (r *statusReport) waitsFor() string {
	var names []string
	for _, p := range r.Policies {
		if p.Loading {
			names = append(names, p.Name+": "+p.text())
		}
	}
	return strings.Join(names, ", ")
}

// notActive is about the first policy whose newest version doesn't decide.
func (r *statusReport) notActive() error {
	for _, p := range r.Policies {
		if p.Loading {
			return exitError{exitTimeout, fmt.Errorf("%s: %s", p.Name, p.text())}
		}
		if !p.Decides() {
			return exitError{exitNotActive, fmt.Errorf("%s: %s: %s", p.Name, cmp.Or(p.Reason, p.State), p.text())}
		}
	}
	return nil
}
