// SPDX-License-Identifier: Apache-2.0

package config

import (
	"encoding/json"
	"errors"
	"os"
	"testing"

	"github.com/grafana/grafana-foundation-sdk/go/cog"
	"github.com/grafana/grafana-foundation-sdk/go/dashboard"
	"github.com/grafana/grafana-foundation-sdk/go/prometheus"
	"github.com/grafana/grafana-foundation-sdk/go/stat"
	"github.com/grafana/grafana-foundation-sdk/go/timeseries"
)

// The dashboard has only fields and values that Grafana knows.
func TestDashboard(t *testing.T) {
	runtime := cog.NewRuntime()
	runtime.RegisterPanelcfgVariant(stat.VariantConfig())
	runtime.RegisterPanelcfgVariant(timeseries.VariantConfig())
	runtime.RegisterDataqueryVariant(prometheus.VariantConfig())
	text, err := os.ReadFile("chart/files/dashboard.json")
	if err != nil {
		t.Fatal(err)
	}
	var problems cog.BuildErrors
	if err := new(dashboard.Dashboard).UnmarshalJSONStrict(text); err != nil && !errors.As(err, &problems) {
		t.Fatal(err)
	}
	for _, problem := range problems {
		t.Error(problem)
	}
	var d dashboard.Dashboard
	if err := json.Unmarshal(text, &d); err != nil || len(d.Panels) == 0 {
		t.Fatalf("want panels, got %d, error %v", len(d.Panels), err)
	}
	for _, p := range d.Panels {
		if _, known := cog.ConfigForPanelcfgVariant(p.Panel.Type); !known {
			t.Errorf("panel %d: register its type %q above: its options weren't checked", *p.Panel.Id, p.Panel.Type)
		}
	}
}

// The dashboard shows how Berth is now, in a Prometheus that also knows other components.
func TestDashboardShowsBerthNow(t *testing.T) {
	var d struct {
		Templating struct {
			List []struct{ Name, AllValue string }
		}
		Panels []struct {
			Type, Title string
			Targets     []struct{ Instant bool }
		}
	}
	text, err := os.ReadFile("chart/files/dashboard.json")
	if err := errors.Join(err, json.Unmarshal(text, &d)); err != nil {
		t.Fatal(err)
	}
	for _, v := range d.Templating.List {
		if v.Name == "job" && v.AllValue != "" {
			t.Errorf("want All to be Berth's jobs, got %q: kube-scheduler has metrics of the same names", v.AllValue)
		}
	}
	for _, p := range d.Panels {
		if p.Type == "stat" && !p.Targets[0].Instant {
			t.Errorf("%s: want an instant query: over a range, the last value stays when there is none any more", p.Title)
		}
	}
}
