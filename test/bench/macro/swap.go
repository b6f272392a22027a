// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/berth-scheduler/berth/host/engine"
	"github.com/berth-scheduler/berth/host/engine/wasi"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/weave"
	"github.com/berth-scheduler/berth/test/bench/macro/twin"
)

// swapper replaces the policy of a scheduler by another that lets pods in.
type swapper struct {
	*arena
	c            *contestant
	raw          []byte // the policy
	open, closed []byte // the same, packed, and one that reads another label and so rejects every pod
	n            int
}

func openSwapper(ctx context.Context, s settings) (*swapper, error) {
	raw, err := os.ReadFile(s.policy)
	if err != nil {
		return nil, err
	}
	other := strings.Replace(twin.TeamLabel, "team", "none", 1)
	changed := bytes.ReplaceAll(raw, []byte(twin.TeamLabel), []byte(other))
	if bytes.Equal(raw, changed) {
		return nil, fmt.Errorf("%s: want a module with the label %q", s.policy, twin.TeamLabel)
	}
	open, err := packed(raw)
	if err != nil {
		return nil, err
	}
	closed, err := packed(changed)
	if err != nil {
		return nil, err
	}
	a, err := openArena(ctx, s)
	if err != nil {
		return nil, err
	}
	c, err := a.berth(ctx, "swap", 1)
	if err != nil {
		return nil, a.fail(err)
	}
	return &swapper{arena: a, c: c, raw: raw, open: open, closed: closed}, nil
}

// apply gives the policy a module, nil for the one that it has, and a config. It
// returns when it asked the API server to.
func (w *swapper) apply(ctx context.Context, module []byte, spotPercent int) (time.Time, error) {
	maps := w.client.CoreV1().ConfigMaps(w.c.name + "-policies")
	cm, err := maps.Get(ctx, policyName(0), metav1.GetOptions{})
	if err != nil {
		return time.Time{}, err
	}
	if module != nil {
		cm.BinaryData["policy.wasm.gz"] = module
	}
	cm.Data["policy.yaml"] = policyYAML(60 - spotPercent)
	cm.Data["policy.yaml"] = strings.NewReplacer(policyName(60-spotPercent), policyName(0), fmt.Sprintf("order: %d", 60-spotPercent), "order: 0").Replace(cm.Data["policy.yaml"])
	began := time.Now()
	_, err = maps.Update(ctx, cm, metav1.UpdateOptions{})
	return began, err
}

// swap closes the policy for a pod, then opens it, and returns how long it took
// from then until the pod had a node. before is called between.
func (w *swapper) swap(ctx context.Context, before func() error) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	w.n++
	set := fmt.Sprintf("swap-%d", w.n)
	was, err := w.metric(ctx, `berth_swaps_total{policy="`+policyName(0)+`",result="active"}`)
	if err != nil {
		return 0, err
	}
	if _, err := w.apply(ctx, w.closed, 60); err != nil {
		return 0, err
	}
	if err := w.active(ctx, was+1); err != nil {
		return 0, err
	}
	if err := w.CreatePods(ctx, []*v1.Pod{pod(set+"-0", w.c.name, w.label(set), 0)}); err != nil {
		return 0, err
	}
	err = wait.PollUntilContextCancel(ctx, 20*time.Millisecond, true, func(ctx context.Context) (bool, error) {
		p, err := w.client.CoreV1().Pods(podsNamespace).Get(ctx, set+"-0", metav1.GetOptions{})
		if err != nil {
			return false, err
		}
		return unschedulable(p), nil
	})
	if err != nil {
		return 0, fmt.Errorf("the pod isn't rejected: %w; %s", err, w.c.scheduler.LogTail())
	}
	if err := errors.Join(w.settle(ctx, w.c), before()); err != nil {
		return 0, err
	}
	began, err := w.apply(ctx, w.open, 60)
	if err != nil {
		return 0, err
	}
	var took time.Duration
	err = wait.PollUntilContextCancel(ctx, time.Millisecond, true, func(context.Context) (bool, error) {
		bound, last := w.bound.of(set)
		took = last.Sub(began)
		return bound == 1, nil
	})
	if err != nil {
		return 0, fmt.Errorf("the pod isn't bound: %w; %s", err, w.c.scheduler.LogTail())
	}
	return took, w.clear(ctx, set)
}

// active waits until so many versions have become active.
func (w *swapper) active(ctx context.Context, want float64) error {
	return wait.PollUntilContextCancel(ctx, 20*time.Millisecond, true, func(ctx context.Context) (bool, error) {
		got, err := w.metric(ctx, `berth_swaps_total{policy="`+policyName(0)+`",result="active"}`)
		return got >= want, err
	})
}

// metric is one of the scheduler's numbers; 0 if it isn't there yet.
func (w *swapper) metric(ctx context.Context, series string) (float64, error) {
	page, err := w.c.scheduler.Get(ctx, "/metrics")
	if err != nil {
		return 0, err
	}
	for line := range strings.Lines(string(page)) {
		if number, ok := strings.CutPrefix(line, series+" "); ok {
			return strconv.ParseFloat(strings.TrimSpace(number), 64)
		}
	}
	return 0, nil
}

