// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"compress/gzip"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/kubernetes"

	"github.com/berth-scheduler/berth/test/bench/macro/twin"
	"github.com/berth-scheduler/berth/test/lab"
)

// podsNamespace is where all pods are.
const podsNamespace = "default"

// arena is a cluster in which contestants schedule.
type arena struct {
	settings
	*lab.Cluster
	client  kubernetes.Interface // of this process's own, without rate limit
	bound   *bindings
	servers []*extender

	strangers bool // each burst's pods look like none before, so that no answer is remembered
}

// openArena starts a cluster with the nodes.
func openArena(ctx context.Context, s settings) (*arena, error) {
	cluster, err := lab.Start(ctx, lab.Options{LogDir: filepath.Join(s.dir, "logs")})
	if err != nil {
		return nil, err
	}
	a := &arena{settings: s, Cluster: cluster, client: cluster.Client}
	a.log("API server is ready")
	nodes := makeNodes(s.nodes)
	for i, n := range nodes {
		if s.few && i/20%5 != 0 {
			n.Labels[twin.PoolLabel] = "others"
		}
	}
	if err := cluster.CreateNodes(ctx, nodes); err != nil {
		return nil, a.fail(err)
	}
	a.log("%d nodes", s.nodes)
	if a.bound, err = watchBindings(ctx, a.client); err != nil {
		return nil, a.fail(err)
	}
	return a, nil
}

// makeNodes returns nodes in four pools, at ten prices, a fifth of them spot.
func makeNodes(n int) []*v1.Node {
	var prices []string
	for i := range 10 {
		prices = append(prices, fmt.Sprintf("0.%d", 20+7*i))
	}
	return lab.Nodes("node", n, lab.Zones("zone-a", "zone-b", "zone-c"),
		lab.Label(twin.PoolLabel, "a", "b", "c", "d"),
		func(i int, n *v1.Node) {
			n.Labels[twin.PriceLabel] = prices[i/4%len(prices)]
			if i/4%5 == 0 {
				n.Spec.Taints = append(n.Spec.Taints, v1.Taint{Key: twin.SpotTaint, Value: "yes", Effect: v1.TaintEffectPreferNoSchedule})
			}
		})
}

func (a *arena) fail(err error) error {
	_ = a.close()
	return err
}

func (a *arena) close() error {
	for _, e := range a.servers {
		e.close()
	}
	return a.Stop()
}

// contestant is a scheduler process, and what it schedules with.
type contestant struct {
	name      string // of its profile
	scheduler *lab.Scheduler
	extender  *extender // or nil
}

const head = `apiVersion: kubescheduler.config.k8s.io/v1
kind: KubeSchedulerConfiguration
leaderElection: {leaderElect: false}
`

// stock starts Kubernetes' own scheduler.
func (a *arena) stock(ctx context.Context) (*contestant, error) {
	return a.start(ctx, "stock", "", head+"profiles: [{schedulerName: stock}]\n", nil)
}

// native starts a scheduler with the plugin compiled in.
func (a *arena) native(ctx context.Context) (*contestant, error) {
	return a.start(ctx, "native", schedulerName, head+nativeProfile, nil)
}

// nativeTen starts a scheduler with ten such plugins.
func (a *arena) nativeTen(ctx context.Context) (*contestant, error) {
	enabled := "{name: " + strings.Join(tenTwins(), "}, {name: ") + "}"
	return a.start(ctx, "native-ten", schedulerName, head+"profiles: [{schedulerName: native-ten, plugins: {multiPoint: {enabled: ["+enabled+"]}}}]\n", nil)
}

func tenTwins() (names []string) {
	for i := range 10 {
		names = append(names, fmt.Sprint(twin.Name, i))
	}
	return names
}

const nativeProfile = `profiles:
- schedulerName: native
  plugins: {multiPoint: {enabled: [{name: Pools, weight: 1}]}}
`

// extended starts a scheduler with an extender. capable says whether that is
// sent the nodes' names only.
func (a *arena) extended(ctx context.Context, name string, capable bool) (*contestant, error) {
	e, err := startExtender(a.dir, a.Kubeconfig)
	if err != nil {
		return nil, err
	}
	a.servers = append(a.servers, e)
	return a.start(ctx, name, schedulerName, head+extenderProfile(name, e.url, capable), e)
}

func extenderProfile(name, url string, capable bool) string {
	return fmt.Sprintf(`profiles: [{schedulerName: %s}]
extenders:
- urlPrefix: %s
  filterVerb: filter
  prioritizeVerb: prioritize
  weight: 1
  nodeCacheCapable: %t
`, name, url, capable)
}

