// SPDX-License-Identifier: Apache-2.0

package host

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework/plugins/nodeports"
	"k8s.io/kubernetes/pkg/scheduler/framework/plugins/volumerestrictions"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/run/runtest"
)

func randomPorts(r *rand.Rand, spec *v1.PodSpec) {
	var c v1.Container
	for range r.IntN(3 * fewCompared) {
		ip := []string{"", fwk.DefaultBindAllHostIP, fmt.Sprint("10.0.0.", r.IntN(20))}[min(r.IntN(8), 2)]
		c.Ports = append(c.Ports, v1.ContainerPort{HostIP: ip, HostPort: r.Int32N(100), Protocol: []v1.Protocol{"", v1.ProtocolTCP, v1.ProtocolUDP}[r.IntN(3)]})
	}
	spec.Containers = append(spec.Containers, c)
}

func randomDisks(r *rand.Rand, spec *v1.PodSpec) {
	for range r.IntN(3 * fewCompared) {
		name, readOnly := fmt.Sprint(r.IntN(20)), r.IntN(2) == 0
		monitors := []string{fmt.Sprint(r.IntN(3)), fmt.Sprint(r.IntN(3))}[:r.IntN(3)]
		sources := []v1.VolumeSource{
			{GCEPersistentDisk: &v1.GCEPersistentDiskVolumeSource{PDName: name, ReadOnly: readOnly}},
			{AWSElasticBlockStore: &v1.AWSElasticBlockStoreVolumeSource{VolumeID: name, ReadOnly: readOnly}},
			{ISCSI: &v1.ISCSIVolumeSource{IQN: name, ReadOnly: readOnly}},
			{RBD: &v1.RBDVolumeSource{RBDImage: name[:1], RBDPool: fmt.Sprint(r.IntN(2)), CephMonitors: monitors, ReadOnly: readOnly}},
			{EmptyDir: &v1.EmptyDirVolumeSource{}},
		}
		spec.Volumes = append(spec.Volumes, v1.Volume{VolumeSource: sources[r.IntN(len(sources))]})
	}
}

type filterPlugin interface {
	fwk.PreFilterPlugin
	fwk.FilterPlugin
}

func TestSameConflicts(t *testing.T) {
	h, _, _ := testHost(runtest.Entry(runtest.Version(t, "p", "", abi.Filter)))
	ports, disks := &nodeports.NodePorts{}, &volumerestrictions.VolumeRestrictions{}
	for _, c := range []struct {
		stock, ours filterPlugin
		fill        func(*rand.Rand, *v1.PodSpec)
	}{{ports, &quickPorts{ports, &h.cycles}, randomPorts}, {disks, &ownNamespace{disks, &h.cycles}, randomDisks}} {
		r, rejected := rand.New(rand.NewPCG(1, 2)), map[bool]int{}
		for range 5000 {
			pods := []*v1.Pod{{}, {}, {}}
			for _, pod := range pods {
				c.fill(r, &pod.Spec)
			}
			state, ni := framework.NewCycleState(), framework.NewNodeInfo(pods[1:]...)
			if _, status := c.stock.PreFilter(t.Context(), state, pods[0], nil); status.IsSkip() {
				continue
			}
			want, got := c.stock.Filter(t.Context(), state, pods[0], ni), c.ours.Filter(t.Context(), state, pods[0], ni)
			if rejected[want.IsRejected()]++; !cmp.Equal(want, got) {
				t.Fatalf("%s: want %v, got %v for %v", c.stock.Name(), want, got, pods)
			}
		}
		if min(rejected[true], rejected[false]) < 1000 {
			t.Errorf("%s: want both results often, got %v", c.stock.Name(), rejected)
		}
	}
}

// The pod doesn't count as large. kube-scheduler's plugin needs more than a quarter of an hour for this node.
func TestLongMonitor(t *testing.T) {
	with := func(n int, monitor string) *v1.Pod {
		v := v1.Volume{RBD: &v1.RBDVolumeSource{CephMonitors: []string{monitor}}}
		return &v1.Pod{Spec: v1.PodSpec{Volumes: slices.Repeat([]v1.Volume{v}, n)}}
	}
	h, _, _ := testHost(runtest.Entry(runtest.Version(t, "p", "", abi.Filter)))
	p, state := &ownNamespace{&volumerestrictions.VolumeRestrictions{}, &h.cycles}, framework.NewCycleState()
	pod, ni := with(1, strings.Repeat("m", 32<<20)), framework.NewNodeInfo(slices.Repeat([]*v1.Pod{with(20_000, "m")}, 100)...)
	p.PreFilter(t.Context(), state, pod, nil)
	if status := p.Filter(t.Context(), state, pod, ni); !status.IsSuccess() {
		t.Errorf("want no conflict, got %v", status)
	}
}

// The ports of a node aren't copied for each pod that is tried there.
func TestPortsOfOthers(t *testing.T) {
	used := fwk.HostPortInfo{}
	for i := range int32(30_000) {
		used.Add(fmt.Sprint("10.0.0.", i%9), "", 20_000+i)
	}
	if n := testing.AllocsPerRun(3, func() { portsTaken([]v1.ContainerPort{{HostPort: 80}}, used) }); n > 10 {
		t.Errorf("want few allocations, got %v", n)
	}
}
