// SPDX-License-Identifier: Apache-2.0

package args

import (
	"strings"
	"testing"

	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/policy"
	"github.com/berth-scheduler/berth/host/source"
)

func TestSignature(t *testing.T) {
	module, other := []byte("module"), []byte("mOdule")
	public, sign := hosttest.Signer(t)
	_, strange := hosttest.Signer(t)
	for _, test := range []struct {
		name, keys, signature string
		require               bool
		want                  string
	}{
		{"none", public, "", false, ""},
		{"none, and one is required", public, "", true, "want one, as the scheduler runs only signed modules, got none"},
		{"good", public, sign(module), true, ""},
		{"of another module", public, sign(other), false, "want one of module " + source.Digest(module) + " by a key in signatureKeys, got another"},
		{"by another key", public, strange(module), false, "by a key in signatureKeys, got another"},
		{"no keys", "", sign(module), false, "want signatureKeys in the plugin's arguments to check it by, got none"},
	} {
		a := Args{SignatureKeys: test.keys, RequireSignature: test.require}
		err := a.CheckSignature(&policy.Policy{Module: policy.Module{Signature: test.signature}}, source.Digest(module))
		if test.want == "" && err != nil || test.want != "" && (err == nil || !strings.Contains(err.Error(), test.want)) {
			t.Errorf("%s: want %q, got %v", test.name, test.want, err)
		}
	}
}
