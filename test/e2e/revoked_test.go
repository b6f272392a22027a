// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"fmt"
	"os"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/berth-scheduler/berth/test/lab"
)

func TestQueuedPatchesRevoked(t *testing.T) { revokeQueued(t, "patch", "preBind: patch") }

func TestQueuedBindingsRevoked(t *testing.T) { revokeQueued(t, "bind", "bind: bind") }

// revokeQueued has a policy release many pods at once, so that their requests wait. Then it loses the permission.
func revokeQueued(t *testing.T, action, config string) {
	const pods = 100
	g := openGallery(t, gallerySetup{Nodes: lab.Nodes("revoked-"+action, 1, cores("100")), Config: "clientConnection: {qps: 10, burst: 20}"})
	rights, err := os.ReadFile("../../config/patch-pods.yaml")
	g.check(err)
	g.apply(string(rights))
	module, spec := g.build("../test/conformance/guests/binder"), fmt.Sprintf(`{apiVersion: berth.dev/v1alpha1, kind: SchedulerPolicy, metadata: {name: binder},
		spec: {permissions: [{action: patch}, {action: bind}, {action: event}], config: {permit: gang, size: %d, %s}}}`, pods+1, config)
	g.put("binder", spec, module)
	g.active("binder", "1")
	var gang []*corev1.Pod
	for i := range pods {
		gang = append(gang, g.pod(fmt.Sprint("p", i), "1m", labels("gang", "g")))
	}
	g.check(cluster.CreatePods(g.ctx, gang))
	g.until("the pods to wait", func() bool { return g.waiting() == pods })
	g.create(g.pod("last", "1m", labels("gang", "g")))
	g.until("the first binding", func() bool { return g.placed("gang") > 0 })
	g.put("binder", strings.Replace(spec, "{action: "+action+"}, ", "", 1), module)
	g.until("all pods to be bound or to give their node back", func() bool { return g.waiting() == 0 })
	if n := g.placed("gang"); n > pods*9/10 {
		t.Errorf("want the waiting requests dropped, got %d of %d pods bound", n, pods)
	}
}
