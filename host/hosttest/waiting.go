// SPDX-License-Identifier: Apache-2.0

package hosttest

import (
	"slices"
	"sync"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	fwk "k8s.io/kube-scheduler/framework"
)

// Waiting is a pod in the framework's list of those that wait in Permit.
type Waiting struct {
	Pod *v1.Pod

	mu   sync.Mutex
	told []string
}

// GetPod is Pod.
func (w *Waiting) GetPod() *v1.Pod { return w.Pod }

// GetPendingPlugins has another plugin.
func (w *Waiting) GetPendingPlugins() []string { return []string{"Other"} }

// Allow notes who allowed the pod.
func (w *Waiting) Allow(plugin string) { w.note("allowed by " + plugin) }

// Reject notes who rejected the pod, and why.
func (w *Waiting) Reject(plugin, msg string) bool {
	w.note("rejected by " + plugin + ": " + msg)
	return true
}

// Preempt notes why the pod was called back, as if that came too late.
func (w *Waiting) Preempt(_, msg string) bool {
	w.note("called back: " + msg)
	return false
}

func (w *Waiting) note(s string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.told = append(w.told, s)
}

// Heard is what the framework was told so far.
func (w *Waiting) Heard() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.told)
}

// List puts a pod into the framework's list of those that wait.
func (h *Handle) List(pod *v1.Pod) *Waiting {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.waiting == nil {
		h.waiting = map[types.UID]*Waiting{}
	}
	w := &Waiting{Pod: pod}
	h.waiting[pod.UID] = w
	return w
}

// GetWaitingPod is a pod from that list.
func (h *Handle) GetWaitingPod(uid types.UID) fwk.WaitingPod {
	h.mu.Lock()
	defer h.mu.Unlock()
	if w := h.waiting[uid]; w != nil {
		return w
	}
	return nil
}
