// SPDX-License-Identifier: Apache-2.0

package run

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/engine"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/intern"
	"github.com/berth-scheduler/berth/host/module"
	"github.com/berth-scheduler/berth/host/world"
)

// host is what a scheduler has for its cycles.
type host struct {
	world  world.World
	cycles Cycles
	awake  Awake
	scales Scales
}

// plugin has the points of a scheduling cycle as the framework calls them.
type plugin struct {
	host    *host
	profile string
	handle  fwk.Handle
}

func (b *plugin) PreFilter(_ context.Context, state fwk.CycleState, pod *v1.Pod, nodes []fwk.NodeInfo) (*fwk.PreFilterResult, *fwk.Status) {
	return b.host.cycles.PreFilter(state, b.profile, pod, nodes)
}

func (b *plugin) RemovePod(_ context.Context, state fwk.CycleState, _ *v1.Pod, pod fwk.PodInfo, ni fwk.NodeInfo) *fwk.Status {
	return StateOf(state).Change(abi.RemovePod, pod, ni, -1)
}

func (b *plugin) Filter(_ context.Context, state fwk.CycleState, _ *v1.Pod, ni fwk.NodeInfo) *fwk.Status {
	return b.host.cycles.StateOf(state).Filter(ni)
}

func (b *plugin) PreScore(_ context.Context, state fwk.CycleState, _ *v1.Pod, nodes []fwk.NodeInfo) *fwk.Status {
	return b.host.cycles.PreScore(state, nodes)
}

func (b *plugin) Score(_ context.Context, state fwk.CycleState, _ *v1.Pod, ni fwk.NodeInfo) (int64, *fwk.Status) {
	return b.host.cycles.Score(state, ni)
}

func (b *plugin) RawScores(token int64) map[string]int64 { return b.host.cycles.Scores.Raw(token) }

func (b *plugin) NormalizeScore(ctx context.Context, state fwk.CycleState, pod *v1.Pod, scores fwk.NodeScoreList) *fwk.Status {
	m := b.host.cycles.Mix(ctx, state, b.host.scales.Nodes, pod, scores)
	if m.Status != nil {
		return m.Status
	}
	for i := range scores {
		scores[i].Score = int64(m.Scores[i])
	}
	return nil
}

func (b *plugin) Reserve(_ context.Context, state fwk.CycleState, pod *v1.Pod, node string) *fwk.Status {
	return StateOf(state).Reserve(pod, func() (fwk.NodeInfo, error) { return hosttest.Nodes(node)[0], nil })
}

func (b *plugin) Unreserve(_ context.Context, state fwk.CycleState, pod *v1.Pod, _ string) {
	StateOf(state).Unreserve(pod, state.IsPodGroupSchedulingCycle())
}

func (b *plugin) PostBind(_ context.Context, state fwk.CycleState, _ *v1.Pod, _ string) {
	StateOf(state).PostBind()
}

// Close is how a scheduler ends.
func (h *host) Close() {
	h.world.Closed.Store(true)
	h.cycles.End()
	h.world.Closing.Wait()
}

// testHost has a clock that stands still and a plugin of the profile "berth".
func testHost(entries ...*Entry) (*host, *plugin, *hosttest.Handle) {
	h, handle := &host{}, &hosttest.Handle{}
	h.world.Open(quiet{})
	h.world.Clock = func() time.Time { return hosttest.Now }
	h.world.Handle, h.world.Sampling = handle, 64-SamplingBits
	h.cycles.Init(&h.world, func(*Cycle, *CyclePolicy) {}, func(*Cycle) {})
	for _, e := range entries {
		if e.Version != nil {
			e.Version.World = &h.world
		}
	}
	h.cycles.Active.Store(NewActiveSet(1, entries))
	return h, &plugin{h, "berth", handle}, handle
}

// quiet is a scheduler to which nothing happens.
type quiet struct{}

func (quiet) Leads() bool                              { return true }
func (quiet) Decides(*world.Client) bool               { return true }
func (quiet) Changed(string, any, any)                 {}
func (quiet) Wake(string, string, []string)            {}
func (quiet) Held(string, string, int) []world.HeldPod { return nil }
func (quiet) CountHeld(string, string) int             { return 0 }
func (quiet) End(string, types.UID, bool, string)      {}
func (quiet) EndAll(string, string, bool, string)      {}

// nobody loaded a version.
type nobody struct{}

func (nobody) Report(*Version)                          {}
func (nobody) LogFault(*Version, *guest.Fault, *v1.Pod) {}
func (nobody) Quarantine(*Version, Quarantine, string)  {}

// testVersion is a version without an instance: what it answers must be known
// before it is asked.
func testVersion(t testing.TB, name, spec string, points ...abi.Point) *Version {
	t.Helper()
	x := Loaded{Policy: hosttest.Policy(t, name, spec), Module: &module.Module{}, Desc: &abi.Description{}, Instances: 1, Log: func(string, uint32, string) {}, Close: func() {}}
	for _, p := range points {
		x.Desc.Points = append(x.Desc.Points, p.String())
	}
	return NewVersion(&world.World{Clock: func() time.Time { return hosttest.Now }}, nobody{}, x)
}

func entryOf(v *Version) *Entry {
	return &Entry{Name: v.Name, Order: v.Policy.Order, Policy: v.Policy, Version: v}
}

// guestModule is a policy's module, compiled.
type guestModule struct {
	module *module.Module
	desc   *abi.Description
}

