// SPDX-License-Identifier: Apache-2.0

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/kubernetes/pkg/scheduler/apis/config"
	"sigs.k8s.io/yaml"

	"github.com/berth-scheduler/berth/abi"
	berthconfig "github.com/berth-scheduler/berth/config"
	"github.com/berth-scheduler/berth/host"
	"github.com/berth-scheduler/berth/host/clip"
	"github.com/berth-scheduler/berth/host/module"
	"github.com/berth-scheduler/berth/host/policy"
	"github.com/berth-scheduler/berth/host/simulator"
	"github.com/berth-scheduler/berth/host/source"
	"github.com/berth-scheduler/berth/host/weave"
)

// Names in a policy's folder.
const (
	fixturesDir  = "fixtures"
	expectedFile = "expected.yaml"
)

// fixturesTime is when fixtures are decided about, so that they can have times.
const fixturesTime = "2026-01-01T00:00:00Z"

type testOptions struct {
	module string
	update bool
	record string
	pod    string
}

func newTest(io streams) *cobra.Command {
	var opts testOptions
	cmd := &cobra.Command{
		Use:   "test [DIR...]",
		Short: "Test a policy's decisions on nodes and pods in YAML files",
		Long: `Test a policy's decisions on nodes and pods in YAML files.

DIR is the folder of a policy (default: the current one), with policy.yaml, the source and a
folder ` + fixturesDir + `. The command builds the module, and runs kube-scheduler with the policy on the
objects in ` + fixturesDir + `: nodes, pods and what else the policy reads, also in lists as kubectl get -o yaml
prints them. It needs no cluster.

` + fixturesDir + `/` + expectedFile + ` has the expected decisions. Fields that you leave out aren't compared:

  - pod: default/train-1           # a pod without a node
    node: gpu-2                    # the node that the scheduler chooses, "" for none
    rejects: {cpu-1: "Unschedulable: the node has no GPU"}   # all nodes that the policy rejects
    scores: {gpu-1: 40, gpu-2: 90} # the policy's scores, with its weight
  - pod: default/train-2
    evicts: [default/batch-7]      # the pods that the policy evicts to make room for this pod
    reason: the group has 1 of 2 pods # why the policy keeps the pod out of the queue, or evicts nobody
  - queue: [default/train-1, default/train-2] # the order in which the scheduler tries pods

--update writes the file with the decisions of now. A node has 64 CPUs, 256 GiB of memory and
room for 110 pods if its status.allocatable says nothing else. Data sets from Prometheus have no
values. For the policy it is always ` + fixturesTime + `.

--record makes fixtures from a file that berth record wrote: the last pod that the policy had a say
about, or --pod, and the nodes that show why the scheduler decided as it did. They replace
` + fixturesDir + `/` + recordedFile + `. The new nodes can change the decisions about other pods, so it then writes
all of ` + expectedFile + ` as --update does. If the test fails before, it changes nothing, unless you add --update.

Exit codes: 0 all decisions are as expected; 1 some aren't, or the policy can't run.`,
		Example: `  berth test
  berth test ./examples/team-pools --update
  berth test ./policies/spread --module spread.wasm
  berth test --record berth-record.gz --pod ml/train-1`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				args = []string{"."}
			}
			switch {
			case (opts.module != "" || opts.record != "") && len(args) > 1:
				return usageError{errors.New("--module, --record: want one DIR with it")}
			case opts.pod != "" && opts.record == "":
				return usageError{errors.New("--pod: want --record with it")}
			}
			var failed error
			for _, dir := range args {
				err := testPolicy(cmd.Context(), dir, opts, io)
				if err != nil && !errors.Is(err, errReported) {
					return fmt.Errorf("%s: %w", dir, err)
				}
				failed = cmp.Or(failed, err)
			}
			return failed
		},
	}
	cmd.Flags().StringVar(&opts.module, "module", "", "file with the module, in place of the source: for policies that aren't written in Go")
	cmd.Flags().BoolVar(&opts.update, "update", false, "write "+expectedFile+" with the decisions of now")
	cmd.Flags().StringVar(&opts.record, "record", "", "make the fixtures from this file of berth record")
	cmd.Flags().StringVar(&opts.pod, "pod", "", "pod in the record, as NAMESPACE/NAME (default: the last one that the policy had a say about)")
	return cmd
}

