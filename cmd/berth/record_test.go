// SPDX-License-Identifier: Apache-2.0

package main

import (
	"strings"
	"testing"

	coordinationv1 "k8s.io/api/coordination/v1"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
)

// The record is that of the scheduler that holds the lease, in a Deployment or on a
// control-plane node.
func TestLeader(t *testing.T) {
	lease := func(holder string) runtime.Object {
		return &coordinationv1.Lease{Namespace: policyNamespace, Name: "berth-scheduler", Spec: coordinationv1.LeaseSpec{HolderIdentity: &holder}}
	}
	pod := func(name, node string, hostNetwork bool, port int32) runtime.Object {
		return &v1.Pod{Namespace: policyNamespace, Name: name, Spec: v1.PodSpec{
			NodeName: node, HostNetwork: hostNetwork, Containers: []v1.Container{{Ports: []v1.ContainerPort{{Name: "https", ContainerPort: port}}}},
		}}
	}
	for _, c := range []struct {
		name    string
		objects []runtime.Object
		want    string
		port    int32
		says    string
	}{
		{"deployment", []runtime.Object{lease("berth-b_1234"), pod("berth-a", "n1", false, 1), pod("berth-b", "n1", false, 2)}, "berth-b", 2, ""},
		{"static pod", []runtime.Object{lease("n2_1234"), pod("kube-scheduler-n1", "n1", true, 1), pod("etcd-n2", "n2", true, 3), pod("kube-scheduler-n2", "n2", true, 2)}, "kube-scheduler-n2", 2, ""},
		{"process", []runtime.Object{lease("laptop_1234"), pod("berth-a", "n1", false, 1)}, "", 0, "want pod laptop"},
		{"nobody", []runtime.Object{lease("")}, "", 0, "no scheduler works"},
		{"no lease", nil, "", 0, "pass the scheduler's URL with --scheduler"},
	} {
		t.Run(c.name, func(t *testing.T) {
			l := &liveCluster{client: fake.NewClientset(c.objects...)}
			got, err := l.leader(t.Context())
			if c.says != "" {
				if err == nil || !strings.Contains(err.Error(), c.says) {
					t.Errorf("want error %q, got %v", c.says, err)
				}
				return
			}
			if err != nil {
				t.Fatal(err)
			}
			if got.Name != c.want || securePort(got) != c.port {
				t.Errorf("want pod %s with port %d, got %s with %d", c.want, c.port, got.Name, securePort(got))
			}
		})
	}
}
