// SPDX-License-Identifier: Apache-2.0

package module

import (
	"context"
	"fmt"
	"slices"

	v1 "k8s.io/api/core/v1"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/intern"
	"github.com/berth-scheduler/berth/host/policy"
	"github.com/berth-scheduler/berth/host/view"
)

// ConfigError is why a module and its config don't go together: policy.yaml may have
// a failure policy for that alone.
type ConfigError struct{ error }

func (e ConfigError) Unwrap() error { return e.error }

// Admit decides whether a policy can become active with a module that was loaded and
// described: policy.yaml gives what the module asks for, and the config fits; start
// makes an instance, by [Module.Start], and returns it with its strings;
// and that instance answers for an empty pod and no nodes at the points that are
// asked about many. The scheduler and berth check both ask Admit, so that they refuse
// the same.
func Admit(d *abi.Description, p *policy.Policy, start func(config []byte) (*guest.Instance, *intern.Table, error)) error {
	if err := CheckPolicy(d, p); err != nil {
		return err
	}
	config, err := EncodeConfig(d, p.Config)
	if err != nil {
		return ConfigError{err}
	}
	in, strings, err := start(config)
	if err != nil {
		return err
	}
	pod, err := view.NewEncoder(strings, d.Reads).Pod(nil, &v1.Pod{})
	if err != nil {
		return err
	}
	if err := in.SetPod(pod); err != nil {
		return err
	}
	undo := in.ReadWith(readNothing) // what tenants have created must not decide either
	defer undo()
	var result guest.Result
	for _, point := range []abi.Point{abi.Filter, abi.Score} {
		if !slices.Contains(d.Points, point.String()) {
			continue
		}
		if err := in.Call(&guest.Call{Point: point}, &result); err != nil {
			return fmt.Errorf("probe: %w", err)
		}
	}
	return nil
}

// Start makes an instance under a policy's limits and configures it. The limits take
// the place of those in opts, but for a lower budget of a call.
func (m *Module) Start(ctx context.Context, p *policy.Policy, config []byte, opts guest.Options) (*guest.Instance, error) {
	most := opts.Budgets.Call
	if opts.Budgets = Budgets(p); most > 0 {
		opts.Budgets.Call = min(opts.Budgets.Call, most)
	}
	opts.HostBytes = uint64(p.Limits.Memory) / 4 * 3 // the rest is the guest's own
	opts.TightBytes = uint64(p.Limits.Memory) / 2
	opts.Stack, opts.LogBytes, opts.ReasonPrefix = uint32(p.Limits.Stack), int(p.Limits.Log), p.Name+": "
	in, err := m.NewInstance(ctx, opts)
	if err != nil {
		return nil, err
	}
	if err := in.Configure(config); err != nil {
		_ = in.Close() // why it is closed says more
		return nil, ConfigError{err}
	}
	return in, nil
}

// Budgets turns a policy's limits into fuel.
func Budgets(p *policy.Policy) guest.Budgets {
	return guest.Budgets{Life: LifeFuel, GC: LifeFuel, Call: uint64(p.Limits.Fuel.Base), PerNode: uint64(p.Limits.Fuel.PerNode)}
}

// Try is Admit outside of a scheduler.
func (m *Module) Try(ctx context.Context, d *abi.Description, p *policy.Policy) error {
	var in *guest.Instance
	defer func() {
		if in != nil {
			_ = in.Close() // it was made for this
		}
	}()
	return Admit(d, p, func(config []byte) (_ *guest.Instance, _ *intern.Table, err error) {
		strings := intern.ForMemory(int64(p.Limits.Memory))
		in, err = m.Start(ctx, p, config, guest.Options{Strings: strings})
		return in, strings, err
	})
}

// readNothing answers reads of an empty cluster, before its data sets are fetched.
func readNothing(what abi.Read, _ string) (record []byte, answer, work int64) {
	var tree any
	switch what {
	case abi.ReadPod:
		tree = map[string]any{}
	case abi.ReadObjects, abi.ReadWaiting, abi.ReadNominated:
		tree = []any{}
	case abi.ReadHeld:
		tree = 0
	case abi.ReadDataSet, abi.ReadAggregate:
		return nil, abi.ReadNotReady, 0
	default:
		return nil, abi.ReadAbsent, 0
	}
	record, err := view.ValueOf(tree)
	if err != nil {
		return nil, abi.ReadAbsent, 0
	}
	return record, 0, 0
}
