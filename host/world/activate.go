// SPDX-License-Identifier: Apache-2.0

package world

import (
	"fmt"

	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/berth-scheduler/berth/abi"
)

// maxPodName is the longest namespace/name.
const maxPodName = validation.DNS1123LabelMaxLength + 1 + validation.DNS1123SubdomainMaxLength

func checkActivate(_ *Asking, v abi.Value) error {
	list, _ := v.Get("pods")
	for i := range list.Len() {
		if n := len(list.At(i).Text()); n > maxPodName { // they are kept for a while
			return fmt.Errorf("pods: want namespace/name of at most %d bytes, got %d", maxPodName, n)
		}
	}
	return nil
}

func activate(a *Asking, v abi.Value) {
	list, _ := v.Get("pods")
	pods := make([]string, list.Len())
	for i := range pods {
		pods[i] = list.At(i).Text()
	}
	a.World.scheduler.Wake(a.Client.Name, a.Namespace, pods)
}
