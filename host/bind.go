// SPDX-License-Identifier: Apache-2.0

package host

import (
	"cmp"
	"context"
	"fmt"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/util"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/index"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/world"
)

// Bind asks the policies in order, until one wants to bind the pod. The host does
// that as DefaultBinder does, and whether it succeeds or not: nobody else tries.
// If nobody wants to, the next plugin's turn is it.
func (b *Berth) Bind(ctx context.Context, state fwk.CycleState, pod *v1.Pod, node string) *fwk.Status {
	cs := run.StateOf(state)
	if cs == nil || !cs.Implements(abi.Bind) {
		return fwk.NewStatus(fwk.Skip)
	}
	if cs.Done.Load() {
		return fwk.AsStatus(run.ErrClosed)
	}
	for i, cp := range cs.Policies {
		patch, status := askBind(cs, i)
		if status != nil {
			return status
		}
		if patch == nil {
			continue
		}
		latest := cmp.Or(index.Current(b.handle.SharedInformerFactory().Core().V1().Pods().Lister(), pod), pod) // it may have waited
		if err := patch.Unbindable(latest, cs.Patched); err != nil {
			return fwk.AsStatus(fmt.Errorf("%s: %w", cp.Name, err))
		}
		if err := keepsPromises(cs, i, patch); err != nil {
			return fwk.AsStatus(err)
		}
		return fwk.AsStatus(b.bindPod(whilePermitted(ctx, &cp.Client, abi.IntentBind), pod, node, patch))
	}
	return fwk.NewStatus(fwk.Skip)
}

// keepsPromises checks the annotations of a policy's binding as a patch: the API server copies them to the pod.
func keepsPromises(cs *run.CycleState, i int, patch *world.Patch) error {
	if !cs.Promises() {
		return nil
	}
	wanted := cs.Promised()
	wanted[i].Merge(patch)
	_, err := cs.Join(wanted)
	return err
}

// askBind asks one policy for its binding's annotations, nil if it doesn't bind. A fault, or an error, that is
// to be ignored is as Skip: what the guest asked for in such a call isn't done.
func askBind(cs *run.CycleState, i int) (patch *world.Patch, _ *fwk.Status) {
	status := cs.Ask(i, abi.Bind, func(t *run.Talk) (*fwk.Status, error) {
		status, err := t.About(nil)
		if err != nil || t.Result.Code == abi.Error {
			return status, err
		}
		intents := world.IntentsOf(&t.Result, abi.IntentBind)
		want := 0
		if t.Result.Code == abi.Success {
			want = 1
		}
		if len(intents) != want {
			return nil, guest.Wrong("want %d action %s with %s, got %d", want, abi.IntentBind, t.Result.Code, len(intents))
		}
		patch, err = world.Written(&t.Result, abi.IntentBind)
		return nil, err
	})
	return patch, status
}

// bindPod binds a pod, which the API server does at most once.
func (b *Berth) bindPod(ctx context.Context, pod *v1.Pod, node string, patch *world.Patch) error {
	binding := &v1.Binding{
		Namespace: pod.Namespace, Name: pod.Name, UID: pod.UID,
		Target: v1.ObjectReference{Kind: "Node", Name: node},
	}
	for key, value := range patch.Annotations {
		metav1.SetMetaDataAnnotation(&binding.ObjectMeta, key, *value) // no action bind has a null
	}
	if api := b.handle.APICacher(); api != nil { // with asynchronous API calls
		done, err := api.BindPod(binding)
		if err != nil {
			return err
		}
		return api.WaitOnFinish(ctx, done)
	}
	return util.BindPod(ctx, b.handle.ClientSet(), binding)
}
