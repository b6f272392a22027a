// SPDX-License-Identifier: Apache-2.0

package simulator

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	jsonpatch "gopkg.in/evanphx/json-patch.v4"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	corev1 "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/util/watchlist"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/host/view"
)

// Place decides about a pod and puts it on its node, where later decisions see it. It returns
// the pod as it is then, with what policies wrote to it before the binding, or nil if it fits no
// node. Its UID must be new.
//
// Permit isn't asked: nothing comes that the pod could wait for. Plugins that prepare volumes or
// claims for a pod write to Options.Client.
func (s *Simulator) Place(ctx context.Context, pod *v1.Pod) (*v1.Pod, error) {
	ctx = klog.NewContext(ctx, klog.Logger{})
	f, err := s.profile(pod)
	if err != nil {
		return nil, err
	}
	if err := s.scheduler.Cache.UpdateSnapshot(klog.FromContext(ctx), s.snapshot); err != nil {
		return nil, err
	}
	info, err := framework.NewPodInfo(view.Addable(pod).DeepCopy())
	if err != nil {
		return nil, err
	}
	state, result, err := s.schedule(ctx, info, func() framework.Framework {
		return &steady{&remembering{Framework: f, known: &s.known}, s.seed}
	})
	var unfit *framework.FitError
	switch {
	case errors.As(err, &unfit), errors.Is(err, scheduler.ErrNoNodesAvailable):
		return nil, nil
	case err != nil:
		return nil, err
	}
	placed := info.Pod.DeepCopy()
	placed.Spec.NodeName = result.SuggestedHost
	if status := s.prepare(ctx, f, state, placed); !status.IsSuccess() {
		f.RunReservePluginsUnreserve(ctx, state, placed, placed.Spec.NodeName)
		if status.IsRejected() {
			return nil, nil
		}
		return nil, fmt.Errorf("pod %s/%s on node %s: %w", pod.Namespace, pod.Name, placed.Spec.NodeName, status.AsError())
	}
	f.RunPostBindPlugins(ctx, state, placed, placed.Spec.NodeName)
	placed = new(*placed) // what policies promised for the reserved copy is written now
	return placed, s.scheduler.Cache.AddPod(klog.FromContext(ctx), placed)
}

// prepare runs what comes before the binding, and gives the pod what is written to it.
func (s *Simulator) prepare(ctx context.Context, f framework.Framework, state fwk.CycleState, pod *v1.Pod) *fwk.Status {
	node := pod.Spec.NodeName
	if status := f.RunReservePluginsReserve(ctx, state, pod, node); !status.IsSuccess() {
		return status
	}
	if status := f.RunPreBindPreFlights(ctx, state, pod, node); !status.IsSuccess() && !status.IsSkip() {
		return status
	}
	s.patches.list = nil
	if status := f.RunPreBindPlugins(ctx, state, pod, node); !status.IsSuccess() {
		return status
	}
	return fwk.AsStatus(s.patches.apply(pod))
}

// patches is a client that keeps patches of pods, for the pod that is being placed, in place of
// sending them.
type patches struct {
	kubernetes.Interface
	list [][]byte
}

// IsWatchListSemanticsUnSupported says of a fake client what informers ask it: without that they
// wait for objects that it never sends.
func (p *patches) IsWatchListSemanticsUnSupported() bool {
	return watchlist.DoesClientNotSupportWatchListSemantics(p.Interface)
}

// apply patches a pod here.
func (p *patches) apply(pod *v1.Pod) error {
	if len(p.list) == 0 {
		return nil
	}
	doc, err := json.Marshal(pod)
	for i := 0; err == nil && i < len(p.list); i++ {
		doc, err = jsonpatch.MergePatch(doc, p.list[i])
	}
	if err != nil {
		return err
	}
	node := pod.Spec.NodeName // the API server's pod has none yet, and the patch insists on that
	*pod = v1.Pod{}
	err = json.Unmarshal(doc, pod)
	pod.Spec.NodeName = node
	return err
}

func (p *patches) CoreV1() corev1.CoreV1Interface { return patchedCore{p.Interface.CoreV1(), p} }

type patchedCore struct {
	corev1.CoreV1Interface
	patches *patches
}

func (c patchedCore) Pods(namespace string) corev1.PodInterface {
	return patchedPods{c.CoreV1Interface.Pods(namespace), c.patches}
}

type patchedPods struct {
	corev1.PodInterface
	patches *patches
}

// Patch keeps a merge patch. Another kind is none that a policy sends.
func (c patchedPods) Patch(_ context.Context, name string, kind types.PatchType, data []byte, _ metav1.PatchOptions, _ ...string) (*v1.Pod, error) {
	if kind != types.MergePatchType {
		return nil, fmt.Errorf("patch of pod %s: want a %s, got a %s", name, types.MergePatchType, kind)
	}
	c.patches.list = append(c.patches.list, data)
	return &v1.Pod{}, nil
}
