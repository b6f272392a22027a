// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"bytes"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"oras.land/oras-go/v2/registry/remote/auth"

	"github.com/berth-scheduler/berth/host/hosttest"
	client "github.com/berth-scheduler/berth/host/registry"
	"github.com/berth-scheduler/berth/test/lab"
	"github.com/berth-scheduler/berth/test/lab/registry"
)

// TestRegistry has modules in a private registry, signed. Whatever is wrong with the
// registry or a new module, the version before decides.
func TestRegistry(t *testing.T) {
	w := newWorld(t)
	var instead atomic.Pointer[http.HandlerFunc] // of blobs, when the registry misbehaves
	server := httptest.NewServer(&registry.Registry{User: "u", Password: "p", Instead: func(rw http.ResponseWriter, r *http.Request) bool {
		f := instead.Load()
		if f != nil && r.Method == http.MethodGet && strings.Contains(r.URL.Path, "/blobs/") {
			(*f)(rw, r)
			return true
		}
		return false
	}})
	defer server.Close()
	host := server.Listener.Addr().String()
	push := func(version string) string {
		t.Helper()
		c := client.Client{Credential: auth.StaticCredential(host, auth.Credential{Username: "u", Password: "p"})}
		ref, err := c.Push(w.ctx, host+"/policies/team-pools:latest", modules[version], nil)
		w.check(err)
		return ref
	}
	_, err := cluster.Client.CoreV1().Secrets(w.policies()).Create(w.ctx, &corev1.Secret{
		Name: "registry", Type: corev1.SecretTypeDockerConfigJson,
		StringData: map[string]string{corev1.DockerConfigJsonKey: fmt.Sprintf(`{"auths": {%q: {"username": "u", "password": "p"}}}`, host)},
	}, metav1.CreateOptions{})
	w.check(err)
	public, sign := hosttest.Signer(t)
	_, strange := hosttest.Signer(t)
	config := w.config(noElection) + "      pullSecret: registry\n      requireSignature: true\n      signatureKeys: |\n" + strings.ReplaceAll("\n"+public, "\n", "\n        ") + "\n"
	s := w.start(lab.SchedulerOptions{ConfigYAML: config})

	yaml := func(pools map[string]string, ref, signature string) string {
		return poolsYAML(pools) + fmt.Sprintf("  module: {image: %q, signature: %q}\n", ref, signature)
	}
	begin := time.Now()
	first := push(v1)
	w.put("team-pools", yaml(ruleOne, first, sign(modules[v1])), nil)
	w.active("team-pools", v1)
	t.Logf("from push to active: %v", time.Since(begin))
	w.createPods("first", 10, "team-a", "team-b")
	w.follow(w.running("first", 10), ruleOne)

	second := push(v2) // the tag moves, too, and changes nothing
	outdated := func(name, ref, signature, message string) {
		t.Helper()
		w.put("team-pools", yaml(ruleTwo, ref, signature), nil)
		w.until(name+": the update to be rejected", func() bool {
			st, _ := w.status("team-pools")
			return st.State == "Outdated" && st.Version == v1 && strings.Contains(st.Message, message)
		})
		w.createPods(name, 4, "team-a", "team-b")
		w.follow(w.running(name, 4), ruleOne)
	}
	misbehave := func(f http.HandlerFunc) { instead.Store(&f) }
	outdated("tag", host+"/policies/team-pools:latest", sign(modules[v2]), "spec.module.image: want HOST/REPOSITORY@sha256:DIGEST")
	outdated("key", second, strange(modules[v2]), "by a key in signatureKeys, got another")
	outdated("unsigned-digest", second, sign(modules[v1]), "by a key in signatureKeys, got another")
	misbehave(func(rw http.ResponseWriter, _ *http.Request) {
		flipped := bytes.Clone(modules[v2])
		flipped[len(flipped)/2] ^= 1
		_, _ = rw.Write(flipped)
	})
	outdated("flipped", second, sign(modules[v2]), host+" sent other bytes than the digest names")

	// A registry that doesn't answer holds up no other policy, wherever that has its module.
	asked := make(chan struct{}, 10)
	misbehave(func(_ http.ResponseWriter, r *http.Request) {
		asked <- struct{}{}
		<-r.Context().Done()
	})
	w.put("team-pools", yaml(ruleTwo, second, sign(modules[v2]))+"  weight: 2\n", nil)
	<-asked
	other := strings.Replace(poolsYAML(map[string]string{"team-c": "shared"}), "name: team-pools", "name: other", 1)
	w.put("other", other+fmt.Sprintf("  module: {signature: %q}\n  match: {podSelector: {matchLabels: {team: team-c}}}\n", sign(modules[v1])), modules[v1])
	w.active("other", v1)
	w.createPods("slow", 4, "team-a", "team-b")
	w.follow(w.running("slow", 4), ruleOne)

	// With the registry down, a restart brings back the version that worked.
	server.CloseClientConnections()
	misbehave(func(rw http.ResponseWriter, _ *http.Request) { rw.WriteHeader(http.StatusServiceUnavailable) })
	w.check(s.Kill())
	w.start(lab.SchedulerOptions{ConfigYAML: config})
	w.createPods("down", 4, "team-a", "team-b")
	w.follow(w.running("down", 4), ruleOne)

	instead.Store(nil)
	w.active("team-pools", v2) // without a change by anybody
	w.createPods("up", 4, "team-a", "team-b")
	w.follow(w.running("up", 4), ruleTwo)
}
