// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"fmt"
	"hash/fnv"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	dynamicfake "k8s.io/client-go/dynamic/fake"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/kubernetes/pkg/scheduler/apis/config"
	"sigs.k8s.io/yaml"

	berthconfig "github.com/berth-scheduler/berth/config"
	"github.com/berth-scheduler/berth/host"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/policy"
	"github.com/berth-scheduler/berth/host/simulator"
)

// Names that the policy's config has, and the node label for the model of the GPUs.
const (
	gpuResource = v1.ResourceName("example.com/gpu-milli")
	gpuIndex    = "example.com/gpu-index"
	gpuModel    = "example.com/gpu-model"
)

// contestant is a way to place the pods: a setting of the policy gpu-share.
type contestant struct {
	name    string
	packing string
	weight  int64
}

// With weight 0 the policy sees to it that the pods' parts fit the GPUs, and kube-scheduler's own
// plugins choose the node.
var contestants = []contestant{
	{"least fragmentation", "LeastFragmentation", 100},
	{"best fit", "BestFit", 100},
	{"kube-scheduler's own scores", "BestFit", 0},
}

// bench is the built policy, and the folder with what is compiled of it.
type bench struct {
	dir  string
	wasm []byte
}

func newBench() (*bench, error) {
	wasm, err := hosttest.BuildGuest("github.com/berth-scheduler/berth/examples/gpu-share", "")
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp("", "berth-quality-")
	return &bench{dir, wasm}, err
}

func (b *bench) close() { _ = os.RemoveAll(b.dir) } // what is left is in the system's folder for that

// settings is the contestant's policy.yaml for a trace.
func (c *contestant) settings(t *trace) ([]byte, error) {
	return yaml.Marshal(map[string]any{
		"apiVersion": policy.APIVersion, "kind": "SchedulerPolicy",
		"spec": map[string]any{
			"weight":      c.weight,
			"permissions": []any{map[string]any{"action": "patch"}},
			"config":      map[string]any{"resource": gpuResource, "packing": c.packing, "workload": t.workload()},
		},
	})
}

// policies makes the folder that the scheduler loads the policy from.
func (b *bench) policies(c *contestant, t *trace) (dir string, err error) {
	text, err := c.settings(t)
	if err != nil {
		return "", err
	}
	if dir, err = os.MkdirTemp(b.dir, "policies-"); err != nil {
		return "", err
	}
	folder := filepath.Join(dir, "gpu-share")
	if err := os.Mkdir(folder, 0o700); err != nil {
		return "", err
	}
	if err := os.WriteFile(filepath.Join(folder, "policy.wasm"), b.wasm, 0o600); err != nil {
		return "", err
	}
	return dir, os.WriteFile(filepath.Join(folder, "policy.yaml"), text, 0o600)
}

// profile is the scheduler's configuration that Berth is installed with. As in the paper, no
// plugin but the policy scores nodes, if the policy does.
func (c *contestant) profile(policies string) (*config.KubeSchedulerConfiguration, error) {
	cfg, err := simulator.ParseConfig(berthconfig.SchedulerConfig)
	if err != nil {
		return nil, err
	}
	p := &cfg.Profiles[0]
	if c.weight > 0 {
		p.Plugins.Score = config.PluginSet{
			Enabled:  []config.Plugin{{Name: host.Name, Weight: 100}, {Name: host.RemainderName, Weight: 1}},
			Disabled: []config.Plugin{{Name: "*"}},
		}
	}
	args := fmt.Sprintf(`{"apiVersion": %q, "kind": "BerthArgs", "policyDir": %q}`, policy.APIVersion, policies)
	for i := range p.PluginConfig {
		if plugin := &p.PluginConfig[i]; plugin.Name == host.Name {
			plugin.Args = &runtime.Unknown{Raw: []byte(args), ContentType: runtime.ContentTypeJSON}
		}
	}
	return cfg, nil
}

// outcome is what became of a trace's pods.
type outcome struct {
	pods, placed int
	gpus         float64 // the part of all GPUs that is allocated
	where        uint64  // a hash of all placements
}