// expectation is an entry of expected.yaml: about a pod, or about the queue.
type expectation struct {
	Queue   []string          `json:"queue,omitempty"`
	Pod     string            `json:"pod,omitempty"`
	Node    *string           `json:"node,omitempty"`
	Rejects map[string]string `json:"rejects,omitempty"`
	Scores  map[string]int64  `json:"scores,omitempty"`
	Evicts  []string          `json:"evicts,omitempty"`
	Reason  string            `json:"reason,omitempty"`
}

func testPolicy(ctx context.Context, dir string, o testOptions, io streams) error {
	text, err := os.ReadFile(filepath.Join(dir, source.PolicyFile))
	if err != nil {
		return err
	}
	var wasm []byte
	if o.module != "" {
		wasm, err = readModule(o.module, io.in)
	} else {
		wasm, err = buildPolicy(ctx, dir, buildOptions{}, io)
	}
	if err != nil {
		return err
	}
	file := filepath.Join(dir, fixturesDir, expectedFile)
	run := func(update bool) error {
		t, err := newPolicyTest(ctx, dir, text, wasm)
		if err != nil {
			return err
		}
		defer t.close()
		if update {
			return t.record(ctx, file, io)
		}
		return t.check(ctx, file, io)
	}
	if o.record == "" {
		return run(o.update)
	}
	if _, err := os.Stat(file); err == nil && !o.update { // else a wrong decision would become the expected one
		if err := run(false); errors.Is(err, errReported) {
			return errors.New("--record: want a test that passes, got differences; correct them, or accept them with --update")
		} else if err != nil {
			return err
		}
	}
	p, err := policy.ParseNamed(text, folderName(dir))
	if err != nil {
		return err
	}
	if err := fixturesFrom(o.record, o.pod, p.Name, dir, io); err != nil {
		return err
	}
	return run(true)
}

// check compares the decisions with those in a file.
func (t *policyTest) check(ctx context.Context, file string, io streams) error {
	text, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%w; --update writes it", err)
	} else if err != nil {
		return err
	}
	var expected []expectation
	if err := yaml.UnmarshalStrict(text, &expected); err != nil {
		return fmt.Errorf("%s: %w", file, err)
	}
	wrong := 0
	for _, want := range expected {
		got, err := t.answer(ctx, &want)
		if err != nil {
			return fmt.Errorf("%s: %w", file, err)
		}
		for _, difference := range want.compare(got) {
			wrong++
			fmt.Fprintf(io.out, "%s: %s: %s\n", t.name, cmp.Or(want.Pod, "queue"), clip.Printable(difference))
		}
	}
	if wrong > 0 {
		fmt.Fprintf(io.out, "FAIL %s: %d differences\n", t.name, wrong)
		return errReported
	}
	_, err = fmt.Fprintf(io.out, "ok %s: %d pods\n", t.name, len(expected))
	return err
}

// compare says what a decision has other than it should.
func (x *expectation) compare(got expectation) (differences []string) {
	if x.Node != nil && *x.Node != *got.Node {
		differences = append(differences, fmt.Sprintf("want node %q, got %q", *x.Node, *got.Node))
	}
	if x.Rejects != nil {
		differences = append(differences, compareNodes(x.Rejects, got.Rejects, "accepted")...)
	}
	if x.Scores != nil {
		differences = append(differences, compareNodes(x.Scores, got.Scores, "no score")...)
	}
	if x.Evicts != nil && !slices.Equal(x.Evicts, got.Evicts) {
		differences = append(differences, fmt.Sprintf("want %q evicted, got %q", x.Evicts, got.Evicts))
	}
	if x.Reason != "" && x.Reason != got.Reason {
		differences = append(differences, fmt.Sprintf("want reason %q, got %q", x.Reason, got.Reason))
	}
	if !slices.Equal(x.Queue, got.Queue) {
		differences = append(differences, fmt.Sprintf("want the order %q, got %q", x.Queue, got.Queue))
	}
	return differences
}

func compareNodes[T comparable](want, got map[string]T, absent string) (differences []string) {
	say := func(m map[string]T, node string) string {
		if v, ok := m[node]; ok {
			return fmt.Sprintf("%#v", v)
		}
		return absent
	}
	all := maps.Clone(want)
	maps.Copy(all, got)
	for _, node := range slices.Sorted(maps.Keys(all)) {
		if w, g := say(want, node), say(got, node); w != g {
			differences = append(differences, fmt.Sprintf("node %s: want %s, got %s", node, w, g))
		}
	}
	return differences
}

