// SPDX-License-Identifier: Apache-2.0

package evictor

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/component-helpers/scheduling/corev1"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/host/index"
	"github.com/berth-scheduler/berth/host/pace"
)

// clearing takes back the nominations of pods of lower priority to the nodes where a pod is nominated
// or loses a victim: they may not fit any more, and find another place sooner than by waiting.
// Their owners can make that slow. So no eviction waits for it, and it keeps no pod in memory.
type clearing struct {
	*Evictor
	handle    fwk.Handle
	logger    klog.Logger
	namespace string
	priority  int32
	nodes     sets.Set[string]
	own       sets.Set[types.UID] // the pods that need the room
}

func (e *Evictor) clearing(p *Preemption) *clearing {
	c := &clearing{e, p.Handle, p.Logger.WithValues("policy", p.Policy), p.Pods[0].Namespace, p.Priority, sets.New(p.Nodes...), sets.New[types.UID]()}
	for _, v := range p.Victims {
		c.nodes.Insert(v.Node)
	}
	for _, pod := range p.Pods {
		c.own.Insert(pod.UID)
	}
	return c
}

func (c *clearing) run() {
	crew, leave := c.enter(c.namespace)
	defer leave()
	ctx, cancel := context.WithTimeout(pace.InLane(c.ctx, c.namespace+" clears nominations"), c.lasts)
	defer cancel()
	select {
	case crew.clearing <- struct{}{}:
		defer func() { <-crew.clearing }()
	case <-ctx.Done():
		return
	}
	var first error
	pods := c.handle.SharedInformerFactory().Core().V1().Pods().Lister()
	for node := range c.nodes {
		if ctx.Err() != nil {
			break
		}
		for _, info := range c.handle.NominatedPodsForNode(node) {
			pod := index.Current(pods, info.GetPod()) // of a pod that is being tried, the queue has no priority
			if pod == nil || corev1.PodPriority(pod) >= c.priority || c.own.Has(pod.UID) || ctx.Err() != nil {
				continue
			}
			if pod.Namespace != c.namespace && c.Reclaims(pod.UID) { // or a pod that requests nothing could have its room lent again
				continue
			}
			first = cmp.Or(first, ClearNomination(ctx, c.handle, pod, node))
		}
	}
	if first != nil {
		c.logger.Error(first, "Clear nominations")
	}
}

// ClearNomination takes a node out of a pod's status. It is no error if the pod is gone, or nominated elsewhere by now.
func ClearNomination(ctx context.Context, h fwk.Handle, pod *v1.Pod, node string) error {
	if cacher := h.APICacher(); cacher != nil {
		_, err := cacher.PatchPodStatus(pod, nil, &fwk.NominatingInfo{NominatingMode: fwk.ModeOverride})
		return err
	}
	patch, err := json.Marshal([]map[string]any{
		{"op": "test", "path": "/metadata/uid", "value": pod.UID},
		{"op": "test", "path": "/status/nominatedNodeName", "value": node},
		{"op": "remove", "path": "/status/nominatedNodeName"},
	})
	if err != nil {
		return err
	}
	pods := h.ClientSet().CoreV1().Pods(pod.Namespace)
	_, err = pods.Patch(ctx, pod.Name, types.JSONPatchType, patch, metav1.PatchOptions{}, "status")
	if apierrors.HasStatusCause(err, metav1.CauseTypeTooLong) { // the tests have passed, but in JSON each byte of invalid UTF-8 becomes three
		patch = fmt.Appendf(nil, `{"metadata":{"uid":%q},"status":{"nominatedNodeName":null}}`, pod.UID)
		_, err = pods.Patch(ctx, pod.Name, types.StrategicMergePatchType, patch, metav1.PatchOptions{}, "status")
	}
	if apierrors.IsNotFound(err) || apierrors.IsInvalid(err) {
		return nil
	}
	return err
}
