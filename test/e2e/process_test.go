// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/util/retry"

	"github.com/berth-scheduler/berth/host/source"
	"github.com/berth-scheduler/berth/test/lab"
)

// A scheduler that is killed in a burst and started again loses no pod.
func TestSchedulerKilled(t *testing.T) {
	w := newWorld(t)
	s := w.start(lab.SchedulerOptions{})
	w.put("team-pools", poolsYAML(ruleOne), modules[v1])
	w.active("team-pools", v1)
	w.createPods("burst", 60, "team-a", "team-b")
	w.until("the first pod to be bound", func() bool { return w.bound("burst") > 0 })
	w.check(s.Kill())
	w.start(lab.SchedulerOptions{})
	w.follow(w.running("burst", 60), ruleOne)
}

// bound counts the pods of a set that have a node.
func (w *world) bound(set string) int {
	l, err := cluster.Client.CoreV1().Pods(w.name).List(w.ctx, metav1.ListOptions{LabelSelector: "set=" + set})
	w.check(err)
	n := 0
	for i := range l.Items {
		if lab.Bound(&l.Items[i]) {
			n++
		}
	}
	return n
}

// client-go uses the sink only after minutes, so this looks for its goroutines. TestEventSeries shows what they do.
func TestEventSeriesInstalled(t *testing.T) {
	w := newWorld(t)
	stacks, err := w.start(lab.SchedulerOptions{}).Get(w.ctx, "/debug/pprof/goroutine?debug=1")
	if w.check(err); !strings.Contains(string(stacks), "(*eventSink).write") {
		t.Error("want goroutines that write the counts of repeated events, got none")
	}
}

// Over protobuf, the API server takes a schedulerName that isn't UTF-8.
func TestOddSchedulerName(t *testing.T) {
	w := newWorld(t)
	pod := w.pod("odd", "")
	pod.Spec.SchedulerName, pod.Spec.Containers[0].Resources.Requests = "odd\xff", corev1.ResourceList{"cpu": resource.MustParse("1")}
	config := rest.CopyConfig(cluster.Config)
	config.ContentType = runtime.ContentTypeProtobuf
	_, err := kubernetes.NewForConfigOrDie(config).CoreV1().Pods(w.name).Create(w.ctx, pod, metav1.CreateOptions{})
	w.check(err)
	s := w.start(lab.SchedulerOptions{})
	w.until("the pod in /metrics/resources", func() bool {
		metrics, err := s.Get(w.ctx, "/metrics/resources")
		w.check(err)
		return strings.Contains(string(metrics), `scheduler="odd?"`)
	})
}

// When the leader is killed the standby takes over, with the same policies, and
// it alone writes the status.
func TestStandbyTakesOver(t *testing.T) {
	w := newWorld(t)
	election := "leaderElection: {leaderElect: true, resourceName: " + w.name + ", resourceNamespace: " + w.name + ", leaseDuration: 12s, renewDeadline: 10s, retryPeriod: 500ms}"
	first := w.start(lab.SchedulerOptions{Name: w.name + "-1", ConfigYAML: w.config(election)})
	w.put("team-pools", poolsYAML(ruleOne), modules[v1])
	w.active("team-pools", v1)
	second := w.start(lab.SchedulerOptions{Name: w.name + "-2", ConfigYAML: w.config(election)})
	w.createPods("one", 10, "team-a", "team-b")
	w.follow(w.running("one", 10), ruleOne)

	w.check(first.Kill())
	w.createPods("two", 10, "team-a", "team-b")
	w.follow(w.running("two", 10), ruleOne)
	w.put("team-pools", poolsYAML(ruleTwo), modules[v2])
	w.active("team-pools", v2)
	w.createPods("three", 10, "team-a", "team-b")
	w.follow(w.running("three", 10), ruleTwo)
	if !second.Alive() {
		t.Error("the standby ended")
	}
}

