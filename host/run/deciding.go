// SPDX-License-Identifier: Apache-2.0

package run

import (
	"slices"

	fwk "k8s.io/kube-scheduler/framework"
)

// Deciding is a policy that had a say in an attempt.
type Deciding struct {
	Policy string `json:"policy"`
	// Version is the one that the module declares.
	Version string `json:"version,omitempty"`
	// Digest is the module's. It is empty if no version could run.
	Digest string `json:"digest,omitempty"`
}

// PoliciesOf are the policies that an attempt asks, in their order. There are none before PreFilter.
func PoliciesOf(state fwk.CycleState) []Deciding {
	cs := StateOf(state)
	if cs == nil {
		return nil
	}
	list := make([]Deciding, len(cs.Policies))
	for i, cp := range cs.Policies {
		list[i].Policy = cp.Entry.Name
		if v := cp.Version; v != nil {
			list[i].Version, list[i].Digest = v.Desc.Version, v.Module.Digest
		}
	}
	return list
}

// NodeLocal says whether what an attempt's policies say of a node follows from the pod's template and
// this node.
func NodeLocal(state fwk.CycleState) bool {
	cs := StateOf(state)
	return cs == nil || !slices.ContainsFunc(cs.Policies, func(cp *CyclePolicy) bool {
		return cp.Version == nil || cp.filters && cp.Unsignable() != ""
	})
}
