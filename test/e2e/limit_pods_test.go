// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	resourceapi "k8s.io/api/resource/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
)

const (
	nodeEntries   = "entries in nodeSelector and node affinity"
	volumeEntries = "volumes, projected sources and RBD monitors"
)

// podLimits are those of the chart. add gives a pod one more entry.
var podLimits = map[string]struct {
	most, first int // first are those that a pod has in addition
	add         func(p *corev1.Pod, name string)
}{
	"labels": {most: 64, add: func(p *corev1.Pod, name string) { metav1.SetMetaDataLabel(&p.ObjectMeta, name, "") }},
	"containers and init containers": {most: 64, first: 1, add: func(p *corev1.Pod, name string) {
		p.Spec.InitContainers = append(p.Spec.InitContainers, corev1.Container{Name: name, Image: "x"})
	}},
	"resource requests": {most: 256, add: func(p *corev1.Pod, name string) { // the API server makes requests of limits
		p.Spec.Containers[0].Resources.Limits[corev1.ResourceName("example.com/"+name)] = resource.MustParse("1")
	}},
	"ports": {most: 256, add: func(p *corev1.Pod, _ string) {
		c := &p.Spec.Containers[0]
		c.Ports = append(c.Ports, corev1.ContainerPort{ContainerPort: int32(len(c.Ports) + 1)})
	}},
	"host ports": {most: 8, add: func(p *corev1.Pod, _ string) {
		c := &p.Spec.Containers[0]
		c.Ports = append(c.Ports, corev1.ContainerPort{ContainerPort: 1, HostPort: int32(len(c.Ports) + 1)})
	}},
	volumeEntries: {most: 128, first: 5, add: func(p *corev1.Pod, name string) {
		if p.Spec.Volumes == nil {
			p.Spec.Volumes = []corev1.Volume{{Name: "rbd", RBD: &corev1.RBDVolumeSource{RBDImage: "i", CephMonitors: []string{"a", "b"}}}}
			p.Spec.Volumes = append(p.Spec.Volumes, corev1.Volume{Name: "projected", Projected: &corev1.ProjectedVolumeSource{Sources: []corev1.VolumeProjection{{}}}})
		}
		p.Spec.Volumes = append(p.Spec.Volumes, corev1.Volume{Name: name})
	}},
	"resource claims": {most: 64, add: func(p *corev1.Pod, name string) {
		p.Spec.ResourceClaims = append(p.Spec.ResourceClaims, corev1.PodResourceClaim{Name: name, ResourceClaimName: &name})
	}},
	"tolerations": {most: 128, add: func(p *corev1.Pod, _ string) { // of all taints, so that the API server adds none
		p.Spec.Tolerations = append(p.Spec.Tolerations, corev1.Toleration{Operator: corev1.TolerationOpExists})
	}},
	nodeEntries: {most: 1024, first: 7, add: func(p *corev1.Pod, name string) {
		if p.Spec.Affinity == nil {
			byName := corev1.NodeSelectorTerm{MatchFields: []corev1.NodeSelectorRequirement{{Key: "metadata.name", Operator: corev1.NodeSelectorOpIn, Values: []string{"n"}}}}
			byLabel := corev1.NodeSelectorTerm{MatchExpressions: []corev1.NodeSelectorRequirement{{Key: "k", Operator: corev1.NodeSelectorOpIn}}}
			p.Spec.NodeSelector, p.Spec.Affinity = map[string]string{"k": ""}, &corev1.Affinity{NodeAffinity: &corev1.NodeAffinity{
				RequiredDuringSchedulingIgnoredDuringExecution:  &corev1.NodeSelector{NodeSelectorTerms: []corev1.NodeSelectorTerm{byName, {}}},
				PreferredDuringSchedulingIgnoredDuringExecution: []corev1.PreferredSchedulingTerm{{Weight: 1, Preference: byLabel}},
			}}
		}
		in := &p.Spec.Affinity.NodeAffinity.PreferredDuringSchedulingIgnoredDuringExecution[0].Preference.MatchExpressions[0]
		in.Values = append(in.Values, name)
	}},
	"entries in the selectors of pod affinity terms and spread constraints": {most: 256, first: 5, add: func(p *corev1.Pod, name string) {
		if p.Spec.Affinity == nil {
			one := &metav1.LabelSelector{MatchLabels: map[string]string{"k": ""}}
			term := corev1.PodAffinityTerm{TopologyKey: "k", LabelSelector: one, NamespaceSelector: one, Namespaces: []string{"n"}}
			p.Spec.Affinity = &corev1.Affinity{PodAntiAffinity: &corev1.PodAntiAffinity{PreferredDuringSchedulingIgnoredDuringExecution: []corev1.WeightedPodAffinityTerm{{Weight: 1, PodAffinityTerm: term}}}}
			p.Spec.TopologySpreadConstraints = []corev1.TopologySpreadConstraint{{
				MaxSkew: 1, TopologyKey: "k", WhenUnsatisfiable: corev1.DoNotSchedule, MatchLabelKeys: []string{"other"},
				LabelSelector: &metav1.LabelSelector{MatchExpressions: []metav1.LabelSelectorRequirement{{Key: "k", Operator: metav1.LabelSelectorOpIn}}},
			}}
		}
		in := &p.Spec.TopologySpreadConstraints[0].LabelSelector.MatchExpressions[0]
		in.Values = append(in.Values, name)
	}},
	"pod affinity terms and spread constraints": {most: 32, add: func(p *corev1.Pod, name string) {
		term := corev1.PodAffinityTerm{TopologyKey: name}
		switch a := p.Spec.Affinity; {
		case a == nil:
			p.Spec.Affinity = &corev1.Affinity{PodAffinity: &corev1.PodAffinity{RequiredDuringSchedulingIgnoredDuringExecution: []corev1.PodAffinityTerm{term}}}
		case a.PodAntiAffinity == nil:
			a.PodAntiAffinity = &corev1.PodAntiAffinity{PreferredDuringSchedulingIgnoredDuringExecution: []corev1.WeightedPodAffinityTerm{{Weight: 1, PodAffinityTerm: term}}}
		default:
			p.Spec.TopologySpreadConstraints = append(p.Spec.TopologySpreadConstraints, corev1.TopologySpreadConstraint{MaxSkew: 1, TopologyKey: name, WhenUnsatisfiable: corev1.DoNotSchedule})
		}
	}},
}

