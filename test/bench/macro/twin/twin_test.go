// SPDX-License-Identifier: Apache-2.0

package twin

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler"
	"k8s.io/kubernetes/pkg/scheduler/apis/config"
	internalcache "k8s.io/kubernetes/pkg/scheduler/backend/cache"
	"k8s.io/kubernetes/pkg/scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework/plugins"
	"k8s.io/kubernetes/pkg/scheduler/framework/plugins/names"
	frameworkruntime "k8s.io/kubernetes/pkg/scheduler/framework/runtime"
	schedulermetrics "k8s.io/kubernetes/pkg/scheduler/metrics"
	st "k8s.io/kubernetes/pkg/scheduler/testing"

	"github.com/berth-scheduler/berth/host"
	"github.com/berth-scheduler/berth/host/hosttest"
)

const policy = "twin"

// decision is what one of the twins says of a pod: a reason or a score for each
// node.
type decision map[string]string

// The policy, the plugin and the extender, in both of its forms, refuse the same
// nodes for the same reasons and give the others the same scores.
func TestSameDecisions(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	nodes, pods := cluster(random, 60)
	snapshot := internalcache.NewSnapshot(pods, nodes)
	infos, err := snapshot.NodeInfos().List()
	if err != nil {
		t.Fatal(err)
	}
	guest, native := frameworks(t, snapshot)
	extender, err := NewExtender(informers.NewSharedInformerFactory(fake.NewClientset(), 0))
	if err != nil {
		t.Fatal(err)
	}
	for _, n := range nodes {
		extender.SetNode(n)
	}
	for _, p := range pods {
		extender.SetPod(p)
		extender.SetPod(p) // an update
	}
	// A pod that went again doesn't count.
	gone := pods[0].DeepCopy()
	gone.UID = "gone"
	extender.SetPod(gone)
	extender.removePod(gone.UID)
	server := httptest.NewServer(extender)
	defer server.Close()

	refused, scored := map[string]int{}, map[string]int{}
	for i := range 40 {
		pod := candidate(random, i)
		want := plugin(t, native, pod, infos)
		if diff := cmp.Diff(want, plugin(t, guest, pod, infos)); diff != "" {
			t.Errorf("pod %v: native (-) and the policy (+): %s", pod.Labels, diff)
		}
		for _, capable := range []bool{true, false} {
			if diff := cmp.Diff(want, extended(t, server.URL, capable, pod, infos)); diff != "" {
				t.Errorf("pod %v: native (-) and the extender, nodeCacheCapable %t (+): %s", pod.Labels, capable, diff)
			}
		}
		for _, d := range want {
			if strings.HasPrefix(d, "score ") {
				scored[d]++
			} else {
				refused[d]++
			}
		}
	}
	if len(refused) != 2 || len(scored) < 5 {
		t.Errorf("want both reasons and many scores, else the comparison says little; got %v, %v", refused, scored)
	}
}

// cluster is nodes with pools, prices, taints and pods on them, some of each
// odd.
func cluster(random *rand.Rand, n int) (nodes []*v1.Node, pods []*v1.Pod) {
	pick := func(of ...string) string { return of[random.IntN(len(of))] }
	for i := range n {
		w := st.MakeNode().Name(fmt.Sprint("node-", i)).Capacity(map[v1.ResourceName]string{
			"cpu": pick("4", "16", "1500m"), "memory": pick("8Gi", "64Gi"), "pods": "110",
		}).Label(PoolLabel, pick("a", "b", "c", "d", "other"))
		if price := pick("0.25", "1", "0.1234567", "12.5", "0", "", "-1", "1.2.3", "none"); price != "none" {
			w.Label(PriceLabel, price)
		}
		if random.IntN(3) == 0 {
			w.Taints([]v1.Taint{{Key: "other", Effect: v1.TaintEffectNoSchedule}, {Key: SpotTaint, Effect: v1.TaintEffectPreferNoSchedule}})
		}
		nodes = append(nodes, w.Obj())
		for j := range random.IntN(4) {
			p := candidate(random, j)
			p.Name, p.UID = fmt.Sprintf("on-%d-%d", i, j), types.UID(fmt.Sprintf("on-%d-%d", i, j))
			p.Spec.NodeName = nodes[i].Name
			pods = append(pods, p)
		}
	}
	return nodes, pods
}

// candidate is a pod of any team, or of none.
func candidate(random *rand.Rand, i int) *v1.Pod {
	p := st.MakePod().Name(fmt.Sprint("pod-", i)).UID(fmt.Sprint("pod-", i)).Namespace("default")
	if team := []string{"a", "b", "c", "d", "unknown", ""}[random.IntN(6)]; team != "" {
		p.Label(TeamLabel, team)
	}
	if spot := []string{"yes", "no", ""}[random.IntN(3)]; spot != "" {
		p.Label(SpotLabel, spot)
	}
	if random.IntN(5) > 0 {
		p.Req(map[v1.ResourceName]string{"cpu": fmt.Sprintf("%dm", 1+random.IntN(2000)), "memory": fmt.Sprintf("%dMi", 1+random.IntN(4096))})
	}
	return p.Obj()
}