// A standby that hears late of a new version decides by no older one when it leads:
// it asks what there is before its first pod.
func TestStandbyCatchesUp(t *testing.T) {
	w := newWorld(t)
	w.failOverAfter(func() {
		w.put("team-pools", poolsYAML(ruleTwo), modules[v2])
		w.active("team-pools", v2)
	})
	w.follow(w.running("after", 20), ruleTwo)
}

// The standby never sees the policy.yaml before the one that can't be read.
func TestStandbyMissesUpdate(t *testing.T) {
	w := newWorld(t)
	w.failOverAfter(func() {
		w.put("team-pools", poolsYAML(ruleTwo), modules[v2])
		w.stored(source.Digest(modules[v2]))
		w.put("team-pools", "typo", modules[v2])
	})
	w.follow(w.running("after", 20), ruleTwo)
}

func TestStandbyMissesRevocation(t *testing.T) {
	w := newWorld(t)
	w.failOverAfter(func() {
		w.stored(source.Digest(modules[v1]))
		w.put("team-pools", strings.Replace(poolsYAML(ruleOne), "spec:\n", "spec:\n  module: {digest: "+source.Digest(nil)+"}\n", 1), modules[v1])
		w.stored("")
		w.put("team-pools", "typo", modules[v1])
	})
	if why := w.pending("after-000"); !strings.Contains(why, "no version can run") {
		t.Errorf("want the policy to stay failed, got %q", why)
	}
	w.stored("")
}

func TestStandbyMissesSuspension(t *testing.T) {
	w := newWorld(t)
	w.failOverAfter(func() {
		w.put("team-pools", strings.Replace(poolsYAML(ruleOne), "spec:\n", "spec:\n  suspend: true\n", 1), modules[v2])
		w.stored(source.Digest(modules[v2]))
		w.put("team-pools", "typo", modules[v2])
	})
	w.createPods("unknown", 1, "team-z") // which the policy would reject
	w.running("unknown", 1)
}

func TestStandbyMissesReplacement(t *testing.T) {
	w := newWorld(t)
	w.failOverAfter(func() {
		w.check(cluster.Client.CoreV1().ConfigMaps(w.policies()).Delete(w.ctx, "team-pools", metav1.DeleteOptions{}))
		w.put("team-pools", poolsYAML(ruleTwo), modules[v2])
		w.stored(source.Digest(modules[v2]))
		w.put("team-pools", "typo", modules[v2])
	})
	w.follow(w.running("after", 20), ruleTwo)
	w.stored(source.Digest(modules[v2]))
}

// While the next module doesn't come, a restart finds no copy of the excluded one, until the update is taken back.
func TestRevocationStoredAtOnce(t *testing.T) {
	w := newWorld(t)
	registry, err := net.Listen("tcp", "127.0.0.1:0") // which never answers
	w.check(err)
	defer registry.Close()
	first := w.start(lab.SchedulerOptions{Name: w.name, ConfigYAML: w.config()})
	w.put("team-pools", poolsYAML(ruleOne), modules[v1])
	w.stored(source.Digest(modules[v1]))
	w.active("team-pools", v1)
	module := fmt.Sprintf("spec:\n  module: {image: '%s/a/b@%s', digest: '%[2]s'}\n", registry.Addr(), source.Digest(nil))
	pinned := strings.Replace(poolsYAML(ruleOne), "spec:\n", module, 1)
	w.put("team-pools", pinned, nil)
	w.stored("")
	w.createPods("meanwhile", 1, "team-a")
	w.running("meanwhile", 1) // so the old module has not stopped yet
	w.put("team-pools", poolsYAML(ruleOne), modules[v1])
	w.stored(source.Digest(modules[v1]))

	w.check(first.Kill()) // the next scheduler has no version when it reads the change
	w.put("team-pools", pinned, nil)
	second := w.start(lab.SchedulerOptions{Name: w.name + "-2"})
	if w.stored(""); strings.Contains(second.LogTail(), "Policy failed") {
		t.Error("want the copy retired while the registry hangs, got it afterwards")
	}
}

