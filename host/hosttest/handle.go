// SPDX-License-Identifier: Apache-2.0

package hosttest

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"

	v1 "k8s.io/api/core/v1"
	resourceapi "k8s.io/api/resource/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/informers"
	clientset "k8s.io/client-go/kubernetes"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/client-go/tools/events"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"
	internalcache "k8s.io/kubernetes/pkg/scheduler/backend/cache"
)

// Handle is a framework's handle of which a test sets what it needs. It notes Events.
type Handle struct {
	fwk.Handle
	Factory  informers.SharedInformerFactory
	Client   clientset.Interface
	Snapshot *internalcache.Snapshot
	DRA      fwk.SharedDRAManager
	CSI      fwk.CSIManager

	mu        sync.Mutex
	events    []string
	activated []string
	waiting   map[types.UID]*Waiting
}

// SharedInformerFactory is Factory.
func (h *Handle) SharedInformerFactory() informers.SharedInformerFactory { return h.Factory }

// APICacher is nil: requests are sent at once.
func (h *Handle) APICacher() fwk.APICacher { return nil }

// Extenders has none.
func (h *Handle) Extenders() []fwk.Extender { return nil }

// ClientSet is Client.
func (h *Handle) ClientSet() clientset.Interface { return h.Client }

// SnapshotSharedLister is Snapshot.
func (h *Handle) SnapshotSharedLister() fwk.SharedLister { return h.Snapshot }

// SharedDRAManager is DRA.
func (h *Handle) SharedDRAManager() fwk.SharedDRAManager { return h.DRA }

// SharedCSIManager is CSI.
func (h *Handle) SharedCSIManager() fwk.CSIManager { return h.CSI }

// Activate notes which pods are activated.
func (h *Handle) Activate(_ klog.Logger, pods map[string]*v1.Pod) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.activated = append(h.activated, slices.Sorted(maps.Keys(pods))...)
}

// Activated are the pods that were activated, by namespace/name.
func (h *Handle) Activated() []string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.activated)
}

// EventRecorder notes Events.
func (h *Handle) EventRecorder() events.EventRecorderLogger { return h }

// WithLogger is the recorder itself.
func (h *Handle) WithLogger(klog.Logger) events.EventRecorderLogger { return h }

// Eventf notes an Event about a pod.
func (h *Handle) Eventf(on, _ runtime.Object, kind, reason, action, note string, args ...any) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.events = append(h.events, fmt.Sprint(on.(*v1.Pod).Name, " ", kind, " ", reason, " ", action, " ", fmt.Sprintf(note, args...)))
}

// Events are those since the last call.
func (h *Handle) Events() []string {
	h.mu.Lock()
	defer h.mu.Unlock()
	list := h.events
	h.events = nil
	return list
}

// Claims are the resource claims that the scheduler knows.
type Claims struct {
	fwk.SharedDRAManager
	fwk.ResourceClaimTracker
	All []*resourceapi.ResourceClaim
}

// ResourceClaims are the claims themselves.
func (c Claims) ResourceClaims() fwk.ResourceClaimTracker { return c }

// List is all of them.
func (c Claims) List() ([]*resourceapi.ResourceClaim, error) { return c.All, nil }

// Get finds one.
func (c Claims) Get(namespace, name string) (*resourceapi.ResourceClaim, error) {
	for _, x := range c.All {
		if x.Namespace == namespace && x.Name == name {
			return x, nil
		}
	}
	return nil, fmt.Errorf("none")
}

// CSINodes are those that the scheduler knows.
type CSINodes []*storagev1.CSINode

// CSINodes are the nodes themselves.
func (c CSINodes) CSINodes() fwk.CSINodeLister { return c }

// List is all of them.
func (c CSINodes) List() ([]*storagev1.CSINode, error) { return c, nil }

// Get finds one.
func (c CSINodes) Get(name string) (*storagev1.CSINode, error) {
	for _, x := range c {
		if x.Name == name {
			return x, nil
		}
	}
	return nil, fmt.Errorf("none")
}

// Watch sets a Factory that has the claims and CSI nodes of the managers, as a scheduler's has.
func (h *Handle) Watch(tb testing.TB) {
	var objects []runtime.Object
	for _, c := range h.DRA.(Claims).All {
		objects = append(objects, c)
	}
	for _, n := range h.CSI.(CSINodes) {
		objects = append(objects, n)
	}
	h.Factory = informers.NewSharedInformerFactory(fake.NewSimpleClientset(objects...), 0)
	h.Factory.Resource().V1().ResourceClaims().Informer()
	h.Factory.Storage().V1().CSINodes().Informer()
	h.Factory.Start(tb.Context().Done())
}

// GPUClass has a device class for one extended resource.
type GPUClass struct{ fwk.SharedDRAManager }

// DeviceClassResolver is the manager itself.
func (g GPUClass) DeviceClassResolver() fwk.DeviceClassResolver { return g }

// GetDeviceClass knows example.com/gpu.
func (GPUClass) GetDeviceClass(name v1.ResourceName) *resourceapi.DeviceClass {
	return map[v1.ResourceName]*resourceapi.DeviceClass{"example.com/gpu": {}}[name]
}
