// SPDX-License-Identifier: Apache-2.0

package data

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"
)

// Bounds of an answer of Prometheus and of one sample in it, in bytes. Labels take over ten times their text in memory.
const (
	maxAnswer = 16 << 20
	maxSample = 256 << 10
)

// Prometheus is a query for one number a label value.
type Prometheus struct {
	URL       string // of the server; /api/v1/query comes behind it
	Query     string
	Label     string // of each sample whose value is the key; the others are ignored
	TokenFile string // sent as a bearer token; read anew for each query
	CAFile    string // whom to trust; the system's if empty
}

// Fetch is the query. Redirects aren't followed and proxies not used: the
// operator named one server. What the server says isn't repeated in errors but
// for Prometheus' own word.
func (p Prometheus) Fetch() Fetch {
	return func(ctx context.Context) (map[string]float64, error) {
		tlsConfig := &tls.Config{MinVersion: tls.VersionTLS12}
		if p.CAFile != "" {
			pem, err := os.ReadFile(p.CAFile)
			if err != nil {
				return nil, err
			}
			if tlsConfig.RootCAs = x509.NewCertPool(); !tlsConfig.RootCAs.AppendCertsFromPEM(pem) {
				return nil, fmt.Errorf("%s: want certificates in PEM, got none", p.CAFile)
			}
		}
		at := strings.TrimSuffix(p.URL, "/") + "/api/v1/query?" + url.Values{"query": {p.Query}}.Encode()
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, at, nil)
		if err != nil {
			return nil, err
		}
		if p.TokenFile != "" {
			token, err := os.ReadFile(p.TokenFile)
			if err != nil {
				return nil, err
			}
			req.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
		}
		transport := &http.Transport{TLSClientConfig: tlsConfig, DisableKeepAlives: true}
		client := http.Client{Transport: transport, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
		resp, err := client.Do(req)
		if err != nil {
			return nil, err
		}
		defer func() { _ = resp.Body.Close() }()
		body, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer+1))
		if err != nil {
			return nil, err
		}
		if len(body) > maxAnswer {
			return nil, fmt.Errorf("want at most %d bytes, got more", maxAnswer)
		}
		values, err := p.read(body)
		if err != nil && resp.StatusCode != http.StatusOK {
			err = fmt.Errorf("want status 200, got %d: %w", resp.StatusCode, err)
		}
		return values, err
	}
}

// scalarKey is the key of a scalar.
const scalarKey = "scalar"

// read takes an answer of the HTTP API apart: a vector, or a scalar. Numbers that
// aren't finite are left out.
func (p Prometheus) read(body []byte) (map[string]float64, error) {
	var answer struct {
		Status    string `json:"status"`
		ErrorType string `json:"errorType"`
		Data      struct {
			ResultType string          `json:"resultType"`
			Result     json.RawMessage `json:"result"`
		} `json:"data"`
	}
	if json.Unmarshal(body, &answer) != nil {
		return nil, errors.New("want an answer of Prometheus' HTTP API, got something else")
	}
	if answer.Status != "success" {
		return nil, fmt.Errorf("query: want success, got %s", quotedWord(answer.ErrorType))
	}
	values := map[string]float64{}
	switch answer.Data.ResultType {
	case "scalar":
		return values, addValue(values, scalarKey, answer.Data.Result)
	case "vector":
	default:
		return nil, fmt.Errorf("query: want a vector or a scalar, got %s", quotedWord(answer.Data.ResultType))
	}
	vector := json.NewDecoder(bytes.NewReader(answer.Data.Result)) // as a whole, millions of empty samples would fill the memory
	if first, _ := vector.Token(); first != json.Delim('[') && string(answer.Data.Result) != "null" {
		return nil, errors.New("query: want a list of samples, got something else")
	}
	seen, samples := map[string]bool{}, 0
	for ; vector.More(); samples++ {
		if samples == maxValues {
			return nil, fmt.Errorf("query: want at most %d samples, got more", maxValues)
		}
		v, err := nextSample(vector)
		if err != nil {
			return nil, err
		}
		key := v.Metric[p.Label]
		if key == "" { // a sum by a label of pods has such a sample as soon as one pod lacks the label
			continue
		}
		if seen[key] {
			return nil, fmt.Errorf("query: want one sample for each value of label %q, got more for %q: aggregate by it", p.Label, key)
		}
		seen[key] = true
		if err := addValue(values, key, v.Value); err != nil {
			return nil, err
		}
	}
	if samples > 0 && len(seen) == 0 {
		return nil, fmt.Errorf("query: want samples with the label %s, got %d without it", p.Label, samples)
	}
	return values, nil
}

// quotedWord is a word of the answer, cut.
func quotedWord(s string) string { return strconv.Quote(s[:min(len(s), 32)]) }

// sample is an entry of a vector.
type sample struct {
	Metric map[string]string `json:"metric"`
	Value  json.RawMessage   `json:"value"`
}

func nextSample(vector *json.Decoder) (s sample, _ error) {
	var text json.RawMessage
	if err := vector.Decode(&text); err != nil {
		return s, err
	}
	if len(text) > maxSample {
		return s, fmt.Errorf("query: want at most %d bytes per sample, got %d: aggregate by one label", maxSample, len(text))
	}
	err := json.Unmarshal(text, &s)
	return s, err
}

// addValue reads a pair of a time and a number as text.
func addValue(values map[string]float64, key string, value json.RawMessage) error {
	var pair [3]json.RawMessage // further entries are skipped, however many
	var text string
	if json.Unmarshal(value, &pair) == nil && pair[2] == nil {
		_ = json.Unmarshal(pair[1], &text) // else it stays empty
	}
	f, err := strconv.ParseFloat(text, 64)
	if err != nil {
		return errors.New("query: want a time and a number for each sample")
	}
	if !math.IsNaN(f) && !math.IsInf(f, 0) {
		values[key] = f
	}
	return nil
}
