// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/berth-scheduler/berth/test/lab"
)

const events = `{"Action":"start"}
{"Action":"run","Test":"TestGangTimesOut"}
{"Action":"output","Test":"TestGangTimesOut","Output":"all is well\n"}
{"Action":"pass","Test":"TestGangTimesOut"}
{"Action":"run","Test":"TestGangWaits"}
{"Action":"output","Test":"TestGangWaits/part","Output":"it didn't wait\n"}
{"Action":"fail","Test":"TestGangWaits/part"}
{"Action":"fail","Test":"TestGangWaits"}
{"Action":"pass","Test":"TestTeamPools"}
{"Action":"fail"}
`

func TestResults(t *testing.T) {
	var log bytes.Buffer
	results, err := readResults(strings.NewReader(events), &log)
	if err != nil {
		t.Fatal(err)
	}
	if got := log.String(); got != "it didn't wait\n" {
		t.Errorf("want the output of what failed, got %q", got)
	}
	s := summarize("1.35.13", results, []string{"gang", "quota", "team-pools"})
	const row = "| 1.35.13 | 2 of 3 pass; not TestGangWaits | 1 of 3 pass; not gang, quota |"
	if diff := cmp.Diff(row, s.row()); diff != "" {
		t.Errorf("row (-want +got)\n%s", diff)
	}
	if s.err() == nil {
		t.Error("want an error for what fails")
	}
	const head, end = "| version | tests |\n|---|---|\n", "\n\nMore.\n"
	for _, before := range []string{"| 1.35.12 | old |\n| 1.36.8 | stays |", "| 1.35.0-rc.1 | old |\n| 1.36.8 | stays |", "| 1.36.8 | stays |"} {
		if diff := cmp.Diff(head+row+"\n| 1.36.8 | stays |"+end, s.into(head+before+end)); diff != "" {
			t.Errorf("page (-want +got)\n%s", diff)
		}
	}
	if _, err := readResults(strings.NewReader(`{"Action":"fail"}`), &log); err == nil {
		t.Error("want an error for a build that fails")
	}
}

// The page's table has versions, and nothing in it fails.
func TestPage(t *testing.T) {
	text, err := os.ReadFile(filepath.Join("..", "..", page))
	if err != nil {
		t.Fatal(err)
	}
	if len(versionsOf(string(text))) == 0 {
		t.Errorf("%s: want rows of versions, got none", page)
	}
	for _, row := range rows.FindAllString(string(text), -1) {
		if strings.Contains(row, "; not ") || !strings.Contains(row, " pass ") {
			t.Errorf("%s: want all to pass, got %s", page, row)
		}
	}
}

// Only a test that needs a newer API server isn't counted.
func TestSkipped(t *testing.T) {
	skipped := `{"Action":"output","Test":"TestNew","Output":"` + lab.TooOld + `"} {"Action":"skip","Test":"TestNew"} {"Action":"skip","Test":"TestOther"}`
	got, err := readResults(strings.NewReader(skipped), io.Discard)
	if diff := cmp.Diff(map[string]string{"TestOther": "skip"}, got); err != nil || diff != "" {
		t.Errorf("results (-want +got):\n%s%v", diff, err)
	}
}
