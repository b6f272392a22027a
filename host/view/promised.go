// SPDX-License-Identifier: Apache-2.0

package view

import (
	"runtime"
	"sync"
	"weak"

	v1 "k8s.io/api/core/v1"
)

// promises has changes of annotations, by a weak pointer to the pod. Other goroutines may read the pod itself.
var promises sync.Map

// Promise has the scheduler's copy of a reserved pod shown on its node with annotations that aren't written
// yet. A nil value removes one. It takes the place of an earlier promise, and ends with this copy.
func Promise(pod *v1.Pod, annotations map[string]*string) {
	key := weak.Make(pod)
	if _, known := promises.Swap(key, annotations); !known {
		runtime.AddCleanup(pod, promises.Delete, any(key))
	}
}

// declaredNotes are the declared annotations of a pod on a node, good until the next call.
func (e *Encoder) declaredNotes(pod *v1.Pod) map[string]string {
	notes := e.only(pod.Annotations, e.reads.OnNode)
	promise, _ := promises.Load(weak.Make(pod))
	changes, _ := promise.(map[string]*string)
	for _, key := range e.reads.OnNode {
		if value, changed := changes[key]; value != nil {
			notes[key] = *value
		} else if changed {
			delete(notes, key)
		}
	}
	return notes
}
