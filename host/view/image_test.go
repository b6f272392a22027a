// SPDX-License-Identifier: Apache-2.0

package view

import (
	"strings"
	"testing"

	"github.com/distribution/reference"
)

func TestFullImageName(t *testing.T) {
	digest := "@sha256:" + strings.Repeat("ab", 32)
	long := strings.Repeat("a", maxImageName+1)
	for name, want := range map[string]string{
		"nginx":                       "docker.io/library/nginx:latest",
		"nginx:1.27":                  "docker.io/library/nginx:1.27",
		"library/nginx":               "docker.io/library/nginx:latest",
		"docker.io/nginx":             "docker.io/library/nginx:latest",
		"team/app":                    "docker.io/team/app:latest",
		"registry.example.com/a/b:v1": "registry.example.com/a/b:v1",
		"localhost:5000/a":            "localhost:5000/a:latest",
		"nginx" + digest:              "docker.io/library/nginx" + digest,
		"nginx:1.27" + digest:         "docker.io/library/nginx" + digest,
		"":                            "",
		long:                          long,
	} {
		if got := fullImageName(name); got != want {
			t.Errorf("%.40q: want %.40q, got %.40q", name, want, got)
		}
	}
}

// FullImageName is for the oracle.
var FullImageName = fullImageName

// Each valid name is completed as container runtimes do it.
func FuzzFullImageName(f *testing.F) {
	for _, registry := range []string{"", "localhost/", "Host/", "a_b.c/", "a:5000/", "[::1]:5000/", "docker.io/", "index.docker.io/"} {
		for _, rest := range []string{"a", "a/b", "a:V1", "a/b@sha256:" + strings.Repeat("0", 64), "a:1@sha256:" + strings.Repeat("0", 64)} {
			f.Add(registry + rest)
		}
	}
	f.Fuzz(func(t *testing.T, name string) {
		got := fullImageName(name)
		if want, err := reference.ParseDockerRef(name); err == nil && len(name) <= maxImageName && got != want.String() {
			t.Errorf("%q: want %q, got %q", name, want, got)
		}
	})
}
