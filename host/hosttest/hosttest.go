// SPDX-License-Identifier: Apache-2.0

// Package hosttest has what the tests of host's packages share.
package hosttest

import (
	"fmt"
	"strings"
	"testing"
	"time"
	"unsafe"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/types"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/policy"
)

// Now is when tests begin whose clock stands still.
var Now = time.Unix(1000, 0)

// Policy is a policy.yaml with these lines in its spec.
func Policy(t testing.TB, name, spec string) *policy.Policy {
	t.Helper()
	text := "apiVersion: berth.dev/v1alpha1\nkind: SchedulerPolicy\n"
	if spec != "" {
		text += "spec:" + strings.ReplaceAll("\n"+spec, "\n", "\n  ") + "\n"
	}
	p, err := policy.ParseNamed([]byte(text), name)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// Pod is one that waits.
func Pod(name string) *v1.Pod {
	return &v1.Pod{Namespace: "default", Name: name, UID: types.UID(name)}
}

// PodOn is a pod that has a node.
func PodOn(node, namespace, name string, labels map[string]string) *v1.Pod {
	return &v1.Pod{
		Namespace: namespace, Name: name, UID: types.UID("uid-" + name), Labels: labels,
		Spec: v1.PodSpec{NodeName: node, Containers: []v1.Container{{Name: "main", Resources: v1.ResourceRequirements{
			Requests: v1.ResourceList{"cpu": resource.MustParse("250m")},
		}}}},
	}
}

// LongPod has names and so many labels, each as long as the API server takes them.
func LongPod(i, labels int) *v1.Pod {
	pod := Pod(fmt.Sprintf("%0253d", i))
	pod.Namespace, pod.UID = strings.Repeat("n", 63), types.UID(fmt.Sprintf("%036d", i))
	pod.Labels = map[string]string{}
	for j := range labels {
		pod.Labels[strings.Repeat("d", 253)+"/"+fmt.Sprintf("%063d", j)] = strings.Repeat("v", 63)
	}
	return pod
}

// Nodes are the list of a snapshot.
func Nodes(names ...string) []fwk.NodeInfo {
	list := make([]fwk.NodeInfo, len(names))
	for i, name := range names {
		ni := framework.NewNodeInfo()
		ni.SetNode(&v1.Node{Name: name})
		list[i] = ni
	}
	return list
}

// Value is a tree as a guest gives it.
func Value(t testing.TB, tree any) abi.Value {
	t.Helper()
	record, err := abi.EncodeValue(tree)
	if err != nil {
		t.Fatal(err)
	}
	v, err := abi.OpenValue(record)
	if err != nil {
		t.Fatal(err)
	}
	return v
}

// Jumped is a time as it is told once the wall clock was set forward, or back, by
// whole seconds: the monotonic clock goes on.
func Jumped(t testing.TB, at time.Time, by time.Duration) time.Time {
	t.Helper()
	after := at
	// The seconds of the wall clock stand in bits 30 to 62 of the first word.
	*(*uint64)(unsafe.Pointer(&after)) += uint64(by/time.Second) << 30
	if wall := after.Round(0).Sub(at.Round(0)); wall != by || after.Sub(at) != 0 {
		t.Fatalf("want the wall clock %v on and the monotonic clock 0s, got %v and %v", by, wall, after.Sub(at))
	}
	return after
}

// Numbered are nodes that are called n0, n1 and so on.
func Numbered(n int) []fwk.NodeInfo {
	names := make([]string, n)
	for i := range names {
		names[i] = fmt.Sprint("n", i)
	}
	return Nodes(names...)
}
