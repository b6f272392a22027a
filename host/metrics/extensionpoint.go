// SPDX-License-Identifier: Apache-2.0

package metrics

import (
	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/points"
)

// renamed are the points that kube-scheduler's metrics call otherwise than the ABI
// does.
var renamed = map[abi.Point]string{
	abi.AddPod:                  "PreFilterExtensionAddPod",
	abi.RemovePod:               "PreFilterExtensionRemovePod",
	abi.NormalizeScore:          "ScoreExtensionNormalize",
	abi.SignPod:                 "Sign",
	abi.GeneratePlacements:      "PlacementGenerate",
	abi.ScorePlacement:          "PlacementScore",
	abi.NormalizePlacementScore: "PlacementScoreExtensionNormalize",
}

// ExtensionPoint is the value of the label extension_point for a point: that of
// kube-scheduler's own metrics, so that a query can join the two.
func ExtensionPoint(p abi.Point) string {
	if name, ok := renamed[p]; ok {
		return name
	}
	return points.GoName(p.String())
}