// stored waits until the last working copy has a digest, or with "" until there is none.
func (w *world) stored(digest string) {
	w.t.Helper()
	w.until("the stored copy to be "+digest, func() bool {
		l, err := cluster.Client.CoreV1().ConfigMaps(w.state()).List(w.ctx, metav1.ListOptions{LabelSelector: "berth.dev/state=last-good"})
		w.check(err)
		return len(l.Items) == 0 && digest == "" || len(l.Items) == 1 && l.Items[0].Annotations["berth.dev/module-digest"] == digest
	})
}

// failOverAfter has a standby with the first version of team-pools miss some changes. Then it takes over, while the pods "after" wait.
func (w *world) failOverAfter(changes func()) {
	proxy, err := cluster.StartProxy("scheduler", "system:masters")
	w.check(err)
	// A leader that is new may take half of this to ask.
	election := "leaderElection: {leaderElect: true, resourceName: " + w.name + ", resourceNamespace: " + w.name + ", leaseDuration: 120s, renewDeadline: 90s, retryPeriod: 500ms}"
	first := w.start(lab.SchedulerOptions{Name: w.name + "-1", ConfigYAML: w.config(election)})
	w.put("team-pools", poolsYAML(ruleOne), modules[v1])
	w.active("team-pools", v1)
	second := w.start(lab.SchedulerOptions{Name: w.name + "-2", ConfigYAML: w.config(election), Kubeconfig: proxy.Kubeconfig})
	says := func(text string) bool {
		log, err := os.ReadFile(second.LogPath)
		w.check(err)
		return strings.Contains(string(log), text)
	}
	w.until("the standby to have the first version", func() bool { return says(`"Policy active"`) })
	var refused atomic.Int64
	proxy.Fault(func(r *http.Request) (a lab.Answer) {
		// A reflector asks for what is at a resource version, or newer.
		if strings.HasSuffix(r.URL.Path, "/"+w.policies()+"/configmaps") && (lab.IsWatch(r) || r.URL.Query().Has("resourceVersion")) {
			refused.Add(1)
			a.Code = http.StatusServiceUnavailable
		}
		return a
	})
	proxy.CutWatches()
	w.until("the standby to miss its watch", func() bool { return refused.Load() > 0 })
	changes()

	w.check(first.Kill())
	w.createPods("after", 20, "team-a", "team-b")
	w.release()
	w.until("the standby to say that it caught up", func() bool { return says(`"Policies are up to date"`) })
}

// release gives the lease back, as a leader does that ends in order: the standby
// needn't wait until it is over.
func (w *world) release() {
	w.t.Helper()
	api := cluster.Client.CoordinationV1().Leases(w.name)
	nobody, second := "", int32(1)
	w.check(retry.RetryOnConflict(retry.DefaultRetry, func() error {
		lease, err := api.Get(w.ctx, w.name, metav1.GetOptions{})
		if err != nil {
			return err
		}
		lease.Spec.HolderIdentity, lease.Spec.LeaseDurationSeconds = &nobody, &second
		_, err = api.Update(w.ctx, lease, metav1.UpdateOptions{})
		return err
	}))
}

// Berth beside the stock scheduler: each schedules its own pods, and a policy
// has no say about the other's.
func TestSideBySide(t *testing.T) {
	w := newWorld(t)
	w.start(lab.SchedulerOptions{})
	stock, err := cluster.StartScheduler(w.ctx, lab.SchedulerOptions{Name: "stock-" + w.name})
	w.check(err)
	t.Cleanup(func() { _ = stock.Stop() })
	w.put("team-pools", poolsYAML(ruleOne), modules[v1])
	w.active("team-pools", v1)
	w.createPods("ours", 10, "team-a", "team-b")
	p := w.pod("theirs-000", "team-z")
	p.Labels["set"], p.Spec.SchedulerName = "theirs", "default-scheduler"
	_, err = cluster.Client.CoreV1().Pods(w.name).Create(w.ctx, p, metav1.CreateOptions{})
	w.check(err)
	w.follow(w.running("ours", 10), ruleOne)
	w.running("theirs", 1)
}
