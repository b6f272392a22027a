// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"fmt"
	"strconv"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/berth-scheduler/berth/test/lab"
)

// gangOf are the pods of a gang that ask for a core each.
func (g *gallery) gangOf(name string, size, pods int, change ...func(p *corev1.Pod)) []*corev1.Pod {
	list := make([]*corev1.Pod, pods)
	for i := range list {
		more := append([]func(p *corev1.Pod){labels("example.com/gang", name, "example.com/gang-size", fmt.Sprint(size))}, change...)
		list[i] = g.pod(fmt.Sprintf("%s-%d", name, i), "1", more...)
	}
	return list
}

// placed is how many of the pods with a label have a node.
func (g *gallery) placed(selector string) (n int) {
	g.t.Helper()
	list, err := cluster.Client.CoreV1().Pods(g.name).List(g.ctx, metav1.ListOptions{LabelSelector: selector})
	g.check(err)
	for _, p := range list.Items {
		if p.Spec.NodeName != "" {
			n++
		}
	}
	return n
}

func cores(n string) lab.NodeOption { return lab.Capacity(corev1.ResourceCPU, n) }

// A gang for which there is no room holds no node; one more node places it whole.
func TestGangWaitsForRoom(t *testing.T) {
	g := openGallery(t, gallerySetup{Nodes: lab.Nodes("gang", 2, cores("1"))})
	g.load("gang", nil)
	g.create(g.gangOf("job", 3, 3)...)
	g.says("job-0", "there is no room for the whole gang")
	g.create(g.pod("single", "1"))
	g.bound("single") // nothing holds a node
	g.delete("single")
	if n := g.placed("example.com/gang=job"); n != 0 {
		t.Errorf("want no pod of the gang placed, got %d", n)
	}
	more := lab.Nodes("gang-more", 1, cores("1"))
	more[0].Labels[galleryLabel] = g.name
	g.check(cluster.CreateNodes(g.ctx, more))
	g.until("the gang to be placed", func() bool { return g.placed("example.com/gang=job") == 3 })
}

// A nominated pod that is deleted gives its node back, although a finalizer keeps the pod.
func TestGangLeavesNoGhost(t *testing.T) {
	g := openGallery(t, gallerySetup{Nodes: lab.Nodes("ghost", 2, lab.Capacity(corev1.ResourcePods, "1"))})
	g.classes("ghost-batch", -1)
	g.load("gang", nil)
	g.create(g.pod("first", "1", class("ghost-batch")))
	g.bound("first")
	g.create(g.gangOf("job", 2, 1, lingers)...)
	defer g.letGo("job-0")
	g.says("job-0", "nominated")
	g.create(g.pod("second", "1", class("ghost-batch")))
	g.says("second", "2 Too many pods")
	g.delete("job-0")
	g.bound("second")
}

// Two gangs that don't fit together don't take half of the nodes each.
func TestGangsDoNotBlockEachOther(t *testing.T) {
	g := openGallery(t, gallerySetup{Nodes: lab.Nodes("gangs", 4, cores("1"))})
	g.load("gang", func(spec map[string]any) {
		spec["config"] = map[string]any{"timeoutSeconds": 20, "pauseSeconds": 1}
	})
	red, blue := g.gangOf("red", 3, 3), g.gangOf("blue", 3, 3)
	for i := range red {
		g.create(red[i], blue[i])
	}
	first, second := "red", "blue"
	g.until("one of the gangs to be placed", func() bool {
		if g.placed("example.com/gang=blue") == 3 {
			first, second = second, first
		}
		return g.placed("example.com/gang="+first) == 3
	})
	if n := g.placed("example.com/gang=" + second); n != 0 {
		t.Errorf("want no pod of the other gang placed, got %d", n)
	}
	for i := range 3 {
		g.delete(fmt.Sprintf("%s-%d", first, i))
	}
	g.until("the other gang to be placed", func() bool { return g.placed("example.com/gang="+second) == 3 })
}

// Pods whose gang doesn't come give their nodes back.
func TestGangTimesOut(t *testing.T) {
	g := openGallery(t, gallerySetup{Nodes: lab.Nodes("timeout", 3, cores("1"))})
	g.load("gang", func(spec map[string]any) {
		spec["config"] = map[string]any{"timeoutSeconds": 2, "pauseSeconds": 300}
	})
	g.create(g.gangOf("half", 3, 2)...)
	g.says("half-0", "gang")
	for i := range 3 {
		g.create(g.pod(fmt.Sprintf("filler-%d", i), "1"))
	}
	for i := range 3 {
		g.bound(fmt.Sprintf("filler-%d", i))
	}
	if n := g.placed("example.com/gang=half"); n != 0 {
		t.Errorf("want no pod of the gang placed, got %d", n)
	}
}

