// SPDX-License-Identifier: Apache-2.0

package host

import (
	"cmp"
	"fmt"
	"slices"

	"k8s.io/kubernetes/pkg/scheduler/apis/config"
	"k8s.io/kubernetes/pkg/scheduler/framework"

	"github.com/berth-scheduler/berth/host/policy"
	"github.com/berth-scheduler/berth/host/run"
)

// SetProfiles tells the host which profiles the scheduler has, and logs what in their
// configuration would surprise: whether Berth comes before the plugins that would take
// its turn, and scores that are rounded. Without it Berth's weight counts as 1. It is
// called after the plugins are made and before the first cycle. After an error the scheduler must not run.
func (h *Host) SetProfiles(profiles []config.KubeSchedulerProfile) (err error) {
	h.mu.Lock()
	for _, p := range profiles {
		h.profiles = append(h.profiles, p.SchedulerName)
		plugins := p.Plugins
		if b := pluginOf(h.plugins, p.SchedulerName); b != nil && b.enabled() != nil {
			plugins = b.enabled()
		}
		if plugins != nil {
			h.checkPlugins(p.SchedulerName, plugins, h.scales)
			err = cmp.Or(err, checkReserve(p.SchedulerName, plugins))
		}
	}
	m := h.manager
	h.mu.Unlock()
	if m != nil {
		m.ReportAll()
	}
	return err
}

// checkReserve refuses a profile that calls Berth after reserve, but not there. Only Reserve notes the pod's node for the later points.
func checkReserve(profile string, p *config.Plugins) error {
	if enables(p.Reserve, Name) || enables(p.MultiPoint, Name) {
		return nil
	}
	for _, later := range []struct {
		name string
		set  config.PluginSet
	}{{"permit", p.Permit}, {"preBind", p.PreBind}, {"bind", p.Bind}, {"postBind", p.PostBind}} {
		if enables(later.set, Name) {
			return fmt.Errorf("profile %s: want plugin %s enabled at reserve, got it at %s without reserve; enable it with multiPoint, and don't disable it at reserve", profile, Name, later.name)
		}
	}
	return nil
}

// checkPlugins notes the scales of a profile, and logs what would surprise.
func (h *Host) checkPlugins(profile string, p *config.Plugins, scales map[string]run.Scales) {
	s := run.Scales{Nodes: scaleOf(p.Score, p.MultiPoint), Placements: scaleOf(p.PlacementScore, p.MultiPoint)}
	if s.Nodes.Plugin == 0 {
		return
	}
	scales[profile] = s
	if !s.Nodes.Exact() {
		h.world.Logger.Info("Policies' scores are rounded: want plugin "+Name+" enabled with weight 100 and plugin "+RemainderName+" with weight 1", "profile", profile,
			"weight", s.Nodes.Plugin, "remainderWeight", s.Nodes.Remainder)
	}
	for _, point := range []struct {
		name string
		set  config.PluginSet
	}{{"postFilter", p.PostFilter}, {"podGroupPostFilter", p.PodGroupPostFilter}, {"bind", p.Bind}} {
		first := len(point.set.Enabled) > 0 && point.set.Enabled[0].Name == Name
		h.world.Logger.Info("Plugin order", "profile", profile, "point", point.name, "berthFirst", first)
	}
	if enables(p.QueueSort, SortName) && !enables(p.PreEnqueue, SortName) && !enables(p.MultiPoint, SortName) {
		h.world.Logger.Error(nil, "Plugin "+SortName+" orders the queue, but it isn't enabled in preEnqueue, where it takes the keys: all are 0", "profile", profile)
	}
}

// pluginOf is the plugin Berth of a profile; nil if it isn't enabled there.
func pluginOf(plugins []*Berth, profile string) *Berth {
	for _, b := range plugins {
		if b.profile == profile {
			return b
		}
	}
	return nil
}

// enabled are the plugins that the framework calls in the profile, by extension point and
// in order. It is nil where there is no framework. It may be called once the scheduler
// has its plugins.
func (b *Berth) enabled() *config.Plugins {
	if p := b.plugins.Load(); p != nil {
		return p
	}
	f, ok := b.handle.(framework.Framework)
	if !ok {
		return nil
	}
	p := f.ListPlugins()
	b.plugins.Store(p)
	return p
}

func enables(set config.PluginSet, name string) bool {
	return slices.ContainsFunc(set.Enabled, func(p config.Plugin) bool { return p.Name == name })
}

// weightOf is a plugin's weight at a point, as the framework resolves it; 0 if it isn't
// enabled.
func weightOf(name string, point, multiPoint config.PluginSet) int64 {
	for _, set := range []config.PluginSet{point, multiPoint} {
		for _, e := range set.Enabled {
			if e.Name == name {
				return max(int64(e.Weight), 1)
			}
		}
	}
	return 0
}

func scaleOf(point, multiPoint config.PluginSet) run.Scale {
	return run.Scale{Plugin: weightOf(Name, point, multiPoint), Remainder: weightOf(RemainderName, point, multiPoint)}
}

// scalesOf is what the framework makes of the scores in a profile.
func (h *Host) scalesOf(profile string) run.Scales {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.scales[profile]
}

// effectiveWeights is what a scoring policy's weight amounts to in each profile
// that it may be asked in, in the units of an in-tree plugin's weight, for a pod that all
// of the profile's policies score.
func (h *Host) effectiveWeights(p *policy.Policy) map[string]float64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	set := h.cycles.Active.Load()
	weights := map[string]float64{}
	for profile, s := range h.scales {
		if w := s.Nodes.Plugin; p.MatchesProfile(profile) {
			weights[profile] = float64(p.Weight*w) / float64(max(w, set.ScoreWeights(profile)))
		}
	}
	return weights
}
