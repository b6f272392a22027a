// SPDX-License-Identifier: Apache-2.0

package host

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/run/runtest"
	"github.com/berth-scheduler/berth/host/world"
)

// The policy.yaml of the first of two policies changes while a pod waits between Reserve and PreBind.
func TestPatchAfterNewRules(t *testing.T) {
	const permitted = "permissions: [{action: patch}]\n"
	for name, test := range map[string]struct {
		rules, err string
		labels     []string
	}{
		"unchanged":     {rules: permitted, labels: []string{"a", "b"}},
		"other pods":    {rules: permitted + "match: {namespaces: [elsewhere]}", labels: []string{"b"}},
		"no permission": {err: "a: action patch"},
	} {
		pod, state := hosttest.Pod("p"), framework.NewCycleState()
		first, second := runtest.Version(t, "a", permitted, abi.Reserve), runtest.Version(t, "b", permitted, abi.Reserve)
		h, b, handle := testHost(runtest.Entry(first), runtest.Entry(second))
		client := fake.NewSimpleClientset(pod)
		handle.Client = client
		for _, cp := range h.cycles.Begin(state, "berth", pod, hosttest.Nodes("n0")).Policies {
			cp.Promised = &world.Patch{Labels: map[string]*string{cp.Name: new("")}}
		}
		first.Rules.Store(hosttest.Policy(t, "a", test.rules))
		if s := b.PreBind(t.Context(), state, pod, "n0"); s.IsSuccess() != (test.err == "") || !strings.Contains(s.Message(), test.err) {
			t.Errorf("%s: want the error %q, got %v", name, test.err, s)
		}
		var labels []string
		for _, action := range client.Actions() {
			for _, key := range []string{"a", "b"} {
				if strings.Contains(string(action.(clienttesting.PatchAction).GetPatch()), `"`+key+`":`) {
					labels = append(labels, key)
				}
			}
		}
		if diff := cmp.Diff(test.labels, labels); diff != "" {
			t.Errorf("%s: patched labels -want +got\n%s", name, diff)
		}
	}
}