// berth starts a scheduler with so many copies of the policy, which it finds in
// ConfigMaps. It returns when they are active.
func (a *arena) berth(ctx context.Context, name string, policies int) (*contestant, error) {
	var list []configured
	for i := range policies {
		list = append(list, configured{name: policyName(i), yaml: policyYAML(i)})
	}
	return a.berthOf(ctx, name, list)
}

// configured is a policy as a scheduler finds it.
type configured struct {
	name, yaml string
	more       []byte // behind the module's own bytes
}

// berthOf is berth for policies of other configurations.
func (a *arena) berthOf(ctx context.Context, name string, policies []configured) (*contestant, error) {
	for _, ns := range []string{name + "-policies", name + "-state"} {
		if _, err := a.client.CoreV1().Namespaces().Create(ctx, &v1.Namespace{Name: ns}, metav1.CreateOptions{}); err != nil {
			return nil, err
		}
	}
	module, err := os.ReadFile(a.policy)
	if err != nil && len(policies) > 0 {
		return nil, err
	}
	var gzipped []byte
	for i, p := range policies {
		if i == 0 || p.more != nil {
			if gzipped, err = packed(append(slices.Clip(module), p.more...)); err != nil {
				return nil, err
			}
		}
		cm := &v1.ConfigMap{
			Name: p.name, Labels: map[string]string{"berth.dev/policy": ""},
			Data:       map[string]string{"policy.yaml": p.yaml},
			BinaryData: map[string][]byte{"policy.wasm.gz": gzipped},
		}
		if _, err := a.client.CoreV1().ConfigMaps(name+"-policies").Create(ctx, cm, metav1.CreateOptions{}); err != nil {
			return nil, err
		}
	}
	profile := berthProfile(name, fmt.Sprintf("policyNamespace: %s-policies\n      stateNamespace: %s-state", name, name))
	c, err := a.start(ctx, name, schedulerName, head+profile, nil)
	if err != nil {
		return nil, err
	}
	err = wait.PollUntilContextTimeout(ctx, 50*time.Millisecond, 10*time.Minute, true, func(ctx context.Context) (bool, error) {
		cm, err := a.client.CoreV1().ConfigMaps(name+"-state").Get(ctx, "berth-status", metav1.GetOptions{})
		if err != nil {
			return len(policies) == 0, nil
		}
		active := 0
		for _, text := range cm.Data {
			if strings.Contains(strings.ReplaceAll(text, " ", ""), `"state":"Active"`) {
				active++
			}
		}
		return active == len(policies), nil
	})
	if err != nil {
		return nil, fmt.Errorf("%s: policies aren't active: %w; %s", name, err, c.scheduler.LogTail())
	}
	return c, nil
}

// packed is a module as a ConfigMap has it.
func packed(module []byte) ([]byte, error) {
	var b bytes.Buffer
	z := gzip.NewWriter(&b)
	if _, err := z.Write(module); err != nil {
		return nil, err
	}
	if err := z.Close(); err != nil {
		return nil, err
	}
	return b.Bytes(), nil
}

func policyName(i int) string { return fmt.Sprintf("pools-%d", i) }

// policyYAML differs from policy to policy, so that nothing that is known of one
// is of use to another.
func policyYAML(i int) string {
	return fmt.Sprintf("apiVersion: berth.dev/v1alpha1\nkind: SchedulerPolicy\nmetadata: {name: %s}\nspec:\n  order: %d\n  config: {spotPercent: %d}\n", policyName(i), i, 60-i)
}

// berthProfile enables Berth as config/scheduler-config.yaml does.
func berthProfile(name, args string) string {
	return fmt.Sprintf(`profiles:
- schedulerName: %s
  plugins:
    multiPoint: {enabled: [{name: Berth, weight: 100}, {name: BerthScoreRemainder, weight: 1}]}
    postFilter: {enabled: [{name: Berth}]}
    podGroupPostFilter: {enabled: [{name: Berth}]}
    bind: {enabled: [{name: Berth}]}
  pluginConfig:
  - name: Berth
    args:
      apiVersion: berth.dev/v1alpha1
      kind: BerthArgs
      %s
`, name, args)
}

func (a *arena) start(ctx context.Context, name, binary, config string, e *extender) (*contestant, error) {
	opts := lab.SchedulerOptions{Name: name, ConfigYAML: config, Kubeconfig: a.Kubeconfig}
	if binary != "" {
		opts.Binary = filepath.Join(a.dir, binary)
	}
	s, err := a.StartScheduler(ctx, opts)
	if err != nil {
		return nil, err
	}
	a.log("%s is ready", name)
	return &contestant{name, s, e}, nil
}
