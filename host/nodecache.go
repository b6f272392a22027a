// SPDX-License-Identifier: Apache-2.0

package host

import (
	"cmp"
	"reflect"
	"sync"

	v1 "k8s.io/api/core/v1"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/backend/cache"
	"k8s.io/kubernetes/pkg/scheduler/framework"
	schedutil "k8s.io/kubernetes/pkg/scheduler/util"

	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/view"
)

// nodeCache is the scheduler's cache, which makes two errors when a pod leaves a node. It frees the pod's host ports, also
// if another pod has them. And it keeps the names of the pod's resources, which users can invent without end.
type nodeCache struct {
	cache.Cache
	cycles *run.Cycles

	mu    sync.Mutex       // no snapshot comes between an error and its correction
	ports map[hostPort]int // how often each is taken; a search of the node would take as long as its tenants like

	nodesMu *sync.RWMutex
	nodes   reflect.Value // a map by name
}

type hostPort struct {
	node, ip, protocol string
	port               int32
}

// correctCache is for an empty cache. TestCorrections fails if its private fields are renamed.
func correctCache(c cache.Cache, cycles *run.Cycles) cache.Cache {
	mu, nodes := fieldOf(reflect.ValueOf(c), "mu"), fieldOf(reflect.ValueOf(c), "nodes")
	if !mu.IsValid() || !nodes.IsValid() {
		return c
	}
	return &nodeCache{Cache: c, cycles: cycles, ports: map[hostPort]int{}, nodesMu: valueOf[*sync.RWMutex](mu.Addr()), nodes: nodes}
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
	err := change(logger, pod)
	after, _ := c.GetPod(pod)
	if before != nil && after != nil && before.Spec.NodeName == after.Spec.NodeName {
		return err
	}
	c.count(after, 1)
	if c.count(before, -1); before != nil && c.cycles.HasPolicies() {
		c.left(before)
	}
	return err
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
func (c *nodeCache) left(pod *v1.Pod) {
	c.nodesMu.Lock()
	defer c.nodesMu.Unlock()
	node := valueOf[*framework.NodeInfo](fieldOf(c.nodes.MapIndex(reflect.ValueOf(pod.Spec.NodeName)), "info"))
	if node == nil {
		return
	}
	for _, p := range hostPortsOf(pod) {
		if c.ports[p] > 0 {
			node.UsedPorts.Add(p.ip, p.protocol, p.port)
		}
	}
	if sums := node.Requested.ScalarResources; len(sums) > 0 {
		for name := range view.PodRequests(pod) {
			if sums[name] == 0 {
				delete(sums, name)
			}
		}
	}
}
