// SPDX-License-Identifier: Apache-2.0

package conformance

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"

	"github.com/berth-scheduler/berth/abi"
)

// These are the steps of tenants in testAnyTenant.

// misbehave changes, deletes or replaces one of a tenant's few pods.
func (b *brawl) misbehave() {
	p := b.newPod(fmt.Sprint("tenant-", b.random.IntN(b.tenants)), fmt.Sprint("t", b.random.IntN(12)))
	p.Priority(b.random.Int32N(6))
	if *p.Spec.Priority < 5 {
		p.Req(map[v1.ResourceName]string{"cpu": b.oneOf("0", "2", "4", "5")})
	}
	if b.oneIn(40) {
		b.oneOf(excesses...).of(p.Obj())
	}
	how := b.oneOf("panic", "panic", "loop", "memory", "error")
	p.Label("fail", b.oneOf(failingPoints...).String()).Label("how", how)
	if point := p.GetLabels()["fail"]; point == abi.AddPod.String() || point == abi.RemovePod.String() { // only preemption gets there
		p.Spec.Containers = nil
		p.Priority(4).Req(cpus(4)).Label("pool", "first")
	} else if b.oneIn(5) {
		p.PreemptionPolicy(v1.PreemptNever)
	}
	if b.groups && b.oneIn(2) {
		name := fmt.Sprint("g", *p.Spec.Priority)
		if p.PodGroupName(name); b.oneIn(2) {
			b.newGroup(p, name, 1+b.random.Int32N(2), map[string]string{"fail": b.oneOf(groupFailings...).point.String(), "how": how})
		}
	}
	if b.poisons && b.oneIn(4) {
		p.Label("poison", b.oneOf(failingPoints...).String())
	}
	if b.setting.Claims && b.oneIn(10) { // a plugin ends PreFilter before any policy is asked
		p.PVC("missing")
	}
	switch b.random.IntN(6) {
	case 0:
		p.Label("veto", b.oneOf(vetoingPoints...).String())
	case 1:
		p.Label("wait", "")
	case 2:
		p.Node(b.anyNode())
	}
	if b.oneIn(4) {
		b.setLabels(p.Obj(), p.GetLabels())
		return
	}
	if b.drop(p.Obj()); !b.oneIn(6) {
		b.Create(p.Obj())
	}
}

// meddle changes a tenant's pod that has no node yet. It may be waiting for approval, or be nominated.
func (b *brawl) meddle() {
	namespace, which := fmt.Sprint("tenant-", b.random.IntN(b.tenants)), b.random.Int()
	change := b.oneOf(
		`{"metadata": {"deletionTimestamp": "2020-01-01T00:00:00Z", "finalizers": ["example.com/stay"]}, "spec": {"nodeName": ""}}`,
		`{"metadata": {"generation": 1}, "spec": {"activeDeadlineSeconds": 60}}`,
		`{"metadata": {"labels": {"veto": "pre_enqueue"}}}`,
		`{"metadata": {"labels": {"veto": null, "wait": null}}}`,
	)
	pods, _ := b.Informers.Core().V1().Pods().Lister().Pods(namespace).List(labels.Everything())
	if pods = slices.DeleteFunc(pods, func(p *v1.Pod) bool { return p.Spec.NodeName != "" }); len(pods) > 0 {
		slices.SortFunc(pods, func(x, y *v1.Pod) int { return cmp.Compare(x.Name, y.Name) })
		b.patch(pods[which%len(pods)], types.MergePatchType, []byte(change))
	}
}

// setLabels replaces the labels of a pod, if it exists.
func (b *brawl) setLabels(p *v1.Pod, all map[string]string) {
	patch, _ := json.Marshal([]any{map[string]any{"op": "add", "path": "/metadata/labels", "value": all}})
	b.patch(p, types.JSONPatchType, patch)
}

// patch does nothing if the pod is gone, or has another node than a merge patch names.
func (b *brawl) patch(p *v1.Pod, kind types.PatchType, patch []byte) {
	_, err := b.Client.CoreV1().Pods(p.Namespace).Patch(b.ctx, p.Name, kind, patch, metav1.PatchOptions{})
	if err != nil && !apierrors.IsNotFound(err) && (kind != types.MergePatchType || !apierrors.IsInvalid(err)) {
		b.Fatal(err)
	}
}
