// SPDX-License-Identifier: Apache-2.0

package record

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/berth-scheduler/berth/host/run"
)

// zipped is text as a file.
func zipped(t testing.TB, text string) *bytes.Buffer {
	t.Helper()
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	_, err := io.WriteString(w, text)
	if err != nil || w.Close() != nil {
		t.Fatal(err)
	}
	return &b
}

// Files of each version stay readable: testdata has one, which is never edited.
func TestOldVersions(t *testing.T) {
	for version := 1; version <= Version; version++ {
		text, err := os.ReadFile("testdata/v" + string(rune('0'+version)) + ".jsonl")
		if err != nil {
			t.Fatal(err)
		}
		r, err := Read(zipped(t, string(text)), "")
		if err != nil {
			t.Fatal(err)
		}
		a := r.Attempts[0]
		if r.Version != version || len(r.Attempts) != 2 || a.Pod != "default/train-1" || !slices.Equal(slices.Collect(a.Rejected[0].Nodes.All()), []string{"node-0", "node-1", "node-3"}) {
			t.Errorf("version %d: got %+v", version, r)
		}
	}
}

func TestBadFiles(t *testing.T) {
	const head = `{"record":{"version":1}}` + "\n"
	for _, c := range []struct{ name, text, want string }{
		{"another file", `{"kind":"Pod"}`, "got another file"},
		{"newer", `{"record":{"version":7}}`, "want a record of version 1 to 1, got 7"},
		{"cut off", head + `{"nodes":["a"]}`, "got a part of one"},
		{"lines missing", head + `{"end":{"lines":9}}`, "line 2: want the end after 9 lines"},
		{"no such node", head + `{"nodes":["a"]}` + "\n" + `{"attempt":{"rejected":[{"nodes":"0-4000000"}]}}`, "line 3: nodes: want places below 1, got 4000000"},
		{"rejected again", head + `{"nodes":["a"]}` + "\n" + `{"attempt":{"rejected":[{"nodes":"0"},{"nodes":"0"}]}}`, "at most once, got 2"},
		{"many scores", head + `{"attempt":{"scores":[{}` + strings.Repeat(",{}", maxScored) + `]}}`, "want at most 100 nodes"},
		{"descending", head + `{"attempt":{"rejected":[{"nodes":"5-2"}]}}`, "want ascending places"},
		{"twice", head + `{"attempt":{"rejected":[{"nodes":"1,1,1"}]}}`, "want ascending places"},
	} {
		if _, err := Read(zipped(t, c.text+"\n"), ""); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: want error %q, got %v", c.name, c.want, err)
		}
	}
	if _, err := Read(strings.NewReader("text"), ""); err == nil || !strings.Contains(err.Error(), "want a record, as berth record writes it") {
		t.Errorf("no gzip: got %v", err)
	}
}

// Names don't leave the cluster, also not in a reason, and refusals still name their nodes.
func TestHashNames(t *testing.T) {
	text, err := os.ReadFile("testdata/v1.jsonl")
	if err != nil {
		t.Fatal(err)
	}
	original, err := Read(zipped(t, string(text)), "")
	if err != nil {
		t.Fatal(err)
	}
	var hashed bytes.Buffer
	if err := original.WriteHashed(&hashed); err != nil {
		t.Fatal(err)
	}
	zip, err := gzip.NewReader(bytes.NewReader(hashed.Bytes()))
	if err != nil {
		t.Fatal(err)
	}
	plain, err := io.ReadAll(zip)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"train-1", "node-0", "node-2", "3f1c"} {
		if bytes.Contains(plain, []byte(name)) {
			t.Errorf("want no %s in the file, got\n%s", name, plain)
		}
	}
	r, err := Read(&hashed, "")
	if err != nil {
		t.Fatal(err)
	}
	a := r.Attempts[0]
	if a.Rejected[0].Nodes.Len() != 3 || a.Rejected[0].Reasons[0].Reason != "Insufficient cpu" || r.Attempts[1].Pod != a.Pod || r.Attempts[1].Node != r.Attempts[1].Scores[0].Node {
		t.Errorf("want all but the names as it was, got %+v", r.Attempts)
	}
}

// Whatever a file has, reading it ends, and what was read can be used.
func FuzzRead(f *testing.F) {
	text, err := os.ReadFile("testdata/v1.jsonl")
	if err != nil {
		f.Fatal(err)
	}
	f.Add(text)
	f.Add([]byte(`{"record":{"version":1}}` + "\n" + `{"nodes":["a"]}` + "\n" + `{"attempt":{"rejected":[{"nodes":"0-0"},{"reasons":[{}]}],"scores":[{}]}}` + "\n" + `{"end":{"lines":3}}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		r, err := Read(zipped(t, string(text)), "")
		for _, a := range r.Attempts {
			_ = a.Message()
			for _, x := range a.Rejected {
				if n := len(slices.Collect(x.Nodes.All())); n != x.Nodes.Len() {
					t.Errorf("want %d nodes, got %d", x.Nodes.Len(), n)
				}
			}
		}
		if err != nil {
			return
		}
		for _, write := range []func(io.Writer) error{r.Write, r.WriteHashed} {
			var again bytes.Buffer
			if err := write(&again); err != nil {
				t.Errorf("write: %v", err)
			}
			if _, err := Read(&again, ""); err != nil {
				t.Errorf("read again: %v", err)
			}
		}
	})
}

// Nodes that only have a score are hashed, too, and what a policy failed with is left out.
func TestHashScoredNodes(t *testing.T) {
	r := &Record{Version: Version, Attempts: []*Attempt{{Pod: "a/secret-0", PreFilter: `claims "data-secret-0" and "secret-0-scratch"`, Scores: []Score{{Node: "secret"}}, Ignored: []run.LeftOut{{Why: `node "secret-2"`}}}}}
	var file bytes.Buffer
	if err := r.WriteHashed(&file); err != nil {
		t.Fatal(err)
	}
	got, err := Read(&file, "")
	if err != nil {
		t.Fatal(err)
	}
	if text := fmt.Sprint(*got.Attempts[0]); strings.Contains(text, "secret") {
		t.Errorf("want no name of a node or pod, got %s", text)
	}
}
