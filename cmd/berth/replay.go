// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"fmt"
	"os"
	"runtime/debug"
	"sync"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/berth-scheduler/berth/host"
	"github.com/berth-scheduler/berth/host/record"
	"github.com/berth-scheduler/berth/host/simulator"
	"github.com/berth-scheduler/berth/host/source"
)

func newReplay(io streams) *cobra.Command {
	var opts diffOptions
	cmd := &cobra.Command{
		Use:   "replay RECORD POLICY.YAML MODULE",
		Short: "Show what a new version of a policy would have changed in the past",
		Long: `Show what a new version of a policy would have changed in the past.

RECORD is a file that berth record wrote. The command needs no cluster. It places the pods of
the record twice, in the order in which the scheduler tried them: with the policies that the
cluster had, and with your version in place of the policy with the same name. Nodes and pods
come and go as they did. Each pod takes room on its node, so one pod that goes elsewhere can
move later ones.

RECORD can also be the output of ` + dumpHelp + `.
Its pods are placed in the order in which they were created.

You see the pods that would go to another node or fit none, and how the cluster would be left:
for example how many nodes would have all GPUs free. An unchanged policy has no differences.

Preemption, and what a policy does after a node is chosen, are left out.

With --fail-if, the command ends with the exit codes of berth diff.`,
		Example: `  berth replay berth-record.gz policy.yaml team-pools.wasm
  berth replay berth-record.gz policy.yaml team-pools.wasm --fail-if pending`,
		Args: argCount(3, 3, "RECORD, POLICY.YAML and MODULE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := opts.check(); err != nil {
				return err
			}
			doc, err := newerPolicy(args[1:], io)
			if err != nil {
				return err
			}
			r, err := replayFile(cmd.Context(), args[0], doc, io)
			if err != nil {
				return err
			}
			if err := r.write(io, opts.output); err != nil {
				return err
			}
			return r.fail(opts.failIf)
		},
	}
	cmd.Flags().StringVar(&opts.failIf, "fail-if", "", "end with exit code 3 for these differences: "+joinOr(failIfs))
	outputFlag(cmd, &opts.output, diffFormats...)
	return cmd
}

func replayFile(ctx context.Context, file string, doc source.Document, io streams) (*diffReport, error) {
	done := io.meanwhile("placing the record's pods once more; many take a minute")
	defer done()
	r, err := readRecord(file, io)
	if err != nil {
		return nil, err
	}
	now, then := &replayed{policy: doc.Name}, &replayed{policy: doc.Name, instead: []source.Document{doc}}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	// They go side by side, so that decisions can be compared and needn't be kept.
	verdicts, compared := make(chan *simulator.Verdict), make(chan struct{})
	now.watch = func(_ *simulator.Outcome, v *simulator.Verdict) {
		select {
		case verdicts <- v:
			<-compared
		case <-ctx.Done():
		}
	}
	then.watch = func(o *simulator.Outcome, v *simulator.Verdict) {
		select {
		case before := <-verdicts:
			if o.Why == "" && before != nil && v != nil && before.Node != v.Node {
				o.Why = because(before.Explain(), v.Explain())
			}
			compared <- struct{}{}
		case <-ctx.Done():
		}
	}
	defer debug.SetGCPercent(debug.SetGCPercent(simulator.GCPercent))
	var both sync.WaitGroup
	for _, w := range []*replayed{now, then} {
		both.Go(func() {
			if err := w.replay(ctx, r); err != nil {
				cancel(fmt.Errorf("%s: %w", file, err))
			}
		})
	}
	if both.Wait(); ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	sayFailed(now.failed, io)
	return compareWorlds(doc.Name, now, then), nil
}

// readRecord reads a record, or makes one of a dump.
func readRecord(file string, io streams) (*record.Record, error) {
	if !isRecord(file) {
		d, err := readDump(file, io.in)
		if err != nil {
			return nil, err
		}
		return d.record(), nil
	}
	f, err := os.Open(file)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	r, err := record.Read(f, "")
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	return r, nil
}

// replayed is a replay with some policies.
type replayed struct {
	policy   string // the one that is compared
	has      bool   // whether there is one of its name
	instead  []source.Document
	outcomes []simulator.Outcome
	uses     []simulator.Use
	failed   map[string]string // policies that can't run, and why
	watch    func(*simulator.Outcome, *simulator.Verdict)
}

func (w *replayed) replay(ctx context.Context, r *record.Record) error {
	if len(r.Objects) == 0 {
		return simulator.ErrNoCluster
	}
	cfg, err := simulator.ParseConfig([]byte(r.Cluster.Config))
	if err != nil {
		return fmt.Errorf("the scheduler's configuration: %w", err)
	}
	for _, a := range r.Attempts {
		if _, err := addDefaultProfile(cfg, a.Scheduler); err != nil {
			return err
		}
	}
	var others []*unstructured.Unstructured
	for _, o := range r.Objects {
		if o.Other != nil {
			others = append(others, o.Other.DeepCopy())
		}
	}
	s, err := offline(ctx, cfg, others, host.Options{Instead: w.instead}, r.Time)
	if err != nil {
		return err
	}
	defer s.Close()
	if w.failed, err = runs(ctx, s, w.policy); err != nil { // a comparison with a broken version says nothing
		return err
	}
	w.has = s.Has(w.policy)
	if w.outcomes, err = s.Replay(ctx, r, w.watch); err != nil {
		return err
	}
	w.uses, err = s.Uses()
	return err
}

// compareWorlds says what is different. Both have the same pods in the same order.
func compareWorlds(policy string, now, then *replayed) *diffReport {
	r := &diffReport{Policy: policy, New: !now.has, Pods: len(now.outcomes), Changes: []podDiff{}}
	for i, a := range now.outcomes {
		b := then.outcomes[i]
		if a.Unfinished || b.Unfinished {
			r.Pods, r.Unfinished = r.Pods-1, append(r.Unfinished, a.Pod)
			continue
		}
		r.noteBlocker(a.Blocker, b.Node)
		if a.Node == b.Node {
			continue
		}
		what := becomesMoved
		switch "" {
		case a.Node:
			what = becomesFitting
		case b.Node:
			what = becomesPending
		}
		r.Changes = append(r.Changes, podDiff{Pod: a.Pod, What: what, Now: a.Node, Then: b.Node, Why: b.Why})
	}
	for i, u := range now.uses {
		r.Uses = append(r.Uses, useDiff{u.What, u.Value, then.uses[i].Value})
	}
	return r
}
