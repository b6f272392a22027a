// SPDX-License-Identifier: Apache-2.0

package conformance

import (
	"fmt"
	"time"

	v1 "k8s.io/api/core/v1"
	resourceapi "k8s.io/api/resource/v1"
	schedulingapi "k8s.io/api/scheduling/v1beta1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	st "k8s.io/kubernetes/pkg/scheduler/testing"

	"github.com/berth-scheduler/berth/host/why"
)

// These are the changes of objects in testAnyMix.

// mixPods is how many pods exist at most.
const mixPods = 70

func (m *mix) steps(n int) {
	for range n {
		namespace, scheduler, priority := m.oneOf(mixNamespaces...), m.oneOf(profile, profile, profile, partial, partial, plain), m.random.Int32N(4)
		switch step := m.random.IntN(40); {
		case step < 2:
			m.changePolicy()
		case step < 9 && m.groups:
			m.newGroup(namespace, scheduler, priority)
		case step < 19:
			m.replace(m.newPod(namespace, m.anyName("x", 30), scheduler, priority).Obj())
		case step < 26:
			m.changeObject(namespace)
		case len(m.pods) > 0:
			m.changePod(m.pods[len(m.pods)-1-m.random.IntN(min(len(m.pods), 1+m.random.IntN(40)))]) // young ones are being tried
		}
		for ; len(m.pods) > mixPods; m.pods = m.pods[1:] {
			m.retire(m.pods[0])
		}
		time.Sleep(time.Duration(m.random.IntN(4000)) * time.Microsecond) // so that steps meet attempts at any stage
	}
}

func (m *mix) anyName(prefix string, of int) string { return fmt.Sprint(prefix, m.random.IntN(of)) }

func (m *mix) anyNode() string { return m.anyName("n", mixNodeNames) }

func (m *mix) newNode(name string) *v1.Node {
	n := node(name, m.oneOf("a", "b", "c"), 2+m.random.IntN(3))
	n.UID, n.ResourceVersion, n.Labels["open"], n.Spec.Unschedulable = types.UID(nextVersion()), nextVersion(), m.oneOf("yes", "yes", "no"), m.oneIn(10)
	if m.oneIn(8) {
		delete(n.Labels, v1.LabelTopologyZone)
	}
	return n
}

// newPod has the labels that the guests go by, and at most one special thing.
func (m *mix) newPod(namespace, name, scheduler string, priority int32) *st.PodWrapper {
	p := pod(name).UID(nextVersion()).ResourceVersion(nextVersion()).Namespace(namespace).SchedulerName(scheduler).Priority(priority).
		Req(cpus(m.oneOf(1, 1, 1, 2, 0))).Label("half", m.oneOf("x", "y")).Label("group", m.oneOf("g", "h")).Label("gang", m.oneOf("g", "h")).
		Label(m.oneOf("fail", "veto", "poison", "bad", "wait", "gated", "opens", "closes", "none", "none", "none", "none"), m.anyPoint().String()).
		Label("how", m.oneOf("panic", "error"))
	switch m.random.IntN(24) {
	case 0, 1:
		p.PVC(m.oneOf("bound", "free"))
	case 2:
		for range 9 { // more than 8 claims make a pod large
			p.PVC(m.oneOf("bound", "free"))
		}
	case 3, 4, 5:
		claiming(p.Obj(), m.anyName("claim", 4))
		if m.oneIn(4) {
			p.Spec.ResourceClaims = append(p.Spec.ResourceClaims, v1.PodResourceClaim{Name: "second", ResourceClaimName: new(m.anyName("claim", 4))})
		}
	case 6:
		p.Spec.Containers[0].Resources.Requests[v1.ResourceName(resourceapi.ResourceDeviceClassPrefix+"gpu")] = resource.MustParse("1")
	case 7:
		p.PodAntiAffinityExists("half", v1.LabelHostname, st.PodAntiAffinityWithRequiredReq)
	case 8:
		p.PodAffinityExists("half", v1.LabelTopologyZone, st.PodAffinityWithRequiredReq)
	case 9:
		p.SpreadConstraint(1, v1.LabelTopologyZone, v1.DoNotSchedule, st.MakeLabelSelector().Exists("half").Obj(), nil, nil, nil, nil)
	case 10:
		p.SchedulingGates([]string{"gate"})
	case 11:
		p.Node(m.anyNode())
	case 12:
		p.NominatedNodeName(m.anyNode())
	case 13:
		p.PreemptionPolicy(v1.PreemptNever)
	case 14, 15:
		p.Label("example.com/gang", m.oneOf("g", "h")).Annotation("example.com/gang-size", "2").Label("example.com/gang-size", "2")
	case 16:
		for i := range 300 {
			p.Label(fmt.Sprint("l", i), "x")
		}
	case 17:
		p.Spec.Containers[0].Ports = []v1.ContainerPort{{HostPort: 80, ContainerPort: 80, Protocol: v1.ProtocolTCP}}
	case 18:
		if !m.groups { // the API server may have the feature gate on
			p.PodGroupName("g")
		}
	case 19:
		p.Label("how", "loop").Label("fail", m.anyPoint().String())
	case 20, 21:
		p.Label("fail", m.oneOf(attemptPoints...).String()).Label("bad", "x")
	}
	return p
}

