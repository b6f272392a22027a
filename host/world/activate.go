// SPDX-License-Identifier: Apache-2.0

package world

import (
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/berth-scheduler/berth/abi"
)

// maxPodName is the longest namespace/name.
const maxPodName = validation.DNS1123LabelMaxLength + 1 + validation.DNS1123SubdomainMaxLength

func activate(a *Asking, v abi.Value) {
	list, _ := v.Get("pods")
	pods := make([]string, 0, list.Len())
	for i := range list.Len() {
		if name := list.At(i).Text(); len(name) <= maxPodName { // they are kept for a while
			pods = append(pods, name)
		}
	}
	a.World.scheduler.Wake(a.Client.Name, a.Namespace, pods)
}
