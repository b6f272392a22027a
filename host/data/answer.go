// SPDX-License-Identifier: Apache-2.0

package data

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"strconv"
)

// scalarKey is the key of a scalar.
const scalarKey = "scalar"

var errNoNumber = errors.New("query: want a time and a number for each sample")

// answer is what has been read of an answer of Prometheus' HTTP API. It keeps no text but the keys, because all data sets can be read at once.
type answer struct {
	*stream
	label string

	status, errorType, resultType string

	results int                // fields of this name
	entries int                // of the result
	pair    []json.RawMessage  // those that are no samples: a scalar's time and number
	values  map[string]float64 // of the samples

	otherLabels bool // a sample has some, but not label. A sum by that label has no such sample.
}

// readAnswer reads a vector, or a scalar. Histograms and numbers that aren't finite are left out.
func readAnswer(body io.Reader, label string) (map[string]float64, error) {
	a := &answer{stream: newStream(body), label: label, values: map[string]float64{}}
	err := a.fields(a.field)
	if err == nil {
		err = a.end()
	}
	switch {
	case err == nil && a.status != "success":
		err = fmt.Errorf("query: want success, got %s", quotedWord(a.errorType))
	case a.resultType != "vector" && a.resultType != "scalar" && (err == nil || a.resultType != ""):
		err = fmt.Errorf("query: want a vector or a scalar, got %s", quotedWord(a.resultType))
	case err != nil:
	case a.resultType == "scalar" && (a.results != 1 || a.entries != 2):
		err = errNoNumber
	case a.resultType == "scalar":
		a.values[scalarKey], err = number(a.pair)
	case a.results != 1 || len(a.pair) > 0:
		err = errors.New("query: want a list of samples, got something else")
	case a.entries > 0 && len(a.values) == 0:
		err = fmt.Errorf("query: want samples with the label %s and a number, got %d others", label, a.entries)
		if !a.otherLabels { // a tenant's odd sample can be all that is left of a right query
			return a.values, err
		}
	}
	if err != nil {
		return nil, err
	}
	maps.DeleteFunc(a.values, func(_ string, f float64) bool { return math.IsNaN(f) || math.IsInf(f, 0) })
	return a.values, nil
}

// quotedWord is a word of the answer, cut.
func quotedWord(s string) string { return strconv.Quote(s[:min(len(s), 32)]) }

// field reads a field of the answer. They can have any order.
func (a *answer) field(name string) error {
	switch name {
	case "status":
		return a.next(&a.status)
	case "errorType":
		return a.next(&a.errorType)
	case "data":
		return a.fields(a.dataField)
	}
	return a.next(new(json.RawMessage))
}

func (a *answer) dataField(name string) error {
	switch name {
	case "resultType":
		return a.next(&a.resultType)
	case "result":
		a.results++
		return a.parts('[', a.entry)
	}
	return a.next(new(json.RawMessage))
}

// entry reads an entry of the result.
func (a *answer) entry() error {
	if a.entries++; a.entries > maxValues {
		return fmt.Errorf("query: want at most %d samples, got more", maxValues)
	}
	var text json.RawMessage
	if err := a.next(&text); err != nil {
		return err
	}
	if text[0] == '{' {
		return a.addSample(text)
	}
	if a.pair = append(a.pair, text); len(a.pair) > 2 {
		return errNoNumber
	}
	return nil
}

func (a *answer) addSample(text json.RawMessage) (err error) {
	var sample struct {
		Metric    map[string]string  `json:"metric"`
		Histogram json.RawMessage    `json:"histogram"`
		Value     [3]json.RawMessage `json:"value"` // further entries are skipped, however many
	}
	if json.Unmarshal(text, &sample) != nil {
		return errors.New("query: want labels and a value in each sample, got something else")
	}
	key := sample.Metric[a.label]
	if key == "" || bytes.HasPrefix(sample.Histogram, []byte("[")) { // one pod can cause either, in a sum by a label of pods
		a.otherLabels = a.otherLabels || key == "" && len(sample.Metric) > 0
		return nil
	}
	if _, seen := a.values[key]; seen {
		return fmt.Errorf("query: want one sample for each value of label %q, got more for %q: aggregate by it", a.label, key)
	}
	if sample.Value[2] != nil {
		return errNoNumber
	}
	a.values[key], err = number(sample.Value[:2])
	return err
}

// number reads a pair of a time and a number as text.
func number(pair []json.RawMessage) (float64, error) {
	var text string
	if len(pair) == 2 {
		_ = json.Unmarshal(pair[1], &text) // else it stays empty
	}
	f, err := strconv.ParseFloat(text, 64)
	if err != nil {
		return 0, errNoNumber
	}
	return f, nil
}
