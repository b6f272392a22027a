// SPDX-License-Identifier: Apache-2.0

package data

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strings"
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
		values, err := readAnswer(resp.Body, p.Label)
		if err != nil && resp.StatusCode != http.StatusOK {
			err = fmt.Errorf("want status 200, got %d: %w", resp.StatusCode, err)
		}
		return values, err
	}
}