// A namespace with the label takes pods up to each limit. Pods that were too large before can still be changed.
func TestLimitPods(t *testing.T) {
	w := newWorld(t)
	w.install(map[string]any{"limitPods": map[string]any{"enabled": true}})
	pods := cluster.Client.CoreV1().Pods(w.name)
	create := func(name, kind string, over int, dryRun ...string) error {
		p := &corev1.Pod{Name: name, Spec: corev1.PodSpec{
			SchedulerName: w.name, AutomountServiceAccountToken: new(false), SchedulingGates: []corev1.PodSchedulingGate{{Name: "changeable"}},
			Containers: []corev1.Container{{Name: "main", Image: "x", Resources: corev1.ResourceRequirements{Limits: corev1.ResourceList{}}}},
		}}
		for limit, i := podLimits[kind], 0; limit.first+i < limit.most+over; i++ {
			limit.add(p, fmt.Sprint("x", i))
		}
		_, err := pods.Create(w.ctx, p, metav1.CreateOptions{DryRun: dryRun})
		return err
	}
	limited := func(is bool) {
		w.labelNamespace("berth.dev/limit-pods", fmt.Sprint(is))
		w.until("the label to count", func() bool { return (create("new", "labels", 1, metav1.DryRunAll) != nil) == is })
	}
	w.check(create("labels", "labels", 1))
	w.check(create("volumes", volumeEntries, 1))
	w.check(create("tolerations", "tolerations", 1))
	w.check(create("nodes", nodeEntries, 1))
	w.check(w.requesting("small", "memory", "1"))
	w.check(w.requesting("huge", "memory", "2P"))
	w.check(w.serving("old", "192.0.2.1"))
	placed := func(s *corev1.PodSpec) { s.NodeName = "none" } // a pending pod has no grace period
	w.check(errors.Join(w.ending("quick", 30, placed), w.ending("slow", 3600, placed)))
	limited(true)
	w.wantGraceLimited()
	w.wantOrphanDeletable()
	w.wantServicesLimited()
	w.wantAmountsLimited()
	w.wantSelectorsLimited()
	tenant := w.tenant("system:aggregate-to-edit")
	w.wantClaimsProtected(tenant)
	w.wantVolumeClaimsProtected(tenant)
	w.wantOwnersProtected(tenant)
	w.wantVolumesLimited()
	named := w.pod("new", "a")
	named.Spec.NodeName = "any"
	if _, err := pods.Create(w.ctx, named, metav1.CreateOptions{}); err == nil || !strings.Contains(err.Error(), "without spec.nodeName") {
		t.Errorf("want a pod that names its node refused, got %v", err)
	}
	for kind, limit := range podLimits {
		w.check(create("new", kind, 0, metav1.DryRunAll))
		want := fmt.Sprintf("want at most %d %s, got %d", limit.most, kind, limit.most+1)
		if err := create("new", kind, 1, metav1.DryRunAll); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("want %q, got %v", want, err)
		}
	}
	for _, c := range []struct {
		pod, path, value string
		allowed          bool
	}{
		{"labels", "/metadata/labels/x0", `"new"`, true},
		{"labels", "/metadata/labels/another", `""`, false},
		{"huge", "/metadata/labels", `{"a":""}`, true},
		{"volumes", "/metadata/labels", `{"a":""}`, true},
		{"tolerations", "/metadata/labels", `{"a":""}`, true},
		{"tolerations", "/spec/tolerations/-", `{"key":"a"}`, false},
		{"nodes", "/metadata/labels", `{"a":""}`, true},
		{"nodes", "/spec/nodeSelector/another", `""`, false},
		{"nodes", "/spec/affinity/nodeAffinity/preferredDuringSchedulingIgnoredDuringExecution/-", `{"weight":1}`, false},
	} {
		_, err := pods.Patch(w.ctx, c.pod, types.JSONPatchType, fmt.Appendf(nil, `[{"op":"add","path":%q,"value":%s}]`, c.path, c.value), metav1.PatchOptions{})
		if (err == nil) != c.allowed || err != nil && !strings.Contains(err.Error(), "want at most") {
			t.Errorf("%s of the pod with many %s: want it allowed %t, got %v", c.path, c.pod, c.allowed, err)
		}
	}
	limited(false)
}

