// SPDX-License-Identifier: Apache-2.0

package world

import (
	"context"
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/resourceversion"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/data"
	"github.com/berth-scheduler/berth/host/fuel"
	"github.com/berth-scheduler/berth/host/locked"
	"github.com/berth-scheduler/berth/host/policy"
	"github.com/berth-scheduler/berth/host/view"
)

// schedulerResource is a resource that policies read as the scheduler has it: the API server
// doesn't know yet what is assumed.
type schedulerResource struct {
	// on appends the objects that a node of the snapshot has. They are read in a scheduling cycle
	// only, and the framework's events tell of changes.
	on func(list []runtime.Object, ni fwk.NodeInfo) []runtime.Object
	// Other resources are watched as any is, and get asks the scheduler's manager for the newest
	// state of an object. It is nil if there is none.
	get   func(h fwk.Handle, namespace, name string) runtime.Object
	check func(h fwk.Handle) error
}

// The resources of the snapshot.
const (
	Nodes = "v1/nodes"
	Pods  = "v1/pods"
)

var schedulerResources = map[string]schedulerResource{
	Nodes: {on: func(list []runtime.Object, ni fwk.NodeInfo) []runtime.Object { return append(list, ni.Node()) }},
	Pods: {on: func(list []runtime.Object, ni fwk.NodeInfo) []runtime.Object {
		for _, p := range ni.GetPods() {
			list = append(list, p.GetPod())
		}
		return list
	}},
	"resource.k8s.io/v1/resourceclaims": {
		check: func(h fwk.Handle) error {
			if h.SharedDRAManager() == nil {
				return fmt.Errorf("want the scheduler's feature gate DynamicResourceAllocation, which is off")
			}
			return nil
		},
		get: func(h fwk.Handle, namespace, name string) runtime.Object {
			if c, err := h.SharedDRAManager().ResourceClaims().Get(namespace, name); err == nil {
				return c
			}
			return nil
		}},
	"storage.k8s.io/v1/csinodes": {
		check: func(h fwk.Handle) error {
			if h.SharedCSIManager() == nil {
				return fmt.Errorf("want the scheduler's manager of CSI nodes, got none")
			}
			return nil
		},
		get: func(h fwk.Handle, _, name string) runtime.Object {
			if c, err := h.SharedCSIManager().CSINodes().Get(name); err == nil {
				return c
			}
			return nil
		}},
}

// ownResource is a declared resource that the scheduler has itself.
type ownResource struct {
	schedulerResource
	selector  labels.Selector
	fields    data.Fields
	catalogue locked.Value[catalogue]
}

// inSnapshot says whether the objects are the snapshot's. Those of a nil resource aren't.
func (o *ownResource) inSnapshot() bool { return o != nil && o.on != nil }

// shown is an object as the policy declared it, nil if it isn't among those.
func (o *ownResource) shown(obj runtime.Object) *data.Object {
	if obj == nil {
		return nil
	}
	x, err := data.NewObject(obj, o.fields) // fails without metadata, which these have
	if err != nil || !o.selector.Matches(data.LabelsOf(x.Meta())) {
		return nil
	}
	return x
}

// newest is a watched object as the scheduler has it, unless the watch is ahead. The watch wakes pods, and
// no further event would come for one that read an older state.
func (o *ownResource) newest(h fwk.Handle, watched *data.Object) *data.Object {
	if o == nil || o.get == nil || watched == nil {
		return watched
	}
	own := o.shown(o.get(h, watched.Namespace(), watched.Meta().GetName()))
	if own == nil {
		return watched
	}
	if order, err := resourceversion.CompareResourceVersion(own.Meta().GetResourceVersion(), watched.Meta().GetResourceVersion()); err == nil && order < 0 {
		return watched
	}
	return own
}

// MaxSelector is how many bytes a declared selector may have. It is compared with each object, and no fuel pays for that.
const MaxSelector = 512

// CheckResources says what is wrong with the resources that a module declares, as far
// as that shows without a cluster.
func CheckResources(d *abi.Description) error {
	for _, r := range d.Resources {
		if _, ok := schedulerResources[r.Name]; !ok {
			if near := otherVersion(r.Name); near != "" {
				return fmt.Errorf("resource %s: want %s, the version that the scheduler uses", r.Name, near)
			}
		}
		if len(r.Selector) > MaxSelector {
			return fmt.Errorf("resource %s: selector: want at most %d bytes, got %d", r.Name, MaxSelector, len(r.Selector))
		}
		if _, err := labels.Parse(r.Selector); err != nil {
			return fmt.Errorf("resource %s: selector: %w", r.Name, err)
		}
		if _, err := data.ParseFields(r.Fields); err != nil {
			return fmt.Errorf("resource %s: %w", r.Name, err)
		}
	}
	return nil
}

