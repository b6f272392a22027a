// SPDX-License-Identifier: Apache-2.0

package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"
	v1 "k8s.io/api/core/v1"

	"github.com/berth-scheduler/berth/host"
	"github.com/berth-scheduler/berth/host/clip"
	"github.com/berth-scheduler/berth/host/simulator"
	"github.com/berth-scheduler/berth/host/source"
	"github.com/berth-scheduler/berth/host/why"
)

// What may become of a pod with another version of a policy.
const (
	becomesPending = "pending" // it fits a node now, and wouldn't any more
	becomesFitting = "fits"    // the opposite
	becomesMoved   = "moved"   // another node would be chosen
)

var (
	diffFormats = []string{"text", "json", "yaml"}
	failIfs     = []string{becomesPending, becomesMoved, "any"}
)

type diffOptions struct {
	pods   int
	file   string // a dump
	failIf string
	config string
	output string
}

func newDiff(io streams) *cobra.Command {
	var where connection
	var opts diffOptions
	cmd := &cobra.Command{
		Use:   "diff POLICY.YAML MODULE",
		Short: "Show what a new version of a policy would change in a cluster",
		Long: `Show what a new version of a policy would change in a cluster.

The command decides about the cluster's pods twice on your machine: with the policies that
the cluster has, and with your version in place of the policy with the same name. It uses
kube-scheduler's own code, as berth explain does, and changes nothing in the cluster.

Each pod is decided about alone, as if it had no node yet and all others stayed where they
are. Namespaces share --pods equally. In each namespace, pending pods come first.

With -f, you need no cluster. FILE is the output of
` + dumpHelp + `.

With --fail-if, the command ends with exit code 3 if there is such a pod: ` + becomesPending + ` if one that
fits a node now wouldn't fit any, ` + becomesMoved + ` if one would go to another node or wouldn't fit any,
any for every difference. Large pods that take too long aren't compared, and don't count.
A policy of the cluster that can't run here may keep pods pending, and so hide a difference.
If it does and no other one is found, --fail-if ends with exit code 1.

` + moreFlags,
		Example: `  berth diff policy.yaml team-pools.wasm
  berth diff policy.yaml team-pools.wasm --pods 5000 --fail-if pending
  kubectl get nodes,pods -A -o json | berth diff policy.yaml team-pools.wasm -f -`,
		Args: argCount(2, 2, "POLICY.YAML and MODULE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := opts.check(); err != nil {
				return err
			}
			if opts.pods < 1 {
				return usageError{fmt.Errorf("--pods: want 1 or more, got %d", opts.pods)}
			}
			if isRecord(opts.file) {
				return usageError{fmt.Errorf("--file: want the output of kubectl get, got a record; use berth replay %s %s", opts.file, strings.Join(args, " "))}
			}
			doc, err := newerPolicy(args, io)
			if err != nil {
				return err
			}
			var in snapshot
			if opts.file != "" {
				in, err = readDump(opts.file, io.in)
			} else {
				in, err = where.connect()
			}
			if err != nil {
				return err
			}
			r, err := diff(cmd.Context(), in, where.overrides.Context.Namespace, doc, opts, io)
			if err != nil {
				return err
			}
			if err := r.write(io, opts.output); err != nil {
				return err
			}
			return r.fail(opts.failIf)
		},
	}
	where.addTo(cmd, "namespace of the pods (default: all)")
	cmd.Flags().StringVarP(&opts.file, "file", "f", "", "file of kubectl get, in place of the cluster")
	cmd.Flags().IntVar(&opts.pods, "pods", 500, "number of pods to decide about")
	cmd.Flags().StringVar(&opts.failIf, "fail-if", "", "end with exit code 3 for these differences: "+joinOr(failIfs))
	cmd.Flags().StringVar(&opts.config, "config", "", "file with the scheduler's KubeSchedulerConfiguration (default: the one in the cluster)")
	outputFlag(cmd, &opts.output, diffFormats...)
	return cmd
}

// check is about the flags that berth replay has, too.
func (o *diffOptions) check() error {
	switch {
	case !slices.Contains(diffFormats, o.output):
		return usageError{fmt.Errorf("--output: want %s, got %q", joinOr(diffFormats), o.output)}
	case o.failIf != "" && !slices.Contains(failIfs, o.failIf):
		return usageError{fmt.Errorf("--fail-if: want %s, got %q", joinOr(failIfs), o.failIf)}
	}
	return nil
}

// newerPolicy is the policy of POLICY.YAML and MODULE.
func newerPolicy(args []string, io streams) (doc source.Document, _ error) {
	doc, meta, err := packed(args, packOptions{}, io)
	doc.Name = meta.Name
	doc.Key = "file/" + doc.Name
	return doc, err
}

