// SPDX-License-Identifier: Apache-2.0

package host

import (
	"reflect"

	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework/plugins/dynamicresources"
	"k8s.io/kubernetes/pkg/scheduler/framework/plugins/noderesources"
	"k8s.io/kubernetes/pkg/scheduler/framework/plugins/nodevolumelimits"
	"k8s.io/kubernetes/pkg/scheduler/framework/plugins/volumebinding"
	"k8s.io/kubernetes/pkg/scheduler/framework/plugins/volumerestrictions"
	"k8s.io/kubernetes/pkg/scheduler/profile"
)

// Correct corrects the errors of Kubernetes 1.37's plugins with which one tenant can harm others, for as long as there
// are policies. It is called before the first attempt. Wrap includes it.
func Correct(h *Host, profiles profile.Map) {
	cycles, held := &h.cycles, newHeldVolumes()
	for _, f := range profiles {
		for _, p := range valueOf[map[string]fwk.Plugin](fieldOf(reflect.ValueOf(f), "pluginsMap")) {
			switch p := p.(type) {
			case *dynamicresources.DynamicResources:
				replacePlugin(f, correctDevices(p, cycles))
			case *volumebinding.VolumeBinding:
				p.Binder = &volumeBinder{p.Binder, cycles, held}
				replacePlugin(f, &quickClaims{p, cycles})
			case *volumerestrictions.VolumeRestrictions:
				replacePlugin(f, &ownNamespace{p, cycles})
			case *nodevolumelimits.CSILimits:
				replacePlugin(f, &tolerantLimits{p, cycles})
			case *noderesources.Fit:
				replacePlugin(f, &validFit{p, cycles})
			case *noderesources.BalancedAllocation:
				replacePlugin(f, &validBalance{p, cycles})
			}
		}
	}
}

// replacePlugin has a plugin take the place of its namesake. It changes the framework's private lists, because
// preemption calls plugins past wrapped. testDevices, testVolumes and TestCorrections fail if these are renamed.
func replacePlugin(f framework.Framework, with fwk.Plugin) {
	replaceIn[fwk.PreFilterPlugin](f, "preFilterPlugins", with)
	replaceIn[fwk.FilterPlugin](f, "filterPlugins", with)
	replaceIn[fwk.ScorePlugin](f, "scorePlugins", with)
	replaceIn[fwk.PlacementScorePlugin](f, "placementScorePlugins", with)
	replaceIn[fwk.ReservePlugin](f, "reservePlugins", with)
	replaceIn[fwk.PreBindPlugin](f, "preBindPlugins", with)
}

func replaceIn[Point fwk.Plugin](f framework.Framework, list string, with fwk.Plugin) {
	plugins := valueOf[[]Point](fieldOf(reflect.ValueOf(f), list))
	for i, p := range plugins {
		if p.Name() == with.Name() {
			plugins[i] = with.(Point)
		}
	}
}
