// SPDX-License-Identifier: Apache-2.0

package data

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"runtime"
	"strings"
	"testing"
	"testing/iotest"
)

// Reading ends at the first sample that is wrong or too many. The one after it would be another error.
func TestSamplesOneByOne(t *testing.T) {
	var many strings.Builder
	for i := range maxValues {
		fmt.Fprintf(&many, `{"metric":{"n":"%d"},"value":[0,"1"]},`, i)
	}
	for result, want := range map[string]string{
		`[{"metric":{"n":"` + strings.Repeat("a", maxSample) + `"}},0]`: "bytes per sample",
		`[{"metric":{"n":"a"},"value":[]},0]`:                           "want a time and a number",
		`[{"metric":{"n":"a"},"value":[0,"1"]},{"metric":{"n":"a"}},0]`: "want one sample for each value",
		"[" + many.String() + "0]":                                      "samples, got more",
		"[" + strings.Repeat("{},", maxValues) + "0]":                   "samples, got more", // also those that are ignored
		`[0]`:                                   "want a list",
		`{}`:                                    "want an answer",
		`[{"metric":{"n":"a"},"value":[0,"1"]}`: "want an answer", // it breaks off
	} {
		_, err := readAnswer(strings.NewReader(`{"status":"success","data":{"resultType":"vector","result":`+result+`}}`), "n")
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("want an error with %q, got %v", want, err)
		}
	}
}

// A value that is no pair isn't taken apart.
func TestLongValue(t *testing.T) {
	for kind, result := range map[string]string{
		"scalar": "[" + strings.Repeat(`[0],`, 10_000) + "0]",
		"vector": `[{"metric":{"n":"a"},"value":[` + strings.Repeat(`{"":0},`, 10_000) + "0]}]",
	} {
		body := fmt.Sprintf(`{"status":"success","data":{"resultType":%q,"result":%s}}`, kind, result)
		var err error
		if n := testing.AllocsPerRun(1, func() { _, err = readAnswer(strings.NewReader(body), "n") }); !errors.Is(err, errNoNumber) || n > 200 {
			t.Errorf("%s: want an error after a few allocations, got %v after %v", kind, err, n)
		}
	}
}

// A server that sends single bytes doesn't have the decoder scan its spaces again for each.
func TestSingleBytes(t *testing.T) {
	s := newStream(iotest.OneByteReader(strings.NewReader("   {}")))
	if n, err := s.Read(make([]byte, 4)); n != 4 || err != nil {
		t.Errorf("want 4 bytes, got %d, %v", n, err)
	}
}

// While an answer arrives, the memory holds its values and not its text.
func TestAnswerNotKept(t *testing.T) {
	heap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	body, server := io.Pipe()
	before, grown := heap(), int64(0)
	go func() {
		defer func() { _ = server.Close() }()
		_, _ = fmt.Fprint(server, `{"status":"success","data":{"resultType":"vector","result":[`)
		for i := range 1000 {
			_, _ = fmt.Fprintf(server, `{"metric":{"n":"%d","other":"%15000d"},"value":[0,"1"]},`, i, i)
		}
		grown = heap() - before
		_, _ = fmt.Fprint(server, `{}]}}`)
	}()
	if values, err := readAnswer(body, "n"); err != nil || len(values) != 1000 {
		t.Fatalf("want 1000 values, got %d, %v", len(values), err)
	}
	if grown > 2<<20 {
		t.Errorf("want at most 2 MiB for an answer of 15 MB, got %d bytes", grown)
	}
}

// An answer that breaks off, or is no JSON for another reason, gives no values.
func FuzzAnswer(f *testing.F) {
	f.Add(`{"status":"success","data":{"resultType":"vector","result":[{"metric":{"n":"a"},"value":[0,"1"]}]},"warnings":["w"]}`, uint(80))
	f.Add(`{"data":{"result":[1,"7"],"resultType":"scalar"},"status":"success"}`, uint(67))
	f.Fuzz(func(t *testing.T, body string, end uint) {
		body = body[:min(end, uint(len(body)))]
		values, err := readAnswer(iotest.OneByteReader(strings.NewReader(body)), "n")
		if err == nil && !json.Valid([]byte(body)) {
			t.Errorf("want an error for %q, got %v", body, values)
		}
	})
}