// diffReport is what berth diff and berth replay print.
type diffReport struct {
	Policy string `json:"policy"`
	// New says that the cluster has no policy of this name, so that none was replaced.
	New bool `json:"new,omitempty"`
	// Pods is how many were decided about.
	Pods int `json:"pods"`
	// LeftOut is how many pods were beyond --pods.
	LeftOut int `json:"leftOut,omitempty"`
	// Unfinished are large pods that took too long, as namespace/name.
	Unfinished []string  `json:"unfinished,omitempty"`
	Changes    []podDiff `json:"changes"`
	// Uses are how the cluster would be left, of a replay.
	Uses []useDiff `json:"uses,omitempty"`

	// Policies of the cluster that can't run here, so that nobody knows whether a pod would move, or become pending.
	hidesMoved, hidesPending string
}

// noteBlocker is for each compared pod, with its node under the new version.
func (r *diffReport) noteBlocker(policy, then string) {
	r.hidesMoved = cmp.Or(r.hidesMoved, policy)
	if then == "" {
		r.hidesPending = cmp.Or(r.hidesPending, policy)
	}
}

// useDiff is a number about the cluster, with either version.
type useDiff struct {
	What string `json:"what"`
	Now  int64  `json:"now"`
	Then int64  `json:"then"`
}

type podDiff struct {
	Pod  string `json:"pod"` // namespace/name
	What string `json:"what"`
	Now  string `json:"now,omitempty"`  // the node that the scheduler would choose
	Then string `json:"then,omitempty"` // with the new version
	Why  string `json:"why,omitempty"`
}

// diff compares decisions about the pods of a namespace, or with "" of all.
func diff(ctx context.Context, in snapshot, namespace string, doc source.Document, o diffOptions, io streams) (*diffReport, error) {
	done := io.meanwhile("reading the cluster and deciding about its pods; a large one takes a minute")
	defer done()
	cfg, _, err := in.schedulerConfig(ctx, o.config)
	if err != nil {
		return nil, err
	}
	now, err := in.simulator(ctx, cfg.DeepCopy(), host.Options{})
	if err != nil {
		return nil, err
	}
	defer now.Close()
	then, err := in.simulator(ctx, cfg, host.Options{Instead: []source.Document{doc}})
	if err != nil {
		return nil, err
	}
	defer then.Close()
	if _, err := runs(ctx, then, doc.Name); err != nil {
		return nil, err
	}
	failed, err := now.Policies(ctx)
	if err != nil {
		return nil, err
	}
	sayFailed(failed, io)
	pods, err := now.Pods(namespace)
	if err != nil {
		return nil, err
	}
	r := &diffReport{Policy: doc.Name, New: !now.Has(doc.Name), LeftOut: max(len(pods)-o.pods, 0), Changes: []podDiff{}}
	for _, p := range sample(pods, o.pods) {
		a, err := now.Decide(ctx, p)
		if err != nil {
			return nil, err
		}
		b, err := then.Decide(ctx, p)
		if err != nil {
			return nil, err
		}
		if a.Unfinished || b.Unfinished {
			r.Unfinished = append(r.Unfinished, a.Pod)
			continue
		}
		r.Pods++
		r.noteBlocker(now.Blocker(p), b.Node)
		if what := change(a, b); what != "" {
			r.Changes = append(r.Changes, podDiff{Pod: a.Pod, What: what, Now: a.Node, Then: b.Node, Why: because(a, b)})
		}
	}
	return r, nil
}

// runs is an error if a policy can't run, and says of each that can't why.
func runs(ctx context.Context, s *simulator.Simulator, policy string) (failed map[string]string, err error) {
	failed, err = s.Policies(ctx)
	if why := failed[policy]; why != "" {
		err = fmt.Errorf("policy %s can't run: %s", policy, why)
	}
	return failed, err
}

func sayFailed(failed map[string]string, io streams) {
	for _, name := range sortedKeys(failed) {
		fmt.Fprintf(io.err, "policy %s can't run here: %s\n", clip.Printable(name), clip.Printable(failed[name]))
	}
}

// change says what becomes of a pod: "" if one of the nodes that are best now is still one.
func change(now, then *simulator.Decision) string {
	switch {
	case now.Node == "" && then.Node == "":
		return ""
	case now.Node == "":
		return becomesFitting
	case then.Node == "":
		return becomesPending
	case slices.ContainsFunc(now.Best(), func(node string) bool { return slices.Contains(then.Best(), node) }):
		return ""
	}
	return becomesMoved
}

// because says why another version has a pod go elsewhere, or nowhere.
func because(now, then *simulator.Decision) string {
	switch {
	case len(then.Gates) > 0:
		return then.Gates[0].Reason + " (" + then.Gates[0].Plugin + ")"
	case then.Node == "":
		return why.Unfit(then)
	case now.Node == "":
		return "before: " + why.Unfit(now)
	}
	if n, _ := then.About(now.Node); n.Rejection != nil {
		return fmt.Sprintf("%s is rejected: %s", now.Node, why.InWords(n.Rejection.Reasons))
	}
	if n, _ := now.About(then.Node); n.Rejection != nil {
		return fmt.Sprintf("%s was rejected: %s", then.Node, why.InWords(n.Rejection.Reasons))
	}
	return otherScores(now, then)
}

