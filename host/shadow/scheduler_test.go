// SPDX-License-Identifier: Apache-2.0

package shadow_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"
	"k8s.io/client-go/tools/events"
	"k8s.io/klog/v2"
	"k8s.io/kubernetes/pkg/scheduler"
	st "k8s.io/kubernetes/pkg/scheduler/testing"

	"github.com/berth-scheduler/berth/host"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/policy"
	"github.com/berth-scheduler/berth/host/simulator"
	"github.com/berth-scheduler/berth/host/store"
)

const configuration = `
apiVersion: kubescheduler.config.k8s.io/v1
kind: KubeSchedulerConfiguration
profiles:
- schedulerName: berth
  plugins: {multiPoint: {enabled: [{name: Berth}]}}
  pluginConfig:
  - name: Berth
    args: {apiVersion: berth.dev/v1alpha1, kind: BerthArgs, policyDir: %q, stateNamespace: berth-state}
`

// pods is how many get a node, by turns the three that there are.
const pods = 12

// schedule has a real scheduler place pods with some policies, whose specs are given by name. It
// returns the pods' nodes, and the policies' statuses when those in mode Shadow know all the pods.
func schedule(t *testing.T, wasm []byte, specs map[string]string) (map[string]string, map[string]store.Status) {
	t.Helper()
	ctx, cancel := context.WithTimeout(klog.NewContext(t.Context(), klog.Logger{}), 3*time.Minute)
	defer cancel()
	dir := t.TempDir()
	for name, spec := range specs {
		folder := filepath.Join(dir, name)
		if err := os.Mkdir(folder, 0o700); err != nil {
			t.Fatal(err)
		}
		text := "apiVersion: berth.dev/v1alpha1\nkind: SchedulerPolicy\nspec: " + spec + "\n"
		for file, data := range map[string][]byte{"policy.yaml": []byte(text), "policy.wasm": wasm} {
			if err := os.WriteFile(filepath.Join(folder, file), data, 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
	var objects []runtime.Object
	for _, name := range []string{"a", "b", "c"} {
		objects = append(objects, st.MakeNode().Name(name).Label("name", name).Capacity(map[v1.ResourceName]string{v1.ResourceCPU: "64", v1.ResourcePods: "110"}).Obj())
	}
	for i := range pods {
		objects = append(objects, pod(fmt.Sprintf("pod-%02d", i), "1", string("abc"[i%3])))
	}
	objects = append(objects, pod("huge", "100", "a"))
	client := fake.NewClientset(objects...)
	var mu sync.Mutex
	placed := map[string]string{}
	client.PrependReactor("create", "pods", func(a clienttesting.Action) (bool, runtime.Object, error) {
		binding, ok := a.(clienttesting.CreateAction).GetObject().(*v1.Binding)
		if ok {
			mu.Lock()
			defer mu.Unlock()
			placed[binding.Name] = binding.Target.Name
		}
		return ok, binding, nil
	})
	cfg, err := simulator.ParseConfig(fmt.Appendf(nil, configuration, dir))
	if err != nil {
		t.Fatal(err)
	}
	h := host.New(host.Options{CompileInProcess: true})
	factory := scheduler.NewInformerFactory(client, 0, nil)
	s, err := scheduler.New(ctx, client, factory, nil, func(string) events.EventRecorderLogger { return &events.FakeRecorder{} },
		scheduler.WithProfiles(cfg.Profiles...), scheduler.WithFrameworkOutOfTreeRegistry(h.Registry()))
	if err != nil {
		t.Fatal(err)
	}
	h.SetProfiles(cfg.Profiles)
	h.SetLeading(true)
	factory.Start(ctx.Done())
	factory.WaitForCacheSync(ctx.Done())
	if err := s.WaitForHandlersSync(ctx); err != nil {
		t.Fatal(err)
	}
	if _, err := h.Decided(ctx); err != nil { // pods don't wait for policies in mode Shadow
		t.Fatal(err)
	}
	done := make(chan struct{})
	go func() { s.Run(ctx); close(done) }()
	defer func() {
		cancel()
		<-done
		h.Close()
	}()

	var statuses map[string]store.Status
	if err := wait.PollUntilContextCancel(ctx, 20*time.Millisecond, true, func(ctx context.Context) (bool, error) {
		if cm, err := client.CoreV1().ConfigMaps("berth-state").Get(ctx, "berth-status", metav1.GetOptions{}); err == nil {
			statuses = store.ParseStatus(cm)
		}
		for name := range specs {
			if r := statuses[name].Shadow; r == nil || r.Pods+r.NotCompared < pods {
				return false, nil
			}
		}
		mu.Lock()
		defer mu.Unlock()
		return len(placed) == pods, nil
	}); err != nil {
		t.Fatalf("want %d pods placed and known to all policies, got %v and %+v: %v", pods, placed, statuses, err)
	}
	return placed, statuses
}

// A scheduler with policies that would reject pods or nodes, or fail, decides as without them,
// and the statuses say what they would have changed.
func TestScheduler(t *testing.T) {
	wasm, err := hosttest.BuildGuest("../../test/conformance/guests/nodesets", "")
	if err != nil {
		t.Fatal(err)
	}
	without, _ := schedule(t, wasm, nil)
	with, statuses := schedule(t, wasm, map[string]string{
		"agrees": "{mode: Shadow, config: {all: true}}",
		"only-a": "{mode: Shadow, config: {nodes: [a]}}",
		"no-pod": "{mode: Shadow, config: {answer: count}}",
		"fails":  "{mode: Shadow, config: {answer: panic}}",
	})
	if diff := cmp.Diff(without, with); diff != "" {
		t.Errorf("want the same nodes with policies in mode Shadow, -without +with\n%s", diff)
	}
	for name, want := range map[string]struct {
		withoutNode, lostNode int64
		why                   string
	}{
		"agrees": {0, 0, ""},
		"only-a": {0, pods * 2 / 3, ": only-a: wants other nodes"},
		"no-pod": {pods, 0, ": no-pod: 3 nodes"},
		"fails":  {pods, 0, ": fails: "},
	} {
		st := statuses[name]
		failed := st.State == store.Quarantined || st.Reason == store.Failing
		if st.Mode != policy.Shadow || failed != (name == "fails") || !failed && st.State != store.Active {
			t.Errorf("%s: got state %s in mode %q: %s", name, st.State, st.Mode, st.Message)
		}
		r := st.Shadow
		if !strings.Contains(r.Example, want.why) || (r.Example == "") != (want.why == "") {
			t.Errorf("%s: want an example with %q, got %q", name, want.why, r.Example)
		}
		// On a busy machine a policy may take more time than it has.
		within := func(got, want int64) bool { return want-r.NotCompared <= got && got <= want }
		if r.Pods+r.NotCompared != pods || r.Pods == 0 || !within(r.WithoutNode, want.withoutNode) || !within(r.LostNode, want.lostNode) {
			t.Errorf("%s: want %d pods without a node, and %d without theirs, got %+v", name, want.withoutNode, want.lostNode, r)
		}
	}
}

// pod is one that waits, with a strong wish for a node.
func pod(name, cpu, node string) *v1.Pod {
	p := st.MakePod().Namespace("default").Name(name).UID(name).SchedulerName("berth").Req(map[v1.ResourceName]string{v1.ResourceCPU: cpu}).Obj()
	p.Spec.Affinity = &v1.Affinity{NodeAffinity: &v1.NodeAffinity{PreferredDuringSchedulingIgnoredDuringExecution: []v1.PreferredSchedulingTerm{{
		Weight: 100, Preference: v1.NodeSelectorTerm{MatchExpressions: []v1.NodeSelectorRequirement{{Key: "name", Operator: v1.NodeSelectorOpIn, Values: []string{node}}}},
	}}}}
	return p
}
