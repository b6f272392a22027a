// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"fmt"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/berth-scheduler/berth/test/lab"
)

// The API server accepts these selectors. kube-scheduler would try no other pod for longer than the test waits.
func TestSlowSelectors(t *testing.T) {
	g := openGallery(t, gallerySetup{Nodes: lab.Nodes("selectors", 1, cores("4"))})
	g.load("gang", nil)
	g.apply(`{apiVersion: resource.k8s.io/v1, kind: DeviceClass, metadata: {name: selectors}, spec: {selectors: [{cel: {expression: device.driver == "selectors.test"}}]}}`)
	g.apply(`{apiVersion: resource.k8s.io/v1, kind: ResourceSlice, metadata: {name: selectors}, spec: {driver: selectors.test, nodeName: selectors-000,
  pool: {name: p, resourceSliceCount: 1}, devices: [{name: a, attributes: {model: {string: A30}}}, {name: b, attributes: {model: {string: A100}}}]}}`)
	selecting := func(name, expression string) {
		g.create(g.pod(name, "1m", func(p *corev1.Pod) { g.claimDevice(p, "selectors", expression) }))
	}
	for i, expression := range []string{
		`quantity("1e999999999").isLessThan(quantity("1"))`,
		`size("` + strings.Repeat("a", 3000) + `".findAll("` + strings.Repeat("[a-z]{0,1000}", 8) + `b|a")) > 0`,
	} {
		selecting(fmt.Sprint("slow-", i), expression)
		g.says(fmt.Sprint("slow-", i), "want a selector that needs at most 1s")
	}
	const a100 = `cel.bind(a, device.attributes["selectors.test"], a.exists(k, a[k] == "A100"))`
	selecting("honest", a100)
	g.bound("honest")
	selecting("second", a100)
	g.says("second", "cannot allocate all claims")
}