// otherScores names the plugin whose scores have changed most in favour of the new node.
func otherScores(now, then *simulator.Decision) string {
	points := func(d *simulator.Decision, node string) map[string]int64 {
		m := map[string]int64{}
		if n, _ := d.About(node); n.Score != nil {
			for _, p := range n.Score.Parts {
				m[p.Plugin] = p.Score
			}
		}
		return m
	}
	a, b := now.Node, then.Node
	nowA, nowB, thenA, thenB := points(now, a), points(now, b), points(then, a), points(then, b)
	best, most := "", int64(0)
	for _, plugin := range slices.Concat(sortedKeys(thenB), sortedKeys(nowA)) { // one may give no points any more
		if gain := thenB[plugin] - thenA[plugin] - nowB[plugin] + nowA[plugin]; gain > most {
			best, most = plugin, gain
		}
	}
	return fmt.Sprintf("%s gives %s %d points and %s %d (before: %d and %d)", best, a, thenA[best], b, thenB[best], nowA[best], nowB[best])
}

// sample takes at most n pods. Namespaces get equal parts, or one with a backlog would hide all others.
func sample(pods []*v1.Pod, n int) (chosen []*v1.Pod) {
	of := map[string][]*v1.Pod{}
	for _, p := range pods {
		of[p.Namespace] = append(of[p.Namespace], p)
	}
	namespaces := sortedKeys(of)
	slices.SortStableFunc(namespaces, func(a, b string) int { return len(of[a]) - len(of[b]) }) // small ones leave a rest
	for i, namespace := range namespaces {
		chosen = append(chosen, sampleOfNamespace(of[namespace], (n-len(chosen))/(len(namespaces)-i))...)
	}
	slices.SortStableFunc(chosen, func(a, b *v1.Pod) int { return cmp.Compare(a.Namespace, b.Namespace) })
	return chosen
}

// sampleOfNamespace takes at most n pods: pending ones, then running ones from the whole list.
func sampleOfNamespace(pods []*v1.Pod, n int) []*v1.Pod {
	slices.SortFunc(pods, func(a, b *v1.Pod) int { return cmp.Compare(a.Name, b.Name) })
	var chosen, running []*v1.Pod
	for _, p := range pods {
		if p.Spec.NodeName == "" {
			chosen = append(chosen, p)
		} else {
			running = append(running, p)
		}
	}
	chosen = chosen[:min(len(chosen), n)]
	more := min(n-len(chosen), len(running))
	for i := range more {
		chosen = append(chosen, running[i*len(running)/more])
	}
	return chosen
}

// fail has the exit code that --fail-if asks for.
func (r *diffReport) fail(failIf string) error {
	for _, c := range r.Changes {
		if failIf == "any" || c.What == becomesPending && failIf != "" || c.What == failIf {
			return exitError{exitNotActive, fmt.Errorf("--fail-if %s: pod %s", failIf, c.Pod)}
		}
	}
	hides := r.hidesMoved
	if failIf == becomesPending {
		hides = r.hidesPending
	}
	if failIf != "" && hides != "" {
		return fmt.Errorf("--fail-if: want policies that can run here, got %s, whose pods stay pending and show no differences", clip.Printable(hides))
	}
	return nil
}

func (r *diffReport) write(io streams, format string) error {
	if format != "text" {
		return writeAs(io.out, format, r)
	}
	count := map[string]int{}
	for _, c := range r.Changes {
		count[c.What]++
	}
	var b strings.Builder
	fmt.Fprintf(&b, "With this version of %s, %d of %d pods would be decided on differently: %d would go to another node, %d would fit no node any more, %d that fit none now would fit one.\n",
		r.Policy, len(r.Changes), r.Pods, count[becomesMoved], count[becomesPending], count[becomesFitting])
	if r.New {
		fmt.Fprintf(&b, "The cluster has no policy %s. The comparison adds it, and replaces no policy.\n", r.Policy)
	}
	if r.LeftOut > 0 {
		fmt.Fprintf(&b, "%d more pods weren't compared. Raise --pods to include them.\n", r.LeftOut)
	}
	if len(r.Unfinished) > 0 {
		fmt.Fprintf(&b, "%d large pods weren't compared, because they took too long. The first is %s.\n", len(r.Unfinished), r.Unfinished[0])
	}
	if len(r.Changes) > 0 {
		w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
		fmt.Fprintln(w, "\nPOD\tNOW\tTHEN\tWHY")
		for _, c := range r.Changes {
			fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", c.Pod, cmp.Or(c.Now, "none"), cmp.Or(c.Then, "none"), c.Why)
		}
		_ = w.Flush() // a Builder takes all
	}
	if len(r.Uses) > 0 {
		w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
		fmt.Fprintln(w, "\nCLUSTER\tNOW\tTHEN")
		for _, u := range r.Uses {
			fmt.Fprintf(w, "%s\t%d\t%d\n", u.What, u.Now, u.Then)
		}
		_ = w.Flush()
	}
	return writeLines(io.out, b.String())
}