// The policy of testdata/pools, declared pure and not: compiled once.
var (
	purePools   = sync.OnceValues(func() (*guestModule, error) { return loadGuest("pools", "-X main.pure=yes", engine.NewWazero()) })
	impurePools = sync.OnceValues(func() (*guestModule, error) { return loadGuest("pools", "", engine.NewWazero()) })
)

func loadGuest(name, flags string, e engine.Engine) (*guestModule, error) {
	wasm, err := hosttest.BuildGuest("./testdata/"+name, flags)
	if err != nil {
		return nil, err
	}
	m, err := module.Load(context.Background(), wasm, module.Options{Engine: e})
	if err != nil {
		return nil, err
	}
	desc, _, err := m.Describe(context.Background())
	return &guestModule{m, desc}, err
}

// cluster is a host with policies in real instances and the nodes of a snapshot.
type cluster struct {
	tb       testing.TB
	host     *host
	plugin   *plugin
	settings settings
	guest    *guestModule
	versions []*Version
	nodes    []fwk.NodeInfo
	start    int // where the next cycle begins to look, as the scheduler's own
}

// settings are of a cluster.
type settings struct {
	nodes    int
	wasm     func() (*guestModule, error)
	policies int    // 0: one
	fields   string // of the spec in policy.yaml
	memo     int    // MiB; 0: none
	fit      bool   // all nodes pass
	most     int    // instances; 0: one
}

func newCluster(tb testing.TB, s settings) *cluster {
	tb.Helper()
	h, b, _ := testHost()
	x := &cluster{tb: tb, host: h, plugin: b, settings: s, nodes: hosttest.ClusterNodes(tb, s.nodes, s.fit)}
	var err error
	if x.guest, err = s.wasm(); err != nil {
		tb.Fatal(err)
	}
	for i := range max(s.policies, 1) {
		x.load(fmt.Sprint("pools-", i), s.fields)
	}
	tb.Cleanup(func() {
		h.Close()
		for _, v := range x.versions {
			v.Release()
		}
	})
	return x
}

// load adds a policy.
func (x *cluster) load(name, fields string) {
	x.tb.Helper()
	p := hosttest.Policy(x.tb, name, fields)
	var v *Version
	err := module.Admit(x.guest.desc, p, func(config []byte) (*guest.Instance, *intern.Table, error) {
		v = NewVersion(&x.host.world, nobody{}, Loaded{
			Key: name, Policy: p, Module: x.guest.module, Desc: x.guest.desc, Config: config, Stamp: uint64(len(x.versions) + 1),
			Memo: x.settings.memo << 20, Instances: max(x.settings.most, 1),
			Log: func(string, uint32, string) {}, Close: func() { x.host.awake.Remove(v) },
		})
		return v.First(context.Background())
	})
	if err != nil {
		x.tb.Fatal(err)
	}
	x.versions = append(x.versions, v)
	set := x.host.cycles.Active.Load()
	x.host.cycles.Active.Store(NewActiveSet(set.Serial+1, append(slices.Clone(set.Entries), entryOf(v))))
	x.host.awake.Add(v)
	x.host.awake.RestIdle(x.host.cycles.Running.Needed())
}

// outcome is what a cycle said of each node that it looked at: a message, or the
// score.
type outcome map[string]string

// schedule plays a cycle: all points up to NormalizeScore, with Filter and Score
// from as many goroutines as given. It looks at so many nodes, from where the cycle
// before stopped.
func (x *cluster) schedule(pod *v1.Pod, look, goroutines int) (outcome, error) {
	return x.scheduleIn(framework.NewCycleState(), pod, look, goroutines)
}

func (x *cluster) scheduleIn(state fwk.CycleState, pod *v1.Pod, look, goroutines int) (outcome, error) {
	ctx := context.Background()
	if _, s := x.plugin.PreFilter(ctx, state, pod, x.nodes); !s.IsSuccess() {
		return nil, s.AsError()
	}
	statuses := make([]*fwk.Status, look)
	at := func(i int) fwk.NodeInfo { return x.nodes[(x.start+i)%len(x.nodes)] }
	hosttest.InParallel(look, goroutines, func(i int) { statuses[i] = x.plugin.Filter(ctx, state, pod, at(i)) })
	out := outcome{}
	var feasible []fwk.NodeInfo
	for i, s := range statuses {
		if s.IsSuccess() {
			feasible = append(feasible, at(i))
			continue
		}
		out[at(i).Node().Name] = s.Code().String() + ": " + s.Message()
	}
	x.start += look
	if s := x.plugin.PreScore(ctx, state, pod, feasible); !s.IsSuccess() {
		return out, s.AsError()
	}
	scores := make(fwk.NodeScoreList, len(feasible))
	var mu sync.Mutex
	var failed error
	hosttest.InParallel(len(feasible), goroutines, func(i int) {
		token, s := x.plugin.Score(ctx, state, pod, feasible[i])
		if !s.IsSuccess() {
			mu.Lock()
			failed = errors.Join(failed, s.AsError())
			mu.Unlock()
		}
		scores[i] = fwk.NodeScore{Name: feasible[i].Node().Name, Score: token}
	})
	if failed != nil {
		return out, failed
	}
	if s := x.plugin.NormalizeScore(ctx, state, pod, scores); !s.IsSuccess() {
		return out, s.AsError()
	}
	for _, s := range scores {
		out[s.Name] = fmt.Sprint(s.Score)
	}
	return out, nil
}

// mustSchedule is schedule where nothing may go wrong.
func (x *cluster) mustSchedule(pod *v1.Pod, look, goroutines int) outcome {
	x.tb.Helper()
	out, err := x.schedule(pod, look, goroutines)
	if err != nil {
		x.tb.Fatal(err)
	}
	return out
}
