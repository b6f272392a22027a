// SPDX-License-Identifier: Apache-2.0

package host

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/component-base/featuregate"
	"k8s.io/kubernetes/pkg/scheduler/apis/config"

	"github.com/berth-scheduler/berth/host/points"
	"github.com/berth-scheduler/berth/host/policy"
)

// unasked says why the scheduler's configuration keeps a policy from being asked, at all
// or at some of its points; never says at all. That no pod matches it yet is no reason.
func (h *Host) unasked(p *policy.Policy, served [64]bool) (why string, never bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.profiles == nil {
		return "", false // not known yet
	}
	matched := slices.DeleteFunc(slices.Clone(h.profiles), func(name string) bool { return !p.MatchesProfile(name) })
	if len(matched) == 0 {
		return fmt.Sprintf("match.schedulerNames fits none of this scheduler's (%s)", strings.Join(h.profiles, ", ")), true
	}
	var plugins []*config.Plugins
	for _, name := range matched {
		if b := pluginOf(h.plugins, name); b != nil {
			plugins = append(plugins, b.enabled())
		}
	}
	if len(plugins) == 0 {
		return fmt.Sprintf("plugin %s isn't enabled in profile %s", Name, strings.Join(matched, ", ")), true
	}
	var reasons []string
	names := map[string][]string{} // by reason
	never = true
	for _, at := range points.Table() {
		if !served[at.Point] {
			continue
		}
		reason := ""
		for _, p := range plugins {
			if reason = missing(p, &at); reason == "" {
				never = false
				break
			}
		}
		if reason == "" {
			continue
		}
		if names[reason] == nil {
			reasons = append(reasons, reason)
		}
		names[reason] = append(names[reason], at.Point.String())
	}
	for i, r := range reasons {
		reasons[i] = strings.Join(names[r], ", ") + ": not called: " + r
	}
	return strings.Join(reasons, "; "), never && len(reasons) > 0
}

// missing is what a profile lacks for a point to be asked; "" if it has all, or if that
// isn't known.
func missing(p *config.Plugins, at *points.Info) string {
	if p == nil {
		return ""
	}
	if at.Gate != "" && !utilfeature.DefaultFeatureGate.Enabled(featuregate.Feature(at.Gate)) {
		return fmt.Sprintf("the feature gate %s is off", at.Gate)
	}
	for name := range strings.FieldsSeq(at.EnabledAt) {
		if set := reflect.ValueOf(p).Elem().FieldByName(points.GoName(name)); !enables(set.Interface().(config.PluginSet), at.Plugin) {
			return fmt.Sprintf("plugin %s isn't enabled at %s", at.Plugin, name)
		}
	}
	return ""
}
