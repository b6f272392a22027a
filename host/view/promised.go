// SPDX-License-Identifier: Apache-2.0

package view

import (
	"maps"
	"runtime"
	"slices"
	"sync"
	"weak"

	v1 "k8s.io/api/core/v1"

	"github.com/berth-scheduler/berth/abi"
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

// promised are a pod's annotations of some keys, nil being all, as they are going to be. They are good until the next call.
func (e *Encoder) promised(pod *v1.Pod, keys []string) map[string]string {
	promise, _ := promises.Load(weak.Make(pod))
	changes, _ := promise.(map[string]*string)
	notes := pod.Annotations
	if keys != nil {
		notes = e.only(notes, keys)
	} else if len(changes) > 0 {
		notes = maps.Collect(maps.All(notes))
	}
	for _, key := range e.reads.OnNode {
		if value, changed := changes[key]; value != nil && (keys == nil || slices.Contains(keys, key)) {
			notes[key] = *value
		} else if changed {
			delete(notes, key)
		}
	}
	return notes
}

// declaredNotes are the declared annotations of a pod on a node, good until the next call. They aren't
// shown if they are too large: a tenant could use up the room of all pods on the node.
func (e *Encoder) declaredNotes(pod *v1.Pod) (_ map[string]string, shown bool) {
	if len(e.reads.OnNode) == 0 {
		return nil, true
	}
	notes, size := e.promised(pod, e.reads.OnNode), 0
	for _, v := range notes {
		size += shownBytes(v)
	}
	if size > abi.MaxPodNoteBytes {
		return nil, false
	}
	return notes, true
}
