// SPDX-License-Identifier: Apache-2.0

package main

import (
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	"k8s.io/client-go/kubernetes/fake"
)

// Only who has the address that was printed sees the cluster.
func TestSite(t *testing.T) {
	pod := &v1.Pod{Namespace: "ml", Name: "train", Status: v1.PodStatus{
		Phase: v1.PodPending, Conditions: []v1.PodCondition{{Type: v1.PodScheduled, Message: "Insufficient cpu"}},
	}}
	s := newSite(&liveCluster{client: fake.NewClientset(pod)}, explainOptions{output: "html"}, streams{}, &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 8080})
	for _, c := range []struct {
		name, method, url string
		code              int
		want              string
	}{
		{"the address", http.MethodGet, s.url(), http.StatusOK, "Insufficient cpu"},
		{"by name", http.MethodGet, "http://localhost:8080/" + s.token + "/", http.StatusOK, "ml/train"},
		{"without the token", http.MethodGet, "http://127.0.0.1:8080/", http.StatusForbidden, "want the address"},
		{"another token", http.MethodGet, "http://127.0.0.1:8080/" + strings.Repeat("A", len(s.token)) + "/", http.StatusForbidden, "want the address"},
		{"another site's name for this machine", http.MethodGet, "http://attacker.example:8080/" + s.token + "/", http.StatusForbidden, "want the address"},
		{"another port", http.MethodGet, "http://127.0.0.1/" + s.token + "/", http.StatusForbidden, "want the address"},
		{"not reading", http.MethodPost, s.url(), http.StatusMethodNotAllowed, "Method Not Allowed"},
		{"a pod that doesn't exist", http.MethodGet, s.url() + "pods/ml/gone", http.StatusNotFound, `"gone" not found`},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := httptest.NewRecorder()
			s.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), c.method, c.url, nil))
			if w.Code != c.code || !strings.Contains(w.Body.String(), c.want) {
				t.Errorf("want %d and %q, got %d and %s", c.code, c.want, w.Code, w.Body)
			}
			if policy := w.Header().Get("Content-Security-Policy"); !strings.HasPrefix(policy, "default-src 'none'") {
				t.Errorf("want a strict Content-Security-Policy, got %q", policy)
			}
			if c.code == http.StatusForbidden && strings.Contains(w.Body.String(), s.token) {
				t.Error("want the token kept")
			}
		})
	}
}
