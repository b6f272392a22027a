// SPDX-License-Identifier: Apache-2.0

package source

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	clienttesting "k8s.io/client-go/testing"

	"github.com/berth-scheduler/berth/host/policy"
)

// holds is a ConfigMap with a module or a part of one.
func holds(name, key string, content []byte) *v1.ConfigMap {
	return &v1.ConfigMap{
		Namespace: "ns", Name: name, ResourceVersion: "1",
		BinaryData: map[string][]byte{key: content},
	}
}

// apart is the document of a policy.yaml whose spec.module.configMap is given.
func apart(t *testing.T, configMap string) Document {
	t.Helper()
	text := fmt.Sprintf("%sspec: {module: {configMap: {%s}}, limits: {module: 1Mi}}\n", policyHead, configMap)
	p, err := policy.ParseNamed([]byte(text), "p")
	if err != nil {
		t.Fatal(err)
	}
	return Document{Key: "k", Name: "p", Policy: p}
}

func TestModuleMaps(t *testing.T) {
	one, other := module(strings.Repeat("a", 50)), module(strings.Repeat("a", 49)+"b")
	gz, otherGz := Gzip(one), Gzip(other)
	client, w := watched(
		holds("plain", ModuleFile, one), holds("gz", ModuleFileGz, gz), holds("named", "m.gz", gz),
		holds("split-1", ModuleFileGz, gz[:20]), holds("split-2", ModuleFileGz, gz[20:]),
		holds("mixed-1", ModuleFileGz, gz[:len(gz)-9]), holds("mixed-2", ModuleFileGz, otherGz[len(gz)-9:]),
		holds("half-1", ModuleFileGz, gz[:20]),
		holds("keys-1", ModuleFileGz, gz[:20]), holds("keys-2", "m.gz", gz[20:]),
		holds("raw-1", ModuleFile, one[:20]), holds("raw-2", ModuleFile, one[20:]),
		holds("empty", "README", nil), holds("large", ModuleFile, make([]byte, 1<<20+1)), holds("text", ModuleFile, []byte("# module")),
	)
	changed := make(chan string, 10)
	m, err := NewModuleMaps(t.Context(), client, "ns", func(name string) { changed <- name })
	if err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		configMap string
		wantErr   string
		unread    bool
	}{
		{configMap: "name: plain"},
		{configMap: "name: gz"},
		{configMap: "name: named, key: m.gz"},
		{configMap: "name: split, parts: 2"},
		{configMap: "name: none", wantErr: "read the module: want configmap/none in namespace ns, got none", unread: true},
		{configMap: "name: half, parts: 2", wantErr: "want configmap/half-2 in namespace ns, got none", unread: true},
		{configMap: "name: mixed, parts: 2", wantErr: "configmap/mixed: policy.wasm.gz: gunzip: "},
		{configMap: "name: keys, parts: 2", wantErr: "configmap/keys-2: want policy.wasm.gz, got m.gz"},
		{configMap: "name: raw, parts: 2", wantErr: "configmap/raw-1: want policy.wasm.gz for a module in parts, got policy.wasm"},
		{configMap: "name: empty", wantErr: "configmap/empty: want policy.wasm or policy.wasm.gz, got README"},
		{configMap: "name: large", wantErr: "configmap/large: policy.wasm: want at most 1048576 bytes, got 1048577"},
		{configMap: "name: text", wantErr: `want a wasm module, got 8 bytes of text`},
	} {
		t.Run(test.configMap, func(t *testing.T) {
			d := apart(t, test.configMap)
			got := d.Fetch(t.Context(), m)
			if !d.Away() || !got.Away() {
				t.Error("want the module to be fetched before and after")
			}
			if test.wantErr == "" {
				if got.Err != nil || !bytes.Equal(got.Module, one) || got.ModuleDigest != Digest(one) {
					t.Errorf("want module %s, got %s, %v", Digest(one), got.ModuleDigest, got.Err)
				}
				got.Module = nil
				if again, err := got.ReadModule(t.Context()); err != nil || !bytes.Equal(again, one) {
					t.Errorf("want it read again, got %v", err)
				}
				return
			}
			if got.Err == nil || !strings.Contains(got.Err.Error(), test.wantErr) || errors.Is(got.Err, ErrUnread) != test.unread || got.Module != nil {
				t.Errorf("want error %q that may pass: %t, got %v", test.wantErr, test.unread, got.Err)
			}
		})
	}

	watches := client.Actions()[0].(clienttesting.ListAction).GetListRestrictions().Labels
	for _, set := range []labels.Set{nil, {LabelPolicy: "false"}, {LabelPolicy: "true"}} {
		if watches.Matches(set) == IsPolicy(set) {
			t.Errorf("labels %v: want one watch for the ConfigMap, got %q beside that of policies", set, watches)
		}
	}

	// Nobody is told of what was there when it was read.
	w.Add(holds("half-2", ModuleFileGz, gz[20:]))
	newer := holds("gz", ModuleFileGz, otherGz)
	newer.ResourceVersion = "2"
	w.Modify(newer)
	w.Delete(newer)
	for _, want := range []string{"half-2", "gz", "gz"} {
		if got := <-changed; got != want {
			t.Errorf("want %s changed, got %s", want, got)
		}
	}
}
