// SPDX-License-Identifier: Apache-2.0

package host

import (
	"cmp"
	"errors"

	"k8s.io/klog/v2"

	"github.com/berth-scheduler/berth/host/codecache"
	"github.com/berth-scheduler/berth/host/engine"
	"github.com/berth-scheduler/berth/host/metrics"
)

// compiler returns the engine, and says in the log where a policy can harm the
// scheduler while it is compiled.
func (o *Options) compiler(logger klog.Logger) (engine.Engine, error) {
	const unbounded = "Policies are compiled in the scheduler's process, without limits on time and memory"
	if o.UseEngine != nil {
		return o.UseEngine, nil
	}
	chosen, err := engine.New(cmp.Or(o.Engine, engine.Names[0]))
	if err != nil {
		return nil, err
	}
	cache, err := codecache.Open(codecache.Options{
		Engine: chosen,
		Dir:    o.CacheDir, MaxBytes: o.CacheBytes,
		Time: o.CompileTime, MemoryBytes: o.CompileBytes,
		InProcess: o.CompileInProcess,
		Observe:   observeCompile,
	})
	switch {
	case err == nil && cache.InProcess():
		logger.Info(unbounded)
	case err != nil && o.CacheDir == "" && !errors.Is(err, engine.ErrShortage):
		logger.Error(err, unbounded) // a file system without a place for temporary files
		return chosen, nil
	case err != nil:
		return nil, err
	}
	return cache, nil
}

// observeCompile counts what compiling took.
func observeCompile(e codecache.Event) {
	metrics.ModuleLoads.WithLabelValues(e.Result).Inc()
	if e.Took > 0 {
		metrics.CompileSeconds.Observe(e.Took.Seconds())
		metrics.CompileMemory.Observe(float64(e.Memory))
	}
	if e.Result != codecache.Hit {
		metrics.CodeBytes.Set(float64(e.Bytes))
		metrics.CodeEvicted.Add(float64(e.Evicted))
	}
}