func (w *world) requesting(name string, what corev1.ResourceName, amount string, dryRun ...string) error {
	p := w.pod(name, "a")
	p.Spec.Containers[0].Resources.Requests[what] = resource.MustParse(amount)
	_, err := cluster.Client.CoreV1().Pods(w.name).Create(w.ctx, p, metav1.CreateOptions{DryRun: dryRun})
	return err
}

// wantAmountsLimited tries each amount with a new pod, and by resizing the pod "small".
func (w *world) wantAmountsLimited() {
	for _, c := range []struct {
		what    corev1.ResourceName
		amount  string
		allowed bool
	}{{"cpu", "1M", true}, {"cpu", "1001k", false}, {"memory", "1e15", true}, {"memory", "1Pi", false}, {"memory", "1E+9999", false}} {
		patch := fmt.Appendf(nil, `[{"op":"add","path":"/spec/containers/0/resources/requests/%s","value":%q}]`, c.what, c.amount)
		_, resized := cluster.Client.CoreV1().Pods(w.name).Patch(w.ctx, "small", types.JSONPatchType, patch, metav1.PatchOptions{}, "resize")
		for _, err := range []error{w.requesting("new", c.what, c.amount, metav1.DryRunAll), resized} {
			if (err == nil) != c.allowed || err != nil && !strings.Contains(err.Error(), "want requests of at most") {
				w.t.Errorf("%s of %s: want it allowed %t, got %v", c.amount, c.what, c.allowed, err)
			}
		}
	}
}

// ending creates a pod with a grace period.
func (w *world) ending(name string, seconds int64, change func(*corev1.PodSpec), dryRun ...string) error {
	p := w.pod(name, "a")
	p.Spec.TerminationGracePeriodSeconds = &seconds
	change(&p.Spec)
	_, err := cluster.Client.CoreV1().Pods(w.name).Create(w.ctx, p, metav1.CreateOptions{DryRun: dryRun})
	return err
}

