// SPDX-License-Identifier: Apache-2.0

package conformance

import (
	"bytes"
	"compress/gzip"
	"path/filepath"
	"testing"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/module"
	"github.com/berth-scheduler/berth/host/weave"
)

// Limits of the examples' modules: they are to fit a ConfigMap with room to
// spare, which is 1 MiB and takes them gzipped.
//
// maxPlain is for those with no point but those of filtering and scoring: what
// other policies need must not cost them anything.
const (
	maxPlain         = 2_185_000
	maxExample       = 2_450_000
	maxExampleZipped = 720_000
)

const examples = "../../examples"

// TestExamples builds each example and checks its module. What it decides is tested by
// berth test, and by test/e2e.
func TestExamples(t *testing.T) {
	dirs, err := filepath.Glob(filepath.Join(examples, "*", "policy.yaml"))
	if err != nil || len(dirs) == 0 {
		t.Fatalf("want examples, got %v, %v", dirs, err)
	}
	for _, dir := range dirs {
		name := filepath.Base(filepath.Dir(dir))
		t.Run(name, func(t *testing.T) {
			wasm, err := hosttest.BuildGuest("github.com/berth-scheduler/berth/examples/"+name, "")
			if err != nil {
				t.Fatal(err)
			}
			checkExampleModule(t, name, wasm)
		})
	}
}

func checkExampleModule(t *testing.T, name string, wasm []byte) {
	t.Helper()
	var zipped bytes.Buffer
	zip, err := gzip.NewWriterLevel(&zipped, gzip.BestCompression)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := zip.Write(wasm); err != nil {
		t.Fatal(err)
	}
	if err := zip.Close(); err != nil {
		t.Fatal(err)
	}
	i, err := weave.ParseInterface(wasm)
	if err != nil {
		t.Fatal(err)
	}
	exported := map[string]bool{}
	for _, x := range i.Exports {
		exported[x.Name] = true
	}
	most := maxPlain
	for _, f := range []abi.Point{abi.SignPod, abi.PostFilter, abi.PodGroupPostFilter, abi.Bind, abi.ScorePlacement} {
		if exported[f.String()] { // the family is in
			most = maxExample
		}
	}
	t.Logf("%s: %d bytes of at most %d, %d gzipped", name, len(wasm), most, zipped.Len())
	if len(wasm) > most || zipped.Len() > maxExampleZipped {
		t.Errorf("want at most %d bytes and %d gzipped, got %d and %d", most, maxExampleZipped, len(wasm), zipped.Len())
	}
	for _, f := range abi.Exports() {
		if !exported[f.Name] && (!f.Frame || f.Point == abi.Describe || f.Point == abi.Configure) {
			t.Errorf("export %q: want it, got none", f.Name)
		}
	}
	if _, err := module.Inspect(wasm, weave.DefaultLimits()); err != nil {
		t.Errorf("inspect: %v", err)
	}
}
