// SPDX-License-Identifier: Apache-2.0

package host

import (
	"cmp"
	"reflect"
	"slices"
	"sync"

	v1 "k8s.io/api/core/v1"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/backend/cache"
	"k8s.io/kubernetes/pkg/scheduler/framework"
	schedutil "k8s.io/kubernetes/pkg/scheduler/util"

	"github.com/berth-scheduler/berth/host/index"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/view"
)

// nodeCache is the scheduler's cache, with which the pods of a node can harm others:
//   - It frees the host ports of a pod that leaves, also if another pod has them.
//   - It keeps the names of resources and claims that no pod has, which users can invent without end, and the room for their ports.
//   - For each change of a pod, it goes through the claims of all pods on the node.
type nodeCache struct {
	cache.Cache
	cycles *run.Cycles

	mu    sync.Mutex       // no snapshot comes between an error and its correction
	ports map[hostPort]int // how often each is taken; a search of the node would take as long as its tenants like

	nodesMu *sync.RWMutex
	nodes   cachedNodes // reached by lockNodes only
}

// cachedNodes are private fields of the scheduler's cache.
type cachedNodes struct {
	byName reflect.Value
	delta  reflect.Value // how the numbers of each claim's pods have changed since the last snapshot
}

func (c *nodeCache) lockNodes() cachedNodes {
	c.nodesMu.Lock()
	return c.nodes
}

type hostPort struct {
	node, ip, protocol string
	port               int32
}

// correctCache is for an empty cache. TestCorrections fails if its private fields are renamed.
func correctCache(c cache.Cache, cycles *run.Cycles) cache.Cache {
	field := func(name string) reflect.Value { return fieldOf(reflect.ValueOf(c), name) }
	mu, nodes, delta := field("mu"), field("nodes"), field("pvcRefCountsDelta")
	if !mu.IsValid() || !nodes.IsValid() || !delta.IsValid() {
		return c
	}
	return &nodeCache{Cache: c, cycles: cycles, ports: map[hostPort]int{}, nodesMu: valueOf[*sync.RWMutex](mu.Addr()), nodes: cachedNodes{nodes, delta}}
}

func (c *nodeCache) AssumePod(logger klog.Logger, pod *v1.Pod) error {
	return c.move(c.Cache.AssumePod, logger, pod)
}

func (c *nodeCache) AddPod(logger klog.Logger, pod *v1.Pod) error {
	return c.move(c.Cache.AddPod, logger, pod)
}

func (c *nodeCache) ForgetPod(logger klog.Logger, pod *v1.Pod) error {
	return c.move(c.Cache.ForgetPod, logger, pod)
}

func (c *nodeCache) RemoveAssumedPod(logger klog.Logger, pod *v1.Pod) error {
	return c.move(c.Cache.RemoveAssumedPod, logger, pod)
}

func (c *nodeCache) RemovePod(logger klog.Logger, pod *v1.Pod) error {
	return c.move(c.Cache.RemovePod, logger, pod)
}

func (c *nodeCache) UpdatePod(logger klog.Logger, before, after *v1.Pod) error {
	return c.move(func(logger klog.Logger, after *v1.Pod) error { return c.Cache.UpdatePod(logger, before, after) }, logger, after)
}

func (c *nodeCache) RemoveNode(logger klog.Logger, node *v1.Node) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.Cache.RemoveNode(logger, node)
}

func (c *nodeCache) UpdateSnapshot(logger klog.Logger, snapshot *cache.Snapshot) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.Cache.UpdateSnapshot(logger, snapshot)
}

// move goes by what the cache has before and after a change, which may fail or find the pod on another node.
func (c *nodeCache) move(change func(klog.Logger, *v1.Pod) error, logger klog.Logger, pod *v1.Pod) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	before, _ := c.GetPod(pod)
	hidden := c.hideClaims(before, pod)
	err := change(logger, pod)
	after, _ := c.GetPod(pod)

	nodes := c.lockNodes()
	defer c.nodesMu.Unlock()
	hidden.restore(valueOf[map[string]int](nodes.delta))
	c.count(after, 1)
	c.count(before, -1)
	if node := nodes.of(after); node != nil {
		dropZeros(node, after)
	}
	if node := nodes.of(before); node != nil && (after == nil || after.Spec.NodeName != before.Spec.NodeName) {
		c.left(node, before)
	}
	return err
}