// wantGraceLimited tries each place that can name a grace period. The pods "quick" and "slow" are older than the limit.
func (w *world) wantGraceLimited() {
	pods, dry, same := cluster.Client.CoreV1().Pods(w.name), []string{metav1.DryRunAll}, func(*corev1.PodSpec) {}
	evict := func(name string, seconds *int64) error {
		return pods.EvictV1(w.ctx, &policyv1.Eviction{Name: name, DeleteOptions: &metav1.DeleteOptions{DryRun: dry, GracePeriodSeconds: seconds}})
	}
	w.until("the policy for deletions", func() bool { return evict("quick", new(int64(601))) != nil })
	for seconds, want := range map[int64]string{600: "<nil>", 601: "want a grace period of at most 600 seconds, got 601"} {
		probe := &corev1.Probe{Exec: &corev1.ExecAction{Command: []string{"x"}}, TerminationGracePeriodSeconds: &seconds}
		sidecar := corev1.Container{Name: "side", Image: "x", RestartPolicy: new(corev1.ContainerRestartPolicyAlways), StartupProbe: probe}
		o := metav1.DeleteOptions{DryRun: dry, GracePeriodSeconds: &seconds}
		for how, err := range map[string]error{
			"pod":            w.ending("new", seconds, same, dry...),
			"liveness probe": w.ending("new", 1, func(s *corev1.PodSpec) { s.Containers[0].LivenessProbe = probe }, dry...),
			"startup probe":  w.ending("new", 1, func(s *corev1.PodSpec) { s.InitContainers = []corev1.Container{sidecar} }, dry...),
			"deletion":       pods.Delete(w.ctx, "quick", o),
			"collection":     pods.DeleteCollection(w.ctx, o, metav1.ListOptions{FieldSelector: "metadata.name=quick"}),
			"eviction":       evict("quick", &seconds),
		} {
			if !strings.Contains(fmt.Sprint(err), want) {
				w.t.Errorf("%s with %d seconds: want %s, got %v", how, seconds, want, err)
			}
		}
	}
	w.check(errors.Join(evict("slow", nil), pods.Delete(w.ctx, "slow", metav1.DeleteOptions{})))
}

// wantOrphanDeletable deletes a pod whose namespace was removed by force. The API server can't look at that namespace's labels.
func (w *world) wantOrphanDeletable() {
	orphan, namespaces := w.pod("orphan", "a"), cluster.Client.CoreV1().Namespaces()
	orphan.Namespace = w.name + "-removed"
	w.apply("{apiVersion: v1, kind: Namespace, metadata: {name: " + orphan.Namespace + "}}")
	pods := cluster.Client.CoreV1().Pods(orphan.Namespace)
	_, err := pods.Create(w.ctx, orphan, metav1.CreateOptions{})
	w.check(errors.Join(err, namespaces.Delete(w.ctx, orphan.Namespace, metav1.DeleteOptions{})))
	n, err := namespaces.Get(w.ctx, orphan.Namespace, metav1.GetOptions{})
	w.check(err)
	n.Spec.Finalizers = nil
	_, err = namespaces.Finalize(w.ctx, n, metav1.UpdateOptions{})
	w.check(err)
	w.until("admission to miss the namespace", func() bool {
		_, err := pods.Create(w.ctx, orphan, metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
		return apierrors.IsNotFound(err)
	})
	w.check(pods.Delete(w.ctx, orphan.Name, metav1.DeleteOptions{}))
}

// selecting tries a claim, and a template that spreads the same selectors over requests and alternatives.
func (w *world) selecting(times int, expression string) []error {
	selectors := slices.Repeat([]resourceapi.DeviceSelector{{CEL: &resourceapi.CELDeviceSelector{Expression: expression}}}, times)
	name, dry := metav1.ObjectMeta{Name: "c"}, metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}}
	claim, template := &resourceapi.ResourceClaim{ObjectMeta: name}, &resourceapi.ResourceClaimTemplate{ObjectMeta: name}
	claim.Spec.Devices.Requests = []resourceapi.DeviceRequest{{Name: "r", Exactly: &resourceapi.ExactDeviceRequest{DeviceClassName: "gpu", Selectors: selectors}}}
	template.Spec.Spec.Devices.Requests = []resourceapi.DeviceRequest{
		{Name: "q", Exactly: &resourceapi.ExactDeviceRequest{DeviceClassName: "gpu", Selectors: selectors[:times/3]}},
		{Name: "r", FirstAvailable: []resourceapi.DeviceSubRequest{
			{Name: "a", DeviceClassName: "gpu", Selectors: selectors[times/3 : times/2]}, {Name: "b", DeviceClassName: "gpu", Selectors: selectors[times/2:]},
		}},
	}
	_, ofClaim := cluster.Client.ResourceV1().ResourceClaims(w.name).Create(w.ctx, claim, dry)
	_, ofTemplate := cluster.Client.ResourceV1().ResourceClaimTemplates(w.name).Create(w.ctx, template, dry)
	return []error{ofClaim, ofTemplate}
}