// frameworks are one with the policy in it and one with the plugin.
func frameworks(t *testing.T, snapshot fwk.SharedLister) (guest, native framework.Framework) {
	t.Helper()
	schedulermetrics.Register()
	ctx, cancel := context.WithCancel(context.Background())
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, policy), 0o755); err != nil {
		t.Fatal(err)
	}
	wasm, err := hosttest.BuildGuest("../policy", "")
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, policy, "policy.wasm"), wasm, 0o644); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, policy, "policy.yaml"), []byte("apiVersion: berth.dev/v1alpha1\nkind: SchedulerPolicy\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	h := host.New(host.Options{})
	t.Cleanup(func() {
		cancel()
		h.Close()
	})
	client := fake.NewClientset()
	factory := informers.NewSharedInformerFactory(client, 0)
	registry := plugins.NewInTreeRegistry()
	if err := registry.Merge(h.Registry()); err != nil {
		t.Fatal(err)
	}
	if err := registry.Register(Name, Factory(Name)); err != nil {
		t.Fatal(err)
	}
	build := func(name string, args []config.PluginConfig) framework.Framework {
		set := func(name string) config.PluginSet {
			return config.PluginSet{Enabled: []config.Plugin{{Name: name, Weight: 1}}}
		}
		fw, err := frameworkruntime.NewFramework(ctx, registry, &config.KubeSchedulerProfile{
			SchedulerName: name,
			Plugins:       &config.Plugins{QueueSort: set(names.PrioritySort), Bind: set(names.DefaultBinder), MultiPoint: set(name)},
			PluginConfig:  args,
		},
			frameworkruntime.WithClientSet(client),
			frameworkruntime.WithInformerFactory(factory),
			frameworkruntime.WithSnapshotSharedLister(snapshot),
			frameworkruntime.WithPodNominator(nobody{}),
			frameworkruntime.WithPodActivator(nobody{}),
			frameworkruntime.WithLogger(klog.Background()),
		)
		if err != nil {
			t.Fatal(err)
		}
		return fw
	}
	args := fmt.Sprintf("apiVersion: berth.dev/v1alpha1\nkind: BerthArgs\npolicyDir: %s\nstateNamespace: berth-state\n", dir)
	guest = build(host.Name, []config.PluginConfig{{Name: host.Name, Args: &runtime.Unknown{Raw: []byte(args), ContentType: runtime.ContentTypeYAML}}})
	native = build(Name, nil)
	factory.Start(ctx.Done())
	if failed, err := h.Decided(ctx); err != nil || len(failed) > 0 {
		t.Fatalf("the policy isn't active: %v, %v", failed, err)
	}
	return guest, native
}

// nobody is nominated, and there is no queue to activate pods in.
type nobody struct{ fwk.PodNominator }

func (nobody) Activate(klog.Logger, map[string]*v1.Pod) {}

func (nobody) NominatedPodsForNode(string) []fwk.PodInfo { return nil }

// plugin is what a framework's only plugin decides.
func plugin(t *testing.T, fw framework.Framework, pod *v1.Pod, nodes []fwk.NodeInfo) decision {
	t.Helper()
	ctx, d := context.Background(), decision{}
	state := framework.NewCycleState()
	if _, status, _ := fw.RunPreFilterPlugins(ctx, state, pod); !status.IsSuccess() {
		t.Fatal(status)
	}
	var feasible []fwk.NodeInfo
	for _, ni := range nodes {
		status := fw.RunFilterPluginsWithNominatedPods(ctx, state, pod, ni)
		if status.IsSuccess() {
			feasible = append(feasible, ni)
			continue
		}
		if status.Code() != fwk.UnschedulableAndUnresolvable {
			t.Fatal(status)
		}
		d[ni.Node().Name] = strings.TrimPrefix(status.Message(), policy+": ")
	}
	if len(feasible) == 0 {
		return d
	}
	if status := fw.RunPreScorePlugins(ctx, state, pod, feasible); !status.IsSuccess() {
		t.Fatal(status)
	}
	scores, status := fw.RunScorePlugins(ctx, state, pod, feasible)
	if !status.IsSuccess() {
		t.Fatal(status)
	}
	for _, s := range scores {
		d[s.Name] = fmt.Sprint("score ", s.TotalScore)
	}
	return d
}

// extended is what the extender decides when Kubernetes' client asks it.
func extended(t *testing.T, url string, capable bool, pod *v1.Pod, nodes []fwk.NodeInfo) decision {
	t.Helper()
	client, err := scheduler.NewHTTPExtender(&config.Extender{
		URLPrefix: url, FilterVerb: "filter", PrioritizeVerb: "prioritize", Weight: 1, NodeCacheCapable: capable,
	})
	if err != nil {
		t.Fatal(err)
	}
	d := decision{}
	feasible, failed, refused, err := client.Filter(pod, nodes)
	if err != nil || len(failed) > 0 {
		t.Fatal(err, failed)
	}
	maps.Copy(d, refused)
	if len(feasible) == 0 {
		return d
	}
	scores, _, err := client.Prioritize(pod, feasible)
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range *scores {
		d[s.Host] = fmt.Sprint("score ", 10*s.Score) // as the scheduler scales it
	}
	return d
}
