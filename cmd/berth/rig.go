// SPDX-License-Identifier: Apache-2.0

package main

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/informers"
	clientset "k8s.io/client-go/kubernetes"
	restclient "k8s.io/client-go/rest"
	"k8s.io/client-go/tools/events"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/backend/cache"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host"
	"github.com/berth-scheduler/berth/host/engine"
	"github.com/berth-scheduler/berth/host/policy"
)

// benchPoints are the points that a benchmark runs, as they follow each other.
var benchPoints = []abi.Point{abi.PreFilter, abi.Filter, abi.PreScore, abi.Score, abi.NormalizeScore}

// asked is what the scheduler asked of the plugin at one point.
type asked struct {
	asked int // pods, or nodes where the point is about one
	time  time.Duration
	codes map[string]int
}

// rig is the host's plugin over a cluster, without a scheduler or an API server
// around it: it runs the part of a scheduling cycle up to the choice of a node.
// No other plugin has a say.
type rig struct {
	host   *host.Host
	plugin *host.Berth
	nodes  []fwk.NodeInfo
	cancel context.CancelFunc
	dir    string
	points [64]asked
}

// newRig starts a host with one policy and waits until it is active. Without memo
// each cycle asks the guest anew. What else the policy reads is among the objects.
// The rig's close closes the engine, too.
func newRig(ctx context.Context, f files, name, profile string, e engine.Engine, c *cluster, objects dynamic.Interface, memo bool) (_ *rig, err error) {
	r := &rig{}
	ctx, r.cancel = context.WithCancel(klog.NewContext(ctx, klog.Logger{}))
	defer func() {
		if err != nil {
			r.close()
		}
	}()
	if r.dir, err = os.MkdirTemp("", "berth-bench-"); err != nil {
		return nil, err
	}
	folder := filepath.Join(r.dir, name)
	if err := os.Mkdir(folder, 0o700); err != nil {
		return nil, err
	}
	for file, data := range f {
		if err := os.WriteFile(filepath.Join(folder, file), data, 0o600); err != nil {
			return nil, err
		}
	}
	snapshot := cache.NewSnapshot(c.running, c.nodes)
	if r.nodes, err = snapshot.NodeInfos().List(); err != nil {
		return nil, err
	}
	// The snapshot's own order differs from one call to the next.
	slices.SortFunc(r.nodes, func(a, b fwk.NodeInfo) int { return cmp.Compare(a.Node().Name, b.Node().Name) })
	r.host = host.New(host.Options{UseEngine: e, Dynamic: objects, Enforce: true})
	memoMiB := -1
	if memo {
		memoMiB = 0 // the default
	}
	args := fmt.Sprintf(`{"apiVersion": %q, "kind": "BerthArgs", "policyDir": %q, "memoMiB": %d}`, policy.APIVersion, r.dir, memoMiB)
	plugin, err := r.host.Registry()[host.Name](ctx, &runtime.Unknown{Raw: []byte(args)}, &benchHandle{profile: profile, snapshot: snapshot})
	if err != nil {
		return nil, err
	}
	r.plugin = plugin.(*host.Berth)
	failed, err := r.host.Decided(ctx)
	if err != nil {
		return nil, err
	}
	for _, why := range slices.Sorted(maps.Values(failed)) {
		return nil, fmt.Errorf("%s", why)
	}
	return r, nil
}

func (r *rig) close() {
	r.cancel()
	if r.host != nil {
		r.host.Close()
	}
	if r.dir != "" {
		_ = os.RemoveAll(r.dir) // what is left is in the system's folder for that
	}
}

// reset begins to count anew.
func (r *rig) reset() { r.points = [64]asked{} }

// note counts what one question brought. The error is that of a policy that
// can't answer.
func (r *rig) note(p abi.Point, pod *v1.Pod, start time.Time, status *fwk.Status) error {
	a := &r.points[p]
	a.time += time.Since(start)
	a.asked++
	if a.codes == nil {
		a.codes = map[string]int{}
	}
	a.codes[abi.Code(status.Code()).String()]++
	if status.Code() == fwk.Error {
		return fmt.Errorf("pod %s/%s: %s", pod.Namespace, pod.Name, strings.Join(status.Reasons(), "; "))
	}
	return nil
}

// cycle schedules a pod up to the scores. It returns how long that took.
func (r *rig) cycle(ctx context.Context, pod *v1.Pod) (took time.Duration, err error) {
	state := framework.NewCycleState()
	began := time.Now()
	result, status := r.plugin.PreFilter(ctx, state, pod, r.nodes)
	if err := r.note(abi.PreFilter, pod, began, status); err != nil {
		return 0, err
	}
	feasible := r.nodes
	switch {
	case status.IsSkip():
	case !status.IsSuccess():
		return time.Since(began), nil
	default:
		feasible = make([]fwk.NodeInfo, 0, len(r.nodes))
		for _, n := range r.nodes {
			if !result.AllNodes() && !result.NodeNames.Has(n.Node().Name) {
				continue
			}
			start := time.Now()
			status := r.plugin.Filter(ctx, state, pod, n)
			if err := r.note(abi.Filter, pod, start, status); err != nil {
				return 0, err
			}
			if status.IsSuccess() {
				feasible = append(feasible, n)
			}
		}
	}
	if len(feasible) == 0 {
		return time.Since(began), nil
	}
	start := time.Now()
	status = r.plugin.PreScore(ctx, state, pod, feasible)
	if err := r.note(abi.PreScore, pod, start, status); err != nil {
		return 0, err
	}
	if !status.IsSuccess() {
		return time.Since(began), nil
	}
	scores := make(fwk.NodeScoreList, len(feasible))
	for i, n := range feasible {
		start := time.Now()
		score, status := r.plugin.Score(ctx, state, pod, n)
		if err := r.note(abi.Score, pod, start, status); err != nil {
			return 0, err
		}
		scores[i] = fwk.NodeScore{Name: n.Node().Name, Score: score}
	}
	start = time.Now()
	status = r.plugin.NormalizeScore(ctx, state, pod, scores)
	if err := r.note(abi.NormalizeScore, pod, start, status); err != nil {
		return 0, err
	}
	r.points[abi.NormalizeScore].asked += len(scores) - 1 // it is about nodes
	return time.Since(began), nil
}

// benchHandle is a framework that has nothing but a snapshot.
type benchHandle struct {
	fwk.Handle
	profile  string
	snapshot *cache.Snapshot
}

func (h *benchHandle) ProfileName() string                                    { return h.profile }
func (h *benchHandle) SnapshotSharedLister() fwk.SharedLister                 { return h.snapshot }
func (h *benchHandle) SharedInformerFactory() informers.SharedInformerFactory { return nil }
func (h *benchHandle) ClientSet() clientset.Interface                         { return nil }
func (h *benchHandle) KubeConfig() *restclient.Config                         { return nil }
func (h *benchHandle) Extenders() []fwk.Extender                              { return nil }
func (h *benchHandle) EventRecorder() events.EventRecorderLogger              { return silent{} }
func (h *benchHandle) Activate(klog.Logger, map[string]*v1.Pod)               {}

// silent records no events.
type silent struct{}

func (silent) Eventf(runtime.Object, runtime.Object, string, string, string, string, ...any) {}
func (s silent) WithLogger(klog.Logger) events.EventRecorderLogger                           { return s }