// policyTest is a policy with its fixtures.
type policyTest struct {
	name string
	dir  string // that the policy is loaded from
	pods map[string]*v1.Pod
	sim  *simulator.Simulator

	ordersQueue bool // by a queue_key
}

func (t *policyTest) close() {
	if t.sim != nil {
		t.sim.Close()
	}
	_ = os.RemoveAll(t.dir) // what is left is in the system's folder for that
}

func newPolicyTest(ctx context.Context, dir string, policyYAML, wasm []byte) (_ *policyTest, err error) {
	p, err := policy.ParseNamed(policyYAML, folderName(dir))
	if err != nil {
		return nil, err
	}
	info, err := module.Inspect(wasm, weave.DefaultLimits())
	if err != nil {
		return nil, err
	}
	if len(info.Problems) > 0 {
		return nil, info.Problems
	}
	if info.Description != nil {
		if _, err = wanted(info.Description, p); err != nil {
			return nil, err
		}
	}
	t := &policyTest{name: p.Name, pods: map[string]*v1.Pod{}, ordersQueue: slices.Contains(info.Points, abi.QueueKey)}
	if t.dir, err = os.MkdirTemp("", "berth-test-"); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			t.close()
		}
	}()
	cfg, err := simulator.ParseConfig(berthconfig.SchedulerConfig)
	if err != nil {
		return nil, err
	}
	profile := &cfg.Profiles[0]
	if len(p.Match.SchedulerNames) > 0 && !slices.Contains(p.Match.SchedulerNames, profile.SchedulerName) {
		profile.SchedulerName = p.Match.SchedulerNames[0]
	}
	queue := []config.Plugin{{Name: host.SortName}}
	profile.Plugins.QueueSort = config.PluginSet{Enabled: queue, Disabled: []config.Plugin{{Name: "*"}}}
	profile.Plugins.PreEnqueue.Enabled = append(profile.Plugins.PreEnqueue.Enabled, queue...)
	setArgs(profile, fmt.Sprintf(`{"apiVersion": %q, "kind": "BerthArgs", "policyDir": %q}`, policy.APIVersion, t.dir))
	folder := filepath.Join(t.dir, t.name)
	if err := os.Mkdir(folder, 0o700); err != nil {
		return nil, err
	}
	for name, data := range withModule(policyYAML, wasm) {
		if err := os.WriteFile(filepath.Join(folder, name), data, 0o600); err != nil {
			return nil, err
		}
	}
	objects, err := t.fixtures(filepath.Join(dir, fixturesDir), profile.SchedulerName)
	if err != nil {
		return nil, err
	}
	client, dynamic, err := simulator.Clients(objects)
	if err != nil {
		return nil, err
	}
	e, err := newEngine()
	if err != nil {
		return nil, err
	}
	o := simulator.Options{Config: cfg, Client: client, Dynamic: dynamic, Host: host.Options{UseEngine: e, Enforce: true}, Preempt: true}
	if o.Now, err = time.Parse(time.RFC3339, fixturesTime); err != nil {
		return nil, err
	}
	if t.sim, err = simulator.New(ctx, o); err != nil {
		return nil, err
	}
	failed, err := t.sim.Policies(ctx)
	for _, why := range failed {
		err = fmt.Errorf("the policy can't run: %s", why)
	}
	return t, err
}

// setArgs replaces the arguments of the plugin Berth.
func setArgs(profile *config.KubeSchedulerProfile, args string) {
	for i := range profile.PluginConfig {
		if profile.PluginConfig[i].Name == host.Name {
			profile.PluginConfig[i].Args = &runtime.Unknown{Raw: []byte(args), ContentType: runtime.ContentTypeJSON}
		}
	}
}

// room is what a node offers unless it says something else.
var room = map[string]any{"cpu": "64", "memory": "256Gi", "pods": "110"}

// fixtures reads the objects of a folder, and notes the pods without a node.
func (t *policyTest) fixtures(dir, schedulerName string) (objects []*unstructured.Unstructured, _ error) {
	names, err := filepath.Glob(filepath.Join(dir, "*.yaml"))
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		if filepath.Base(name) == expectedFile {
			continue
		}
		text, err := os.ReadFile(name)
		if err != nil {
			return nil, err
		}
		some, err := parseObjects(text)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		for _, o := range some {
			if err := t.prepare(o, schedulerName); err != nil {
				return nil, fmt.Errorf("%s: %w", name, err)
			}
			objects = append(objects, o)
		}
	}
	if len(t.pods) == 0 {
		return nil, fmt.Errorf("%s: want YAML files with nodes, and with pods without a node, got no pod", dir)
	}
	return objects, nil
}

