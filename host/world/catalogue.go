// SPDX-License-Identifier: Apache-2.0

package world

import (
	"slices"

	"k8s.io/apimachinery/pkg/runtime"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/data"
)

// catalogue has the snapshot's objects of one declared resource by namespace and name. The
// snapshot has them by node: a read that went through it would pay for the pods of all tenants.
// It follows the nodes that changed, once in a cycle that reads it.
type catalogue struct {
	sorted data.Sorted
	nodes  map[string]*shelf
	cycle  uint64    // that it is up to date for
	point  abi.Point // a pod group's simulation changes the snapshot between points
	round  int
	read   bool // since the last Tidy
}

// shelf is what the catalogue knows of one node.
type shelf struct {
	generation int64 // -1 in a pod group's simulation, where it says nothing
	objects    []runtime.Object
	shown      []*data.Object // for each of them; nil if it isn't selected
	round      int            // in which the node was last there
}

// listed are the resource's objects in the snapshot of a read's cycle.
func (o *ownResource) listed(r *Reading) data.Sorted {
	c := o.catalogue.Lock()
	defer o.catalogue.Unlock()
	simulated := r.Scene.Simulated()
	if c.nodes == nil || c.cycle != r.Scene.ID || simulated && c.point != r.Point {
		nodes, _ := r.World.Handle.SnapshotSharedLister().NodeInfos().List() // a snapshot has no errors
		c.follow(o, nodes, simulated)
		c.cycle, c.point = r.Scene.ID, r.Point
	}
	c.read = true
	return c.sorted
}

func (c *catalogue) follow(o *ownResource, nodes []fwk.NodeInfo, simulated bool) {
	if c.round++; c.nodes == nil {
		c.nodes = map[string]*shelf{}
	}
	var gone, added []*data.Object
	var objects []runtime.Object
	for _, ni := range nodes {
		s := c.nodes[ni.Node().Name]
		if s == nil {
			s = &shelf{generation: -1}
			c.nodes[ni.Node().Name] = s
		}
		if s.round = c.round; !simulated && s.generation == ni.GetGeneration() {
			continue
		}
		if s.generation = ni.GetGeneration(); simulated {
			s.generation = -1
		}
		if objects = o.on(objects[:0], ni); slices.Equal(objects, s.objects) {
			continue
		}
		gone, added = s.restock(o, objects, gone, added)
	}
	if len(c.nodes) > len(nodes) {
		for name, s := range c.nodes {
			if s.round != c.round {
				gone, _ = s.restock(o, nil, gone, nil)
				delete(c.nodes, name)
			}
		}
	}
	c.sorted = c.sorted.Changed(gone, added)
}

// restock puts other objects on the shelf, and appends what that changes. Those that stay aren't converted or sorted
// again: one tenant can have thousands of pods on a node, and update one before each attempt.
func (s *shelf) restock(o *ownResource, objects []runtime.Object, gone, added []*data.Object) (_, _ []*data.Object) {
	before := make(map[runtime.Object]*data.Object, len(s.objects))
	for i, obj := range s.objects {
		before[obj] = s.shown[i]
	}
	s.objects, s.shown = slices.Clone(objects), make([]*data.Object, len(objects))
	for i, obj := range objects {
		x, stays := before[obj]
		if delete(before, obj); !stays {
			if x = o.shown(obj); x != nil {
				added = append(added, x)
			}
		}
		s.shown[i] = x
	}
	for _, x := range before {
		if x != nil {
			gone = append(gone, x)
		}
	}
	return gone, added
}
