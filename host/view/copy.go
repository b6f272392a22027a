// SPDX-License-Identifier: Apache-2.0

package view

import (
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"
)

// Copy is a node of the snapshot that pods may be added to, or removed from. Its Snapshot alone
// would forget on how many nodes each image is.
func Copy(ni fwk.NodeInfo) fwk.NodeInfo {
	copied := ni.Snapshot()
	if info, ok := copied.(*framework.NodeInfo); ok {
		info.ImageStates = ni.GetImageStates()
	}
	return copied
}