func (w *world) wantSelectorsLimited() {
	w.until("the policy for claims", func() bool { return w.selecting(9, "true")[0] != nil })
	_, err := cluster.Client.ResourceV1().ResourceClaims(w.name).Create(w.ctx, &resourceapi.ResourceClaim{Name: "no-requests"}, metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
	w.check(err)
	const odd = "in ASCII without"
	for _, c := range []struct {
		times            int
		expression, want string
	}{
		{0, "", ""},
		{1, `device.attributes["example.com"].name.lowerAscii().matches('^a(100|30)') && device.driver != "x(y)"`, ""},
		{1, `device.capacity["example.com"].memory.compareTo(quantity("40Gi")) >= 0`, ""},
		{8, fmt.Sprintf("%1024t", true), ""},
		{9, "true", "at most 8 device selectors, got 9"},
		{1, fmt.Sprintf("%1025t", true), "at most 1024 characters"},
		{1, strings.Repeat("1 in [1] && ", 24) + "true", ""},
		{1, strings.Repeat("1 in [1] && ", 25) + "true", "24 opening brackets"},
		{1, strings.Repeat("true ? true : ", 3) + `device.attributes[?"a"].?b.hasValue() && "a".matches("(?i)c")`, ""},
		{1, strings.Repeat("1==1?true:", 4) + "true", "at most 3 question marks"},
		{1, "cel.bind\n(a, true, a)", "got bind"},
		{1, `"'".findAll("'") == []`, "got findAll"},
		{1, `"a".matches("a{1000}")`, odd},
		{1, `"a".matches("a\x7b1000}")`, odd},
		{1, `"a".matches("(?i)[a-ä]")`, odd},
		{1, "[1].all //\n(a, true)", odd},
		{1, `"""a"b""".findAll("a") == []`, odd},
		{1, `'''a'b'''.findAll('a') == []`, odd},
	} {
		for _, err := range w.selecting(c.times, c.expression) {
			if (err == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(err), c.want) {
				w.t.Errorf("%.50q: want the error %q, got %v", c.expression, c.want, err)
			}
		}
	}
}

// wantClaimsProtected has a tenant with the rights of the role edit change claims. The administrator stands for the scheduler.
func (w *world) wantClaimsProtected(tenant kubernetes.Interface) {
	create := func(client kubernetes.Interface, name string, extended bool) error {
		c := &resourceapi.ResourceClaim{Name: name, Finalizers: []string{resourceapi.Finalizer}}
		c.OwnerReferences = []metav1.OwnerReference{{APIVersion: "v1", Kind: "Pod", Name: "owner", UID: "owner", Controller: new(true)}, {APIVersion: "v1", Kind: "Pod", Name: "other", UID: "other"}}
		if extended {
			c.Annotations = map[string]string{resourceapi.ExtendedResourceClaimAnnotation: "true"}
		}
		_, err := client.ResourceV1().ResourceClaims(w.name).Create(w.ctx, c, metav1.CreateOptions{})
		return err
	}
	reserve := func(claim, pod string) error {
		status := fmt.Appendf(nil, `{"status":{"allocation":{},"reservedFor":[{"resource":"pods","name":%[1]q,"uid":%[1]q}]}}`, pod)
		_, err := cluster.Client.ResourceV1().ResourceClaims(w.name).Patch(w.ctx, claim, types.StrategicMergePatchType, status, metav1.PatchOptions{}, "status")
		return err
	}
	w.check(errors.Join(create(cluster.Client, "free", false), create(cluster.Client, "own", false), create(cluster.Client, "extended", true)))
	w.check(errors.Join(reserve("own", "owner"), reserve("own", "other"), reserve("extended", "owner")))
	patch := func(client kubernetes.Interface, claim, metadata string) error {
		_, err := client.ResourceV1().ResourceClaims(w.name).Patch(w.ctx, claim, types.MergePatchType, []byte(`{"metadata":{`+metadata+`}}`), metav1.PatchOptions{DryRun: []string{metav1.DryRunAll}})
		return err
	}
	const unprotect, disown, keep, leave = `"finalizers":null`, `"ownerReferences":null`, "to keep the finalizer", "leave these to the scheduler"
	w.until("the policy for updates of claims", func() bool { return strings.Contains(fmt.Sprint(patch(tenant, "own", unprotect)), keep) })
	for _, c := range []struct{ claim, change, tenant, scheduler string }{
		{"free", unprotect, "", ""},
		{"own", unprotect, keep, keep},
		{"extended", unprotect, keep, ""},
		{"own", `"labels":{"a":""}`, "", ""},
		{"extended", `"labels":{"a":""}`, "", ""},
		{"own", disown, "", ""},
		{"extended", disown, leave, ""},
		{"extended", `"annotations":null`, leave, ""},
		{"free", `"annotations":{"` + resourceapi.ExtendedResourceClaimAnnotation + `":"true"}`, leave, ""},
	} {
		for client, want := range map[kubernetes.Interface]string{tenant: c.tenant, cluster.Client: c.scheduler} {
			if err := patch(client, c.claim, c.change); (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
				w.t.Errorf("claim %s, %s: want the error %q, got %v", c.claim, c.change, want, err)
			}
		}
	}
	w.check(create(tenant, "ordinary", false))
	template := &resourceapi.ResourceClaimTemplate{Name: "forged"}
	template.Spec.Annotations = map[string]string{resourceapi.ExtendedResourceClaimAnnotation: "true"}
	_, ofTemplate := tenant.ResourceV1().ResourceClaimTemplates(w.name).Create(w.ctx, template, metav1.CreateOptions{})
	for want, err := range map[string]error{
		leave: create(tenant, "forged", true), "used only by its owner": reserve("extended", "other"), "want a template without": ofTemplate,
	} {
		if !strings.Contains(fmt.Sprint(err), want) {
			w.t.Errorf("want the error %q, got %v", want, err)
		}
	}
}

func (w *world) wantVolumesLimited() {
	const inline = "use a PersistentVolumeClaim"
	claim := func(length int) corev1.VolumeSource {
		return corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: strings.Repeat("x", length)}}
	}
	for _, c := range []struct {
		source corev1.VolumeSource
		want   string
	}{
		{claim(253), ""},
		{claim(254), "at most 253 characters"},
		{corev1.VolumeSource{AWSElasticBlockStore: &corev1.AWSElasticBlockStoreVolumeSource{VolumeID: "d"}}, inline},
		{corev1.VolumeSource{AzureDisk: &corev1.AzureDiskVolumeSource{DiskName: "d", DataDiskURI: "https://d"}}, inline},
		{corev1.VolumeSource{Cinder: &corev1.CinderVolumeSource{VolumeID: "d"}}, inline},
		{corev1.VolumeSource{GCEPersistentDisk: &corev1.GCEPersistentDiskVolumeSource{PDName: "d"}}, inline},
		{corev1.VolumeSource{PortworxVolume: &corev1.PortworxVolumeSource{VolumeID: "d"}}, inline},
	} {
		p := w.pod("new", "a")
		p.Spec.Volumes = []corev1.Volume{{Name: "v", VolumeSource: c.source}}
		_, err := cluster.Client.CoreV1().Pods(w.name).Create(w.ctx, p, metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
		if (err == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(err), c.want) {
			w.t.Errorf("%v: want the error %q, got %v", c.source, c.want, err)
		}
	}
}

