// SPDX-License-Identifier: Apache-2.0

package record

import (
	"bytes"
	"encoding/json"
	"errors"
	"runtime"
	"strconv"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Deleted pods stay within the record's memory, whatever their size.
func TestHistoryMemory(t *testing.T) {
	const most = 4 << 20
	heap := func() int {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int(m.HeapAlloc)
	}
	for _, volumes := range []int{0, 100, 1100} {
		p := pod("p", "1").Obj()
		for i := range volumes {
			p.Spec.Volumes = append(p.Spec.Volumes, v1.Volume{Name: strconv.Itoa(i), VolumeSource: v1.VolumeSource{EmptyDir: &v1.EmptyDirVolumeSource{}}})
		}
		h, before := &history{bytes: most}, heap()
		for h.since.IsZero() {
			h.deleted(p.DeepCopy())
		}
		if got := heap() - before; got > most*3/2 {
			t.Errorf("%d volumes: want about %d bytes at most, got %d for %d pods", volumes, most, got, len(h.gone))
		}
		runtime.KeepAlive(h)
	}
}

// A download doesn't print a quantity of 100,000 digits, which takes seconds.
func TestHistoryManyDigits(t *testing.T) {
	const many = "1234567890123456789012e99999"
	request, volume := pod("request", many).Obj(), pod("volume", "1").Obj()
	volume.Spec.Volumes = []v1.Volume{{VolumeSource: v1.VolumeSource{EmptyDir: &v1.EmptyDirVolumeSource{SizeLimit: new(resource.MustParse(many))}}}}
	h := &history{bytes: 1 << 20}
	h.deleted(volume)
	deleted, err := h.gone[0].object()
	if err != nil {
		t.Fatal(err)
	}
	for _, o := range []Object{podObject(request), podObject(volume), deleted} {
		if text, err := json.Marshal(o); err != nil || !o.Cut || bytes.Contains(text, []byte(many[:10])) {
			t.Errorf("want a pod that is cut, without these digits, got %s, %v", text, err)
		}
	}
}

// A time that can't be read again would end the reading of the whole file.
func TestHistoryAncientTime(t *testing.T) {
	p := pod("ancient", "1").Obj()
	p.Status.Conditions = []v1.PodCondition{{Type: v1.PodScheduled, LastTransitionTime: metav1.Date(-1, 1, 1, 0, 0, 0, 0, time.UTC)}}
	text, err := json.Marshal(podObject(p))
	var read Object
	if err = errors.Join(err, json.Unmarshal(text, &read)); err != nil || !read.Cut {
		t.Errorf("want a pod that is cut, got %s, %v", text, err)
	}
}
