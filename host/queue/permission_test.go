// SPDX-License-Identifier: Apache-2.0

package queue

import (
	"testing"

	v1 "k8s.io/api/core/v1"
	dynamicfake "k8s.io/client-go/dynamic/fake"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/data"
	"github.com/berth-scheduler/berth/host/hosttest"
)

// An event shows whole objects. While it waits for its hearing, the policy may lose the right to read them.
func TestWaitingEventNeedsPermission(t *testing.T) {
	const secrets = "v1/secrets"
	client := dynamicfake.NewSimpleDynamicClient(scheme.Scheme, &v1.Secret{Namespace: "a", Name: "x"})
	lease, err := data.NewInformers(t.Context(), client, nil).Acquire(t.Context(), []abi.Resource{{Name: secrets}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	secret := lease.Get(secrets, "a", "x")
	for name, c := range map[string]struct {
		lease  *data.Lease
		rules  string
		before *data.Object
		after  *data.Object
		asked  bool
	}{
		"permitted":                  {lease, "permissions: [{resource: " + secrets + "}]", nil, secret, true},
		"taken back":                 {lease, "", nil, secret, false},
		"a newer version without it": {nil, "", secret, nil, false},
	} {
		h, _ := testHost()
		v, started := runningVersion(t, &h.world)
		v.Lease = c.lease
		v.Rules.Store(hosttest.Policy(t, v.Name, c.rules))
		before := started.count
		says := h.desk.helps(v, hosttest.Pod("p"), &happening{event: abi.EventResource, arg: new(argument), before: c.before, after: c.after})
		if asked := started.count > before; asked != c.asked || says == helpsNot {
			t.Errorf("%s: want asked %t and the pod tried again, got %t and %v", name, c.asked, asked, says)
		}
	}
}