// run lets the pods arrive one after the other. Those that don't fit are dropped.
func (b *bench) run(ctx context.Context, c *contestant, t *trace, seed int64) (o outcome, err error) {
	dir, err := b.policies(c, t)
	if err != nil {
		return o, err
	}
	cfg, err := c.profile(dir)
	if err != nil {
		return o, err
	}
	var nodes []runtime.Object
	for _, m := range t.machines {
		nodes = append(nodes, m.node())
	}
	s, err := simulator.New(ctx, simulator.Options{
		Config: cfg, Client: fake.NewClientset(nodes...), Dynamic: dynamicfake.NewSimpleDynamicClient(runtime.NewScheme()),
		Host: host.Options{CacheDir: filepath.Join(b.dir, "compiled"), CompileInProcess: true},
		Seed: uint64(seed),
	})
	if err != nil {
		return o, err
	}
	defer s.Close()
	failed, err := s.Policies(ctx)
	for name, why := range failed {
		err = fmt.Errorf("policy %s can't run: %s", name, why)
	}
	if err != nil {
		return o, err
	}
	books, where := newBooks(t.machines), fnv.New64a()
	for _, r := range t.arrivals(seed) {
		o.pods++
		placed, err := s.Place(ctx, r.pod(cfg.Profiles[0].SchedulerName))
		if err != nil {
			return o, err
		}
		if placed == nil {
			continue
		}
		o.placed++
		if err := books.enter(&r, placed); err != nil {
			return o, err
		}
		fmt.Fprintln(where, r.name, placed.Spec.NodeName, placed.Annotations[gpuIndex])
	}
	o.where = where.Sum64()
	o.gpus = float64(books.gpus) / float64(t.gpus())
	return o, nil
}

func (m *machine) node() *v1.Node {
	has := v1.ResourceList{
		v1.ResourceCPU: *resource.NewMilliQuantity(m.cpu, resource.DecimalSI), v1.ResourceMemory: *resource.NewQuantity(m.memory<<20, resource.BinarySI),
		v1.ResourcePods: resource.MustParse("1001"), gpuResource: *resource.NewQuantity(1000*m.gpus, resource.DecimalSI),
	}
	return &v1.Node{
		Name: m.name, Labels: map[string]string{v1.LabelHostname: m.name, gpuModel: m.model},
		Status: v1.NodeStatus{Allocatable: has, Capacity: has},
	}
}

func (r *request) pod(schedulerName string) *v1.Pod {
	wants := v1.ResourceList{
		v1.ResourceCPU: *resource.NewMilliQuantity(r.cpu, resource.DecimalSI), v1.ResourceMemory: *resource.NewQuantity(r.memory<<20, resource.BinarySI),
	}
	if r.gpu > 0 {
		wants[gpuResource] = *resource.NewQuantity(r.gpu, resource.DecimalSI)
	}
	p := &v1.Pod{
		Namespace: metav1.NamespaceDefault, Name: r.name, UID: types.UID(r.name),
		Spec: v1.PodSpec{SchedulerName: schedulerName, Containers: []v1.Container{{Name: "main", Resources: v1.ResourceRequirements{Requests: wants}}}},
	}
	if r.models != "" {
		p.Spec.Affinity = &v1.Affinity{NodeAffinity: &v1.NodeAffinity{RequiredDuringSchedulingIgnoredDuringExecution: &v1.NodeSelector{
			NodeSelectorTerms: []v1.NodeSelectorTerm{{MatchExpressions: []v1.NodeSelectorRequirement{
				{Key: gpuModel, Operator: v1.NodeSelectorOpIn, Values: strings.Split(r.models, "|")},
			}}},
		}}}
	}
	return p
}

// books are what the nodes have left, worked out without the scheduler: it must not win by
// placing what doesn't fit.
type books struct {
	nodes map[string]*account
	gpus  int64 // thousandths that are allocated
}

type account struct {
	machine
	free []int64 // of each GPU
}

func newBooks(machines []machine) *books {
	b := &books{nodes: map[string]*account{}}
	for _, m := range machines {
		a := &account{machine: m}
		for range m.gpus {
			a.free = append(a.free, 1000)
		}
		b.nodes[m.name] = a
	}
	return b
}

// enter books a pod that was placed. The error is that it doesn't fit.
func (b *books) enter(r *request, placed *v1.Pod) error {
	a, index := b.nodes[placed.Spec.NodeName], placed.Annotations[gpuIndex]
	var gpus []string
	if r.gpu > 0 {
		gpus = strings.Split(index, ",")
	}
	a.cpu, a.memory, b.gpus = a.cpu-r.cpu, a.memory-r.memory, b.gpus+r.gpu
	fits := a.cpu >= 0 && a.memory >= 0 && int64(len(gpus)) == (r.gpu+999)/1000 &&
		(r.models == "" || strings.Contains("|"+r.models+"|", "|"+a.model+"|"))
	for _, text := range gpus {
		i, err := strconv.Atoi(text)
		if err != nil || i < 0 || i >= len(a.free) || a.free[i] < min(r.gpu, 1000) {
			fits = false
			break
		}
		a.free[i] -= min(r.gpu, 1000)
	}
	if !fits {
		return fmt.Errorf("pod %s: want room for it on node %s, GPUs %q, got none", r.name, a.name, index)
	}
	return nil
}