// serving creates a Service with some external IPs.
func (w *world) serving(name string, ips ...string) error {
	s := &corev1.Service{Name: name, Spec: corev1.ServiceSpec{ExternalIPs: ips, Ports: []corev1.ServicePort{{Port: 80}}}}
	options := metav1.CreateOptions{}
	if name == "new" {
		options.DryRun = []string{metav1.DryRunAll}
	}
	_, err := cluster.Client.CoreV1().Services(w.name).Create(w.ctx, s, options)
	return err
}

// The Service "old" may keep its external IP, but can't take another address or port.
func (w *world) wantServicesLimited() {
	refused := func(err error) bool { return err != nil && strings.Contains(err.Error(), "without spec.externalIPs") }
	w.until("the policy for Services", func() bool { return refused(w.serving("new", "192.0.2.2")) })
	w.check(w.serving("new"))
	for patch, want := range map[string]bool{
		`{"metadata":{"labels":{"a":""}}}`:       false,
		`{"spec":{"externalIPs":null}}`:          false,
		`{"spec":{"externalIPs":["192.0.2.2"]}}`: true,
		`{"spec":{"ports":[{"port":10259}]}}`:    true,
	} {
		_, err := cluster.Client.CoreV1().Services(w.name).Patch(w.ctx, "old", types.MergePatchType, []byte(patch), metav1.PatchOptions{DryRun: []string{metav1.DryRunAll}})
		if refused(err) != want || !want && err != nil {
			w.t.Errorf("%s: want it refused: %t, got %v", patch, want, err)
		}
	}
}

