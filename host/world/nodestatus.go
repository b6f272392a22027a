// SPDX-License-Identifier: Apache-2.0

package world

import (
	"cmp"
	"slices"
	"strings"
	"sync"
	"unicode/utf8"

	"k8s.io/component-helpers/scheduling/corev1"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/clip"
	"github.com/berth-scheduler/berth/host/fuel"
)

// readNominated answers the read nominated.
func readNominated(r *Reading) readAnswer {
	if _, ok := r.World.Index.Slot(r.part(0)); !ok {
		return absent
	}
	namespace := r.part(1)
	if namespace == "" && !r.enterAny() || !r.enter(namespace) {
		return tooLarge
	}
	list := r.Scene.nominated.Of(r.World.Handle, r.part(0), namespace)
	if err := r.pay(len(list), fuel.Look); err != nil {
		return r.broken(err)
	}
	return readAnswer{tree: list}
}

// Nominations are the pods nominated to nodes, as the policies of a cycle see them.
// The queue looks up each pod whenever it is asked, which can't be paid for
// before: so it is asked once for a node, as the scheduler itself does
// when it filters. They are safe for concurrent use.
type Nominations struct {
	mu sync.Mutex
	by map[string]map[string][]any // by node, then namespace; "" is all
}

// Of are those of a node in a namespace, or with "" in all.
func (n *Nominations) Of(handle fwk.Handle, node, namespace string) []any {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.by == nil {
		n.by = map[string]map[string][]any{}
	}
	if n.by[node] == nil {
		n.by[node] = byNamespace(handle.NominatedPodsForNode(node))
	}
	if list := n.by[node][namespace]; list != nil {
		return list
	}
	return []any{}
}

func byNamespace(infos []fwk.PodInfo) map[string][]any {
	slices.SortStableFunc(infos, func(a, b fwk.PodInfo) int {
		return cmp.Compare(corev1.PodPriority(b.GetPod()), corev1.PodPriority(a.GetPod()))
	})
	lists := map[string][]any{}
	for i, info := range infos {
		pod := info.GetPod()
		if len(lists[pod.Namespace]) == abi.MaxNominated {
			continue
		}
		entry := map[string]any{"uid": string(pod.UID), "namespace": pod.Namespace, "name": pod.Name, "priority": int(corev1.PodPriority(pod))}
		if lists[pod.Namespace] = append(lists[pod.Namespace], entry); i < abi.MaxNominated {
			lists[""] = append(lists[""], entry)
		}
	}
	return lists
}

// readNodeStatus answers the read node_status.
func readNodeStatus(r *Reading) readAnswer {
	if r.Point != abi.PostFilter || r.Scene.Statuses == nil {
		return refused
	}
	if _, ok := r.World.Index.Slot(r.part(0)); !ok {
		return absent
	}
	if err := r.pay(1, fuel.Status); err != nil {
		return r.broken(err)
	}
	return readAnswer{record: writeStatus(&r.status, r.Scene.Statuses.Get(r.part(0))), given: true}
}

// What a policy is shown of the reasons of a status, which others gave: it asks for
// many statuses at once, and what others say must neither fill its answer nor cost
// its fuel.
const (
	ShownReasons = 4
	ShownReason  = 128 // bytes
)

// StatusTree is a status, nil included, for a value record.
func StatusTree(s *fwk.Status) map[string]any {
	return map[string]any{"code": int(s.Code()), "reasons": shownReasons(s)}
}

// writeStatus returns the record of StatusTree. A view.Writer would check the reasons again,
// which doubles the time of a read whose price is fixed. [measured: Worst/read-node_status]
func writeStatus(w *abi.ValueWriter, s *fwk.Status) []byte {
	w.Reset()
	entries, reasons := w.Map(abi.ValueRoot, 2), shownReasons(s)
	w.Int(w.Key(entries, "code"), int64(s.Code()))
	cells := w.List(w.Key(entries+abi.EntrySize, "reasons"), len(reasons))
	for i, reason := range reasons {
		w.String(cells+i*abi.CellSize, reason)
	}
	return w.Bytes()
}

func shownReasons(s *fwk.Status) []string {
	reasons := []string{}
	if s != nil {
		for _, r := range s.Reasons()[:min(len(s.Reasons()), ShownReasons)] {
			if r = clip.Head(r, ShownReason); !utf8.ValidString(r) { // which is quicker than the repair's own check
				r = strings.ToValidUTF8(r, "?")
			}
			reasons = append(reasons, r)
		}
	}
	return reasons
}
