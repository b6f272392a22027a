// SPDX-License-Identifier: Apache-2.0

package host

import (
	"strings"
	"testing"

	"k8s.io/kubernetes/pkg/scheduler/apis/config"
	tf "k8s.io/kubernetes/pkg/scheduler/testing/framework"
)

func TestWeights(t *testing.T) {
	set := func(plugins ...config.Plugin) config.PluginSet { return config.PluginSet{Enabled: plugins} }
	for name, c := range map[string]struct {
		plugins config.Plugins
		want    int64
	}{
		"not enabled": {config.Plugins{Score: set(config.Plugin{Name: "Other", Weight: 3})}, 0},
		"multiPoint":  {config.Plugins{MultiPoint: set(config.Plugin{Name: Name, Weight: 3})}, 3},
		"score":       {config.Plugins{Score: set(config.Plugin{Name: Name, Weight: 5}), MultiPoint: set(config.Plugin{Name: Name, Weight: 3})}, 5},
		"no weight":   {config.Plugins{MultiPoint: set(config.Plugin{Name: Name})}, 1},
	} {
		if got := weightOf(Name, c.plugins.Score, c.plugins.MultiPoint); got != c.want {
			t.Errorf("%s: want %d, got %d", name, c.want, got)
		}
	}
	h, _, _ := testHost()
	h.SetProfiles([]config.KubeSchedulerProfile{
		{SchedulerName: "a", Plugins: &config.Plugins{MultiPoint: set(config.Plugin{Name: Name, Weight: 4}), PlacementScore: set(config.Plugin{Name: Name, Weight: 2})}},
		{SchedulerName: "b"}, {SchedulerName: "c", Plugins: &config.Plugins{}},
	})
	for profile, want := range map[string][2]int64{"a": {4, 2}, "b": {}, "c": {}, "never heard of": {}} {
		if s := h.scalesOf(profile); [2]int64{s.Nodes.Plugin, s.Placements.Plugin} != want {
			t.Errorf("profile %s: want %d for nodes and placements, got %+v", profile, want, s)
		}
	}
}

// What the framework calls counts, not what the configuration lists.
func TestProfileWithoutReserve(t *testing.T) {
	for points, want := range map[string]string{
		"Filter":           "",
		"Reserve PreBind":  "",
		"Permit":           "got it at permit without reserve",
		"PreBind PostBind": "got it at preBind without reserve",
		"Bind":             "got it at bind without reserve",
		"PostBind":         "profile berth: want plugin Berth enabled at reserve, got it at postBind",
	} {
		h, b, _ := testHost()
		newFramework(t, tf.RegisterPluginAsExtensions(Name, made(b), strings.Fields(points)...))
		h.plugins = []*Berth{b}
		listed := &config.Plugins{MultiPoint: config.PluginSet{Enabled: []config.Plugin{{Name: Name}}}}
		err := h.SetProfiles([]config.KubeSchedulerProfile{{SchedulerName: "berth", Plugins: listed}, {SchedulerName: "plain", Plugins: &config.Plugins{}}})
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: want the error %q, got %v", points, want, err)
		}
	}
}