// prepare fills in what a test needn't say.
func (t *policyTest) prepare(o *unstructured.Unstructured, schedulerName string) error {
	switch o.GetKind() {
	case "Node":
		has := maps.Clone(room)
		said, _, err := unstructured.NestedMap(o.Object, "status", "allocatable")
		if err != nil {
			return err
		}
		maps.Copy(has, said)
		return unstructured.SetNestedMap(o.Object, has, "status", "allocatable")
	case "Pod":
		o.SetNamespace(cmp.Or(o.GetNamespace(), metav1.NamespaceDefault))
		key := o.GetNamespace() + "/" + o.GetName()
		if o.GetUID() == "" {
			if err := unstructured.SetNestedField(o.Object, key, "metadata", "uid"); err != nil {
				return err
			}
		}
		if err := unstructured.SetNestedField(o.Object, schedulerName, "spec", "schedulerName"); err != nil {
			return err
		}
		pod := &v1.Pod{}
		if err := runtime.DefaultUnstructuredConverter.FromUnstructuredWithValidation(o.Object, pod, true); err != nil {
			return fmt.Errorf("pod %s: %w", key, err)
		}
		if pod.Spec.NodeName == "" {
			t.pods[key] = pod
		}
	}
	return nil
}

// answer is what there is instead of what is expected.
func (t *policyTest) answer(ctx context.Context, want *expectation) (expectation, error) {
	if want.Queue == nil {
		return t.decide(ctx, want.Pod)
	}
	if want.Pod != "" || want.Node != nil {
		return expectation{}, errors.New("queue: want an entry of its own, got one with pod or node")
	}
	order, err := t.queue(ctx)
	return expectation{Queue: slices.DeleteFunc(order, func(pod string) bool { return !slices.Contains(want.Queue, pod) })}, err
}

// queue is the pods in the order in which they are tried.
func (t *policyTest) queue(ctx context.Context) (names []string, _ error) {
	var pods []*v1.Pod
	for _, name := range sortedKeys(t.pods) {
		pods = append(pods, t.pods[name])
	}
	err := t.sim.Queue(ctx, pods)
	for _, p := range pods {
		names = append(names, p.Namespace+"/"+p.Name)
	}
	return names, err
}

// decide is what becomes of a pod, as an expectation.
func (t *policyTest) decide(ctx context.Context, name string) (x expectation, _ error) {
	pod := t.pods[name]
	if pod == nil {
		return x, fmt.Errorf("pod %q: want one without a node from the other files, as NAMESPACE/NAME", name)
	}
	d, err := t.sim.Decide(ctx, pod)
	if err != nil {
		return x, err
	} else if d.Failure != "" {
		return x, errors.New(d.Failure)
	}
	plugin := "policy " + t.name
	x = expectation{Pod: name, Node: &d.Node, Rejects: map[string]string{}, Scores: map[string]int64{}}
	against := d.Gates
	if d.Preemption != nil {
		x.Evicts, against = d.Preemption.Evicts, d.Preemption.Reasons
	}
	for _, reason := range against {
		if reason.Plugin == plugin {
			x.Reason = reason.Reason
		}
	}
	for _, r := range d.Rejected {
		for _, reason := range r.Reasons {
			if reason.Plugin == plugin {
				x.Rejects[r.Node] = r.Code() + ": " + reason.Reason
			}
		}
	}
	for _, s := range d.Scores {
		for _, part := range s.Parts {
			if part.Plugin == plugin {
				x.Scores[s.Node] = part.Score
			}
		}
	}
	return x, nil
}

// record writes the decisions about all pods.
func (t *policyTest) record(ctx context.Context, file string, io streams) error {
	var all []expectation
	if t.ordersQueue {
		order, err := t.queue(ctx)
		if err != nil {
			return err
		}
		all = append(all, expectation{Queue: order})
	}
	for _, name := range slices.Sorted(maps.Keys(t.pods)) {
		x, err := t.decide(ctx, name)
		if err != nil {
			return err
		}
		all = append(all, x)
	}
	text, err := toYAML(all)
	if err != nil {
		return err
	}
	text = append([]byte("# Written by berth test --update.\n"), text...)
	if err := writeFile(file, text, io.out); err != nil {
		return err
	}
	_, err = fmt.Fprintf(io.out, "%s: %d pods written to %s\n", t.name, len(all), strings.TrimPrefix(file, "./"))
	return err
}
