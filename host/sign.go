// SPDX-License-Identifier: Apache-2.0

package host

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"

	v1 "k8s.io/api/core/v1"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/queue"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/view"
)

// signKey names Berth's part of a pod's batching signature.
const signKey = "berth.dev/PodHash()"

// setKey names the part that says for which set of policies a pod was signed. It can't be the key of a label.
const setKey = "berth.dev/Policies()"

// maxSigned is the most that a pod's template may have to be signed, in bytes: the hash
// of so much takes about a millisecond.
const maxSigned = 256 << 10

// SignPod signs pods. Without policies there is nothing to add. A pod matched by
// a policy that isn't node-local, or reads what equal pods don't share, can't be
// batched. Else the fragment is a hash of all that policies see of the pod, so that
// only pods which every policy must treat alike share a signature. A policy with
// sign_pod may tell more pods apart by a key, which becomes another fragment, or
// refuse; it can't make more pods alike. New pods wait for it, so a pod that
// takes long to sign isn't signed.
func (b *Berth) SignPod(_ context.Context, pod *v1.Pod) ([]fwk.SignFragment, *fwk.Status) {
	var keys []fwk.SignFragment
	matched := false
	var buf [8]*run.Entry
	set := b.host.cycles.Active.Load()
	matching := set.Matching(buf[:0], b.profile, pod)
	if len(matching) > 0 {
		keys = append(keys, fwk.SignFragment{Key: setKey, Value: strconv.FormatUint(set.Serial, 10)})
	}
	for _, e := range matching {
		if e.Version == nil {
			if e.Fail {
				return nil, fwk.NewStatus(fwk.Unschedulable, e.Name+": "+e.Reason)
			}
			continue
		}
		if why := e.Version.Unsignable(); why != "" {
			return nil, fwk.NewStatus(fwk.Unschedulable, e.Name+": "+why)
		}
		if !matched && slowToSign(pod) {
			return nil, fwk.NewStatus(fwk.Unschedulable, "the pod is too large to be compared with others")
		}
		matched = true
		if !e.Version.Points[abi.SignPod] {
			continue
		}
		key, status := b.askSignPod(e.Version, pod)
		if status != nil {
			return nil, status
		}
		if key != "" { // the queue keeps a signature for each pending pod
			keys = append(keys, fwk.SignFragment{Key: signKey + "/" + e.Name, Value: fmt.Sprintf("%x", sha256.Sum256([]byte(key)))})
		}
	}
	if !matched && set.SelectsNamespaces { // a signature outlives a namespace's labels
		return append(keys, fwk.SignFragment{Key: signKey, Value: pod.Namespace}), nil
	}
	if !matched {
		return keys, nil
	}
	hash, err := podHash(pod)
	if err != nil {
		return nil, fwk.AsStatus(err)
	}
	return append(keys, fwk.SignFragment{Key: signKey, Value: hash}), nil
}

// outdated says whether a cycle has policies that its pod wasn't signed for. The queue signs a pod only when the pod
// changes. Pods that were equal before a policy came would share its scores, whatever their namespaces.
func (f *wrapped) outdated(cs *run.CycleState, signature fwk.PodSignature) bool {
	return signature != nil && f.signs && cs != nil && !bytes.Contains(signature, fmt.Appendf(nil, `"%s":"%d"`, setKey, cs.Serial))
}

// GetNodeHint names the next node of the last pod's ranking, if the pod is equal to that one.
func (f *wrapped) GetNodeHint(ctx context.Context, pod *v1.Pod, signature fwk.PodSignature, state fwk.CycleState, cycle int64) string {
	if f.unsigned = f.outdated(f.cycles.StateOf(state), signature); f.unsigned {
		signature = nil
	}
	hint := f.Framework.GetNodeHint(ctx, pod, signature, state, cycle)
	if f.cycles.StateOf(state).Forgave() { // the last pod's node may have been scored again
		f.unsigned = true
		return ""
	}
	return hint
}

// RunScorePlugins notes whether a policy was ignored. Equal pods would else be placed without it, too, and nothing would say so.
func (f *wrapped) RunScorePlugins(ctx context.Context, state fwk.CycleState, pod *v1.Pod, nodes []fwk.NodeInfo) ([]fwk.NodePluginScores, *fwk.Status) {
	ctx, stop := f.way.largePods.bound(ctx)
	defer stop()
	scores, status := f.Framework.RunScorePlugins(ctx, state, pod, nodes)
	if late := f.way.largePods.late(); late != nil {
		return nil, late
	}
	if f.cycles.StateOf(state).Forgave() {
		f.unsigned = true
	}
	return unlessStopped(ctx, scores, status)
}

// StoreScheduleResults keeps the ranking of the pod that GetNodeHint was called for, for equal pods.
func (f *wrapped) StoreScheduleResults(ctx context.Context, signature fwk.PodSignature, hinted, chosen string, others framework.SortedScoredNodes, cycle int64) {
	if f.unsigned {
		signature = nil
	}
	f.Framework.StoreScheduleResults(ctx, signature, hinted, chosen, others, cycle)
}

// slowToSign says whether podHash would take long. It doesn't ask for the whole pod's Size, which
// prints all quantities: one like 1234567890123456789012e99999 takes seconds.
func slowToSign(pod *v1.Pod) bool {
	if run.Heavy(pod) || view.Tamed(pod) != pod {
		return true
	}
	t := view.TemplateOf(pod)
	size := pod.ObjectMeta.Size() + t.Spec.Size()
	for _, v := range t.Volumes {
		size += len(v.Name) + len(v.Claim) + len(v.Image)
	}
	escaped := size // JSON has six bytes for some characters
	for _, value := range pod.Annotations {
		escaped -= len(value)
	}
	return size > maxSigned || escaped > run.HeavyText
}

// askSignPod asks a policy for its key. A policy that can't be asked, or fails,
// has the pod not signed: then nothing is shared.
func (b *Berth) askSignPod(v *run.Version, pod *v1.Pod) (key string, status *fwk.Status) {
	if v.OutFor(pod, b.host.world.Clock()) || !v.Retain() {
		return "", fwk.NewStatus(fwk.Unschedulable, v.Name+": sign_pod can't be asked")
	}
	defer v.GiveBack()
	a, _, asked := b.host.desk.AtOnce(v, abi.SignPod, pod)
	switch {
	case !asked:
		v.Aside.CountLate()
		b.host.desk.AskLate(queue.Question{V: v})
		return "", fwk.NewStatus(fwk.Unschedulable, v.Name+": sign_pod can't be asked at once")
	case a.Fault != nil:
		why, _ := v.Failure(abi.SignPod, a.Said, a.Fault) // an unsigned pod is scheduled all the same
		return "", fwk.NewStatus(fwk.Unschedulable, v.Name+": "+why)
	case a.Said.Code != abi.Success:
		return "", fwk.NewStatus(fwk.Unschedulable, a.Said.Reasons...)
	}
	return a.Signature, nil
}

// podHash hashes what pods of the same template share. encoding/json sorts the
// keys of maps. Annotations may be long, and are hashed as they are.
func podHash(pod *v1.Pod) (string, error) {
	t, sum := view.TemplateOf(pod), sha256.New()
	t.Annotations = nil
	if err := json.NewEncoder(sum).Encode(t); err != nil {
		return "", fmt.Errorf("hash pod: %w", err)
	}
	for _, key := range slices.Sorted(maps.Keys(pod.Annotations)) {
		value := pod.Annotations[key]
		_, _ = fmt.Fprintf(sum, "%q %d %s", key, len(value), value)
	}
	return hex.EncodeToString(sum.Sum(nil)), nil
}