// forget empties the scheduler's cache of compiled code, which is in a temporary
// folder named after the process.
func (w *swapper) forget() error {
	entries, err := filepath.Glob(filepath.Join(os.TempDir(), fmt.Sprintf("berth-code-%d-*", w.c.scheduler.PID()), "[0-9a-f]*"))
	if err == nil && len(entries) == 0 {
		err = errors.New("the scheduler's cache of code isn't found")
	}
	for _, e := range entries {
		err = errors.Join(err, os.RemoveAll(e))
	}
	return err
}

// compileTime is what the engine alone takes for the policy, in this process.
func (w *swapper) compileTime(ctx context.Context) (time.Duration, error) {
	woven, err := weave.Weave(w.raw, weave.DefaultLimits())
	if err != nil {
		return 0, err
	}
	began := time.Now()
	m, err := engine.NewWazero().Compile(ctx, woven.Wasm, engine.CompileOptions{Host: slices.Concat(guest.HostFuncs(), wasi.HostFuncs())})
	if err != nil {
		return 0, err
	}
	return time.Since(began), m.Close()
}

const millisecond = float64(time.Millisecond)

// swapCold is the time from apply to the first decision of a module that isn't
// cached, divided by 100 ms more than the engine needs to compile it.
func swapCold(ctx context.Context, s settings) (_ *sample, err error) {
	w, err := openSwapper(ctx, s)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, w.close()) }()
	result := &sample{}
	var swaps, compiles []float64
	for run := -1; run < s.runs; run++ { // the first warms up
		took, err := w.swap(ctx, w.forget)
		if err != nil {
			return nil, err
		}
		compile, err := w.compileTime(ctx)
		if err != nil {
			return nil, err
		}
		if run < 0 {
			continue
		}
		w.log("swap %v, compile %v", took, compile)
		result.Runs = append(result.Runs, float64(took)/float64(compile+100*time.Millisecond))
		swaps, compiles = append(swaps, float64(took)/millisecond), append(compiles, float64(compile)/millisecond)
	}
	result.Beside = map[string]float64{"swap_ms": middle(swaps), "compile_ms": middle(compiles)}
	return result, nil
}

// swapCached is the time from apply to the first decision of a module whose code
// is on disk.
func swapCached(ctx context.Context, s settings) (_ *sample, err error) {
	w, err := openSwapper(ctx, s)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, w.close()) }()
	result := &sample{}
	once := func() (time.Duration, error) { return w.swap(ctx, func() error { return nil }) }
	for run := -1; run < s.runs; run++ { // the first fills the cache
		took, err := once()
		if err != nil {
			return nil, err
		}
		w.log("swap %v", took)
		if run >= 0 {
			result.Runs = append(result.Runs, float64(took)/millisecond)
		}
	}
	if w.profiles == "" {
		return result, nil
	}
	return result, w.profile(ctx, 3, func() error {
		_, err := once()
		return err
	}, w.c)
}

// swapPause is how long the first cycle of a new version waited to begin, while
// pods are scheduled. Beside it is what that cycle hands to the new instance.
func swapPause(ctx context.Context, s settings) (_ *sample, err error) {
	w, err := openSwapper(ctx, s)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, w.close()) }()
	result := &sample{Beside: map[string]float64{}}
	ask := func(names ...string) (values []float64, err error) {
		for _, n := range names {
			v, askErr := w.metric(ctx, n)
			values, err = append(values, v), errors.Join(err, askErr)
		}
		return values, err
	}
	const sum, count = "berth_swap_wait_seconds_sum", "berth_swap_wait_seconds_count"
	for run := range s.runs {
		burst := make(chan error, 1)
		go func() {
			_, err := w.burst(ctx, fmt.Sprintf("load-%d", run), s.pods, w.c)
			burst <- err
		}()
		percent, done := 0, false
		for !done {
			before, err := ask(sum, count)
			if err != nil {
				return nil, err
			}
			percent = percent%50 + 1
			if _, err := w.apply(ctx, nil, percent); err != nil {
				return nil, err
			}
			select {
			case err := <-burst:
				if err != nil {
					return nil, err
				}
				done = true
			case <-time.After(300 * time.Millisecond):
			}
			after, err := ask(sum, count)
			if err != nil {
				return nil, err
			}
			if n := after[1] - before[1]; n > 0 && !done {
				result.Runs = append(result.Runs, (after[0]-before[0])/n*1000)
			}
		}
		w.log("%d swaps seen by a cycle", len(result.Runs))
	}
	if len(result.Runs) == 0 {
		return nil, errors.New("no cycle saw a swap")
	}
	result.Beside["longest_ms"] = slices.Max(result.Runs)
	views, size := `berth_views_encoded_total{policy="`+policyName(0)+`"}`, `berth_view_bytes_total{policy="`+policyName(0)+`"}`
	var before []float64
	_, err = w.swap(ctx, func() (err error) {
		before, err = ask(views, size)
		return err
	})
	if err != nil {
		return nil, err
	}
	after, err := ask(views, size)
	if err != nil {
		return nil, err
	}
	result.Beside["first_cycle_views"], result.Beside["first_cycle_bytes"] = after[0]-before[0], after[1]-before[1]
	return result, nil
}

// middle is the median.
func middle(values []float64) float64 {
	sorted := slices.Sorted(slices.Values(values))
	return sorted[len(sorted)/2]
}
