// SPDX-License-Identifier: Apache-2.0

package record

import (
	"bytes"
	"encoding/json"
	"errors"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes/fake"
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
			p.Spec.Volumes = append(p.Spec.Volumes, v1.Volume{Name: strconv.Itoa(i), EmptyDir: &v1.EmptyDirVolumeSource{}})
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
	volume.Spec.Volumes = []v1.Volume{{EmptyDir: &v1.EmptyDirVolumeSource{SizeLimit: new(resource.MustParse(many))}}}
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

// Other goroutines read the informer's pod meanwhile.
func TestHistoryLeavesPodAlone(t *testing.T) {
	limit, p := resource.MustParse("8Gi"), pod("p", "1").Obj()
	p.Spec.Volumes = []v1.Volume{{EmptyDir: &v1.EmptyDirVolumeSource{SizeLimit: new(limit)}}}
	(&history{bytes: 1 << 20}).deleted(p)
	if got := *p.Spec.Volumes[0].EmptyDir.SizeLimit; got != limit {
		t.Errorf("want %#v, got %#v", limit, got)
	}
}

// The large pods of one namespace can't make a file too large, and cut no pods of others.
func TestHistoryLargePods(t *testing.T) {
	r, objects := New(t.Context(), 1<<20), informers.NewSharedInformerFactory(fake.NewClientset(), 0)
	if err := r.Follow(objects); err != nil {
		t.Fatal(err)
	}
	for namespace, pods := range map[string]int{"tenant": 20, "other": 1} {
		for i := range pods {
			p := pod(strconv.Itoa(i), "1").Namespace(namespace).Annotation("text", strings.Repeat("x", 1_000_000)).Obj()
			p.CreationTimestamp = metav1.Unix(int64(i), 0)
			if err := objects.Core().V1().Pods().Informer().GetStore().Add(p); err != nil {
				t.Fatal(err)
			}
		}
	}
	whole := map[string]string{}
	for _, o := range read(t, r, "").Objects {
		if !o.Cut {
			whole[o.Pod.Namespace] += o.Pod.Name + " "
		}
	}
	if diff := cmp.Diff(map[string]string{"other": "0 ", "tenant": "19 18 17 16 15 14 13 12 "}, whole); diff != "" {
		t.Errorf("-want +got\n%s", diff)
	}
}
