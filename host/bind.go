// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"fmt"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/util"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/guest"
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
		wants, with, status := askBind(cs, i)
		if status != nil {
			return status
		}
		if !wants {
			continue
		}
		if err := keepsPromises(cs, i, with); err != nil {
			return fwk.AsStatus(err)
		}
		return fwk.AsStatus(b.bindPod(whilePermitted(ctx, &cp.Client, abi.IntentBind), pod, node, with))
	}
	return fwk.NewStatus(fwk.Skip)
}

// keepsPromises checks the annotations of a policy's binding as a patch: the API server copies them to the pod.
func keepsPromises(cs *run.CycleState, i int, annotations map[string]string) error {
	if !cs.Promises() {
		return nil
	}
	wanted, patch := cs.Promised(), world.Patch{Annotations: map[string]*string{}}
	for key, value := range annotations {
		patch.Annotations[key] = &value
	}
	wanted[i].Merge(&patch)
	_, err := cs.Join(wanted)
	return err
}

// askBind asks one policy. A fault, or an error, that is to be ignored is as Skip:
// what the guest asked for in such a call isn't done.
func askBind(cs *run.CycleState, i int) (wants bool, with map[string]string, _ *fwk.Status) {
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
		patch, err := world.Written(&t.Result, abi.IntentBind)
		if patch == nil {
			return nil, err
		}
		if err := patch.Invalid(); err != nil {
			return fwk.AsStatus(fmt.Errorf("%s: %w", t.Name, err)), nil
		}
		wants = true
		with, err = world.Annotations(intents[0])
		return nil, err
	})
	return wants, with, status
}

// bindPod binds a pod, which the API server does at most once.
func (b *Berth) bindPod(ctx context.Context, pod *v1.Pod, node string, annotations map[string]string) error {
	binding := &v1.Binding{
		ObjectMeta: metav1.ObjectMeta{Namespace: pod.Namespace, Name: pod.Name, UID: pod.UID, Annotations: annotations},
		Target:     v1.ObjectReference{Kind: "Node", Name: node},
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
