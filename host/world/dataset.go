// SPDX-License-Identifier: Apache-2.0

package world

import (
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"
	"time"

	"k8s.io/client-go/dynamic"

	"github.com/berth-scheduler/berth/host/data"
	"github.com/berth-scheduler/berth/host/metrics"
	"github.com/berth-scheduler/berth/host/policy"
)

// firstValues is how long a new version waits for its data sets. It can do
// without: reads say not ready then.
const firstValues = 2 * time.Second

// sources are where declared resources and data sets come from.
type sources struct {
	dynamic     dynamic.Interface // nil: no connection to the API server
	informers   *data.Informers
	dataSets    *data.Feeds
	credentials string // the directory of files with tokens and authorities; "" allows none
}

// Connect has the world read from the API server, until ctx ends.
func (w *World) Connect(ctx context.Context, resources dynamic.Interface, credentials string) {
	w.sources = sources{resources, data.NewInformers(ctx, resources, w.factory()), data.NewFeeds(ctx, w.Clock), credentials}
}

// Provide holds what a version reads beside the scheduler's snapshot. trouble is called when
// there is something else to say of it.
func (w *World) Provide(ctx context.Context, c *Client, trouble func()) error {
	if err := w.watchResources(ctx, c, trouble); err != nil {
		return err
	}
	return w.watchDataSets(ctx, c)
}

// watchDataSets starts what fetches a version's data sets.
func (w *World) watchDataSets(ctx context.Context, c *Client) error {
	queries := make([]data.Query, 0, len(c.Policy.DataSets))
	for _, d := range c.Policy.DataSets {
		if w.Offline && d.Prometheus != nil {
			return fmt.Errorf("data set %s: this run asks no server for data", d.Name)
		}
		q, err := w.sources.query(d)
		if err != nil {
			return fmt.Errorf("policy.yaml: spec.dataSets: %s: %w", d.Name, err)
		}
		q.Allowed = func() bool { return c.fed(d.Name) }
		queries = append(queries, q)
	}
	c.DataSets = make(map[string]*data.Feed, len(queries))
	for i, q := range queries {
		name := c.Policy.DataSets[i].Name
		c.DataSets[name] = w.sources.dataSets.Acquire(q, func(age time.Duration, changed bool) {
			if !w.scheduler.Decides(c) {
				return
			}
			if age >= 0 {
				metrics.DataSetAge.WithLabelValues(c.Name, name).Set(age.Seconds())
			}
			if changed {
				w.scheduler.Changed(c.Name, nil, nil)
			}
		})
	}
	ctx, cancel := context.WithTimeout(ctx, firstValues)
	defer cancel()
	for _, d := range c.DataSets {
		d.Tried(ctx)
		if err := d.Unready(); err != nil {
			return err
		}
	}
	return nil
}

// query is how a data set is fetched.
func (s *sources) query(d policy.DataSet) (data.Query, error) {
	interval := time.Duration(d.IntervalSeconds) * time.Second
	q := data.Query{Interval: interval, Timeout: min(interval, 10*time.Second)}
	if d.NodeMetrics != nil {
		if s.dynamic == nil {
			return q, fmt.Errorf("nodeMetrics: want a connection to the API server, got none")
		}
		q.Source, q.Fetch = "nodeMetrics", data.NodeMetrics(s.dynamic)
		return q, nil
	}
	p := data.Prometheus{URL: d.Prometheus.URL, Query: d.Prometheus.Query, Label: d.Prometheus.Label}
	for _, f := range []struct {
		field, name string
		path        *string
	}{{"bearerTokenFile", d.Prometheus.BearerTokenFile, &p.TokenFile}, {"caFile", d.Prometheus.CAFile, &p.CAFile}} {
		switch {
		case f.name == "":
		case s.credentials == "":
			return q, fmt.Errorf("prometheus.%s: want credentialsDir in the plugin's arguments, got none", f.field)
		default:
			*f.path = filepath.Join(s.credentials, f.name)
		}
	}
	text, err := json.Marshal(d.Prometheus)
	if err != nil {
		return q, err
	}
	q.Source, q.Fetch = "prometheus "+string(text), p.Fetch()
	return q, nil
}

// readDataSet is a value of a data set and its age, or all of them.
func readDataSet(r *Reading) readAnswer {
	d := r.Client.DataSets[r.part(0)]
	if d == nil || !r.Client.fed(r.part(0)) {
		return refused
	}
	last := d.Last()
	if last == nil {
		return notReady
	}
	age := max(int64(r.now().Sub(last.At)), 0)
	if r.part(1) == "" {
		return readAnswer{tree: map[string]any{"values": last.Values, "age_ns": age}}
	}
	v, ok := last.Values[r.part(1)]
	if !ok {
		return absent
	}
	return readAnswer{tree: map[string]any{"value": v, "age_ns": age}}
}