// newGroup changes a group before or after its pods come.
func (m *mix) newGroup(namespace, scheduler string, priority int32) {
	name, size := m.anyName("g", 6), 1+m.random.IntN(4)
	if m.oneIn(40) {
		size = 36 // a large group
	}
	g := st.MakePodGroup().Namespace(namespace).Name(name).UID(types.UID(nextVersion())).Priority(priority)
	if g.Obj().ResourceVersion = nextVersion(); m.oneIn(4) {
		g.BasicPolicy()
	} else if g.MinCount(int32(1 + m.random.IntN(size))); m.oneIn(3) {
		g.DisruptionModeAll()
	}
	if m.topology && m.oneIn(2) {
		g.TopologyKey(m.oneOf(v1.LabelTopologyZone, v1.LabelTopologyZone, v1.LabelHostname, "none"))
	}
	if groups := schedulingapi.SchemeGroupVersion.WithResource("podgroups"); m.oneIn(2) {
		m.change(groups, g.Obj(), m.oneIn(2))
	} else {
		defer m.change(groups, g.Obj(), m.oneIn(2))
	}
	if !m.oneIn(4) {
		for _, p := range m.pods {
			if p.Namespace == namespace && p.Spec.SchedulingGroup != nil && *p.Spec.SchedulingGroup.PodGroupName == name {
				m.drop(p)
			}
		}
	}
	for i := range size {
		p := m.newPod(namespace, m.oneOf(fmt.Sprint(name, "-", i), m.anyName("x", 30)), scheduler, priority).PodGroupName(name)
		if m.oneIn(25) {
			p.SchedulerName(m.oneOf(profile, partial, plain, "other"))
		}
		m.replace(p.Obj())
	}
}

func (m *mix) changeObject(namespace string) {
	core := v1.SchemeGroupVersion
	switch m.random.IntN(7) {
	case 0:
		n := &v1.Namespace{ObjectMeta: stored("", namespace)}
		n.Labels = map[string]string{"tier": m.oneOf("x", "x", "y")}
		m.change(core.WithResource("namespaces"), n, m.oneIn(2))
	case 1, 2:
		m.change(core.WithResource("nodes"), m.newNode(m.anyName("n", mixNodes)), m.oneIn(2))
	case 3:
		claim := &v1.PersistentVolumeClaim{ObjectMeta: stored(namespace, "free"), Spec: v1.PersistentVolumeClaimSpec{StorageClassName: new("local")}}
		m.change(core.WithResource("persistentvolumeclaims"), claim, false)
	default:
		claim := st.MakeResourceClaim().Request("gpu").Obj()
		claim.ObjectMeta = stored(namespace, m.anyName("claim", 4))
		m.change(resourceapi.SchemeGroupVersion.WithResource("resourceclaims"), claim, false)
	}
}

// change creates an object, updates it in place, replaces it or deletes it.
func (m *mix) change(kind schema.GroupVersionResource, o apiObject, inPlace bool) {
	all, again := m.Client.Tracker(), !m.oneIn(3)
	if inPlace && all.Update(kind, o, o.GetNamespace()) == nil {
		return
	}
	if missing := all.Delete(kind, o.GetNamespace(), o.GetName()) != nil; missing || again {
		_ = all.Add(o) // the scheduler may have been quicker
	}
}

func (m *mix) replace(p *v1.Pod) {
	m.drop(p)
	m.Create(p)
	m.pods = append(m.pods, p)
}

// changePod ignores errors, because the pod may be gone or have a node.
func (m *mix) changePod(p *v1.Pod) {
	switch pods := m.Client.CoreV1().Pods(p.Namespace); m.random.IntN(9) {
	case 0, 1, 2:
		m.drop(p)
	case 3:
		_ = pods.Bind(m.ctx, &v1.Binding{Namespace: p.Namespace, Name: p.Name, Target: v1.ObjectReference{Name: "n0"}}, metav1.CreateOptions{})
	default:
		patch := m.oneOf(
			`{"metadata": {"labels": {"half": "x"}}}`,
			`{"metadata": {"labels": {"half": "y", "gated": null}}}`,
			`{"metadata": {"deletionTimestamp": "2020-01-01T00:00:00Z"}}`,
			`{"spec": {"schedulingGates": null}}`,
			`{"status": {"nominatedNodeName": "n1"}}`,
		)
		_, _ = pods.Patch(m.ctx, p.Name, types.MergePatchType, []byte(patch), metav1.PatchOptions{})
	}
}

// retire explains a pod, and deletes it unless it has been replaced.
func (m *mix) retire(p *v1.Pod) {
	if attempts := m.record.Attempts(p.Namespace + "/" + p.Name); len(attempts) > 0 && why.OfRecord(time.Now(), attempts).Text() == "" {
		m.Errorf("pod %s: want its attempts explained, got nothing", p.Name)
	}
	if now, err := m.Client.CoreV1().Pods(p.Namespace).Get(m.ctx, p.Name, metav1.GetOptions{}); err == nil && now.UID == p.UID {
		m.drop(p)
	}
}
