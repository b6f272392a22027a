// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"encoding/base64"
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/berth-scheduler/berth/config"
	"github.com/berth-scheduler/berth/host/hosttest"
	client "github.com/berth-scheduler/berth/host/registry"
	"github.com/berth-scheduler/berth/host/source"
	"github.com/berth-scheduler/berth/test/lab"
	"github.com/berth-scheduler/berth/test/lab/registry"
)

// A rollback restores a signed module, wherever it is and whichever object holds the policy.
func TestRollbackImage(t *testing.T)         { rollBackSigned(t, "ConfigMap", pushed) }
func TestRollbackApart(t *testing.T)         { rollBackSigned(t, "ConfigMap", overwritten) }
func TestRollbackResourceImage(t *testing.T) { rollBackSigned(t, "SchedulerPolicy", pushed) }
func TestRollbackResourceApart(t *testing.T) { rollBackSigned(t, "SchedulerPolicy", overwritten) }

// pushed puts a module into a registry, and is the field of spec.module that says so.
func pushed(w *world, module []byte) string {
	server := httptest.NewServer(&registry.Registry{})
	w.t.Cleanup(server.Close)
	ref, err := (&client.Client{}).Push(w.ctx, server.Listener.Addr().String()+"/p/team-pools:latest", module, nil)
	w.check(err)
	return fmt.Sprintf("image: %q", ref)
}

// overwritten is pushed for a ConfigMap, which then lacks the earlier module.
func overwritten(w *world, module []byte) string {
	w.apply(fmt.Sprintf("{apiVersion: v1, kind: ConfigMap, metadata: {name: module, namespace: %s}, binaryData: {policy.wasm.gz: %s}}",
		w.policies(), base64.StdEncoding.EncodeToString(source.Gzip(module))))
	return "configMap: {name: module}"
}

func rollBackSigned(t *testing.T, kind string, place func(*world, []byte) string) {
	command, err := berth()
	if err != nil {
		t.Fatal(err)
	}
	w := newWorld(t)
	c := &tools{w: w, dir: t.TempDir(), berth: command}
	w.apply(string(config.CRD))
	public, sign := hosttest.Signer(t)
	keys := "      requireSignature: true\n      signatureKeys: |\n" + strings.ReplaceAll("\n"+public, "\n", "\n        ") + "\n"
	w.start(lab.SchedulerOptions{ConfigYAML: w.config(noElection) + keys})
	for _, version := range []string{v1, v2} {
		text := poolsYAML(ruleOne) + fmt.Sprintf("  module: {%s, signature: %q}\n", place(w, modules[version]), sign(modules[version]))
		if kind == "ConfigMap" {
			w.put("team-pools", text, nil)
		} else {
			w.apply(strings.Replace(text, "{name: team-pools}", "{name: team-pools, namespace: "+w.policies()+"}", 1))
		}
		w.active("team-pools", version)
		w.stored(source.Digest(modules[version]))
	}
	c.must(nil, c.berth, "rollback", "team-pools", "-n", w.policies(), "--state-namespace", w.state())
	w.active("team-pools", v1)
}