// watchResources watches what a version declared: from then on it can be read, and
// its changes wake pods. trouble is called when there is something else to say of it.
func (w *World) watchResources(ctx context.Context, c *Client, trouble func()) error {
	if err := CheckResources(c.Desc); err != nil {
		return err
	}
	var watched []abi.Resource
	for _, r := range c.Desc.Resources {
		s, ok := schedulerResources[r.Name]
		if s.on == nil {
			watched = append(watched, r)
		}
		if !ok {
			continue
		}
		if s.check != nil {
			if err := s.check(w.Handle); err != nil {
				return fmt.Errorf("resource %s: %w", r.Name, err)
			}
		}
		selector, err := labels.Parse(r.Selector)
		if err != nil {
			return fmt.Errorf("resource %s: selector: %w", r.Name, err)
		}
		fields, err := data.ParseFields(r.Fields)
		if err != nil {
			return fmt.Errorf("resource %s: %w", r.Name, err)
		}
		if c.own == nil {
			c.own = map[string]*ownResource{}
		}
		c.own[r.Name] = &ownResource{schedulerResource: s, selector: selector, fields: fields}
	}
	if len(watched) == 0 {
		return nil
	}
	lease, err := w.sources.informers.Acquire(ctx, watched, func(resource string, old, new *data.Object) {
		if w.scheduler.Decides(c) && c.granted(policy.Permission{Resource: resource}) { // queueing_hint sees the objects
			w.scheduler.Changed(c.Name, old, new)
		}
	})
	if err != nil {
		return err
	}
	c.Lease = lease
	lease.OnTrouble(trouble)
	return nil
}

// otherVersion is the resource of the scheduler's that a name is another version
// of, "" for none.
func otherVersion(name string) string {
	got, err := data.ParseResource(name)
	if err != nil {
		return ""
	}
	for near := range schedulerResources {
		if want, err := data.ParseResource(near); err == nil && want.GroupResource() == got.GroupResource() {
			return near
		}
	}
	return ""
}

// readObject is one object of a declared resource.
func readObject(r *Reading) readAnswer {
	resource, namespace, name := r.part(0), r.part(1), r.part(2)
	own := r.Client.own[resource]
	var o *data.Object
	switch {
	case !r.Client.mayRead(resource), own.inSnapshot() && r.Scene == nil:
		return refused
	case overlong(namespace, name):
	case own.inSnapshot():
		o = own.listed(r).Find(namespace, name)
	default:
		o = own.newest(r.World.Handle, r.Client.Lease.Get(resource, namespace, name))
	}
	if o = r.Screen.object(screenKey{resource: resource, namespace: namespace, name: name}, o); o == nil {
		return r.missing()
	}
	if !r.enterObjects(o.Namespace()) {
		return tooLarge
	}
	return readAnswer{tree: o.Object}
}

// enterObjects is enter for the declared objects of a namespace.
func (r *Reading) enterObjects(namespace string) bool {
	r.withholds = slices.Contains(r.Withheld, namespace)
	return !r.withholds && r.enter(namespace)
}

// overlong says that no object has such a name. A lister's error would quote it, which takes long.
func overlong(namespace, name string) bool { return max(len(namespace), len(name)) > abi.MaxNameBytes }

// missing is the answer for an object that isn't there. It pays for the lister's error.
func (r *Reading) missing() readAnswer {
	r.purse.Pay(fuel.Missing)
	return absent
}

// readObjects is a list of the objects of a declared resource. Those of other namespaces than
// are asked for cost nothing.
func readObjects(r *Reading) readAnswer {
	resource, namespace := r.part(0), r.part(1)
	own := r.Client.own[resource]
	if !r.Client.mayRead(resource) || own.inSnapshot() && r.Scene == nil {
		return refused
	}
	if !r.enterObjects(namespace) {
		return tooLarge
	}
	q, err := r.query(r.part(2))
	if err == nil {
		err = r.pay(2, fuel.Look) // for where the namespace begins and ends
	}
	if err != nil {
		return r.broken(err)
	}
	var list []*data.Object
	if own.inSnapshot() {
		list = own.listed(r).In(namespace)
	} else {
		list = r.Client.Lease.List(resource, namespace)
	}
	list = r.Screen.objects(screenKey{resource: resource, namespace: namespace, list: true}, list)
	l := &view.List{
		Len: len(list), AllNamespaces: namespace == "", Withheld: r.Withheld,
		Namespace: func(i int) string { return list[i].Namespace() },
		Meta:      func(i int) metav1.Object { return list[i].Meta() },
		Object:    func(i int) view.Object { return own.newest(r.World.Handle, list[i]).Object },
	}
	if namespace == "" && len(list) > 0 && list[0].Namespace() != "" {
		if !r.enterAny() {
			return tooLarge
		}
		l.Had, l.Paid = r.kept().owners(), r.fuel.owners()
		_, l.MostEach = r.room()
		l.Units = func(paid int64) int64 { return r.share(oneOtherTakes, paid) }
		delete(l.Had, r.namespace()) // which has no share
		delete(l.Paid, r.namespace())
	}
	if !q.Empty() {
		l.Look, l.Matches = q.look, func(o metav1.Object) bool { return data.Selects(q.Selector, o) }
	}
	return readAnswer{tree: l}
}