// A more important gang takes the place of a whole other one, not of a part.
func TestGangPreemptsJobs(t *testing.T) {
	g := openGallery(t, gallerySetup{Nodes: lab.Nodes("jobs", 3, cores("1"))})
	g.load("gang", func(spec map[string]any) {
		spec["config"] = map[string]any{"timeoutSeconds": 60, "pauseSeconds": 1}
	})
	g.classes("gang-low", 10, "gang-high", 1000)
	g.create(g.gangOf("low", 2, 2, class("gang-low"))...)
	g.until("the first gang to be placed", func() bool { return g.placed("example.com/gang=low") == 2 })
	g.create(g.gangOf("high", 2, 2, class("gang-high"))...)
	g.gone("low-0")
	g.gone("low-1")
	g.until("the second gang to be placed", func() bool { return g.placed("example.com/gang=high") == 2 })
}

// A terminating pod is the best victim, but a budget protects the rest of its gang. That must not leave the choice to kube-scheduler, which splits gangs.
// Two more namespaces have protected pods, too. It takes four to stop the policy: see docs/security.md.
func TestGangIgnoresEndingDecoy(t *testing.T) {
	const namespaces = 3
	g := openGallery(t, gallerySetup{Nodes: lab.Nodes("decoy", namespaces+2, cores("1"))})
	g.load("gang", nil)
	g.classes("decoy-low", 10, "decoy-high", 1000)
	decoy := labels("example.com/gang", "decoy", "example.com/gang-size", "1")
	for i := range namespaces {
		tiny, ending := g.pod("tiny", "0", decoy), g.pod("ending", "1", decoy, lingers)
		tiny.Namespace += fmt.Sprint(i)
		ending.Namespace = tiny.Namespace
		g.placeInOtherNamespace(tiny)
		g.placeInOtherNamespace(ending)
		g.apply(`{apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {name: b, namespace: ` + tiny.Namespace + `}, spec: {maxUnavailable: 0, selector: {}}}`)
		g.until("the protected pod to run", func() bool {
			p, err := cluster.Client.CoreV1().Pods(tiny.Namespace).Get(g.ctx, tiny.Name, metav1.GetOptions{})
			return err == nil && lab.Running(p)
		})
		if i == 0 {
			g.check(cluster.Client.CoreV1().Pods(ending.Namespace).Delete(g.ctx, ending.Name, metav1.DeleteOptions{}))
		}
	}
	g.create(g.gangOf("low", 2, 2, class("decoy-low"))...)
	g.until("the first gang to be placed", func() bool { return g.placed("example.com/gang=low") == 2 })
	g.create(g.gangOf("high", 1, 1, class("decoy-high"))...)
	g.gone("low-0")
	g.gone("low-1")
	g.bound("high-0")
	if n := g.metric("scheduler_preemption_attempts_total"); n != 0 {
		t.Errorf("want no attempt of kube-scheduler's preemption, got %v", n)
	}
}

// While one victim of a gang is slow to end, the other pods keep the nodes that they have freed, and evict nobody else.
func TestGangKeepsFreedNodes(t *testing.T) {
	g := openGallery(t, gallerySetup{Nodes: lab.Nodes("freed", 3, cores("1"))})
	g.load("gang", nil)
	g.classes("freed-low", 10, "freed-high", 1000)
	g.create(g.pod("quick", "1", lingers), g.pod("slow", "1", lingers), g.pod("bystander", "1", class("freed-low"), labels("app", "bystander")))
	g.until("three pods to be placed", func() bool { return g.placed("") == 3 })
	g.create(g.gangOf("high", 2, 2, class("freed-high"))...)
	g.says("high-0", "nominated to node")
	g.says("high-1", "nominated to node")
	freed, first := g.bound("quick").Spec.NodeName, "high-0"
	p, err := cluster.Client.CoreV1().Pods(g.name).Get(g.ctx, first, metav1.GetOptions{})
	g.check(err)
	if p.Status.NominatedNodeName != freed {
		first = "high-1"
	}
	g.letGo("quick")
	g.says(first, "the nominated node has room")
	g.letGo("slow")
	g.until("the gang to be placed", func() bool { return g.placed("example.com/gang=high") == 2 })
	if g.placed("app=bystander") != 1 {
		t.Error("want the third pod where it was")
	}
}