// wantVolumeClaimsProtected has a tenant and the accounts of Kubernetes' controllers change claims.
func (w *world) wantVolumeClaimsProtected(tenant kubernetes.Interface) {
	const class, completed = corev1.BetaStorageClassAnnotation, "pv.kubernetes.io/bind-completed"
	create := func(client kubernetes.Interface, name string, annotations map[string]string, dryRun ...string) error {
		c := &corev1.PersistentVolumeClaim{Name: name, Annotations: annotations, Finalizers: []string{"kubernetes.io/pvc-protection"}}
		c.Spec.AccessModes, c.Spec.Resources.Requests = []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce}, corev1.ResourceList{"storage": resource.MustParse("1")}
		_, err := client.CoreV1().PersistentVolumeClaims(w.name).Create(w.ctx, c, metav1.CreateOptions{DryRun: dryRun})
		return err
	}
	w.until("the policy for volume claims", func() bool {
		return strings.Contains(fmt.Sprint(create(tenant, "new", map[string]string{completed: ""}, metav1.DryRunAll)), completed)
	})
	w.check(errors.Join(create(tenant, "pending", nil), create(tenant, "old-style", map[string]string{class: "fast"}), create(cluster.Client, "bound", map[string]string{completed: "yes"})))
	const controller = "system:serviceaccount:kube-system:"
	binder, protector := w.as(controller+"persistent-volume-binder"), w.as(controller+"pvc-protection-controller")
	unprotect := func(c *corev1.PersistentVolumeClaim) { c.Finalizers = nil }
	annotate := func(key string) func(*corev1.PersistentVolumeClaim) {
		return func(c *corev1.PersistentVolumeClaim) { metav1.SetMetaDataAnnotation(&c.ObjectMeta, key, "") }
	}
	for i, c := range []struct {
		client kubernetes.Interface
		claim  string
		change func(*corev1.PersistentVolumeClaim)
		want   string
	}{
		{tenant, "bound", annotate("any"), "<nil>"},
		{tenant, "bound", unprotect, "to keep the finalizer"},
		{protector, "bound", unprotect, "<nil>"},
		{tenant, "bound", annotate(class), "no empty annotation"},
		{tenant, "pending", annotate(completed), "Kubernetes sets it"},
		{w.as(controller + "statefulset-controller"), "pending", annotate(completed), "Kubernetes sets it"}, // it copies users' annotations
		{binder, "pending", annotate(completed), "<nil>"},
	} {
		claim, err := cluster.Client.CoreV1().PersistentVolumeClaims(w.name).Get(w.ctx, c.claim, metav1.GetOptions{})
		w.check(err)
		c.change(claim)
		_, err = c.client.CoreV1().PersistentVolumeClaims(w.name).Update(w.ctx, claim, metav1.UpdateOptions{DryRun: []string{metav1.DryRunAll}})
		if !strings.Contains(fmt.Sprint(err), c.want) {
			w.t.Errorf("change %d of a volume claim: want %s, got %v", i, c.want, err)
		}
	}
}

