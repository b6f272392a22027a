// SPDX-License-Identifier: Apache-2.0

package host

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/run/runtest"
)

// Pods of one template have one signature, although the API server gives each a volume
// with a name of its own.
func TestSignTemplate(t *testing.T) {
	v := runtest.Version(t, "p", "", abi.Filter)
	v.Desc.Pure = true
	_, b, _ := testHost(runtest.Entry(v))
	sign := func(name string) []fwk.SignFragment {
		got, s := b.SignPod(t.Context(), hosttest.ClusterPod("web", name))
		if !s.IsSuccess() || len(got) != 2 {
			t.Fatalf("want a signature, got %v, %v", got, s)
		}
		return got
	}
	if diff := cmp.Diff(sign("a"), sign("b")); diff != "" {
		t.Errorf("want pods of one template alike\n%s", diff)
	}
}

// The queue isn't locked for as long as it takes to compare large pods.
func TestSignLarge(t *testing.T) {
	v := runtest.Version(t, "p", "", abi.Filter)
	v.Desc.Pure = true
	_, b, _ := testHost(runtest.Entry(v))
	long, many, plain := hosttest.Pod("long"), hosttest.Pod("many"), hosttest.Pod("plain")
	long.Annotations = map[string]string{"long": strings.Repeat("x", maxSigned)}
	many.Labels = map[string]string{}
	for i := range run.HeavyEntries + 1 {
		many.Labels[fmt.Sprint("l", i)] = ""
	}
	if _, s := b.SignPod(t.Context(), plain); !s.IsSuccess() {
		t.Errorf("want an ordinary pod signed, got %v", s)
	}
	for _, pod := range []*v1.Pod{long, many} {
		if _, s := b.SignPod(t.Context(), pod); !strings.Contains(s.Message(), "too large") {
			t.Errorf("%s: want it not signed, got %v", pod.Name, s)
		}
	}
}

// JSON has six bytes for some characters: text that the API server takes locked the queue for 4 ms.
func TestSignEscaped(t *testing.T) {
	pod := hosttest.Pod("p")
	pod.Spec.ServiceAccountName = strings.Repeat("\x01", 100_000)
	if !slowToSign(pod) {
		t.Error("want it not signed")
	}
}

// The queue isn't locked while a quantity of 100,000 digits is printed, which takes seconds.
func TestSignManyDigits(t *testing.T) {
	v := runtest.Version(t, "p", "", abi.Filter)
	v.Desc.Pure = true
	_, b, _ := testHost(runtest.Entry(v))
	q := resource.MustParse("1234567890123456789012e99999")
	limit, volume := hosttest.Pod("limit"), hosttest.Pod("volume")
	limit.Spec.Containers = []v1.Container{{Resources: v1.ResourceRequirements{Limits: v1.ResourceList{v1.ResourceMemory: q}}}}
	volume.Spec.Volumes = []v1.Volume{{EmptyDir: &v1.EmptyDirVolumeSource{SizeLimit: new(q)}}}
	if _, s := b.SignPod(t.Context(), limit); !strings.Contains(s.Message(), "too large") {
		t.Errorf("want a pod with such a limit not signed, got %v", s)
	}
	if _, s := b.SignPod(t.Context(), volume); !s.IsSuccess() || *volume.Spec.Volumes[0].EmptyDir.SizeLimit != q { // it would keep its text
		t.Errorf("want a pod signed without printing the size of its volume, got %v", s)
	}
}