// of is the cache's own entry for a pod's node, nil if there is none.
func (n cachedNodes) of(pod *v1.Pod) *framework.NodeInfo {
	if pod == nil {
		return nil
	}
	return valueOf[*framework.NodeInfo](fieldOf(n.byName.MapIndex(reflect.ValueOf(pod.Spec.NodeName)), "info"))
}

// hiddenClaims are the counts of claims that nodes had before a change.
type hiddenClaims struct {
	counts map[*framework.NodeInfo]map[string]int
	own    []string // the claims of the pod that changes
}

// hideClaims leaves the nodes of a pod's versions only the pod's own claims. [measured] 500 changes took 49 seconds beside 100 pods.
func (c *nodeCache) hideClaims(versions ...*v1.Pod) (h hiddenClaims) {
	nodes := c.lockNodes()
	defer c.nodesMu.Unlock()
	for _, pod := range versions {
		if pod != nil {
			h.own = slices.AppendSeq(h.own, framework.PodPVCKeys(pod))
		}
		if node := nodes.of(pod); node != nil && len(node.PVCRefCounts) > 0 {
			if h.counts == nil {
				h.counts = map[*framework.NodeInfo]map[string]int{}
			}
			h.counts[node] = node.PVCRefCounts
		}
	}
	for node, all := range h.counts {
		node.PVCRefCounts = map[string]int{}
		copyCounts(node.PVCRefCounts, all, h.own)
	}
	return h
}

// restore also tidies delta. Only a snapshot would, and a standby never takes one.
func (h hiddenClaims) restore(delta map[string]int) {
	copyCounts(delta, delta, h.own)
	for node, all := range h.counts {
		copyCounts(all, node.PVCRefCounts, h.own)
		node.PVCRefCounts = all
	}
}

// copyCounts leaves no entry for a count of 0.
func copyCounts(to, from map[string]int, keys []string) {
	for _, key := range keys {
		if n := from[key]; n != 0 {
			to[key] = n
		} else {
			delete(to, key)
		}
	}
}

func (c *nodeCache) count(pod *v1.Pod, by int) {
	for _, p := range hostPortsOf(pod) {
		if c.ports[p] += by; c.ports[p] == 0 {
			delete(c.ports, p)
		}
	}
}

func hostPortsOf(pod *v1.Pod) (ports []hostPort) {
	for _, p := range schedutil.GetHostPorts(pod) {
		ports = append(ports, hostPort{pod.Spec.NodeName, cmp.Or(p.HostIP, fwk.DefaultBindAllHostIP), string(p.Protocol), p.HostPort})
	}
	return ports
}

// left corrects the node that a pod has left.
func (c *nodeCache) left(node *framework.NodeInfo, pod *v1.Pod) {
	byAddress := map[string]int{}
	for _, p := range hostPortsOf(pod) {
		byAddress[p.ip]++
		if c.ports[p] > 0 && c.cycles.HasPolicies() {
			node.UsedPorts.Add(p.ip, p.protocol, p.port)
		}
	}
	for ip, lost := range byAddress {
		if others := node.UsedPorts[ip]; others != nil {
			node.UsedPorts[ip] = index.Shrunk(others, lost)
		}
	}
	node.UsedPorts = index.Shrunk(node.UsedPorts, len(byAddress))
	node.PVCRefCounts = index.Shrunk(node.PVCRefCounts, len(pod.Spec.Volumes))
	dropZeros(node, pod)
}

// dropZeros forgets the resources of a pod of which the node's pods request nothing. Each snapshot of the node would copy them.
func dropZeros(node *framework.NodeInfo, pod *v1.Pod) {
	sums := node.Requested.ScalarResources
	if len(sums) == 0 {
		return
	}
	before := len(sums)
	for name := range view.PodRequests(pod) {
		if sums[name] == 0 {
			delete(sums, name)
		}
	}
	node.Requested.ScalarResources = index.Shrunk(sums, before-len(sums))
}
