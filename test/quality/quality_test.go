// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
)

// small is a made-up cluster of 40 nodes and 150 pods, of which some need all GPUs of a node.
func small() trace {
	t := trace{}
	for i := range 40 {
		m := machine{name: fmt.Sprintf("node-%02d", i), model: "A", cpu: 96_000, memory: 400_000, gpus: 8}
		if i%2 == 1 {
			m.model, m.cpu, m.gpus = "B", 64_000, 2
		}
		t.machines = append(t.machines, m)
	}
	shapes := []struct {
		often int
		request
	}{
		{4, request{cpu: 3000, gpu: 600}}, {4, request{cpu: 11_000, gpu: 1000}}, {2, request{cpu: 12_000, gpu: 400}}, {1, request{cpu: 4000, gpu: 300}},
		{1, request{cpu: 4000, gpu: 300, models: "B|C"}}, {2, request{cpu: 8000}}, {1, request{cpu: 60_000, gpu: 8000}},
	}
	for _, s := range shapes {
		for range 10 * s.often {
			s.name, s.memory = fmt.Sprintf("pod-%03d", len(t.requests)), 4000
			t.requests = append(t.requests, s.request)
		}
	}
	return t
}

// The whole experiment on the small trace: both ways to pack leave whole nodes free for the pods
// that need them, which kube-scheduler's own scores don't, and a second run puts each pod on the
// same GPUs.
func TestSmallTrace(t *testing.T) {
	b, err := newBench()
	if err != nil {
		t.Fatal(err)
	}
	defer b.close()
	trace := small()
	var got [3]outcome
	for i := range contestants {
		for again := range 2 {
			o, err := b.run(t.Context(), &contestants[i], &trace, firstSeed)
			if err != nil {
				t.Fatalf("%s: %v", contestants[i].name, err)
			}
			if again == 1 && o != got[i] {
				t.Errorf("%s: want the same twice, got %+v and %+v", contestants[i].name, got[i], o)
			}
			got[i] = o
		}
		t.Logf("%s: %+v", contestants[i].name, got[i])
	}
	for i := range 2 {
		if got[i].gpus < got[2].gpus+0.1 {
			t.Errorf("want far more GPUs allocated with %s than with %s, got %.3f and %.3f", contestants[i].name, contestants[2].name, got[i].gpus, got[2].gpus)
		}
	}
}

// Pods come until 130 % of the GPUs are requested, whether the trace has less or more.
func TestArrivals(t *testing.T) {
	for _, gpus := range []int64{2, 8, 100} {
		trace := small()
		for i := range trace.machines {
			trace.machines[i].gpus = gpus
		}
		sum := int64(0)
		for _, p := range trace.arrivals(firstSeed) {
			sum += p.gpu
		}
		if part := float64(sum) / float64(trace.gpus()); part < 1.2 || part > 1.35 { // the last pod may go beyond, as in the paper's simulator
			t.Errorf("%d GPUs per node: want some 130 %% of them requested, got %.1f %%", gpus, 100*part)
		}
	}
}

// The books don't let a scheduler win that gives away what isn't there.
func TestBooks(t *testing.T) {
	machines := []machine{{name: "n", model: "A", cpu: 4000, memory: 100, gpus: 2}}
	placed := func(index string) *v1.Pod {
		return &v1.Pod{Annotations: map[string]string{gpuIndex: index}, Spec: v1.PodSpec{NodeName: "n"}}
	}
	tests := []struct {
		name  string
		pod   request
		index string
		fits  bool
	}{
		{"a part", request{cpu: 1, gpu: 500}, "1", true},
		{"more than is left of a GPU", request{cpu: 1, gpu: 501}, "0", false},
		{"a whole GPU that is used", request{cpu: 1, gpu: 2000}, "0,1", false},
		{"one GPU for two", request{cpu: 1, gpu: 2000}, "1", false},
		{"no GPU", request{cpu: 1, gpu: 100}, "", false},
		{"a GPU that isn't there", request{cpu: 1, gpu: 100}, "2", false},
		{"CPU", request{cpu: 4000}, "", false},
		{"memory", request{memory: 101}, "", false},
		{"another model", request{gpu: 1, models: "AB|C"}, "1", false},
		{"the model", request{gpu: 1, models: "C|A"}, "1", true},
	}
	for _, test := range tests {
		b := newBooks(machines)
		if err := b.enter(&request{cpu: 1, gpu: 500}, placed("0")); err != nil {
			t.Fatal(err)
		}
		if err := b.enter(&test.pod, placed(test.index)); (err == nil) != test.fits {
			t.Errorf("%s: want it to fit: %t, got %v", test.name, test.fits, err)
		}
	}
}

// Traces are read by the names of their columns, and mistakes have a line.
func TestReadTrace(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string) {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write(nodeFile, "sn,cpu_milli,memory_mib,gpu,model\nn,4000,100,2,A\n")
	write(podFile("x"), "name,cpu_milli,memory_mib,num_gpu,gpu_milli\nb,1,2,2,1000\na,1,2,0,\n")
	if _, err := readTrace(dir, "x"); err == nil || !strings.Contains(err.Error(), `line 3: gpu_milli: want a number, got ""`) {
		t.Errorf("want the line and the column, got %v", err)
	}
	write(podFile("x"), "name,cpu_milli,memory_mib,num_gpu,gpu_milli\nb,1,2,2,1000\na,1,2,0,0\n")
	got, err := readTrace(dir, "x")
	if err != nil {
		t.Fatal(err)
	}
	want := trace{[]machine{{"n", "A", 4000, 100, 2}}, []request{{name: "a", cpu: 1, memory: 2}, {name: "b", cpu: 1, memory: 2, gpu: 2000}}}
	if diff := cmp.Diff(want, got, cmp.AllowUnexported(trace{}, machine{}, request{})); diff != "" {
		t.Errorf("-want +got\n%s", diff)
	}
	if err := paper[0].check(dir); err == nil || !strings.Contains(err.Error(), page) {
		t.Errorf("want to be told where the data are, got %v", err)
	}
}