// A gang that lacks one node evicts one pod, however slowly that ends.
func TestGangTakesFreeNodes(t *testing.T) {
	g := openGallery(t, gallerySetup{Nodes: lab.Nodes("spare", 6, cores("1"))})
	g.load("gang", nil)
	g.classes("spare-high", 1000)
	for i := range 3 {
		g.create(g.pod(fmt.Sprint("low-", i), "1", lingers))
	}
	g.until("three pods to be placed", func() bool { return g.placed("") == 3 })
	g.create(g.gangOf("high", 4, 4, class("spare-high"))...)
	for i := range 4 {
		g.says(fmt.Sprint("high-", i), "no room for the whole gang")
	}
	for i := range 3 {
		g.letGo(fmt.Sprint("low-", i))
	}
	g.until("the gang to be placed", func() bool { return g.placed("example.com/gang=high") == 4 })
	if n := g.placed("!example.com/gang"); n != 2 {
		t.Errorf("want two pods left, got %d", n)
	}
}

// A victim that outlasts its grace period doesn't keep a gang waiting. The scheduler waits 30 seconds for it.
func TestGangChoosesAgain(t *testing.T) {
	g := openGallery(t, gallerySetup{Nodes: lab.Nodes("again", 3, cores("1"))})
	g.load("gang", func(spec map[string]any) { spec["config"] = map[string]any{"pauseSeconds": 1} })
	g.classes("again-low", 10, "again-high", 1000)
	brief := func(p *corev1.Pod) { p.Spec.TerminationGracePeriodSeconds = new(int64(1)) }
	g.create(g.pod("stuck", "1", lingers, brief), g.pod("other", "1", class("again-low")))
	g.until("two pods to be placed", func() bool { return g.placed("") == 2 })
	g.create(g.gangOf("high", 2, 2, class("again-high"))...)
	g.until("the gang to be placed", func() bool { return g.placed("example.com/gang=high") == 2 })
	g.gone("other")
	g.letGo("stuck")
	g.gone("stuck") // it was the first choice
}

// Each pod that waits needs a request for its nominated node. No other request waits for all of those.
func TestWaitingPodsShareRequests(t *testing.T) {
	if minor < nominatesWaiting {
		t.Skip(lab.TooOld + " for nominations of waiting pods")
	}
	const waiting = 600
	g := openGallery(t, gallerySetup{Nodes: lab.Nodes("requests", 8, cores("100")), Config: "clientConnection: {qps: 10, burst: 50}"})
	g.load("gang", func(spec map[string]any) { spec["config"] = map[string]any{"timeoutSeconds": 300} })
	g.classes("requests-urgent", 1000)
	var halves []*corev1.Pod
	for i := range waiting {
		halves = append(halves, g.gangOf(fmt.Sprint("half", i), 2, 1)...)
	}
	g.check(cluster.CreatePods(g.ctx, halves))
	port := func(p *corev1.Pod) {
		p.Spec.NodeSelector[corev1.LabelHostname] = "requests-000"
		p.Spec.Containers[0].Ports = []corev1.ContainerPort{{ContainerPort: 80, HostPort: 80}}
	}
	g.create(g.gangOf("victim", 2, 1, port)...)
	g.create(g.pod("too-large", "1000"))
	g.says("too-large", "Insufficient cpu")
	g.create(g.pod("single", "1"))
	g.bound("single")
	g.placeInOtherNamespace(g.pod("urgent", "1", port, class("requests-urgent")))
	if n := g.waiting(); n == 0 || n > waiting*3/4 {
		t.Errorf("want other pods served while many of %d nominations aren't written yet, got %d written", waiting, n)
	}
}

// All pods of a gang add themselves to a shared claim at the same moment. None loses its node to a conflict.
func TestGangSharesClaim(t *testing.T) {
	const size = 50
	g := openGallery(t, gallerySetup{Nodes: lab.Nodes("shares", 1, cores("100"))})
	g.load("gang", nil)
	g.apply(`{apiVersion: resource.k8s.io/v1, kind: DeviceClass, metadata: {name: shares}, spec: {}}`)
	g.apply(`{apiVersion: resource.k8s.io/v1, kind: ResourceSlice, metadata: {name: shares},
  spec: {driver: example.com, nodeName: shares-000, pool: {name: shares, resourceSliceCount: 1}, devices: [{name: link}]}}`)
	first := g.pod("first", "1", func(p *corev1.Pod) { g.claimDevice(p, "shares") })
	g.create(first)
	g.bound("first")
	calls := func(point string) float64 {
		return g.metric("scheduler_framework_extension_point_duration_seconds_count", strconv.Quote(point))
	}
	g.create(g.gangOf("job", size, size, func(p *corev1.Pod) { p.Spec.ResourceClaims = first.Spec.ResourceClaims })...)
	g.until("the gang to be placed", func() bool { return calls("Unreserve") > 0 || g.placed("example.com/gang=job") == size })
	if reserved, lost := calls("Reserve"), calls("Unreserve"); reserved != 1+size || lost > 0 {
		t.Errorf("want one node for each pod, got %v reserved and %v lost", reserved, lost)
	}
}