// wantOwnersProtected changes the owners of volume claims. Only a name with a hyphen can belong to an ephemeral volume.
func (w *world) wantOwnersProtected(tenant kubernetes.Interface) {
	type owners = []metav1.OwnerReference
	pod := metav1.OwnerReference{APIVersion: "v1", Kind: "Pod", Name: "web-0", UID: "pod", Controller: new(true)}
	set := metav1.OwnerReference{APIVersion: "apps/v1", Kind: "StatefulSet", Name: "web", UID: "set", Controller: new(true)}
	other := metav1.OwnerReference{APIVersion: "v1", Kind: "ConfigMap", Name: "other", UID: "other"}
	forged, demoted := set, pod
	forged.UID, demoted.Controller = pod.UID, nil
	const controller, allowed, keep, alone = "system:serviceaccount:kube-system:", "<nil>", "to keep its controller", "no other ownerReferences"
	sets, collector := w.as(controller+"statefulset-controller"), w.as(controller+"generic-garbage-collector")
	for what, c := range map[string]struct {
		client   kubernetes.Interface
		claim    string
		from, to owners // the claim is new if from is nil
		want     string
	}{
		"an ephemeral claim":          {w.as(controller + "ephemeral-volume-controller"), "web-0-v", nil, owners{pod}, allowed},
		"its pod removed":             {tenant, "web-0-v", owners{pod}, nil, keep},
		"its pod demoted":             {tenant, "web-0-v", owners{pod}, owners{demoted}, keep},
		"its pod replaced":            {tenant, "web-0-v", owners{pod}, owners{set}, keep},
		"a forged controller removed": {tenant, "web-0-v", owners{forged}, nil, keep},
		"another owner added":         {tenant, "web-0-v", owners{pod}, owners{pod, other}, alone},
		"two owners at once":          {tenant, "web-0-v", nil, owners{forged, other}, alone},
		"two owners in a template":    {sets, "web-0-v-web-0", nil, owners{forged, other}, alone},
		"its pod removed by a set":    {sets, "web-0-v-web-0", owners{pod}, nil, keep},
		"orphaned":                    {collector, "web-0-v", owners{pod}, nil, allowed},
		"a set scaled down":           {sets, "data-web-0", owners{other, set}, owners{other, pod}, allowed},
		"a set scaled up":             {sets, "data-web-0", owners{pod}, nil, allowed},
		"adopted":                     {tenant, "db-1", owners{other}, owners{set}, allowed},
		"the same UID":                {tenant, "db-1", owners{forged}, owners{pod}, allowed},
		"two owners unchanged":        {tenant, "db-1", owners{set, other}, owners{set, other}, allowed},
		"no controller":               {tenant, "db-1", owners{other}, owners{other, demoted}, allowed},
		"no hyphen":                   {tenant, "db", owners{pod}, owners{set, other}, allowed},
	} {
		claim := &corev1.PersistentVolumeClaim{Name: c.claim, OwnerReferences: c.to}
		claim.Spec.AccessModes, claim.Spec.Resources.Requests = []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce}, corev1.ResourceList{"storage": resource.MustParse("1")}
		claims, dry := c.client.CoreV1().PersistentVolumeClaims(w.name), []string{metav1.DryRunAll}
		var err error
		if c.from == nil {
			_, err = claims.Create(w.ctx, claim, metav1.CreateOptions{DryRun: dry})
		} else {
			claim.Name, claim.OwnerReferences = claim.Name+fmt.Sprintf("%x", what), c.from // a claim for each case
			claim, err = cluster.Client.CoreV1().PersistentVolumeClaims(w.name).Create(w.ctx, claim, metav1.CreateOptions{})
			w.check(err)
			claim.OwnerReferences = c.to
			_, err = claims.Update(w.ctx, claim, metav1.UpdateOptions{DryRun: dry})
		}
		if !strings.Contains(fmt.Sprint(err), c.want) {
			w.t.Errorf("owners of a volume claim, %s: want %s, got %v", what, c.want, err)
		}
	}
}
